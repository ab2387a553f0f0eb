//! Encodes a body in pieces, each compressed by itself, so that memory stays bounded.

use bytes::Bytes;
use cassmail_store::zstd;

use crate::Codec;
use crate::decode::Decoder;

const PLAIN: u8 = 0;
const LZ4: u8 = 1;
const ZSTD: u8 = 2;

/// Bytes before a piece: its codec and its length.
const PIECE_HEADER_SIZE: usize = 5;

/// An encoded piece.
#[derive(Debug, Clone, Copy)]
struct Piece<'a> {
    codec: u8,
    length: usize,
    bytes: &'a [u8],
}

/// Encodes a piece at the end of a record: appends to `out`, and returns the bytes that follow it.
/// If compression does not help, the piece stays uncompressed, and is returned without a copy.
#[must_use]
pub(crate) fn encode_piece(out: &mut Vec<u8>, plain: Bytes, codec: Codec) -> Bytes {
    let length = u32::try_from(plain.len()).unwrap_or(u32::MAX);
    let (codec, packed) = match codec {
        Codec::Plain => (PLAIN, None),
        Codec::Lz4 => (LZ4, Some(lz4_flex::block::compress(&plain))),
        Codec::Zstd => (ZSTD, zstd::compress(&plain)),
    };
    // To save less than a sixteenth is not worth the time to decompress.
    let worth = plain.len().saturating_sub(plain.len() / 16);
    let (codec, rest) = match packed {
        Some(packed) if packed.len() < worth => (codec, packed.into_boxed_slice().into()),
        _ => (PLAIN, plain),
    };
    out.push(codec);
    out.extend_from_slice(&length.to_be_bytes());
    rest
}

impl<'a> Piece<'a> {
    /// Parses the rest of a record.
    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let mut decoder = Decoder(bytes);
        Some(Self {
            codec: decoder.u8()?,
            length: usize::try_from(decoder.u32()?).ok()?,
            bytes: decoder.0,
        })
    }
}

/// Decodes a piece of at most `max_size` bytes; none if it is invalid. An uncompressed piece is not
/// copied.
pub(crate) fn decode_piece(bytes: &Bytes, max_size: usize) -> Option<Bytes> {
    let piece = Piece::parse(bytes)?;
    if piece.length > max_size {
        return None;
    }
    match piece.codec {
        PLAIN if piece.bytes.len() == piece.length => Some(bytes.slice(PIECE_HEADER_SIZE..)),
        LZ4 => {
            let plain = lz4_flex::block::decompress(piece.bytes, piece.length).ok()?;
            (plain.len() == piece.length).then(|| plain.into())
        }
        ZSTD => zstd::decompress(piece.bytes, piece.length).map(Bytes::from),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(plain: &[u8], codec: Codec) -> Bytes {
        let mut out = Vec::new();
        let rest = encode_piece(&mut out, Bytes::copy_from_slice(plain), codec);
        [&out[..], &rest].concat().into()
    }

    #[test]
    fn an_uncompressed_piece_is_not_copied() {
        let (plain, mut out) = (Bytes::from(vec![b'x'; 5000]), Vec::new());
        let rest = encode_piece(&mut out, plain.clone(), Codec::Plain);
        assert_eq!(
            (out.len(), rest.as_ptr()),
            (PIECE_HEADER_SIZE, plain.as_ptr())
        );
    }

    #[test]
    fn a_piece_is_decoded_unchanged_with_every_codec() {
        for plain in [&b""[..], b"a", &[b'x'; 5000]] {
            for codec in [Codec::Plain, Codec::Lz4, Codec::Zstd] {
                let piece = decode_piece(&kept(plain, codec), 5000);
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
        assert_eq!(decode_piece(&kept(b"hello", Codec::Plain), 4), None);
        assert_eq!(
            decode_piece(&Bytes::from_static(&[1, 255, 255, 255, 255]), 100),
            None
        );
        assert_eq!(
            decode_piece(&Bytes::from_static(&[9, 0, 0, 0, 0]), 100),
            None
        );
        assert_eq!(decode_piece(&Bytes::from_static(&[0, 0]), 100), None);
    }
}
