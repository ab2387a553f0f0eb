//! The interface of a protocol session: input in, steps out.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::Moment;

use crate::peer::TlsParameters;

/// One protocol session: it takes bytes, answers and time, and returns steps.
///
/// It has no socket, clock or task, so tests can split its input anywhere and compare every byte.
///
/// # The one rule
///
/// After *any* input, call [`ProtocolSession::next`] until it returns [`Step::Idle`] or
/// [`Step::Close`], before any other input. While a question is open, the session returns
/// [`Step::Idle`] without a deadline until [`ProtocolSession::answer`] is called; the driver has to
/// hold back further input.
pub trait ProtocolSession {
    /// Everything that the session asks its [`Handler`](crate::Handler).
    type Question;
    /// What the handler can answer.
    type Answer;
    /// An event for the log, such as a refusal.
    type Note;

    /// Sets the time. Called before other inputs, and when the deadline of [`Step::Idle`] has
    /// passed.
    fn tick(&mut self, now: Moment);

    /// The handler has taken the piece of a [`Step::Body`]. The time since the last tick was not
    /// the peer's, so it counts toward none of its time limits.
    fn body_taken(&mut self, _now: Moment) {}

    /// Takes bytes from the peer.
    fn receive(&mut self, bytes: &[u8]);

    /// Takes the answer to the last question.
    fn answer(&mut self, answer: Self::Answer);

    /// The TLS handshake that [`Step::StartTls`] asked for succeeded.
    fn tls_started(&mut self, parameters: TlsParameters);

    /// The peer will send nothing more.
    fn peer_closed(&mut self);

    /// The end of the output could not be sent, and `last` is the rest of what the peer has sent: a
    /// server that refuses a message often closes the connection while the client still sends it.
    /// Only sessions on the side of the client get this input. It is the last one, and the only one
    /// that may come before `next` has returned [`Step::Idle`] or [`Step::Close`].
    ///
    /// The bytes and the end come together, so that the session does not go on in between, with
    /// output that is not sent.
    fn sending_failed(&mut self, last: &[u8]) {
        self.receive(last);
        self.peer_closed();
    }

    /// The server is shutting down: finish what was begun, then close, with a last reply if the
    /// protocol has one.
    fn stop(&mut self);

    /// The login of the session is no longer valid: carry out no other command, and close.
    fn revoke(&mut self) {
        self.stop();
    }

    /// Something that the peer waits for may have happened, such as new mail in its folder.
    fn changed(&mut self) {}

    /// The load of the process has changed: wait less long for the peer, or as long as usual again.
    /// Called between other inputs.
    fn load_changed(&mut self, _load: Load) {}

    /// How long the peer may read none of the output, if that is longer than usual. Some programs
    /// process a message while it arrives: they scan it, or ask the user what to do with it.
    fn write_timeout(&self) -> Option<Duration> {
        None
    }

    /// Whether the session has written a reply only in part. If it ends then, the connection is
    /// reset: after an orderly close within a message, mpop 1.4.18 loops until its disk is full.
    fn has_unfinished_reply(&self) -> bool {
        false
    }

    /// The octets of the peer's input that it holds in memory.
    fn buffered(&self) -> usize {
        0
    }

    /// Appends output to `output` and returns what to do next.
    fn next(&mut self, output: &mut Vec<u8>) -> Step<Self::Question, Self::Note>;
}

/// What the driver has to do next. All output is sent, in order, before the driver waits for the
/// peer or closes; it may collect the output of several steps.
#[derive(Debug, PartialEq, Eq)]
pub enum Step<Q, N> {
    /// Send the output, then call `next` again. This limits the memory that large output takes.
    Flush,
    /// Ask the handler, and pass its answer to the session. If the answer can take long, send the
    /// output first.
    Ask(Q),
    /// Pass a piece of a message to the handler, in order.
    Body(Bytes),
    /// Pass a note to the handler.
    Note(N),
    /// Send the output, then do the TLS handshake. Discard input that the session has not received
    /// yet: it came in clear (RFC 3207 4.2, RFC 2595 4). If the handshake fails, close the
    /// connection.
    StartTls,
    /// Wait for the peer. At the deadline, call [`ProtocolSession::tick`].
    Idle {
        /// None while a question is open. A moment that has come already asks for what the peer has
        /// sent so far, without waiting for more.
        until: Option<Moment>,
    },
    /// Send the output and close.
    Close(CloseReason),
}

/// How much of its budget the process uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Load {
    /// There is room.
    #[default]
    Usual,
    /// Little room is left: slow peers are disconnected sooner.
    High,
    /// No room is left: no new connection or message is begun.
    Full,
}

/// Why a session ended, for its log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CloseReason {
    /// QUIT ended it.
    Quit,
    /// The peer closed the connection, or it broke.
    Dropped,
    /// The peer was silent for too long.
    TimedOut,
    /// The peer did not read the output.
    SlowReader,
    /// The peer broke the rules too often, or uses another protocol.
    Abuse,
    /// The TLS handshake failed.
    TlsFailed,
    /// The server is shutting down.
    Stopped,
    /// The login is no longer valid.
    Revoked,
    /// An error in the server.
    Fault,
}

impl CloseReason {
    /// One word for logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Quit => "quit",
            Self::Dropped => "dropped",
            Self::TimedOut => "timed-out",
            Self::SlowReader => "slow-reader",
            Self::Abuse => "abuse",
            Self::TlsFailed => "tls-failed",
            Self::Stopped => "stopped",
            Self::Revoked => "revoked",
            Self::Fault => "fault",
        }
    }
}
