//! The folder of a store: its files, its lock and its format.
//!
//! ```text
//! LOCK      held while open; has the holder's process id
//! FORMAT    says that this is a store: format, id of the store, version that created it
//! bodies/   the segments
//! index/    fjall
//! trace/    the message trace; mail does not need it
//! seen/     greylisting, correspondents and vacation replies; mail does not need it
//! backup/   copies from before a new format; see `format_backup.rs`
//! ballast   reserved space, released when other programs fill the disk
//! ```

use std::fs::{self, File, OpenOptions};
use std::io::{Read as _, Seek as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use crate::OpenError;
use crate::disk::{create_private_folder, sync_folder};
use crate::format::Format;
use crate::segment::StoreId;

const TITLE: &str = "cassmail store";

/// The line of the file `FORMAT` that says, from format 6 on, that encryption was turned on.
const KEYS_LINE: &str = "encryption used";

/// A folder that is a store or will become one.
#[derive(Debug, Clone)]
pub(crate) struct Folder(PathBuf);

/// Locks the folder until it is dropped; the operating system releases the lock if the process
/// dies.
#[derive(Debug)]
pub(crate) struct Lock(File);

impl Drop for Lock {
    /// Closing the file is not enough: a program that another thread is just starting has a copy of
    /// the descriptor until it runs, and with it the lock.
    fn drop(&mut self) {
        // If this fails, the lock ends with the last copy.
        let _ = flock(&self.0, FlockOperation::Unlock);
    }
}

/// Whether a process has the store in this folder open. Writes nothing, so that root can ask about
/// the store of another user.
pub fn is_open(folder: &Path) -> bool {
    let lock = File::open(Folder::new(folder).lock_file()).map(Lock);
    lock.is_ok_and(|lock| {
        flock(&lock.0, FlockOperation::NonBlockingLockShared) == Err(Errno::WOULDBLOCK)
    })
}

impl Folder {
    pub(crate) fn new(path: &Path) -> Self {
        Self(path.to_owned())
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn bodies(&self) -> PathBuf {
        self.0.join("bodies")
    }

    pub(crate) fn index(&self) -> PathBuf {
        self.0.join("index")
    }

    pub(crate) fn trace(&self) -> PathBuf {
        self.0.join("trace")
    }

    pub(crate) fn seen(&self) -> PathBuf {
        self.0.join("seen")
    }

    pub(crate) fn backups(&self) -> PathBuf {
        self.0.join("backup")
    }

    fn lock_file(&self) -> PathBuf {
        self.0.join("LOCK")
    }

    fn format(&self) -> PathBuf {
        self.0.join("FORMAT")
    }

    /// Creates the folder and the one for bodies if they are missing.
    pub(crate) fn create(&self) -> Result<(), OpenError> {
        for path in [self.0.clone(), self.bodies()] {
            create_private_folder(&path).map_err(OpenError::file("create the folder", &path))?;
        }
        Ok(())
    }

    /// Takes the lock.
    ///
    /// # Errors
    /// [`OpenError::InUse`] with the holder's process id.
    pub(crate) fn lock(&self) -> Result<Lock, OpenError> {
        let path = self.lock_file();
        let failed = OpenError::file("open", &path);
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(&path)
            .map_err(failed)?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(Errno::WOULDBLOCK) => return Err(self.in_use(&mut file)),
            Err(error) => return Err(OpenError::file("lock", &path)(error.into())),
        }
        let written = file
            .set_len(0)
            .and_then(|()| file.rewind())
            .and_then(|()| writeln!(file, "{}", std::process::id()));
        written.map_err(OpenError::file("write", &path))?;
        Ok(Lock(file))
    }

    fn in_use(&self, file: &mut File) -> OpenError {
        let mut holder = String::new();
        let read = file.read_to_string(&mut holder);
        if read.is_err() || holder.trim().is_empty() {
            "unknown".clone_into(&mut holder);
        }
        OpenError::InUse {
            folder: self.0.clone(),
            holder: holder.trim().to_owned(),
        }
    }

    /// Removes what an interrupted creation of an index left; it has no readable data.
    pub(crate) fn clear_index(&self) -> Result<(), OpenError> {
        match fs::remove_dir_all(self.index()) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                Err(OpenError::file("remove", self.index())(error))
            }
            _ => Ok(()),
        }
    }

    /// The id and the format of the store; none if the folder is not a store yet.
    pub(crate) fn read_format(&self) -> Result<Option<(StoreId, Format)>, OpenError> {
        let path = self.format();
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            // The file is not UTF-8.
            Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
                return Err(OpenError::BadFormat(path));
            }
            Err(error) => return Err(OpenError::file("read", &path)(error)),
        };
        let value = |name: &str| {
            let mut lines = text.lines().filter_map(|line| line.split_once(' '));
            lines
                .find(|(found, _)| *found == name)
                .map(|(_, v)| v.trim())
        };
        if text.lines().next() != Some(TITLE) {
            return Err(OpenError::BadFormat(path));
        }
        let number = value("format").and_then(|found| found.parse().ok());
        let id = value("id").and_then(|id| u128::from_str_radix(id, 16).ok());
        let Some(number) = number else {
            return Err(OpenError::BadFormat(path));
        };
        let has_keys = text.lines().any(|line| line.trim() == KEYS_LINE);
        let format = Format::numbered(number, has_keys).ok_or_else(|| OpenError::NewerFormat {
            folder: self.0.clone(),
            found: number,
        })?;
        let id = id.ok_or(OpenError::BadFormat(path))?;
        Ok(Some((StoreId(id.to_be_bytes()), format)))
    }

    /// Makes the folder a store: the last step of creating one, durable when it returns.
    pub(crate) fn write_format(&self, store: StoreId, format: Format) -> Result<(), OpenError> {
        self.replace_format(&format!(
            "{TITLE}\n{}id {store}\ncreated-with {}\n",
            format_lines(format),
            env!("CARGO_PKG_VERSION")
        ))
    }

    /// Changes the number of the format, durably.
    pub(crate) fn raise_format(&self, to: Format) -> Result<(), OpenError> {
        let path = self.format();
        let text = fs::read_to_string(&path).map_err(OpenError::file("read", &path))?;
        let lines = text.lines().map(|line| match line.split_once(' ') {
            Some(("format", _)) => format_lines(to),
            _ => format!("{line}\n"),
        });
        self.replace_format(&lines.collect::<String>())
    }

    fn replace_format(&self, text: &str) -> Result<(), OpenError> {
        let path = self.format();
        let new = self.0.join("FORMAT.new");
        let created = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&new);
        let written = created.and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.sync_all()
        });
        written
            .and_then(|()| fs::rename(&new, &path))
            .and_then(|()| sync_folder(&self.0))
            .map_err(OpenError::file("write", &path))
    }
}

