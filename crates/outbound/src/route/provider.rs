//! Names the provider of a domain: the operator of its MX hosts. Connection limits and pauses apply
//! to each provider.
//!
//! Any domain can list the hosts of a large provider next to its own. So a route with hosts of
//! several organizations has a name of its own, such as `mx.big.example+other.example`: the hosts
//! of a stranger can neither pause `mx.big.example` nor hold its connections.

use std::collections::BTreeSet;

/// Separates the organizations in the name of a route. No host name has it.
const SEPARATOR: char = '+';

/// The provider of these hosts, which are given with their preferences. It is the name of the best
/// one, without its first label if it has four or more. So all customers of a large provider count
/// together.
pub(crate) fn provider_name(hosts: &[(u16, &str)]) -> String {
    let best = hosts.iter().min().map_or("", |(_, name)| name);
    let mut name = match best.split_once('.') {
        Some((_, rest)) if best.split('.').count() >= 4 => rest.to_owned(),
        _ => best.to_owned(),
    };
    let own = organization(best);
    let all = hosts.iter().map(|(_, name)| organization(name));
    for other in all.filter(|&one| one != own).collect::<BTreeSet<_>>() {
        name.push(SEPARATOR);
        name.push_str(other);
    }
    name
}

/// The provider of the best host alone. An administrator who pauses it pauses all routes that begin
/// there.
pub(crate) fn first_provider(name: &str) -> &str {
    name.split_once(SEPARATOR).map_or(name, |(first, _)| first)
}

/// The organizational domain of a name: the part that its owner has registered (RFC 7489 3.2).
pub(crate) fn organization(name: &str) -> &str {
    cassmail_dns::registered_domain(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_of_several_organizations_are_a_provider_of_their_own() {
        for (second, expected) in [
            ("alt.big.co.uk", "mx.big.co.uk"),
            ("a.mx.odd.co.uk", "mx.big.co.uk+odd.co.uk"),
        ] {
            let name = provider_name(&[(20, second), (10, "a.mx.big.co.uk")]);
            assert_eq!((&*name, first_provider(&name)), (expected, "mx.big.co.uk"));
        }
    }
}
