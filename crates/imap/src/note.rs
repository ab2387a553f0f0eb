//! Events of an IMAP session for the log.

use std::fmt;

use cassmail_mail::{RejectReason, Uid};
use cassmail_wire::ForeignProtocol;

use crate::command::CommandError;

/// A refusal, or an error that the client cannot be told about. It never contains what the client
/// wrote. The handler logs its own refusals itself, since it knows more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Note {
    /// A command was invalid. Only the first ones of a session are noted.
    CommandError(CommandError),
    /// Too many logins were refused; the session ends.
    TooManyLogins,
    /// A login was tried in clear where that is not allowed.
    LoginInClear,
    /// The proof of a login cannot be correct, for this reason: it belongs to another channel or
    /// exchange, or does not include the channel although it should.
    BadProof(&'static str),
    /// The message of an APPEND would have this size, which is above the limit.
    MessageTooLarge(u64),
    /// The client uses another protocol; the session ends.
    ForeignProtocol(ForeignProtocol),
    /// A message could not be sent completely. The session ends, so that the client does not take
    /// it for complete.
    BrokenOff(Uid),
    /// The handler answered another question than the open one: a bug in the server.
    UnexpectedAnswer,
}

impl Note {
    /// The reason for the message trace; for `Fault`, the cause is in the server.
    pub fn reject_reason(&self) -> RejectReason {
        match self {
            Self::CommandError(_) | Self::ForeignProtocol(_) => RejectReason::Protocol,
            Self::TooManyLogins | Self::LoginInClear | Self::BadProof(_) => RejectReason::Login,
            Self::MessageTooLarge(_) => RejectReason::TooMany,
            Self::BrokenOff(_) | Self::UnexpectedAnswer => RejectReason::Fault,
        }
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CommandError(error) => write!(f, "command refused: {error}"),
            Self::TooManyLogins => f.write_str("closed after too many refused logins"),
            Self::LoginInClear => f.write_str("login without TLS refused"),
            Self::BadProof(reason) => write!(f, "login refused: {reason}"),
            Self::MessageTooLarge(size) => write!(f, "upload of {size} bytes refused: too large"),
            Self::ForeignProtocol(ForeignProtocol::Tls) => {
                f.write_str("closed: a TLS handshake on a port in clear")
            }
            Self::ForeignProtocol(ForeignProtocol::Http) => f.write_str("closed: an HTTP request"),
            Self::BrokenOff(uid) => write!(f, "closed: the message with UID {uid} broke off"),
            Self::UnexpectedAnswer => f.write_str("closed: an answer to another question"),
        }
    }
}
