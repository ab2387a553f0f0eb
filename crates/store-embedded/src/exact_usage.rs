//! The exact usage of mailboxes: the sums over their listings, kept in memory.
//!
//! The first question about a mailbox lists it. From then on, each published group moves the sum.
//! For that, a sum must belong to the published state: both change under one lock
//! ([`UsageTable::publish`]). A listing takes its snapshot under the same lock, and gets what is
//! published until it ends ([`RunningCount`]).

use std::collections::HashMap;
use std::sync::Arc;

use cassmail_mail::{AccountId, FolderKey};
use cassmail_store::{StoreFuture, StoreResult, Usage};
use parking_lot::{Mutex, MutexGuard};

use crate::Embedded;
use crate::folders::ownership::folders_of;
use crate::format::Format;
use crate::maildrops::{Coverage, LIST, Listing, MAX_DIRECTLY_LISTED};
use crate::shared::{Shared, engine, unreadable};
use crate::writer::ListingChange;

/// The usage of the mailboxes that were asked for since the store was opened.
#[derive(Debug)]
pub(crate) struct UsageTable {
    /// Number of mailboxes in the table; at the limit, all are forgotten at once.
    capacity: usize,
    state: Mutex<TableState>,
}

#[derive(Debug, Default)]
struct TableState {
    known: HashMap<FolderKey, Usage>,
    /// What was published since the snapshots of the listings that are being read.
    since: HashMap<FolderKey, Moved>,
}

/// How the usage of a mailbox has changed.
#[derive(Debug, Clone, Copy, Default)]
struct Moved {
    added: Usage,
    removed: Usage,
    /// Messages of unknown size were removed.
    is_unknown: bool,
}

/// A mailbox that is being listed in order to know its usage.
pub(crate) struct RunningCount<'t> {
    table: &'t UsageTable,
    folder: FolderKey,
    /// False while another listing of this mailbox is being read, whose result is kept.
    is_kept: bool,
}

impl UsageTable {
    /// An empty table for at most this many mailboxes, some 40 bytes each.
    pub(crate) fn with_capacity(capacity: usize) -> Self {
        Self {
            capacity,
            state: Mutex::default(),
        }
    }

    fn get(&self, folder: FolderKey) -> Option<Usage> {
        self.lock().known.get(&folder).copied()
    }

    /// Publishes a state, and moves the sums by the changes that led to it.
    pub(crate) fn publish(&self, changes: &[(FolderKey, ListingChange)], publish: impl FnOnce()) {
        let mut state = self.lock();
        publish();
        for (folder, change) in changes {
            state.apply(*folder, change);
        }
    }

    /// Begins to count a mailbox in the snapshot that `snapshot` returns.
    fn begin_count<T>(
        &self,
        folder: FolderKey,
        snapshot: impl FnOnce() -> StoreResult<T>,
    ) -> StoreResult<(T, RunningCount<'_>)> {
        let mut state = self.lock();
        let snapshot = snapshot()?;
        let is_kept = !state.since.contains_key(&folder);
        if is_kept {
            state.since.insert(folder, Moved::default());
        }
        let count = RunningCount {
            table: self,
            folder,
            is_kept,
        };
        Ok((snapshot, count))
    }

    fn lock(&self) -> MutexGuard<'_, TableState> {
        self.state.lock()
    }
}

impl TableState {
    fn apply(&mut self, folder: FolderKey, change: &ListingChange) {
        let nothing = Usage::default();
        let (added, removed) = match change {
            ListingChange::Added(entry) => (Usage::of_one(entry.size), nothing),
            ListingChange::Removed(_, removed) => (nothing, *removed),
            ListingChange::Updated(_) => return,
            ListingChange::Unknown => return self.forget(folder),
        };
        if let Some(usage) = self.known.get_mut(&folder) {
            *usage = usage.plus(added).minus(removed);
        }
        if let Some(moved) = self.since.get_mut(&folder) {
            moved.added = moved.added.plus(added);
            moved.removed = moved.removed.plus(removed);
        }
    }

    fn forget(&mut self, folder: FolderKey) {
        self.known.remove(&folder);
        if let Some(moved) = self.since.get_mut(&folder) {
            moved.is_unknown = true;
        }
    }
}

impl RunningCount<'_> {
    /// Takes the usage that the listing shows.
    fn finish(mut self, listed: Usage) -> Usage {
        if !std::mem::take(&mut self.is_kept) {
            return listed;
        }
        let mut state = self.table.lock();
        let moved = state.since.remove(&self.folder).unwrap_or_default();
        if moved.is_unknown {
            return listed;
        }
        let usage = listed.plus(moved.added).minus(moved.removed);
        if state.known.len() >= self.table.capacity {
            state.known.clear();
        }
        state.known.insert(self.folder, usage);
        usage
    }
}

impl Drop for RunningCount<'_> {
    /// The listing failed.
    fn drop(&mut self) {
        if self.is_kept {
            self.table.lock().since.remove(&self.folder);
        }
    }
}

impl Embedded {
    /// Implements [`Usages::exact_usage`](cassmail_store::Usages::exact_usage).
    pub(crate) async fn usage_of_all_folders(&self, account: AccountId) -> StoreResult<Usage> {
        let mut usage = self.usage_of(account.inbox()).await?;
        if self.shared.format_file.lacks(Format::IMAP) {
            return Ok(usage);
        }

        let folders = folders_of(&*self.shared.snapshot(LIST)?, account, usize::MAX);
        for folder in folders.map_err(|error| unreadable(LIST, error))? {
            usage = usage.plus(self.usage_of(folder).await?);
            tokio::task::consume_budget().await;
        }
        Ok(usage)
    }

