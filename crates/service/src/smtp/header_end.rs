//! Ends the header of a message at the first line that is no field, as Postfix does.
//!
//! Some devices send a text without a header, or without the empty line after it. Clients would
//! take such a text for a part of the header, and not show it. So an empty line is written in front
//! of it. No byte of the message is changed.

use bytes::Bytes;

/// At most this many bytes of a line are checked: no field has a longer name, and no mailbox file a
/// longer line.
const MAX_CHECKED_LINE_LENGTH: usize = 1000;

/// Reads a header in pieces, and holds the beginning of a line back until its kind is known.
#[derive(Debug, Default)]
pub struct HeaderEnd {
    buffer: Vec<u8>,
    place: Place,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Place {
    #[default]
    FirstLine,
    LineStart,
    InField,
    Body,
}

/// The pieces to write, in their order; most are empty.
type Pieces = [Bytes; 4];

impl HeaderEnd {
    /// Takes the next piece of the message.
    pub fn feed(&mut self, piece: Bytes) -> Pieces {
        self.read(piece, false)
    }

    /// Ends the message.
    pub fn finish(mut self) -> Pieces {
        self.read(Bytes::new(), true)
    }

    /// Whether the header has ended, so that further pieces need not be fed.
    pub(crate) fn is_reached(&self) -> bool {
        self.place == Place::Body
    }

    /// The bytes that are buffered, for another reader to go on with.
    pub(crate) fn into_unread(self) -> Vec<u8> {
        self.buffer
    }

    /// The bytes that are buffered.
    pub(crate) fn buffered(&self) -> usize {
        self.buffer.len()
    }

    fn read(&mut self, piece: Bytes, is_last: bool) -> Pieces {
        let mut text = piece;
        if !self.buffer.is_empty() {
            self.buffer.extend_from_slice(&text);
            text = std::mem::take(&mut self.buffer).into();
        }

        let mut field_name = Bytes::new();
        let mut empty_line = Bytes::new();
        let mut body = Bytes::new();
        let mut start = 0;
        while !self.is_reached() {
            let rest = &text[start..];
            let end = memchr::memchr(b'\n', rest);
            if self.place != Place::InField {
                if end.is_none() && rest.len() < MAX_CHECKED_LINE_LENGTH && !is_last {
                    self.buffer = rest.to_vec();
                    text.truncate(start);
                    break;
                }

                let line = &rest[..end.unwrap_or(rest.len()).min(MAX_CHECKED_LINE_LENGTH)];
                let line = line.strip_suffix(b"\r").unwrap_or(line);
                let is_first = self.place == Place::FirstLine;
                let is_fold = !is_first && matches!(line.first(), Some(b' ' | b'\t'));
                if is_first && !is_field(line) && is_of_a_mailbox_file(line) {
                    field_name = Bytes::from_static(b"X-Mailbox-Line: ");
                } else if !is_fold && !is_field(line) {
                    if !line.is_empty() {
                        empty_line = Bytes::from_static(b"\r\n");
                        body = text.split_off(start);
                    }
                    self.place = Place::Body;
                    break;
                }
            }

            let Some(end) = end else {
                self.place = Place::InField;
                break;
            };
            start += end + 1;
            self.place = Place::LineStart;
        }
        [field_name, text, empty_line, body]
    }
}

/// `field-name *WSP ":"` (RFC 5322 3.6.8, 4.5.8); names beyond ASCII are allowed.
fn is_field(line: &[u8]) -> bool {
    let Some(colon) = memchr::memchr(b':', line) else {
        return false;
    };
    let name = line[..colon].trim_ascii_end();
    !name.is_empty() && name.iter().all(|&octet| octet > b' ' && octet != 127)
}

/// `From SENDER DATE`, quoted or not: the line in front of each message in an mbox file, which some
/// programs do not remove. The time in it distinguishes it from a text.
fn is_of_a_mailbox_file(line: &[u8]) -> bool {
    let is_time = |word: &[u8]| {
        let digits = |part: &[u8]| part.len() == 2 && part.iter().all(u8::is_ascii_digit);
        let parts: Vec<&[u8]> = word.split(|&octet| octet == b':').collect();
        matches!(parts.len(), 2 | 3) && parts.into_iter().all(digits)
    };
    let quotes = line.iter().take_while(|&&octet| octet == b'>').count();
    line[quotes..]
        .strip_prefix(b"From ")
        .is_some_and(|rest| rest.split(|&octet| octet == b' ').any(is_time))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(message: &[u8], cut: usize) -> Vec<u8> {
        let mut end = HeaderEnd::default();
        let mut written = Vec::new();
        for piece in [&message[..cut], &message[cut..]] {
            written.extend(end.feed(Bytes::copy_from_slice(piece)).concat());
        }
        written.extend(end.finish().concat());
        written
    }

    #[test]
    fn the_header_ends_at_the_first_line_that_is_no_field() {
        let long = format!("To: {}\r\n", "x".repeat(MAX_CHECKED_LINE_LENGTH));
        for (header, text) in [
            ("Subject: alarm\r\n", "UPS on battery\r\nLoad: 80 %\r\n"),
            (
                "Subject: a\r\n\tb\r\nTo: c\r\n",
                "From a@b.example 13:05\r\n",
            ),
            (&long, "no line end"),
        ] {
            let message = [header, text].concat();
            let expected = [header, "\r\n", text].concat();
            for cut in 0..=message.len() {
                assert_eq!(
                    written(message.as_bytes(), cut),
                    expected.as_bytes(),
                    "cut at {cut}"
                );
            }
        }
    }

    #[test]
    fn a_text_without_a_header_is_separated_from_the_trace_fields() {
        for (message, in_front) in [
            ("   UPS on battery\r\n", "\r\n"),
            ("\tUPS: on battery\r\n", "\r\n"),
            ("UPS on battery\r\nSubject: x\r\n", "\r\n"),
            ("UPS on battery: yes\r\n", "\r\n"),
            (": no name\r\n", "\r\n"),
            ("From now on we close at six.\r\n", "\r\n"),
            ("Subject: x\r\n\r\nbody\r\n", ""),
            ("Subject : x\r\n\r\nbody\r\n", ""),
            ("\u{feff}Subject: x\r\n\r\nbody\r\n", ""),
            ("\r\nbody\r\n", ""),
            ("", ""),
            (
                "From a@b.example Tue Dec 22 13:05:12 2026\r\nSubject: x\r\n\r\n",
                "X-Mailbox-Line: ",
            ),
            (
                ">From a@b.example Tue Dec 22 13:05:12 2026\r\nSubject: x\r\n\r\n",
                "X-Mailbox-Line: ",
            ),
        ] {
            let expected = [in_front, message].concat();
            for cut in 0..=message.len() {
                let written = written(message.as_bytes(), cut);
                assert_eq!(String::from_utf8_lossy(&written), expected, "cut at {cut}");
            }
        }
    }

    #[test]
    fn a_long_first_line_is_not_held_back() {
        let mut end = HeaderEnd::default();
        let piece = Bytes::from(vec![b'x'; MAX_CHECKED_LINE_LENGTH - 1]);
        assert_eq!(end.feed(piece.clone()).concat(), b"");
        assert!(end.feed(piece).concat().starts_with(b"\r\nxx"));
        assert_eq!(end.buffered(), 0);
    }
}
