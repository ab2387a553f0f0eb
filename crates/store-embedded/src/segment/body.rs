//! Encodes a body in pieces, each compressed and encrypted by itself, so that memory stays bounded.

use bytes::Bytes;
use cassmail_store::compression::{self, Codec};
use cassmail_store::encryption::{BodyDecryptor, Piece, PieceError};

use super::CHUNK_SIZE;
use crate::decode::Decoder;

/// Bytes before a piece: its codec and its length.
const PIECE_HEADER_SIZE: usize = 5;

/// Compresses a piece. If that does not help, the piece stays as it is, without a copy.
pub(crate) fn compress_piece(plain: Bytes, codec: Codec) -> Piece {
    // To save less than a sixteenth is not worth the time to decompress.
    let min_saving = plain.len() / 16;
    compression::compress(plain, codec, min_saving)
}

/// Encodes a piece at the end of a record: appends to `out`, and returns the bytes that follow it.
#[must_use]
pub(crate) fn encode_piece(out: &mut Vec<u8>, piece: Piece) -> Bytes {
    out.push(piece.codec);
    out.extend_from_slice(&piece.length.to_be_bytes());
    piece.data
}

/// Parses the rest of a record; none if it is too short for a piece.
pub(crate) fn parse_piece(bytes: &Bytes) -> Option<Piece> {
    let mut decoder = Decoder(bytes);
    Some(Piece {
        codec: decoder.u8()?,
        length: decoder.u32()?,
        data: bytes.slice(PIECE_HEADER_SIZE..),
    })
}

/// Decrypts and decompresses the rest of a record. A piece that needs neither is not copied.
pub(crate) fn decode_piece(
    bytes: &Bytes,
    decryptor: &mut BodyDecryptor,
) -> Result<Bytes, PieceError> {
    let piece = parse_piece(bytes).ok_or(PieceError::Damaged)?;
    decompress_piece(decryptor.decrypt(piece)?).ok_or(PieceError::Damaged)
}

/// Decompresses a piece that is in clear; none if it is invalid.
pub(crate) fn decompress_piece(piece: Piece) -> Option<Bytes> {
    compression::decompress(piece, CHUNK_SIZE)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(plain: &[u8], codec: Codec) -> Bytes {
        let mut out = Vec::new();
        let rest = encode_piece(
            &mut out,
            compress_piece(Bytes::copy_from_slice(plain), codec),
        );
        [&out[..], &rest].concat().into()
    }

    #[test]
    fn an_uncompressed_piece_is_not_copied() {
        let (plain, mut out) = (Bytes::from(vec![b'x'; 5000]), Vec::new());
        let rest = encode_piece(&mut out, compress_piece(plain.clone(), Codec::Plain));
        assert_eq!(
            (out.len(), rest.as_ptr()),
            (PIECE_HEADER_SIZE, plain.as_ptr())
        );
    }

    #[test]
    fn a_piece_is_decoded_unchanged_with_every_codec() {
        for plain in [&b""[..], b"a", &[b'x'; 5000]] {
            for codec in [Codec::Plain, Codec::Lz4, Codec::Zstd] {
                let piece = parse_piece(&kept(plain, codec)).and_then(decompress_piece);
                assert_eq!(piece.as_deref(), Some(plain));
            }
        }
    }

    #[test]
    fn incompressible_pieces_are_stored_uncompressed() {
        let noise: Vec<u8> = (0..1000_u32)
            .map(|n| (n.wrapping_mul(2_654_435_761) >> 24) as u8)
            .collect();
        assert_eq!(kept(&noise, Codec::Lz4), kept(&noise, Codec::Plain));
        assert!(kept(&[0; 1000], Codec::Lz4).len() < 100);
    }

    #[test]
    fn a_piece_with_a_wrong_length_is_none() {
        for stored in [
            kept(&vec![0; CHUNK_SIZE + 1], Codec::Plain),
            Bytes::from_static(&[1, 255, 255, 255, 255]),
            Bytes::from_static(&[9, 0, 0, 0, 0]),
            Bytes::from_static(&[0, 0]),
        ] {
            assert_eq!(parse_piece(&stored).and_then(decompress_piece), None);
        }
    }
}
