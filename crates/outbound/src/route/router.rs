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
use cassmail_wire::{CertificateCheck, ServerIdentity};
use sha2::{Digest as _, Sha256};

use super::host_rules::{HostRules, need_key};
use super::mta_sts::StsPolicies;
use super::provider::provider_name;
use super::smarthost_login::SmarthostLogin;
use super::tls_rule::{Distrust, RuleSource, ServerTrust, TlsRule};
use crate::context::{OutboundContext, OutboundSetup};
use crate::options::{OutboundOptions, Smarthost, SmarthostTls, canonical};
use crate::queue::scheduler::Servers;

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
    /// It is unknown whether the domain is served here.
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

    /// The name for which the host needs TLS; none if TLS is optional.
    pub(crate) fn required_tls_name(&self) -> Option<&str> {
        self.tls.is_strict().then_some(&self.name)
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
        }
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
            let reason = format!("the mail servers of {domain} have no public address");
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
    // Mail with another login, or without a signature, needs a connection of its own.
    let parts: [&str; 5] = [&server.host, &port, login, dkim, need_key(need)];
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

/// The address to connect from; none leaves it to the system.
pub(crate) fn source_address(sources: &[IpAddr], to: SocketAddr) -> Option<IpAddr> {
    let is_same = |source: &&IpAddr| source.is_ipv4() == to.is_ipv4();
    sources.iter().find(is_same).copied()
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

/// Identifies a provider by its name.
pub(crate) fn provider_key(name: &str) -> u64 {
    digest("provider", &[name])
}

fn digest(kind: &str, parts: &[impl AsRef<str>]) -> u64 {
    let mut hash = Sha256::new();
    let parts = parts.iter().map(AsRef::as_ref);
    for part in std::iter::once(kind).chain(parts) {
        hash.update(part.as_bytes());
        hash.update([0]);
    }
    let hash = hash.finalize();
    let first = hash.iter().take(8);
    first.fold(0, |digest, &octet| (digest << 8) | u64::from(octet))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use cassmail_directory::{CacheTtl, DirectoryOptions, LocalPartCase};
    use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
    use cassmail_mail::ManualClock;
    use cassmail_store::{
        DomainEntry, MemoryStore, Records as _, Store, StoredStsPolicy, put_sts_policies,
    };

    use super::*;
    use crate::testing::ACCEPTED_AT;

    const TABLE: &str = "
        far.example        MX   20 backup.far.example
        far.example        MX   10 mx1.far.example
        mx1.far.example    A    11.0.0.1
        mx1.far.example    A    11.0.0.2
        mx1.far.example    AAAA 2a00::1
        backup.far.example A    11.0.1.1
        plain.example      A    11.0.2.1
        nomail.example     MX   0 .
        text.example       TXT  x
        dangling.example   MX   10 gone.example
        inside.example     MX   10 in.example
        in.example         A    10.0.0.1
        slow.example       FAIL timeout
        loop.example       MX   10 mx.here.example
        mx.here.example    A    11.0.9.9
        second.example     MX   10 mx1.far.example
        second.example     MX   20 alias.example
        second.example     MX   30 backup.far.example
        alias.example      A    11.0.9.9
        a.example          MX   10 a-example.mail.protection.large.example
        b.example          MX   10 b-example.mail.protection.large.example
        a-example.mail.protection.large.example A 11.0.3.1
        b-example.mail.protection.large.example A 11.0.3.2
        evil.example       MX   1 none.mail.protection.large.example
        evil.example       MX   10 plain.example
        smart.example      A    10.0.0.7
        signed.example     SIGNED yes
        signed.example     MX   10 mail.signed.example
        mail.signed.example         CNAME mx.signed.example
        mx.signed.example           A     11.0.4.1
        _25._tcp.mx.signed.example  TLSA  3 1 0 0a0b
    ";

    fn options() -> OutboundOptions {
        OutboundOptions {
            own_addresses: vec!["11.0.9.9".parse().unwrap()],
            ..OutboundOptions::new("mx.here.example".parse().unwrap())
        }
    }

    async fn find(domain: &str, options: &OutboundOptions) -> Result<Route, NoRoute> {
        find_under(None, domain, TlsNeed::Usual, options).await
    }

    /// The route of a domain whose MTA-STS policy is in the store.
    async fn find_under(
        policy: Option<&str>,
        domain: &str,
        need: TlsNeed,
        options: &OutboundOptions,
    ) -> Result<Route, NoRoute> {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let policy = policy.map(|text| StoredStsPolicy {
            domain: domain.parse().unwrap(),
            id: "1".to_owned(),
            text: format!("version: STSv1\nmax_age: 9999\n{text}"),
            fetched_at: ACCEPTED_AT,
            used_at: ACCEPTED_AT,
        });
        let policies: Vec<_> = policy.into_iter().collect();
        put_sts_policies(&*store, &policies).await.unwrap();
        let local = DomainEntry::new("here.example".parse().unwrap());
        store.put_record(&local).await.unwrap();
        let resolver =
            DnsResolver::from_table(TABLE, AllowedNetworks::default(), DnsLimits::default());
        let directory = DirectoryOptions {
            local_part_case: LocalPartCase::Insensitive,
            tag_separator: None,
            postmaster: None,
            cache_ttl: CacheTtl::NONE,
        };
        let (resolver, clock) = (
            Arc::new(resolver.unwrap()),
            Arc::new(ManualClock::starting_at(ACCEPTED_AT)),
        );
        let policies = StsPolicies::new(store.clone(), resolver.clone(), None, clock.clone());
        let router = Router {
            resolver,
            policies: Arc::new(policies),
            directory: Directory::new(store, clock, directory),
        };
        let to = format!("a@{domain}").parse().unwrap();
        router.find(&to, need, options, 7).await
    }

    async fn remote(domain: &str, options: &OutboundOptions) -> RemoteRoute {
        match find(domain, options).await {
            Ok(Route::Remote(route)) => route,
            other => panic!("{domain}: {other:?}"),
        }
    }

    fn addresses(hosts: &[Host]) -> Vec<String> {
        hosts.iter().map(|host| host.address.to_string()).collect()
    }

    #[tokio::test]
    async fn the_best_mail_host_is_first_and_families_alternate() {
        let route = remote("far.example", &options()).await;
        let found = addresses(&route.hosts);
        assert!(found[0].starts_with("11.0.0."), "{found:?}");
        assert_eq!(found[1], "[2a00::1]:25");
        assert!(found[2].starts_with("11.0.0."), "{found:?}");
        assert_eq!(found[3..], ["11.0.1.1:25"]);
    }

    #[tokio::test]
    async fn a_domain_without_mx_records_is_its_own_mail_host() {
        let route = remote("plain.example", &options()).await;
        assert_eq!(addresses(&route.hosts), ["11.0.2.1:25"]);
        assert_eq!(route.provider, "plain.example");
    }

    #[tokio::test]
    async fn a_local_domain_is_not_looked_up() {
        let mut options = options();
        assert_eq!(find("here.example", &options).await.unwrap(), Route::Local);
        options.smarthost = Some(smarthost());
        assert_eq!(find("here.example", &options).await.unwrap(), Route::Local);
    }

    #[tokio::test]
    async fn what_the_dns_says_for_good_is_not_tried_again() {
        for (domain, status) in [
            ("nowhere.example", "5.1.2"),
            ("nomail.example", "5.1.10"),
            ("text.example", "5.4.4"),
            ("inside.example", "5.4.4"),
            ("loop.example", "5.4.6"),
            ("[192.0.2.1]", "5.1.2"),
            ("dangling.example", "4.4.4"),
            ("slow.example", "4.4.3"),
        ] {
            match find(domain, &options()).await {
                Err(NoRoute::Refused(reply)) => {
                    let found = reply.status().unwrap().to_string();
                    assert_eq!(found, status, "{domain}: {reply}");
                }
                other => panic!("{domain}: {other:?}"),
            }
        }
    }

    /// RFC 7672 2.2.3.
    #[tokio::test]
    async fn a_server_is_told_the_name_that_has_its_records() {
        let route = remote("signed.example", &options()).await;
        assert_eq!(route.hosts[0].name, "mail.signed.example");
        assert_eq!(route.hosts[0].identity().name, "mx.signed.example");
    }

    /// RFC 5321 5.
    #[tokio::test]
    async fn hosts_that_are_not_better_than_this_server_are_left_out() {
        let route = remote("second.example", &options()).await;
        let names: BTreeSet<_> = route.hosts.iter().map(|host| &*host.name).collect();
        assert_eq!(names, BTreeSet::from(["mx1.far.example"]));
    }

    #[tokio::test]
    async fn customers_of_a_large_provider_count_together() {
        let [a, b] = [
            remote("a.example", &options()).await,
            remote("b.example", &options()).await,
        ];
        assert_eq!(a.provider, "mail.protection.large.example");
        assert_eq!(a.servers.provider, b.servers.provider);
        assert_ne!(a.servers.hosts, b.servers.hosts);
    }

    #[tokio::test]
    async fn a_domain_cannot_name_a_provider_that_gets_none_of_its_mail() {
        let route = remote("evil.example", &options()).await;
        assert_eq!(route.provider, "plain.example");
    }

    fn smarthost() -> Smarthost {
        Smarthost {
            host: "smart.example".to_owned(),
            port: None,
            tls: SmarthostTls::Required,
            login: None,
            dkim: true,
        }
    }

    #[tokio::test]
    async fn a_smarthost_may_be_inside_and_gets_everything_under_tls() {
        let mut options = options();
        options.smarthost = Some(smarthost());
        let route = remote("far.example", &options).await;
        assert_eq!(addresses(&route.hosts), ["10.0.0.7:465", "10.0.0.7:587"]);
        let tls: Vec<_> = route.hosts.iter().map(|host| host.tls.usage).collect();
        assert_eq!(tls, [TlsUse::Immediate, TlsUse::Required]);
        let check = route.hosts[0].identity().certificate;
        assert_eq!(check, CertificateCheck::Authorities);
        let other = remote("nowhere.example", &options).await;
        assert_eq!(other.servers, route.servers);
        let domain = "other.example".parse().unwrap();
        let configured = |need| configured_servers(&options, &domain, need);
        assert_eq!(configured(TlsNeed::Usual), Some(route.servers));
        assert_ne!(configured(TlsNeed::Required), Some(route.servers));
    }

    #[test]
    fn implicit_tls_begins_with_the_first_byte_at_every_port() {
        for (port, expected) in [(Some(2465), 2465), (None, 465)] {
            let server = Smarthost {
                port,
                tls: SmarthostTls::Implicit,
                ..smarthost()
            };
            assert_eq!(ports(&server), [(expected, TlsUse::Immediate)]);
        }
    }

    /// The names of the servers with the sources of their rules, or the status without one.
    async fn rules(policy: &str, need: TlsNeed, options: &OutboundOptions) -> Vec<String> {
        match find_under(Some(policy), "far.example", need, options).await {
            Ok(Route::Remote(route)) => {
                let rules = route.hosts.iter().map(|host| {
                    let source = host.tls.source.as_str();
                    format!("{} {source}", host.name)
                });
                rules.collect::<BTreeSet<_>>().into_iter().collect()
            }
            Err(NoRoute::Refused(reply) | NoRoute::Distrusted { reply, .. }) => {
                vec![reply.status().unwrap().to_string()]
            }
            other => panic!("{other:?}"),
        }
    }

    /// RFC 8461 4.1, RFC 8461 5.1.
    #[tokio::test]
    async fn an_enforced_policy_leaves_out_servers_that_it_does_not_list() {
        let mut options = options();
        let enforced = "mode: enforce\nmx: mx1.far.example\n";
        let usual = rules(enforced, TlsNeed::Usual, &options).await;
        assert_eq!(usual, ["mx1.far.example MTA-STS"]);
        let optional = rules(enforced, TlsNeed::Optional, &options).await;
        assert_eq!(optional, ["backup.far.example ", "mx1.far.example "]);
        let other = "mode: enforce\nmx: other.example\n";
        assert_eq!(rules(other, TlsNeed::Usual, &options).await, ["4.7.5"]);
        let testing = "mode: testing\nmx: other.example\n";
        assert_eq!(rules(testing, TlsNeed::Usual, &options).await, optional);
        options.mta_sts = false;
        assert_eq!(rules(other, TlsNeed::Usual, &options).await, optional);
    }

    /// RFC 8689 4.2.1.
    #[tokio::test]
    async fn a_message_that_requires_tls_goes_only_to_servers_that_are_verified() {
        let testing = "mode: testing\nmx: *.far.example\n";
        let mut options = options();
        let verified = rules(testing, TlsNeed::Required, &options).await;
        let expected = ["backup.far.example MTA-STS", "mx1.far.example MTA-STS"];
        assert_eq!(verified, expected);
        let none = "mode: none\n";
        assert_eq!(rules(none, TlsNeed::Required, &options).await, ["5.7.30"]);
        options.smarthost = Some(Smarthost {
            tls: SmarthostTls::Off,
            ..smarthost()
        });
        assert_eq!(
            rules(testing, TlsNeed::Required, &options).await,
            ["5.7.30"]
        );
    }

    #[tokio::test]
    async fn domains_with_other_policies_share_no_connection() {
        let options = options();
        let mut servers = BTreeSet::new();
        for (policy, need) in [
            ("mode: none\n", TlsNeed::Usual),
            ("mode: enforce\nmx: mx1.far.example\n", TlsNeed::Usual),
            ("mode: enforce\nmx: *.far.example\n", TlsNeed::Usual),
            ("mode: enforce\nmx: *.far.example\n", TlsNeed::Required),
        ] {
            match find_under(Some(policy), "far.example", need, &options).await {
                Ok(Route::Remote(route)) => assert!(servers.insert(route.servers.hosts)),
                other => panic!("{other:?}"),
            }
        }
    }

    #[tokio::test]
    async fn a_family_without_a_source_address_is_not_used() {
        let mut options = options();
        options.source_addresses = vec!["2a00::7".parse().unwrap()];
        let route = remote("far.example", &options).await;
        assert_eq!(addresses(&route.hosts), ["[2a00::1]:25"]);
        let from = source_address(&options.source_addresses, route.hosts[0].address);
        assert_eq!(from, Some(options.source_addresses[0]));
        assert!(matches!(
            find("plain.example", &options).await,
            Err(NoRoute::Refused(_))
        ));
    }
}
