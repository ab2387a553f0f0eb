//! Follows aliases to the accounts and other servers behind them.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::AddressEntry;
use cassmail_store::{AccountLookup, AddressLookup, StoreResult};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::{Directory, MAX_ALIAS_DEPTH, Prefetch};

/// How many members of an alias are read at the same time.
const MAX_CONCURRENT_READS: usize = 16;

/// Everything to which an address leads through aliases.
#[derive(Default)]
pub(super) struct Reached {
    /// The accounts, each once, whether they are enabled or not.
    pub(super) accounts: Vec<AccountId>,
    /// The accounts that were read together with their addresses.
    pub(super) lookups: BTreeMap<AccountId, Box<AccountLookup>>,
    /// The addresses at other servers.
    pub(super) remote: Vec<Address>,
    /// Whether a target is in a disabled domain.
    pub(super) has_disabled_domain: bool,
}

/// What a target of an alias is.
enum Target {
    /// An address in a domain that is served here, with its entry if it exists.
    Local(Option<AddressLookup>),
    InDisabledDomain,
    Remote(Address),
}

/// The results of reads for the members of an alias, in their order.
pub(super) async fn read_concurrently<T>(
    reads: Vec<impl Future<Output = StoreResult<T>>>,
) -> StoreResult<Vec<T>> {
    let results = stream::iter(reads).buffered(MAX_CONCURRENT_READS);
    results.try_collect().await
}

impl Directory {
    /// Follows aliases to accounts. An address that was seen is not followed again, so loops end.
    pub(super) async fn follow_all(
        &self,
        start: AddressLookup,
        prefetch: Prefetch,
    ) -> StoreResult<Reached> {
        let mut seen = BTreeSet::new();
        let mut reached = Reached::default();
        let mut level = vec![start];
        for _depth in 0..=MAX_ALIAS_DEPTH {
            let mut next = Vec::new();
            for AddressLookup { entry, account } in level.drain(..) {
                match entry {
                    AddressEntry::Account { id, .. } if reached.accounts.contains(&id) => {}
                    AddressEntry::Account { id, .. } => {
                        reached.accounts.push(id);
                        reached.lookups.extend(account.map(|account| (id, account)));
                    }
                    AddressEntry::Alias { targets, .. } => next.extend(targets),
                    AddressEntry::Removed { .. } => {}
                }
            }
            next.retain(|target| seen.insert(self.canonical(target)));
            if next.is_empty() {
                break;
            }
            let reads = next
                .into_iter()
                .map(|target| self.follow(target, prefetch))
                .collect();
            for target in read_concurrently(reads).await? {
                match target {
                    Target::Local(entry) => level.extend(entry),
                    Target::InDisabledDomain => reached.has_disabled_domain = true,
                    Target::Remote(address) if self.can_forward => reached.remote.push(address),
                    Target::Remote(_) => {}
                }
            }
        }
        Ok(reached)
    }

    async fn follow(&self, target: Address, prefetch: Prefetch) -> StoreResult<Target> {
        Ok(match self.in_its_domain(&target).await? {
            Some((_, domain)) if domain.is_disabled => Target::InDisabledDomain,
            Some((target, domain)) => Target::Local(self.find(&target, &domain, prefetch).await?),
            None => Target::Remote(target),
        })
    }
}
