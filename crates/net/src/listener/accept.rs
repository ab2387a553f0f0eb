//! Accepts the connections of a listening socket and starts a task for each.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Moment, Network};
use cassmail_telemetry::{Label as _, Limit, event};
use cassmail_wire::{Acceptor, CloseReason, ConnectionRefusal, Peer, SessionId, TlsParameters};
use tokio::io::AsyncReadExt as _;
use tokio::sync::Semaphore;

use super::TlsUse;
use super::listening_socket::{ListeningSocket, THIS_MACHINE};
use crate::clock::{ProcessClock, Timer};
use crate::drive::{ConnectionOutcome, Driver, DriverContext, Side};
use crate::eviction::Eviction;
use crate::limits::{ConnectionLimiter, ConnectionPermit, ListenerLimiter};
use crate::link::{Link, Traffic};
use crate::observer::{Event, Observer};
use crate::proxy::{self, ParseProgress, ProxyAddresses, ProxyError};
use crate::server::SessionIds;
use crate::shutdown::{ShutdownSignal, ShutdownStage};
use crate::stream::Stream;
use crate::supervisor::{ConnectionTasks, catch_panic};
use crate::tls::{CertificateSummary, TlsService, client_refusal};

/// One listening socket with everything that its connections need.
pub(crate) struct Listener<R> {
    pub(crate) name: String,
    /// None for a Unix socket.
    pub(crate) local: Option<SocketAddr>,
    /// Networks of proxies, whose connections begin with a PROXY header.
    pub(crate) proxies: Vec<Network>,
    /// Limits the connections whose header is still awaited.
    pub(crate) headers: Arc<Semaphore>,
    /// Whether the socket is systemd's, which keeps it open.
    pub(crate) is_inherited: bool,
    pub(crate) acceptor: Arc<R>,
    pub(crate) tls: TlsUse,
    pub(crate) observer: Arc<dyn Observer>,
    pub(crate) limiter: Arc<ConnectionLimiter>,
    pub(crate) own_limiter: Arc<ListenerLimiter>,
    pub(crate) ids: Arc<SessionIds>,
    pub(crate) context: DriverContext,
}

/// At the end of a shutdown: the time that sessions have to write their summaries.
const SUMMARY_TIMEOUT: Duration = Duration::from_secs(1);

/// How long accepting pauses when the system has no files or memory for a connection: the first
/// pause. It doubles up to `MAX_ACCEPT_RETRY_DELAY`.
const MIN_ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);
const MAX_ACCEPT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Accepts connections until the shutdown, then waits for them to end. Returns how many had to be
/// cut off.
pub(crate) async fn accept_connections<R: Acceptor>(
    socket: ListeningSocket,
    listener: Arc<Listener<R>>,
) -> usize {
    let clock = listener.context.clock.clone();
    let mut shutdown = listener.context.shutdown.clone();
    let mut tasks = ConnectionTasks::default();
    let mut pause = MIN_ACCEPT_RETRY_DELAY;
    loop {
        // All branches are cancel safe: what has not happened yet happens again.
        tokio::select! {
            biased;
            () = shutdown.reaches(ShutdownStage::Finishing) => break,
            () = tasks.reap() => {}
            accepted = socket.accept() => match accepted {
                Ok((stream, peer)) => {
                    pause = MIN_ACCEPT_RETRY_DELAY;
                    listener.accept(stream, peer, &mut tasks);
                }
                Err(error) => if needs_pause(&error) {
                    listener.report_exhaustion(&error, pause);
                    rest(&clock, &mut shutdown, pause).await;
                    pause = MAX_ACCEPT_RETRY_DELAY.min(pause.saturating_mul(2));
                }
            }
        }
    }
    listener.close(socket);
    tasks.join(shutdown.reaches(ShutdownStage::Leaving)).await;
    tasks
        .join(clock.wait_until(clock.now().after(SUMMARY_TIMEOUT)))
        .await;
    tasks.abort().await
}

/// Whether accepting has to pause after this error. Most errors of `accept` concern one connection
/// that has gone already; these mean that the process has run out of files or memory.
fn needs_pause(error: &io::Error) -> bool {
    use rustix::io::Errno;
    const EXHAUSTED: [Errno; 4] = [Errno::MFILE, Errno::NFILE, Errno::NOBUFS, Errno::NOMEM];
    let errno = Errno::from_io_error(error);
    errno.is_some_and(|errno| EXHAUSTED.contains(&errno))
}

