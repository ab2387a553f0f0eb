//! What records mean for mail, whatever source they come from.

use std::net::SocketAddr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use cassmail_mail::Domain;
use futures_util::future::{BoxFuture, join_all};
use tokio::time::timeout;

use crate::allowed_networks::AllowedNetworks;
use crate::answer::{DnsAnswer, DnsFailure, LookupError, MAX_TTL, ProofError};
use crate::hosts_file::addresses_in;
use crate::mail_hosts::{FoundHosts, address_as_host, exchanges};
use crate::name_servers::NameServers;
use crate::record::{
    AliasPath, QueryMode, RecordData, RecordKind, ServerAnswer, dns_name, reverse_name,
};
use crate::resolver::{
    DnsLookup, HostCertificates, MailHost, ProofCheck, RecordSet, RecordSource, Resolver,
};
use crate::shuffle::shuffle;
use crate::table::{DnsTable, TableError};

/// Limits of look-ups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DnsLimits {
    /// At most this many mail hosts of a domain are looked up.
    pub hosts: usize,
    /// At most this many addresses of a host are used, of each family.
    pub addresses: usize,
    /// When a name server has not answered after this time, the next one is asked, too.
    pub next_server_delay: Duration,
    /// When a later name server has no such record, earlier ones can still answer until this time
    /// after the question. It has to be shorter than the time for a question.
    pub denial_delay: Duration,
    /// A look-up ends after this time; a single question to the name servers after a third of it.
    pub timeout: Duration,
}

impl Default for DnsLimits {
    fn default() -> Self {
        Self {
            hosts: 20,
            addresses: 8,
            next_server_delay: Duration::from_secs(1),
            denial_delay: Duration::from_secs(4),
            timeout: Duration::from_secs(15),
        }
    }
}

impl DnsLimits {
    /// The time for one question, with all aliases of its name.
    pub(crate) fn for_question(&self) -> Duration {
        self.timeout.checked_div(3).unwrap_or_default()
    }
}

/// The [`Resolver`] of cassmail.
#[derive(Debug)]
pub struct DnsResolver {
    source: Source,
    allowed: AllowedNetworks,
    limits: DnsLimits,
}

/// The end of a search along aliases.
#[derive(Debug)]
pub(crate) struct SearchResult {
    pub(crate) answer: DnsAnswer<Vec<RecordData>>,
    /// The name behind all aliases.
    pub(crate) name: String,
    /// Whether the records and all aliases on the way are proved.
    pub(crate) is_proved: bool,
}

#[derive(Debug)]
enum Source {
    Table(DnsTable),
    Servers(Box<NameServers>),
}

impl DnsResolver {
    /// Asks these name servers; if there are none, those of `/etc/resolv.conf`, in their order.
    pub fn new(servers: Vec<SocketAddr>, allowed: AllowedNetworks, limits: DnsLimits) -> Self {
        Self::of_servers(NameServers::new(servers, &limits), allowed, limits)
    }

    pub(crate) fn of_servers(
        servers: NameServers,
        allowed: AllowedNetworks,
        limits: DnsLimits,
    ) -> Self {
        Self {
            source: Source::Servers(Box::new(servers)),
            allowed,
            limits,
        }
    }

    /// Answers from a table, for tests. A line is a name, a kind and a value, as in a zone file:
    ///
    /// ```text
    /// example.org     MX    10 mx.example.org
    /// mx.example.org  A     192.0.2.1
    /// nomail.example  MX    0 .
    /// 192.0.2.1       PTR   mx.example.org
    /// slow.example    FAIL  timeout
    /// ```
    ///
    /// Kinds are A, AAAA, CNAME, MX, PTR, SRV, TXT, TLSA and FAIL; failures are timeout,
    /// unreachable, servfail and refused. `far.example SIGNED yes` proves all records of a name and
    /// below it. Other names do not exist. A line that begins with `#` is a comment.
    pub fn from_table(
        table: &str,
        allowed: AllowedNetworks,
        limits: DnsLimits,
    ) -> Result<Self, TableError> {
        Ok(Self {
            source: Source::Table(table.parse()?),
            allowed,
            limits,
        })
    }