    fn usage_of(&self, folder: FolderKey) -> StoreFuture<'_, Usage> {
        Box::pin(async move {
            drop(self.shared.snapshot(LIST)?);
            if let Some(usage) = self.shared.usage_table.get(folder) {
                return Ok(usage);
            }
            if let Some(usage) = count(&self.shared, folder, MAX_DIRECTLY_LISTED)? {
                return Ok(usage);
            }
            let shared = Arc::clone(&self.shared);
            let counting = move || count(&shared, folder, usize::MAX);
            let counted = tokio::task::spawn_blocking(counting).await;
            let counted = counted.map_err(|error| engine(LIST, error))??;
            Ok(counted.unwrap_or_default())
        })
    }
}

/// Lists a mailbox and keeps its usage; none if it has at least `max_entries` messages.
fn count(shared: &Shared, folder: FolderKey, max_entries: usize) -> StoreResult<Option<Usage>> {
    let begun = shared
        .usage_table
        .begin_count(folder, || shared.snapshot(LIST));
    let (snapshot, count) = begun?;
    let Some(mut listing) = Listing::begin(snapshot, folder)? else {
        return Ok(Some(Usage::default()));
    };
    let is_whole = listing.read(max_entries)? == Coverage::Complete;
    Ok(is_whole.then(|| count.finish(Usage::of(&listing.entries))))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use cassmail_mail::{MaildropEntry, MessageId};

    use super::*;

    fn folder(generation: u64) -> FolderKey {
        AccountId::of(&"alice@example.org".parse().unwrap(), generation).inbox()
    }

    fn usage(messages: u64, octets: u64) -> Usage {
        Usage { messages, octets }
    }

    fn added(octets: u64) -> ListingChange {
        ListingChange::Added(MaildropEntry {
            id: MessageId::from_key([1; 16]),
            size: octets,
            surrogate_size: None,
            imported_uidl: None,
        })
    }

    fn removed(messages: u64, octets: u64) -> ListingChange {
        ListingChange::Removed(BTreeSet::new(), usage(messages, octets))
    }

    /// Counts a mailbox while these changes are published.
    fn count_during(table: &UsageTable, folder: FolderKey, changes: &[ListingChange]) -> Usage {
        let ((), count) = table.begin_count(folder, || Ok(())).unwrap();
        let changes: Vec<_> = changes
            .iter()
            .map(|change| (folder, change.clone()))
            .collect();
        table.publish(&changes, || {});
        count.finish(usage(10, 1000))
    }

    #[test]
    fn a_known_usage_follows_the_published_changes() {
        let (table, alice) = (UsageTable::with_capacity(100), folder(1));
        assert_eq!(count_during(&table, alice, &[]), usage(10, 1000));
        table.publish(&[(alice, added(7)), (alice, removed(3, 500))], || {});
        table.publish(&[(folder(2), added(9))], || {});
        assert_eq!(table.get(alice), Some(usage(8, 507)));
        assert_eq!(table.get(folder(2)), None);
        table.publish(&[(alice, ListingChange::Unknown)], || {});
        assert_eq!(table.get(alice), None);
    }

    #[test]
    fn changes_during_a_listing_are_counted_once() {
        let (table, alice) = (UsageTable::with_capacity(100), folder(1));
        table.publish(&[(alice, added(5))], || {});
        let changes = [added(7), removed(1, 100), added(1)];
        assert_eq!(count_during(&table, alice, &changes), usage(11, 908));
        assert_eq!(table.get(alice), Some(usage(11, 908)));
    }

    #[test]
    fn a_usage_is_not_kept_if_messages_of_unknown_size_were_removed_meanwhile() {
        let (table, alice) = (UsageTable::with_capacity(100), folder(1));
        let changes = [added(7), ListingChange::Unknown];
        assert_eq!(count_during(&table, alice, &changes), usage(10, 1000));
        assert_eq!(table.get(alice), None);
        count_during(&table, alice, &[]);
        assert_eq!(table.get(alice), Some(usage(10, 1000)));
    }

    /// The later one has another snapshot, so it must not take the changes of the first.
    #[test]
    fn of_two_listings_at_once_the_first_is_kept() {
        let (table, alice) = (UsageTable::with_capacity(100), folder(1));
        let ((), first) = table.begin_count(alice, || Ok(())).unwrap();
        table.publish(&[(alice, added(7))], || {});
        let ((), second) = table.begin_count(alice, || Ok(())).unwrap();
        assert_eq!(second.finish(usage(1, 7)), usage(1, 7));
        assert_eq!(table.get(alice), None);
        assert_eq!(first.finish(usage(0, 0)), usage(1, 7));
        assert_eq!(table.get(alice), Some(usage(1, 7)));
    }

    #[test]
    fn a_listing_that_fails_leaves_nothing() {
        let (table, alice) = (UsageTable::with_capacity(100), folder(1));
        drop(table.begin_count(alice, || Ok(())).unwrap());
        assert!(table.lock().since.is_empty());
        assert_eq!(count_during(&table, alice, &[added(1)]), usage(11, 1001));
    }

    #[test]
    fn the_number_of_known_mailboxes_is_limited() {
        let table = UsageTable::with_capacity(3);
        let known = (1..=7).map(|generation| {
            count_during(&table, folder(generation), &[]);
            table.lock().known.len()
        });
        assert_eq!(known.collect::<Vec<_>>(), [1, 2, 3, 1, 2, 3, 1]);
    }
}
