//! Decodes the plain text of a message (MIME) for display. Delivery never uses this module.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use mailparse::body::Body;
use mailparse::{MailHeaderMap as _, ParsedMail};

/// Maximum size of a field such as `Content-Type`, in bytes: the time in which `mailparse` reads
/// parameters grows with the square of their number. The longest file names need about 3,000.
const MAX_CONTENT_FIELD_SIZE: usize = 4096;

/// The parts of a message that are plain text and are not attachments.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PlainText {
    /// The text, with no control characters but line feeds and tabs. Empty if there is none.
    pub text: String,
    /// Whether the message is longer than [`Self::MAX_INPUT_SIZE`], so that text may be missing.
    pub is_cut: bool,
    /// Whether the rest of a part is missing, since it is not in its declared encoding.
    pub is_damaged: bool,
    /// Whether there are other parts, such as attachments or embedded messages.
    pub has_other_parts: bool,
}

impl PlainText {
    /// Maximum number of bytes of a message that are decoded: all of them are in memory at once.
    pub const MAX_INPUT_SIZE: usize = 256 * 1024;

    /// Decodes the beginning of a message. None if its structure is malformed, or if parts are
    /// nested more than 100 deep.
    pub fn of(message: &[u8]) -> Option<Self> {
        let input = message.get(..Self::MAX_INPUT_SIZE).unwrap_or(message);
        if has_long_content_field(input) {
            return None;
        }

        let mut plain_text = Self {
            is_cut: input.len() < message.len(),
            ..Self::default()
        };
        // The cut may be inside of a line end, and `mailparse` refuses a lone CR after a header.
        let input = input.strip_suffix(b"\r").unwrap_or(input);
        plain_text.add(&mailparse::parse_mail(input).ok()?, plain_text.is_cut);
        Some(plain_text)
    }

    /// Adds the text of a part. `may_be_cut` says that the rest of the part may not have been read.
    fn add(&mut self, part: &ParsedMail<'_>, may_be_cut: bool) {
        if !matches!(&*keyword(part, "Content-Disposition"), "" | "inline") {
            self.has_other_parts = true;
            return;
        }

        let kind = first_word(&part.ctype.mimetype);
        if kind == "text/plain" {
            return self.add_text(part, may_be_cut);
        }

        self.has_other_parts |= part.subparts.is_empty();
        let length_before = self.text.len();
        let mut subparts = part.subparts.iter();
        while let Some(subpart) = subparts.next() {
            let is_last = subparts.as_slice().is_empty();
            self.add(subpart, may_be_cut && is_last);
            if kind == "multipart/alternative" && self.text.len() > length_before {
                break;
            }
        }
    }

    fn add_text(&mut self, part: &ParsedMail<'_>, may_be_cut: bool) {
        let raw = match part.get_body_encoded() {
            Body::Base64(body) | Body::QuotedPrintable(body) => body.get_raw(),
            Body::SevenBit(body) | Body::EightBit(body) => body.get_raw(),
            Body::Binary(body) => body.get_raw(),
        };
        let encoding = Some(keyword(part, "Content-Transfer-Encoding"));
        let decoded = match Body::new(raw, &part.ctype, &encoding) {
            Body::Base64(body) | Body::QuotedPrintable(body) => body.get_decoded(),
            _ => Ok(raw.to_vec()),
        };
        // Only Base64 can fail.
        self.is_damaged |= decoded.is_err() && !may_be_cut;
        let bytes = decoded.unwrap_or_else(|_| decode_start_of_base64(raw));

        let text = charset(first_word(&part.ctype.charset), &bytes, may_be_cut)
            .decode(&bytes)
            .0;
        let text = text.trim_end().replace("\r\n", "\n");

        if !text.is_empty() && !self.text.is_empty() {
            self.text.push_str("\n\n");
        }
        self.text.extend(text.chars().map(|c| match c {
            '\n' | '\t' => c,
            _ if c.is_control() => char::REPLACEMENT_CHARACTER,
            _ => c,
        }));
    }
}

/// The first word of a field, in lower case; empty without that field.
fn keyword(part: &ParsedMail<'_>, field: &str) -> String {
    first_word(&part.headers.get_first_value(field).unwrap_or_default()).to_ascii_lowercase()
}

/// The first word of a field value, without the spaces and comments that `mailparse` leaves in it.
fn first_word(value: &str) -> &str {
    value
        .trim_start()
        .split([' ', '\t', '(', ';'])
        .next()
        .unwrap_or_default()
}

/// Whether a line that begins with `Content-` is too long, together with its folded lines.
fn has_long_content_field(message: &[u8]) -> bool {
    const PREFIX: &[u8] = b"content-";

    // The size of the current field so far; `None` outside of a `Content-` field.
    let mut size = None;
    message.split_inclusive(|&byte| byte == b'\n').any(|line| {
        if !matches!(line.first(), Some(b' ' | b'\t')) {
            let start = line.get(..PREFIX.len()).unwrap_or_default();
            size = start.eq_ignore_ascii_case(PREFIX).then_some(0);
        }
        size = size.map(|size| line.len().saturating_add(size));
        size > Some(MAX_CONTENT_FIELD_SIZE)
    })
}

