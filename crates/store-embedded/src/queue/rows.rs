//! The rows of the queue, and what the head record of a queued message says for salvage.
//!
//! | space | key | value |
//! |---|---|---|
//! | queue | message | how many entries are left, and how the message is sent |
//! | queue | message, part | an entry |
//! | due | time, message, part | the digests of destination and sender |
//!
//! The values of the space queue begin with the number of their format.

use cassmail_mail::{EntryId, MessageId, QueueHint, SenderOptions, UnixTime};
use cassmail_store::encoding::options::{put_options, take_options};
use cassmail_store::encoding::queue::{
    put_address, put_hint, put_path, put_recipient_state, put_reply, put_sender, put_state,
    take_address, take_hint, take_path, take_recipient_state, take_reply, take_sender, take_state,
};
use cassmail_store::queue::{AttemptRecord, DuePosition, QueueEntry, QueuedRecipient};

use crate::decode::{Decoder, octets, put_bytes, put_text, put_varint};
use crate::index::{RowKey, Space};

/// The format of values. A decoder refuses all others.
const FORMAT: u8 = 1;

pub(crate) fn queued_key(message: MessageId) -> RowKey {
    (Space::Queue, message.to_key().to_vec())
}

pub(crate) fn entry_key(id: EntryId) -> RowKey {
    let key = [&id.message.to_key()[..], &id.part.to_be_bytes()].concat();
    (Space::Queue, key)
}

pub(crate) fn due_key(position: DuePosition) -> RowKey {
    let at = position.at.as_micros().to_be_bytes();
    let (_, entry) = entry_key(position.id);
    (Space::Due, [&at[..], &entry].concat())
}

/// The entry of a key of the space queue; none if it is that of a message.
pub(crate) fn entry_of(key: &[u8]) -> Option<EntryId> {
    let mut decoder = Decoder(key);
    let id = EntryId {
        message: MessageId::from_key(decoder.array()?),
        part: decoder.u32()?,
    };
    decoder.is_empty().then_some(id)
}

/// The position of a key of the space due.
pub(crate) fn position_of(key: &[u8]) -> Option<DuePosition> {
    let mut decoder = Decoder(key);
    Some(DuePosition {
        at: UnixTime::from_micros(decoder.u64()?),
        id: entry_of(decoder.0)?,
    })
}

/// A message of the queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct QueuedMessage {
    /// The number of entries that are not completed.
    pub(crate) entries: u64,
    /// Bytes at the beginning of the stored message that are not sent, as in `RemoteDelivery`.
    pub(crate) skipped: u64,
    /// Lines that are sent before the message, as in `RemoteDelivery`.
    pub(crate) prepended: Box<[u8]>,
}

impl QueuedMessage {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut value = vec![FORMAT];
        put_varint(&mut value, self.entries);
        put_varint(&mut value, self.skipped);
        put_bytes(&mut value, &self.prepended);
        value
    }

    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let mut decoder = decoder_of(value)?;
        let message = Self {
            entries: decoder.varint()?,
            skipped: decoder.varint()?,
            prepended: decoder.bytes()?.into(),
        };
        decoder.is_empty().then_some(message)
    }
}

/// Checks the number of the format.
fn decoder_of(value: &[u8]) -> Option<Decoder<'_>> {
    let mut decoder = Decoder(value);
    (decoder.u8()? == FORMAT).then_some(decoder)
}

pub(crate) fn encode_entry(entry: &QueueEntry) -> Vec<u8> {
    let mut value = vec![FORMAT];
    put_state(&mut value, entry.state);
    put_path(&mut value, &entry.reverse_path);
    put_sender(&mut value, entry.account, entry.needs);
    for number in [
        entry.received_at.as_micros(),
        entry.size,
        entry.due.as_micros(),
        u64::from(entry.attempts),
    ] {
        put_varint(&mut value, number);
    }
    put_hint(&mut value, entry.hint);
    put_varint(&mut value, octets(entry.recipients.len()));
    for to in &entry.recipients {
        put_address(&mut value, &to.address);
        put_recipient_state(&mut value, &to.state);
    }
    put_varint(&mut value, octets(entry.history.len()));
    for attempt in &entry.history {
        put_varint(&mut value, attempt.at.as_micros());
        put_text(&mut value, &attempt.server);
        put_reply(&mut value, &attempt.reply);
    }
    put_options(&mut value, &entry.options);
    value
}

pub(crate) fn decode_entry(id: EntryId, value: &[u8]) -> Option<QueueEntry> {
    let mut decoder = decoder_of(value)?;
    let state = take_state(&mut decoder)?;
    let reverse_path = take_path(&mut decoder)?;
    let (account, needs) = take_sender(&mut decoder)?;
    let mut entry = QueueEntry {
        id,
        reverse_path,
        account,
        received_at: UnixTime::from_micros(decoder.varint()?),
        size: decoder.varint()?,
        needs,
        options: SenderOptions::default(),
        recipients: Vec::new(),
        state,
        due: UnixTime::from_micros(decoder.varint()?),
        attempts: u32::try_from(decoder.varint()?).ok()?,
        hint: take_hint(&mut decoder)?,
        history: Vec::new(),
    };
    for _ in 0..decoder.varint()? {
        entry.recipients.push(QueuedRecipient {
            address: take_address(&mut decoder)?,
            state: take_recipient_state(&mut decoder)?,
        });
    }
    for _ in 0..decoder.varint()? {
        entry.history.push(AttemptRecord {
            at: UnixTime::from_micros(decoder.varint()?),
            server: decoder.text()?.to_owned(),
            reply: take_reply(&mut decoder)?,
        });
    }
    entry.options = take_options(&mut decoder)?;
    Some(entry)
}

