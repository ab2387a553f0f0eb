//! The envelope of a message, and its form at the beginning of a file in the drop folder.
//!
//! ```text
//! cassmail 1
//! F shop@example.org      the sender that the user asks for; optional
//! N Cron Daemon           the full name; optional
//! T root                  a recipient that waits
//! D ann@example.org       a recipient that is done: the server has overwritten the T
//! ```
//!
//! An empty line and the message follow.

use std::fmt;
use std::io::{self, BufRead, Read as _};

use cassmail_headers::mailboxes;
use cassmail_mail::{Address, LocalPart};

/// The first line, with the version of the format.
const FIRST_LINE: &str = "cassmail 1";

/// The first byte of the line of a recipient that is done.
pub(crate) const DONE: u8 = b'D';

/// Maximum number of recipients of a message, as on SMTP by default.
const MAX_RECIPIENTS: usize = 1000;

/// Maximum length of an address in bytes, as in `cassmail-mail`.
const MAX_ADDRESS_LENGTH: usize = 900;

/// A full name is cut after this number of characters.
const MAX_NAME_LENGTH: usize = 100;

/// Maximum size of an envelope in bytes: more than the longest lines of all recipients.
const MAX_ENVELOPE_SIZE: u64 = 1 << 20;

/// An address as local programs write it: with or without a domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GivenAddress {
    /// Such as `root`.
    Name(LocalPart),
    /// Such as `root@localhost`.
    Full(Address),
}

/// The sender that a user asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GivenSender {
    /// `<>`: no report is wanted.
    Null,
    /// An address, which need not be one of the user.
    Address(GivenAddress),
}

/// A recipient of a message in the drop folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recipient {
    /// As the user has named it.
    pub address: GivenAddress,
    /// Whether the server has accepted the message for it, or has reported its rejection.
    pub is_done: bool,
}

/// What a user says about a message. It does not say who the user is.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Envelope {
    /// None if the user has named no sender.
    pub sender: Option<GivenSender>,
    /// The name for a missing `From`, without control characters.
    pub full_name: Option<String>,
    /// The recipients, each once.
    pub recipients: Vec<Recipient>,
}

impl GivenAddress {
    /// Reads an address without angle brackets. The error is a text for the user.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let address = match text.parse() {
            Ok(address) => Some(Self::Full(address)),
            Err(_) => text.parse().ok().map(Self::Name),
        };
        let is_readable = !text.contains(char::REPLACEMENT_CHARACTER);
        let fits = |address: &Self| address.to_string().len() <= MAX_ADDRESS_LENGTH;
        let wrong = || format!("expected an address or the name of a user, got {text:?}");
        address
            .filter(|one| is_readable && fits(one))
            .ok_or_else(wrong)
    }

    /// Reads a list such as `root, Ann <ann@example.org>` (RFC 5322 3.4). The error is a text for
    /// the user.
    pub fn parse_list(list: &[u8]) -> Result<Vec<Self>, String> {
        let parse = |address: &Vec<u8>| Self::parse(&String::from_utf8_lossy(address));
        mailboxes(list).iter().map(parse).collect()
    }

    /// The part in front of the `@`.
    pub fn name(&self) -> &LocalPart {
        match self {
            Self::Name(name) => name,
            Self::Full(address) => address.local(),
        }
    }
}

impl fmt::Display for GivenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => name.fmt(f),
            Self::Full(address) => address.fmt(f),
        }
    }
}

impl GivenSender {
    /// Reads the value of `-f`. The error is a text for the user.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if matches!(text.trim(), "" | "<>") {
            return Ok(Self::Null);
        }
        match <[_; 1]>::try_from(GivenAddress::parse_list(text.as_bytes())?) {
            Ok([address]) => Ok(Self::Address(address)),
            Err(_) => Err(format!("expected one sender, got {text:?}")),
        }
    }
}

impl fmt::Display for GivenSender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("<>"),
            Self::Address(address) => address.fmt(f),
        }
    }
}

impl Envelope {
    pub(crate) fn set_full_name(&mut self, name: &str) {
        let name = name.chars().filter(|c| !c.is_control());
        let name: String = name.take(MAX_NAME_LENGTH).collect();
        self.full_name = Some(name).filter(|name| !name.is_empty());
    }