/// The lines of the file `FORMAT` that name a format.
fn format_lines(format: Format) -> String {
    let number = format.number();
    match format {
        Format::Imap { has_keys: true } => format!("format {number}\n{KEYS_LINE}\n"),
        _ => format!("format {number}\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder() -> (tempfile::TempDir, Folder) {
        let there = tempfile::tempdir().unwrap();
        let folder = Folder::new(there.path());
        (there, folder)
    }

    #[test]
    fn a_lock_ends_although_its_descriptor_was_copied() {
        let (_there, folder) = folder();
        let lock = folder.lock().unwrap();
        let _copy = lock.0.try_clone().unwrap();
        assert!(folder.lock().is_err());
        drop(lock);
        folder.lock().unwrap();
    }

    #[test]
    fn a_written_format_is_read_and_others_are_refused_with_a_reason() {
        let (_there, folder) = folder();
        assert!(folder.read_format().unwrap().is_none());
        let id = StoreId([7; 16]);
        folder.write_format(id, Format::Mailboxes).unwrap();
        let read = || folder.read_format().unwrap();
        assert_eq!(read(), Some((id, Format::Mailboxes)));
        let path = folder.format();
        let before = fs::read_to_string(&path).unwrap();
        folder.raise_format(Format::Queue).unwrap();
        assert_eq!(read(), Some((id, Format::Queue)));
        let after = fs::read_to_string(&path).unwrap();
        assert_eq!(after, before.replace("format 1", "format 2"));
        for (text, expected) in [
            (
                "cassmail store\nformat 7\nid 07\n",
                "has format 7, this version supports formats up to 6",
            ),
            ("cassmail store\nid 07\n", "is damaged"),
            ("cassmail store\nformat 1\nid x\n", "is damaged"),
            ("", "is damaged"),
        ] {
            fs::write(&path, text).unwrap();
            let error = folder.read_format().unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn format_6_remembers_encryption_whichever_came_first() {
        for steps in [
            [Format::Encryption, Format::IMAP],
            [Format::IMAP, Format::Encryption],
        ] {
            let (_there, folder) = folder();
            let id = StoreId([7; 16]);
            folder.write_format(id, steps[0]).unwrap();
            assert_eq!(folder.read_format().unwrap(), Some((id, steps[0])));

            folder.raise_format(steps[0].with(steps[1])).unwrap();
            let both = Format::Imap { has_keys: true };
            assert_eq!(folder.read_format().unwrap(), Some((id, both)));
        }
    }

    #[test]
    fn a_second_lock_fails_and_names_the_process_of_the_first() {
        let (_there, folder) = folder();
        let lock = folder.lock().unwrap();
        let error = folder.lock().unwrap_err().to_string();
        let holder = format!("process {}", std::process::id());
        assert!(error.contains(&holder), "{error}");
        assert!(is_open(folder.path()));
        drop(lock);
        assert!(!is_open(folder.path()));
        folder.lock().unwrap();
    }
}
