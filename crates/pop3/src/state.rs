//! The states of a POP3 session, and the transitions between them.

use std::num::NonZeroU32;

use cassmail_wire::sasl::scram::Starting;
use cassmail_wire::sasl::{Channel, Conclusion, Exchange};
use cassmail_wire::{ClearTextLogin, CloseReason};

use crate::command::CommandError;
use crate::listing::Listing;
use crate::maildrop::Maildrop;
use crate::note::Note;
use crate::options::Options;
use crate::question::{LoginRefusal, Question};
use crate::reply::Reply;
use crate::retrieval::{BodyRequest, Retrieval};
use crate::texts::Language;

/// The state of a session. Each state holds only the data that are valid in it.
///
/// ```text
/// Greeting             -> Authorization
///
/// Authorization
///   USER, CAPA, UTF8,
///   LANG               -> Authorization
///   PASS               -> LoggingIn -> OpeningMaildrop -> Transaction
///   AUTH               -> Exchange [-> StartingScram -> Exchange] -> LoggingIn
///                         [-> Concluding] -> OpeningMaildrop ...  (cancelled: Authorization)
///   STLS               -> StartingTls -> Handshaking -> Authorization
///   QUIT               -> Ended
/// StartingScram, LoggingIn, Concluding, OpeningMaildrop, refused
///                      -> Authorization, or Ended after too many
///
/// Transaction
///   STAT, DELE, RSET,
///   NOOP, CAPA, LANG   -> Transaction
///   LIST, UIDL         -> Listing -> Transaction
///   RETR, TOP          -> Opening -> Retrieving [-> ClosingBody] -> Transaction
///   QUIT               -> Ended, or when something is marked: Removing -> Ended
/// Retrieving, failed   -> BrokenOff
/// ```
///
/// StartingScram, LoggingIn, OpeningMaildrop, Opening, Retrieving, ClosingBody and Removing wait
/// for an answer. Only QUIT leads to Removing, which is the UPDATE state of RFC 1939; a connection
/// that ends in another way goes directly to Ended.
#[derive(Debug)]
pub(crate) enum State {
    /// The greeting was not sent yet.
    Greeting,
    /// RFC 1939 4.
    Authorization(Authorization),
    /// Within AUTH: the session waits for a response.
    Exchange(Authorization, Exchange),
    /// SCRAM waits for its parameters.
    StartingScram(Authorization, Starting),
    /// The login of this user is being verified.
    LoggingIn(PendingLogin),
    /// The result is known. Its last part was sent as a challenge, which the client confirms with
    /// an empty response or by cancelling.
    Concluding(PendingLogin, Result<(), LoginRefusal>),
    /// The maildrop of this user is being listed.
    OpeningMaildrop(PendingLogin),
    /// RFC 1939 5.
    Transaction(Transaction),
    /// A listing is being written.
    Listing(Listing),
    /// A message is being opened, up to its first piece, so that an error still has its own reply.
    Opening(BodyRequest),
    /// A message is being written.
    Retrieving(Retrieval),
    /// TOP has enough: the message is being closed.
    ClosingBody(Transaction),
    /// RFC 1939 6: the marked messages are being removed.
    Removing,
    /// STLS was accepted: input in clear will be discarded.
    StartingTls,
    /// The TLS handshake is in progress.
    Handshaking,
    /// The session has ended within a message that could not be read any further.
    BrokenOff,
    /// The session has ended.
    Ended(CloseReason),
}

/// Before login.
#[derive(Debug, Default)]
pub(crate) struct Authorization {
    /// The argument of USER.
    pub(crate) user: Option<String>,
    pub(crate) refused_logins: u32,
}

/// The handler verifies a login.
#[derive(Debug)]
pub(crate) struct PendingLogin {
    pub(crate) user: String,
    pub(crate) refused_logins: u32,
    pub(crate) conclusion: Conclusion,
}

/// After login.
#[derive(Debug)]
pub(crate) struct Transaction {
    pub(crate) maildrop: Maildrop,
    /// The days that the account keeps mail at least; none: forever.
    pub(crate) expire: Option<NonZeroU32>,
}

/// What a verb can read besides its state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) options: &'a Options,
    pub(crate) channel: Channel<'a>,
    pub(crate) modes: Modes,
}

/// Modes that the client has switched on. They survive changes of the state, but not the start of
/// TLS.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Modes {
    pub(crate) encoding: Encoding,
    pub(crate) language: Language,
}

/// The encoding of message headers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Encoding {
    /// ASCII: internationalized messages are sent as surrogates (RFC 6858).
    #[default]
    Ascii,
    /// UTF-8: all messages are sent as they are stored (RFC 6856 2.1).
    Utf8,
}

/// A change of the modes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Switch {
    Encoding(Encoding),
    Language(Language),
}

impl Modes {
    pub(crate) fn switch(&mut self, switch: Switch) {
        match switch {
            Switch::Encoding(encoding) => self.encoding = encoding,
            Switch::Language(language) => self.language = language,
        }
    }
}

impl PendingLogin {
    /// The state after a refused login.
    pub(crate) fn back(self) -> Authorization {
        Authorization {
            user: None,
            refused_logins: self.refused_logins,
        }
    }
}

impl Context<'_> {
    /// Whether passwords are allowed on this channel.
    pub(crate) fn may_log_in(&self) -> bool {
        matches!(self.channel, Channel::Tls(_))
            || self.options.clear_text_login == ClearTextLogin::Allowed
    }
}

/// The result of a command or of the answer that it waited for: the next state, and one outcome.
#[derive(Debug)]
pub(crate) struct Turn {
    pub(crate) next: State,
    pub(crate) outcome: CommandOutcome,
    /// Applies to the reply already.
    pub(crate) switch: Option<Switch>,
    pub(crate) note: Option<Note>,
}

/// The outcome of a command.
#[derive(Debug)]
pub(crate) enum CommandOutcome {
    /// This reply.
    Reply(Reply),
    /// The command was invalid: it is counted and gets its reply.
    CommandError(CommandError),
    /// The reply depends on an answer.
    Ask(Question),
    /// None: the reply was sent before, or is no longer possible.
    Nothing,
}

impl Turn {
    pub(crate) fn reply(next: State, reply: Reply) -> Self {
        Self::new(next, CommandOutcome::Reply(reply))
    }

    pub(crate) fn error(next: State, error: CommandError) -> Self {
        Self::new(next, CommandOutcome::CommandError(error))
    }

    pub(crate) fn ask(next: State, question: Question) -> Self {
        Self::new(next, CommandOutcome::Ask(question))
    }

    pub(crate) fn silent(next: State) -> Self {
        Self::new(next, CommandOutcome::Nothing)
    }

    pub(crate) fn switching(self, switch: Switch) -> Self {
        Self {
            switch: Some(switch),
            ..self
        }
    }

    pub(crate) fn noting(self, note: Note) -> Self {
        Self {
            note: Some(note),
            ..self
        }
    }

    fn new(next: State, outcome: CommandOutcome) -> Self {
        Self {
            next,
            outcome,
            switch: None,
            note: None,
        }
    }
}
