//! Finds the MX hosts or the smarthost for a domain (RFC 5321 5).
//!
//! Each attempt looks the route up again: a domain that has been added to this server meanwhile
//! gets its mail here, and one that has moved gets it at its new servers.

use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use cassmail_directory::{Directory, Resolution};
use cassmail_dns::{LookupError, MailHost, Resolver};
use cassmail_mail::{Address, Domain, EnhancedStatus, RemoteReply, TlsNeed};
use cassmail_smtp::client::TlsUse;
use cassmail_store::StoreError;
use cassmail_wire::CertificateCheck;
use futures_util::future::join_all;

use super::host::{Host, HostKind, source_address};
use super::host_rules::{HostRules, need_key};
use super::mta_sts::StsPolicies;
use super::provider::provider_name;
use super::servers::{Servers, digest, provider_key};
use super::tls_rule::{Distrust, ServerTrust, TlsRule};
use crate::context::{OutboundContext, OutboundSetup};
use crate::options::{OutboundOptions, Smarthost, SmarthostTls};
use crate::smarthost_login::SmarthostLogin;

/// The port of MX hosts, and the ports for submission with implicit TLS (RFC 8314 3.3) and with
/// STARTTLS (RFC 6409 3.1).
const SMTP_PORT: u16 = 25;
const SUBMISSIONS_PORT: u16 = 465;
const SUBMISSION_PORT: u16 = 587;

/// Where the mail for a domain goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Route {
    /// The domain is served here.
    Local,
    /// The mail goes to other servers.
    Remote(RemoteRoute),
}

/// The servers for a domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RemoteRoute {
    /// The digests by which the scheduler knows the servers.
    pub(crate) servers: Servers,
    /// The name of the operator of the servers.
    pub(crate) provider: String,
    /// The hosts, in the order in which they are tried.
    pub(crate) hosts: Arc<[Host]>,
}

/// Why there is no server for a domain.
#[derive(Debug)]
pub(crate) enum NoRoute {
    /// The mail is bounced or deferred, as the status says.
    Refused(RemoteReply),
    /// Like `Refused`, because TLS policy forbids the MX hosts; `host` is the first of them.
    Distrusted {
        reply: RemoteReply,
        host: Domain,
        distrust: Distrust,
    },
    /// The store has failed to say whether the domain is served here.
    Store(StoreError),
}

impl From<StoreError> for NoRoute {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl NoRoute {
    fn because(class: u8, subject: u16, detail: u16, reason: &str) -> Self {
        let status = EnhancedStatus::new(class, subject, detail);
        Self::Refused(RemoteReply::missing(status, reason))
    }
}

/// Finds routes. Clones share the cached policies of other domains.
#[derive(Clone)]
pub(crate) struct Router {
    pub(crate) resolver: Arc<dyn Resolver>,
    pub(crate) policies: Arc<StsPolicies>,
    pub(crate) directory: Directory,
}

impl Router {
    pub(crate) fn new(context: &OutboundContext, setup: &OutboundSetup) -> Self {
        let policies = StsPolicies::new(
            context.store.clone(),
            setup.resolver.clone(),
            setup.web.clone(),
            context.clock.clone(),
        );
        Self {
            resolver: setup.resolver.clone(),
            policies: Arc::new(policies),
            directory: context.directory.clone(),
        }
    }

    /// Finds the hosts for a recipient of a message with this TLS need. `random` chooses between MX
    /// hosts of equal preference.
    pub(crate) async fn find(
        &self,
        to: &Address,
        need: TlsNeed,
        options: &OutboundOptions,
        random: u64,
    ) -> Result<Route, NoRoute> {
        let domain = to.domain();
        if domain.is_literal() {
            let reason = "mail to IP addresses is not supported, use the name of the domain";
            return Err(NoRoute::because(5, 1, 2, reason));
        }
        if self.is_local(to).await? {
            return Ok(Route::Local);
        }
        let mut route = match options.server_for(domain) {
            Some(server) => self.configured(server, need, random).await?,
            None => self.mail_hosts(domain, need, options, random).await?,
        };
        route.hosts = with_source(route.hosts, &options.source_addresses);
        if route.hosts.is_empty() {
            let reason = "the servers have no address of a family in outbound.source_addresses";
            return Err(NoRoute::because(4, 4, 4, reason));
        }
        Ok(Route::Remote(route))
    }

