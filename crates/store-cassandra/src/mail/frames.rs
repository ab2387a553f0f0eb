//! The format of a body: frames, each compressed and checked for itself.
//!
//! A frame holds a little less than 64 KiB of the body: two that do not compress fill a chunk. It
//! begins with its codec (1 byte), its plain length (4), the xxh3 sum of the plain bytes (8) and
//! its stored length (4). So a reader returns only what was checked, one frame at a time, and keeps
//! no state over chunks.

use bytes::Bytes;
use cassmail_store::zstd;
use xxhash_rust::xxh3::xxh3_64;

/// At most this many bytes of a body are in one frame.
pub(crate) const MAX_FRAME_SIZE: usize = 64 * 1024 - 64;

/// The largest chunk, in bytes: a size that Cassandra handles well in one cell.
pub(crate) const MAX_CHUNK_SIZE: usize = 128 * 1024;

/// The number of this format, as it stands in the listing row.
pub(crate) const FORMAT: i8 = 1;

const PLAIN: u8 = 0;
const LZ4: u8 = 1;
const ZSTD: u8 = 2;
/// Bytes before the data of a frame.
const PREAMBLE_SIZE: usize = 17;

/// How a new frame is compressed.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Codec {
    /// For as long as programs before schema 18 may read the frame.
    Lz4,
    Zstd,
}

/// Appends a frame.
pub(crate) fn put(out: &mut Vec<u8>, plain: &[u8], codec: Codec) {
    let (codec, packed) = match codec {
        Codec::Lz4 => (LZ4, Some(lz4_flex::block::compress(plain))),
        Codec::Zstd => (ZSTD, zstd::compress(plain)),
    };
    let (codec, data) = match &packed {
        Some(packed) if packed.len() < plain.len() => (codec, &packed[..]),
        _ => (PLAIN, plain),
    };
    let length = u32::try_from(plain.len()).unwrap_or(u32::MAX);
    out.reserve(PREAMBLE_SIZE + data.len());
    out.push(codec);
    out.extend_from_slice(&length.to_be_bytes());
    out.extend_from_slice(&xxh3_64(plain).to_be_bytes());
    out.extend_from_slice(&u32::try_from(data.len()).unwrap_or(u32::MAX).to_be_bytes());
    out.extend_from_slice(data);
}

/// Bytes that are not a frame, or not the ones that were written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("wrong checksum of the message body")]
pub(crate) struct Damaged;

/// Takes the next frame off the front of a chunk; none at its end.
pub(crate) fn take(chunk: &mut Bytes) -> Result<Option<Bytes>, Damaged> {
    if chunk.is_empty() {
        return Ok(None);
    }
    let mut front = &chunk[..];
    let [codec] = array(&mut front)?;
    let length = size(u32::from_be_bytes(array(&mut front)?))?;
    let sum = u64::from_be_bytes(array(&mut front)?);
    let packed = size(u32::from_be_bytes(array(&mut front)?))?;
    if length > MAX_FRAME_SIZE || packed > front.len() {
        return Err(Damaged);
    }
    let start = chunk.len() - front.len();
    let data = chunk.slice(start..start + packed);
    let plain = match codec {
        PLAIN => data,
        LZ4 => Bytes::from(lz4_flex::block::decompress(&data, length).map_err(|_| Damaged)?),
        ZSTD => Bytes::from(zstd::decompress(&data, length).ok_or(Damaged)?),
        _ => return Err(Damaged),
    };
    if plain.len() != length || xxh3_64(&plain) != sum {
        return Err(Damaged);
    }
    *chunk = chunk.slice(start + packed..);
    Ok(Some(plain))
}

fn array<const N: usize>(front: &mut &[u8]) -> Result<[u8; N], Damaged> {
    let (first, rest) = front.split_first_chunk::<N>().ok_or(Damaged)?;
    *front = rest;
    Ok(*first)
}

fn size(length: u32) -> Result<usize, Damaged> {
    usize::try_from(length).map_err(|_| Damaged)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "to be, or not to be, to be, or not to be, to be, or not to be";

    /// A frame of each codec.
    fn frames() -> [Vec<u8>; 3] {
        [(TEXT, Codec::Lz4), (TEXT, Codec::Zstd), ("x", Codec::Zstd)].map(|(text, codec)| {
            let mut frame = Vec::new();
            put(&mut frame, text.as_bytes(), codec);
            frame
        })
    }

    #[test]
    fn frames_are_decoded_one_by_one() {
        assert_eq!(frames().map(|frame| frame[0]), [LZ4, ZSTD, PLAIN]);
        let mut rest = Bytes::from(frames().concat());
        for text in [TEXT, TEXT, "x"] {
            assert_eq!(take(&mut rest).unwrap().unwrap(), text);
        }
        assert_eq!(take(&mut rest), Ok(None));
    }

    /// Compressed bytes can say the same in two ways; only the result counts.
    #[test]
    fn a_flipped_bit_is_detected_or_changes_nothing() {
        let whole = frames().concat();
        let written = [TEXT, TEXT, "x"].concat();
        for at in 0..whole.len() {
            for bit in 0..8 {
                let mut flipped = whole.clone();
                flipped[at] ^= 1 << bit;
                let mut rest = Bytes::from(flipped);
                let mut out = Vec::new();
                let end = loop {
                    match take(&mut rest) {
                        Ok(Some(frame)) => out.extend_from_slice(&frame),
                        other => break other,
                    }
                };
                assert!(end.is_err() || out == written.as_bytes(), "{at} {bit}");
                assert!(written.as_bytes().starts_with(&out), "{at} {bit}");
            }
        }
    }

    #[test]
    fn a_truncated_frame_is_damaged() {
        for whole in frames().map(Bytes::from) {
            for end in 1..whole.len() {
                assert!(take(&mut whole.slice(..end)).is_err(), "{end}");
            }
        }
    }

    #[test]
    fn two_frames_that_do_not_compress_fit_into_a_chunk() {
        let noise: Vec<u8> = (0..MAX_FRAME_SIZE as u64)
            .map(|n| xxh3_64(&n.to_be_bytes()).to_be_bytes()[0])
            .collect();
        let mut chunk = Vec::new();
        put(&mut chunk, &noise, Codec::Zstd);
        put(&mut chunk, &noise, Codec::Zstd);
        assert!(chunk.len() <= MAX_CHUNK_SIZE);
    }
}