    /// Asks for the records of a name, and of the names for which it is an alias.
    async fn cached(&self, name: String, kind: RecordKind) -> DnsAnswer<Vec<RecordData>> {
        self.search(name, kind, QueryMode::Cached).await.answer
    }

    /// Asks for the records of a name, following aliases; also returns how the answer was found.
    pub(crate) async fn search(
        &self,
        name: String,
        kind: RecordKind,
        mode: QueryMode,
    ) -> SearchResult {
        let mut path = AliasPath::new(name);
        let search = async {
            loop {
                match self.source.ask(&path.name, kind, mode).await {
                    Ok(answer) => {
                        if let Some(result) = path.follow(&answer, kind) {
                            return DnsAnswer::new(result, path.keep);
                        }
                    }
                    Err(failure) => return DnsAnswer::failed(failure),
                }
            }
        };
        let answer = timeout(self.limits.for_question(), search).await;
        let answer = answer.unwrap_or_else(|_| DnsAnswer::failed(DnsFailure::Timeout));
        SearchResult {
            is_proved: path.is_proved && answer.result.is_ok(),
            name: path.name,
            answer,
        }
    }

    /// Whether answers can be proved at all.
    pub(crate) async fn check_proofs(&self) -> Result<(), ProofError> {
        let check = self.source.check_proofs();
        let checked = timeout(self.limits.for_question(), check).await;
        checked.unwrap_or(Err(ProofError::Failed(DnsFailure::Timeout)))
    }

    /// Whether proofs count now for a host. Someone who stops the questions for the root must not
    /// make mail less protected. So after a failed check, the last one counts, or else a proved
    /// answer about the host: a check fails only with name servers on this machine.
    pub(crate) async fn can_prove(&self, host: &str) -> bool {
        match self.check_proofs().await {
            Err(ProofError::Failed(_)) => self.source.could_prove() || self.is_signed(host).await,
            checked => checked.is_ok(),
        }
    }

    /// The addresses of a name in the DNS, in random order, IPv4 first.
    async fn in_dns(&self, name: &Domain, random: u64) -> DnsAnswer<Vec<IpAddr>> {
        let Some(name) = dns_name(name) else {
            return DnsAnswer::new(Err(LookupError::NoSuchDomain), MAX_TTL);
        };
        let (ipv4, ipv6) = tokio::join!(
            self.cached(name.clone(), RecordKind::Ipv4),
            self.cached(name, RecordKind::Ipv6),
        );
        let keep = ipv4.keep.min(ipv6.keep);
        let addresses = |mut records: Vec<RecordData>| {
            // Not in step with the order of hosts.
            shuffle(&mut records, !random);
            let addresses = records.into_iter().filter_map(|record| match record {
                RecordData::Address(address) => Some(address),
                _ => None,
            });
            addresses.take(self.limits.addresses).collect()
        };
        let result = match (ipv4.result.map(addresses), ipv6.result.map(addresses)) {
            (Ok(ipv4), Ok(ipv6)) => Ok([ipv4, ipv6].concat()),
            (Ok(addresses), Err(_)) | (Err(_), Ok(addresses)) => Ok(addresses),
            // An answer about one family does not say that the other is missing, too.
            (Err(error @ LookupError::Failed(_)), _) | (_, Err(error)) => Err(error),
        };
        DnsAnswer::new(result, keep)
    }

    async fn find_mail_hosts(&self, domain: &Domain, random: u64) -> DnsAnswer<Vec<MailHost>> {
        let Some(name) = dns_name(domain) else {
            return DnsAnswer::new(Err(LookupError::NoSuchDomain), MAX_TTL);
        };
        let records = self.cached(name, RecordKind::MailHost).await;
        let (exchanges, nothing) = match records.result {
            Ok(records) => (
                exchanges(records, self.limits.hosts),
                LookupError::NoAddress,
            ),
            // Without MX records, the domain is its own mail host.
            Err(error @ LookupError::NoRecords) => (Ok(vec![(0, domain.clone())]), error),
            Err(error) => (Err(error), error),
        };
        let exchanges = match exchanges {
            Ok(exchanges) => exchanges,
            Err(error) => return DnsAnswer::new(Err(error), records.keep),
        };

        // All at once, so that a host whose name servers are silent hides no other.
        let addresses = exchanges.iter().map(|(_, name)| async move {
            match address_as_host(name).filter(|_| name != domain) {
                Some(address) => DnsAnswer::new(Ok(vec![address]), MAX_TTL),
                None => self.in_dns(name, random).await,
            }
        });
        let addresses = join_all(addresses).await;
        let mut found = FoundHosts::new(records.keep);
        for (host, addresses) in exchanges.into_iter().zip(addresses) {
            found.add(host, addresses, &self.allowed);
        }
        found.finish(random, nothing)
    }

