//! The interface for connections that cassmail opens itself.

use std::future::Future;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use cassmail_mail::TlsaRecord;

use crate::handler::Handler;
use crate::session::{CloseReason, ProtocolSession};

/// Says which connections to open, and learns how they ended. The counterpart of
/// [`Acceptor`](crate::Acceptor).
pub trait ConnectionRequests: Send + Sync + 'static {
    /// The protocol's session, on the side of the client.
    type Session: ProtocolSession<Question: Send, Answer: Send, Note: Send> + Send;
    /// Answers the session's questions.
    type Handler: Handler<Session = Self::Session>;

    /// Waits for the next connection to open; none when there will be no more. *Cancel*: harmless.
    fn next(
        &self,
    ) -> impl Future<Output = Option<ConnectionRequest<Self::Session, Self::Handler>>> + Send;

    /// Takes back the session and its handler, once for each request: the connection has ended, or
    /// could not be opened. If a handler panics or does not answer by the end of a shutdown, both
    /// are as they were at that moment. *Cancel*: only when the process ends.
    fn ended(
        &self,
        session: Self::Session,
        handler: Self::Handler,
        end: ConnectionEnd,
    ) -> impl Future<Output = ()> + Send;
}

/// A connection to open.
#[derive(Debug)]
pub struct ConnectionRequest<S, H> {
    /// Where to connect.
    pub to: SocketAddr,
    /// The address to connect from; none leaves it to the system.
    pub from: Option<IpAddr>,
    /// What TLS has to prove, if the session asks for it.
    pub tls: ServerIdentity,
    /// The session.
    pub session: S,
    /// Answers its questions.
    pub handler: H,
}

/// The name and the certificate that a server has to show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerIdentity {
    /// The name of the server in ASCII, which it is also told (SNI, RFC 6066 3).
    pub name: String,
    /// How its certificate is verified.
    pub certificate: CertificateCheck,
    /// The file of the client certificate that it gets after that, if it asks for one.
    pub client_certificate: Option<PathBuf>,
}

/// How a server's certificate is verified.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum CertificateCheck {
    /// Any certificate will do. This protects from those who only listen, as much as servers that
    /// receive mail from everywhere allow (RFC 7435 3).
    None,
    /// Any certificate will do, but the session learns what is wrong with it
    /// ([`TlsParameters::flaw`](crate::TlsParameters::flaw)): the domain of the server tries out a
    /// policy.
    Observed,
    /// An authority has to confirm the name.
    Authorities,
    /// One of these records has to describe the certificate, or the authority that has issued it
    /// (DANE, RFC 7672 3).
    Records {
        /// The records, at least one.
        records: Arc<[TlsaRecord]>,
        /// An authority has to confirm one of these names, in ASCII.
        names: Arc<[String]>,
    },
}

/// Why a connection ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConnectionEnd {
    /// The connection could not be opened, as the text says.
    NotConnected(ConnectFailure, String),
    /// TLS did not begin, as the text says.
    TlsFailed(TlsFailure, String),
    /// The connection was open. The text says more, if there is more to say.
    /// [`CloseReason::Stopped`] is also the reason if the shutdown came before the connection was
    /// open: nothing is known about the server then.
    Closed(CloseReason, Option<String>),
}

/// Why there is no TLS with a server, or none that can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TlsFailure {
    /// The certificate is for other names, or another one than was published.
    OtherCertificate,
    /// The certificate has expired.
    Expired,
    /// Something else is wrong with the certificate: mostly, no known authority has issued it.
    Untrusted,
    /// The handshake failed before there was a certificate, or after it.
    Handshake,
    /// The client certificate has expired, or the server has not accepted it.
    ClientCertificate,
}

/// Why a connection could not be opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ConnectFailure {
    /// The host refused it: nothing listens at this port, or a firewall rejects it.
    Refused,
    /// Nothing answered in time. Many networks block port 25 like this.
    TimedOut,
    /// There is no route to the host. Without IPv6, this is so for all IPv6 addresses.
    NoRoute,
    /// This machine cannot open it. The host is not the cause.
    Local,
}
