//! The format of the index: the keys and the values of each space.
//!
//! | space | key | value |
//! |---|---|---|
//! | meta | a name of [`meta`] | a position, an id, a number; behind `note.`: a small record; |
//! |      |                    | behind `used.` and an account: how full its maildrop is; |
//! |      |                    | behind `uid-next.` and a folder: its next UID; |
//! |      |                    | behind `uid-validity.` and a folder: epoch and UIDVALIDITY; |
//! |      |                    | behind `folder.` and `folders.`: see `folders/ownership.rs` |
//! | maildrop | folder, message | sizes, recipient, UID and flags: see `maildrop_row.rs` |
//! | message | message | how many owners are left, size, hash, where it is |
//! | unproven | where the bodies of a group end | the messages that it added, and whose they are |
//! | segment | number | how many octets of it are alive |
//! | domain | name | a record of the store crate |
//! | address | domain, NUL, local part | the same |
//! | profile, credentials | account | the same |
//! | leaving | an account whose mail is still to be removed | nothing |
//! | admin | `a` and the name of an administrator, `t` and the id of a token | as domains |
//! | audit | the id of a record, each bit turned, so that the latest stands first | as domains |
//! | trash | folder, message as in audit | kept until, removed at; then as in maildrop |
//! | queue, due | see `queue/rows.rs` | the same |
//!
//! The keys of all other spaces sort by their meaning: ids by their time, numbers by their value.

use cassmail_mail::{AccountId, Address, Domain, FolderKey, LocalPart, MessageId};
use cassmail_store::trash::TrashTimes;
use cassmail_store::{ListedKind, RecordKind};

use crate::decode::{Decoder, octets, put_varint};
use crate::disk::SegmentNumber;
use crate::index::{RowKey, Space};
use crate::maildrop_row::MaildropRow;
use crate::segment::{Extent, Position};

/// The names in the space of single values.
pub(crate) mod meta {
    /// Every byte of every body before this position is known to be on disk.
    pub(crate) const PROVEN: &[u8] = b"proven";
    /// The id of the store that the index belongs to.
    pub(crate) const STORE: &[u8] = b"store";
    /// The number of openings so far.
    pub(crate) const OPENED: &[u8] = b"opened";
    /// Since when each segment has had removed mail; see `erasure/schedule.rs`.
    pub(crate) const ERASURE: &[u8] = b"erasure";
    /// The folders in which backups were made; see `known_backups.rs`.
    pub(crate) const BACKUP_PLACES: &[u8] = b"backup-places";
    /// The prefix of the usage records of maildrops, followed by the account.
    pub(crate) const USED: &[u8] = b"used.";
    /// Since when the UIDs are valid; see `folders/epoch.rs`.
    pub(crate) const UID_EPOCH: &[u8] = b"uid-epoch";
    /// The prefix of the next UIDs of mail folders, followed by the folder.
    pub(crate) const UID_NEXT: &[u8] = b"uid-next.";
    /// The prefix of the UIDVALIDITY that a copy has chosen, followed by the folder.
    pub(crate) const UID_VALIDITY: &[u8] = b"uid-validity.";
    /// The prefix of the accounts of folders, followed by the folder.
    pub(crate) const FOLDER_ACCOUNT: &[u8] = b"folder.";
    /// The prefix of the folders of accounts, followed by the account and the folder.
    pub(crate) const ACCOUNT_FOLDER: &[u8] = b"folders.";
}

pub(crate) fn meta_key(name: &[u8]) -> RowKey {
    (Space::Meta, name.to_vec())
}

pub(crate) fn usage_key(account: AccountId) -> RowKey {
    meta_key(&[meta::USED, &account.to_key()].concat())
}

pub(crate) fn uid_next_key(folder: FolderKey) -> RowKey {
    meta_key(&[meta::UID_NEXT, &folder.to_key()].concat())
}

