//! The format of a body: frames, each compressed and checked for itself.
//!
//! A frame holds a little less than 64 KiB of the body: two that do not compress fill a chunk. It
//! begins with its codec (1 byte), its plain length (4), the xxh3 sum of the plain bytes (8) and
//! its stored length (4). So a reader returns only what was checked, one frame at a time, and keeps
//! no state over chunks.
//!
//! LZ4, since it is a dependency already, is plain Rust, and costs a tenth of what zstd does: most
//! bytes of mail are encoded attachments, where the better ratio of zstd gains little. The codec
//! byte leaves room for another choice.

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

/// At most this many bytes of a body are in one frame.
pub(crate) const MAX_FRAME_SIZE: usize = 64 * 1024 - 64;

/// The largest chunk, in bytes: a size that Cassandra handles well in one cell.
pub(crate) const MAX_CHUNK_SIZE: usize = 128 * 1024;

/// The number of this format, as it stands in the listing row.
pub(crate) const FORMAT: i8 = 1;

const PLAIN: u8 = 0;
const LZ4: u8 = 1;
/// Bytes before the data of a frame.
const PREAMBLE_SIZE: usize = 17;

/// Appends a frame.
pub(crate) fn put(out: &mut Vec<u8>, plain: &[u8]) {
    let packed = lz4_flex::block::compress(plain);
    let (codec, data) = if packed.len() < plain.len() {
        (LZ4, &packed[..])
    } else {
        (PLAIN, plain)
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

    fn chunk() -> Vec<u8> {
        let mut chunk = Vec::new();
        put(&mut chunk, b"to be, or not to be, to be, or not to be");
        put(&mut chunk, b"x");
        chunk
    }

    #[test]
    fn frames_are_decoded_one_by_one() {
        let mut rest = Bytes::from(chunk());
        let first = take(&mut rest).unwrap().unwrap();
        assert!(first.starts_with(b"to be"));
        assert_eq!(take(&mut rest).unwrap().unwrap(), "x");
        assert_eq!(take(&mut rest), Ok(None));
    }

    /// Compressed bytes can say the same in two ways; only the result counts.
    #[test]
    fn a_flipped_bit_is_detected_or_changes_nothing() {
        let whole = chunk();
        let written = "to be, or not to be, to be, or not to bex";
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
    fn a_truncated_chunk_is_damaged() {
        let whole = Bytes::from(chunk());
        let mut rest = whole.clone();
        take(&mut rest).unwrap();
        let first = whole.len() - rest.len();
        for end in (1..whole.len()).filter(|&end| end != first) {
            let mut cut = whole.slice(..end);
            while let Ok(Some(_)) = take(&mut cut) {}
            assert!(take(&mut cut).is_err(), "{end}");
        }
    }

    #[test]
    fn two_frames_that_do_not_compress_fit_into_a_chunk() {
        let noise: Vec<u8> = (0..MAX_FRAME_SIZE as u64)
            .map(|n| xxh3_64(&n.to_be_bytes()).to_be_bytes()[0])
            .collect();
        let mut chunk = Vec::new();
        put(&mut chunk, &noise);
        put(&mut chunk, &noise);
        assert!(chunk.len() <= MAX_CHUNK_SIZE);
    }
}
