//! Reads a header, and keeps the fields that are signed.

use std::iter::repeat_n;
use std::ops::Range;

/// These fields are listed once more than they occur, so that none can be added in front of them
/// without breaking the signature (RFC 6376 5.4, 8.15). They are what a client shows or obeys.
const CLOSED: [&str; 10] = [
    "from",
    "to",
    "cc",
    "subject",
    "date",
    "message-id",
    "reply-to",
    "mime-version",
    "content-type",
    "content-transfer-encoding",
];

/// These fields are signed as often as they occur. Mailing lists and people who resend a message
/// may add more of them (RFC 6376 5.4.1).
const OPEN: [&str; 19] = [
    "sender",
    "in-reply-to",
    "references",
    "resent-date",
    "resent-from",
    "resent-sender",
    "resent-to",
    "resent-cc",
    "resent-message-id",
    "list-id",
    "list-help",
    "list-unsubscribe",
    "list-unsubscribe-post",
    "list-subscribe",
    "list-post",
    "list-owner",
    "list-archive",
    "tls-report-domain",
    "tls-report-submitter",
];

/// At most this many bytes of signed fields are held in memory. A message with more is not signed.
const MAX_SIGNED_BYTES: usize = 128 * 1024;

/// At most this many fields are signed. A message with more is not signed, since each of them is
/// named in the signature.
const MAX_SIGNED_FIELDS: usize = 200;

/// Bytes of a field name that are held, at most. No signed field has a name of this length.
const MAX_NAME_LENGTH: usize = 64;

/// The fields of a header that are signed, in relaxed form (RFC 6376 3.4.2): names in lower case,
/// values on one line, white space as one space.
#[derive(Debug, Default)]
pub(crate) struct Header {
    place: Place,
    /// The last byte was a CR, of which is not known yet whether it ends a line.
    has_cr: bool,
    /// White space that is written only if more text follows.
    has_space: bool,
    /// The name that is being read, in lower case.
    name: Vec<u8>,
    /// The field whose value is being read, if it is kept.
    open: Option<Open>,
    /// All kept fields, one after the other.
    text: Vec<u8>,
    fields: Vec<Field>,
    is_too_long: bool,
}

/// The position of the next byte in the header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Place {
    #[default]
    LineStart,
    Name,
    Value,
}

#[derive(Debug)]
struct Open {
    name: &'static str,
    /// Where the field begins in the text.
    start: usize,
    /// Where its value begins.
    value: usize,
}

#[derive(Debug)]
struct Field {
    name: &'static str,
    place: Range<usize>,
}

/// The header has more signed fields than can be held in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TooLong;

