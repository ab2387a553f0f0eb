//! The format of a body: frames, each compressed and checked for itself.
//!
//! A frame holds a little less than 64 KiB of the body: two that do not compress fill a chunk. It
//! begins with its codec (1 byte), its plain length (4), the xxh3 sum of the plain bytes (8) and
//! its stored length (4). So a reader returns only what was checked, one frame at a time, and keeps
//! no state over chunks.
//!
//! The sum of an encrypted frame is that of its stored bytes. So it confirms no guessed text, and
//! tells damage from a missing key.

use bytes::{Buf as _, Bytes};
use cassmail_store::StoreResult;
use cassmail_store::compression::{Codec, compress, decompress};
use cassmail_store::encryption::{BodyDecryptor, BodyEncryptor, KeyId, Piece, PieceError};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// At most this many bytes of a body are in one frame.
pub(crate) const MAX_FRAME_SIZE: usize = 64 * 1024 - 64;

/// The largest chunk, in bytes: a size that Cassandra handles well in one cell.
pub(crate) const MAX_CHUNK_SIZE: usize = 128 * 1024;

/// The number of this format, as it stands in the listing row.
pub(crate) const FORMAT: i8 = 1;

/// Bytes before the data of a frame.
const PREAMBLE_SIZE: usize = 17;

/// Compresses and encrypts the next part of a body, and returns its frame.
pub(crate) fn encode(
    plain: &Bytes,
    codec: Codec,
    encryptor: &mut BodyEncryptor,
) -> StoreResult<Vec<u8>> {
    let piece = encryptor.encrypt(compress(plain.clone(), codec, 0))?;
    let sum = if piece.is_encrypted() {
        sum_of_encrypted(&piece)
    } else {
        xxh3_64(plain)
    };
    let stored_length = u32::try_from(piece.data.len()).unwrap_or(u32::MAX);

    let mut frame = Vec::with_capacity(PREAMBLE_SIZE + piece.data.len());
    frame.push(piece.codec);
    frame.extend_from_slice(&piece.length.to_be_bytes());
    frame.extend_from_slice(&sum.to_be_bytes());
    frame.extend_from_slice(&stored_length.to_be_bytes());
    frame.extend_from_slice(&piece.data);
    Ok(frame)
}

/// Takes the next frame off the front of a chunk; none at its end. A frame whose key is missing is
/// taken, too.
pub(crate) fn take(
    chunk: &mut Bytes,
    decryptor: &mut BodyDecryptor,
) -> Result<Option<Bytes>, PieceError> {
    if chunk.is_empty() {
        return Ok(None);
    }

    let (piece, sum) = take_piece(chunk).ok_or(PieceError::Damaged)?;
    let is_encrypted = piece.is_encrypted();
    let plain = decompress(decryptor.decrypt(piece)?, MAX_FRAME_SIZE).ok_or(PieceError::Damaged)?;
    if !is_encrypted && xxh3_64(&plain) != sum {
        return Err(PieceError::Damaged);
    }
    Ok(Some(plain))
}

/// The ID of the key of a chunk; none if its first frame is in clear or damaged.
pub(crate) fn key_id(mut chunk: Bytes) -> Option<KeyId> {
    let (piece, _) = take_piece(&mut chunk)?;
    piece.key_id()
}

/// Compares the hash of all frames with the cell that has the hash of the body.
pub(crate) fn check_hash(
    decryptor: &BodyDecryptor,
    plain: u128,
    cell: &[u8],
) -> Result<(), PieceError> {
    let stored = cell.try_into().map_err(|_| PieceError::Damaged)?;
    decryptor.check_hash(plain, u128::from_be_bytes(stored))
}

/// Returns the piece and the sum of the next frame. The sum of an encrypted one is verified.
fn take_piece(chunk: &mut Bytes) -> Option<(Piece, u64)> {
    let codec = chunk.try_get_u8().ok()?;
    let length = chunk.try_get_u32().ok()?;
    let sum = chunk.try_get_u64().ok()?;
    let stored_length = usize::try_from(chunk.try_get_u32().ok()?).ok()?;
    if stored_length > chunk.len() {
        return None;
    }

    let data = chunk.split_to(stored_length);
    let piece = Piece {
        codec,
        length,
        data,
    };
    (!piece.is_encrypted() || sum_of_encrypted(&piece) == sum).then_some((piece, sum))
}

