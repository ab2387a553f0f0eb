//! Opens connections to other servers, and drives them like those of the listeners.

use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use cassmail_telemetry::event;
use cassmail_wire::{
    CloseReason, ConnectFailure, ConnectionEnd, ConnectionRequest, ConnectionRequests, Handler,
    ServerIdentity, TlsFailure,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream};

use crate::clock::Timer;
use crate::drive::{ConnectionOutcome, Driver, DriverContext, Side};
use crate::link::Link;
use crate::shutdown::ShutdownStage;
use crate::supervisor::{ConnectionTasks, catch_panic};
use crate::tls::{TlsClient, tls_failure};

/// At the end of a shutdown: how long a handler may still take for its answer, and after that
/// [`ConnectionRequests::ended`] for its work. Both record which messages were sent; what is not
/// recorded is sent again.
const RECORDING_TIMEOUT: Duration = Duration::from_secs(5);

/// After a panic of [`ConnectionRequests::next`]: how long it is not asked again, since it may
/// panic each time.
const PANIC_RETRY_DELAY: Duration = Duration::from_secs(10);

/// Opens connections to other servers. They share clock, timeouts, budget and shutdown with all
/// others of their [`DriverContext`].
#[derive(Clone)]
pub struct Connector {
    context: DriverContext,
    tls: TlsClient,
}

impl Connector {
    /// A connector whose sessions use this TLS if they ask for it.
    pub fn new(context: DriverContext, tls: TlsClient) -> Self {
        Self { context, tls }
    }

    /// Shortens the timeouts for connecting, for the TLS handshake and for writing to `max`, where
    /// they are longer. The timeouts for replies are those of the session.
    #[must_use]
    pub fn with_max_timeout(mut self, max: Duration) -> Self {
        let timeouts = &mut self.context.timeouts;
        timeouts.connect = timeouts.connect.min(max);
        timeouts.handshake = timeouts.handshake.min(max);
        timeouts.write = timeouts.write.min(max);
        self
    }

    /// Opens a connection and drives it until it ends. Returns the session and its handler in any
    /// case; after a panic, which is logged, they are as it left them.
    ///
    /// *Cancel*: the connection breaks; session and handler are dropped without being told.
    pub async fn run<D: Handler>(
        &self,
        request: ConnectionRequest<D::Session, D>,
    ) -> (D::Session, D, ConnectionEnd) {
        let ConnectionRequest {
            to,
            from,
            tls: server,
            session,
            handler,
        } = request;
        // Without a valid certificate, a relay may reject each recipient permanently.
        if let Some(problem) = self.tls.certificate_problem(&server) {
            let end = ConnectionEnd::TlsFailed(TlsFailure::ClientCertificate, problem);
            return (session, handler, end);
        }
        let _counted = self.context.budget.count_connection();
        match self.open(connect(to, from)).await {
            Ok(stream) => self.drive(stream, &server, session, handler).await,
            Err(end) => (session, handler, end),
        }
    }

    /// Waits until a connection is open, unless that takes too long or the process stops.
    async fn open<T>(
        &self,
        opening: impl Future<Output = io::Result<T>>,
    ) -> Result<T, ConnectionEnd> {
        let DriverContext {
            clock, timeouts, ..
        } = &self.context;
        let deadline = clock.now().after(timeouts.connect);
        let mut timer = Timer::new(clock.clone());
        let mut shutdown = self.context.shutdown.clone();
        // Both branches are cancel safe: without a session, the connection is of no use.
        let opened = tokio::select! {
            biased;
            () = shutdown.reaches(ShutdownStage::Finishing) => {
                return Err(ConnectionEnd::Closed(CloseReason::Stopped, None));
            }
            opened = timer.within(deadline, opening) => opened,
        };
        let opened = opened.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()));
        opened.map_err(|error| {
            let (failure, text) = not_connected(&error);
            ConnectionEnd::NotConnected(failure, text)
        })
    }

    /// Drives an open connection until it ends.
    async fn drive<IO, D>(
        &self,
        io: IO,
        server: &ServerIdentity,
        session: D::Session,
        handler: D,
    ) -> (D::Session, D, ConnectionEnd)
    where
        IO: AsyncRead + AsyncWrite + Unpin,
        D: Handler,
    {
        let side = Side::Client(&self.tls, server);
        let mut driver = Driver::new(Link::new(io), session, handler, side, &self.context);
        let end = {
            let running = pin!(driver.run());
            // Both branches are cancel safe: the session and its handler are not lost.
            tokio::select! {
                ended = catch_panic(running) => match ended {
                    Ok(outcome) => end_of(&outcome),
                    Err(panic) => {
                        report_panic(&panic);
                        ConnectionEnd::Closed(CloseReason::Fault, Some(panic))
                    }
                },
                () = self.last_moment(RECORDING_TIMEOUT) => {
                    ConnectionEnd::Closed(CloseReason::Stopped, None)
                }
            }
        };
        let (session, handler) = driver.into_parts();
        (session, handler, end)
    }

    /// Waits until the time for the shutdown is over, and for this grace period.
    async fn last_moment(&self, grace: Duration) {
        let DriverContext {
            clock, shutdown, ..
        } = &self.context;
        shutdown.clone().reaches(ShutdownStage::Leaving).await;
        clock.wait_until(clock.now().after(grace)).await;
    }
}