    /// The addresses of a name that the search list may complete, in the order of the system: a
    /// name with a dot is tried as it is first, one without last. Of several errors, the first
    /// temporary one is returned.
    async fn in_search_list(&self, name: Domain, random: u64) -> DnsAnswer<Vec<IpAddr>> {
        let list = self.source.search_list().into_iter();
        let completed = list.filter_map(|domain| format!("{name}.{domain}").parse().ok());
        let mut names: Vec<Domain> = completed.collect();
        let has_dot = name.as_str().contains('.');
        names.insert(if has_dot { 0 } else { names.len() }, name);
        let mut missing = DnsAnswer::new(Err(LookupError::NoSuchDomain), MAX_TTL);
        for name in names {
            let found = self.in_dns(&name, random).await;
            match (&found.result, &missing.result) {
                (Ok(_) | Err(LookupError::Failed(DnsFailure::Timeout)), _) => return found,
                (_, Err(LookupError::Failed(_))) => {}
                _ => missing = found,
            }
        }
        missing
    }

    async fn find_configured_host(&self, host: &str, random: u64) -> DnsAnswer<Vec<IpAddr>> {
        let is_absolute = host.ends_with('.');
        let host = host.trim_end_matches('.');
        let found = if let Some(address) = address_literal(host) {
            DnsAnswer::new(Ok(vec![address]), MAX_TTL)
        } else if let Some(known) = self.known_host(host) {
            // The file may change, and reading it again costs little.
            DnsAnswer::new(Ok(known), Duration::ZERO)
        } else if let Ok(name) = host.parse() {
            if is_absolute {
                self.in_dns(&name, random).await
            } else {
                let search = timeout(self.limits.timeout, self.in_search_list(name, random)).await;
                search.unwrap_or_else(|_| DnsAnswer::failed(DnsFailure::Timeout))
            }
        } else {
            DnsAnswer::new(Err(LookupError::NoSuchDomain), MAX_TTL)
        };
        let keep = found.keep;
        let allowed = found.result.and_then(|mut addresses| {
            addresses.retain(|address| self.allowed.allows_configured(*address));
            if addresses.is_empty() {
                return Err(LookupError::NotAllowed);
            }
            Ok(addresses)
        });
        DnsAnswer::new(allowed, keep)
    }

    async fn find_allowed_addresses(&self, name: &Domain) -> DnsAnswer<Vec<IpAddr>> {
        let DnsAnswer { result, keep } = self.in_dns(name, 0).await;
        let allowed = result.and_then(|mut addresses| {
            addresses.retain(|address| self.allowed.allows_found(*address));
            if addresses.is_empty() {
                return Err(LookupError::NotAllowed);
            }
            Ok(addresses)
        });
        DnsAnswer::new(allowed, keep)
    }

    /// The addresses that this machine knows without the DNS. Those of `localhost` are fixed, even
    /// if `/etc/hosts` does not have them.
    fn known_host(&self, host: &str) -> Option<Vec<IpAddr>> {
        let in_file = addresses_in(&self.source.hosts_file(), host);
        if !in_file.is_empty() {
            return Some(in_file);
        }
        let host = host.to_ascii_lowercase();
        let is_localhost = host == "localhost" || host.ends_with(".localhost");
        is_localhost.then(|| vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()])
    }

    /// Asks for records with texts or names, and converts their data.
    async fn find<T>(
        &self,
        name: Option<String>,
        kind: RecordKind,
        convert: impl Fn(RecordData) -> Option<T>,
    ) -> DnsAnswer<Vec<T>> {
        let Some(name) = name else {
            return DnsAnswer::new(Err(LookupError::NoSuchDomain), MAX_TTL);
        };
        let records = self.cached(name, kind).await;
        let found = records.result.and_then(|records| {
            let found: Vec<T> = records.into_iter().filter_map(convert).collect();
            if found.is_empty() {
                return Err(LookupError::NoRecords);
            }
            Ok(found)
        });
        DnsAnswer::new(found, records.keep)
    }
}