async fn rest(clock: &ProcessClock, shutdown: &mut ShutdownSignal, pause: Duration) {
    let end = clock.now().after(pause);
    // Both branches are cancel safe.
    tokio::select! {
        () = clock.wait_until(end) => {}
        () = shutdown.reaches(ShutdownStage::Finishing) => {}
    }
}

impl<R: Acceptor> Listener<R> {
    fn accept(self: &Arc<Self>, stream: Stream, peer: SocketAddr, tasks: &mut ConnectionTasks) {
        let is_proxy = self.local.is_some() && listed(&self.proxies, peer);
        if is_proxy {
            tasks.start(Arc::clone(self).accept_proxied(stream, peer));
            return;
        }
        let local = self.local(&stream);
        if let Some((connection, stream)) = self.admit(stream, peer, local) {
            tasks.start(connection.serve(stream));
        }
    }

    /// Starts a connection, or refuses it.
    fn admit(
        self: &Arc<Self>,
        stream: Stream,
        peer: SocketAddr,
        local: SocketAddr,
    ) -> Option<(Connection<R>, Stream)> {
        let accepted_at = self.context.clock.now();
        let admitted = match self.local {
            Some(_) => self
                .limiter
                .admit(&self.own_limiter, peer.ip(), accepted_at),
            None => self.limiter.admit_local(&self.own_limiter, accepted_at),
        };
        match admitted {
            Ok(permit) => {
                let connection =
                    Connection::new(Arc::clone(self), permit, (peer, local), accepted_at);
                Some((connection, stream))
            }
            Err(refusal) => {
                self.refuse(stream, refusal.why);
                self.observer.observe(Event::Limited(refusal.limit));
                refusal.log(&self.name, peer.ip());
                None
            }
        }
    }

    /// Reads the PROXY header, then serves the client that it names as if it had connected
    /// directly: limits, logs and the trace use the client's address.
    async fn accept_proxied(self: Arc<Self>, mut stream: Stream, proxy: SocketAddr) {
        let Ok(permit) = Arc::clone(&self.headers).try_acquire_owned() else {
            self.refuse(stream, ConnectionRefusal::TooManyConnections);
            return;
        };
        let mut shutdown = self.context.shutdown.clone();
        // Both branches are cancel safe: the connection is closed by whichever wins.
        let heard = tokio::select! {
            heard = self.await_header(&mut stream) => heard,
            () = shutdown.reaches(ShutdownStage::Finishing) => {
                self.refuse(stream, ConnectionRefusal::Stopping);
                return;
            }
        };
        drop(permit);
        let addresses = match heard {
            Ok(addresses) => addresses,
            Err(failure) => {
                self.report_header(&failure, proxy);
                return;
            }
        };
        let (peer, local) = match addresses {
            Some(ProxyAddresses {
                source,
                destination,
            }) => (source, destination),
            None => (proxy, self.local(&stream)),
        };
        if let Some((connection, stream)) = self.admit(stream, peer, local) {
            connection.serve(stream).await;
        }
    }

    /// Reads the header and nothing behind it. The timeout is that of a TLS handshake.
    async fn await_header(
        &self,
        stream: &mut Stream,
    ) -> Result<Option<ProxyAddresses>, HeaderFailure> {
        let DriverContext {
            clock, timeouts, ..
        } = &self.context;
        let deadline = clock.now().after(timeouts.handshake);
        let mut timer = Timer::new(clock.clone());
        let heard = timer.within(deadline, read_header(stream)).await;
        heard.unwrap_or(Err(HeaderFailure::TooSlow))
    }

    fn report_header(&self, failure: &HeaderFailure, proxy: SocketAddr) {
        let (listener, client) = (self.name.as_str(), proxy.ip());
        match failure {
            // A health check that only opens the port sends nothing.
            HeaderFailure::Gone => {}
            HeaderFailure::TooSlow | HeaderFailure::Wrong(_) => tracing::warn!(
                event = event::PROXY_REFUSED,
                listener,
                client.address = %client,
                error = %failure,
                "connection closed: no valid PROXY header (the address is in proxy_protocol_from)"
            ),
        }
    }

    /// Sends a refusal as far as that is possible without waiting, and closes. Under TLS nothing is
    /// sent: that would need a handshake, which costs too much for a refused connection.
    fn refuse(&self, stream: Stream, why: ConnectionRefusal) {
        self.observer.observe(Event::Refused(why));
        if !matches!(self.tls, TlsUse::FromTheStart(_)) {
            stream.close_with(&self.acceptor.refuse(why));
        }
    }

