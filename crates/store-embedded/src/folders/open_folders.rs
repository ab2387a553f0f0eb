//! The folders that IMAP sessions have open or had recently, with their changed rows.
//!
//! The writer only notes which rows it has changed, and wakes the sessions. They read those rows
//! themselves, so a large folder delays no delivery.
//!
//! The views of closed folders and all summaries share one budget. Neither keeps anything of a
//! removed message: its summary is dropped, and so is a closed view that has it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cassmail_mail::{FolderKey, FolderView, MessageId, Uid};
use cassmail_store::StoreResult;
use cassmail_store::encryption::{BodyKey, KeyId, Keyring};
use cassmail_store::folders::{CacheBudget, ChangeSignal, ChangeSignals, NewSummary, UidEpoch};
use parking_lot::Mutex;

use super::changed_rows::ChangedRows;
use super::refresh::REFRESH;
use super::summaries::FolderSummaries;
use crate::index::Snapshot;
use crate::shared::{Shared, engine};
use crate::writer::ListingChange;

/// Bytes that a cached folder takes besides its messages.
const FOLDER_OVERHEAD: usize = 2048;

/// How this process gives UIDs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Numbering {
    pub(super) epoch: UidEpoch,
    pub(super) lowest_new_uid: Uid,
}

/// The open folders of a store.
pub(crate) struct OpenFolders {
    /// None until the store is prepared for IMAP.
    numbering: OnceLock<Numbering>,
    keyring: Keyring,
    folders: Mutex<Folders>,
}

struct Folders {
    watched: HashMap<FolderKey, WatchedFolder>,
    budget: CacheBudget,
    /// The keys of the messages whose summaries were cached.
    summary_keys: BTreeSet<KeyId>,
}

struct WatchedFolder {
    folder: Arc<SharedFolder>,
    sessions: usize,
    /// Bytes of its view when its last session closed it.
    closed_size: usize,
    changed: ChangedRows,
    signals: ChangeSignals,
    summaries: FolderSummaries,
}

/// What the sessions of one folder share.
pub(super) struct SharedFolder {
    pub(super) key: FolderKey,
    pub(super) numbering: Numbering,
    pub(super) view: Mutex<Arc<FolderView>>,
    /// Locked during a refresh. True if the last one has finished; one that has failed or was
    /// dropped has taken changes that the view lacks.
    pub(super) is_refreshed: tokio::sync::Mutex<bool>,
}

impl OpenFolders {
    /// `cache_size` is the budget in bytes.
    pub(crate) fn new(cache_size: u64, keyring: Keyring) -> Self {
        Self {
            numbering: OnceLock::new(),
            keyring,
            folders: Mutex::new(Folders {
                watched: HashMap::new(),
                budget: CacheBudget::new(cache_size),
                summary_keys: BTreeSet::new(),
            }),
        }
    }

    /// Allows folders to be opened. Only the first call counts.
    pub(super) fn begin_numbering(&self, numbering: Numbering) {
        self.numbering.get_or_init(|| numbering);
    }

    /// None until the store is prepared for IMAP.
    pub(super) fn lowest_new_uid(&self) -> Option<Uid> {
        Some(self.numbering.get()?.lowest_new_uid)
    }

    /// Opens a folder for one more session, which has to [close](Self::close) it.
    pub(super) fn open(
        &self,
        key: FolderKey,
    ) -> StoreResult<(Arc<SharedFolder>, Arc<ChangeSignal>)> {
        let numbering = self.numbering.get();
        let numbering = numbering.ok_or_else(|| engine(REFRESH, "no UIDs are given yet"))?;

        let folders = &mut *self.folders.lock();
        let entry = folders.watched.entry(key);
        let watched = entry.or_insert_with(|| WatchedFolder::new(key, *numbering));

        watched.sessions += 1;
        folders.budget.charge(key, watched.cached_size());
        Ok((Arc::clone(&watched.folder), watched.signals.subscribe()))
    }

    /// Ends one session of a folder. After the last, the folder stays as long as the budget allows.
    pub(super) fn close(&self, folder: &SharedFolder) {
        let view_size = folder.view.lock().memory_size();
        let is_refreshed = folder.is_refreshed.try_lock().is_ok_and(|guard| *guard);

        let folders = &mut *self.folders.lock();
        let Some(watched) = folders.watched.get_mut(&folder.key) else {
            return;
        };
        watched.sessions -= 1;
        watched.closed_size = view_size;
        if watched.sessions == 0 && (!is_refreshed || watched.changed.may_have_removals()) {
            return folders.forget(folder.key);
        }

        folders.budget.charge(folder.key, watched.cached_size());
        folders.evict_excess();
    }

