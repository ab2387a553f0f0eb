//! Checks the DNS for administrators: the MX, SPF, DKIM and DMARC records of a domain, the records
//! of the server itself, and the route to a recipient.
//!
//! Read first: [`DnsCheck::domain`] in `domain.rs`. `public_port.rs` has the optional records,
//! and `mta_sts.rs` the record of a domain's own policy.

mod domain;
mod mta_sts;
mod public_port;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use cassmail_dns::{LookupError, PRIVATE_VIEW, Resolver, is_private};
use cassmail_mail::{Address, Clock, TlsNeed};
use cassmail_smtp::client::TlsUse;
use cassmail_telemetry::chain;

pub use mta_sts::{MxHost, PolicyHosting};
pub use public_port::SrvPorts;

use crate::Outbound;
use crate::certificate_probe::CertificateProbe;
use crate::context::{OutboundContext, OutboundSetup};
use crate::enqueue::signing::MailSigner;
use crate::options::OutboundOptions;
use crate::route::host::Host;
use crate::route::router::{NoRoute, Route, Router};
use crate::route::tls_rule::RuleSource;

/// A record of the DNS, as it should be and as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DnsRecord {
    /// The record type, such as `TXT`.
    pub kind: &'static str,
    /// The name of the record; for reverse DNS, the address.
    pub name: String,
    /// The value to publish; none if only someone else knows it.
    pub value: Option<String>,
    /// Whether the record is in the DNS.
    pub state: RecordState,
    /// The values that the DNS has at this name.
    pub found: Vec<String>,
    /// What an administrator should know.
    pub note: Option<String>,
}

/// Whether a record is in the DNS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordState {
    /// The record is there, with this value or an equivalent one.
    Present,
    /// There is no such record.
    Missing,
    /// The record has another value.
    Different,
    /// The record is missing or different, but most mail arrives without it.
    Recommended,
    /// The record is there, but no longer needed.
    Obsolete,
    /// The DNS or the store does not answer, or the public address of this server is not known.
    Unknown,
}

/// Where mail for a recipient goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecipientRoute {
    /// To a mailbox of this server.
    Local,
    /// To the first of these servers that answers.
    Remote(Vec<RouteHost>),
    /// Nowhere, for this reason.
    None(String),
}

/// A host of a route.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteHost {
    /// The host name.
    pub name: String,
    /// The IP address and port.
    pub address: SocketAddr,
    /// When TLS is used: `always`, `if offered` or `never`.
    pub tls: &'static str,
    /// The policy that requires TLS: `DANE` or `MTA-STS`.
    pub policy: Option<&'static str>,
    /// The test of the client certificate, if the host gets one.
    pub probe: Option<CertificateProbe>,
}

/// Compares the DNS with what this server needs.
pub struct DnsCheck {
    router: Router,
    options: OutboundOptions,
    signer: Option<Arc<MailSigner>>,
    clock: Arc<dyn Clock>,
}

impl DnsRecord {
    fn new(kind: &'static str, name: &impl ToString, state: RecordState) -> Self {
        Self {
            kind,
            name: name.to_string(),
            value: None,
            state,
            found: Vec::new(),
            note: None,
        }
    }

    fn with_value(self, value: impl Into<String>) -> Self {
        let value = Some(value.into());
        Self { value, ..self }
    }

    fn with_found(self, found: Vec<String>) -> Self {
        Self { found, ..self }
    }

    fn with_note(self, note: &impl ToString) -> Self {
        let note = Some(note.to_string());
        Self { note, ..self }
    }

    /// Withdraws a verdict if one of the addresses of this server on which it rests is private.
    fn unless_private(self, own: &[IpAddr]) -> Self {
        if !own.iter().copied().any(is_private) {
            return self;
        }
        Self {
            state: RecordState::Unknown,
            ..self.with_note(&PRIVATE_VIEW)
        }
    }

    /// The record after a lookup that found nothing.
    fn not_found(kind: &'static str, name: &impl ToString, error: LookupError) -> Self {
        match error {
            LookupError::NoSuchDomain | LookupError::NoRecords => {
                Self::new(kind, name, RecordState::Missing)
            }
            LookupError::Failed(_) => Self::new(kind, name, RecordState::Unknown).with_note(&error),
            LookupError::NullMx | LookupError::NoAddress | LookupError::NotAllowed => {
                Self::new(kind, name, RecordState::Different).with_note(&error)
            }
        }
    }
}