    /// The servers for a recipient now, to compare them with those of a connection; none if the
    /// domain is served here.
    pub(crate) async fn servers(
        &self,
        to: &Address,
        need: TlsNeed,
        options: &OutboundOptions,
        random: u64,
    ) -> Result<Option<Servers>, NoRoute> {
        if self.is_local(to).await? {
            return Ok(None);
        }
        let domain = to.domain();
        Ok(Some(match options.server_for(domain) {
            Some(server) => servers_of(server, need),
            None => {
                let route = self.mail_hosts(domain, need, options, random).await?;
                route.servers
            }
        }))
    }

    /// Whether the domain is served here. The directory has cached the answer when the message was
    /// accepted.
    async fn is_local(&self, to: &Address) -> Result<bool, NoRoute> {
        let found = self.directory.resolve(to).await?;
        Ok(found != Resolution::NotLocal)
    }

    async fn configured(
        &self,
        server: &Smarthost,
        need: TlsNeed,
        random: u64,
    ) -> Result<RemoteRoute, NoRoute> {
        let ports = ports(server).into_iter().map(|(port, usage)| {
            let rule = TlsRule::of(ServerTrust::Configured(usage), need);
            rule.map(|tls| (port, tls))
        });
        let ports: Result<Vec<_>, Distrust> = ports.collect();
        let ports =
            ports.map_err(|distrust| NoRoute::Refused(distrusted(&server.host, distrust, need)))?;
        let found = self.resolver.configured_host(&server.host, random).await;
        let addresses = found.result.map_err(|error| {
            let reason = format!("{}: {error}", server.host);
            NoRoute::because(4, 4, 4, &reason)
        })?;
        let kind = HostKind::Configured(Arc::new(server.clone()));
        let host = |address: IpAddr| {
            let (name, kind) = (&server.host, &kind);
            ports.iter().map(move |(port, tls)| Host {
                name: name.clone(),
                address: SocketAddr::new(address, *port),
                tls: tls.clone(),
                kind: kind.clone(),
            })
        };
        Ok(RemoteRoute {
            servers: servers_of(server, need),
            provider: server.host.clone(),
            hosts: addresses.into_iter().flat_map(host).collect(),
        })
    }

    async fn mail_hosts(
        &self,
        domain: &Domain,
        need: TlsNeed,
        options: &OutboundOptions,
        random: u64,
    ) -> Result<RemoteRoute, NoRoute> {
        let found = self.resolver.mail_hosts(domain, random).await.result;
        let found = found.map_err(|error| not_found(domain, error))?;
        let others = before_this_server(&found, options);
        if others.is_empty() {
            return Err(NoRoute::Refused(looped(domain)));
        }
        let rules = self.rules(domain, &found, need, options).await;
        let hosts = in_order(others, &rules);
        if hosts.is_empty() {
            if let Some((host, distrust)) = rules.distrust(others) {
                return Err(NoRoute::Distrusted {
                    reply: distrusted(domain, distrust, need),
                    host,
                    distrust,
                });
            }
            let reason = format!(
                "the mail servers of {domain} have no public address; an internal server needs an \
                 [[outbound.route]]"
            );
            return Err(NoRoute::because(5, 4, 4, &reason));
        }
        let provider = provider(others, &hosts);
        Ok(RemoteRoute {
            servers: Servers {
                provider: provider_key(&provider),
                hosts: digest("hosts", &rules.connection_keys()),
                is_smarthost: false,
            },
            provider,
            hosts: hosts.into(),
        })
    }
}

/// TLS rules.
impl Router {
    /// Finds the TLS rules of these hosts for a message with this need.
    async fn rules(
        &self,
        domain: &Domain,
        hosts: &[MailHost],
        need: TlsNeed,
        options: &OutboundOptions,
    ) -> HostRules {
        let trusts = match need {
            TlsNeed::Optional => vec![ServerTrust::Unknown; hosts.len()],
            TlsNeed::Usual | TlsNeed::Required => self.trusts(domain, hosts, options).await,
        };
        let rules = hosts.iter().zip(trusts);
        let rules = rules.map(|(host, trust)| (host.name.clone(), TlsRule::of(trust, need)));
        HostRules {
            rules: rules.collect(),
            need,
        }
    }

