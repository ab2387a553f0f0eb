//! Decodes bytes of a store into readable text: for tools that inspect a store, and for tests with
//! random bytes. Reading from disk must never panic.

use std::fmt::Debug;

use bytes::Bytes;
use cassmail_mail::{EntryId, MessageId};

use crate::Codec;
use crate::maildrop_row::MaildropRow;
use crate::queue::{QueuedMessage, decode_entry, encode_entry};
use crate::rows::{AddedMessage, MessageRow, decode_added, encode_added};
use crate::segment::{
    Chunk, Head, Position, compress_piece, decompress_piece, encode_piece, parse_piece,
};

/// A format of stored bytes; `rows.rs` and `segment/record.rs` have the details.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredFormat {
    /// The payload of a head record, up to the body.
    Head,
    /// The payload of a chunk record, up to the piece.
    Chunk,
    /// A piece of a body.
    Piece,
    /// A position in the sequence of segments.
    Position,
    /// The messages that a group added.
    Added,
    /// A row of the space message.
    MessageRow,
    /// A row of the space maildrop.
    MaildropRow,
    /// A message in the space queue.
    QueuedMessage,
    /// An entry in the space queue.
    QueueEntry,
}

impl StoredFormat {
    /// All formats.
    pub const ALL: [Self; 9] = [
        Self::Head,
        Self::Chunk,
        Self::Piece,
        Self::Position,
        Self::Added,
        Self::MessageRow,
        Self::MaildropRow,
        Self::QueuedMessage,
        Self::QueueEntry,
    ];
}

/// Decoded bytes, as text and encoded again in the current format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    /// The decoded value as text.
    pub text: String,
    /// The decoded value, encoded again.
    pub encoded: Vec<u8>,
}

impl Decoded {
    fn new(decoded: &impl Debug, encoded: Vec<u8>) -> Self {
        Self {
            text: format!("{decoded:?}"),
            encoded,
        }
    }
}

/// Decodes bytes of a format; none if they are invalid.
pub fn describe(format: StoredFormat, octets: &[u8]) -> Option<Decoded> {
    Some(match format {
        StoredFormat::Head => {
            let head = Head::parse(octets)?;
            // Reads where the body begins, too, since it must not panic either.
            let _ = Head::body_start(octets);
            Decoded::new(&head, head.encode())
        }
        StoredFormat::Chunk => {
            let chunk = Chunk::parse(octets)?;
            Decoded::new(&chunk, chunk.encode())
        }
        StoredFormat::Piece => {
            let piece = decompress_piece(parse_piece(&Bytes::copy_from_slice(octets))?)?;
            let mut encoded = Vec::new();
            let rest = encode_piece(&mut encoded, compress_piece(piece.clone(), Codec::Lz4));
            encoded.extend_from_slice(&rest);
            Decoded::new(&piece, encoded)
        }
        StoredFormat::Position => {
            let position = Position::decode(octets)?;
            Decoded::new(&position, position.encode().to_vec())
        }
        StoredFormat::Added => {
            let added: Vec<AddedMessage> = decode_added(octets)?;
            Decoded::new(&added, encode_added(&added))
        }
        StoredFormat::MessageRow => {
            let row = MessageRow::decode(octets)?;
            Decoded::new(&row, row.encode())
        }
        StoredFormat::MaildropRow => {
            let row = MaildropRow::decode(octets)?;
            Decoded::new(&row, row.encode())
        }
        StoredFormat::QueuedMessage => {
            let message = QueuedMessage::decode(octets)?;
            Decoded::new(&message, message.encode())
        }
        StoredFormat::QueueEntry => {
            let message = MessageId::from_key([0; 16]);
            let entry = decode_entry(EntryId { message, part: 0 }, octets)?;
            Decoded::new(&entry, encode_entry(&entry))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn octets_are_decoded_or_rejected() {
        let position = describe(StoredFormat::Position, &[0; 16]).unwrap();
        assert_eq!(position.encoded, [0; 16]);
        assert!(position.text.contains("offset: 0"), "{}", position.text);
        for format in StoredFormat::ALL {
            assert_eq!(describe(format, &[0xff; 7]), None, "{format:?}");
        }
    }
}