/// Decodes Base64 up to a cut, or up to other text such as the footer of a mailing list.
fn decode_start_of_base64(encoded: &[u8]) -> Vec<u8> {
    let mut letters = encoded.to_vec();
    letters.retain(|byte| !byte.is_ascii_whitespace());

    letters
        .chunks(4)
        .map_while(|group| BASE64_STANDARD.decode(group).ok())
        .flatten()
        .collect()
}

/// The charset in which to decode `text`. It is guessed if `label` is unknown, ASCII or Latin-1,
/// since scripts and devices then often send UTF-8 or Windows-1252.
fn charset(label: &str, text: &[u8], may_be_cut: bool) -> &'static Encoding {
    let declared = crate::charset::with_label(label);
    // `encoding_rs` reads the names of ASCII and Latin-1 as Windows-1252.
    let declared = declared.filter(|&charset| charset != WINDOWS_1252);

    // An error without a length is an incomplete character at the end.
    let is_utf_8 = str::from_utf8(text)
        .err()
        .is_none_or(|error| may_be_cut && error.error_len().is_none());
    declared.unwrap_or(if is_utf_8 { UTF_8 } else { WINDOWS_1252 })
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE64: &str = "Content-Transfer-Encoding: base64\r\n\r\n";

    fn text_of(message: impl AsRef<[u8]>) -> String {
        PlainText::of(message.as_ref()).unwrap().text
    }

    fn multipart(kind: &str, boundary: &str, parts: &[&str]) -> String {
        let parts = parts.join(&format!("\r\n--{boundary}\r\n"));
        format!(
            "Content-Type: multipart/{kind}; boundary={boundary}\r\n\r\n\
             --{boundary}\r\n{parts}\r\n--{boundary}--\r\n"
        )
    }

    #[test]
    fn encodings_and_charsets_are_decoded() {
        for message in [
            &b"Subject: a\r\n\r\nk\xc3\xbchl\r\n"[..],
            b"Subject: a\r\n\r\nk\xfchl\r\n",
            b"Content-Transfer-Encoding: BASE64 \r\n\r\na8O8\r\naGw=\r\n",
            b"Content-Type: TEXT/plain (a); charset=macintosh (b)\r\n\
              Content-Transfer-Encoding: quoted-printable\r\n\r\nk=9F=\r\nhl\r\n",
        ] {
            assert_eq!(text_of(message), "k\u{fc}hl", "{}", message.escape_ascii());
        }
        assert_eq!(text_of("\r\na\tb\r\n\x1b"), "a\tb\n\u{fffd}");
    }

    #[test]
    fn html_attachments_and_other_alternatives_are_left_out() {
        let html = "Content-Type: text/html\r\n\r\n<b>one</b>";
        let file = "Content-Disposition: attachment\r\n\r\nfile";
        let alternatives = multipart("alternative", "a", &[html, "\r\none", "\r\nuno"]);
        let message = multipart("mixed", "b", &[&alternatives, file, "\r\ntwo"]);

        let plain_text = PlainText::of(message.as_bytes()).unwrap();

        assert_eq!(
            (&*plain_text.text, plain_text.has_other_parts),
            ("one\n\ntwo", true)
        );
        assert_eq!(text_of(html), "");
    }

    #[test]
    fn the_beginning_is_shown_wherever_the_cut_is() {
        let last = format!("{BASE64}{}", BASE64_STANDARD.encode("\u{fc}".repeat(9)));
        let overhead = multipart("mixed", "b", &["\r\n", &last]).len();
        for excess in 0..last.len() + 16 {
            let first = "a".repeat(PlainText::MAX_INPUT_SIZE + excess - overhead);
            let message = multipart("mixed", "b", &[&format!("\r\n{first}"), &last]);

            let plain_text = PlainText::of(message.as_bytes()).unwrap();

            assert_eq!(
                (plain_text.is_cut, plain_text.is_damaged),
                (excess > 0, false)
            );
            assert!(plain_text.text.starts_with(&first), "{excess}");
            assert!(
                excess > 24 || plain_text.text.contains('\u{fc}'),
                "{excess}"
            );
        }
    }

    #[test]
    fn damaged_base64_is_shown_up_to_the_damage() {
        let plain_text =
            PlainText::of(format!("{BASE64}b25l\r\n-- \r\nA list").as_bytes()).unwrap();
        assert_eq!((&*plain_text.text, plain_text.is_damaged), ("one", true));
    }

    #[test]
    fn deep_nesting_and_endless_parameters_are_refused() {
        let nested = |depth| {
            let wrap = |inner: String, level| multipart("mixed", &format!("{level}x"), &[&inner]);
            (0..depth).fold("\r\none".to_owned(), wrap)
        };
        assert_eq!(text_of(nested(100)), "one");

        let parameters = format!("CONTENT-type: a/b{}\r\n\r\n", ";\r\n a*0*=b".repeat(1000));
        for message in [nested(101), nested(3000), parameters] {
            assert_eq!(PlainText::of(message.as_bytes()), None);
        }
    }
}
