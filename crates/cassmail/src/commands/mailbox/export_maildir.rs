//! Writes a mailbox as a Maildir++, from which Dovecot shows the same folders, flags and UIDs, and
//! by POP3 the same unique IDs in the same order.
//!
//! The messages of the INBOX are in `cur.partial` until all folders are durable.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;
use std::time::{Duration, SystemTime};

use cassmail_admin::api::exports::ExportedUids;
use cassmail_formats::Lf;
use cassmail_formats::maildir_export::{
    KeywordLetters, UidListLine, keeps_name, storage_name, write_uid_list,
};
use cassmail_mail::{FolderName, MessageId};

use super::export_files::{BUFFER_SIZE, MailboxWriter, MessageHead, flush, no_message};
use super::export_folder::ExportFolder;

/// The directory of a Maildir that becomes `cur`.
pub(super) const PARTIAL_CUR: &str = "cur.partial";

/// The file that marks a directory as a folder.
const FOLDER_MARKER: &str = "maildirfolder";

const UID_LIST: &str = "dovecot-uidlist";
const KEYWORD_LIST: &str = "dovecot-keywords";
const SUBSCRIPTION_LIST: &str = "subscriptions";

pub(super) struct MaildirExport {
    root: ExportFolder,
    subscriptions: Vec<FolderName>,
    current: FolderExport,
    /// The last message, until it has ended.
    message: Option<MessageFile>,
    buffer: Vec<u8>,
    remarks: Vec<String>,
}

/// The folder that is being written.
struct FolderExport {
    name: FolderName,
    /// None for the INBOX, whose directory is the root.
    directory: Option<ExportFolder>,
    cur: ExportFolder,
    uids: Option<ExportedUids>,
    lines: Vec<UidListLine>,
    keywords: KeywordLetters,
}

struct MessageFile {
    file: File,
    name: OsString,
    line_ends: Lf,
    received_at: SystemTime,
}

impl MaildirExport {
    /// Whether a directory has anything else than an interrupted export.
    pub(super) fn is_used(path: &Path) -> bool {
        let has_entries = fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_some());
        has_entries && (path.join("cur").exists() || !path.join(PARTIAL_CUR).exists())
    }

    /// Begins with the INBOX, which has these UIDs.
    pub(super) fn create(
        path: &Path,
        uids: Option<ExportedUids>,
        subscriptions: Vec<FolderName>,
    ) -> io::Result<Self> {
        let root = ExportFolder::create(path)?;
        root.lock()?;
        if Self::is_used(path) {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }

        let cur = root.create_folder(PARTIAL_CUR)?;
        cur.remove_all_files()?;
        remove_interrupted(&root)?;
        Ok(Self {
            root,
            subscriptions,
            current: FolderExport::new(FolderName::inbox(), None, cur, uids),
            message: None,
            buffer: Vec::new(),
            remarks: Vec::new(),
        })
    }

    fn complete_folder(&mut self) -> io::Result<()> {
        let folder = &self.current;
        let directory = folder.directory.as_ref().unwrap_or(&self.root);
        let uids = folder.uids.unwrap_or_else(new_uids);
        write_file(
            directory,
            UID_LIST,
            &write_uid_list(uids.validity, uids.next, &folder.lines),
        )?;
        write_file(directory, KEYWORD_LIST, &folder.keywords.list())?;
        directory.create_folder("new")?;
        directory.create_folder("tmp")?;

        let name = folder.name.as_str();
        if folder.keywords.has_lost_any {
            let remark = format!("folder {name:?} has lost keywords, since a Maildir can have 26");
            self.remarks.push(remark);
        }
        if !keeps_name(&folder.name) {
            let stored = storage_name(&folder.name);
            self.remarks
                .push(format!("folder {name:?} is written as .{stored}"));
        }
        Ok(())
    }
}

impl FolderExport {
    fn new(
        name: FolderName,
        directory: Option<ExportFolder>,
        cur: ExportFolder,
        uids: Option<ExportedUids>,
    ) -> Self {
        Self {
            name,
            directory,
            cur,
            uids,
            lines: Vec::new(),
            keywords: KeywordLetters::default(),
        }
    }
}

impl MailboxWriter for MaildirExport {
    fn begin_folder(&mut self, name: &FolderName, uids: Option<ExportedUids>) -> io::Result<()> {
        self.complete_folder()?;

        let directory_name = format!(".{}", storage_name(name));
        let directory = self.root.create_folder(&directory_name)?;
        // This fails where the file system ignores case, and another folder has this directory.
        let marked = directory.create_file(FOLDER_MARKER.as_ref());
        marked
            .map_err(|error| io::Error::new(error.kind(), format!("{directory_name}: {error}")))?;

        let cur = directory.create_folder("cur")?;
        self.current = FolderExport::new(name.clone(), Some(directory), cur, uids);
        Ok(())
    }

