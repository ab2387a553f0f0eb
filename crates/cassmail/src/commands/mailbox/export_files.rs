//! Writes the messages of a mailbox as a Maildir or an mbox.
//!
//! An export is written under a name that ends with `.partial`, and is renamed when it is durable.
//! So an export with its final name is complete, and the next run replaces what an interrupted one
//! has left. A lock prevents it from replacing what a running export writes.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::time::{Duration, SystemTime};

use cassmail_formats::mbox::MboxWriter;
use cassmail_formats::{Lf, UidList};
use cassmail_mail::{MessageId, Uidl};
use cassmail_store::copy::return_path;

use super::export_folder::ExportFolder;

/// A mailbox that is being written, message by message.
pub(super) trait MailboxWriter {
    /// Begins a message.
    fn begin(&mut self, id: MessageId, unique_id: Uidl) -> io::Result<()>;

    /// Appends a piece to the message.
    fn write(&mut self, piece: &[u8]) -> io::Result<()>;

    /// Ends the message.
    fn end(&mut self) -> io::Result<()>;

    /// Removes what was written of the message.
    fn discard(&mut self) -> io::Result<()>;

    /// Completes the mailbox.
    fn finish(self: Box<Self>) -> io::Result<()>;
}

/// The folder of a Maildir that becomes `cur`.
const PARTIAL_CUR: &str = "cur.partial";

/// Writes a Maildir, whose list gives each message the unique ID and the position that it has here.
pub(super) struct MaildirExport {
    folder: ExportFolder,
    partial: ExportFolder,
    messages: Vec<(MessageId, Uidl)>,
    /// The file of the last message, until that has ended.
    file: Option<(File, Lf)>,
    buffer: Vec<u8>,
}

impl MaildirExport {
    /// Whether a folder has anything else than an interrupted export.
    pub(super) fn is_used(folder: &Path) -> bool {
        let has_entries = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
        has_entries && (folder.join("cur").exists() || !folder.join(PARTIAL_CUR).exists())
    }

    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let folder = ExportFolder::create(path)?;
        folder.lock()?;
        if Self::is_used(path) {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        let partial = folder.create_folder(PARTIAL_CUR)?;
        partial.remove_all_files()?;
        Ok(Self {
            folder,
            partial,
            messages: Vec::new(),
            file: None,
            buffer: Vec::new(),
        })
    }
}

impl MailboxWriter for MaildirExport {
    fn begin(&mut self, id: MessageId, unique_id: Uidl) -> io::Result<()> {
        self.file = Some((self.partial.create_file(&name_in_cur(id))?, Lf::default()));
        self.messages.push((id, unique_id));
        Ok(())
    }

    fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        let (file, line_ends) = self.file.as_mut().ok_or_else(no_message)?;
        line_ends.convert(piece, &mut self.buffer);
        if self.buffer.len() >= BUFFER_SIZE {
            flush(&mut self.buffer, file)?;
        }
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        let current = self.file.take().zip(self.messages.last());
        let ((mut file, line_ends), (id, _)) = current.ok_or_else(no_message)?;
        line_ends.finish(&mut self.buffer);
        flush(&mut self.buffer, &mut file)?;
        // Dovecot and Courier show the time of modification as the time of receipt.
        let received_at = Duration::from_micros(id.minted_at().as_micros());
        file.set_modified(SystemTime::UNIX_EPOCH + received_at)
    }

    fn discard(&mut self) -> io::Result<()> {
        let (_, (id, _)) = self
            .file
            .take()
            .zip(self.messages.pop())
            .ok_or_else(no_message)?;
        self.buffer.clear();
        self.partial.remove_file(&name_in_cur(id))
    }

    fn finish(self: Box<Self>) -> io::Result<()> {
        let names: Vec<_> = self.messages.iter().map(|(id, _)| file_name(*id)).collect();
        let list = names.iter().zip(&self.messages);
        let list = list.map(|(name, (_, unique_id))| (name.as_str(), unique_id));
        let list = UidList::write(uid_validity(), list);
        let mut file = self.folder.replace_file("dovecot-uidlist".as_ref())?;
        file.write_all(list.as_bytes())?;
        self.folder.create_folder("new")?;
        self.folder.create_folder("tmp")?;
        self.folder.sync_file_system()?;
        self.folder.rename(PARTIAL_CUR.as_ref(), "cur".as_ref())
    }
}