pub(crate) fn validity_key(folder: FolderKey) -> RowKey {
    meta_key(&[meta::UID_VALIDITY, &folder.to_key()].concat())
}

/// The key of a small record.
pub(crate) fn record_key(kind: RecordKind, name: &str) -> RowKey {
    let (space, prefix) = record_prefix(kind);
    (space, [prefix, name.as_bytes()].concat())
}

/// The space that has the records of a kind, and how their keys begin there.
pub(crate) fn record_prefix(kind: RecordKind) -> (Space, &'static [u8]) {
    match kind {
        RecordKind::Listed(ListedKind::Domain) => (Space::Domain, b""),
        RecordKind::Listed(ListedKind::Administrator) => (Space::Admin, b"a"),
        RecordKind::Listed(ListedKind::Token) => (Space::Admin, b"t"),
        RecordKind::Keyed => (Space::Meta, b"note."),
        RecordKind::FurtherSenders => (Space::Meta, b"note.senders/"),
    }
}

pub(crate) fn maildrop_key(folder: FolderKey, id: MessageId) -> RowKey {
    let key = [folder.to_key(), id.to_key()].concat();
    (Space::Maildrop, key)
}

/// The message of a key of the space maildrop.
pub(crate) fn listed_id(key: &[u8]) -> Option<MessageId> {
    key.last_chunk().copied().map(MessageId::from_key)
}

/// The account of a key that begins with one.
pub(crate) fn account_of(key: &[u8]) -> Option<AccountId> {
    key.first_chunk().copied().map(AccountId::from_key)
}

/// The mail folder of a key of the spaces maildrop and trash.
pub(crate) fn folder_of(key: &[u8]) -> Option<FolderKey> {
    key.first_chunk().copied().map(FolderKey::from_key)
}

pub(crate) fn message_key(id: MessageId) -> RowKey {
    (Space::Message, id.to_key().to_vec())
}

pub(crate) fn segment_key(number: SegmentNumber) -> RowKey {
    (Space::Segment, number.0.to_be_bytes().to_vec())
}

pub(crate) fn unproven_key(end: Position) -> RowKey {
    (Space::Unproven, end.encode().to_vec())
}

pub(crate) fn address_key(address: &Address) -> RowKey {
    let mut key = address_prefix(address.domain());
    key.extend_from_slice(address.local().as_str().as_bytes());
    (Space::Address, key)
}

/// Neither part of an address can contain a NUL.
pub(crate) fn address_prefix(domain: &Domain) -> Vec<u8> {
    let mut key = domain.as_str().as_bytes().to_vec();
    key.push(0);
    key
}

/// The address of a key.
pub(crate) fn address_of(key: &[u8]) -> Option<Address> {
    let (domain, local) = std::str::from_utf8(key).ok()?.split_once('\0')?;
    let local = LocalPart::from_name(local).ok()?;
    Some(Address::new(local, domain.parse().ok()?))
}

pub(crate) fn account_key(space: Space, account: AccountId) -> RowKey {
    (space, account.to_key().to_vec())
}

/// The bits are inverted, so that the latest record sorts first.
pub(crate) fn audit_key(id: MessageId) -> RowKey {
    (Space::Audit, id.to_key().map(|octet| !octet).to_vec())
}

/// The record of a key of the space audit.
pub(crate) fn audited_id(key: &[u8]) -> Option<MessageId> {
    let turned: [u8; 16] = key.try_into().ok()?;
    Some(MessageId::from_key(turned.map(|octet| !octet)))
}

/// The newest message of a mail folder sorts first.
pub(crate) fn trash_key(folder: FolderKey, id: MessageId) -> RowKey {
    (
        Space::Trash,
        [&folder.to_key()[..], &audit_key(id).1].concat(),
    )
}

/// The message of a key of the space trash.
pub(crate) fn trashed_id(key: &[u8]) -> Option<MessageId> {
    audited_id(key.last_chunk::<16>()?)
}

