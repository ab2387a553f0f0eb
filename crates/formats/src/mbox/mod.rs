//! mbox: all messages of a mailbox in one file, each after a line that begins with `From `.
//!
//! Programs differ in how they keep other such lines from being taken for separators, and a file
//! does not say which way it is. So messages of other programs are read as a server sends them:
//! with each `>`, and without the fields in which it keeps their state. Messages that
//! [`MboxWriter`] has written are marked, and are read exactly as they were.

mod metadata;
mod quoting;
mod reader;
mod separator;
mod writer;

use std::io::{self, Read, Seek};

use cassmail_mail::Uidl;

use crate::header::Fields;
use crate::unique_ids::UniqueIds;
use crate::{MessageDigest, UidlFormat};

pub use metadata::Mark;
pub use quoting::Quoting;
use reader::MboxReader;
pub use writer::MboxWriter;

/// Fields that servers and programs add to messages in such files.
pub(crate) const FILE_FIELDS: [&str; 8] = [
    "Content-Length",
    "Status",
    "X-IMAP",
    "X-IMAPbase",
    "X-Keywords",
    "X-Status",
    "X-UID",
    "X-UIDL",
];

/// The part of a header that is searched, in bytes. A longer one is still sent as a whole.
pub const MAX_HEADER_SIZE: usize = 1 << 20;

/// Begins the line between two messages.
const FROM: &[u8] = b"From ";

/// Ends the separators that [`MboxWriter`] writes. It is the form of UUCP, which readers accept.
const EXPORT_SUFFIX: &str = " remote from cassmail";

/// The messages of a file, and what was not certain about it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MboxIndex {
    /// The messages, in the order of the file.
    pub messages: Vec<MboxMessage>,
    /// The numbers of the lines that begin with `From ` and were taken for text.
    pub from_lines: Vec<u64>,
    /// The numbers of the lines without a date that were taken for separators, in a file whose
    /// first separator has one.
    pub odd_separators: Vec<u64>,
    /// The unique IDs that replace unusable ones.
    pub changed: Vec<Uidl>,
    /// The number of messages whose `X-UIDL` was taken although they also have an `X-UID`.
    pub with_two_ids: usize,
}

/// A message in the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MboxMessage {
    /// Where its header begins, in bytes.
    pub start: u64,
    /// Where it ends.
    pub end: u64,
    /// Its unique ID.
    pub unique_id: Uidl,
    /// Its `X-UIDL`, if the format has taken precedence over it.
    pub ignored_id: Option<Uidl>,
    /// Recognizes it in other files.
    pub digest: MessageDigest,
    /// Why its owner would not expect it in the inbox.
    pub mark: Option<Mark>,
    /// Whether [`MboxWriter`] has written it. Then [`Quoting::remove`] restores it; otherwise
    /// [`fields_to_send`] does.
    pub is_exported: bool,
}

/// Finds the messages of a file, in their order.
///
/// With a `format`, a unique ID is made of `X-UID` and `X-IMAPbase`, else it is `X-UIDL`. Without
/// one, `X-UIDL` comes first, and the format is Dovecot's default. Messages without any of these
/// fields get an ID that is derived from their header, which is the same each time.
///
/// # Errors
/// The file cannot be read, or it does not begin like one of this format.
pub fn index(mut file: impl Read + Seek, format: Option<&UidlFormat>) -> io::Result<MboxIndex> {
    index_of(&mut file, format)
}

/// A file without its type, so that the reader is compiled here, and not in the unoptimized caller.
trait MboxFile: Read + Seek {}

impl<T: Read + Seek> MboxFile for T {}

fn index_of(file: &mut dyn MboxFile, format: Option<&UidlFormat>) -> io::Result<MboxIndex> {
    let mut reader = MboxReader::open(file)?;
    let (mut index, mut unique_ids) = (MboxIndex::default(), UniqueIds::default());
    let mut found = Vec::new();
    while let Some(message) = reader.next_message()? {
        found.push(message);
    }
    let uid_validity = found.iter().find_map(|one| one.metadata.uid_validity);
    let default_format = UidlFormat::default();
    for message in found {
        let metadata = message.metadata;
        let numbered = metadata.numbered_id(uid_validity, format.unwrap_or(&default_format));
        let (unique_id, ignored_id) = match (metadata.unique_id, numbered) {
            (Some(given), Some(numbered)) if given != numbered && format.is_some() => {
                (numbered, given.parse().ok())
            }
            (Some(given), numbered) => {
                let differs = numbered.is_some_and(|numbered| numbered != given);
                index.with_two_ids = index.with_two_ids.saturating_add(usize::from(differs));
                (given, None)
            }
            (None, numbered) => (numbered.unwrap_or(metadata.derived_id), None),
        };
        let is_first = index.messages.is_empty();
        let mark = metadata.mark;
        index.messages.push(MboxMessage {
            start: message.start,
            end: message.end,
            unique_id: unique_ids.add(&unique_id),
            ignored_id,
            digest: message.digest,
            mark: mark.filter(|mark| *mark != Mark::FolderData || is_first),
            is_exported: message.is_exported,
        });
    }
    (index.from_lines, index.odd_separators) = (reader.from_lines, reader.odd_separators);
    index.changed = unique_ids.changed().to_vec();
    Ok(index)
}

/// A header without the fields that belong to the file, such as `Status`. What follows the empty
/// line stays.
pub fn fields_to_send(header: &[u8]) -> Vec<u8> {
    let mut sent = Vec::with_capacity(header.len());
    let mut length = 0_usize;
    for field in Fields::of(header) {
        length = length.saturating_add(field.lines.len());
        if !FILE_FIELDS.iter().any(|name| field.is(name)) {
            sent.extend_from_slice(field.lines);
        }
    }
    sent.extend_from_slice(header.get(length..).unwrap_or_default());
    sent
}

#[cfg(test)]
mod tests;
