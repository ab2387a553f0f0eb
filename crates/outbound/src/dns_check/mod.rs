//! Compares the DNS with what mail of this server needs, for administrators: the records of a
//! domain, those of the server itself, and the way to a recipient.

mod domain;
mod spf;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use cassmail_dns::{LookupError, Resolver};
use cassmail_mail::{Address, Clock, TlsNeed};
use cassmail_smtp::client::TlsUse;
use cassmail_telemetry::chain;

use crate::Outbound;
use crate::context::{OutboundContext, OutboundSetup};
use crate::enqueue::signing::MailSigner;
use crate::options::OutboundOptions;
use crate::route::router::{NoRoute, Route, Router};
use crate::route::tls_rule::RuleSource;

/// A record of the DNS, as it should be and as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DnsRecord {
    /// Its type, such as `TXT`.
    pub kind: &'static str,
    /// Its name; for reverse DNS, the address.
    pub name: String,
    /// What to publish. None if only others know.
    pub value: Option<String>,
    /// Whether it is there.
    pub state: RecordState,
    /// What is there instead, or beside it.
    pub found: Vec<String>,
    /// What an administrator should know.
    pub note: Option<String>,
}

/// Whether a record is in the DNS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordState {
    /// It is, in these or in other words.
    Present,
    /// There is none.
    Missing,
    /// There is another one.
    Different,
    /// There is none or another one, but most mail arrives without it.
    Recommended,
    /// It is, but it is no longer needed.
    Obsolete,
    /// The DNS or the store does not answer.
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

/// A server on the way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteHost {
    /// Its name.
    pub name: String,
    /// Its address and port.
    pub address: SocketAddr,
    /// When TLS is used: `always`, `if offered` or `never`.
    pub tls: &'static str,
    /// What the domain has published to require that: `DANE` or `MTA-STS`.
    pub policy: Option<&'static str>,
}

/// Looks up what administrators ask for.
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

    /// The record after a look-up that found nothing.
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
    /// If there is an `outbound`, both share the MTA-STS policies of other domains.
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

    /// The server that gets all mail to other servers, if there is one.
    pub fn smarthost(&self) -> Option<&str> {
        let smarthost = self.options.smarthost.as_ref();
        smarthost.map(|smarthost| smarthost.host.as_str())
    }

    /// The records of this server itself, by which other servers judge who connects: the address of
    /// its name, the names of its addresses, and the SPF record of its name. None with a smarthost:
    /// then only that one matters.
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
        let mut records = vec![own];
        let addresses = addresses.unwrap_or_default();
        for address in self.sources(addresses.clone()) {
            records.push(self.reverse(address).await);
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

    /// The way to a recipient, as the next message would take it.
    pub async fn route(&self, to: &Address) -> RecipientRoute {
        let host = |host: crate::route::router::Host| RouteHost {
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