/// Writes an mbox.
pub(super) struct MboxExport {
    folder: ExportFolder,
    name: OsString,
    partial_name: OsString,
    file: File,
    /// Where the current message begins, in bytes.
    start: u64,
    message: Option<(MessageId, Uidl)>,
    /// None before the first piece of the message, which has its sender.
    writer: Option<MboxWriter>,
    buffer: Vec<u8>,
}

impl MboxExport {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let (parent, name) = path
            .parent()
            .zip(path.file_name())
            .ok_or(io::ErrorKind::IsADirectory)?;
        let folder = ExportFolder::create(parent)?;
        let partial_name = Path::new(name)
            .with_added_extension("partial")
            .into_os_string();
        let file = folder.replace_file(&partial_name)?;
        // Checked while the lock is held, so that no other export can finish in between.
        if folder.has(name) {
            folder.remove_file(&partial_name)?;
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        Ok(Self {
            folder,
            name: name.to_owned(),
            partial_name,
            file,
            start: 0,
            message: None,
            writer: None,
            buffer: Vec::new(),
        })
    }
}

impl MailboxWriter for MboxExport {
    fn begin(&mut self, id: MessageId, unique_id: Uidl) -> io::Result<()> {
        self.start = self.file.stream_position()?;
        self.message = Some((id, unique_id));
        Ok(())
    }

    fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        if let Some((id, unique_id)) = self.message.take() {
            let (sender, output) = (return_path(piece), &mut self.buffer);
            self.writer = Some(MboxWriter::begin(
                &sender,
                id.minted_at(),
                &unique_id,
                output,
            ));
        }
        let writer = self.writer.as_mut().ok_or_else(no_message)?;
        writer.write(piece, &mut self.buffer);
        if self.buffer.len() >= BUFFER_SIZE {
            flush(&mut self.buffer, &mut self.file)?;
        }
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        // An empty message has no piece.
        self.write(b"")?;
        let writer = self.writer.take().ok_or_else(no_message)?;
        writer.finish(&mut self.buffer);
        flush(&mut self.buffer, &mut self.file)
    }

    fn discard(&mut self) -> io::Result<()> {
        (self.message, self.writer) = (None, None);
        self.buffer.clear();
        self.file.set_len(self.start)?;
        self.file.seek(SeekFrom::Start(self.start)).map(drop)
    }

    fn finish(self: Box<Self>) -> io::Result<()> {
        self.file.sync_all()?;
        self.folder.rename(&self.partial_name, &self.name)
    }
}

/// Number of bytes that are collected for one write.
const BUFFER_SIZE: usize = 64 * 1024;

fn flush(buffer: &mut Vec<u8>, file: &mut File) -> io::Result<()> {
    file.write_all(buffer)?;
    buffer.clear();
    Ok(())
}

fn no_message() -> io::Error {
    io::Error::other("the server has sent a part of a message before its beginning")
}

fn name_in_cur(id: MessageId) -> OsString {
    format!("{}:2,", file_name(id)).into()
}

/// The name of a message's file, which begins with its time, as in every Maildir.
fn file_name(id: MessageId) -> String {
    let time = id.minted_at();
    let micros = time.as_micros() % 1_000_000;
    format!("{}.M{micros}Q{id}.cassmail", time.as_secs())
}

