//! Finds out whether an SPF record (RFC 7208) lets an address send.
//!
//! This is for advice to administrators. Terms with macros, `exists` and `ptr` are not evaluated:
//! if the answer depends on one, it is unknown.

use std::net::IpAddr;

use cassmail_dns::{DnsFailure, LookupError, Resolver};
use cassmail_mail::{Domain, Network};

/// Maximum number of terms that need a DNS lookup, in a record and those that it includes
/// (RFC 7208 4.6.4).
const MAX_LOOKUPS: u32 = 10;

/// Why it cannot be said whether a record lets an address send.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum SpfError {
    /// Other servers ignore the record, or refuse the mail.
    #[error("{0} is not valid in an SPF record")]
    Invalid(String),
    #[error("{0} has no SPF record, or more than one")]
    NoRecord(Domain),
    #[error("the SPF record needs more than {MAX_LOOKUPS} look-ups, so other servers ignore it")]
    TooManyLookups,
    /// The record may be right.
    #[error("cassmail does not evaluate {0}")]
    NotEvaluated(String),
    #[error(transparent)]
    Dns(#[from] DnsFailure),
}

impl SpfError {
    /// Whether the record has to be corrected.
    pub(super) fn is_mistake(&self) -> bool {
        !matches!(self, Self::NotEvaluated(_) | Self::Dns(_))
    }
}

/// The SPF records among the TXT records of a domain. Of several, none is valid (RFC 7208 4.5).
pub(super) fn records(texts: &[String]) -> impl Iterator<Item = &str> {
    let is_spf = |text: &&str| {
        let version = text.split(' ').next().unwrap_or_default();
        version.eq_ignore_ascii_case("v=spf1")
    };
    texts.iter().map(String::as_str).filter(is_spf)
}

/// Whether the record of a domain lets an address send.
pub(super) async fn allows(
    resolver: &dyn Resolver,
    domain: &Domain,
    record: &str,
    address: IpAddr,
) -> Result<bool, SpfError> {
    let mut evaluation = Evaluation {
        resolver,
        address,
        lookups: 0,
    };
    evaluation.passes(domain, record).await
}

/// Whether the record of a domain may let a server send that has none of the `own` addresses.
/// Records that it refers to are not read: they are usually those of a provider.
pub(super) async fn may_allow_others(
    resolver: &dyn Resolver,
    domain: &Domain,
    record: &str,
    own: &[IpAddr],
) -> Result<bool, SpfError> {
    let has_others = |address: IpAddr, prefix: u8| {
        prefix < if address.is_ipv4() { 32 } else { 128 } || !own.contains(&address)
    };
    let (mut is_redirected, mut lookups) = (false, 0);
    for term in record.split_ascii_whitespace().skip(1).map(Term::parse) {
        if term.is_modifier {
            is_redirected |= term.is("redirect");
        } else if term.is("all") {
            return Ok(term.passes);
        } else if !term.passes {
            // This term allows no server.
        } else if term.is("ip4") || term.is("ip6") {
            let network = term.network()?;
            if has_others(network.address(), network.prefix()) {
                return Ok(true);
            }
        } else if term.is("a") || term.is("mx") {
            count_lookup(&mut lookups)?;
            let (name, _) = term.hosts(domain, true)?;
            for host in addresses(resolver, &term, &name).await? {
                if has_others(host, term.hosts(domain, host.is_ipv4())?.1) {
                    return Ok(true);
                }
            }
        } else if term.is("include") || term.is("exists") || term.is("ptr") {
            return Ok(true);
        } else {
            return Err(term.invalid());
        }
    }
    Ok(is_redirected)
}

struct Evaluation<'a> {
    resolver: &'a dyn Resolver,
    address: IpAddr,
    lookups: u32,
}

/// A term of a record: a mechanism or a modifier.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Term<'t> {
    text: &'t str,
    /// Whether a sender that matches may send.
    passes: bool,
    name: &'t str,
    /// What follows the name, without the colon.
    value: &'t str,
    is_modifier: bool,
}

impl<'t> Term<'t> {
    fn parse(text: &'t str) -> Self {
        let term = text.trim_start_matches(['+', '-', '~', '?']);
        let end = term.find([':', '/', '=']).unwrap_or(term.len());
        let (name, value) = term.split_at(end);
        Self {
            text,
            passes: term.len() == text.len() || text.starts_with('+'),
            name,
            value: value.trim_start_matches([':', '=']),
            is_modifier: value.starts_with('='),
        }
    }

    fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    fn invalid(&self) -> SpfError {
        SpfError::Invalid(self.text.to_owned())
    }

    fn domain(&self, text: &str) -> Result<Domain, SpfError> {
        if text.contains('%') {
            return Err(SpfError::NotEvaluated(self.text.to_owned()));
        }
        let name = text.strip_suffix('.').unwrap_or(text);
        name.parse().map_err(|_| self.invalid())
    }

    /// The network of `ip4` and `ip6`.
    fn network(&self) -> Result<Network, SpfError> {
        let network = self.value.parse::<Network>().ok();
        let network = network.filter(|network| network.address().is_ipv4() == self.is("ip4"));
        network.ok_or_else(|| self.invalid())
    }

    /// The domain of `a` and `mx`, and the prefix length for an address of this family:
    /// `mx:example.org/24//64` (RFC 7208 5.6).
    fn hosts(&self, own: &Domain, is_ipv4: bool) -> Result<(Domain, u8), SpfError> {
        let (name, prefixes) = match self.value.find('/') {
            Some(at) => self.value.split_at(at),
            None => (self.value, ""),
        };
        let domain = if name.is_empty() {
            own.clone()
        } else {
            self.domain(name)?
        };
        let (ipv4, ipv6) = prefixes.split_once("//").unwrap_or((prefixes, ""));
        let (prefix, all) = if is_ipv4 {
            (ipv4.trim_start_matches('/'), 32)
        } else {
            (ipv6, 128)
        };
        if prefix.is_empty() {
            return Ok((domain, all));
        }
        let prefix = prefix.parse().ok().filter(|prefix| *prefix <= all);
        Ok((domain, prefix.ok_or_else(|| self.invalid())?))
    }
}

impl Evaluation<'_> {
    async fn passes(&mut self, domain: &Domain, record: &str) -> Result<bool, SpfError> {
        let terms = record.split_ascii_whitespace().skip(1).map(Term::parse);
        let mut redirect = None;
        for term in terms {
            if term.is_modifier {
                redirect = redirect.or(term.is("redirect").then_some(term));
            } else if self.matches(domain, &term).await? {
                return Ok(term.passes);
            }
        }
        match redirect {
            Some(term) => self.passes_elsewhere(term.domain(term.value)?).await,
            // RFC 7208 4.7: neutral.
            None => Ok(false),
        }
    }

    async fn matches(&mut self, domain: &Domain, term: &Term<'_>) -> Result<bool, SpfError> {
        let address = self.address;
        if term.is("all") {
            return Ok(true);
        }
        if term.is("ip4") || term.is("ip6") {
            return Ok(term.network()?.contains(address));
        }
        if term.is("include") {
            return self.passes_elsewhere(term.domain(term.value)?).await;
        }
        if term.is("exists") || term.is("ptr") {
            return Err(SpfError::NotEvaluated(term.text.to_owned()));
        }
        if !term.is("a") && !term.is("mx") {
            return Err(term.invalid());
        }
        count_lookup(&mut self.lookups)?;
        let (name, prefix) = term.hosts(domain, address.is_ipv4())?;
        let hosts = addresses(self.resolver, term, &name).await?;
        let mut networks = hosts.iter().filter_map(|&host| Network::new(host, prefix));
        Ok(networks.any(|network| network.contains(address)))
    }

    /// Evaluates the record of another domain, for `include` and `redirect`.
    async fn passes_elsewhere(&mut self, domain: Domain) -> Result<bool, SpfError> {
        count_lookup(&mut self.lookups)?;
        let texts = found(self.resolver.texts(&domain).await.result)?;
        let records: Vec<&str> = records(&texts).collect();
        match records[..] {
            [record] => Box::pin(self.passes(&domain, record)).await,
            _ => Err(SpfError::NoRecord(domain)),
        }
    }
}

fn count_lookup(lookups: &mut u32) -> Result<(), SpfError> {
    *lookups += 1;
    if *lookups > MAX_LOOKUPS {
        return Err(SpfError::TooManyLookups);
    }
    Ok(())
}

/// The addresses that a term `a` or `mx` means for this name.
async fn addresses(
    resolver: &dyn Resolver,
    term: &Term<'_>,
    name: &Domain,
) -> Result<Vec<IpAddr>, DnsFailure> {
    if term.is("a") {
        return found(resolver.addresses(name).await.result);
    }
    let hosts = found(resolver.mail_hosts(name, 0).await.result)?.into_iter();
    let addresses = hosts.flat_map(|host| [host.addresses, host.forbidden]);
    Ok(addresses.flatten().collect())
}