    /// Adds the recipients of a list that are new. The error is a text for the user.
    pub(crate) fn add_recipients(&mut self, list: &[u8]) -> Result<(), String> {
        for address in GivenAddress::parse_list(list)? {
            if self.recipients.iter().any(|known| known.address == address) {
                continue;
            }
            if self.recipients.len() == MAX_RECIPIENTS {
                return Err(format!("expected at most {MAX_RECIPIENTS} recipients"));
            }
            self.recipients.push(Recipient {
                address,
                is_done: false,
            });
        }
        Ok(())
    }

    /// The beginning of a file, up to the message.
    pub fn encode(&self) -> String {
        let mut lines = vec![FIRST_LINE.to_owned()];
        lines.extend(self.sender.iter().map(|sender| format!("F {sender}")));
        lines.extend(self.full_name.iter().map(|name| format!("N {name}")));
        lines.extend(self.recipients.iter().map(|to| {
            let mark = if to.is_done { DONE.into() } else { 'T' };
            format!("{mark} {}", to.address)
        }));
        lines.join("\n") + "\n\n"
    }

    /// Reads the beginning of a file, and leaves `input` at the message. Also returns the position
    /// of the line of each recipient. Anything but an envelope is the error `InvalidData`.
    pub fn decode(input: &mut impl BufRead) -> io::Result<(Self, Vec<u64>)> {
        let invalid = || io::Error::new(io::ErrorKind::InvalidData, "not written by sendmail");
        let mut input = input.take(MAX_ENVELOPE_SIZE);
        let (mut envelope, mut positions) = (Self::default(), Vec::new());
        loop {
            let position = MAX_ENVELOPE_SIZE - input.limit();
            let mut line = String::new();
            input.read_line(&mut line)?;
            match (position, line.strip_suffix('\n').ok_or_else(invalid)?) {
                (0, FIRST_LINE) => {}
                (0, _) => return Err(invalid()),
                (_, "") => return Ok((envelope, positions)),
                (_, line) => envelope.decode_line(line).ok_or_else(invalid)?,
            }
            positions.resize(envelope.recipients.len(), position);
        }
    }

    fn decode_line(&mut self, line: &str) -> Option<()> {
        let address = |text| GivenAddress::parse(text).ok();
        match line.split_once(' ')? {
            ("F", "<>") => self.sender = Some(GivenSender::Null),
            ("F", sender) => self.sender = Some(GivenSender::Address(address(sender)?)),
            ("N", name) => self.set_full_name(name),
            (mark @ ("T" | "D"), to) if self.recipients.len() < MAX_RECIPIENTS => {
                self.recipients.push(Recipient {
                    address: address(to)?,
                    is_done: mark == "D",
                });
            }
            _ => return None,
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_envelope_keeps_its_format() {
        let text = "cassmail 1\nF <>\nN Cron Daemon\nT root\nD \"a b\"@x.example\n\n";
        let file = format!("{text}Subject: x");
        let mut input = file.as_bytes();
        let (envelope, positions) = Envelope::decode(&mut input).unwrap();
        assert_eq!(
            (envelope.encode().as_str(), input),
            (text, &b"Subject: x"[..])
        );
        assert_eq!(positions, [30, 37]);
    }

    #[test]
    fn other_files_are_no_envelopes() {
        let crowd = format!("cassmail 1\n{}\n", "T a\n".repeat(MAX_RECIPIENTS + 1));
        for text in [
            "",
            "\n",
            "cassmail 2\nT a\n\n",
            "cassmail 1\nT a\n",
            "cassmail 1\nT a>\r\n\n",
            "cassmail 1\nU 0\n\n",
            &crowd,
        ] {
            let error = Envelope::decode(&mut text.as_bytes()).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{text}");
        }
    }

    #[test]
    fn a_full_name_cannot_add_lines() {
        let mut envelope = Envelope::default();
        envelope.set_full_name("Ann\nT eve");
        assert_eq!(envelope.encode(), "cassmail 1\nN AnnT eve\n\n");
    }
}