/// The UIDVALIDITY of an export. It is the current time, since it has to differ if the mailbox is
/// exported to the same place again.
fn uid_validity() -> u32 {
    let now = jiff::Timestamp::now().as_second();
    u32::try_from(now).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{lchown, symlink};

    use cassmail_mail::UnixTime;

    use super::*;

    const MICROS: u64 = 1_275_660_208_000_007;

    /// Writes a message that is discarded after much of it, and one that is kept.
    fn fill(mut writer: Box<dyn MailboxWriter>) {
        let id = |micros| MessageId::bound_at(UnixTime::from_micros(micros));
        writer.begin(id(1), "gone".parse().unwrap()).unwrap();
        writer.write(&vec![b'x'; 2 * BUFFER_SIZE]).unwrap();
        writer.discard().unwrap();
        writer.begin(id(MICROS), "kept".parse().unwrap()).unwrap();
        writer.write(b"A: 1\r\n").unwrap();
        writer.end().unwrap();
        writer.finish().unwrap();
    }

    #[test]
    fn a_maildir_has_only_whole_messages_with_their_times_and_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let mut interrupted = MaildirExport::create(folder.path()).unwrap();
        let id = MessageId::bound_at(UnixTime::default());
        interrupted.begin(id, "old".parse().unwrap()).unwrap();
        drop(interrupted);
        fill(Box::new(MaildirExport::create(folder.path()).unwrap()));
        let files: Vec<_> = fs::read_dir(folder.path().join("cur")).unwrap().collect();
        let [Ok(file)] = &files[..] else {
            panic!("{files:?}");
        };
        assert!(
            file.file_name()
                .to_string_lossy()
                .starts_with("1275660208.M7Q")
        );
        let modified = file.metadata().unwrap().modified().unwrap();
        let modified = modified.duration_since(SystemTime::UNIX_EPOCH).unwrap();
        assert_eq!(modified.as_secs(), MICROS / 1_000_000);
        assert!(MaildirExport::create(folder.path()).is_err());
    }

    #[test]
    fn a_running_export_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let [maildir, mbox] = ["maildir", "mbox"].map(|name| folder.path().join(name));
        let first = (MaildirExport::create(&maildir), MboxExport::create(&mbox));
        let second = [
            MaildirExport::create(&maildir).err(),
            MboxExport::create(&mbox).err(),
        ];
        for error in second {
            assert_eq!(
                error.unwrap().to_string(),
                "another export is writing there"
            );
        }
        fill(Box::new(first.0.unwrap()));
        fill(Box::new(first.1.unwrap()));
    }

    #[test]
    fn only_own_links_in_the_path_are_followed() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name| folder.path().join(name);
        fs::create_dir(path("other")).unwrap();
        fs::write(path("other/file"), "x").unwrap();
        symlink("other", path(PARTIAL_CUR)).unwrap();
        assert!(MaildirExport::create(folder.path()).is_err());
        symlink("other/file", path("mbox.partial")).unwrap();
        assert!(MboxExport::create(&path("mbox")).is_err());
        assert_eq!(fs::read(path("other/file")).unwrap(), b"x");

        symlink("other", path("link")).unwrap();
        fill(Box::new(MaildirExport::create(&path("link/new")).unwrap()));
        assert!(path("other/new/cur").is_dir());
        // Only root can give a link away.
        if rustix::process::geteuid().is_root() && lchown(path("link"), Some(1), None).is_ok() {
            assert!(MaildirExport::create(&path("link/second")).is_err());
            assert!(MboxExport::create(&path("link/second")).is_err());
        }
    }

    #[test]
    fn an_mbox_has_only_whole_messages_and_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("mbox");
        drop(MboxExport::create(&path).unwrap());
        fill(Box::new(MboxExport::create(&path).unwrap()));
        let expected = "From MAILER-DAEMON Fri Jun  4 14:03:28 2010 remote from cassmail\n\
                        X-UIDL: kept\nA: 1\n\n";
        assert_eq!(fs::read_to_string(&path).unwrap(), expected);
        assert!(MboxExport::create(&path).is_err());
    }
}
