//! Scans a message while it is stored, for what sending needs: extensions, authors, and loops.

use cassmail_headers::{AGENT_FIELDS, Fields, addresses, domains_in};
use cassmail_mail::{Address, Domain, Needs, TlsNeed};
use memchr::memmem;

use super::forwarding::FORWARDED_BY;

/// Scans a message that is fed in pieces, which may be cut anywhere.
#[derive(Debug, Default)]
pub struct TextScan {
    header: HeaderPart,
    text: OutgoingText,
}

#[derive(Debug)]
enum HeaderPart {
    /// The header so far; it has not ended yet.
    Open(Vec<u8>),
    Ended,
}

/// What a scan has found.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OutgoingText {
    /// The length of the first line, `Return-Path`, which is not sent: only the server that
    /// delivers writes it (RFC 5321 4.4).
    pub skipped: u64,
    /// The SMTP extensions that the message needs.
    pub needs: Needs,
    /// The addresses of the authors: those of `From`, then those of [`AGENT_FIELDS`], each with the
    /// name of its field. None unless there is one `From` with nothing but addresses, in a header
    /// that is not too long.
    pub authors: Option<Vec<(&'static str, Address)>>,
    /// Each domain that a program may find in `From`, however malformed that is. None if the header
    /// is too long to know them all.
    pub author_domains: Option<Vec<Domain>>,
    /// The values of `X-Forwarded-By`: the aliases that have forwarded the message before.
    pub forwarded_by: Vec<Vec<u8>>,
}

impl Default for HeaderPart {
    fn default() -> Self {
        Self::Open(Vec::new())
    }
}

impl TextScan {
    /// Maximum bytes of a header that are scanned. Most servers accept less.
    pub const MAX_HEADER_SIZE: usize = 128 * 1024;

    /// Scans the beginning of a message as it was received, without the fields of this server.
    pub fn of_received(start: &[u8]) -> OutgoingText {
        let mut scan = Self::default();
        scan.feed(b"Return-Path: <>\r\n");
        scan.feed(start);
        scan.finish()
    }

    /// The bytes of the header that are in memory.
    pub fn buffered(&self) -> usize {
        match &self.header {
            HeaderPart::Open(header) => header.len(),
            HeaderPart::Ended => 0,
        }
    }

    /// Scans the next piece of the message.
    pub fn feed(&mut self, piece: &[u8]) {
        let body = self.feed_header(piece);
        self.text.needs.eight_bit = self.text.needs.eight_bit || !body.is_ascii();
    }

    /// Buffers the part of a piece that belongs to the header; returns the rest.
    fn feed_header<'p>(&mut self, piece: &'p [u8]) -> &'p [u8] {
        let HeaderPart::Open(header) = &mut self.header else {
            return piece;
        };
        let room = Self::MAX_HEADER_SIZE.saturating_sub(header.len());
        let fitting = &piece[..piece.len().min(room)];
        if let Some(end) = header_end(header, fitting) {
            let (last, body) = piece.split_at(end);
            header.extend_from_slice(last);
            self.end_header();
            return body;
        }
        header.extend_from_slice(fitting);
        let rest = &piece[fitting.len()..];
        if !rest.is_empty() {
            self.end_header();
            (self.text.authors, self.text.author_domains) = (None, None);
        }
        rest
    }

    fn end_header(&mut self) {
        let HeaderPart::Open(header) = std::mem::replace(&mut self.header, HeaderPart::Ended)
        else {
            return;
        };
        let skipped = memchr::memchr(b'\n', &header).map_or(header.len(), |at| at + 1);
        let sent = &header[skipped..];
        let fields = Fields::of(sent);
        let from: Vec<_> = fields.values("From").map(addresses).collect();
        self.text = OutgoingText {
            skipped: skipped as u64,
            needs: Needs {
                eight_bit: !sent.is_ascii(),
                // Other character sets are older than SMTPUTF8, and are sent without it.
                utf8_header: !sent.is_ascii() && std::str::from_utf8(sent).is_ok(),
                tls: tls_need(&fields),
            },
            authors: authors(&from, &fields),
            author_domains: Some(domains_in(from.iter().flatten())),
            forwarded_by: fields.values(FORWARDED_BY).map(Vec::from).collect(),
        };
    }

    /// Ends the scan of a complete message, and returns what was found.
    pub fn finish(mut self) -> OutgoingText {
        self.end_header();
        self.text
    }
}

/// The offset in `piece` after the empty line that ends the header; none if the header continues.
fn header_end(before: &[u8], piece: &[u8]) -> Option<usize> {
    const END: &[u8] = b"\r\n\r\n";
    // The empty line may have begun in the previous piece.
    let last = &before[before.len().saturating_sub(END.len() - 1)..];
    let first = &piece[..piece.len().min(END.len() - 1)];
    let across = memmem::find(&[last, first].concat(), END);
    let across = across.map(|at| at + END.len() - last.len());
    across.or_else(|| memmem::find(piece, END).map(|at| at + END.len()))
}

/// The addresses for [`OutgoingText::authors`]. `from` has the parts of each `From` field.
fn authors(from: &[Vec<Vec<u8>>], fields: &Fields<'_>) -> Option<Vec<(&'static str, Address)>> {
    let [from] = from else { return None };
    let parse = |part: &[u8]| std::str::from_utf8(part).ok()?.parse().ok();
    let mut authors = Vec::new();
    for part in from {
        authors.push(("From", parse(part)?));
    }
    for name in AGENT_FIELDS {
        // Scripts write the name of their user into `Sender`, which claims no address.
        for part in fields
            .values(name)
            .flat_map(addresses)
            .filter(|part| part.contains(&b'@'))
        {
            authors.push((name, parse(&part)?));
        }
    }
    (!from.is_empty()).then_some(authors)
}

