//! Finds aliases: by a part of their address, and by an account that they deliver to.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use cassmail_mail::Address;
use cassmail_store::directory::{DomainAccess, DomainEntry, Referrer};
use futures_util::future::try_join_all;

use super::name_scan::{NAMES_PER_READ, NameBatch, NameScan, SEARCH_TIMEOUT};
use super::{AddressSelection, ListPage, ListPosition, NamePattern};
use crate::administration::aliases::AliasSummary;
use crate::administration::aliases::reference_search::ReferenceSearch;
use crate::administration::{AdminResult, Administration, MAX_CONCURRENT_READS};

/// The time for finding the aliases of an account: half of what its page may take.
const ACCOUNT_ALIASES_TIMEOUT: Duration = Duration::from_millis(50);

/// This many reads are made however long they take, so that a small server shows all aliases of an
/// account also while it is busy.
const MIN_ACCOUNT_ALIASES_READS: usize = 8;

/// Maximum number of aliases that are read for an account if the store has an index of targets.
const MAX_INDEXED_ALIASES: usize = 500;

/// The aliases that have an account as a target.
#[derive(Debug, Default)]
pub struct AccountAliases {
    /// The aliases, those of its own domain first.
    pub aliases: Vec<AliasSummary>,
    /// Whether all aliases were searched.
    pub is_complete: bool,
}

fn alias_addresses(batch: &NameBatch) -> Vec<Address> {
    let aliases = batch.names.iter().filter(|name| !name.is_account);
    aliases.map(|name| batch.address(name)).collect()
}

impl Administration {
    /// A page of the selected aliases. It reads for less than a second.
    pub async fn find_aliases(
        &self,
        selection: &AddressSelection,
        from: Option<ListPosition>,
        limit: usize,
    ) -> AdminResult<ListPage<AliasSummary>> {
        let deadline = self.clock.now().after(SEARCH_TIMEOUT);
        let mut scan = self.scan(selection, from).await?;
        let mut entries = Vec::new();
        while let Some(batch) = scan.read(self, NAMES_PER_READ).await? {
            for addresses in alias_addresses(&batch).chunks(MAX_CONCURRENT_READS) {
                entries.extend(self.read_aliases(addresses).await?);
                if entries.len() > limit {
                    entries.truncate(limit);
                    let next = entries.last().map(|last| (&last.address).into());
                    return Ok(ListPage { entries, next });
                }
            }
            if self.is_past(deadline) {
                break;
            }
        }
        let next = scan.position();
        Ok(ListPage { entries, next })
    }

    /// The aliases in the domains of a caller that have this account as a target, as far as they
    /// are found in the time of a page.
    pub async fn aliases_of(
        &self,
        account: &Address,
        visible: &DomainAccess,
    ) -> AdminResult<AccountAliases> {
        let account = self.directory.canonical(account);
        let search = ReferenceSearch::new(self).await?;
        let mut domains: Vec<_> = search
            .hosted_domains()
            .filter(|domain| visible.has(&domain.name))
            .cloned()
            .collect();
        domains.sort_by_key(|domain| domain.name.canonical() != *account.domain());

        match search.referrers(&search.patterns_for(&account)).await? {
            Some(referrers) => self.aliases_among(referrers, &account, &domains).await,
            None => self.scan_for_aliases(&account, domains).await,
        }
    }

    async fn aliases_among(
        &self,
        referrers: BTreeSet<Referrer>,
        account: &Address,
        domains: &[DomainEntry],
    ) -> AdminResult<AccountAliases> {
        let hosted: HashMap<_, _> = domains
            .iter()
            .map(|domain| &domain.name)
            .zip(0_usize..)
            .collect();
        let mut candidates: Vec<_> = referrers
            .into_iter()
            .filter_map(|referrer| match referrer {
                Referrer::Alias(alias) if hosted.contains_key(alias.domain()) => Some(alias),
                _ => None,
            })
            .collect();
        candidates.sort_by_key(|alias| hosted[alias.domain()]);
        let is_complete = candidates.len() <= MAX_INDEXED_ALIASES;
        candidates.truncate(MAX_INDEXED_ALIASES);

        let mut aliases = Vec::new();
        for addresses in candidates.chunks(MAX_CONCURRENT_READS) {
            aliases.extend(self.aliases_with_target(addresses, account).await?);
        }
        Ok(AccountAliases {
            aliases,
            is_complete,
        })
    }

    async fn scan_for_aliases(
        &self,
        account: &Address,
        domains: Vec<DomainEntry>,
    ) -> AdminResult<AccountAliases> {
        let deadline = self.clock.now().after(ACCOUNT_ALIASES_TIMEOUT);
        let mut scan = NameScan::new(domains, NamePattern::default());
        let (mut found, mut reads) = (AccountAliases::default(), 0);
        let mut is_late = || {
            reads += 1;
            reads > MIN_ACCOUNT_ALIASES_READS && self.is_past(deadline)
        };
        while let Some(batch) = scan.read(self, NAMES_PER_READ).await? {
            for addresses in alias_addresses(&batch).chunks(MAX_CONCURRENT_READS) {
                if is_late() {
                    return Ok(found);
                }
                found
                    .aliases
                    .extend(self.aliases_with_target(addresses, account).await?);
            }
            if is_late() {
                break;
            }
        }
        found.is_complete = scan.position().is_none();
        Ok(found)
    }

    async fn aliases_with_target(
        &self,
        addresses: &[Address],
        account: &Address,
    ) -> AdminResult<Vec<AliasSummary>> {
        let mut aliases = Vec::new();
        for alias in self.read_aliases(addresses).await? {
            if self.has_target(&alias, account).await? {
                aliases.push(alias);
            }
        }
        Ok(aliases)
    }

    async fn has_target(&self, alias: &AliasSummary, account: &Address) -> AdminResult<bool> {
        for target in &alias.targets {
            // Only another domain or a tag can make another address mean the account.
            let canonical = self.directory.canonical(target);
            if canonical
                .local()
                .as_str()
                .starts_with(account.local().as_str())
                && self.meant_by(target, alias.address.domain()).await? == *account
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Those of these addresses that are still aliases.
    async fn read_aliases(&self, addresses: &[Address]) -> AdminResult<Vec<AliasSummary>> {
        let reads = addresses.iter().map(|one| self.store.resolve(one.clone()));
        let entries = addresses.iter().cloned().zip(try_join_all(reads).await?);
        let aliases = entries.filter_map(|(address, entry)| AliasSummary::of((address, entry?)));
        Ok(aliases.collect())
    }
}
