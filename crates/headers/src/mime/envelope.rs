//! The envelope of IMAP: the main fields of a header (RFC 3501 7.4.2).

use super::address_list::{self, Address};
use super::budget::{Budget, compact};
use super::field_buffer::FieldPiece;
use super::limits::MAX_FIELD_SIZE;
use super::words::{single_spaced, unfolded};

/// The main fields of a message, which IMAP calls its envelope; not the envelope of SMTP. Values
/// are unfolded and trimmed, contain no NUL, CR or LF, and keep their encoded words.
///
/// If a field is repeated, the last one counts, but addresses add up, as in Dovecot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Envelope {
    /// Date, as it is written.
    pub date: Option<Vec<u8>>,
    /// Subject, with one space for each run of white space.
    pub subject: Option<Vec<u8>>,
    /// From.
    pub from: Vec<Address>,
    /// Sender; empty without that field.
    pub sender: Vec<Address>,
    /// Reply-To; empty without that field.
    pub reply_to: Vec<Address>,
    /// To.
    pub to: Vec<Address>,
    /// Cc.
    pub cc: Vec<Address>,
    /// Bcc.
    pub bcc: Vec<Address>,
    /// In-Reply-To.
    pub in_reply_to: Option<Vec<u8>>,
    /// Message-ID.
    pub message_id: Option<Vec<u8>>,
}

/// Collects the fields of an envelope. They are parsed at the end of the header, so that a flood
/// of recipients cannot displace the author or the subject.
#[derive(Debug, Default)]
pub(super) struct EnvelopeFields {
    date: Option<Vec<u8>>,
    subject: Option<Vec<u8>>,
    from: AddressFields,
    sender: AddressFields,
    reply_to: AddressFields,
    to: AddressFields,
    cc: AddressFields,
    bcc: AddressFields,
    in_reply_to: Option<Vec<u8>>,
    message_id: Option<Vec<u8>>,
}

/// The unfolded values of all address fields with one name, separated by line feeds.
#[derive(Debug, Default)]
struct AddressFields {
    values: Vec<u8>,
    /// Whether the values have reached [`MAX_FIELD_SIZE`].
    is_cut: bool,
}

impl EnvelopeFields {
    /// Reads the first piece of a field.
    pub(super) fn read(&mut self, field: FieldPiece<'_>) {
        match field.name {
            b"date" => self.date = Some(unfolded(field.value)),
            b"subject" => self.subject = Some(single_spaced(&unfolded(field.value))),
            b"from" => self.from.add(field),
            b"sender" => self.sender.add(field),
            b"reply-to" => self.reply_to.add(field),
            b"to" => self.to.add(field),
            b"cc" => self.cc.add(field),
            b"bcc" => self.bcc.add(field),
            b"in-reply-to" => self.in_reply_to = Some(unfolded(field.value)),
            b"message-id" => self.message_id = Some(unfolded(field.value)),
            _ => {}
        }
    }

    /// The envelope, without what exceeds the budget. The most important fields are charged first.
    pub(super) fn into_envelope(self, budget: &mut Budget) -> Envelope {
        Envelope {
            date: budget.keep(self.date),
            subject: budget.keep(self.subject),
            message_id: budget.keep(self.message_id),
            in_reply_to: budget.keep(self.in_reply_to),
            from: self.from.into_list(budget),
            sender: self.sender.into_list(budget),
            reply_to: self.reply_to.into_list(budget),
            to: self.to.into_list(budget),
            cc: self.cc.into_list(budget),
            bcc: self.bcc.into_list(budget),
        }
    }
}

impl AddressFields {
    fn add(&mut self, field: FieldPiece<'_>) {
        if self.is_cut {
            return;
        }

        let mut value = unfolded(field.value);
        let room = MAX_FIELD_SIZE.saturating_sub(self.values.len());
        self.is_cut = !field.is_last || value.len() >= room;
        if self.is_cut {
            value.truncate(room);
            value.truncate(address_list::without_last_entry(&value).len());
        } else {
            value.push(b'\n');
        }
        self.values.extend(value);
    }

    fn into_list(self, budget: &mut Budget) -> Vec<Address> {
        let values = self.values.split(|&byte| byte == b'\n');
        let entries = values.flat_map(address_list::entries);
        let mut list: Vec<_> = entries.take_while(|entry| budget.charge(entry)).collect();

        let is_mailbox = |entry: &&Address| matches!(entry, Address::Mailbox { .. });
        if let Some(Address::GroupStart(_)) = list.iter().rfind(|entry| !is_mailbox(entry)) {
            list.push(Address::GroupEnd);
        }
        compact(list)
    }
}
