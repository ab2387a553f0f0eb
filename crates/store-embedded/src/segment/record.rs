//! The format of the records in a segment.
//!
//! A record is a header and a payload. The header has a checksum of the payload, which sessions
//! compute on their own time, and one of itself that also covers the id of the store, the number of
//! the segment and the offset, so that bytes of another place or another time never verify.
//!
//! | record | payload |
//! |---|---|
//! | head | length of what follows up to the body; attempt, time, size, number of chunks, hash, |
//! |      | reverse path, owners; the surrogate's size and the recipients at other servers, if |
//! |      | there are any; then, if there are no chunks, the body as one piece |
//! | chunk | attempt, number of the chunk, then a piece of the body |
//!
//! Owners and times in heads are for salvage only: the index is the truth.

use std::fmt::{self, Write as _};

use bytes::Bytes;
use cassmail_mail::{Attributes, Delivery, FolderKey, MessageId, Owner, UnixTime};
use cassmail_store::encoding::queue::{put_path, put_remote, take_path, take_remote};
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

use super::{Damage, Position, StoreId};
use crate::decode::{Decoder, octets, put_text, put_varint};

/// Bytes in a record's header.
pub(crate) const HEADER_SIZE: usize = 44;

/// Bytes in a segment's preamble.
pub(crate) const PREAMBLE_SIZE: usize = 64;

pub(super) const MAGIC: [u8; 4] = *b"CmR1";
const PREAMBLE_TITLE: [u8; 32] = *b"cassmail segment, format 1......";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Head,
    Chunk,
}

/// A record that has no place in a segment.
#[derive(Debug)]
pub(crate) struct Record {
    kind: Kind,
    pub(crate) id: MessageId,
    /// In two parts, so that a body stays in the buffer in which it was received.
    payload: [Bytes; 2],
    checksum: u64,
}

/// A header that verified.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Header {
    pub(crate) kind: Kind,
    pub(crate) id: MessageId,
    pub(crate) payload: u32,
    pub(crate) checksum: u64,
}

impl Record {
    /// A record whose payload is `fields`, followed by `body`.
    pub(crate) fn new(kind: Kind, id: MessageId, fields: Vec<u8>, body: Bytes) -> Self {
        let mut checksum = Xxh3Default::new();
        checksum.update(&fields);
        checksum.update(&body);
        Self {
            kind,
            id,
            payload: [fields.into(), body],
            checksum: checksum.digest(),
        }
    }

    /// A record that was read and verified, for another place.
    pub(crate) fn copy_of(header: Header, payload: Bytes) -> Self {
        Self {
            kind: header.kind,
            id: header.id,
            payload: [payload, Bytes::new()],
            checksum: header.checksum,
        }
    }

    pub(crate) fn payload_size(&self) -> usize {
        self.payload.iter().map(Bytes::len).sum()
    }

    /// The length on disk.
    pub(crate) fn length(&self) -> u64 {
        octets(HEADER_SIZE.saturating_add(self.payload_size()))
    }

    /// The record as it is stored at this place, in parts that are written one after the other.
    pub(crate) fn parts(&self, store: StoreId, at: Position) -> [Bytes; 3] {
        let header = Header {
            kind: self.kind,
            id: self.id,
            payload: u32::try_from(self.payload_size()).unwrap_or(u32::MAX),
            checksum: self.checksum,
        };
        let [fields, body] = self.payload.clone();
        [header.encode(store, at).into(), fields, body]
    }
}

