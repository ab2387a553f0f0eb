//! Describes stored bytes in words: for tools that inspect a store from outside, and for tests that
//! try arbitrary bytes. Nothing that is read from the cluster may panic.

use bytes::Bytes;
use cassmail_mail::MessageId;
use cassmail_store::compression::Codec;
use cassmail_store::encryption::{BodyDecryptor, BodyEncryptor, Keyring};
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use crate::mail::trash_row::TrashRow;
use crate::mail::{envelope, frames, listing};
use crate::queue::encoding;

/// A binary format in the tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredFormat {
    /// The record of a message in the spool.
    Spool,
    /// A chunk of a body: frames.
    Chunk,
    /// The columns of a listing row, one after the other: ID (16 bytes), size (8), chunks (2), blob
    /// (16), shared (1), then the recipient and the unique ID with a line feed between.
    ListingRow,
    /// A row in the log of a message for other servers.
    QueueRow,
    /// An entry of the trash.
    TrashRow,
}

impl StoredFormat {
    /// All formats.
    pub const ALL: [Self; 5] = [
        Self::Spool,
        Self::Chunk,
        Self::ListingRow,
        Self::QueueRow,
        Self::TrashRow,
    ];
}

/// The content of decoded bytes, and how it is encoded today.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    /// In words.
    pub text: String,
    /// The content, encoded again; none for listing rows.
    pub encoded: Option<Vec<u8>>,
}

/// Decodes bytes of a format; none if they are not valid.
pub fn describe(format: StoredFormat, octets: &[u8]) -> Option<Decoded> {
    match format {
        StoredFormat::Spool => spool(octets),
        StoredFormat::Chunk => chunk(octets),
        StoredFormat::ListingRow => listing_row(octets),
        StoredFormat::QueueRow => queue(octets),
        StoredFormat::TrashRow => trash_row(octets),
    }
}

fn spool(octets: &[u8]) -> Option<Decoded> {
    let record = envelope::decode(MessageId::from_key([0; 16]), octets)?;
    let encoded = Some(envelope::encode(&record));
    let text = format!("{record:?}");
    Some(Decoded { text, encoded })
}

fn queue(octets: &[u8]) -> Option<Decoded> {
    let step = encoding::decode(octets)?;
    let encoded = Some(encoding::encode(&step));
    let text = format!("{step:?}");
    Some(Decoded { text, encoded })
}

fn trash_row(octets: &[u8]) -> Option<Decoded> {
    let id = MessageId::from_key([0; 16]);
    let row = TrashRow::decode(id, id, octets)?;
    let (text, encoded) = (format!("{row:?}"), Some(row.encode()));
    Some(Decoded { text, encoded })
}

fn chunk(octets: &[u8]) -> Option<Decoded> {
    let id = MessageId::from_key([0; 16]);
    let mut decryptor = BodyDecryptor::new(&Keyring::default(), id);
    let mut rest = Bytes::copy_from_slice(octets);
    let mut read = Vec::new();
    while let Some(frame) = frames::take(&mut rest, &mut decryptor).ok()? {
        read.push(frame);
    }

    let mut encryptor = BodyEncryptor::in_clear(id);
    let mut encoded = Vec::new();
    for frame in &read {
        encoded.extend(frames::encode(frame, Codec::Zstd, &mut encryptor).ok()?);
    }
    let text = format!("{read:?}");
    let encoded = Some(encoded);
    Some(Decoded { text, encoded })
}

fn listing_row(octets: &[u8]) -> Option<Decoded> {
    let (id, rest) = octets.split_first_chunk::<16>()?;
    let (size, rest) = rest.split_first_chunk::<8>()?;
    let (count, rest) = rest.split_first_chunk::<2>()?;
    let (blob, rest) = rest.split_first_chunk::<16>()?;
    let ([shared], rest) = rest.split_first_chunk::<1>()?;
    let text = String::from_utf8_lossy(rest);
    let (recipient, uidl) = text.split_once('\n').unwrap_or((&text, ""));
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let timeuuid = |octets: &[u8; 16]| CqlTimeuuid::from(Uuid::from_bytes(*octets));
    let cells = (
        timeuuid(id),
        Some(i64::from_be_bytes(*size)),
        Some(i16::from_be_bytes(*count)),
        Some(frames::FORMAT),
        (shared & 2 == 0).then(|| timeuuid(blob)),
        Some(shared & 1 == 1),
        some(recipient),
        some(uidl),
        (shared & 4 == 4).then(|| i64::from_be_bytes(*size)),
    );
    let listed = listing::decode(MessageId::from_key([0; 16]), cells)?;
    let text = format!("{listed:?}");
    let encoded = None;
    Some(Decoded { text, encoded })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_records_are_described_and_other_bytes_are_rejected() {
        let mut encryptor = BodyEncryptor::in_clear(MessageId::from_key([0; 16]));
        let octets = frames::encode(&"to be".into(), Codec::Zstd, &mut encryptor).unwrap();
        let chunk = describe(StoredFormat::Chunk, &octets).unwrap();
        assert_eq!(chunk.encoded.as_deref(), Some(&octets[..]));
        assert!(chunk.text.contains("to be"), "{}", chunk.text);
        for format in StoredFormat::ALL {
            assert_eq!(describe(format, &[0xff; 40]), None, "{format:?}");
        }
    }
}
