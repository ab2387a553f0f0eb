//! Finds accounts, aliases and domains by a part of their names.

use cassmail_mail::{Address, Domain};
use cassmail_store::directory::{AddressEntry, DomainAccess};

use super::NamePattern;
use super::name_scan::{NAMES_PER_READ, NameScan, SEARCH_TIMEOUT};
use crate::administration::{AdminResult, Administration};

/// Maximum number of names of each kind in the result of a search.
const MAX_SHOWN_NAMES: usize = 10;

/// What a search has found.
#[derive(Debug, Default)]
pub struct FoundNames {
    /// What has the text as its whole name.
    pub exact: Option<ExactName>,
    /// The accounts whose address contains the text.
    pub accounts: NameMatches,
    /// The aliases whose address contains the text.
    pub aliases: NameMatches,
    /// The domains whose name contains the text.
    pub domains: NameMatches,
    /// The domain in which the time ran out; none if all addresses were searched.
    pub stopped_in: Option<Domain>,
}

/// Something that exists, by its stored name.
#[derive(Debug)]
pub enum ExactName {
    /// An account.
    Account(Address),
    /// An alias.
    Alias(Address),
    /// A domain.
    Domain(Domain),
}

/// The matches of one kind.
#[derive(Debug, Default)]
pub struct NameMatches {
    /// The first names.
    pub names: Vec<String>,
    /// The number of all.
    pub count: u64,
}

impl NameMatches {
    fn add(&mut self, name: impl FnOnce() -> String) {
        self.count += 1;
        if self.names.len() < MAX_SHOWN_NAMES {
            self.names.push(name());
        }
    }
}

impl Administration {
    /// Searches the names in the domains of a caller, for less than a second.
    pub async fn search(&self, visible: &DomainAccess, text: &str) -> AdminResult<FoundNames> {
        let deadline = self.clock.now().after(SEARCH_TIMEOUT);
        let pattern = NamePattern::new(text);
        let domains = self.visible_domains(visible).await?;
        let mut found = FoundNames {
            exact: self.exact_name(visible, text.trim()).await?,
            ..FoundNames::default()
        };
        for domain in &domains {
            if pattern.matches_domain(&domain.name) {
                found.domains.add(|| domain.name.to_string());
            }
        }
        let mut scan = NameScan::new(domains, pattern);
        while let Some(batch) = scan.read(self, NAMES_PER_READ).await? {
            for name in &batch.names {
                let matches = if name.is_account {
                    &mut found.accounts
                } else {
                    &mut found.aliases
                };
                matches.add(|| batch.address(name).to_string());
            }
            if self.is_past(deadline) {
                break;
            }
        }
        found.stopped_in = scan.position().map(|position| position.domain);
        Ok(found)
    }

    async fn exact_name(
        &self,
        visible: &DomainAccess,
        text: &str,
    ) -> AdminResult<Option<ExactName>> {
        let address = text.parse::<Address>().ok();
        let name = address.as_ref().map(|address| address.domain().clone());
        let Some(name) = name.or_else(|| text.parse().ok()) else {
            return Ok(None);
        };
        let domain = self.directory.domain(&name).await?;
        let Some(domain) = domain.filter(|domain| visible.has(&domain.name)) else {
            return Ok(None);
        };
        let Some(address) = address else {
            return Ok(Some(ExactName::Domain(domain.name)));
        };
        let hosted = domain.alias_of.unwrap_or(domain.name);
        if !visible.has(&hosted) {
            return Ok(None);
        }
        Ok(
            match self.stored_entry(&address.with_domain(hosted)).await? {
                (address, Some(AddressEntry::Account { .. })) => Some(ExactName::Account(address)),
                (address, Some(AddressEntry::Alias { .. })) => Some(ExactName::Alias(address)),
                (_, Some(AddressEntry::Removed { .. }) | None) => None,
            },
        )
    }
}