impl Header {
    fn encode(&self, store: StoreId, at: Position) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_SIZE);
        bytes.extend_from_slice(&MAGIC);
        let kind = match self.kind {
            Kind::Head => 1,
            Kind::Chunk => 2,
        };
        bytes.extend_from_slice(&[kind, 0, 0, 0]);
        bytes.extend_from_slice(&self.payload.to_be_bytes());
        bytes.extend_from_slice(&self.id.to_key());
        bytes.extend_from_slice(&self.checksum.to_be_bytes());
        let seal = seal(&bytes, store, at);
        bytes.extend_from_slice(&seal.to_be_bytes());
        bytes
    }

    pub(crate) fn parse(
        bytes: &[u8; HEADER_SIZE],
        store: StoreId,
        at: Position,
    ) -> Result<Self, Damage> {
        let damage = |what| Damage::new(at, what);
        let found = Self::fields(bytes).ok_or_else(|| damage("no record found"))?;
        if found.encode(store, at) == bytes {
            Ok(found)
        } else {
            Err(damage("wrong checksum of the header"))
        }
    }

    fn fields(bytes: &[u8; HEADER_SIZE]) -> Option<Self> {
        let mut decoder = Decoder(bytes);
        if decoder.array()? != MAGIC {
            return None;
        }
        let kind = match decoder.array()? {
            [1, 0, 0, 0] => Kind::Head,
            [2, 0, 0, 0] => Kind::Chunk,
            _ => return None,
        };
        Some(Self {
            kind,
            payload: decoder.u32()?,
            id: MessageId::from_key(decoder.array()?),
            checksum: decoder.u64()?,
        })
    }

    /// The length on disk.
    pub(crate) fn length(&self) -> u64 {
        u64::from(self.payload).saturating_add(octets(HEADER_SIZE))
    }

    pub(crate) fn verify(&self, payload: &[u8], at: Position) -> Result<(), Damage> {
        if xxh3_64(payload) == self.checksum {
            Ok(())
        } else {
            Err(Damage::new(at, "wrong checksum"))
        }
    }
}

/// A checksum of these bytes together with their place, so that they do not verify anywhere else.
fn seal(bytes: &[u8], store: StoreId, at: Position) -> u64 {
    let mut bound = Vec::with_capacity(HEADER_SIZE.saturating_add(32));
    bound.extend_from_slice(bytes);
    bound.extend_from_slice(&store.0);
    bound.extend_from_slice(&at.segment.0.to_be_bytes());
    bound.extend_from_slice(&at.offset.to_be_bytes());
    xxh3_64(&bound)
}

/// The first bytes of a segment: title, id of the store, number of the segment.
pub(crate) fn preamble(store: StoreId, at: Position) -> Vec<u8> {
    let mut bytes = PREAMBLE_TITLE.to_vec();
    bytes.extend_from_slice(&store.0);
    bytes.extend_from_slice(&at.segment.0.to_be_bytes());
    let seal = seal(&bytes, store, at);
    bytes.extend_from_slice(&seal.to_be_bytes());
    bytes
}

/// The size of the surrogate if there is none, and more fields follow.
const NO_SURROGATE: u64 = u64::MAX;

/// The fields of a head record, without the body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Head {
    /// Unique in the store: tells chunks of two attempts with the same id apart.
    pub(crate) attempt: u64,
    pub(crate) size: u64,
    pub(crate) hash: u128,
    /// Zero: the body is in the head.
    pub(crate) chunks: u64,
    pub(crate) delivery: Delivery,
}

impl Head {
    /// The beginning of a head's payload.
    pub(crate) fn encode(&self) -> Vec<u8> {
        /// Initial buffer size in bytes: the fields of a message with one owner need less.
        const FIELDS_CAPACITY: usize = 256;
        let mut bytes = Vec::with_capacity(FIELDS_CAPACITY);
        bytes.extend_from_slice(&[0; 4]);
        for number in [
            self.attempt,
            self.delivery.received_at.as_micros(),
            self.size,
            self.chunks,
        ] {
            put_varint(&mut bytes, number);
        }
        bytes.extend_from_slice(&self.hash.to_be_bytes());
        put_path(&mut bytes, &self.delivery.reverse_path);
        put_varint(&mut bytes, octets(self.delivery.owners.len()));
        for owner in &self.delivery.owners {
            bytes.extend_from_slice(&owner.folder.to_key());
            put_text(&mut bytes, &optional(owner.recipient.as_ref()));
            put_text(&mut bytes, &optional(owner.uidl.as_ref()));
        }
        let remote = self.delivery.remote.as_deref();
        let none = remote.map(|_| NO_SURROGATE);
        if let Some(size) = self.delivery.surrogate_size.or(none) {
            put_varint(&mut bytes, size);
        }
        if let Some(remote) = remote {
            put_remote(&mut bytes, remote);
        }
        let length = u32::try_from(bytes.len().saturating_sub(4)).unwrap_or(u32::MAX);
        for (to, from) in bytes.iter_mut().zip(length.to_be_bytes()) {
            *to = from;
        }
        bytes
    }

