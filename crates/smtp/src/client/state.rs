//! The states of a client session.

use std::time::Duration;

use cassmail_wire::CloseReason;

use super::body::Body;
use super::envelope::Envelope;
use super::limits::Limits;
use super::login::LoginAttempts;
use super::question::Stage;
use super::recipients::Recipients;

/// The state of a session; mostly the reply that it waits for. The data of a transaction exist only
/// in its states.
#[derive(Debug)]
pub(super) enum State {
    Greeting,
    Hello(HelloCommand),
    StartTls,
    /// The driver does the TLS handshake.
    Handshake(Handshake),
    /// TLS has started after STARTTLS, and EHLO follows.
    Secured,
    Login(LoginAttempts),
    /// Between two transactions.
    Ready,
    Envelope(Envelope),
    /// The text is being sent. Any reply now is too early.
    Body(Body),
    /// The whole text was sent, and the handler decides about the final dot.
    Complete(Body),
    /// The final dot was sent. Only this state turns a reply into [`Sent`](cassmail_mail::Sent).
    FinalDot(Recipients),
    /// The final dot was sent for a message without text and recipients.
    EmptyText(Recipients),
    /// The handler records the results.
    Recording(AfterRecord),
    Quit,
    Closed(CloseReason),
}

/// When TLS starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Handshake {
    /// Before the greeting (RFC 8314 3.3).
    FromTheStart,
    AfterStartTls,
}

/// The command that was sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HelloCommand {
    Ehlo,
    /// For a server that does not know EHLO (RFC 5321 3.2).
    Helo,
}

impl HelloCommand {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Ehlo => "EHLO",
            Self::Helo => "HELO",
        }
    }
}

/// What follows when the results are recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AfterRecord {
    /// The next transaction.
    Continue,
    /// The connection is closed.
    Close(CloseReason),
}

impl State {
    /// How far the session came, before its first transaction.
    pub(super) fn stage(&self) -> Option<Stage> {
        match self {
            Self::Greeting => Some(Stage::Greeting),
            Self::Hello(_) | Self::Secured => Some(Stage::Hello),
            Self::StartTls | Self::Handshake(_) => Some(Stage::StartTls),
            Self::Login(_) => Some(Stage::Login),
            _ => None,
        }
    }

    /// Whether the session can close without interrupting a transaction.
    pub(super) fn may_stop(&self) -> bool {
        self.stage().is_some() || matches!(self, Self::Ready)
    }

    /// How long the server may take for the awaited reply.
    pub(super) fn timeout(&self, limits: &Limits) -> Duration {
        match self {
            Self::Greeting => limits.greeting,
            Self::Envelope(envelope) if envelope.awaits_data() => limits.data,
            Self::Body(_) => limits.text,
            Self::FinalDot(_) | Self::EmptyText(_) => limits.final_dot,
            Self::Quit => limits.quit,
            _ => limits.command,
        }
    }

    /// What the session waits for, as a part of a sentence for logs and reports.
    pub(super) fn awaited(&self) -> &'static str {
        match self {
            Self::Greeting => "before the greeting",
            Self::Hello(HelloCommand::Ehlo) => "after EHLO",
            Self::Hello(HelloCommand::Helo) => "after HELO",
            Self::StartTls | Self::Handshake(_) | Self::Secured => "after STARTTLS",
            Self::Login(_) => "after AUTH",
            Self::Envelope(envelope) => envelope.awaited(),
            Self::Body(_) | Self::Complete(_) => "before the final dot",
            Self::FinalDot(_) | Self::EmptyText(_) => "after the final dot",
            Self::Quit => "after QUIT",
            Self::Ready | Self::Recording(_) | Self::Closed(_) => "between two messages",
        }
    }
}
