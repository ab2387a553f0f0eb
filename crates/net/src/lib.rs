//! Network layer: listeners, connections to other servers, TLS, the session driver, clock,
//! connection limits, shutdown.
//!
//! A [`Server`] has listeners. For each connection, the listener's `Acceptor` (of `cassmail-wire`)
//! creates a session and its handler. [`drive()`] passes bytes, questions and deadlines between
//! peer, session and handler; it is the only loop of its kind. A [`Connector`] opens connections to
//! other servers, on their own or for `ConnectionRequests`, and drives them by the same loop. A
//! [`WebClient`] fetches files. Time comes from one [`ProcessClock`], which tests control.
//!
//! Refused and failed connections are logged and reported to an [`Observer`], one for each
//! listener. The handler logs the summary of a session.
//!
//! Not in this crate, on purpose: mail. It knows no protocol, no account and no store, and catches
//! no signal of the operating system: [`Server::run_until`] takes a future.
//!
//! Read first: [`Server`], [`ListenerSpec`], [`Connector`], [`drive()`].

#![cfg_attr(
    not(test),
    deny(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::panic,
        clippy::indexing_slicing
    )
)]

mod budget;
mod buffer_files;
mod clock;
mod drive;
mod eviction;
mod https;
mod inherited;
mod limits;
mod link;
mod listener;
mod observer;
mod outgoing;
mod pool;
pub mod proxy;
mod server;
mod shutdown;
mod source_gate;
mod stream;
mod supervisor;
mod tls;
#[cfg(test)]
mod toy;

pub use budget::Budget;
pub use buffer_files::BufferFolder;
pub use clock::ProcessClock;
pub use drive::{ConnectionOutcome, DriverContext, Side, Timeouts, drive};
pub use https::{HttpClient, WebClient};
pub use inherited::{InheritError, Inherited, InheritedSocket};
pub use limits::Limits;
pub use link::Traffic;
pub use listener::{
    ListenAddress, ListenError, ListenerSpec, PortOwner, PortUse, TlsUse, UnixSocket, bind,
};
pub use observer::{Event, NoObserver, Observer};
pub use outgoing::Connector;
pub use pool::{ConnectionPool, PoolLimits};
pub use server::{Server, ServerOptions, ShutdownReport, raise_open_files};
pub use shutdown::{Shutdown, ShutdownSignal, ShutdownStage};
pub use source_gate::SourceGate;
pub use tls::{
    Authorities, CertificateFiles, CertificateSummary, Certificates, ClientAuthorities,
    ClientCertificate, Expiry, IssuedCertificate, IssuedError, RevocationList, TlsClient, TlsError,
    TlsService, has_system_authorities, tls_failure,
};
