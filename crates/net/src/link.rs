//! Reads and writes the bytes of one connection, in clear or under TLS.

use std::cell::Cell;
use std::future::Future;
use std::io;
use std::mem;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use cassmail_wire::{Load, TlsParameters};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsStream;

use crate::eviction::Eviction;

/// Octets that one read takes at most: a usual mail, pipelined with its envelope, fits.
const READ_SIZE: usize = 64 * 1024;

/// Maximum size of one read in bytes while the process is under load: the session has to buffer
/// what it cannot process at once.
const READ_SIZE_UNDER_LOAD: usize = 8 * 1024;

/// Octets of output buffer that a session keeps while it waits for its peer; most replies fit.
const IDLE_OUTPUT_CAPACITY: usize = 512;

thread_local! {
    /// The buffer for all reads of a thread. It holds bytes only until the session has taken them,
    /// without an `await` between; so a waiting connection needs no read buffer.
    static READ_BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// A connection, and the output that waits to be sent.
pub(crate) struct Link<IO> {
    transport: Transport<IO>,
    output: Vec<u8>,
    /// How much of the output was sent.
    sent: usize,
    /// Whether the transport may still hold octets that it took.
    unflushed: bool,
    /// Octets that one read takes at most.
    read_size: usize,
    /// Octets in both directions, without the overhead of TLS.
    pub(crate) traffic: Traffic,
    /// Only for a connection of a pool.
    pub(crate) eviction: Option<Arc<Eviction>>,
}

/// How much a connection has transferred.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Traffic {
    /// Octets from the peer, without TLS.
    pub received: u64,
    /// Octets to the peer, without TLS.
    pub sent: u64,
}

enum Transport<IO> {
    Clear(IO),
    /// Boxed, so that connections in clear do not pay for its size.
    Tls(Box<TlsStream<IO>>),
    /// The connection is closed: it was abandoned, or a TLS handshake failed and did not return the
    /// stream.
    Lost,
}

impl<IO: AsyncRead + AsyncWrite + Unpin> Link<IO> {
    pub(crate) fn new(io: IO) -> Self {
        Self {
            transport: Transport::Clear(io),
            output: Vec::new(),
            sent: 0,
            unflushed: false,
            read_size: READ_SIZE,
            traffic: Traffic::default(),
            eviction: None,
        }
    }

    /// Where a session appends what is to be sent.
    pub(crate) fn output(&mut self) -> &mut Vec<u8> {
        &mut self.output
    }

    pub(crate) fn has_unsent(&self) -> bool {
        self.sent < self.output.len() || self.unflushed
    }

    /// Sends the output; ready when all has left.
    pub(crate) fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let Some(unsent) = self.output.get(self.sent..).filter(|rest| !rest.is_empty()) {
            let count = ready!(self.transport.poll_write(cx, unsent))?;
            if count == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.sent = self.sent.saturating_add(count);
            self.traffic.sent = self.traffic.sent.saturating_add(count as u64);
            self.unflushed = true;
        }
        self.output.clear();
        self.sent = 0;
        if self.unflushed {
            ready!(self.transport.poll_flush(cx))?;
            self.unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Returns true if the connection holds too much to wait for its peer; it then has to end.
    pub(crate) fn evict_if_due(&self) -> bool {
        self.eviction.as_deref().is_some_and(Eviction::evict_if_due)
    }

    /// Passes the input that has arrived to `take`; ready with its length, zero at the end of
    /// input. Fails if the connection is evicted.
    pub(crate) fn poll_receive(
        &mut self,
        cx: &mut Context<'_>,
        take: impl FnOnce(&[u8]),
    ) -> Poll<io::Result<usize>> {
        if self.evict_if_due() {
            return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
        }

        let mut buffer = READ_BUFFER.take();
        buffer.resize(READ_SIZE, 0);
        let room = buffer.get_mut(..self.read_size).unwrap_or_default();
        let received = self.poll_receive_into(cx, room, take);
        READ_BUFFER.set(buffer);
        received
    }

    fn poll_receive_into(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
        take: impl FnOnce(&[u8]),
    ) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(buffer);
        ready!(self.transport.poll_read(cx, &mut buffer))?;
        let received = buffer.filled();
        if !received.is_empty() {
            self.traffic.received = self.traffic.received.saturating_add(received.len() as u64);
            take(received);
        }
        Poll::Ready(Ok(received.len()))
    }

