//! Compresses pieces of bodies with zstd, each by itself.
//!
//! Most bytes of mail are base64, which has six bits in each byte. zstd saves the other two by its
//! entropy coding; LZ4 has none.

use std::cell::RefCell;

use zstd::zstd_safe::{CCtx, DCtx, compress_bound};

/// The fastest level with entropy coding.
const LEVEL: i32 = 1;

thread_local! {
    // Reused, since each context has tables that are larger than most messages.
    static COMPRESSOR: RefCell<CCtx<'static>> = RefCell::new(CCtx::create());
    static DECOMPRESSOR: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

/// Compresses a piece. The result may be larger than the piece; `None` if zstd has no memory.
pub(super) fn compress(plain: &[u8]) -> Option<Vec<u8>> {
    let mut packed = Vec::with_capacity(compress_bound(plain.len()));
    let result = COMPRESSOR.with_borrow_mut(|zstd| zstd.compress(&mut packed, plain, LEVEL));
    result.is_ok().then_some(packed)
}

/// Decompresses a piece of `length` bytes; `None` if it is damaged or has another length.
pub(super) fn decompress(packed: &[u8], length: usize) -> Option<Vec<u8>> {
    let mut plain = Vec::with_capacity(length);
    let result = DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(&mut plain, packed));
    (result == Ok(length)).then_some(plain)
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD as BASE64;
    use cassmail_mail::Random;

    use super::*;

    #[test]
    fn an_attachment_loses_a_fifth_and_is_restored_only_with_its_length() {
        let noise = Random::new(1).bytes(45_000);
        let lines: Vec<_> = noise.chunks(57).map(|line| BASE64.encode(line)).collect();
        let plain = lines.join("\r\n").into_bytes();

        let packed = compress(&plain).unwrap();

        assert!(packed.len() < plain.len() * 4 / 5, "{}", packed.len());
        for wrong_length in [0, plain.len() - 1, plain.len() + 1] {
            assert_eq!(decompress(&packed, wrong_length), None);
        }
        assert_eq!(decompress(&packed, plain.len()), Some(plain));
    }
}