fn sum_of_encrypted(piece: &Piece) -> u64 {
    let seed = u64::from(piece.codec) << 32 | u64::from(piece.length);
    xxh3_64_with_seed(&piece.data, seed)
}

#[cfg(test)]
mod tests {
    use cassmail_mail::MessageId;
    use cassmail_store::encryption::{CurrentKey, Keyring};

    use super::*;

    const TEXT: &str = "to be, or not to be, to be, or not to be, to be, or not to be";

    fn keyring() -> Keyring {
        Keyring::parse("a1".repeat(32).as_bytes()).unwrap()
    }

    /// An encryptor without a key, and one with a key.
    fn encryptors() -> [BodyEncryptor; 2] {
        let key = CurrentKey::Key(keyring().ids().pop_first().unwrap());
        let id = MessageId::from_key([1; 16]);
        [CurrentKey::None, key].map(|key| BodyEncryptor::new(&keyring(), key, id).unwrap())
    }

    /// A frame of each codec.
    fn frames(mut encryptor: BodyEncryptor) -> [Vec<u8>; 3] {
        [(TEXT, Codec::Lz4), (TEXT, Codec::Zstd), ("x", Codec::Zstd)]
            .map(|(text, codec)| encode(&text.into(), codec, &mut encryptor).unwrap())
    }

    /// Returns the frames up to the first error, and that error.
    fn decode(chunk: Vec<u8>) -> (Vec<Bytes>, Option<PieceError>) {
        let mut decryptor = BodyDecryptor::new(&keyring(), MessageId::from_key([1; 16]));
        let mut rest = Bytes::from(chunk);
        let mut decoded = Vec::new();
        loop {
            match take(&mut rest, &mut decryptor) {
                Ok(Some(frame)) => decoded.push(frame),
                end => return (decoded, end.err()),
            }
        }
    }

    #[test]
    fn frames_are_decoded_one_by_one() {
        for frames in encryptors().map(frames) {
            let (decoded, error) = decode(frames.concat());
            assert_eq!(decoded, [TEXT, TEXT, "x"]);
            assert_eq!(error, None);
            assert_eq!(
                frames.map(|frame| frame[0] & 0x7f),
                [1, 2, 0],
                "LZ4, zstd, plain"
            );
        }
    }

    /// Compressed bytes can say the same in two ways; only the result counts.
    #[test]
    fn a_flipped_bit_is_detected_or_changes_nothing() {
        let written = [TEXT, TEXT, "x"].map(Bytes::from);
        for whole in encryptors().map(|encryptor| frames(encryptor).concat()) {
            for bit in 0..8 * whole.len() {
                let mut flipped = whole.clone();
                flipped[bit / 8] ^= 1 << (bit % 8);

                let (decoded, error) = decode(flipped);
                assert!(
                    error == Some(PieceError::Damaged) || decoded == written,
                    "{bit}"
                );
                assert!(written.starts_with(&decoded), "{bit}");
            }
        }
    }

    #[test]
    fn a_truncated_frame_is_damaged() {
        for whole in encryptors().into_iter().flat_map(frames) {
            for end in 1..whole.len() {
                let (_, error) = decode(whole[..end].to_vec());
                assert_eq!(error, Some(PieceError::Damaged), "{end}");
            }
        }
    }

    #[test]
    fn only_a_frame_in_clear_has_the_sum_of_its_text() {
        let sum = xxh3_64(TEXT.as_bytes()).to_be_bytes();
        let has_sum = encryptors().map(|encryptor| frames(encryptor)[0][5..13] == sum);
        assert_eq!(has_sum, [true, false]);
    }

    #[test]
    fn two_frames_that_do_not_compress_fit_into_a_chunk() {
        let noise: Bytes = (0..MAX_FRAME_SIZE as u64)
            .map(|n| xxh3_64(&n.to_be_bytes()).to_be_bytes()[0])
            .collect();
        for mut encryptor in encryptors() {
            let frame = encode(&noise, Codec::Zstd, &mut encryptor).unwrap();
            assert!(2 * frame.len() <= MAX_CHUNK_SIZE);
        }
    }
}