pub(crate) fn encode_hint(hint: QueueHint) -> Vec<u8> {
    let mut value = Vec::new();
    put_hint(&mut value, hint);
    value
}

/// The hint of a row of the space due.
pub(crate) fn decode_hint(value: &[u8]) -> Option<QueueHint> {
    let mut decoder = Decoder(value);
    take_hint(&mut decoder).filter(|_| decoder.is_empty())
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{AccountId, Needs, RemoteReply, TlsNeed};
    use cassmail_store::queue::{EntryState, RecipientState};

    use super::*;

    fn id(part: u32) -> EntryId {
        let message = MessageId::from_key([7; 16]);
        EntryId { message, part }
    }

    /// An entry with each kind of value.
    fn entry() -> QueueEntry {
        let status = "4.2.1".parse().unwrap();
        let replies = [
            RemoteReply::new(250, None, "queued as 7"),
            RemoteReply::new(450, Some(status), "later"),
            RemoteReply::missing(status, "the connection was refused"),
        ];
        let [sent, deferred, missing] = replies.clone();
        let states = [
            RecipientState::Waiting(None),
            RecipientState::Waiting(Some(deferred)),
            RecipientState::Sent(sent),
            RecipientState::Failed(missing),
        ];
        let recipients = states.into_iter().map(|state| QueuedRecipient {
            address: "\"a b\"@far.example".parse().unwrap(),
            state,
        });
        let attempt = |(at, reply)| AttemptRecord {
            at: UnixTime::from_micros(at),
            server: "mx.far.example".to_owned(),
            reply,
        };
        QueueEntry {
            id: id(300),
            reverse_path: cassmail_mail::ReversePath::Mailbox("a@x.example".parse().unwrap()),
            account: Some(AccountId::from_key([9; 16])),
            received_at: UnixTime::from_micros(1 << 50),
            size: 10_000,
            needs: Needs {
                eight_bit: true,
                utf8_header: false,
                tls: TlsNeed::Optional,
            },
            options: SenderOptions::default(),
            recipients: recipients.collect(),
            state: EntryState::Held,
            due: UnixTime::from_micros(5),
            hint: QueueHint {
                destination: 1,
                sender: u64::MAX,
            },
            attempts: 3,
            history: (7..).zip(replies).map(attempt).collect(),
        }
    }

    #[test]
    fn entries_are_decoded_as_they_were_encoded() {
        let full = entry();
        let plain = QueueEntry {
            reverse_path: cassmail_mail::ReversePath::Null,
            account: None,
            needs: Needs::default(),
            recipients: Vec::new(),
            history: Vec::new(),
            ..entry()
        };
        let mut with_options = entry();
        let id = "7".parse().ok();
        with_options.options.message.envelope_id = id;
        for entry in [full, plain, with_options] {
            for state in [EntryState::Active, EntryState::Held] {
                let entry = QueueEntry {
                    state,
                    ..entry.clone()
                };
                let value = encode_entry(&entry);
                assert_eq!(decode_entry(entry.id, &value), Some(entry));
            }
        }
    }

    /// Asserts that only the whole value is decoded, and only in its format.
    fn assert_strict(value: &[u8], decodes: impl Fn(&[u8]) -> bool) {
        assert!(decodes(value));
        for end in 0..value.len() {
            assert!(!decodes(&value[..end]), "{end}");
        }
        assert!(!decodes(&[value, &[0]].concat()));
        assert!(!decodes(&[&[2], &value[1..]].concat()));
    }

    #[test]
    fn values_that_end_early_or_late_or_have_another_format_are_none() {
        let entry = encode_entry(&entry());
        assert_strict(&entry, |value| decode_entry(id(300), value).is_some());
        let message = QueuedMessage {
            entries: 2,
            skipped: 40,
            prepended: b"DKIM-Signature: x\r\n"[..].into(),
        };
        let message = message.encode();
        assert_strict(&message, |value| QueuedMessage::decode(value).is_some());
    }

    #[test]
    fn queued_messages_are_decoded_as_they_were_encoded() {
        let message = QueuedMessage {
            entries: 300,
            skipped: 1 << 40,
            prepended: [0, 0xff].into(),
        };
        assert_eq!(QueuedMessage::decode(&message.encode()), Some(message));
    }

    #[test]
    fn keys_sort_by_time_and_by_part() {
        let position = |at, part| DuePosition {
            at: UnixTime::from_micros(at),
            id: id(part),
        };
        let positions = [(1, 300), (2, 1), (2, 256), (256, 0)].map(|(at, n)| position(at, n));
        let keys = positions.map(|position| due_key(position).1);
        assert!(keys.is_sorted());
        assert_eq!(keys.map(|key| position_of(&key).unwrap()), positions);
        let (_, message) = queued_key(id(0).message);
        let (_, first) = entry_key(id(0));
        assert!(message < first && first < entry_key(id(1)).1);
        assert_eq!([entry_of(&message), entry_of(&first)], [None, Some(id(0))]);
    }
}
