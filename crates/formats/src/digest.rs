//! Digests that recognize a message, whichever program has stored it.

use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;

use xxhash_rust::xxh3::Xxh3;

use crate::header::Fields;
use crate::mbox::{FILE_FIELDS, MAX_HEADER_SIZE};

/// The digests of the header and the body of a message. They do not depend on line ends, on the
/// quoting of an mbox, or on the fields in which programs keep their flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessageDigest(u64);

/// Computes a [`MessageDigest`] piece by piece.
#[derive(Default)]
pub struct Digester {
    /// The header so far, without CR, up to [`MAX_HEADER_SIZE`] bytes.
    header: Vec<u8>,
    is_in_body: bool,
    body: Xxh3,
}

/// Beginnings of the names of fields that mail programs add and change, in lower case.
const PROGRAM_FIELDS: [&str; 6] = [
    "x-account-key",
    "x-evolution",
    "x-gm-thrid",
    "x-gmail-labels",
    "x-mozilla-",
    "lines",
];

impl MessageDigest {
    /// The digest of a message that is in memory.
    pub fn of(message: &[u8]) -> Self {
        let mut digester = Digester::default();
        digester.feed(message);
        digester.finish()
    }

    /// The digest of the header alone.
    pub fn header(self) -> u32 {
        u32::try_from(self.0 >> 32).unwrap_or_default()
    }

    /// Both digests as one number.
    pub fn to_bits(self) -> u64 {
        self.0
    }
}

impl fmt::Display for MessageDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for MessageDigest {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        u64::from_str_radix(text, 16).map(Self)
    }
}

impl Digester {
    /// Adds a piece of the message, which may be cut anywhere.
    pub fn feed(&mut self, mut piece: &[u8]) {
        while !self.is_in_body
            && let Some((&byte, rest)) = piece.split_first()
        {
            let ends_header = byte == b'\n' && self.header.last().is_none_or(|last| *last == b'\n');
            if byte != b'\r' {
                self.header.push(byte);
            }
            self.is_in_body = ends_header || self.header.len() >= MAX_HEADER_SIZE;
            piece = rest;
        }
        hash_text(&mut self.body, piece);
    }

    /// Whether the whole header was fed.
    pub fn has_header(&self) -> bool {
        self.is_in_body
    }

    /// The digest of what was fed.
    pub fn finish(self) -> MessageDigest {
        let mut header = Xxh3::new();
        for field in Fields::of(&self.header) {
            let begins_with = |prefix: &&str| {
                let beginning = field.name.get(..prefix.len());
                beginning.is_some_and(|name| name.eq_ignore_ascii_case(prefix.as_bytes()))
            };
            let is_of_file = FILE_FIELDS.iter().any(|name| field.is(name));
            if !is_of_file && !PROGRAM_FIELDS.iter().any(begins_with) {
                hash_text(&mut header, field.lines);
            }
        }
        MessageDigest((header.digest() << 32) | (self.body.digest() >> 32))
    }
}

/// Adds a text without the bytes that files add or leave out.
fn hash_text(hash: &mut Xxh3, text: &[u8]) {
    let mut start = 0;
    for end in memchr::memchr3_iter(b'\r', b'\n', b'>', text) {
        hash.update(text.get(start..end).unwrap_or_default());
        start = end.saturating_add(1);
    }
    hash.update(text.get(start..).unwrap_or_default());
}

#[cfg(test)]
mod tests {
    use super::*;

    const MESSAGE: &[u8] = b"A: 1\r\nB: 2\r\n 3\r\n\r\nFrom here\r\n";

    #[test]
    fn the_form_in_which_a_message_is_stored_does_not_count() {
        let stored = b"X-Mozilla-Status: 0001\nA: 1\nB: 2\n 3\nStatus: RO\n\n>From here\n\n";
        assert_eq!(MessageDigest::of(stored), MessageDigest::of(MESSAGE));
        for cut in 0..MESSAGE.len() {
            let mut digester = Digester::default();
            digester.feed(&MESSAGE[..cut]);
            digester.feed(&MESSAGE[cut..]);
            assert_eq!(digester.finish(), MessageDigest::of(MESSAGE));
        }
    }

    #[test]
    fn header_and_body_count_each_by_itself() {
        let digest = MessageDigest::of(MESSAGE);
        let other_body = MessageDigest::of(b"A: 1\nB: 2\n 3\n\nFrom there\n");
        assert!(other_body != digest && other_body.header() == digest.header());
        let other_header = MessageDigest::of(b"A: 1\nB: 2\n 4\n\nFrom here\n");
        assert_ne!(other_header.header(), digest.header());
        assert_eq!(digest.to_string().parse(), Ok(digest));
    }

    /// Stores have these digests in their notes of imports.
    #[test]
    fn digests_keep_their_form() {
        let hash = xxhash_rust::xxh3::xxh3_64;
        let expected = (hash(b"A: 1B: 2 3") << 32) | (hash(b"From here") >> 32);
        assert_eq!(MessageDigest::of(MESSAGE).to_bits(), expected);
    }
}