    /// What authenticates each of these hosts as a server of the domain. DANE takes precedence over
    /// MTA-STS (RFC 8461 2).
    async fn trusts(
        &self,
        domain: &Domain,
        hosts: &[MailHost],
        options: &OutboundOptions,
    ) -> Vec<ServerTrust> {
        let policy = async {
            if !options.mta_sts {
                return Err(None);
            }
            match self.policies.of(domain).await {
                Some(policy) => Ok(policy),
                None => Err(self.policies.fault(domain).await),
            }
        };
        let dane = hosts.iter().map(|host| async move {
            if options.dane {
                self.dane_trust(domain, &host.name).await
            } else {
                None
            }
        });
        let (policy, dane) = tokio::join!(policy, join_all(dane));
        let by_policy = |host: &MailHost| match &policy {
            Ok(policy) => policy.trust(&host.name),
            Err(Some(fault)) => ServerTrust::UnusablePolicy(*fault),
            Err(None) => ServerTrust::Unknown,
        };
        let trusts = hosts.iter().zip(dane);
        trusts
            .map(|(host, dane)| dane.unwrap_or_else(|| by_policy(host)))
            .collect()
    }

    /// What the TLSA records of a host say; none if DANE does not apply to it.
    async fn dane_trust(&self, domain: &Domain, host: &Domain) -> Option<ServerTrust> {
        let found = self.resolver.certificates(domain, host).await;
        match found.result {
            Ok(found) if found.records.is_empty() => {
                Some(ServerTrust::Dane(CertificateCheck::None))
            }
            Ok(found) => Some(ServerTrust::Dane(CertificateCheck::Records {
                records: found.records.into(),
                names: found.names.into(),
            })),
            Err(LookupError::Failed(failure)) => Some(ServerTrust::DnssecFailed(failure)),
            Err(_) => None,
        }
    }
}

/// The smarthost for a domain, without a DNS lookup; none if its MX hosts get the mail.
pub(crate) fn configured_servers(
    options: &OutboundOptions,
    domain: &Domain,
    need: TlsNeed,
) -> Option<Servers> {
    let server = options.server_for(domain);
    server.map(|server| servers_of(server, need))
}

fn servers_of(server: &Smarthost, need: TlsNeed) -> Servers {
    let login = server.login.as_ref().map_or("", SmarthostLogin::user);
    let port = server.port.unwrap_or_default().to_string();
    let dkim = if server.dkim { "" } else { "unsigned" };
    let certificate = server.client_certificate.as_ref();
    let certificate = certificate.map(|file| file.to_string_lossy());
    // Mail with another login or certificate, or without a signature, needs its own connection.
    let mut parts: Vec<&str> = vec![&server.host, &port, login, dkim, need_key(need)];
    parts.extend(certificate.as_deref());
    Servers {
        provider: provider_key(&server.host),
        hosts: digest("smarthost", &parts),
        is_smarthost: true,
    }
}

/// The result if no server for a domain can be trusted with a message.
fn distrusted(server: &impl Display, distrust: Distrust, need: TlsNeed) -> RemoteReply {
    let reason = format!("{server}: {distrust}");
    RemoteReply::missing(distrust.status(need), &reason)
}

/// The result if the best MX of a domain is this server: a mail loop.
pub(crate) fn looped(domain: &Domain) -> RemoteReply {
    let reason = format!(
        "mail for {domain} is routed back to this server, which does not serve {domain}; see \
         cassmail domain add"
    );
    RemoteReply::missing(EnhancedStatus::new(5, 4, 6), &reason)
}

fn ports(server: &Smarthost) -> Vec<(u16, TlsUse)> {
    match (server.tls, server.port) {
        (SmarthostTls::Off, port) => vec![(port.unwrap_or(SMTP_PORT), TlsUse::Never)],
        (SmarthostTls::Implicit, port) => {
            vec![(port.unwrap_or(SUBMISSIONS_PORT), TlsUse::Immediate)]
        }
        (SmarthostTls::Required, None) => vec![
            (SUBMISSIONS_PORT, TlsUse::Immediate),
            (SUBMISSION_PORT, TlsUse::Required),
        ],
        (SmarthostTls::Required, Some(SUBMISSIONS_PORT)) => {
            vec![(SUBMISSIONS_PORT, TlsUse::Immediate)]
        }
        (SmarthostTls::Required, Some(port)) => vec![(port, TlsUse::Required)],
    }
}

fn not_found(domain: &Domain, error: LookupError) -> NoRoute {
    let reason = format!("{domain}: {error}");
    match error {
        LookupError::NoSuchDomain => NoRoute::because(5, 1, 2, &reason),
        // RFC 7505 4.
        LookupError::NullMx => NoRoute::because(5, 1, 10, &reason),
        LookupError::NoRecords => NoRoute::because(5, 4, 4, &reason),
        // The domain wants mail, and its administrator can correct the records.
        LookupError::NoAddress | LookupError::NotAllowed => NoRoute::because(4, 4, 4, &reason),
        LookupError::Failed(_) => NoRoute::because(4, 4, 3, &reason),
    }
}

/// The MX hosts with a better preference than this server, if that is among them. The others would
/// send the mail back here (RFC 5321 5).
fn before_this_server<'a>(hosts: &'a [MailHost], options: &OutboundOptions) -> &'a [MailHost] {
    let own = &options.own_addresses;
    let is_this = |host: &&MailHost| {
        let mut addresses = host.addresses.iter().chain(&host.forbidden);
        host.name == options.hostname || addresses.any(|address| own.contains(address))
    };
    let own = hosts.iter().filter(is_this).map(|host| host.preference);
    match own.min() {
        None => hosts,
        Some(own) => {
            let better = hosts.partition_point(|host| host.preference < own);
            &hosts[..better]
        }
    }
}

