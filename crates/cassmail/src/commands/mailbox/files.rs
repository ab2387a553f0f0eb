//! A mailbox in the files of another program: a Maildir or an mbox.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cassmail_mail::Uidl;
use cassmail_server::print::messages;

use super::links::check_owners;
use super::message_file::MessageFile;
use super::run::SourceList;

/// The list of a mailbox, and where its messages are.
pub(super) struct FileMailbox {
    pub(super) list: SourceList,
    pub(super) files: MessageFiles,
    /// The number of messages that were found, but are not on the list. The remarks name them.
    pub(super) left_out: usize,
    /// Remarks about the mailbox for the administrator.
    pub(super) remarks: Vec<String>,
    /// Remarks about what IMAP clients know, and an import cannot keep.
    pub(super) losses: Vec<String>,
}

/// Where the messages of a list are, in its order.
pub(super) enum MessageFiles {
    /// A folder, and the path of each message within it.
    Maildir(PathBuf, Vec<Box<Path>>),
    Mbox(Arc<File>, Vec<MboxPart>),
}

/// A message of an mbox.
pub(super) struct MboxPart {
    pub(super) bytes: Range<u64>,
    pub(super) is_exported: bool,
}

impl FileMailbox {
    /// Counts and names messages that are not imported on purpose.
    pub(super) fn leave_out(&mut self, number: usize, reason: &str) {
        if number > 0 {
            self.left_out += number;
            self.remarks
                .push(format!("{} left out: {reason}", messages(number)));
        }
    }
}

impl MessageFiles {
    /// Opens the message with this index in the list.
    pub(super) fn open(&self, place: usize) -> io::Result<MessageFile> {
        match self {
            Self::Maildir(folder, files) => {
                let path = folder.join(&files[place]);
                let message = check_owners(&path).and_then(|()| MessageFile::open(&path));
                message.map_err(|error| {
                    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
                })
            }
            Self::Mbox(file, parts) => {
                let MboxPart { bytes, is_exported } = &parts[place];
                let message = MessageFile::within(Arc::clone(file), bytes.clone())?;
                Ok(if *is_exported {
                    message.unquoted()
                } else {
                    message.without_fields_of_mbox()
                })
            }
        }
    }
}

/// The name of a file or a folder as a source, which does not depend on the working directory.
pub(super) fn source_name(path: &Path) -> String {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    format!("file://{}", path.display())
}

/// Says which messages get another unique ID.
pub(super) fn changed_ids(changed: &[Uidl]) -> Option<String> {
    let first = changed.first()?;
    let messages = messages(changed.len());
    Some(format!(
        "{messages} with a unique ID that is there twice or too long; the new one is, for example, \
         {first}"
    ))
}