/// Has no cache: a [`RecordCache`](crate::RecordCache) adds one.
impl RecordSource for DnsResolver {
    fn records<'a>(&'a self, name: &'a str, kind: RecordKind) -> DnsLookup<'a, RecordSet> {
        Box::pin(async move {
            let found = self.search(name.to_owned(), kind, QueryMode::Uncached);
            let DnsAnswer { result, keep } = found.await.answer;
            DnsAnswer::new(result.map(RecordSet::from), keep)
        })
    }

    fn responds(&self) -> BoxFuture<'_, bool> {
        match &self.source {
            Source::Table(_) => Box::pin(std::future::ready(true)),
            Source::Servers(servers) => Box::pin(servers.responds()),
        }
    }
}

impl Resolver for DnsResolver {
    fn mail_hosts<'a>(&'a self, domain: &'a Domain, random: u64) -> DnsLookup<'a, Vec<MailHost>> {
        Box::pin(self.find_mail_hosts(domain, random))
    }

    fn renew<'a>(&'a self, name: &'a Domain) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if let Some(name) = dns_name(name) {
                let renew = |kind| self.search(name.clone(), kind, QueryMode::Renewed);
                tokio::join!(renew(RecordKind::MailHost), renew(RecordKind::Text));
            }
        })
    }

    fn configured_host<'a>(&'a self, host: &'a str, random: u64) -> DnsLookup<'a, Vec<IpAddr>> {
        Box::pin(self.find_configured_host(host, random))
    }

    fn addresses<'a>(&'a self, name: &'a Domain) -> DnsLookup<'a, Vec<IpAddr>> {
        Box::pin(self.in_dns(name, 0))
    }

    fn allowed_addresses<'a>(&'a self, name: &'a Domain) -> DnsLookup<'a, Vec<IpAddr>> {
        Box::pin(self.find_allowed_addresses(name))
    }

    fn certificates<'a>(
        &'a self,
        domain: &'a Domain,
        host: &'a Domain,
    ) -> DnsLookup<'a, HostCertificates> {
        Box::pin(self.find_certificates(domain, host))
    }

    fn check_dnssec(&self) -> ProofCheck<'_> {
        Box::pin(self.check_proofs())
    }

    fn names(&self, address: IpAddr) -> DnsLookup<'_, Vec<Domain>> {
        let name = Some(reverse_name(address));
        Box::pin(self.find(name, RecordKind::Name, |data| match data {
            RecordData::Name(name) => name.parse().ok(),
            _ => None,
        }))
    }

    fn texts<'a>(&'a self, name: &'a Domain) -> DnsLookup<'a, Vec<String>> {
        Box::pin(
            self.find(dns_name(name), RecordKind::Text, |data| match data {
                RecordData::Text(text) => {
                    Some(String::from_utf8_lossy(&text).replace(char::is_control, "\u{fffd}"))
                }
                _ => None,
            }),
        )
    }
}

impl Source {
    async fn ask(
        &self,
        name: &str,
        kind: RecordKind,
        mode: QueryMode,
    ) -> Result<ServerAnswer, DnsFailure> {
        match self {
            Self::Table(table) => table.ask(name, kind, mode),
            Self::Servers(servers) => servers.ask(name, kind, mode).await,
        }
    }

    async fn check_proofs(&self) -> Result<(), ProofError> {
        match self {
            Self::Table(table) => table.check_proofs(),
            Self::Servers(servers) => servers.check_proofs().await,
        }
    }

    /// The result of the last check that did not fail.
    fn could_prove(&self) -> bool {
        match self {
            Self::Table(table) => table.check_proofs().is_ok(),
            Self::Servers(servers) => servers.could_prove(),
        }
    }

    fn search_list(&self) -> Vec<String> {
        match self {
            Self::Table(_) => Vec::new(),
            Self::Servers(servers) => servers.search_list(),
        }
    }

    /// The text of `/etc/hosts`.
    fn hosts_file(&self) -> String {
        match self {
            Self::Table(_) => String::new(),
            Self::Servers(servers) => servers.hosts_file(),
        }
    }
}

