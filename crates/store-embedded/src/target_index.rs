//! Finds the aliases and accounts that have a target, without reading all of them each time.
//!
//! The index is only in memory, and is filled by the first search. Entries stay when their target
//! is removed, since the caller reads each referrer anyway.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use cassmail_mail::{Address, Domain};
use cassmail_store::StoreResult;
use cassmail_store::directory::{AddressEntry, Profile, Referrer, TargetPattern};
use parking_lot::Mutex;

use crate::index::{RowChange, Space};
use crate::rows::{account_of, address_of};
use crate::shared::{Shared, Verb, engine, unreadable};

const SEARCH: Verb = "search the targets";

/// The referrers of each target, by its domain and its key.
type Referrers = BTreeMap<Domain, BTreeMap<String, BTreeSet<Referrer>>>;

#[derive(Default)]
pub(crate) struct TargetIndex {
    referrers: Mutex<Referrers>,
    /// Whether the rows from before the opening were added. Locked while that is done.
    is_filled: Mutex<bool>,
}

impl TargetIndex {
    /// Adds the targets of a batch. The writer calls it before the batch is visible.
    pub(crate) fn note(&self, batch: &[RowChange]) {
        for ((space, key), value) in batch {
            if let Some(value) = value {
                self.add(*space, key, value);
            }
        }
    }

    fn add(&self, space: Space, key: &[u8], value: &[u8]) {
        let Some((referrer, targets)) = targets_of(space, key, value) else {
            return;
        };
        for target in targets.iter().map(TargetPattern::address) {
            self.referrers
                .lock()
                .entry(target.domain().clone())
                .or_default()
                .entry(target.prefix().to_owned())
                .or_default()
                .insert(referrer.clone());
        }
    }

    /// Blocks for the disk.
    fn fill(&self, shared: &Shared) -> StoreResult<()> {
        let mut is_filled = self.is_filled.lock();
        if *is_filled {
            return Ok(());
        }

        let snapshot = shared.snapshot(SEARCH)?;
        for space in [Space::Address, Space::Profile] {
            snapshot
                .scan(space, &[], None, &mut |key, value| {
                    self.add(space, key, value);
                    ControlFlow::Continue(())
                })
                .map_err(|error| unreadable(SEARCH, error))?;
        }
        *is_filled = true;
        Ok(())
    }
}

/// The aliases and accounts that have such a target, or have had one since the opening.
pub(crate) async fn referrers(
    shared: &Arc<Shared>,
    pattern: &TargetPattern,
) -> StoreResult<Vec<Referrer>> {
    let index = &shared.target_index;
    if index.is_filled.try_lock().as_deref() != Some(&true) {
        let shared = Arc::clone(shared);
        tokio::task::spawn_blocking(move || shared.target_index.fill(&shared))
            .await
            .map_err(|error| engine(SEARCH, error))??;
    }

    let referrers = index.referrers.lock();
    Ok(referrers
        .get(pattern.domain())
        .into_iter()
        .flat_map(|targets| targets.range(pattern.prefix().to_owned()..))
        .take_while(|(key, _)| key.starts_with(pattern.prefix()))
        .flat_map(|(_, referrers)| referrers.iter().cloned())
        .collect())
}

/// None for other rows, and for damaged ones, which pass no mail on.
fn targets_of(space: Space, key: &[u8], value: &[u8]) -> Option<(Referrer, Vec<Address>)> {
    Some(match space {
        Space::Address => (
            Referrer::Alias(address_of(key)?),
            AddressEntry::decode(value).ok()?.into_targets(),
        ),
        Space::Profile => (
            Referrer::Account(account_of(key)?),
            Profile::decode(value).ok()?.into_targets(),
        ),
        _ => return None,
    })
}