/// The addresses of the MX hosts that may get the message, by preference. Among equal hosts, the
/// address families alternate: IPv4 is first, since many providers refuse mail from an IPv6 address
/// without reverse DNS.
fn in_order(hosts: &[MailHost], rules: &HostRules) -> Vec<Host> {
    let mut all = Vec::new();
    for equal in hosts.chunk_by(|one, other| one.preference == other.preference) {
        let trusted = equal
            .iter()
            .filter_map(|host| Some((host, rules.of(host)?)));
        let addresses = trusted.flat_map(|(host, tls)| {
            let host_at = move |address: &IpAddr| Host {
                name: host.name.to_string(),
                address: SocketAddr::new(*address, SMTP_PORT),
                tls: tls.clone(),
                kind: HostKind::MailHost,
            };
            host.addresses.iter().map(host_at)
        });
        let (ipv4, ipv6) = addresses.partition(|host: &Host| host.address.is_ipv4());
        all.extend(alternate(ipv4, ipv6));
    }
    all
}

fn alternate(first: Vec<Host>, second: Vec<Host>) -> Vec<Host> {
    let mut all = Vec::with_capacity(first.len() + second.len());
    let (mut first, mut second) = (first.into_iter(), second.into_iter());
    loop {
        let before = all.len();
        all.extend(first.next());
        all.extend(second.next());
        if all.len() == before {
            return all;
        }
    }
}

/// The hosts for whose family there is a source address.
fn with_source(hosts: Arc<[Host]>, sources: &[IpAddr]) -> Arc<[Host]> {
    if sources.is_empty() {
        return hosts;
    }
    let has_source = |host: &&Host| source_address(sources, host.address).is_some();
    hosts.iter().filter(has_source).cloned().collect()
}

/// The provider of those MX hosts that are `usable`.
fn provider(hosts: &[MailHost], usable: &[Host]) -> String {
    let hosts = hosts
        .iter()
        .map(|host| (host.preference, host.name.as_str()));
    let hosts = hosts.filter(|(_, name)| usable.iter().any(|one| one.name == *name));
    provider_name(&hosts.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests;