/// The records of a lookup; empty if the name or the records do not exist.
fn found<T>(result: Result<Vec<T>, LookupError>) -> Result<Vec<T>, DnsFailure> {
    match result {
        Ok(found) => Ok(found),
        Err(LookupError::Failed(failure)) => Err(failure),
        Err(_) => Ok(Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};

    use super::*;

    const DNS: &str = "
        x.example           A    192.0.2.1
        x.example           AAAA 2001:db8::1
        x.example           MX   10 mx.x.example
        mx.x.example        A    192.0.2.25
        _spf.all.example    TXT  v=spf1 ip4:198.51.100.0/24 ?all
        deny.example        TXT  v=spf1 -ip4:192.0.2.1 +all
        loop.example        TXT  v=spf1 include:loop.example -all
        two.example         TXT  v=spf1 -all
        two.example         TXT  v=spf1 +all
        slow.example        FAIL timeout
    ";

    async fn answer(record: &str, address: &str) -> Result<bool, SpfError> {
        let all = AllowedNetworks::only(|_| true);
        let resolver = DnsResolver::from_table(DNS, all, DnsLimits::default()).unwrap();
        let domain = "x.example".parse().unwrap();
        allows(&resolver, &domain, record, address.parse().unwrap()).await
    }

    /// RFC 7208 5.
    #[tokio::test]
    async fn the_first_term_that_matches_decides() {
        for (record, address, is_allowed) in [
            ("v=spf1", "192.0.2.1", false),
            ("v=spf1 mx -all", "192.0.2.25", true),
            ("v=spf1 mx -all", "192.0.2.1", false),
            ("V=SPF1 A ~ALL", "192.0.2.1", true),
            ("v=spf1 a/24 -all", "192.0.2.99", true),
            ("v=spf1 a//64 -all", "2001:db8::9", true),
            ("v=spf1 a//64 -all", "192.0.2.2", false),
            ("v=spf1 a:mx.x.example./24//64 -all", "192.0.2.2", true),
            ("v=spf1 ~mx +all", "192.0.2.25", false),
            ("v=spf1 ip4:192.0.2.1 -all", "192.0.2.1", true),
            ("v=spf1 ip6:2001:db8::/32 -all", "2001:db8:1::1", true),
            ("v=spf1 include:_spf.all.example -all", "198.51.100.7", true),
            ("v=spf1 include:_spf.all.example -all", "192.0.2.1", false),
            ("v=spf1 include:deny.example a -all", "192.0.2.1", true),
            ("v=spf1 redirect=_spf.all.example", "198.51.100.7", true),
            ("v=spf1 redirect=_spf.all.example mx", "192.0.2.25", true),
            ("v=spf1 exp=%{d} a:none.example -all", "192.0.2.1", false),
        ] {
            let found = answer(record, address).await;
            assert_eq!(found, Ok(is_allowed), "{record}: {address}");
        }
    }

    #[tokio::test]
    async fn mistakes_differ_from_what_is_unknown() {
        for (record, is_mistake) in [
            ("v=spf1 ipv4:192.0.2.1 -all", true),
            ("v=spf1 ip4:192.0.2.1/33 -all", true),
            ("v=spf1 ip4:2001:db8::1 -all", true),
            ("v=spf1 a/x -all", true),
            ("v=spf1 a:a..b -all", true),
            ("v=spf1 include: -all", true),
            ("v=spf1 include:none.example -all", true),
            ("v=spf1 include:two.example -all", true),
            ("v=spf1 include:loop.example -all", true),
            ("v=spf1 include:slow.example -all", false),
            ("v=spf1 include:%{i}.x.example -all", false),
            ("v=spf1 exists:x.example -all", false),
            ("v=spf1 ptr -all", false),
        ] {
            let error = answer(record, "198.51.100.1").await.unwrap_err();
            assert_eq!(error.is_mistake(), is_mistake, "{record}: {error}");
        }
    }

    #[test]
    fn spf_records_are_told_from_other_texts() {
        let texts = ["x", "v=spf10 -all", "V=SPF1", "spf2.0/pra", "v=spf1 -all"];
        let texts = texts.map(str::to_owned);
        let found: Vec<&str> = records(&texts).collect();
        assert_eq!(found, ["V=SPF1", "v=spf1 -all"]);
    }
}
