//! Events of a POP3 session for the log.

use std::fmt;

use cassmail_mail::RejectReason;
use cassmail_wire::ForeignProtocol;

use crate::command::CommandError;

/// A refusal, or an error that the client cannot be told about. It never contains what the client
/// wrote.
///
/// Logins that the handler refused are not among them: the handler logs them itself, since it knows
/// more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Note {
    /// A command was invalid.
    CommandError(CommandError),
    /// Too many commands were invalid; the session ends.
    TooManyErrors,
    /// Too many logins were refused; the session ends.
    TooManyLogins,
    /// A login was tried in clear where that is not allowed.
    LoginInClear,
    /// The proof of a login cannot be correct, for this reason: it belongs to another channel or
    /// exchange, or does not include the channel although it should.
    BadProof(&'static str),
    /// The client uses another protocol; the session ends.
    ForeignProtocol(ForeignProtocol),
    /// Another session has locked the maildrop.
    InUse,
    /// A message could not be sent completely. The session ends, so that the client does not take
    /// it for complete.
    BrokenOff {
        /// Its number in this session.
        number: usize,
        /// Octets of the message that were sent.
        sent: u64,
    },
    /// A message does not have the size that was listed.
    SizeDiffers {
        /// Its number in this session.
        number: usize,
        /// The listed size.
        listed: u64,
        /// The octets that were sent.
        sent: u64,
    },
    /// It is not certain that all marked messages were removed.
    NotRemoved,
    /// The handler answered another question than the open one: a bug in the server.
    UnexpectedAnswer,
}

impl Note {
    /// One word for logs and for the label of a metric.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::CommandError(error) => error.reason(),
            Self::TooManyErrors => "too-many-misuses",
            Self::TooManyLogins => "too-many-logins",
            Self::LoginInClear => "login-in-clear",
            Self::BadProof(_) => "bad-proof",
            Self::ForeignProtocol(_) => "foreign-protocol",
            Self::InUse => "in-use",
            Self::BrokenOff { .. } => "broken-off",
            Self::SizeDiffers { .. } => "size-differs",
            Self::NotRemoved => "not-removed",
            Self::UnexpectedAnswer => "answer-out-of-turn",
        }
    }

    /// The reason for the message trace; for `Fault` and `Indeterminate`, the cause is in the
    /// server.
    pub fn reject_reason(&self) -> RejectReason {
        match self {
            Self::CommandError(_) | Self::TooManyErrors | Self::ForeignProtocol(_) => {
                RejectReason::Protocol
            }
            Self::TooManyLogins | Self::LoginInClear | Self::BadProof(_) => RejectReason::Login,
            Self::InUse => RejectReason::InUse,
            Self::NotRemoved => RejectReason::Indeterminate,
            Self::BrokenOff { .. } | Self::SizeDiffers { .. } | Self::UnexpectedAnswer => {
                RejectReason::Fault
            }
        }
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CommandError(error) => write!(f, "command refused: {error}"),
            Self::TooManyErrors => f.write_str("closed after too many bad commands"),
            Self::TooManyLogins => f.write_str("closed after too many refused logins"),
            Self::LoginInClear => f.write_str("login without TLS refused"),
            Self::BadProof(reason) => write!(f, "login refused: {reason}"),
            Self::ForeignProtocol(ForeignProtocol::Tls) => {
                f.write_str("closed: a TLS handshake on a port in clear")
            }
            Self::ForeignProtocol(ForeignProtocol::Http) => f.write_str("closed: an HTTP request"),
            Self::InUse => f.write_str("maildrop already locked by another session"),
            Self::BrokenOff { number, sent } => {
                write!(f, "closed: message {number} broke off after {sent} octets")
            }
            Self::SizeDiffers {
                number,
                listed,
                sent,
            } => write!(
                f,
                "message {number} has {sent} octets, listed with {listed}"
            ),
            Self::NotRemoved => f.write_str("not all marked messages are known to be removed"),
            Self::UnexpectedAnswer => f.write_str("closed: an answer to another question"),
        }
    }
}