    /// Refuses connections that only the operating system has accepted, since they would be reset
    /// without a reply. If systemd keeps the socket, the next process serves them.
    fn close(&self, socket: ListeningSocket) {
        if self.is_inherited {
            return;
        }
        for stream in socket.close() {
            self.refuse(stream, ConnectionRefusal::Stopping);
        }
    }

    fn report_exhaustion(&self, error: &io::Error, pause: Duration) {
        self.observer.observe(Event::AcceptFailed);
        if pause == MIN_ACCEPT_RETRY_DELAY {
            tracing::error!(
                event = event::SERVICE_ADVICE,
                listener = self.name.as_str(),
                %error,
                "cannot accept connections until others end; raise the limit of open files \
                 (LimitNOFILE=) or lower limits.connections"
            );
        }
    }

    /// The server's address of a connection. The system is asked only if the listener has all
    /// addresses.
    fn local(&self, stream: &Stream) -> SocketAddr {
        let listening = self.local.unwrap_or(THIS_MACHINE);
        if !listening.ip().is_unspecified() {
            return listening;
        }
        let local = stream.local().unwrap_or(listening);
        SocketAddr::new(local.ip().to_canonical(), local.port())
    }
}

fn listed(networks: &[Network], peer: SocketAddr) -> bool {
    networks.iter().any(|network| network.contains(peer.ip()))
}

/// Why a connection from a proxy is not served.
#[derive(Debug, thiserror::Error)]
enum HeaderFailure {
    /// The connection was closed before it sent anything.
    #[error("the connection was closed before the PROXY header")]
    Gone,
    /// The header did not arrive in time.
    #[error("the PROXY header did not arrive in time")]
    TooSlow,
    /// The connection does not begin with a valid header.
    #[error(transparent)]
    Wrong(#[from] ProxyError),
}

async fn read_header(stream: &mut Stream) -> Result<Option<ProxyAddresses>, HeaderFailure> {
    let mut octets = Vec::new();
    loop {
        let room = proxy::MAX_HEADER_SIZE.saturating_sub(octets.len()).max(1);
        let read = (&mut *stream).take(room as u64).read_buf(&mut octets).await;
        if matches!(read, Ok(0) | Err(_)) {
            return Err(if octets.is_empty() {
                HeaderFailure::Gone
            } else {
                HeaderFailure::Wrong(ProxyError::Malformed)
            });
        }
        if let ParseProgress::Whole {
            octets: header,
            addresses,
        } = proxy::read(&octets)?
        {
            octets.drain(..header);
            stream.give_back(octets);
            return Ok(addresses);
        }
    }
}

/// One accepted connection. Its end is reported when it is dropped, whatever happens before.
struct Connection<R: Acceptor> {
    listener: Arc<Listener<R>>,
    session: SessionId,
    peer: SocketAddr,
    local: SocketAddr,
    accepted_at: Moment,
    reason: Option<CloseReason>,
    traffic: Traffic,
    /// Released last.
    permit: ConnectionPermit,
}

impl<R: Acceptor> Connection<R> {
    fn new(
        listener: Arc<Listener<R>>,
        permit: ConnectionPermit,
        (peer, local): (SocketAddr, SocketAddr),
        accepted_at: Moment,
    ) -> Self {
        let session = listener.ids.next();
        listener.observer.observe(Event::Opened);
        Self {
            listener,
            session,
            peer,
            local,
            accepted_at,
            reason: None,
            traffic: Traffic::default(),
            permit,
        }
    }

    async fn serve(mut self, stream: Stream) {
        let peer = Peer {
            session: self.session,
            address: self.peer,
            source: self.permit.source(),
            local: self.local,
            tls: None,
            accepted_at: self.accepted_at,
        };
        let running = pin!(self.listener.run_session(peer, stream, &self.permit));
        match catch_panic(running).await {
            Ok(outcome) => {
                self.reason = Some(outcome.reason);
                self.traffic = outcome.traffic;
                self.report_cause(&outcome);
            }
            Err(panic) => self.report_panic(&panic),
        }
    }

    fn report_cause(&self, outcome: &ConnectionOutcome) {
        let Some(error) = &outcome.cause else { return };
        let (session, client) = (self.session, self.peer.ip());
        let listener = self.listener.name.as_str();
        if let Some((reason, error)) = client_refusal(error) {
            self.listener
                .observer
                .observe(Event::CertificateRefused(reason));
            tracing::info!(
                event = event::TLS_FAILED,
                %session,
                listener,
                client.address = %client,
                reason = reason.text(),
                error
            );
        } else if outcome.reason == CloseReason::TlsFailed {
            tracing::info!(
                event = event::TLS_FAILED,
                %session,
                listener,
                client.address = %client,
                %error
            );
        } else {
            tracing::error!(
                event = event::SERVICE_ADVICE,
                %session,
                listener,
                client.address = %client,
                %error
            );
        }
    }

