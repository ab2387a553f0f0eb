//! Describes a connection to its session and its `Handler`.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use cassmail_mail::Moment;

use crate::outgoing::TlsFailure;

/// The ID of a connection in logs: unique until the next start, printed as eight hexadecimal
/// digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SessionId(pub u64);

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0)
    }
}

/// The peer of an accepted connection, and how it is connected.
#[derive(Debug, Clone)]
pub struct Peer {
    /// Its ID in logs.
    pub session: SessionId,
    /// Its address; an IPv4 peer of a dual-stack listener is shown as IPv4.
    pub address: SocketAddr,
    /// The network that it comes from.
    pub source: Source,
    /// The server's address.
    pub local: SocketAddr,
    /// The result of the TLS handshake, if the connection began with TLS (RFC 8314).
    pub tls: Option<TlsParameters>,
    /// When it was accepted.
    pub accepted_at: Moment,
}

/// The network of a peer; limits count all its addresses together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Source {
    /// The first address of the network; the prefix length is configured.
    pub network: IpAddr,
    /// Whether limits hold for it.
    pub standing: Standing,
}

impl Source {
    /// A single address for which limits hold.
    pub fn of(address: IpAddr) -> Self {
        Self {
            network: address,
            standing: Standing::Limited,
        }
    }

    /// This network without limits, for a peer that was admitted by other rules.
    #[must_use]
    pub fn exempted(self) -> Self {
        Self {
            standing: Standing::Exempt,
            ..self
        }
    }

    /// Whether no limit per source or account holds for it.
    pub fn is_exempt(&self) -> bool {
        self.standing == Standing::Exempt
    }
}

/// Whether limits hold for a network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Standing {
    /// They hold.
    Limited,
    /// They do not: the configuration exempts the network.
    Exempt,
}

/// The version of TLS in use; older ones are refused (RFC 8996).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TlsVersion {
    /// TLS 1.2 (RFC 5246).
    Tls12,
    /// TLS 1.3 (RFC 8446).
    Tls13,
}

impl fmt::Display for TlsVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tls12 => "TLSv1.2",
            Self::Tls13 => "TLSv1.3",
        })
    }
}

/// What a TLS handshake agreed on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsParameters {
    /// The version.
    pub version: TlsVersion,
    /// The cipher suite's name in the registry, such as `TLS_AES_256_GCM_SHA384`.
    pub cipher: &'static str,
    /// The server name that the client asked for (RFC 6066 3).
    pub server_name: Option<String>,
    /// The channel bindings for logins.
    pub bindings: ChannelBindings,
    /// What is wrong with the certificate of the server, if it was only observed
    /// ([`CertificateCheck::Observed`](crate::CertificateCheck::Observed)).
    pub flaw: Option<(TlsFailure, String)>,
    /// Whether this side has a client certificate, and the server has asked for it.
    pub is_certificate_requested: bool,
}

/// Values that both ends of a TLS connection know and an attacker in the middle cannot have: a
/// login that is bound to them is worthless on another connection (RFC 5056). Debug output hides
/// them.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct ChannelBindings {
    /// `tls-exporter` (RFC 9266).
    pub exporter: Option<[u8; 32]>,
    /// `tls-server-end-point` (RFC 5929 4): the hash of the server's certificate.
    pub server_end_point: Option<Box<[u8]>>,
}

impl ChannelBindings {
    /// Whether there is nothing to bind to.
    pub fn is_empty(&self) -> bool {
        self.exporter.is_none() && self.server_end_point.is_none()
    }

    /// The binding with this name in the registry of IANA.
    pub fn named(&self, name: &str) -> Option<&[u8]> {
        match name {
            "tls-exporter" => self.exporter.as_ref().map(<[u8; 32]>::as_slice),
            "tls-server-end-point" => self.server_end_point.as_deref(),
            _ => None,
        }
    }
}

impl fmt::Debug for ChannelBindings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ChannelBindings(...)")
    }
}