impl Header {
    /// Takes the next piece. Returns what follows the header, once it has ended.
    pub(crate) fn feed<'a>(&mut self, piece: &'a [u8]) -> Option<&'a [u8]> {
        let end = piece.iter().position(|&byte| self.take_byte(byte))?;
        piece.get(end.saturating_add(1)..)
    }

    /// The bytes of the kept fields.
    pub(crate) fn buffered(&self) -> usize {
        self.text.len()
    }

    /// Ends a header without an empty line behind it.
    pub(crate) fn finish(mut self) -> Self {
        if self.has_cr {
            self.take_text(b'\r');
        }
        self.end_field();
        self
    }

    /// The names to list in a signature: fields in the order of the tables above.
    pub(crate) fn names(&self) -> Result<Vec<&'static str>, TooLong> {
        if self.is_too_long {
            return Err(TooLong);
        }
        let count = |name| {
            self.fields
                .iter()
                .filter(|field| field.name == name)
                .count()
        };
        let closed = CLOSED.map(|name| (name, count(name).saturating_add(1)));
        let open = OPEN.map(|name| (name, count(name)));
        let all = closed.into_iter().chain(open);
        Ok(all
            .flat_map(|(name, count)| repeat_n(name, count))
            .collect())
    }

    /// The fields that a list of names stands for, as they are hashed. Each name stands for the
    /// last field that no name before it stands for, or for nothing (RFC 6376 5.4.2).
    pub(crate) fn select(&self, names: &[&str]) -> Vec<u8> {
        let mut left: Vec<&Field> = self.fields.iter().collect();
        let mut selected = Vec::with_capacity(self.text.len());
        for name in names {
            if let Some(last) = left.iter().rposition(|field| field.name == *name) {
                let text = self.text.get(left.remove(last).place.clone());
                selected.extend_from_slice(text.unwrap_or_default());
            }
        }
        selected
    }

    /// Returns whether the byte ended the header.
    fn take_byte(&mut self, byte: u8) -> bool {
        let had_cr = std::mem::replace(&mut self.has_cr, byte == b'\r');
        if had_cr && byte == b'\n' {
            return self.end_line();
        }
        if had_cr {
            self.take_text(b'\r');
        }
        if byte != b'\r' {
            self.take_text(byte);
        }
        false
    }

    fn end_line(&mut self) -> bool {
        let is_empty = self.place == Place::LineStart;
        self.place = Place::LineStart;
        if is_empty {
            self.end_field();
        }
        is_empty
    }

    fn take_text(&mut self, byte: u8) {
        let is_space = matches!(byte, b' ' | b'\t');
        if self.place == Place::LineStart {
            // A line that begins with white space continues the field.
            self.place = Place::Value;
            if !is_space {
                self.end_field();
                self.place = Place::Name;
            }
        }
        match self.place {
            _ if is_space => self.has_space = true,
            Place::Name if byte == b':' => self.begin_value(),
            Place::Name => self.take_name(byte),
            _ => self.take_value(byte),
        }
    }

    fn take_name(&mut self, byte: u8) {
        // White space may stand before the colon, but not inside a name.
        let space = std::mem::take(&mut self.has_space).then_some(b' ');
        if self.name.len() < MAX_NAME_LENGTH {
            self.name.extend(space);
            self.name.push(byte.to_ascii_lowercase());
        }
    }

    fn begin_value(&mut self) {
        self.place = Place::Value;
        self.has_space = false;
        let mut names = CLOSED.into_iter().chain(OPEN);
        let name = names.find(|name| name.as_bytes() == self.name);
        if let Some(name) = name.filter(|_| !self.is_too_long) {
            let start = self.text.len();
            self.text.extend_from_slice(name.as_bytes());
            self.text.push(b':');
            let value = self.text.len();
            self.open = Some(Open { name, start, value });
        }
    }

    fn take_value(&mut self, byte: u8) {
        let Some(open) = &self.open else {
            return;
        };
        if std::mem::take(&mut self.has_space) && self.text.len() > open.value {
            self.text.push(b' ');
        }
        self.text.push(byte);
        if self.text.len() > MAX_SIGNED_BYTES {
            self.give_up();
        }
    }

    /// Ends the field before this line, if it is kept.
    fn end_field(&mut self) {
        self.has_space = false;
        self.name.clear();
        if let Some(Open { name, start, .. }) = self.open.take() {
            self.text.extend_from_slice(b"\r\n");
            let place = start..self.text.len();
            self.fields.push(Field { name, place });
            if self.fields.len() > MAX_SIGNED_FIELDS {
                self.give_up();
            }
        }
    }

    /// Keeps nothing from now on.
    fn give_up(&mut self) {
        self.is_too_long = true;
        self.open = None;
        self.text = Vec::new();
        self.fields = Vec::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(header: &str) -> Header {
        let mut read = Header::default();
        read.feed(header.as_bytes());
        read.finish()
    }

    fn selected(header: &str, names: &[&str]) -> String {
        String::from_utf8(read(header).select(names)).unwrap()
    }

    /// RFC 6376 3.4.2.
    #[test]
    fn fields_are_kept_in_relaxed_form() {
        for (field, expected) in [
            ("SUBJect: X\r\n", "subject:X\r\n"),
            ("Subject : Y\t\r\n\tZ  \r\n", "subject:Y Z\r\n"),
            ("Subject\t \t:\r\n  a\t \tb\r\n \r\n", "subject:a b\r\n"),
            ("Subject:\r\n", "subject:\r\n"),
            ("Subject:a:b\rc\nd", "subject:a:b\rc\nd\r\n"),
            ("Sub ject: x\r\n", ""),
            ("Subjects: x\r\n", ""),
            ("Subject\r\n : x\r\n", ""),
            (" Subject: x\r\n", ""),
            ("\r\nSubject: x\r\n", ""),
        ] {
            assert_eq!(selected(field, &["subject"]), expected, "{field:?}");
        }
    }

    /// RFC 6376 5.4.2.
    #[test]
    fn of_several_fields_the_last_one_is_selected_first() {
        let header = "To: 1\r\nFrom: 2\r\nTo: 3\r\nTo: 4\r\n";
        let names = ["to", "cc", "to", "from", "from"];
        assert_eq!(selected(header, &names), "to:4\r\nto:3\r\nfrom:2\r\n");
    }

    /// RFC 6376 5.4, 8.15.
    #[test]
    fn no_field_that_is_shown_can_be_added_later() {
        let names = read("To: 1\r\nTo: 2\r\nReferences: 3\r\nX: 4\r\n").names();
        let expected = [&["from", "to", "to"], &CLOSED[1..], &["references"]].concat();
        assert_eq!(names, Ok(expected));
    }

    /// Some clients show `Sender` as the author, "on behalf of" `From`.
    #[test]
    fn the_sender_is_signed_and_a_mailing_list_may_add_one() {
        for (header, count) in [("From: 1\r\n", 0), ("From: 1\r\nSender: 2\r\n", 1)] {
            let names = read(header).names().unwrap();
            let senders = names.iter().filter(|name| **name == "sender");
            assert_eq!(senders.count(), count, "{header}");
        }
        assert_eq!(selected("Sender: 2\r\n", &["sender"]), "sender:2\r\n");
    }

    #[test]
    fn what_follows_the_header_is_returned() {
        let mut header = Header::default();
        assert_eq!(header.feed(b"To: 1\r\n\r"), None);
        assert_eq!(header.feed(b"\nTo: 2"), Some(&b"To: 2"[..]));
        assert_eq!(Header::default().feed(b"\r\n"), Some(&b""[..]));
    }

    #[test]
    fn a_name_takes_no_more_memory_than_a_name() {
        let mut header = Header::default();
        header.feed(&b"a ".repeat(100_000));
        assert!(header.name.len() <= MAX_NAME_LENGTH + 1);
    }
}
