//! Scans the header of a message while it passes: which fields it has, and where it ends.

/// Finds fields in a message that comes in pieces, which may be cut anywhere. Of a line that is
/// cut, only the beginning is kept.
#[derive(Debug, Default)]
pub struct HeaderScan {
    /// The beginning of a line that the last piece did not end, as far as it matters.
    line: Vec<u8>,
    /// Whether the header is over.
    ended: bool,
    seen: SeenFields,
    /// The value of the first `Message-ID`, as far as it has come.
    message_id: MessageIdField,
}

/// The value of a field that may be folded (RFC 5322 2.2.3).
#[derive(Debug, Default)]
enum MessageIdField {
    #[default]
    Unseen,
    /// The line before was a part of it.
    Open(Vec<u8>),
    Ended(Vec<u8>),
}

/// What was seen so far.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a field of the header"
)]
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct SeenFields {
    /// How many `Received` fields: the hops that the message made.
    pub received: usize,
    /// A `From` field.
    pub from: bool,
    /// A `Date` field.
    pub date: bool,
    /// A `Message-ID` field.
    pub message_id: bool,
    /// A field that is not for recipients; see [`is_for_senders`].
    pub for_senders: bool,
    /// One of the [`AGENT_FIELDS`].
    pub agent: bool,
}

/// The fields besides `From` in which a sender names themselves (RFC 5322 3.6.2, 3.6.6).
pub const AGENT_FIELDS: [&str; 3] = ["Sender", "Resent-From", "Resent-Sender"];

/// The longest field name that matters, in octets. No more of other lines is kept.
const MAX_NAME_LENGTH: usize = 13;

/// At most this many octets of a `Message-ID` are kept, which is enough for a search.
const MAX_MESSAGE_ID_LENGTH: usize = 250;

const MESSAGE_ID: &[u8] = b"Message-ID";

/// Fields that a submission may have and no recipient should see: the recipients of blind copies
/// (RFC 5322 3.6.3), which programs rely on servers to remove, and `Return-Path`, which only the
/// receiving server writes (RFC 5321 4.4).
pub fn is_for_senders(name: &[u8]) -> bool {
    let is = |wanted: &str| name.eq_ignore_ascii_case(wanted.as_bytes());
    is("Bcc") || is("Resent-Bcc") || is("Return-Path")
}

impl HeaderScan {
    /// Takes the next piece. Once the header has ended, returns how much of the piece belongs to
    /// it.
    pub fn feed(&mut self, piece: &[u8]) -> Option<usize> {
        if self.ended {
            return Some(0);
        }
        let mut rest = piece;
        while let Some(length) = memchr::memchr(b'\n', rest) {
            let (line, after) = rest.split_at(length);
            if self.end_line(line) {
                self.ended = true;
                return Some(piece.len().saturating_sub(rest.len()));
            }
            rest = after.get(1..).unwrap_or_default();
        }
        self.keep(rest);
        None
    }

    /// What was seen so far.
    pub fn seen(&self) -> SeenFields {
        self.seen
    }

    /// The value of the first `Message-ID`, without its angle brackets; none if it is empty or
    /// cannot be shown.
    pub fn message_id(&self) -> Option<String> {
        let (MessageIdField::Open(value) | MessageIdField::Ended(value)) = &self.message_id else {
            return None;
        };
        let value = value.trim_ascii();
        // Text behind the brackets is a comment, or of no use for a search.
        let value = match value.strip_prefix(b"<") {
            Some(rest) => rest.split(|&octet| octet == b'>').next()?,
            None => value,
        };
        let text = std::str::from_utf8(value).ok()?;
        let is_shown = !text.is_empty() && !text.contains(char::is_control);
        is_shown.then(|| text.to_owned())
    }

    fn keep(&mut self, part: &[u8]) {
        let rest = self.keep_up_to(MAX_NAME_LENGTH + 2, part);
        if !rest.is_empty() && self.is_message_id() {
            self.keep_up_to(MAX_MESSAGE_ID_LENGTH, rest);
        }
    }

