//! Completes the header of a submitted message (RFC 6409 8). It adds `Message-ID` (RFC 6409 8.3,
//! RFC 5322 3.6.4), `Date` (RFC 6409 8.2, RFC 5322 3.6) and `From` where they are missing, and
//! removes the recipients of blind copies. Nothing else is fixed (RFC 5321 6.4).

use bytes::Bytes;
use cassmail_headers::{Fields, SeenFields, addresses, date, is_for_senders};
use cassmail_mail::{Address, MessageId, UnixTime};

/// The longest header that is completed, in octets. A longer one is passed on as it is, so that the
/// memory per message stays bounded; it has a date anyway.
const MAX_HEADER_SIZE: usize = 128 * 1024;

/// Holds a header back until it is known which fields are missing.
pub struct HeaderCompletion {
    user: Address,
    id: MessageId,
    hostname: String,
    date: UnixTime,
    buffer: Vec<u8>,
}

impl HeaderCompletion {
    /// For a message of this user, with the values of missing fields.
    pub fn new(user: &Address, id: MessageId, hostname: &str, date: UnixTime) -> Self {
        Self {
            user: user.clone(),
            id,
            hostname: hostname.to_owned(),
            date,
            buffer: Vec::new(),
        }
    }

    /// Takes a piece. Once the header has ended in it, returns what to write: the fields that are
    /// missing, the header, the rest. Until then the piece is buffered.
    pub fn feed(
        &mut self,
        piece: Bytes,
        header_end: Option<usize>,
        seen: SeenFields,
    ) -> Option<Vec<Bytes>> {
        if header_end.is_none() && self.buffer.len() + piece.len() <= MAX_HEADER_SIZE {
            self.buffer.extend_from_slice(&piece);
            return None;
        }
        // A header that is too long to be buffered is not completely known, so nothing may be
        // added.
        let fields = if header_end.is_some() {
            self.missing(seen)
        } else {
            String::new()
        };
        let mut buffer = std::mem::take(&mut self.buffer);
        if let Some(end) = header_end.filter(|_| seen.for_senders) {
            buffer.extend_from_slice(&piece[..end]);
            let header = for_recipients(&buffer);
            return Some(pieces([fields.into(), header.into(), piece.slice(end..)]));
        }
        Some(pieces([fields.into(), buffer.into(), piece]))
    }

    /// The octets that are buffered.
    pub(crate) fn buffered(&self) -> usize {
        self.buffer.len()
    }

    /// What to write of a message that was nothing but a header.
    pub fn finish(self, seen: SeenFields) -> Vec<Bytes> {
        let fields = self.missing(seen);
        let header = if seen.for_senders {
            for_recipients(&self.buffer)
        } else {
            self.buffer
        };
        pieces([fields.into(), header.into(), Bytes::new()])
    }

    fn missing(&self, seen: SeenFields) -> String {
        let message_id =
            (!seen.message_id).then(|| format!("Message-ID: <{}@{}>\r\n", self.id, self.hostname));
        let date = (!seen.date).then(|| format!("Date: {}\r\n", date(self.date)));
        let from = (!seen.from).then(|| format!("From: <{}>\r\n", self.user));
        [message_id, date, from].into_iter().flatten().collect()
    }
}

/// The fields in the beginning of a message.
pub(crate) fn header_in(start: &[u8]) -> Fields<'_> {
    let end = memchr::memmem::find(start, b"\n\r\n").map_or(start.len(), |at| at + 1);
    Fields::of(&start[..end])
}

/// The address in `From`.
pub(crate) fn author_of(header: &Fields<'_>) -> Option<Address> {
    let last = addresses(header.values("From").next()?).pop()?;
    str::from_utf8(&last).ok()?.parse().ok()
}

