//! Values with parameters, as in Content-Type and Content-Disposition.

use std::borrow::Cow;

use crate::Names;

/// Splits at semicolons, except those in quotes and in comments.
pub(crate) fn segments(value: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut quoting = Quoting::default();
    value.split(move |&octet| quoting.is_outside(octet) && octet == b';')
}

/// The value of a parameter: the quoted text, or the text without surrounding space and comments.
pub(crate) fn unquoted(value: &[u8]) -> Vec<u8> {
    let value = value.trim_ascii();
    let Some(quoted) = value.strip_prefix(b"\"") else {
        let end = value.iter().position(|&octet| octet == b'(');
        let value = value.get(..end.unwrap_or(value.len())).unwrap_or(value);
        return value.trim_ascii().to_vec();
    };
    let mut plain = Vec::with_capacity(quoted.len());
    let mut octets = quoted.iter();
    while let Some(&octet) = octets.next() {
        match octet {
            b'"' => break,
            b'\\' => plain.extend(octets.next()),
            // Line folds are not part of the value (RFC 5322 3.2.4).
            b'\r' | b'\n' => {}
            _ => plain.push(octet),
        }
    }
    plain
}

/// Leaves out parameters that are not ASCII (RFC 6858 2.2), except file names if those are kept;
/// none if nothing is left.
pub(crate) fn rewrite(value: &[u8], names: Names) -> Option<Vec<u8>> {
    let mut segments = segments(value);
    let first = segments.next().filter(|first| first.is_ascii())?;
    let mut kept = first.to_vec();
    for segment in segments {
        let encoded = match names {
            _ if segment.is_ascii() => Some(Cow::Borrowed(segment)),
            Names::Kept => name_of_a_file(segment).map(Cow::Owned),
            Names::LeftOut => None,
        };
        if let Some(segment) = encoded {
            kept.push(b';');
            kept.extend_from_slice(&segment);
        }
    }
    Some(kept)
}

/// Encodes the name of an attachment by RFC 2231 4, which clients without support for UTF-8 headers
/// can read: without its name, users cannot open the file.
fn name_of_a_file(segment: &[u8]) -> Option<Vec<u8>> {
    /// Octets of the encoded name, at most: a line has 998 (RFC 5322 2.1.1), and no real file name
    /// is longer.
    const MAX_ENCODED_NAME_LENGTH: usize = 900;
    let equals = memchr::memchr(b'=', segment)?;
    let (before, value) = segment.split_at_checked(equals)?;
    let key = before.trim_ascii();
    let is_name = ["filename", "name"]
        .iter()
        .any(|known| key.eq_ignore_ascii_case(known.as_bytes()));
    let text = unquoted(value.get(1..)?);
    if !is_name || std::str::from_utf8(&text).is_err() {
        return None;
    }
    let mut encoded = before.trim_ascii_end().to_vec();
    encoded.extend_from_slice(b"*=UTF-8''");
    for octet in text {
        // `attribute-char` of RFC 2231 7.
        if octet.is_ascii_alphanumeric() || b"!#$&+-.^_`{|}~".contains(&octet) {
            encoded.push(octet);
        } else {
            encoded.extend_from_slice(format!("%{octet:02X}").as_bytes());
        }
    }
    (encoded.len() <= MAX_ENCODED_NAME_LENGTH).then_some(encoded)
}

/// Tracks whether octets, one after the other, are in quotes or in comments.
#[derive(Debug, Default)]
pub(crate) struct Quoting {
    is_quoted: bool,
    is_escaped: bool,
    comments: u32,
}

impl Quoting {
    /// Whether all quotes and comments in a text end in it.
    pub(crate) fn is_complete(text: &[u8]) -> bool {
        let mut quoting = Self::default();
        for &octet in text {
            quoting.is_outside(octet);
        }
        !quoting.is_quoted && quoting.comments == 0
    }

    /// Reads the next octet. Whether it is outside of both, and no quote or parenthesis itself.
    pub(crate) fn is_outside(&mut self, octet: u8) -> bool {
        let was_outside = !self.is_quoted && self.comments == 0;
        if std::mem::take(&mut self.is_escaped) {
            return false;
        }
        match octet {
            b'\\' if !was_outside => self.is_escaped = true,
            b'"' if self.comments == 0 => self.is_quoted = !self.is_quoted,
            b'(' if !self.is_quoted => self.comments = self.comments.saturating_add(1),
            b')' if !self.is_quoted => self.comments = self.comments.saturating_sub(1),
            _ => return was_outside,
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(value: &str) -> Option<String> {
        let kept = rewrite(value.as_bytes(), Names::LeftOut);
        kept.map(|kept| String::from_utf8(kept).unwrap())
    }

    #[test]
    fn attachments_keep_their_names() {
        for (value, kept) in [
            (
                " attachment; filename=\"Befund M\u{fc}ller.pdf\"",
                " attachment; filename*=UTF-8''Befund%20M%C3%BCller.pdf",
            ),
            (
                " a/b;\r\n Name = \"\u{fc}\\\"; x\"; charset=utf-8",
                " a/b;\r\n Name*=UTF-8''%C3%BC%22%3B%20x; charset=utf-8",
            ),
            (" a/b; boundary=\u{fc}; other=\u{fc}; x=1", " a/b; x=1"),
        ] {
            let made = rewrite(value.as_bytes(), Names::Kept).unwrap();
            assert_eq!(String::from_utf8(made).unwrap(), kept);
        }
        let long = format!(" a/b; name={}", "\u{fc}".repeat(200));
        let made = rewrite(long.as_bytes(), Names::Kept);
        assert_eq!(made.as_deref(), Some(&b" a/b"[..]));
    }

    #[test]
    fn non_ascii_parameters_are_left_out() {
        for (value, kept) in [
            (
                " attachment; filename=\"f\u{fc}nf.txt\"",
                Some(" attachment"),
            ),
            (
                " a/b; name=\"\u{fc}; x=y\";\r\n charset=utf-8",
                Some(" a/b;\r\n charset=utf-8"),
            ),
            (
                " a/b; x=1; y=\u{fc}; z=(\u{fc};) 3; w=4",
                Some(" a/b; x=1; w=4"),
            ),
            (" a/b; x=\"\\\"\u{fc};\"; y=1", Some(" a/b; y=1")),
            (" \u{fc}/b; x=1", None),
        ] {
            assert_eq!(rewritten(value).as_deref(), kept, "{value}");
        }
    }
}