    /// Where the body begins in a head's payload.
    pub(crate) fn body_start(payload: &[u8]) -> Option<usize> {
        let length = usize::try_from(Decoder(payload).u32()?).ok()?;
        length
            .checked_add(4)
            .filter(|&start| start <= payload.len())
    }

    /// Reads a head's payload up to the body.
    pub(crate) fn parse(payload: &[u8]) -> Option<Self> {
        let mut decoder = Decoder(payload.get(4..Self::body_start(payload)?)?);
        let (attempt, received_at) = (decoder.varint()?, decoder.varint()?);
        let (size, chunks) = (decoder.varint()?, decoder.varint()?);
        let hash = u128::from_be_bytes(decoder.array()?);
        let reverse_path = take_path(&mut decoder)?;
        let mut owners = Vec::new();
        for _ in 0..decoder.varint()? {
            owners.push(Owner {
                folder: FolderKey::from_key(decoder.array()?),
                recipient: parse_optional(decoder.text()?)?,
                uidl: parse_optional(decoder.text()?)?,
                attributes: Attributes::of_new_mail(),
            });
        }
        // Most heads end here: the other fields are written only if they are needed.
        let (mut surrogate_size, mut remote) = (None, None);
        if !decoder.is_empty() {
            surrogate_size = Some(decoder.varint()?).filter(|size| *size != NO_SURROGATE);
        }
        if !decoder.is_empty() {
            remote = Some(Box::new(take_remote(&mut decoder)?));
        }
        Some(Self {
            attempt,
            size,
            hash,
            chunks,
            delivery: Delivery {
                reverse_path,
                received_at: UnixTime::from_micros(received_at),
                surrogate_size,
                owners,
                remote,
            },
        })
    }
}

/// The text of a value, empty for none.
pub(crate) fn optional(value: Option<&impl fmt::Display>) -> String {
    /// Most addresses are shorter, so that their text is not moved while it grows.
    const ADDRESS_CAPACITY: usize = 64;
    let Some(value) = value else {
        return String::new();
    };
    let mut text = String::with_capacity(ADDRESS_CAPACITY);
    // Writing to a string cannot fail.
    let _ = write!(text, "{value}");
    text
}

/// `Some(None)` for an empty text, `None` for an invalid one.
#[expect(clippy::option_option, reason = "absent and wrong are not the same")]
pub(crate) fn parse_optional<T: std::str::FromStr>(text: &str) -> Option<Option<T>> {
    if text.is_empty() {
        return Some(None);
    }
    text.parse().ok().map(Some)
}

/// The fields of a chunk record, without its piece of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Chunk {
    pub(crate) attempt: u64,
    pub(crate) number: u64,
}

impl Chunk {
    /// The beginning of a chunk's payload.
    pub(crate) fn encode(self) -> Vec<u8> {
        [self.attempt.to_be_bytes(), self.number.to_be_bytes()].concat()
    }

    /// Where the piece begins in a chunk's payload.
    pub(crate) const BODY_START: usize = 16;

    pub(crate) fn parse(payload: &[u8]) -> Option<Self> {
        let mut decoder = Decoder(payload);
        Some(Self {
            attempt: decoder.u64()?,
            number: decoder.u64()?,
        })
    }
}
