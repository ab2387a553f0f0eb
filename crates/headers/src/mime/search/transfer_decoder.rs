//! Removes a transfer encoding piece by piece (RFC 2045 6). Damage never stops the decoding.

use crate::mime::walker::take_through;

/// Maximum number of bytes of white space in a soft line break, which are held back until its line
/// end: a line has 76 characters (RFC 2045 6.7).
const MAX_PADDING_LENGTH: usize = 76;

/// The decoder of one body.
#[derive(Debug)]
pub(super) enum TransferDecoder {
    Identity,
    Base64(Base64),
    QuotedPrintable(QuotedPrintable),
}

impl TransferDecoder {
    /// None for an unknown encoding, whose body is no text (RFC 2045 6.4).
    pub(super) fn of(encoding: &[u8]) -> Option<Self> {
        match encoding.to_ascii_lowercase().as_slice() {
            // `7bit` and `8bit` have many spellings, such as `8-bit` and `8bits`.
            [b'7' | b'8', ..] | b"binary" => Some(Self::Identity),
            b"base64" => Some(Self::Base64(Base64::default())),
            b"quoted-printable" => Some(Self::QuotedPrintable(QuotedPrintable::default())),
            _ => None,
        }
    }

    pub(super) fn feed(&mut self, piece: &[u8], output: &mut Vec<u8>) {
        match self {
            Self::Identity => output.extend_from_slice(piece),
            Self::Base64(decoder) => decoder.feed(piece, output),
            Self::QuotedPrintable(decoder) => decoder.feed(piece, output),
        }
    }

    pub(super) fn finish(&mut self, output: &mut Vec<u8>) {
        if let Self::QuotedPrintable(decoder) = self {
            output.append(&mut decoder.escape);
        }
    }
}

/// Base64. Bytes outside of its alphabet are ignored (RFC 2045 6.8).
#[derive(Debug, Default)]
pub(super) struct Base64 {
    /// The latest bits, of which the lowest `pending` are not yet written.
    bits: u32,
    pending: u32,
}

/// The six bits of each letter of Base64; `u8::MAX` for other bytes.
#[expect(clippy::indexing_slicing, reason = "checked while compiling")]
const SEXTETS: [u8; 256] = {
    let alphabet = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut sextets = [u8::MAX; 256];
    let mut sextet = 0_u8;
    while sextet < 64 {
        sextets[alphabet[sextet as usize] as usize] = sextet;
        sextet += 1;
    }
    sextets
};

impl Base64 {
    fn feed(&mut self, piece: &[u8], output: &mut Vec<u8>) {
        for &byte in piece {
            let Some(&sextet @ 0..64) = SEXTETS.get(usize::from(byte)) else {
                // Some programs encode each line alone, so more text may follow the padding.
                if byte == b'=' {
                    self.pending = 0;
                }
                continue;
            };

            self.bits = self.bits << 6 | u32::from(sextet);
            self.pending = self.pending.saturating_add(6);
            if let Some(pending) = self.pending.checked_sub(8) {
                let [.., decoded] = (self.bits >> pending).to_be_bytes();
                output.push(decoded);
                self.pending = pending;
            }
        }
    }
}

/// Quoted-printable. A malformed escape stays as it is (RFC 2045 6.7).
#[derive(Debug, Default)]
pub(super) struct QuotedPrintable {
    /// An incomplete escape or soft line break, from its `=` on.
    escape: Vec<u8>,
}

impl QuotedPrintable {
    fn feed(&mut self, piece: &[u8], output: &mut Vec<u8>) {
        let mut rest = piece;
        while let Some((&byte, after)) = rest.split_first() {
            if self.escape.is_empty() {
                let equals = memchr::memchr(b'=', rest);
                output.extend_from_slice(take_through(&mut rest, equals));
                self.escape.extend(equals.and_then(|_| output.pop()));
            } else if self.continue_escape(byte, output) {
                rest = after;
            } else {
                output.append(&mut self.escape);
            }
        }
    }

    /// False if the byte cannot be the next one of the escape.
    fn continue_escape(&mut self, byte: u8, output: &mut Vec<u8>) -> bool {
        if let [_, first] = *self.escape
            && first.is_ascii_hexdigit()
        {
            let Some((high, low)) = hex_digit(first).zip(hex_digit(byte)) else {
                return false;
            };
            output.push(high << 4 | low);
            self.escape.clear();
            return true;
        }

        match byte {
            b'\n' => self.escape.clear(),
            b' ' | b'\t' | b'\r' if self.escape.len() <= MAX_PADDING_LENGTH => {
                self.escape.push(byte);
            }
            _ if byte.is_ascii_hexdigit() && self.escape.len() == 1 => self.escape.push(byte),
            _ => return false,
        }
        true
    }
}

fn hex_digit(byte: u8) -> Option<u8> {
    u8::try_from(char::from(byte).to_digit(16)?).ok()
}
