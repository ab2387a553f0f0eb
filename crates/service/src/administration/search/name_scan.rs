//! Reads the names of addresses domain by domain, for a limited time.
//!
//! The store has no index for parts of names. A list of names alone is cheap also on a cluster,
//! where each address and each account costs a request.

use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use cassmail_mail::{Address, Domain, LocalPart, Moment};
use cassmail_store::AddressName;
use cassmail_store::directory::{DomainAccess, DomainEntry};

use crate::administration::{AdminResult, Administration};

/// After this time a search begins no additional read, so that it answers within a second.
pub(super) const SEARCH_TIMEOUT: Duration = Duration::from_millis(800);

/// The number of names in one read of a scan that passes over most of them.
pub(crate) const NAMES_PER_READ: usize = 2000;

/// A text that names have to contain, in upper or lower case.
#[derive(Debug, Clone, Default)]
pub struct NamePattern(String);

impl NamePattern {
    /// The pattern for a text; an empty one matches all names.
    pub fn new(text: &str) -> Self {
        let text = text.trim().to_lowercase();
        // Names are stored with composed characters, and some keyboards type them decomposed.
        let name = LocalPart::from_name(&text).map(|name| name.composed().as_str().to_owned());
        Self(name.unwrap_or(text))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a spelling of the domain contains the text.
    pub fn matches_domain(&self, domain: &Domain) -> bool {
        spellings(domain).iter().any(|one| one.contains(&self.0))
    }

    /// Keeps the names whose address in this domain contains the text.
    fn retain(&self, domain: &Domain, names: &mut Vec<AddressName>) {
        let spellings = spellings(domain);
        names.retain(|name| {
            let local = name.local.as_str().to_lowercase();
            let mut domains = spellings.iter();
            match self.0.rsplit_once('@') {
                Some((end, start)) => {
                    local.ends_with(end) && domains.any(|one| one.starts_with(start))
                }
                None => local.contains(&self.0) || domains.any(|one| one.contains(&self.0)),
            }
        });
    }
}

fn spellings(domain: &Domain) -> [String; 2] {
    [domain.canonical(), domain.with_u_labels()].map(|one| one.as_str().to_lowercase())
}

/// Where a list of addresses continues: after an address, or at the start of a domain. As text it
/// is the address, or `@` and the domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListPosition {
    pub(crate) domain: Domain,
    pub(crate) after: Option<LocalPart>,
}

/// A text that is no position in a list.
#[derive(Debug, thiserror::Error)]
#[error("expected the value of next from the previous page")]
pub struct ListPositionError;

impl From<&Address> for ListPosition {
    fn from(address: &Address) -> Self {
        Self {
            domain: address.domain().clone(),
            after: Some(address.local().clone()),
        }
    }
}

impl FromStr for ListPosition {
    type Err = ListPositionError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let Some(domain) = text.strip_prefix('@') else {
            let address: Address = text.parse().map_err(|_| ListPositionError)?;
            return Ok(Self::from(&address));
        };
        Ok(Self {
            domain: domain.parse().map_err(|_| ListPositionError)?,
            after: None,
        })
    }
}

impl fmt::Display for ListPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.after {
            Some(local) => Address::new(local.clone(), self.domain.clone()).fmt(f),
            None => write!(f, "@{}", self.domain),
        }
    }
}

/// The addresses that a list is about.
#[derive(Debug, Clone)]
pub struct AddressSelection {
    /// The domains that the caller may see.
    pub visible: DomainAccess,
    /// Only this one of them.
    pub domain: Option<Domain>,
    /// What the address has to contain.
    pub pattern: NamePattern,
}

/// A page of a list.
#[derive(Debug)]
pub struct ListPage<T, Position = ListPosition> {
    /// Its entries; fewer than asked for at the end, and if the limit of one call was reached.
    pub entries: Vec<T>,
    /// Where the list continues; none at its end.
    pub next: Option<Position>,
}

/// The names of some domains that are still to be read.
pub(crate) struct NameScan {
    domains: VecDeque<DomainEntry>,
    /// The last name that was read of the first domain.
    after: Option<LocalPart>,
    pattern: NamePattern,
}

