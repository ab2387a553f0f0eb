//! Runs all listeners of the process and its connections to other servers, from start to shutdown.

use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cassmail_telemetry::{Gauge, event};
use cassmail_wire::{Acceptor, ConnectionRequests, SessionId};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::budget::Budget;
use crate::clock::ProcessClock;
use crate::drive::{DriverContext, Timeouts};
use crate::limits::{ConnectionLimiter, Limits, ListenerLimiter};
use crate::listener::{self, ListenAddress, ListenError, Listener, ListenerSpec, ListeningSocket};
use crate::outgoing::{self, Connector};
use crate::pool::{ConnectionPool, PoolLimits};
use crate::shutdown::{Shutdown, ShutdownStage};
use crate::tls::TlsClient;

/// Options for all listeners.
pub struct ServerOptions {
    /// The clock of the whole server.
    pub clock: ProcessClock,
    /// The connection limits.
    pub limits: Limits,
    /// How long to wait for peers.
    pub timeouts: Timeouts,
    /// Shows the octets in flight.
    pub octets_in_flight: Gauge,
    /// At shutdown: how long sessions may finish what they have begun.
    pub stop_within: Duration,
}

impl Default for ServerOptions {
    fn default() -> Self {
        Self {
            clock: ProcessClock::system(),
            limits: Limits::default(),
            timeouts: Timeouts::default(),
            octets_in_flight: Gauge::default(),
            stop_within: Duration::from_secs(30),
        }
    }
}

/// The listeners of the process, and its connections to other servers.
///
/// [`Server::listen`] opens the sockets, or fails. Connections wait there until
/// [`Server::run_until`] accepts them.
///
/// ```
/// use std::sync::Arc;
///
/// use cassmail_net::{ListenError, ListenerSpec, Server, ServerOptions};
/// use cassmail_wire::Acceptor;
///
/// async fn serve<R: Acceptor>(acceptor: Arc<R>) -> Result<(), ListenError> {
///     let mut server = Server::new(ServerOptions::default());
///     let spec = ListenerSpec::new("smtp", &[([127, 0, 0, 1], 2525).into()]);
///     server.listen(spec, &acceptor)?;
///     server.run_until(std::future::pending()).await;
///     Ok(())
/// }
/// ```
pub struct Server {
    stop_within: Duration,
    shutdown: Shutdown,
    limiter: Arc<ConnectionLimiter>,
    ids: Arc<SessionIds>,
    context: DriverContext,
    listeners: Vec<ListenerTask>,
    outgoing: Vec<Task>,
}

struct ListenerTask {
    name: String,
    address: ListenAddress,
    task: Task,
}

/// Returns the number of connections that had to be cut off.
type Task = Pin<Box<dyn Future<Output = usize> + Send>>;

/// The result of a shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShutdownReport {
    /// Connections that were open when the shutdown began.
    pub open: usize,
    /// Connections that were cut off in the middle of something.
    pub cut_off: usize,
}

impl Server {
    /// A server without listeners.
    pub fn new(options: ServerOptions) -> Self {
        let shutdown = Shutdown::default();
        let limits = options.limits;
        let budget = Budget::new(
            limits.connections,
            limits.octets_in_flight,
            options.octets_in_flight,
            shutdown.load_sender(),
        );
        let context = DriverContext {
            shutdown: shutdown.signal(),
            budget: budget.clone(),
            clock: options.clock,
            timeouts: options.timeouts,
        };
        Self {
            stop_within: options.stop_within,
            shutdown,
            limiter: Arc::new(ConnectionLimiter::new(limits, budget)),
            ids: Arc::new(SessionIds::beginning_at(context.clock.wall_micros())),
            context,
            listeners: Vec::new(),
            outgoing: Vec::new(),
        }
    }

    /// Creates a pool for [`ListenerSpec::pool`].
    pub fn pool(&self, limits: &PoolLimits) -> ConnectionPool {
        self.process_pool().part(limits, &self.shutdown)
    }

    /// The pool of all listeners that name none.
    fn process_pool(&self) -> ConnectionPool {
        ConnectionPool {
            limiter: Arc::clone(&self.limiter),
            context: self.context.clone(),
        }
    }

    /// Opens the sockets of a listener. Has to be called within a runtime.
    pub fn listen<R: Acceptor>(
        &mut self,
        mut spec: ListenerSpec,
        acceptor: &Arc<R>,
    ) -> Result<(), ListenError> {
        let listener_limiter = Arc::new(ListenerLimiter::new(
            spec.max_connections,
            spec.max_connections_per_minute,
        ));
        let headers = Arc::new(Semaphore::new(
            spec.max_connections.min(Semaphore::MAX_PERMITS),
        ));
        let pool = spec.pool.take().unwrap_or_else(|| self.process_pool());

        for (socket, is_inherited) in open(&mut spec)? {
            let address = address_of(&spec.name, &socket)?;
            let listener = Listener {
                name: spec.name.clone(),
                local: match &address {
                    ListenAddress::Address(address) => Some(*address),
                    ListenAddress::Socket(_) => None,
                },
                proxies: spec.proxies.clone(),
                headers: Arc::clone(&headers),
                is_inherited,
                acceptor: Arc::clone(acceptor),
                tls: spec.tls.clone(),
                observer: Arc::clone(&spec.observer),
                limiter: Arc::clone(&pool.limiter),
                own_limiter: Arc::clone(&listener_limiter),
                ids: Arc::clone(&self.ids),
                context: pool.context.clone(),
            };
            tracing::info!(
                event = event::LISTENER_READY,
                listener = spec.name.as_str(),
                server.address = %address
            );
            self.listeners.push(ListenerTask {
                name: spec.name.clone(),
                address,
                task: Box::pin(listener::accept_connections(socket, Arc::new(listener))),
            });
        }
        Ok(())
    }