/// The header without the fields that are for senders, and the lines that continue them.
fn for_recipients(header: &[u8]) -> Vec<u8> {
    let mut kept = Vec::with_capacity(header.len());
    let mut is_kept = true;
    for line in header.split_inclusive(|&octet| octet == b'\n') {
        if !matches!(line.first(), Some(b' ' | b'\t')) {
            let name = line.split(|&octet| octet == b':').next();
            is_kept = !is_for_senders(name.unwrap_or_default().trim_ascii_end());
        }
        if is_kept {
            kept.extend_from_slice(line);
        }
    }
    kept
}

fn pieces(all: [Bytes; 3]) -> Vec<Bytes> {
    all.into_iter().filter(|piece| !piece.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use cassmail_headers::HeaderScan;
    use cassmail_mail::{IdMinter, NodeId};

    use super::*;

    fn submit(message: &[u8], cut: usize) -> String {
        let time = UnixTime::from_micros(1_700_000_000_000_000);
        let id = IdMinter::new(NodeId::from_random(1)).mint(time);
        let user = "bob@example.org".parse().unwrap();
        let mut completion = Some(HeaderCompletion::new(&user, id, "mx.example.org", time));
        let mut scan = HeaderScan::default();
        let mut written = Vec::new();
        for piece in [&message[..cut], &message[cut..]] {
            let end = scan.feed(piece);
            let piece = Bytes::copy_from_slice(piece);
            let Some(open) = &mut completion else {
                written.push(piece);
                continue;
            };
            if let Some(ready) = open.feed(piece, end, scan.seen()) {
                completion = None;
                written.extend(ready);
            }
        }
        if let Some(open) = completion {
            written.extend(open.finish(scan.seen()));
        }
        let text = String::from_utf8(written.concat()).unwrap();
        text.replace(&id.to_string(), "ID")
    }

    #[test]
    fn a_complete_header_is_not_changed() {
        let message = b"From: a@example.org\r\nDate: x\r\nMessage-ID: <y>\r\n\r\nbody\r\n";
        for cut in 0..=message.len() {
            assert_eq!(submit(message, cut).as_bytes(), message);
        }
    }

    #[test]
    fn recipients_of_blind_copies_are_removed() {
        let message = b"From: a@b\r\nBcc: patient@x.example,\r\n\tother@x.example\r\nDate: x\r\n\
            bcc : more@x.example\r\nMessage-ID: <y>\r\n\r\nBcc: in the text\r\n";
        let expected = "From: a@b\r\nDate: x\r\nMessage-ID: <y>\r\n\r\nBcc: in the text\r\n";
        for cut in 0..=message.len() {
            assert_eq!(submit(message, cut), expected, "cut at {cut}");
        }
        let only_header = submit(b"From: a@b\r\nDate: x\r\nMessage-ID: <y>\r\nBcc: z\r\n", 9);
        assert_eq!(only_header, "From: a@b\r\nDate: x\r\nMessage-ID: <y>\r\n");
    }

    #[test]
    fn missing_fields_are_added_once_in_every_cut() {
        let message = b"Subject: x\r\n\r\nbody\r\n\r\nmore\r\n";
        for cut in 0..=message.len() {
            assert_eq!(
                submit(message, cut),
                "Message-ID: <ID@mx.example.org>\r\nDate: Tue, 14 Nov 2023 22:13:20 +0000\r\n\
                 From: <bob@example.org>\r\nSubject: x\r\n\r\nbody\r\n\r\nmore\r\n"
            );
        }
    }

    #[test]
    fn a_message_that_is_only_a_header_is_completed_too() {
        let text = submit(b"From: a@example.org\r\nDate: x\r\n", 3);
        assert_eq!(
            text,
            "Message-ID: <ID@mx.example.org>\r\nFrom: a@example.org\r\nDate: x\r\n"
        );
    }

    #[test]
    fn an_endless_header_is_passed_on_as_it_is() {
        let message = [
            b"X: ".as_slice(),
            &vec![b'y'; 2 * MAX_HEADER_SIZE],
            b"\r\n\r\n",
        ]
        .concat();
        assert_eq!(submit(&message, MAX_HEADER_SIZE + 9).as_bytes(), message);
    }
}