/// Matching names of one domain, in their order.
pub(crate) struct NameBatch {
    pub(crate) domain: DomainEntry,
    pub(crate) names: Vec<AddressName>,
}

impl NameBatch {
    pub(crate) fn address(&self, name: &AddressName) -> Address {
        Address::new(name.local.clone(), self.domain.name.clone())
    }
}

impl NameScan {
    /// A scan of these domains in this order. What is left in an alias of a domain has no effect.
    pub(crate) fn new(domains: Vec<DomainEntry>, pattern: NamePattern) -> Self {
        let hosted = domains.into_iter().filter(|one| one.alias_of.is_none());
        Self {
            domains: hosted.collect(),
            after: None,
            pattern,
        }
    }

    /// Where the next read begins; none at the end.
    pub(crate) fn position(&self) -> Option<ListPosition> {
        self.domains.front().map(|domain| ListPosition {
            domain: domain.name.clone(),
            after: self.after.clone(),
        })
    }

    /// Reads about `limit` names, and returns those that match; none at the end.
    pub(crate) async fn read(
        &mut self,
        administration: &Administration,
        limit: usize,
    ) -> AdminResult<Option<NameBatch>> {
        let Some(domain) = self.domains.front().cloned() else {
            return Ok(None);
        };
        // The embedded store answers without waiting, and administrators share one thread.
        tokio::task::yield_now().await;
        let store = &administration.store;
        let read = store.address_names(domain.name.clone(), self.after.clone(), limit);
        let mut page = read.await?;
        self.after = page.next;
        if self.after.is_none() {
            self.domains.pop_front();
        }
        self.pattern.retain(&domain.name, &mut page.names);
        let names = page.names;
        Ok(Some(NameBatch { domain, names }))
    }
}

impl Administration {
    /// The domains of a caller, in the order of their names.
    pub async fn visible_domains(&self, visible: &DomainAccess) -> AdminResult<Vec<DomainEntry>> {
        let mut domains = self.domains().await?;
        domains.retain(|domain| visible.has(&domain.name));
        domains.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(domains)
    }

    /// A scan of the selected addresses that begins at a position.
    pub(crate) async fn scan(
        &self,
        selection: &AddressSelection,
        from: Option<ListPosition>,
    ) -> AdminResult<NameScan> {
        let mut domains = match &selection.domain {
            Some(name) => vec![self.served(name).await?],
            None => self.visible_domains(&selection.visible).await?,
        };
        domains.retain(|domain| {
            let is_ahead = from.as_ref().is_none_or(|from| domain.name >= from.domain);
            is_ahead && selection.visible.has(&domain.name)
        });
        let mut scan = NameScan::new(domains, selection.pattern.clone());
        let first = scan.domains.front().map(|domain| &domain.name);
        let from = from.filter(|from| first == Some(&from.domain));
        scan.after = from.and_then(|from| from.after);
        Ok(scan)
    }

    pub(crate) fn is_past(&self, deadline: Moment) -> bool {
        self.clock.now() >= deadline
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_any_part_of_an_address_in_any_spelling() {
        let matches = |text: &str| {
            let mut names = vec![AddressName {
                local: LocalPart::from_name("Zo\u{eb}.schneider").unwrap(),
                is_account: true,
            }];
            let domain = "xn--bcher-kva.example".parse().unwrap();
            NamePattern::new(text).retain(&domain, &mut names);
            !names.is_empty()
        };
        let parts = ["", " SCHNEI ", "zoe\u{308}", "der@b\u{fc}", "@xn--", "r@"];
        for part in parts {
            assert!(matches(part), "{part}");
        }
        for other in ["schnieder", "schnei@", "@example", "%", "@@"] {
            assert!(!matches(other), "{other}");
        }
    }

    #[test]
    fn a_position_is_read_as_it_is_written() {
        for text in ["@here.example", "bob@here.example"] {
            assert_eq!(text.parse::<ListPosition>().unwrap().to_string(), text);
        }
        assert!("bob".parse::<ListPosition>().is_err());
    }
}
