//! Reads what servers and mail programs note about a message in its header.

use cassmail_mail::MessageId;

use super::fields_to_send;
use crate::header::{Field, Fields};
use crate::{MessageNumbers, UidlFormat, receipt_time};

/// Why the owner of a file would not expect one of its messages in the inbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// The message is no mail: UW-IMAP and Dovecot keep the numbers of a mailbox in its first
    /// message.
    FolderData,
    /// The message was deleted in Thunderbird, or is in the trash or the spam of Gmail.
    Deleted,
}

/// What the header says about a message.
#[derive(Debug, Default)]
pub(super) struct Metadata {
    pub(super) unique_id: Option<String>,
    uid: Option<u32>,
    /// Only the first message of a file has it.
    pub(super) uid_validity: Option<u32>,
    /// For a message that no server has numbered; empty if it has a unique ID.
    pub(super) derived_id: String,
    pub(super) mark: Option<Mark>,
}

/// The flags `Expunged` and `IMAPDeleted` of Thunderbird's `nsMsgMessageFlags`, with their fields.
const MOZILLA_DELETED: [(&str, u32); 2] =
    [("X-Mozilla-Status", 0x8), ("X-Mozilla-Status2", 0x20_0000)];

impl Metadata {
    pub(super) fn of(header: &[u8]) -> Self {
        let mut found = Self::default();
        for field in Fields::of(header) {
            if field.is("X-UIDL") {
                found.unique_id = Some(field.text()).filter(|id| !id.is_empty());
            } else if field.is("X-UID") {
                found.uid = first_number(field).filter(|uid| *uid > 0);
            } else if field.is("X-IMAPbase") {
                found.uid_validity = first_number(field);
            } else if field.is("X-IMAP") {
                found.uid_validity = first_number(field);
                found.mark = found.uid_validity.map(|_| Mark::FolderData);
            } else if says_deleted(field) {
                found.mark = Some(Mark::Deleted);
            }
        }
        if found.unique_id.is_none() {
            let time = receipt_time(header).unwrap_or_default();
            found.derived_id = MessageId::of_origin(time, &[&fields_to_send(header)]).to_string();
        }
        found
    }

    /// For a message of an export, of which only the line after the separator belongs to the file.
    pub(super) fn of_export(line: &[u8]) -> Self {
        Self {
            unique_id: Fields::of(line).next().as_ref().map(Field::text),
            ..Self::default()
        }
    }

    /// The unique ID that a server makes of the numbers of the message.
    pub(super) fn numbered_id(&self, validity: Option<u32>, format: &UidlFormat) -> Option<String> {
        Some(format.unique_id(MessageNumbers {
            uid: self.uid?,
            uid_validity: validity?,
            file_name: "",
            guid: "",
        }))
    }
}

fn first_number(field: Field<'_>) -> Option<u32> {
    field.text().split(' ').next()?.parse().ok()
}

fn says_deleted(field: Field<'_>) -> bool {
    if field.is("X-Gmail-Labels") {
        let is_deleted = |label: &str| matches!(label.trim(), "Spam" | "Trash");
        return field.text().split(',').any(is_deleted);
    }
    let flags = || u32::from_str_radix(&field.text(), 16).unwrap_or_default();
    let is_set = |&(name, flag): &(&str, u32)| field.is(name) && flags() & flag != 0;
    MOZILLA_DELETED.iter().any(is_set)
}