pub(crate) fn decode_trashed(value: &[u8]) -> Option<(TrashTimes, MaildropRow)> {
    let mut decoder = Decoder(value);
    Some((
        TrashTimes::decode(&mut decoder)?,
        MaildropRow::decode(decoder.0)?,
    ))
}

/// The body that a row of the spaces maildrop or trash owns; none for other rows.
pub(crate) fn owned_body(space: Space, key: &[u8], value: &[u8]) -> Option<MessageId> {
    match space {
        Space::Maildrop => Some(MaildropRow::decode_body(listed_id(key)?, value)),
        Space::Trash => {
            let mut decoder = Decoder(value);
            let row = TrashTimes::decode(&mut decoder).map_or(&[][..], |_| decoder.0);
            Some(MaildropRow::decode_body(trashed_id(key)?, row))
        }
        _ => None,
    }
}

impl Position {
    /// Sixteen bytes that sort as positions do.
    pub(crate) fn encode(self) -> [u8; 16] {
        let both = (u128::from(self.segment.0) << 64) | u128::from(self.offset);
        both.to_be_bytes()
    }

    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let mut decoder = Decoder(value);
        Some(Self {
            segment: SegmentNumber(decoder.u64()?),
            offset: decoder.u64()?,
        })
    }
}

pub(crate) fn decode_number(value: &[u8]) -> Option<u64> {
    Decoder(value).u64()
}

/// An owner of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MessageOwner {
    /// This mail folder.
    Folder(FolderKey),
    /// The queue for other servers, however many entries the message has.
    Queue,
}

impl MessageOwner {
    /// The key of the queue. No mail folder has it, since theirs are UUIDs of version 4 or 8.
    const QUEUE: [u8; 16] = [0xff; 16];

    fn to_key(self) -> [u8; 16] {
        match self {
            Self::Folder(folder) => folder.to_key(),
            Self::Queue => Self::QUEUE,
        }
    }

    fn from_key(key: [u8; 16]) -> Self {
        match key {
            Self::QUEUE => Self::Queue,
            key => Self::Folder(FolderKey::from_key(key)),
        }
    }
}

/// A message that a group added, and its owners: all that an opening needs to remove it again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AddedMessage {
    pub(crate) id: MessageId,
    pub(crate) owners: Vec<MessageOwner>,
}

pub(crate) fn encode_added(added: &[AddedMessage]) -> Vec<u8> {
    let mut value = Vec::with_capacity(added.len().saturating_mul(33));
    for one in added {
        value.extend_from_slice(&one.id.to_key());
        put_varint(&mut value, octets(one.owners.len()));
        for owner in &one.owners {
            value.extend_from_slice(&owner.to_key());
        }
    }
    value
}

pub(crate) fn decode_added(value: &[u8]) -> Option<Vec<AddedMessage>> {
    let mut decoder = Decoder(value);
    let mut added = Vec::new();
    while !decoder.is_empty() {
        let id = MessageId::from_key(decoder.array()?);
        let mut owners = Vec::new();
        for _ in 0..decoder.varint()? {
            owners.push(MessageOwner::from_key(decoder.array()?));
        }
        added.push(AddedMessage { id, owners });
    }
    Some(added)
}

/// A message, stored once for all its owners.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MessageRow {
    pub(crate) owners: u64,
    /// The size of the body as it was written.
    pub(crate) size: u64,
    pub(crate) hash: u128,
    /// The head record comes first; if there are more records, they contain the body, in their
    /// order.
    pub(crate) extents: Vec<Extent>,
}

