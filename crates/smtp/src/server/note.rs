//! Describes refused commands for the log.

use std::fmt;

use crate::command::Verb;
use crate::reply::Reply;

/// A refused command, for the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// The command.
    pub verb: Verb,
    /// What it was about, if known: an address, a user name or the malformed text; printable, never
    /// a password.
    pub about: Option<String>,
    /// The reply.
    pub reply: Reply,
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.verb)?;
        if let Some(about) = &self.about {
            write!(f, "{about} ")?;
        }
        self.reply.fmt(f)
    }
}

/// A client's bytes as a log can show them: printable, at most 100.
pub(crate) fn legible(bytes: &[u8]) -> String {
    const MAX_LOGGED_LENGTH: usize = 100;
    let printable = |&byte: &u8| match byte {
        b' '..=b'~' => char::from(byte),
        _ => '?',
    };
    bytes
        .iter()
        .take(MAX_LOGGED_LENGTH)
        .map(printable)
        .collect()
}
