//! Answers the questions of a protocol session.

use std::future::Future;
use std::task::{Context, Poll};

use bytes::Bytes;

use crate::peer::Peer;
use crate::session::{CloseReason, ProtocolSession};

/// Answers the questions of one session.
///
/// The driver calls one method at a time and awaits it. The session waits meanwhile, which slows
/// down the peer and not the server.
pub trait Handler: Send {
    /// The session that is served.
    type Session: ProtocolSession;

    /// Answers a question. *Cancel*: only when the connection ends.
    fn answer(
        &mut self,
        question: <Self::Session as ProtocolSession>::Question,
    ) -> impl Future<Output = <Self::Session as ProtocolSession>::Answer> + Send;

    /// Takes a piece of a message. A failure is reported with the answer at the end of the message.
    fn body(&mut self, piece: Bytes) -> impl Future<Output = ()> + Send;

    /// The octets that it keeps in memory for the session between two inputs.
    fn buffered(&self) -> usize {
        0
    }

    /// Whether the peer has logged in. Only a listener in a connection pool asks: a source may have
    /// more such connections there.
    fn is_logged_in(&self) -> bool {
        false
    }

    /// Notes the octets that the connection holds while it waits for its peer. Returns whether its
    /// user holds more than their share, with all their connections: such connections are closed
    /// first when memory is short.
    fn exceeds_share(&mut self, _octets: usize) -> bool {
        false
    }

    /// Ready, once, when the login of the session has been revoked.
    fn poll_revoked(&mut self, _cx: &mut Context<'_>) -> Poll<()> {
        Poll::Pending
    }

    /// Ready, once, when the session should get [`ProtocolSession::changed`]. Polled only while the
    /// session waits for its peer.
    fn poll_changed(&mut self, _cx: &mut Context<'_>) -> Poll<()> {
        Poll::Pending
    }

    /// Records an event for the log.
    fn note(&mut self, note: <Self::Session as ProtocolSession>::Note);

    /// The session has ended: write its summary.
    fn closed(&mut self, session: &Self::Session, reason: CloseReason);
}

/// Creates the session and the handler of each connection.
pub trait Acceptor: Send + Sync + 'static {
    /// The protocol's session.
    type Session: ProtocolSession<Question: Send, Answer: Send, Note: Send> + Send;
    /// Answers the session's questions.
    type Handler: Handler<Session = Self::Session>;

    /// Creates the session and the handler for a connection.
    fn accept(&self, peer: Peer) -> (Self::Session, Self::Handler);

    /// The reply that is sent to a refused connection before it is closed.
    fn refuse(&self, why: ConnectionRefusal) -> Vec<u8>;
}

/// Why a connection is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ConnectionRefusal {
    /// The process or the listener is at its limit of connections.
    TooManyConnections,
    /// This source has too many connections, or connects too often.
    TooManyFromSource,
    /// The server is shutting down.
    Stopping,
}
