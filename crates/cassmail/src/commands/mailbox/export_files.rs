//! What the writers of exports share, and the one for an mbox.
//!
//! An export is written under a name that ends with `.partial`, and is renamed when it is durable.
//! So an export with its final name is complete, and the next run replaces what an interrupted one
//! has left. A lock prevents it from replacing what a running export writes.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use cassmail_admin::api::exports::ExportedUids;
use cassmail_formats::mbox::MboxWriter;
use cassmail_mail::{Attributes, FolderName, MessageId, Uidl};
use cassmail_store::copy::return_path;

use super::export_folder::ExportFolder;

/// What is known of a message before its text.
pub(super) struct MessageHead {
    pub(super) id: MessageId,
    pub(super) unique_id: Uidl,
    pub(super) uid: Option<u32>,
    pub(super) attributes: Attributes,
}

/// A mailbox that is being written, message by message. It begins with its INBOX.
pub(super) trait MailboxWriter {
    /// Completes the last folder, and begins another one.
    fn begin_folder(&mut self, name: &FolderName, uids: Option<ExportedUids>) -> io::Result<()>;

    /// Begins a message.
    fn begin(&mut self, head: MessageHead) -> io::Result<()>;

    /// Appends a piece to the message.
    fn write(&mut self, piece: &[u8]) -> io::Result<()>;

    /// Ends the message.
    fn end(&mut self) -> io::Result<()>;

    /// Removes what was written of the message.
    fn discard(&mut self) -> io::Result<()>;

    /// Completes the mailbox. Returns a line for each thing that its files cannot express.
    fn finish(self: Box<Self>) -> io::Result<Vec<String>>;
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
    fn begin_folder(&mut self, _: &FolderName, _: Option<ExportedUids>) -> io::Result<()> {
        Err(io::Error::other("the server has sent a folder for an mbox"))
    }

    fn begin(&mut self, head: MessageHead) -> io::Result<()> {
        self.start = self.file.stream_position()?;
        self.message = Some((head.id, head.unique_id));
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

    fn finish(self: Box<Self>) -> io::Result<Vec<String>> {
        self.file.sync_all()?;
        self.folder.rename(&self.partial_name, &self.name)?;
        Ok(Vec::new())
    }
}

/// Number of bytes that are collected for one write.
pub(super) const BUFFER_SIZE: usize = 64 * 1024;

pub(super) fn flush(buffer: &mut Vec<u8>, file: &mut File) -> io::Result<()> {
    file.write_all(buffer)?;
    buffer.clear();
    Ok(())
}

pub(super) fn no_message() -> io::Error {
    io::Error::other("the server has sent a part of a message before its beginning")
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{lchown, symlink};
    use std::time::SystemTime;

    use cassmail_mail::UnixTime;

    use super::super::export_maildir::{MaildirExport, PARTIAL_CUR};
    use super::*;

    const MICROS: u64 = 1_275_660_208_000_007;

    fn head(micros: u64, unique_id: &str) -> MessageHead {
        MessageHead {
            id: MessageId::bound_at(UnixTime::from_micros(micros)),
            unique_id: unique_id.parse().unwrap(),
            uid: None,
            attributes: Attributes::of_new_mail(),
        }
    }

    fn create_maildir(path: &Path) -> io::Result<MaildirExport> {
        MaildirExport::create(path, None, Vec::new())
    }

    /// Writes a message that is discarded after much of it, and one that is kept.
    fn fill(mut writer: Box<dyn MailboxWriter>) {
        writer.begin(head(1, "gone")).unwrap();
        writer.write(&vec![b'x'; 2 * BUFFER_SIZE]).unwrap();
        writer.discard().unwrap();
        writer.begin(head(MICROS, "kept")).unwrap();
        writer.write(b"A: 1\r\n").unwrap();
        writer.end().unwrap();
        writer.finish().unwrap();
    }

    #[test]
    fn a_maildir_has_only_whole_messages_with_their_times_and_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let mut interrupted = create_maildir(folder.path()).unwrap();
        interrupted.begin(head(0, "old")).unwrap();
        interrupted
            .begin_folder(&"Renamed since".parse().unwrap(), None)
            .unwrap();
        interrupted.begin(head(0, "filed")).unwrap();
        drop(interrupted);

        fill(Box::new(create_maildir(folder.path()).unwrap()));
        assert!(!folder.path().join(".Renamed since").exists());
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
        assert!(create_maildir(folder.path()).is_err());
    }

    #[test]
    fn a_running_export_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let [maildir, mbox] = ["maildir", "mbox"].map(|name| folder.path().join(name));
        let first = (create_maildir(&maildir), MboxExport::create(&mbox));
        let second = [
            create_maildir(&maildir).err(),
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
        assert!(create_maildir(folder.path()).is_err());
        symlink("other/file", path("mbox.partial")).unwrap();
        assert!(MboxExport::create(&path("mbox")).is_err());
        assert_eq!(fs::read(path("other/file")).unwrap(), b"x");

        symlink("other", path("link")).unwrap();
        fill(Box::new(create_maildir(&path("link/new")).unwrap()));
        assert!(path("other/new/cur").is_dir());
        // Only root can give a link away.
        if rustix::process::geteuid().is_root() && lchown(path("link"), Some(1), None).is_ok() {
            assert!(create_maildir(&path("link/second")).is_err());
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
