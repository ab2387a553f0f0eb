//! Listeners: opening their sockets and accepting connections.

mod accept;
mod bind;
mod listening_socket;
mod port_owner;
mod socket;

use std::net::SocketAddr;
use std::sync::Arc;

pub(crate) use accept::{Listener, accept_connections};
pub(crate) use bind::take_over;
pub use bind::{ListenAddress, ListenError, bind};
pub(crate) use listening_socket::ListeningSocket;
pub use port_owner::{PortOwner, PortUse};
pub use socket::UnixSocket;
pub(crate) use socket::bind as bind_socket;

use cassmail_mail::Network;

use crate::inherited::InheritedSocket;
use crate::observer::{NoObserver, Observer};
use crate::pool::ConnectionPool;
use crate::tls::TlsService;

/// Length of the queue in which the system holds connections until they are accepted.
const BACKLOG: i32 = 1024;

/// A listener: one or several addresses with one protocol and one set of limits.
pub struct ListenerSpec {
    /// Its name in the configuration, logs and metrics.
    pub name: String,
    /// The addresses. An IPv6 address does not include IPv4: name both.
    pub addresses: Vec<SocketAddr>,
    /// A Unix socket on which it listens as well.
    pub socket: Option<UnixSocket>,
    /// Sockets that systemd opened for it.
    pub inherited: Vec<InheritedSocket>,
    /// Networks of proxies, whose connections begin with a PROXY header that names the client. A
    /// connection from there without a header is refused; elsewhere a header is not accepted.
    pub proxies: Vec<Network>,
    /// Whether TLS is used, and from when on.
    pub tls: TlsUse,
    /// Open connections at most.
    pub max_connections: usize,
    /// New connections per minute at most.
    pub max_connections_per_minute: u32,
    /// The pool that limits its connections; none for the limits of the process.
    pub pool: Option<ConnectionPool>,
    /// Counts what happens at it.
    pub observer: Arc<dyn Observer>,
}

impl ListenerSpec {
    /// A listener without TLS, without limits of its own and without metrics.
    pub fn new(name: &str, addresses: &[SocketAddr]) -> Self {
        Self {
            name: name.to_owned(),
            addresses: addresses.to_owned(),
            socket: None,
            inherited: Vec::new(),
            proxies: Vec::new(),
            tls: TlsUse::Never,
            max_connections: usize::MAX,
            max_connections_per_minute: u32::MAX,
            pool: None,
            observer: Arc::new(NoObserver),
        }
    }
}

/// When TLS begins.
#[derive(Clone)]
pub enum TlsUse {
    /// Never.
    Never,
    /// When the session asks for it (RFC 3207, RFC 2595).
    OnRequest(TlsService),
    /// From the first octet (RFC 8314 3.1, 3.2, 3.3).
    FromTheStart(TlsService),
}
