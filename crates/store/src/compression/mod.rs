//! Compresses the pieces of bodies, the same way in all stores.

mod zstd;

use bytes::Bytes;

use crate::encryption::Piece;

// The values of `Piece::codec`, which are stored.
const PLAIN: u8 = 0;
const LZ4: u8 = 1;
const ZSTD: u8 = 2;

/// How new pieces are compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Codec {
    /// Uncompressed.
    #[default]
    Plain,
    /// LZ4, which all versions can read.
    Lz4,
    /// zstd, which needs format 3 of the embedded store, or schema 18 on Cassandra.
    Zstd,
}

/// Compresses a piece, if that saves more than `min_saving` bytes. Otherwise the piece stays as it
/// is, without a copy.
pub fn compress(plain: Bytes, codec: Codec, min_saving: usize) -> Piece {
    let length = u32::try_from(plain.len()).unwrap_or(u32::MAX);
    let (codec, packed) = match codec {
        Codec::Plain => (PLAIN, None),
        Codec::Lz4 => (LZ4, Some(lz4_flex::block::compress(&plain))),
        Codec::Zstd => (ZSTD, zstd::compress(&plain)),
    };

    let limit = plain.len().saturating_sub(min_saving);
    let (codec, data) = match packed {
        Some(packed) if packed.len() < limit => (codec, packed.into_boxed_slice().into()),
        _ => (PLAIN, plain),
    };
    Piece {
        codec,
        length,
        data,
    }
}

/// Decompresses a piece that is in clear; `None` if it is invalid, or longer than `max_length`.
pub fn decompress(piece: Piece, max_length: usize) -> Option<Bytes> {
    let length = usize::try_from(piece.length).ok()?;
    if length > max_length {
        return None;
    }

    let plain = match piece.codec {
        PLAIN => piece.data,
        LZ4 => lz4_flex::block::decompress(&piece.data, length)
            .ok()?
            .into(),
        ZSTD => zstd::decompress(&piece.data, length)?.into(),
        _ => return None,
    };
    (plain.len() == length).then_some(plain)
}
