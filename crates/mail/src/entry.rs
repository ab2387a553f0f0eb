//! One line of a maildrop listing.

use std::num::NonZeroU64;

use crate::{AccountId, Address, MessageId, Uidl};

/// A message as a maildrop lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MaildropEntry {
    /// The message; entries are listed in the order of their IDs.
    pub id: MessageId,
    /// The octets that RETR sends before dot-stuffing, `Delivered-To` included.
    pub size: u64,
    /// The size of the message's surrogate (RFC 6858), which is sent to clients that do not support
    /// UTF-8 in headers. None if no client needs one: the message was not sent as internationalized
    /// mail, or its headers are ASCII anyway.
    pub surrogate_size: Option<SurrogateSize>,
    /// The unique ID, if it is not the message ID; see [`MaildropEntry::is_imported`].
    pub imported_uidl: Option<Box<Uidl>>,
}

/// The octets of a surrogate. An `Option` of it needs no extra memory: sessions hold one for each
/// message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SurrogateSize(NonZeroU64);

impl SurrogateSize {
    /// The size of a surrogate with this many octets.
    pub fn new(octets: u64) -> Self {
        Self(NonZeroU64::MIN.saturating_add(octets))
    }

    /// The number of octets.
    pub fn octets(self) -> u64 {
        self.0.get() - 1
    }
}

impl MaildropEntry {
    /// The unique ID to list: the imported one, else the message ID.
    pub fn uidl(&self) -> Uidl {
        match &self.imported_uidl {
            Some(uidl) => (**uidl).clone(),
            None => Uidl::of(self.id),
        }
    }

    /// Whether an import or a restore has stored this message of an account.
    ///
    /// Delivered mail has a unique ID of its own, too, if it has several recipients. That is its
    /// [`MessageId::separate_copy_id`], under which a copy of the store may also have stored it.
    pub fn is_imported(&self, account: AccountId) -> bool {
        let Some(uidl) = &self.imported_uidl else {
            return false;
        };
        let is_delivered = uidl.as_str().parse().is_ok_and(|listed: MessageId| {
            listed == self.id
                || listed == self.id.separate_copy_id(account)
                || listed.separate_copy_id(account) == self.id
        });
        !is_delivered
    }

    /// Writes the unique ID to list without allocating it: polls list thousands of them.
    pub fn write_uidl(&self, output: &mut Vec<u8>) {
        match &self.imported_uidl {
            Some(uidl) => output.extend_from_slice(uidl.as_str().as_bytes()),
            None => output.extend_from_slice(self.id.text().as_str().as_bytes()),
        }
    }
}

/// The header line with the recipient of this copy.
///
/// It is not part of the stored body, since several owners share that. It is inserted behind the
/// first line (`Return-Path`) when the message is sent, and counted in [`MaildropEntry::size`].
pub fn delivered_to_line(recipient: &Address) -> String {
    format!("Delivered-To: {recipient}\r\n")
}

/// The octets of [`delivered_to_line`]: each delivery needs them, and not the line.
pub fn delivered_to_length(recipient: &Address) -> usize {
    "Delivered-To: \r\n"
        .len()
        .saturating_add(recipient.written_length())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sessions hold one for each message.
    #[test]
    fn an_entry_has_at_most_40_bytes() {
        assert!(size_of::<MaildropEntry>() <= 40);
        for octets in [0, 1, u64::MAX - 1] {
            assert_eq!(SurrogateSize::new(octets).octets(), octets);
        }
    }

    #[test]
    fn the_length_of_the_delivered_to_line_is_known_without_writing_it() {
        for text in ["bob@example.org", "\"a \\\"b\"@b\u{fc}cher.example"] {
            let recipient = text.parse().unwrap();
            let line = delivered_to_line(&recipient);
            assert_eq!(delivered_to_length(&recipient), line.len());
        }
    }

    #[test]
    fn write_uidl_writes_the_same_text_as_uidl() {
        let mut entry = MaildropEntry {
            id: MessageId::from_key([7; 16]),
            size: 1,
            surrogate_size: None,
            imported_uidl: None,
        };
        for imported in [None, "old-1".parse().ok().map(Box::new)] {
            entry.imported_uidl = imported;
            let mut written = Vec::new();
            entry.write_uidl(&mut written);
            assert_eq!(written, entry.uidl().as_str().as_bytes());
        }
    }

    #[test]
    fn copies_for_several_recipients_are_not_imported_but_restored_ones_are() {
        let account = AccountId::from_key([1; 16]);
        let shared = MessageId::of_origin(crate::UnixTime::from_secs(7), &[b"mail"]);
        let separate = shared.separate_copy_id(account);
        let restored = MessageId::imported(shared.minted_at(), account, &Uidl::of(separate));

        for (id, listed, is_imported) in [
            (shared, separate, false),
            (separate, separate, false),
            (separate, shared, false),
            (restored, separate, true),
        ] {
            let entry = MaildropEntry {
                id,
                size: 1,
                surrogate_size: None,
                imported_uidl: Some(Box::new(Uidl::of(listed))),
            };
            assert_eq!(entry.is_imported(account), is_imported, "{entry:?}");
        }
    }
}