/// Reads an address with or without brackets, and with the prefix that it has in mail addresses.
fn address_literal(host: &str) -> Option<IpAddr> {
    let inner = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    let inner = inner.unwrap_or(host);
    inner.strip_prefix("IPv6:").unwrap_or(inner).parse().ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn resolver(table: &str) -> DnsResolver {
        with_limits(table, DnsLimits::default())
    }

    fn with_limits(table: &str, limits: DnsLimits) -> DnsResolver {
        DnsResolver::from_table(table, AllowedNetworks::default(), limits).unwrap()
    }

    async fn mail_hosts(resolver: &DnsResolver, random: u64) -> Result<Vec<MailHost>, LookupError> {
        resolver
            .mail_hosts(&"x.example".parse().unwrap(), random)
            .await
            .result
    }

    fn names(hosts: &[MailHost]) -> Vec<&str> {
        hosts.iter().map(|host| host.name.as_str()).collect()
    }

    fn ips(texts: &[&str]) -> Vec<IpAddr> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[tokio::test]
    async fn a_domain_with_an_address_alone_is_its_own_mail_host() {
        let hosts = mail_hosts(&resolver("x.example A 1.0.0.1"), 1)
            .await
            .unwrap();
        assert_eq!(names(&hosts), ["x.example"]);
        assert_eq!(hosts[0].addresses, ips(&["1.0.0.1"]));
        let without = mail_hosts(&resolver("x.example TXT none"), 1).await;
        assert_eq!(without, Err(LookupError::NoRecords));
    }

    #[tokio::test]
    async fn an_mx_record_may_name_an_address_if_that_is_allowed() {
        let resolver = resolver("x.example MX 10 1.0.0.1.\nx.example MX 20 127.0.0.1.");
        let hosts = mail_hosts(&resolver, 1).await.unwrap();
        assert_eq!(hosts[0].addresses, ips(&["1.0.0.1"]));
        assert_eq!(hosts[1].addresses, ips(&[]));
        assert_eq!(hosts[1].forbidden, ips(&["127.0.0.1"]));
    }

    #[tokio::test]
    async fn equal_hosts_and_addresses_change_their_order() {
        let resolver = resolver(
            "x.example MX 5 a.example\nx.example MX 10 b.example\nx.example MX 10 c.example
             a.example A 1.0.0.1\na.example A 1.0.0.2\na.example AAAA 2a00::1
             b.example A 1.0.0.3\nc.example A 1.0.0.4",
        );
        let mut orders = BTreeSet::new();
        for random in 0..64 {
            let hosts = mail_hosts(&resolver, random).await.unwrap();
            assert_eq!(hosts, mail_hosts(&resolver, random).await.unwrap());
            assert_eq!(names(&hosts)[0], "a.example");
            assert!(hosts[0].addresses[2].is_ipv6());
            orders.insert((names(&hosts)[1].to_owned(), hosts[0].addresses[0]));
        }
        assert_eq!(orders.len(), 4);
    }

    #[tokio::test]
    async fn worse_hosts_are_found_however_many_addresses_better_ones_have() {
        let table = "x.example MX 1 a.example\nx.example MX 2 b.example\nx.example MX 2 c.example
            x.example MX 3 d.example\na.example A 1.0.0.1\nb.example A 1.0.0.2
            c.example A 1.0.0.3\nc.example A 1.0.0.4\nc.example A 1.0.0.5\nd.example A 1.0.0.6";
        let limits = DnsLimits {
            addresses: 2,
            ..DnsLimits::default()
        };
        let hosts = mail_hosts(&with_limits(table, limits), 1).await.unwrap();
        assert_eq!(hosts.len(), 4);
        assert_eq!(hosts[3].addresses, ips(&["1.0.0.6"]));
        let max = hosts.iter().map(|host| host.addresses.len()).max();
        assert_eq!(max, Some(2));
        let limits = DnsLimits {
            hosts: 2,
            ..DnsLimits::default()
        };
        let hosts = mail_hosts(&with_limits(table, limits), 1).await.unwrap();
        assert_eq!(names(&hosts), ["a.example", "b.example"]);
    }

    #[tokio::test]
    async fn hosts_without_addresses_are_final_unless_a_look_up_failed() {
        let mx = "x.example MX 1 a.example\nx.example MX 2 b.example\n";
        for (addresses, expected) in [
            ("", Err(LookupError::NoAddress)),
            (
                "b.example FAIL servfail",
                Err(LookupError::Failed(DnsFailure::ServerFailure)),
            ),
            (
                "a.example A 127.0.0.1\nb.example FAIL timeout",
                Err(LookupError::Failed(DnsFailure::Timeout)),
            ),
            ("a.example FAIL timeout\nb.example A 1.0.0.1", Ok((0, 1))),
            ("a.example A 127.0.0.1", Ok((1, 0))),
        ] {
            let hosts = mail_hosts(&resolver(&format!("{mx}{addresses}")), 1).await;
            let counts = hosts.map(|hosts| {
                assert_eq!(names(&hosts), ["a.example", "b.example"]);
                (hosts[0].forbidden.len(), hosts[1].addresses.len())
            });
            assert_eq!(counts, expected, "{addresses}");
        }
    }

    #[tokio::test]
    async fn a_configured_host_is_an_address_or_a_name() {
        let resolver = resolver("mail.example A 10.0.0.1\nmail.example AAAA fd00::1");
        let found = async |host| resolver.configured_host(host, 1).await.result;
        for (host, expected) in [
            ("192.0.2.1", &["192.0.2.1"][..]),
            ("[192.0.2.1]", &["192.0.2.1"]),
            ("::1", &["::1"]),
            ("[::1]", &["::1"]),
            ("[IPv6:::1]", &["::1"]),
            ("localhost", &["127.0.0.1", "::1"]),
            ("a.LOCALHOST.", &["127.0.0.1", "::1"]),
            ("Mail.Example.", &["10.0.0.1", "fd00::1"]),
        ] {
            assert_eq!(found(host).await, Ok(ips(expected)), "{host}");
        }
        for host in ["none.example", "", "a b", "[mail.example]"] {
            assert_eq!(found(host).await, Err(LookupError::NoSuchDomain), "{host}");
        }
    }

    #[tokio::test]
    async fn a_host_that_a_domain_names_has_a_public_address() {
        let table = "x.example A 1.0.0.1\nx.example A 10.0.0.1\ny.example A 127.0.0.1";
        let resolver = resolver(table);
        let found = async |name: &str| {
            let name = name.parse().unwrap();
            resolver.allowed_addresses(&name).await.result
        };
        assert_eq!(found("x.example").await, Ok(ips(&["1.0.0.1"])));
        assert_eq!(found("y.example").await, Err(LookupError::NotAllowed));
    }

    #[tokio::test]
    async fn texts_can_be_printed_and_names_are_those_of_hosts() {
        let resolver =
            resolver("a.example TXT a\u{7}b\n192.0.2.1 PTR a b\n192.0.2.2 PTR A.example.");
        let texts = resolver.texts(&"a.example".parse().unwrap()).await.result;
        assert_eq!(texts.unwrap(), ["a\u{fffd}b"]);
        let names = async |address: [u8; 4]| resolver.names(address.into()).await.result;
        assert_eq!(names([192, 0, 2, 1]).await, Err(LookupError::NoRecords));
        assert_eq!(
            names([192, 0, 2, 2]).await,
            Ok(vec!["a.example".parse().unwrap()])
        );
    }

    #[tokio::test]
    async fn allowed_networks_hold_for_configured_hosts_too() {
        let loopback = AllowedNetworks::only(|address| address.is_loopback());
        let table = "x.example A 1.0.0.1\nx.example AAAA ::1\ny.example A 1.0.0.2";
        let resolver = DnsResolver::from_table(table, loopback, DnsLimits::default()).unwrap();
        let found = async |host| resolver.configured_host(host, 1).await.result;
        assert_eq!(found("x.example").await, Ok(ips(&["::1"])));
        assert_eq!(found("y.example").await, Err(LookupError::NotAllowed));
        assert_eq!(found("1.0.0.2").await, Err(LookupError::NotAllowed));
        let hosts = mail_hosts(&resolver, 1).await.unwrap();
        assert_eq!(hosts[0].addresses, ips(&["::1"]));
        assert_eq!(hosts[0].forbidden, ips(&["1.0.0.1"]));
    }
}