    /// Publishes a state, and notes the changes that led to it.
    pub(crate) fn publish(&self, changes: &[(FolderKey, ListingChange)], publish: impl FnOnce()) {
        let folders = &mut *self.folders.lock();
        publish();

        for (key, change) in changes {
            let Some(watched) = folders.watched.get_mut(key) else {
                continue;
            };
            watched.note(change);
            if watched.sessions == 0 && watched.changed.may_have_removals() {
                folders.forget(*key);
            } else {
                folders.budget.resize(*key, watched.cached_size());
            }
        }
        folders.evict_excess();
    }

    /// The cached summaries of those of these messages that have one.
    pub(super) fn summaries(
        &self,
        key: FolderKey,
        ids: &[MessageId],
    ) -> BTreeMap<MessageId, Bytes> {
        self.drop_summaries_without_key();

        let folders = &mut *self.folders.lock();
        let Some(watched) = folders.watched.get(&key) else {
            return BTreeMap::new();
        };
        folders.budget.charge(key, watched.cached_size());

        let with_summary = |&id| Some((id, watched.summaries.get(id)?));
        ids.iter().filter_map(with_summary).collect()
    }

    /// Caches summaries. Those of one folder take at most three quarters of the budget.
    pub(super) fn add_summaries(&self, key: FolderKey, summaries: &[NewSummary]) {
        let folders = &mut *self.folders.lock();
        let Some(watched) = folders.watched.get_mut(&key) else {
            return;
        };

        for summary in summaries {
            watched.summaries.add(summary);
            if let BodyKey::Key(id) = summary.key {
                folders.summary_keys.insert(id);
            }
        }

        watched
            .summaries
            .shrink_to(folders.budget.capacity() / 4 * 3);
        folders.budget.charge(key, watched.cached_size());
        folders.evict_excess();
    }

    pub(super) fn drop_summaries(&self, key: FolderKey, ids: &[MessageId]) {
        let folders = &mut *self.folders.lock();
        if let Some(watched) = folders.watched.get_mut(&key) {
            for &id in ids {
                watched.summaries.remove(id);
            }
            folders.budget.resize(key, watched.cached_size());
        }
    }

    /// Drops all summaries if the key of any has left the keyring, which is rare.
    pub(crate) fn drop_summaries_without_key(&self) {
        let folders = &mut *self.folders.lock();
        let mut keys = folders.summary_keys.iter();
        if keys.all(|&id| self.keyring.contains(id)) {
            return;
        }

        folders.summary_keys.clear();
        for (&key, watched) in &mut folders.watched {
            watched.summaries = FolderSummaries::default();
            folders.budget.resize(key, watched.cached_size());
        }
    }
}

impl Folders {
    fn forget(&mut self, key: FolderKey) {
        self.watched.remove(&key);
        self.budget.release(key);
    }

    fn evict_excess(&mut self) {
        while let Some(key) = self.budget.evict() {
            match self.watched.get_mut(&key) {
                Some(open) if open.sessions > 0 => open.summaries = FolderSummaries::default(),
                _ => self.forget(key),
            }
        }
    }
}

impl WatchedFolder {
    fn new(key: FolderKey, numbering: Numbering) -> Self {
        let validity = numbering.epoch.default_validity(key);
        let folder = SharedFolder {
            key,
            numbering,
            view: Mutex::new(Arc::new(FolderView::new(validity))),
            is_refreshed: tokio::sync::Mutex::new(false),
        };
        Self {
            folder: Arc::new(folder),
            sessions: 0,
            closed_size: 0,
            changed: ChangedRows::All,
            signals: ChangeSignals::default(),
            summaries: FolderSummaries::default(),
        }
    }

    /// The bytes that an eviction would free.
    fn cached_size(&self) -> usize {
        let closed = FOLDER_OVERHEAD + self.closed_size + self.changed.memory_size();
        self.summaries.size() + if self.sessions == 0 { closed } else { 0 }
    }

    fn note(&mut self, change: &ListingChange) {
        match change {
            ListingChange::Added(_) | ListingChange::Updated(_) => {}
            ListingChange::Removed(ids, _) => ids.iter().for_each(|&id| self.summaries.remove(id)),
            ListingChange::Unknown => self.summaries = FolderSummaries::default(),
        }
        self.changed.add(change);
        self.signals.raise();
    }
}

/// Returns the published state, and the rows of a folder that have changed between the last call
/// and that state.
pub(super) fn take_changes(
    shared: &Shared,
    key: FolderKey,
) -> StoreResult<(Arc<dyn Snapshot>, ChangedRows)> {
    let mut folders = shared.open_folders.folders.lock();
    let snapshot = shared.snapshot(REFRESH)?;

    let changed = folders
        .watched
        .get_mut(&key)
        .map_or(ChangedRows::All, |watched| {
            std::mem::replace(&mut watched.changed, ChangedRows::none())
        });
    Ok((snapshot, changed))
}

/// Makes the next refresh of a folder read these rows.
pub(super) fn keep_changes(shared: &Shared, key: FolderKey, ids: Vec<MessageId>) {
    if let Some(watched) = shared.open_folders.folders.lock().watched.get_mut(&key) {
        watched.changed.add(&ListingChange::Updated(ids));
    }
}
