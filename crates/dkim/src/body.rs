//! Hashes a body in one of its canonical forms (RFC 6376 3.4.3, 3.4.4).

use std::fmt;

use aws_lc_rs::digest::{Context, Digest, SHA256};
use memchr::{memchr, memchr3};

/// Which changes a signature tolerates (RFC 6376 3.4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Canonicalization {
    /// Only empty lines at the end of the body.
    Simple,
    /// Also white space at the ends of lines, and how much of it stands elsewhere.
    Relaxed,
}

/// Hashes a body, piece by piece.
#[derive(Clone)]
pub(crate) struct BodyHash {
    form: Canonicalization,
    context: Context,
    /// The last byte was a CR, of which is not known yet whether it ends a line.
    has_cr: bool,
    /// White space that is hashed only if its line continues.
    has_space: bool,
    /// Line ends that are hashed only if text follows.
    line_ends: u64,
    /// The number of bytes that were hashed.
    length: u64,
}

impl Default for BodyHash {
    fn default() -> Self {
        Self::new(Canonicalization::Relaxed)
    }
}

impl BodyHash {
    pub(crate) fn new(form: Canonicalization) -> Self {
        Self {
            form,
            context: Context::new(&SHA256),
            has_cr: false,
            has_space: false,
            line_ends: 0,
            length: 0,
        }
    }

    /// Takes the next piece.
    pub(crate) fn feed(&mut self, piece: &[u8]) {
        let mut rest = piece;
        while let Some((&first, behind)) = rest.split_first() {
            let had_cr = std::mem::replace(&mut self.has_cr, first == b'\r');
            if had_cr && first == b'\n' {
                self.has_space = false;
                self.line_ends = self.line_ends.saturating_add(1);
                rest = behind;
                continue;
            }
            if had_cr {
                self.write(b"\r");
            }
            rest = match first {
                b'\r' => behind,
                _ if self.form == Canonicalization::Simple => {
                    let (text, behind) = rest.split_at(memchr(b'\r', rest).unwrap_or(rest.len()));
                    self.write(text);
                    behind
                }
                b' ' | b'\t' => {
                    self.has_space = true;
                    behind
                }
                _ => {
                    let (text, behind) = split_text(rest);
                    self.write(text);
                    behind
                }
            };
        }
    }

    /// Ends the body. The results are those of `bh=` and `l=`.
    pub(crate) fn finish(mut self) -> (Digest, u64) {
        if self.has_cr {
            self.write(b"\r");
        }
        if self.length > 0 || self.form == Canonicalization::Simple {
            self.hash(b"\r\n");
        }
        (self.context.finish(), self.length)
    }

    /// Hashes text, and the white space before it.
    fn write(&mut self, text: &[u8]) {
        for _ in 0..std::mem::take(&mut self.line_ends) {
            self.hash(b"\r\n");
        }
        if std::mem::take(&mut self.has_space) {
            self.hash(b" ");
        }
        self.hash(text);
    }

    fn hash(&mut self, bytes: &[u8]) {
        self.length = self.length.saturating_add(bytes.len() as u64);
        self.context.update(bytes);
    }
}

impl fmt::Debug for BodyHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BodyHash(...)")
    }
}

/// Splits behind the text that is hashed as it is: within a line, up to white space that is more
/// than one space, or at the end.
fn split_text(input: &[u8]) -> (&[u8], &[u8]) {
    let end = memchr3(b' ', b'\t', b'\r', input).unwrap_or(input.len());
    // Attachments are lines without white space, and most of what is sent.
    if matches!(input.get(end), None | Some(b'\r')) {
        return input.split_at_checked(end).unwrap_or((input, b""));
    }
    let mut had_space = false;
    let ends = |&byte: &u8| {
        let is_space = byte == b' ';
        let is_second = std::mem::replace(&mut had_space, is_space) && is_space;
        is_second || matches!(byte, b'\t' | b'\r')
    };
    let end = input.iter().position(ends).unwrap_or(input.len());
    let text = input.get(..end).unwrap_or(input);
    // Whether the last space is hashed depends on what follows it.
    let text = text.strip_suffix(b" ").unwrap_or(text);
    input.split_at_checked(text.len()).unwrap_or((input, b""))
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::digest::digest;

    use super::*;

    fn assert_hashed_as(body: &str, form: Canonicalization, canonical: &str) {
        let expected = digest(&SHA256, canonical.as_bytes());
        for size in 1..=body.len().max(1) {
            let mut hash = BodyHash::new(form);
            for piece in body.as_bytes().chunks(size) {
                hash.feed(piece);
            }
            let (hash, length) = hash.finish();
            assert_eq!(hash.as_ref(), expected.as_ref(), "{body:?} by {size}");
            assert_eq!(length, canonical.len() as u64);
        }
    }

    /// RFC 6376 3.4.3.
    #[test]
    fn a_body_is_hashed_in_simple_form() {
        for (body, simple) in [
            ("", "\r\n"),
            ("\r\n\r\n", "\r\n"),
            (
                " C \r\n\r\nD \t E\r\n \r\n\r\n",
                " C \r\n\r\nD \t E\r\n \r\n",
            ),
            ("a\rb\nc\r", "a\rb\nc\r\r\n"),
        ] {
            assert_hashed_as(body, Canonicalization::Simple, simple);
        }
    }

    /// RFC 6376 3.4.4, and the examples of RFC 6376 3.4.5.
    #[test]
    fn a_body_is_hashed_in_relaxed_form() {
        for (body, relaxed) in [
            ("", ""),
            ("\r\n", ""),
            (" \t\r\n\r\n ", ""),
            (" C \r\nD \t E\r\n\r\n\r\n", " C\r\nD E\r\n"),
            ("a  b\t\tc d", "a b c d\r\n"),
            ("\r\n\r\na\r\n \r\nb\r\n", "\r\n\r\na\r\n\r\nb\r\n"),
            ("a\rb\nc \r\r\n\r", "a\rb\nc \r\r\n\r\r\n"),
        ] {
            assert_hashed_as(body, Canonicalization::Relaxed, relaxed);
        }
    }
}
