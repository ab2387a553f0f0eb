//! One address of an MX host or a smarthost, with the TLS that it needs.

use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use cassmail_smtp::client::TlsUse;
use cassmail_wire::{CertificateCheck, ServerIdentity};

use super::tls_rule::{RuleSource, TlsRule};
use crate::options::{Smarthost, canonical};

/// One address of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) address: SocketAddr,
    pub(crate) tls: TlsRule,
    pub(crate) kind: HostKind,
}

/// How a server was found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum HostKind {
    /// An MX host from the DNS.
    MailHost,
    /// A smarthost from the configuration.
    Configured(Arc<Smarthost>),
    /// This server itself.
    Local,
}

impl Host {
    /// This server, as it delivers to itself.
    pub(crate) fn local(address: SocketAddr) -> Self {
        Self {
            name: "localhost".to_owned(),
            address,
            tls: TlsRule {
                usage: TlsUse::Never,
                certificate: CertificateCheck::None,
                source: RuleSource::Configuration,
                unenforced_policy: None,
            },
            kind: HostKind::Local,
        }
    }

    /// The name and address of the host, for logs and DSNs.
    pub(crate) fn label(&self) -> String {
        format!("{} [{}]", self.name, self.address.ip())
    }

    /// Whether `other` is an address of the same host in the other family.
    pub(crate) fn is_other_family_of(&self, other: &Self) -> bool {
        self.name == other.name && self.address.is_ipv4() != other.address.is_ipv4()
    }

    /// The name for which the host needs TLS; none if TLS is optional. It includes the client
    /// certificate, so that a refused one does not pause other routes to the same host.
    pub(crate) fn required_tls_name(&self) -> Option<Cow<'_, str>> {
        self.tls
            .is_strict()
            .then(|| match self.client_certificate() {
                Some(file) => format!("{} {}", self.name, file.display()).into(),
                None => self.name.as_str().into(),
            })
    }

    /// The file of the client certificate; only a smarthost can have one.
    pub(crate) fn client_certificate(&self) -> Option<&PathBuf> {
        match &self.kind {
            HostKind::Configured(server) => server.client_certificate.as_ref(),
            HostKind::MailHost | HostKind::Local => None,
        }
    }

    /// The name for SNI, and how the certificate is checked. A server with several certificates
    /// chooses by that name, so it has to be the name with the TLSA records (RFC 7672 2.2.3).
    pub(crate) fn identity(&self) -> ServerIdentity {
        let certificate = self.tls.certificate.clone();
        let published = match &certificate {
            CertificateCheck::Records { names, .. } => names.first().cloned(),
            _ => None,
        };
        ServerIdentity {
            name: published.unwrap_or_else(|| canonical(&self.name)),
            certificate,
            client_certificate: self.client_certificate().cloned(),
        }
    }
}

/// The address to connect from; none leaves it to the system.
pub(crate) fn source_address(sources: &[IpAddr], to: SocketAddr) -> Option<IpAddr> {
    let is_same = |source: &&IpAddr| source.is_ipv4() == to.is_ipv4();
    sources.iter().find(is_same).copied()
}