    fn begin(&mut self, head: MessageHead) -> io::Result<()> {
        let folder = &mut self.current;
        let file_name = file_name(head.id);
        let info = folder.keywords.info(&head.attributes.flags);
        let name = OsString::from(format!("{file_name}:2,{info}"));

        self.message = Some(MessageFile {
            file: folder.cur.create_file(&name)?,
            name,
            line_ends: Lf::default(),
            received_at: received_at(&head),
        });
        folder.lines.push(UidListLine {
            file_name,
            unique_id: head.unique_id,
            uid: head.uid,
        });
        Ok(())
    }

    fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        let message = self.message.as_mut().ok_or_else(no_message)?;
        message.line_ends.convert(piece, &mut self.buffer);
        if self.buffer.len() >= BUFFER_SIZE {
            flush(&mut self.buffer, &mut message.file)?;
        }
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        let mut message = self.message.take().ok_or_else(no_message)?;
        message.line_ends.finish(&mut self.buffer);
        flush(&mut self.buffer, &mut message.file)?;
        // Dovecot and Courier show the time of modification as the time of receipt.
        message.file.set_modified(message.received_at)
    }

    fn discard(&mut self) -> io::Result<()> {
        let message = self.message.take().ok_or_else(no_message)?;
        self.current.lines.pop();
        self.buffer.clear();
        self.current.cur.remove_file(&message.name)
    }

    fn finish(mut self: Box<Self>) -> io::Result<Vec<String>> {
        self.complete_folder()?;
        let lines = self
            .subscriptions
            .iter()
            .map(|name| storage_name(name) + "\n");
        write_file(&self.root, SUBSCRIPTION_LIST, &lines.collect::<String>())?;

        self.root.sync_file_system()?;
        self.root.rename(PARTIAL_CUR.as_ref(), "cur".as_ref())?;
        Ok(self.remarks)
    }
}

/// Removes the lists and the folders that an interrupted export has left, and nothing else.
fn remove_interrupted(root: &ExportFolder) -> io::Result<()> {
    remove_lists(root)?;

    for name in root.names()? {
        let name = name.to_str().filter(|name| name.starts_with('.'));
        let Some((name, directory)) =
            name.and_then(|name| Some((name, root.open_folder(name).ok()?)))
        else {
            continue;
        };
        if !directory.has(FOLDER_MARKER.as_ref()) {
            continue;
        }

        for part in ["cur", "new", "tmp"] {
            directory.create_folder(part)?.remove_all_files()?;
            directory.remove_folder(part)?;
        }
        remove_lists(&directory)?;
        directory.remove_file(FOLDER_MARKER.as_ref())?;
        root.remove_folder(name)?;
    }
    Ok(())
}

fn remove_lists(directory: &ExportFolder) -> io::Result<()> {
    let names = [UID_LIST, KEYWORD_LIST, SUBSCRIPTION_LIST].into_iter();
    let mut present = names.filter(|name| directory.has(name.as_ref()));
    present.try_for_each(|name| directory.remove_file(name.as_ref()))
}

/// Writes a list, unless it is empty.
fn write_file(directory: &ExportFolder, name: &str, text: &str) -> io::Result<()> {
    if text.is_empty() {
        return Ok(());
    }
    directory
        .create_file(name.as_ref())?
        .write_all(text.as_bytes())
}

/// The name of a message's file, which begins with its time, as in every Maildir.
fn file_name(id: MessageId) -> String {
    let time = id.minted_at();
    let micros = time.as_micros() % 1_000_000;
    format!("{}.M{micros}Q{id}.cassmail", time.as_secs())
}

/// Dovecot knows no time before 1970.
fn received_at(head: &MessageHead) -> SystemTime {
    let since_epoch = match head.attributes.date {
        Some(date) => Duration::from_secs(date.seconds.try_into().unwrap_or(0)),
        None => Duration::from_micros(head.id.minted_at().as_micros()),
    };
    SystemTime::UNIX_EPOCH + since_epoch
}

/// The UIDs of a folder of which clients know none. The UIDVALIDITY is the current time, since it
/// has to differ if the mailbox is exported to the same place again.
fn new_uids() -> ExportedUids {
    let now = jiff::Timestamp::now().as_second();
    ExportedUids {
        validity: u32::try_from(now).unwrap_or(u32::MAX),
        next: 1,
    }
}
