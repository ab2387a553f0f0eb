//! The rules of MX records (RFC 5321 5).

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use cassmail_mail::Domain;

use crate::allowed_networks::AllowedNetworks;
use crate::answer::{DnsAnswer, DnsFailure, FAILURE_TTL, LookupError};
use crate::record::RecordData;
use crate::resolver::MailHost;
use crate::shuffle::shuffle;

/// An MX record: the preference and the name of its host.
pub(crate) type Exchange = (u16, Domain);

/// The hosts that MX records name, the best preference first, at most `max_hosts`. A host with
/// several records has the best of their preferences. Names that no host can have are left out.
///
/// Of equal hosts the first by alphabet are kept, so that a repetition gives the same ones.
pub(crate) fn exchanges(
    records: Vec<RecordData>,
    max_hosts: usize,
) -> Result<Vec<Exchange>, LookupError> {
    let named = records.into_iter().filter_map(|record| match record {
        RecordData::MailHost(preference, name) => Some((preference, name)),
        _ => None,
    });
    // The root stands for "no mail". Beside other hosts it has no meaning.
    let named: Vec<_> = named.filter(|(_, name)| !name.is_empty()).collect();
    if named.is_empty() {
        return Err(LookupError::NullMx);
    }
    let hosts = named.into_iter().filter_map(|(preference, name)| {
        let host = name.parse::<Domain>().ok()?;
        (!host.is_literal()).then_some((preference, host))
    });
    let sorted: BTreeSet<Exchange> = hosts.collect();
    let mut seen = BTreeSet::new();
    let unique = sorted
        .into_iter()
        .filter(|(_, host)| seen.insert(host.clone()));
    let hosts: Vec<_> = unique.take(max_hosts).collect();
    if hosts.is_empty() {
        return Err(LookupError::NoAddress);
    }
    Ok(hosts)
}

/// The IPv4 address that an MX record has instead of a name. RFC 5321 5 forbids that, but it is a
/// common mistake, and Postfix delivers such mail.
pub(crate) fn address_as_host(host: &Domain) -> Option<IpAddr> {
    host.as_str().parse().ok()
}

/// Mail hosts while their addresses are looked up, the best preference first.
#[derive(Debug)]
pub(crate) struct FoundHosts {
    hosts: Vec<MailHost>,
    /// The first failure.
    failure: Option<DnsFailure>,
    keep: Duration,
}

impl FoundHosts {
    /// No hosts yet, from MX records that are valid for this time.
    pub(crate) fn new(keep: Duration) -> Self {
        Self {
            hosts: Vec::new(),
            failure: None,
            keep,
        }
    }

    /// Adds a host with its addresses.
    pub(crate) fn add(
        &mut self,
        (preference, name): Exchange,
        addresses: DnsAnswer<Vec<IpAddr>>,
        allowed: &AllowedNetworks,
    ) {
        self.keep = self.keep.min(addresses.keep);
        if let Err(LookupError::Failed(failure)) = addresses.result {
            self.fail(failure);
        }
        let addresses = addresses.result.unwrap_or_default().into_iter();
        let (addresses, forbidden) = addresses.partition(|ip| allowed.allows_found(*ip));
        self.hosts.push(MailHost {
            name,
            preference,
            addresses,
            forbidden,
        });
    }

    /// Notes that addresses may be missing.
    fn fail(&mut self, failure: DnsFailure) {
        self.keep = self.keep.min(FAILURE_TTL);
        self.failure.get_or_insert(failure);
    }

    /// The number of addresses to which cassmail may connect.
    fn usable(&self) -> usize {
        self.hosts.iter().map(|host| host.addresses.len()).sum()
    }

    /// The hosts, equal ones in random order; `nothing` if none has an address.
    pub(crate) fn finish(mut self, random: u64, nothing: LookupError) -> DnsAnswer<Vec<MailHost>> {
        if self.usable() == 0 {
            // The missing addresses may be the right ones.
            if let Some(failure) = self.failure {
                return DnsAnswer::failed(failure);
            }
            if self.hosts.iter().all(|host| host.forbidden.is_empty()) {
                return DnsAnswer::new(Err(nothing), self.keep);
            }
        }
        let is_equal = |one: &MailHost, other: &MailHost| one.preference == other.preference;
        for equal in self.hosts.chunk_by_mut(is_equal) {
            shuffle(equal, random);
        }
        DnsAnswer::new(Ok(self.hosts), self.keep)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(records: &[(u16, &str)], max_hosts: usize) -> Result<Vec<(u16, String)>, LookupError> {
        let record = |(preference, name): &(u16, &str)| {
            RecordData::MailHost(*preference, (*name).to_owned())
        };
        let hosts = exchanges(records.iter().map(record).collect(), max_hosts)?;
        let text = |(preference, host): Exchange| (preference, host.to_string());
        Ok(hosts.into_iter().map(text).collect())
    }

    #[test]
    fn hosts_are_sorted_by_preference_and_are_there_once() {
        let records = [(20, "a.x"), (10, "c.x"), (10, "b.x"), (5, "a.x"), (9, "")];
        let all = [(5, "a.x"), (10, "b.x"), (10, "c.x")].map(|(p, name)| (p, name.to_owned()));
        assert_eq!(found(&records, 9), Ok(all.to_vec()));
        assert_eq!(found(&records, 2), Ok(all[..2].to_vec()));
    }

    #[test]
    fn a_domain_without_mail_differs_from_one_with_impossible_hosts() {
        assert_eq!(found(&[(0, "")], 9), Err(LookupError::NullMx));
        for impossible in ["a b", "-a.x", "[192.0.2.1]", "*"] {
            let found = found(&[(10, impossible)], 9);
            assert_eq!(found, Err(LookupError::NoAddress), "{impossible}");
        }
    }
}