/// Reads `TLS-Required` (RFC 8689 3). The field is ignored if it occurs twice.
fn tls_need(fields: &Fields<'_>) -> TlsNeed {
    match fields.values("TLS-Required").collect::<Vec<_>>()[..] {
        [value] if value.trim_ascii().eq_ignore_ascii_case(b"no") => TlsNeed::Optional,
        _ => TlsNeed::Usual,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RETURN_PATH: &str = "Return-Path: <j\u{f6}@x.example>\r\n";

    /// Scans a message after a `Return-Path` line, and checks that every cut gives the same result.
    fn scanned(message: &[u8]) -> OutgoingText {
        let message = [RETURN_PATH.as_bytes(), message].concat();
        let scan = |cut: usize| {
            let mut scan = TextScan::default();
            scan.feed(&message[..cut]);
            scan.feed(&message[cut..]);
            scan.finish()
        };
        let found = scan(0);
        for cut in 0..=message.len() {
            assert_eq!(scan(cut), found, "cut at {cut}");
        }
        assert_eq!(found.skipped, RETURN_PATH.len() as u64);
        found
    }

    fn authors_of(message: &str) -> Option<Vec<String>> {
        let authors = scanned(message.as_bytes()).authors?;
        Some(authors.iter().map(|(_, one)| one.to_string()).collect())
    }

    /// RFC 6152 3, RFC 6531 3.1.
    #[test]
    fn a_message_needs_what_its_octets_need_whatever_its_client_has_declared() {
        for (message, eight_bit, utf8_header) in [
            (&b"Subject: x\r\n\r\nbody\r\n"[..], false, false),
            (b"Subject: x\r\n\r\nb\xc3\xb6dy\r\n", true, false),
            (b"Subject: x\r\n\r\nb\xf6dy\r\n\r\nmore\r\n", true, false),
            (b"Subject: \xc3\xb6\r\n\r\nbody\r\n", true, true),
            (b"Subject: \xf6\r\n\r\nbody\r\n", true, false),
            (b"Subject: \xc3\xb6\r\n", true, true),
            (b"", false, false),
        ] {
            let needs = Needs {
                eight_bit,
                utf8_header,
                tls: TlsNeed::Usual,
            };
            assert_eq!(scanned(message).needs, needs, "{}", message.escape_ascii());
        }
    }

    /// RFC 8689 3.
    #[test]
    fn only_a_single_no_makes_tls_optional() {
        for (header, need) in [
            ("TLS-Required: No\r\n", TlsNeed::Optional),
            ("tls-required:\r\n no\r\n", TlsNeed::Optional),
            ("TLS-Required: Yes\r\n", TlsNeed::Usual),
            ("TLS-Required: No\r\nTLS-Required: No\r\n", TlsNeed::Usual),
            ("Subject: x\r\n\r\nTLS-Required: No\r\n", TlsNeed::Usual),
        ] {
            assert_eq!(scanned(header.as_bytes()).needs.tls, need, "{header}");
        }
    }

    #[test]
    fn all_addresses_in_which_a_user_writes_are_found() {
        for (message, expected) in [
            (
                "Sender: x@y.example\r\nFrom: Ann <a@x.example>,\r\n\tb@x.example\r\n\
                 To: c@x.example\r\n\r\nFrom: d@x.example\r\n",
                &["a@x.example", "b@x.example", "x@y.example"][..],
            ),
            (
                "from : a@x.example\r\nSubject: x\r\n From: no\r\n\
                 RESENT-FROM             : b@x.example\r\nSender: root\r\n\r\n",
                &["a@x.example", "b@x.example"],
            ),
            ("From:\r\n a@x.example\r\n", &["a@x.example"]),
            (
                "From: b@x.example <a@x.example>\r\n",
                &["b@x.example", "a@x.example"],
            ),
        ] {
            let expected: Vec<_> = expected.iter().map(|&text| text.to_owned()).collect();
            assert_eq!(authors_of(message), Some(expected), "{message}");
        }
        let twice = "a@x.example\r\nFrom: a@x.example";
        for malformed in [
            "",
            "my printer",
            "a@x.example, me",
            "Team: a@x.example;",
            "a@",
            twice,
        ] {
            let message = format!("From: {malformed}\r\n\r\n");
            assert_eq!(authors_of(&message), None, "{malformed}");
        }
    }

    #[test]
    fn the_domains_of_a_malformed_author_are_found() {
        for (from, expected) in [
            ("Doe, John <john@x.example>", "x.example"),
            ("\"a@x.example\" <b@y.example>", "y.example"),
            (
                "a@ x.example., <b@y.example> c@z.example",
                "x.example y.example z.example",
            ),
            ("a@x_y.z.example", "x x_y.z.example"),
            ("a@-x.z\u{3002}example", "z.example"),
            ("my printer", ""),
        ] {
            let found = scanned(format!("From: {from}\r\n\r\n").as_bytes()).author_domains;
            let found: Vec<_> = found.iter().flatten().map(Domain::as_str).collect();
            assert_eq!(found.join(" "), expected);
        }
    }

    #[test]
    fn the_authors_of_an_endless_header_are_unknown() {
        let long = "X: y\r\n".repeat(TextScan::MAX_HEADER_SIZE / 6);
        let message = format!("From: a@x.example\r\n{long}From: b@x.example\r\n\r\nbody\r\n");
        for pieces in [message.len(), 1000] {
            let mut scan = TextScan::default();
            for piece in message.as_bytes().chunks(pieces) {
                scan.feed(piece);
                assert!(scan.buffered() <= TextScan::MAX_HEADER_SIZE);
            }
            assert_eq!((scan.buffered(), scan.finish().authors), (0, None));
        }
    }
}