    fn report_panic(&self, panic: &str) {
        self.listener.observer.observe(Event::Panicked);
        let (session, client) = (self.session, self.peer.ip());
        let listener = self.listener.name.as_str();
        tracing::error!(
            event = event::PANICKED,
            %session,
            listener,
            client.address = %client,
            panic
        );
    }
}

impl<R: Acceptor> Drop for Connection<R> {
    fn drop(&mut self) {
        let lasted = self.listener.context.clock.now().since(self.accepted_at);
        self.listener.observer.observe(Event::Closed {
            reason: self.reason,
            lasted,
            traffic: self.traffic,
        });
    }
}

impl<R: Acceptor> Listener<R> {
    async fn run_session(
        &self,
        mut peer: Peer,
        stream: Stream,
        permit: &ConnectionPermit,
    ) -> ConnectionOutcome {
        let mut link = Link::new(stream);
        let on_request = match &self.tls {
            TlsUse::Never => None,
            TlsUse::OnRequest(service) => Some(service),
            TlsUse::FromTheStart(service) => match self.accept_tls(&mut link, service).await {
                Ok(parameters) => {
                    peer.tls = Some(parameters);
                    None
                }
                Err(error) => {
                    return ConnectionOutcome {
                        reason: CloseReason::TlsFailed,
                        traffic: Traffic::default(),
                        cause: Some(error),
                    };
                }
            },
        };
        let (id, client) = (peer.session, peer.address.ip());
        let (session, handler) = self.acceptor.accept(peer);
        let side = Side::Server(on_request);
        let (own_context, eviction) = self.context_with_eviction().unzip();
        link.eviction.clone_from(&eviction);
        let context = own_context.as_deref().unwrap_or(&self.context);

        let mut driver = Driver::new(link, session, handler, side, context);
        driver.permit = Some(permit);
        let outcome = driver.run().await;
        if eviction.is_some_and(|eviction| eviction.has_happened()) {
            self.report_eviction(id, client);
        }
        if let Some(stream) = driver.stream_to_reset() {
            stream.reset_on_drop();
        }

        if let Some(certificate) = driver.peer_certificate().and_then(CertificateSummary::of) {
            tracing::info!(
                event = event::TLS_CLIENT_CERTIFICATE,
                session.id = %id,
                listener = self.name.as_str(),
                client.address = %client,
                common_name = certificate.name,
                serial = certificate.serial,
                fingerprint = certificate.fingerprint
            );
        }
        outcome
    }

    /// The context for a connection that can be evicted; none unless the listener is in a pool.
    /// Boxed, so that other connections need no memory for it.
    fn context_with_eviction(&self) -> Option<(Box<DriverContext>, Arc<Eviction>)> {
        let (budget, eviction) = self.context.budget.with_eviction()?;
        let context = DriverContext {
            budget,
            ..self.context.clone()
        };
        Some((Box::new(context), eviction))
    }

    fn report_eviction(&self, session: SessionId, client: IpAddr) {
        self.observer.observe(Event::Limited(Limit::OctetsInFlight));
        tracing::info!(
            event = event::CONNECTION_EVICTED,
            session.id = %session,
            listener = self.name.as_str(),
            client.address = %client,
            limit = Limit::OctetsInFlight.text()
        );
    }

    async fn accept_tls(
        &self,
        link: &mut Link<Stream>,
        service: &TlsService,
    ) -> io::Result<TlsParameters> {
        let DriverContext {
            clock, timeouts, ..
        } = &self.context;
        let deadline = clock.now().after(timeouts.handshake);
        let mut timer = Timer::new(clock.clone());
        let shaken = timer
            .within(deadline, link.start_tls(|io| service.accept(io)))
            .await;
        let parameters = shaken.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))?;
        self.observer.observe(Event::TlsStarted(parameters.version));
        Ok(parameters)
    }
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn accepting_pauses_only_without_files_or_memory() {
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOBUFS, Errno::NOMEM] {
            assert!(needs_pause(&errno.into()), "{errno:?}");
        }
        for errno in [Errno::CONNABORTED, Errno::PROTO, Errno::PERM, Errno::INTR] {
            assert!(!needs_pause(&errno.into()), "{errno:?}");
        }
    }
}