    fn keep_up_to<'p>(&mut self, max_length: usize, part: &'p [u8]) -> &'p [u8] {
        let room = max_length.saturating_sub(self.line.len());
        let (kept, rest) = part.split_at(part.len().min(room));
        self.line.extend_from_slice(kept);
        rest
    }

    /// Whether the line, as far as it has come, belongs to the first `Message-ID`.
    fn is_message_id(&self) -> bool {
        let begins = |name: &[u8]| name.eq_ignore_ascii_case(MESSAGE_ID);
        match &self.message_id {
            MessageIdField::Unseen => self.line.get(..MESSAGE_ID.len()).is_some_and(begins),
            MessageIdField::Open(_) => matches!(self.line.first(), Some(b' ' | b'\t')),
            MessageIdField::Ended(_) => false,
        }
    }

    /// Ends a line with its last part; says whether it ended the header.
    fn end_line(&mut self, part: &[u8]) -> bool {
        if self.line.is_empty() {
            return self.line_ended(truncated(part, MAX_MESSAGE_ID_LENGTH));
        }
        self.keep(part);
        let line = std::mem::take(&mut self.line);
        self.line_ended(&line)
    }

    /// Looks at a line that has ended; says whether it ended the header (RFC 5322 2.1: only an
    /// empty line does). A line that continues a field is no field (RFC 5322 2.2.3).
    fn line_ended(&mut self, line: &[u8]) -> bool {
        let ends = line == b"\r" || line.is_empty();
        if ends || !matches!(line.first(), Some(b' ' | b'\t')) {
            self.end_message_id();
            self.field(line);
        } else if let MessageIdField::Open(value) = &mut self.message_id {
            let line = line.trim_ascii_end();
            let room = MAX_MESSAGE_ID_LENGTH.saturating_sub(value.len());
            value.extend_from_slice(truncated(line, room));
        }
        ends
    }

    fn end_message_id(&mut self) {
        if let MessageIdField::Open(value) = &mut self.message_id {
            self.message_id = MessageIdField::Ended(std::mem::take(value));
        }
    }

    fn field(&mut self, line: &[u8]) {
        let start = truncated(line, MAX_NAME_LENGTH + 2);
        let Some(colon) = memchr::memchr(b':', start) else {
            return;
        };
        let (name, rest) = line.split_at(colon);
        let name = name.trim_ascii_end();
        let is = |wanted: &str| name.eq_ignore_ascii_case(wanted.as_bytes());
        self.seen.received = self.seen.received.saturating_add(is("Received").into());
        self.seen.from |= is("From");
        self.seen.date |= is("Date");
        self.seen.agent |= AGENT_FIELDS.into_iter().any(is);
        self.seen.for_senders |= is_for_senders(name);
        if name.eq_ignore_ascii_case(MESSAGE_ID) {
            self.seen.message_id = true;
            if let MessageIdField::Unseen = self.message_id {
                let value = rest.get(1..).unwrap_or_default().trim_ascii_end();
                self.message_id = MessageIdField::Open(value.to_vec());
            }
        }
    }
}

fn truncated(bytes: &[u8], max: usize) -> &[u8] {
    bytes.get(..max).unwrap_or(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MESSAGE: &[u8] = b"Received: by a\r\n\twith folded: line\r\nreceived : by b\r\n\
        FROM: x@example.org\r\nX-Date: no\r\nSubject: Message-ID: no\r\n\r\nDate: in the body\r\n";

    #[test]
    fn fields_are_counted_wherever_the_pieces_are_cut() {
        let expected = SeenFields {
            agent: false,
            received: 2,
            from: true,
            date: false,
            message_id: false,
            for_senders: false,
        };
        for cut in 0..=MESSAGE.len() {
            let mut scan = HeaderScan::default();
            let ended = scan
                .feed(&MESSAGE[..cut])
                .or_else(|| scan.feed(&MESSAGE[cut..]));
            assert!(ended.is_some(), "cut at {cut}");
            assert_eq!(scan.seen(), expected, "cut at {cut}");
        }
    }

    #[test]
    fn the_header_ends_at_the_empty_line() {
        let mut scan = HeaderScan::default();
        let at = scan.feed(MESSAGE).unwrap();
        assert!(MESSAGE[at..].starts_with(b"\r\nDate: in the body"));
        assert_eq!(scan.feed(b"Received: in the body\r\n"), Some(0));
    }

    fn message_id_of(message: &[u8], cut: usize) -> Option<String> {
        let mut scan = HeaderScan::default();
        scan.feed(&message[..cut]);
        scan.feed(&message[cut..]);
        scan.message_id()
    }

    #[test]
    fn the_first_message_id_is_kept_folded_or_not_wherever_it_is_cut() {
        for message in [
            &b"Subject: x\r\nmessage-id: <a.b@example.org>\r\nMessage-ID: <z@z>\r\n\r\n"[..],
            b"Message-ID:\r\n <a.b@example.org>\r\n\tSubject: x\r\n\r\nMessage-ID: <z@z>\r\n",
            b"Message-ID : a.b@example.org\r\n\r\n",
        ] {
            for cut in 0..=message.len() {
                let found = message_id_of(message, cut);
                let found = found.unwrap_or_default();
                assert!(
                    found.starts_with("a.b@example.org"),
                    "{found:?} cut at {cut}"
                );
            }
        }
    }

    #[test]
    fn an_empty_message_id_is_ignored_and_a_long_one_is_cut() {
        for message in [
            &b"Subject: x\r\n\r\n"[..],
            b"Message-ID:\r\n\r\n",
            b"Message-ID: <\x01>\r\n\r\n",
            b"Message-ID: \xff\r\n\r\n",
        ] {
            assert_eq!(message_id_of(message, 3), None);
        }
        let long = [b"Message-ID: <", &[b'x'; 9999][..], b">\r\n\r\n"].concat();
        let found = message_id_of(&long, 5000).unwrap();
        assert!(
            (200..=MAX_MESSAGE_ID_LENGTH).contains(&found.len()),
            "{}",
            found.len()
        );
    }

    #[test]
    fn a_message_without_a_header_has_no_fields() {
        let mut scan = HeaderScan::default();
        assert_eq!(scan.feed(b"\r\nReceived: x\r\n"), Some(0));
        assert_eq!(scan.seen(), SeenFields::default());
    }
}