impl MessageRow {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(48);
        put_varint(&mut value, self.owners);
        put_varint(&mut value, self.size);
        value.extend_from_slice(&self.hash.to_be_bytes());
        for extent in &self.extents {
            put_varint(&mut value, extent.segment.0);
            put_varint(&mut value, extent.offset);
            put_varint(&mut value, extent.length);
        }
        value
    }

    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let mut decoder = Decoder(value);
        let mut row = Self {
            owners: decoder.varint()?,
            size: decoder.varint()?,
            hash: u128::from_be_bytes(decoder.array()?),
            extents: Vec::new(),
        };
        while !decoder.is_empty() {
            row.extents.push(Extent {
                segment: SegmentNumber(decoder.varint()?),
                offset: decoder.varint()?,
                length: decoder.varint()?,
            });
        }
        (!row.extents.is_empty()).then_some(row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn extent(segment: u64, offset: u64) -> Extent {
        Extent {
            segment: SegmentNumber(segment),
            offset,
            length: 77,
        }
    }

    #[test]
    fn messages_are_decoded_as_they_were_encoded() {
        let message = MessageRow {
            owners: 3,
            size: 10_000,
            hash: 7 << 100,
            extents: vec![extent(1, 64), extent(2, 1 << 40)],
        };
        assert_eq!(MessageRow::decode(&message.encode()), Some(message));
    }

    #[test]
    fn added_messages_are_decoded_as_they_were_encoded() {
        let alice = AccountId::of(&"alice@example.org".parse().unwrap(), 1);
        let owners = [MessageOwner::Folder(alice.inbox()), MessageOwner::Queue];
        let added = [2_u8, 1].map(|n| AddedMessage {
            id: MessageId::from_key([n; 16]),
            owners: owners[..usize::from(n)].to_vec(),
        });
        let value = encode_added(&added);
        assert_eq!(decode_added(&value).as_deref(), Some(&added[..]));
        assert_eq!(decode_added(&value[..value.len() - 1]), None);
        assert_eq!(decode_added(&[]), Some(Vec::new()));
    }

    #[test]
    fn rows_that_end_early_are_none() {
        let message = MessageRow {
            owners: 1,
            size: 1,
            hash: 1,
            extents: vec![extent(1, 300)],
        };
        let value = message.encode();
        for end in 0..value.len() {
            assert_eq!(MessageRow::decode(&value[..end]), None);
        }
    }

    #[test]
    fn positions_sort_as_their_keys_do() {
        let mut positions = [extent(2, 5), extent(1, 1 << 40), extent(256, 0)].map(|e| e.start());
        positions.sort();
        let keys = positions.map(Position::encode);
        assert!(keys.is_sorted());
        assert_eq!(keys.map(|key| Position::decode(&key).unwrap()), positions);
    }

    /// Released stores have these keys, with the first byte that the index adds for the space.
    #[test]
    fn small_records_keep_their_keys() {
        for (kind, name, expected) in [
            (ListedKind::Domain.into(), "x.example", "\x05x.example"),
            (ListedKind::Administrator.into(), "alice", "\x0aaalice"),
            (ListedKind::Token.into(), "abcd", "\x0atabcd"),
            (RecordKind::Keyed, "clock", "\0note.clock"),
            (
                RecordKind::Keyed,
                "signing/x.example",
                "\0note.signing/x.example",
            ),
            (RecordKind::FurtherSenders, "0a-1", "\0note.senders/0a-1"),
        ] {
            let (space, key) = record_key(kind, name);
            let stored = [&[space.tag()][..], &key].concat();
            assert_eq!(stored, expected.as_bytes(), "{kind:?}");
        }
    }

    #[test]
    fn audit_keys_sort_the_latest_record_first() {
        let ids = [3, 2, 1].map(|n| MessageId::from_key([n; 16]));
        let keys = ids.map(|id| audit_key(id).1);
        assert!(keys.is_sorted());
        assert_eq!(keys.map(|key| audited_id(&key).unwrap()), ids);
    }

    #[test]
    fn addresses_are_decoded_from_their_keys() {
        for text in ["alice@example.org", "\"a b\"@x.example"] {
            let address: Address = text.parse().unwrap();
            assert_eq!(address_of(&address_key(&address).1), Some(address));
        }
    }
}