impl DnsCheck {
    /// Creates the check. It shares the cached MTA-STS policies with `outbound`, if there is one.
    pub fn new(
        context: OutboundContext,
        setup: OutboundSetup,
        outbound: Option<&Outbound>,
    ) -> Self {
        let router = outbound.map(|outbound| outbound.router.clone());
        Self {
            router: router.unwrap_or_else(|| Router::new(&context, &setup)),
            options: setup.options,
            signer: context.signer,
            clock: context.clock,
        }
    }

    fn resolver(&self) -> &dyn Resolver {
        &*self.router.resolver
    }

    /// The smarthost that gets all mail to other servers, if there is one.
    pub fn smarthost(&self) -> Option<&str> {
        let smarthost = self.options.smarthost.as_ref();
        smarthost.map(|smarthost| smarthost.host.as_str())
    }

    /// The records of this server itself, by which other servers judge who connects: the address of
    /// its name, the names of its addresses, and the SPF record of its name. Empty with a
    /// smarthost, since only that connects to others.
    pub async fn server(&self) -> Vec<DnsRecord> {
        if self.options.smarthost.is_some() {
            return Vec::new();
        }
        let hostname = &self.options.hostname;
        let addresses = self.resolver().addresses(hostname).await.result;
        let own = match &addresses {
            Ok(found) => {
                let found = found.iter().map(ToString::to_string).collect();
                DnsRecord::new("A", hostname, RecordState::Present).with_found(found)
            }
            Err(error) => DnsRecord::not_found("A", hostname, *error),
        };
        let addresses = addresses.unwrap_or_default();
        let mut records = vec![own.unless_private(&addresses)];
        for address in self.sources(addresses.clone()) {
            records.push(self.reverse(address).await.unless_private(&[address]));
        }
        records.push(self.hostname_spf(addresses).await);
        records
    }

    /// The addresses from which this server sends. Without a setting, these are taken to be those
    /// of its name.
    fn sources(&self, of_hostname: Vec<IpAddr>) -> Vec<IpAddr> {
        if self.options.source_addresses.is_empty() {
            of_hostname
        } else {
            self.options.source_addresses.clone()
        }
    }

    async fn reverse(&self, address: IpAddr) -> DnsRecord {
        let hostname = &self.options.hostname;
        let record = match self.resolver().names(address).await.result {
            Ok(names) => {
                let state = if names.contains(hostname) {
                    RecordState::Present
                } else {
                    RecordState::Different
                };
                let found = names.iter().map(ToString::to_string).collect();
                DnsRecord::new("PTR", &address, state).with_found(found)
            }
            Err(error) => DnsRecord::not_found("PTR", &address, error),
        };
        let record = record.with_value(format!("{hostname}."));
        match record.state {
            RecordState::Missing | RecordState::Different => {
                record.with_note(&"only the operator of the network can set it")
            }
            _ => record,
        }
    }

    /// The route to a recipient, as the next message would take it.
    pub async fn route(&self, to: &Address) -> RecipientRoute {
        let host = |host: Host| RouteHost {
            probe: CertificateProbe::of(&host, &self.options),
            name: host.name,
            address: host.address,
            policy: match host.tls.source {
                RuleSource::Dane | RuleSource::MtaSts => Some(host.tls.source.as_str()),
                RuleSource::Configuration | RuleSource::Opportunistic => None,
            },
            tls: match host.tls.usage {
                TlsUse::Immediate | TlsUse::Required => "always",
                TlsUse::IfOffered => "if offered",
                TlsUse::Never => "never",
            },
        };
        let found = self.router.find(to, TlsNeed::Usual, &self.options, 0);
        match found.await {
            Ok(Route::Local) => RecipientRoute::Local,
            Ok(Route::Remote(route)) => {
                RecipientRoute::Remote(route.hosts.iter().cloned().map(host).collect())
            }
            Err(NoRoute::Refused(reply) | NoRoute::Distrusted { reply, .. }) => {
                RecipientRoute::None(reply.text().to_owned())
            }
            Err(NoRoute::Store(error)) => RecipientRoute::None(chain(&error).to_string()),
        }
    }
}
