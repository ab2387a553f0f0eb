//! Which names get a certificate, and whether the DNS leads from them to this server.
//!
//! Each name has a certificate of its own, so that a wrong one holds up no other.

use std::collections::BTreeMap;
use std::net::IpAddr;

use cassmail_dns::{PRIVATE_VIEW, is_private};
use cassmail_mail::Domain;
use cassmail_store::directory::DomainEntry;

use crate::Options;

/// The names of each domain at which mail programs and other servers fetch files.
const WEB_LABELS: [&str; 2] = ["autoconfig", "mta-sts"];

/// Why a name needs a certificate; the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Hostname,
    /// It is in `tls.acme.names`.
    Configured,
    /// A mail domain may need it, or it was configured before; that shows in the DNS.
    OfDomain,
}

/// Why the DNS says that an order would fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("the DNS has no address for it")]
    NoAddress,
    #[error("it does not point to this server")]
    PointsElsewhere,
    #[error("the DNS does not answer")]
    NoAnswer,
    #[error("unknown whether it points to this server: {PRIVATE_VIEW}")]
    PrivateView,
}

/// The names that a domain may need. Other servers keep their mail back if a host of its MTA-STS
/// policy has no certificate, so these stay when `hostname` changes.
pub(crate) fn of_domain(options: &Options, domain: &DomainEntry) -> Vec<Domain> {
    let labels = WEB_LABELS.iter().filter(|_| options.has_names_of_domains);
    let names =
        labels.filter_map(|label| format!("{label}.{}", domain.name.canonical()).parse().ok());
    let policy = domain.mta_sts.iter().flat_map(|policy| &policy.mx);
    names.chain(policy.map(Domain::canonical)).collect()
}

/// All names that need a certificate, in their canonical form.
pub(crate) fn wanted(options: &Options, of_domains: &[Domain]) -> BTreeMap<Domain, Kind> {
    let configured = options.names.iter().map(Domain::canonical);
    of_domains
        .iter()
        .map(|name| (name.clone(), Kind::OfDomain))
        .chain(configured.map(|name| (name, Kind::Configured)))
        .chain([(options.hostname.canonical(), Kind::Hostname)])
        .collect()
}

/// Judges the addresses of a name by those of this server's names; none stands for no answer.
///
/// Behind NAT or a load balancer a server does not know its addresses, so a configured name needs
/// only to have one.
pub(crate) fn obstacle(
    kind: Kind,
    addresses: Option<&[IpAddr]>,
    own: Option<&[IpAddr]>,
) -> Option<Obstacle> {
    match (addresses, own) {
        (Some([]), _) => Some(Obstacle::NoAddress),
        _ if kind != Kind::OfDomain => None,
        (Some(addresses), Some(own)) => {
            // The authority may choose any of them.
            let is_here = addresses.iter().all(|address| own.contains(address));
            let obstacle = if own.iter().copied().any(is_private) {
                Obstacle::PrivateView
            } else {
                Obstacle::PointsElsewhere
            };
            (!is_here).then_some(obstacle)
        }
        _ => Some(Obstacle::NoAnswer),
    }
}

/// The domain that was bought, by which Let's Encrypt counts certificates.
pub(crate) fn registered_domain(name: &Domain) -> &str {
    cassmail_dns::registered_domain(name.as_str())
}
