//! The options and limits of a client session.

use std::time::Duration;

use cassmail_mail::{Domain, Secret};
use cassmail_wire::sasl::Credentials;

/// The options of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The name in EHLO.
    pub hostname: Domain,
    /// When TLS is used.
    pub tls: TlsUse,
    /// The login that the server requires, if any.
    pub login: Option<Login>,
    /// The limits of the session.
    pub limits: Limits,
}

/// When TLS is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TlsUse {
    /// Never, not even for a login: for a server on the same machine.
    Never,
    /// If the server offers STARTTLS; otherwise the mail is sent in clear.
    IfOffered,
    /// Always: no mail is sent to a server without STARTTLS.
    Required,
    /// From the first byte (RFC 8314 3.3).
    Immediate,
}

/// What the client logs in with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Login {
    /// A password.
    Password {
        /// User name and password.
        credentials: Credentials,
        /// For SCRAM: printable ASCII without commas, random for each connection.
        nonce: String,
    },
    /// An access token (OAuth 2).
    Token {
        /// The user name.
        user: String,
        /// The token.
        token: Secret,
    },
}

/// How long the session waits for the server (RFC 5321 4.5.3.2.1 and the following). The time
/// begins when the command has been sent, and bytes of an incomplete reply do not extend it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// For the greeting.
    pub greeting: Duration,
    /// For the reply to any command but DATA and QUIT.
    pub command: Duration,
    /// For the reply to DATA.
    pub data: Duration,
    /// For a server that does not read the text of a message.
    pub text: Duration,
    /// For the reply to the final dot. A client that gives up sooner causes duplicates (RFC 5321
    /// 4.5.3.2.6).
    pub final_dot: Duration,
    /// For the reply to QUIT. Nothing depends on it.
    pub quit: Duration,
}

impl Limits {
    /// These limits, with each one that is longer than `max` shortened to it.
    #[must_use]
    pub fn capped_at(self, max: Duration) -> Self {
        Self {
            greeting: self.greeting.min(max),
            command: self.command.min(max),
            data: self.data.min(max),
            text: self.text.min(max),
            final_dot: self.final_dot.min(max),
            quit: self.quit.min(max),
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            greeting: Duration::from_mins(5),
            command: Duration::from_mins(5),
            data: Duration::from_mins(2),
            text: Duration::from_mins(3),
            final_dot: Duration::from_mins(10),
            quit: Duration::from_secs(10),
        }
    }
}
