//! The questions that a POP3 session asks its handler, and their answers.

use std::num::NonZeroU32;

use bytes::Bytes;
use cassmail_mail::{MaildropEntry, MessageId, Removed};
use cassmail_wire::sasl::scram::ScramStart;
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess};

pub use cassmail_wire::sasl::LoginRefusal;

/// What the session asks its handler; this is the complete list. Only one question is open at a
/// time.
#[derive(Debug, PartialEq, Eq)]
pub enum Question {
    /// What are the parameters of a SCRAM exchange for this user name? Answer:
    /// [`Answer::StartScram`].
    StartScram(String),
    /// Is this login attempt correct? Answer: [`Answer::LogIn`].
    LogIn(LoginAttempt),
    /// Which messages does the logged-in account have? Answer: [`Answer::Maildrop`].
    OpenMaildrop,
    /// Open this message in this form. Answer: [`Answer::Opened`].
    OpenBody(MessageId, MessageForm),
    /// Read the next piece of the open message. Answer: [`Answer::Piece`].
    NextPiece,
    /// Close the open message before its end (TOP has enough). Answer: [`Answer::BodyClosed`].
    CloseBody,
    /// Remove these messages permanently. Answer: [`Answer::Removed`].
    Remove(Vec<MessageId>),
}

/// The handler's answers, in the order of the questions.
#[derive(Debug, PartialEq, Eq)]
pub enum Answer {
    /// To [`Question::StartScram`]; for an unknown name it looks the same.
    StartScram(Result<ScramStart, LoginRefusal>),
    /// To [`Question::LogIn`].
    LogIn(Result<LoginSuccess, LoginRefusal>),
    /// To [`Question::OpenMaildrop`].
    Maildrop(Result<Contents, MaildropRefusal>),
    /// To [`Question::OpenBody`].
    Opened(Result<(), BodyRefusal>),
    /// To [`Question::NextPiece`]; none at the end. After an error, the connection has to close
    /// without the terminator, so that the client does not take what was sent for the whole
    /// message.
    Piece(Result<Option<Bytes>, BodyRefusal>),
    /// To [`Question::CloseBody`].
    BodyClosed,
    /// To [`Question::Remove`]. Only a store can create the receipt. Without one, some messages may
    /// have been removed.
    Removed(Result<Removed, RemoveRefusal>),
}

/// The form in which a message is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageForm {
    /// Unchanged, as it is stored.
    AsStored,
    /// The surrogate of RFC 6858 for clients that did not send UTF8, with its size in octets.
    Surrogate(u64),
}

/// The contents of a maildrop at login.
#[derive(Debug, PartialEq, Eq)]
pub struct Contents {
    /// The listing, in its fixed order for the session.
    pub entries: Vec<MaildropEntry>,
    /// The days that this account keeps mail at least, unless the owner removes it; none: forever.
    /// The value of EXPIRE after login (RFC 2449 6.7).
    pub expire: Option<NonZeroU32>,
}

/// Why a maildrop cannot be opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MaildropRefusal {
    /// An internal error: `-ERR [SYS/TEMP]`.
    TryLater,
    /// The account has the maximum number of sessions: `-ERR [SYS/TEMP]`.
    TooMany,
    /// Another session has locked the maildrop, if locks are configured: `-ERR [IN-USE]`.
    InUse,
    /// The last login of the account was too recent, if a delay is configured: `-ERR
    /// [LOGIN-DELAY]`.
    TooSoon,
}

/// Why a message cannot be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BodyRefusal {
    /// Another session has removed it: `-ERR`, the session continues.
    Gone,
    /// An internal error: `-ERR [SYS/TEMP]`.
    TryLater,
    /// The stored octets are damaged, which was logged: `-ERR [SYS/PERM]`.
    Damaged,
}

/// It is not certain that everything was removed: `-ERR some deleted messages not removed` (RFC
/// 1939 6).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct RemoveRefusal;