fn end_of(outcome: &ConnectionOutcome) -> ConnectionEnd {
    let text = outcome.cause.as_ref().map(ToString::to_string);
    match &outcome.cause {
        Some(error) if outcome.reason == CloseReason::TlsFailed => {
            ConnectionEnd::TlsFailed(tls_failure(error), text.unwrap_or_default())
        }
        _ => ConnectionEnd::Closed(outcome.reason, text),
    }
}

/// Opens the requested connections until the shutdown, then waits for them to end. Returns how many
/// requests could not be given back in time.
pub(crate) async fn open_requested<R: ConnectionRequests>(
    requests: Arc<R>,
    connector: Connector,
) -> usize {
    let mut shutdown = connector.context.shutdown.clone();
    let mut tasks = ConnectionTasks::default();
    loop {
        // All branches are cancel safe: what has not happened yet happens again.
        tokio::select! {
            biased;
            () = shutdown.reaches(ShutdownStage::Finishing) => break,
            () = tasks.reap() => {}
            request = next_request(&*requests, &connector.context) => match request {
                Some(request) => {
                    tasks.start(serve(Arc::clone(&requests), connector.clone(), request));
                }
                None => break,
            }
        }
    }
    let last_moment = connector.last_moment(RECORDING_TIMEOUT.saturating_mul(2));
    tasks.join(last_moment).await;
    tasks.abort().await
}

type Request<R> =
    ConnectionRequest<<R as ConnectionRequests>::Session, <R as ConnectionRequests>::Handler>;

/// The next connection to open. While the process has no room, none is opened. Cancel safe.
async fn next_request<R: ConnectionRequests>(
    requests: &R,
    context: &DriverContext,
) -> Option<Request<R>> {
    loop {
        context.shutdown.clone().has_room().await;
        match catch_panic(pin!(requests.next())).await {
            Ok(request) => return request,
            Err(panic) => report_panic(&panic),
        }
        let clock = &context.clock;
        clock.wait_until(clock.now().after(PANIC_RETRY_DELAY)).await;
    }
}

async fn serve<R: ConnectionRequests>(requests: Arc<R>, connector: Connector, request: Request<R>) {
    let (session, handler, end) = connector.run(request).await;
    if let Err(panic) = catch_panic(pin!(requests.ended(session, handler, end))).await {
        report_panic(&panic);
    }
}

fn report_panic(panic: &str) {
    tracing::error!(event = event::PANICKED, panic);
}

/// Opens a connection, from this address if there is one.
pub(crate) async fn connect(to: SocketAddr, from: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = match to {
        SocketAddr::V4(_) => TcpSocket::new_v4(),
        SocketAddr::V6(_) => TcpSocket::new_v6(),
    }?;
    // The driver collects the output itself, so what it sends shall leave at once.
    socket.set_nodelay(true)?;
    if let Some(from) = from {
        let bound = socket.bind(SocketAddr::new(from, 0));
        bound.map_err(|error| io::Error::other(format!("cannot connect from {from}: {error}")))?;
    }
    socket.connect(to).await
}

/// Why a connection could not be opened, also as a text for administrators.
pub(crate) fn not_connected(error: &io::Error) -> (ConnectFailure, String) {
    use io::ErrorKind as Kind;
    let (failure, text) = match error.kind() {
        Kind::ConnectionRefused | Kind::ConnectionReset => {
            (ConnectFailure::Refused, "connection refused")
        }
        Kind::TimedOut => (ConnectFailure::TimedOut, "connection timed out"),
        Kind::HostUnreachable | Kind::NetworkUnreachable => {
            (ConnectFailure::NoRoute, "no route to the server")
        }
        _ => return (ConnectFailure::Local, error.to_string()),
    };
    (failure, text.to_owned())
}

#[cfg(test)]
mod tests;
