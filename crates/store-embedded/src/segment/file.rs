//! Reads records from segments and verifies them before returning any data.

use std::io;

use bytes::Bytes;

use super::record::MAGIC;
use super::{Damage, Extent, HEADER_SIZE, Header, PREAMBLE_SIZE, Position, StoreId, preamble};
use crate::decode::octets;
use crate::disk::SegmentFile;

/// A record could not be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("failed to read {0:?}")]
    Read(Position, #[source] io::Error),
    #[error("stored data is damaged")]
    Damaged(#[source] Damage),
}

impl From<Damage> for ReadError {
    fn from(damage: Damage) -> Self {
        Self::Damaged(damage)
    }
}

impl ReadError {
    /// A file that ends early is damaged; all other errors are read errors.
    fn of(at: Position, error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            Self::Damaged(Damage::new(at, "the file ends early"))
        } else {
            Self::Read(at, error)
        }
    }
}

/// Reads and verifies the record at an extent; returns its header and its payload.
pub(crate) fn read_record(
    file: &dyn SegmentFile,
    store: StoreId,
    at: Extent,
) -> Result<(Header, Bytes), ReadError> {
    let mut bytes = room_for(at)?;
    file.read_at(&mut bytes, at.offset)
        .map_err(|error| ReadError::of(at.start(), error))?;
    verify(bytes, store, at)
}

/// Reads and verifies a record if it need not wait for the disk; none if it would.
pub(crate) fn read_cached_record(
    file: &dyn SegmentFile,
    store: StoreId,
    at: Extent,
) -> Option<Result<(Header, Bytes), ReadError>> {
    let mut bytes = room_for(at).ok()?;
    file.read_cached_at(&mut bytes, at.offset)
        .then(|| verify(bytes, store, at))
}

/// No record is longer than a chunk, or a head with very many owners. The length comes from the
/// index, which may be damaged, so memory is allocated only up to this limit.
fn room_for(at: Extent) -> Result<Vec<u8>, ReadError> {
    const MAX_RECORD_SIZE: usize = 256 * 1024 * 1024;
    let length = usize::try_from(at.length).ok();
    match length.filter(|length| (HEADER_SIZE..=MAX_RECORD_SIZE).contains(length)) {
        Some(length) => Ok(vec![0; length]),
        None => Err(Damage::new(at.start(), "invalid length of a record").into()),
    }
}

fn verify(bytes: Vec<u8>, store: StoreId, at: Extent) -> Result<(Header, Bytes), ReadError> {
    let start = at.start();
    let damage = |what| Damage::new(start, what);
    let header = bytes.first_chunk::<HEADER_SIZE>();
    let header = header.ok_or_else(|| damage("the record is shorter than its header"))?;
    let header = Header::parse(header, store, start)?;
    if header.length() != at.length {
        return Err(damage("the record has a different length").into());
    }
    let payload = Bytes::from(bytes).slice(HEADER_SIZE..);
    header.verify(&payload, start)?;
    Ok((header, payload))
}

/// Reads and verifies the header at a position.
pub(crate) fn read_header(
    file: &dyn SegmentFile,
    store: StoreId,
    at: Position,
) -> Result<Header, ReadError> {
    let mut bytes = [0; HEADER_SIZE];
    file.read_at(&mut bytes, at.offset)
        .map_err(|error| ReadError::of(at, error))?;
    Ok(Header::parse(&bytes, store, at)?)
}

/// The first header at or after a position whose record ends before `end`; none if there is none. A
/// header includes its position and its store, so no other data can be mistaken for one.
pub(crate) fn next_header(
    file: &dyn SegmentFile,
    store: StoreId,
    from: Position,
    end: u64,
) -> io::Result<Option<(Position, Header)>> {
    const READ_SIZE: u64 = 1024 * 1024;
    let header = octets(HEADER_SIZE);
    let mut at = from;
    while at.offset.saturating_add(header) <= end {
        let length = READ_SIZE.saturating_add(header).min(end - at.offset);
        let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        file.read_at(&mut bytes, at.offset)?;
        for found in memchr::memmem::find_iter(&bytes, &MAGIC) {
            let place = Position {
                segment: at.segment,
                offset: at.offset.saturating_add(octets(found)),
            };
            let parsed = bytes.get(found..).and_then(|rest| rest.first_chunk());
            let parsed = parsed.and_then(|bytes| Header::parse(bytes, store, place).ok());
            if let Some(header) = parsed {
                return Ok(Some((place, header)));
            }
        }
        at.offset = at.offset.saturating_add(READ_SIZE);
    }
    Ok(None)
}

/// The id of the store that a segment belongs to; damage if the file is not this segment.
pub(crate) fn read_preamble(file: &dyn SegmentFile, at: Position) -> Result<StoreId, ReadError> {
    let mut bytes = [0; PREAMBLE_SIZE];
    file.read_at(&mut bytes, 0)
        .map_err(|error| ReadError::of(at, error))?;
    let id = bytes.get(32..48).and_then(|id| id.try_into().ok());
    match id.map(StoreId) {
        Some(store) if preamble(store, at) == bytes => Ok(store),
        _ => Err(Damage::new(at, "the file is not the segment with this number").into()),
    }
}