    /// Opens connections to other servers. They share the clock, the budget and the shutdown of
    /// this server.
    pub fn connector(&self, tls: TlsClient) -> Connector {
        Connector::new(self.context.clone(), tls)
    }

    /// Opens the connections that are requested, once the server runs.
    pub fn connect<R: ConnectionRequests>(&mut self, connector: &Connector, requests: &Arc<R>) {
        let task = outgoing::open_requested(Arc::clone(requests), connector.clone());
        self.outgoing.push(Box::pin(task));
    }

    /// The addresses of the listener with this name, with the ports that the system chose.
    pub fn addresses(&self, listener: &str) -> Vec<SocketAddr> {
        let tasks = self.listeners.iter().filter(|task| task.name == listener);
        let addresses = tasks.filter_map(|task| match task.address {
            ListenAddress::Address(address) => Some(address),
            ListenAddress::Socket(_) => None,
        });
        addresses.collect()
    }

    /// Controls the shutdown of this server's sessions, for a caller that cannot let them finish
    /// for as long as [`ServerOptions::stop_within`].
    pub fn shutdown(&self) -> Shutdown {
        self.shutdown.clone()
    }

    /// Serves until `signal` is ready. Then it accepts and opens no more connections, sessions end
    /// at their next safe point, and after [`ServerOptions::stop_within`] the remaining ones are
    /// cut off.
    pub async fn run_until(self, signal: impl Future<Output = ()>) -> ShutdownReport {
        let listeners = self.listeners.into_iter().map(|listener| listener.task);
        let mut tasks: JoinSet<usize> = listeners.chain(self.outgoing).collect();
        signal.await;
        let clock = &self.context.clock;
        let deadline = clock.now().after(self.stop_within);
        let open = self.context.budget.open();
        tracing::info!(
            event = event::SERVICE_STOPPING,
            open,
            within = ?self.stop_within,
            "shutting down: no new connections, waiting for open sessions"
        );
        self.shutdown.advance_to(ShutdownStage::Finishing);
        let shutdown = &self.shutdown;
        let cut_off = async {
            let mut cut_off = 0_usize;
            while let Some(count) = tasks.join_next().await {
                cut_off = cut_off.saturating_add(count.unwrap_or(0));
            }
            cut_off
        };
        let mut cut_off = std::pin::pin!(cut_off);
        // Both branches are cancel safe: the first is awaited again, the second was a deadline.
        let cut_off = tokio::select! {
            cut_off = &mut cut_off => cut_off,
            () = clock.wait_until(deadline) => {
                shutdown.advance_to(ShutdownStage::Leaving);
                cut_off.await
            }
        };
        tracing::info!(
            event = event::SERVICE_STOPPING,
            cut_off,
            "all connections closed"
        );
        ShutdownReport { open, cut_off }
    }
}

/// Opens all sockets of a listener, each with whether it was inherited; or fails.
fn open(spec: &mut ListenerSpec) -> Result<Vec<(ListeningSocket, bool)>, ListenError> {
    let name = spec.name.as_str();
    let bound = spec.addresses.iter().filter_map(|&address| {
        let is_for_all = address.ip().is_unspecified() && spec.addresses.len() > 1;
        match listener::bind(name, address) {
            Ok(listener) => Some(Ok((ListeningSocket::Tcp(listener), false))),
            // The defaults name both families, and some machines have only one.
            Err(error @ ListenError::NoFamily { .. }) if is_for_all => {
                tracing::info!(
                    event = event::SERVICE_ADVICE,
                    "address skipped, failed to {error}"
                );
                None
            }
            Err(error) => Some(Err(error)),
        }
    });
    let socket = spec.socket.iter().map(|socket| {
        let (listener, file) = listener::bind_socket(name, socket)?;
        Ok((ListeningSocket::Unix(listener, Some(file)), false))
    });
    let taken = std::mem::take(&mut spec.inherited)
        .into_iter()
        .map(|socket| Ok((listener::take_over(name, socket)?, true)));
    bound.chain(socket).chain(taken).collect()
}

fn address_of(name: &str, socket: &ListeningSocket) -> Result<ListenAddress, ListenError> {
    socket.address().map_err(|source| ListenError::Inherited {
        name: name.to_owned(),
        source,
    })
}

/// Numbers the sessions. The numbers begin with the milliseconds of the start time, so that a
/// restart does not soon repeat those of the last run.
#[derive(Debug)]
pub(crate) struct SessionIds(AtomicU64);

impl SessionIds {
    fn beginning_at(wall_micros: u64) -> Self {
        Self(AtomicU64::new(wall_micros / 1000))
    }

    pub(crate) fn next(&self) -> SessionId {
        SessionId(self.0.fetch_add(1, Ordering::Relaxed) & u64::from(u32::MAX))
    }
}

/// Raises the process's own limit of open files to the maximum that it may set, and returns the
/// limit. Each connection needs one.
pub fn raise_open_files() -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: limit.maximum,
        maximum: limit.maximum,
    };
    let allowed = match setrlimit(Resource::Nofile, raised) {
        Ok(()) => limit.maximum,
        Err(_) => limit.current,
    };
    allowed.unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
