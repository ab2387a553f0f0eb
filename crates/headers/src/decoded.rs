//! Decodes the value of a header field for people: folds and encoded words (RFC 2047).

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

/// An encoded word, with its transfer encoding removed.
struct Word {
    charset: &'static Encoding,
    bytes: Vec<u8>,
}

/// The value of a field as one line without control characters. A malformed encoded word stays as
/// it is (RFC 2047 6.3). Other bytes are read as UTF-8, or as Windows-1252 if they are not UTF-8.
pub fn decoded(value: &[u8]) -> String {
    let charset = str::from_utf8(value).map_or(WINDOWS_1252, |_| UTF_8);
    let value = charset.decode_without_bom_handling(value).0;
    let (mut text, mut rest) = (String::new(), &*value);
    while let Some((before, after)) = rest.split_once("=?") {
        text.push_str(before);
        if let Some((words, after)) = adjacent_words(after) {
            text.push_str(&words);
            rest = after;
        } else {
            text.push_str("=?");
            rest = after;
        }
    }
    text.push_str(rest);
    let parts = text.split(|c: char| c.is_control() || c == ' ');
    let parts: Vec<_> = parts.filter(|part| !part.is_empty()).collect();
    parts.join(" ")
}

/// Decodes encoded words with only white space between them, which is dropped (RFC 2047 6.2).
/// `text` begins after the first `=?`. Some programs split a character between two words.
fn adjacent_words(text: &str) -> Option<(String, &str)> {
    let (mut run, mut rest) = Word::parse(text)?;
    let mut text = String::new();
    while let Some((next, after)) = rest.trim_start().strip_prefix("=?").and_then(Word::parse) {
        // Each word of ISO-2022-JP has its own escape sequences, and two in a row are an error.
        if next.charset == run.charset && next.charset.is_ascii_compatible() {
            run.bytes.extend(next.bytes);
        } else {
            text.push_str(&std::mem::replace(&mut run, next).text());
        }
        rest = after;
    }
    text.push_str(&run.text());
    Some((text, rest))
}

impl Word {
    /// Reads a word after its `=?`; also returns the text after it.
    fn parse(text: &str) -> Option<(Self, &str)> {
        let (label, rest) = text.split_once('?')?;
        let (method, rest) = rest.split_once('?')?;
        let (encoded, rest) = rest.split_once('?')?;
        let rest = rest.strip_prefix('=')?;
        // A language may follow the charset (RFC 2231 5).
        let label = label.split('*').next()?;
        let charset = crate::charset::with_label(label)?;
        let bytes = match method {
            "B" | "b" => BASE64_STANDARD_NO_PAD
                .decode(encoded.trim_end_matches('='))
                .ok()?,
            "Q" | "q" => unquoted(encoded)?,
            _ => return None,
        };
        Some((Self { charset, bytes }, rest))
    }

    fn text(&self) -> String {
        let (text, _) = self.charset.decode_without_bom_handling(&self.bytes);
        text.into_owned()
    }
}

/// Removes the encoding Q (RFC 2047 4.2).
fn unquoted(text: &str) -> Option<Vec<u8>> {
    let (mut bytes, mut rest) = (Vec::new(), text.bytes());
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'_' => b' ',
            b'=' => {
                let digits = [rest.next()?, rest.next()?];
                u8::from_str_radix(str::from_utf8(&digits).ok()?, 16).ok()?
            }
            _ => byte,
        });
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoded_words_become_one_line_of_text() {
        for (value, expected) in [
            (&b" plain\r\n\ttext\r\n"[..], "plain text"),
            (
                b"Re: =?ISO-8859-1?Q?Gr=FC=DFe_an?= Ann",
                "Re: Gr\u{fc}\u{df}e an Ann",
            ),
            (b"=?utf-8?b?ww==?=\r\n =?UTF-8?B?vA?=", "\u{fc}"),
            (b"=?utf-8*de?q?a?= =?koi8-r?q?=C1?=", "a\u{430}"),
            (b"=?utf-8?q?a=0D=0A=1Bb?=", "a b"),
            (b"M\xfcller", "M\u{fc}ller"),
        ] {
            assert_eq!(decoded(value), expected);
        }
    }

    #[test]
    fn malformed_words_stay_as_they_are() {
        for value in [
            "=?",
            "=?none?q?a?=",
            "=?utf-8?x?a?=",
            "=?utf-8?q?=F?=",
            "=?utf-8?b?*?=",
        ] {
            assert_eq!(decoded(value.as_bytes()), value);
        }
    }
}