    /// Starts TLS with this handshake, of either side. The link keeps no input, and the session
    /// drops all that was read in clear; so nothing from before the handshake can be taken for
    /// something said under its protection (RFC 3207 4.2).
    pub(crate) async fn start_tls<S, F>(
        &mut self,
        handshake: impl FnOnce(IO) -> F,
    ) -> io::Result<TlsParameters>
    where
        S: Into<TlsStream<IO>>,
        F: Future<Output = io::Result<(S, TlsParameters)>>,
    {
        debug_assert!(!self.has_unsent(), "output in clear is sent before");
        let Transport::Clear(io) = mem::replace(&mut self.transport, Transport::Lost) else {
            return Err(io::Error::other("TLS was asked for twice"));
        };
        let (stream, parameters) = Box::pin(handshake(io)).await?;
        self.transport = Transport::Tls(Box::new(stream.into()));
        Ok(parameters)
    }

    /// Closes the sending direction. Under TLS this tells the peer that the end is intended (RFC
    /// 8314 3.4).
    pub(crate) fn poll_shutdown(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.transport {
            Transport::Clear(io) => Pin::new(io).poll_shutdown(cx),
            Transport::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
            Transport::Lost => Poll::Ready(Err(lost())),
        }
    }

    /// Closes the connection at once, with all output that was not sent.
    pub(crate) fn abandon(&mut self) {
        self.transport = Transport::Lost;
        self.output = Vec::new();
        self.sent = 0;
        self.unflushed = false;
    }

    /// The connection below TLS; `None` if it is closed.
    pub(crate) fn stream(&self) -> Option<&IO> {
        match &self.transport {
            Transport::Clear(io) => Some(io),
            Transport::Tls(stream) => Some(stream.get_ref().0),
            Transport::Lost => None,
        }
    }

    pub(crate) fn is_under_tls(&self) -> bool {
        matches!(self.transport, Transport::Tls(_))
    }

    /// The certificate that the peer has shown, in DER form.
    pub(crate) fn peer_certificate(&self) -> Option<&[u8]> {
        let Transport::Tls(stream) = &self.transport else {
            return None;
        };
        Some(stream.get_ref().1.peer_certificates()?.first()?.as_ref())
    }

    /// Adapts the size of reads to the load.
    pub(crate) fn load_changed(&mut self, load: Load) {
        self.read_size = match load {
            Load::Usual => READ_SIZE,
            Load::High | Load::Full => READ_SIZE_UNDER_LOAD,
        };
    }

    /// The memory that the output takes, in octets.
    pub(crate) fn buffered(&self) -> usize {
        self.output.capacity()
    }

    /// Releases memory before a wait for the peer.
    pub(crate) fn rest(&mut self) {
        if self.output.is_empty() && self.output.capacity() > IDLE_OUTPUT_CAPACITY {
            self.output = Vec::new();
        }
    }
}

impl<IO: AsyncRead + AsyncWrite + Unpin> Transport<IO> {
    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self {
            Self::Clear(io) => Pin::new(io).poll_read(cx, buffer),
            Self::Tls(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::Lost => Poll::Ready(Err(lost())),
        }
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self {
            Self::Clear(io) => Pin::new(io).poll_write(cx, bytes),
            Self::Tls(stream) => Pin::new(stream).poll_write(cx, bytes),
            Self::Lost => Poll::Ready(Err(lost())),
        }
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Self::Clear(io) => Pin::new(io).poll_flush(cx),
            Self::Tls(stream) => Pin::new(stream).poll_flush(cx),
            Self::Lost => Poll::Ready(Err(lost())),
        }
    }
}

fn lost() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the connection is closed")
}
