//! The views that this node keeps: those of open folders, and of recently closed ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use cassmail_mail::{FolderKey, FolderView, MessageId, Moment};
use cassmail_store::folders::{CacheBudget, ChangeSignal, ChangeSignals, UidEpoch};
use parking_lot::Mutex;

use super::folder_rows::FolderRows;
use super::freshness::{Baseline, RECHECK_INTERVAL, Staleness};
use super::hints::ShortKey;
use crate::mail::listing::MessageLocation;

/// What a folder and each of its messages take in the cache, roughly, besides keywords.
const FOLDER_SIZE: usize = 4096;
const MESSAGE_SIZE: usize = 640;

/// After healing, waiting sessions are woken within this time.
const HEALED_WAKE_DELAY: Duration = Duration::from_mins(1);

/// What all sessions of one folder share.
pub(super) struct SharedFolder {
    pub(super) key: FolderKey,
    pub(super) epoch: UidEpoch,
    pub(super) view: Mutex<Arc<FolderView>>,
    pub(super) rows: Mutex<FolderRows>,
    pub(super) staleness: Mutex<Staleness>,
    /// The number of refreshes that have begun.
    pub(super) refreshes: AtomicU64,
    /// Locked during a refresh.
    pub(super) progress: tokio::sync::Mutex<Progress>,
}

/// How far the refreshes of a folder have come.
#[derive(Default)]
pub(super) struct Progress {
    /// None until the folder has been listed.
    pub(super) baseline: Option<Baseline>,
    /// The number of the last refresh that has succeeded.
    pub(super) last_success: u64,
}

pub(super) struct ViewCache(Mutex<Folders>);

struct Folders {
    open: BTreeMap<FolderKey, OpenEntry>,
    closed: BTreeMap<FolderKey, Arc<SharedFolder>>,
    /// Counts the closed folders.
    budget: CacheBudget,
}

struct OpenEntry {
    folder: Arc<SharedFolder>,
    sessions: usize,
    signals: ChangeSignals,
    /// When its sessions are woken even without a hint.
    wake_at: Moment,
}

impl SharedFolder {
    fn new(key: FolderKey, epoch: UidEpoch, now: Moment) -> Arc<Self> {
        let validity = epoch.default_validity(key);
        Arc::new(Self {
            key,
            epoch,
            view: Mutex::new(Arc::new(FolderView::new(validity))),
            rows: Mutex::default(),
            staleness: Mutex::new(Staleness::total(now)),
            refreshes: AtomicU64::new(0),
            progress: tokio::sync::Mutex::default(),
        })
    }

    pub(super) fn latest(&self) -> Arc<FolderView> {
        Arc::clone(&self.view.lock())
    }

    pub(super) fn locations(&self, id: MessageId) -> Vec<MessageLocation> {
        self.rows.lock().locations(id)
    }

    fn size(&self) -> usize {
        let messages = self.rows.lock().len();
        FOLDER_SIZE + messages * MESSAGE_SIZE + 2 * self.latest().keywords_size()
    }
}

impl ViewCache {
    /// An empty cache, which keeps at most `capacity` bytes of closed folders.
    pub(super) fn with_capacity(capacity: u64) -> Self {
        Self(Mutex::new(Folders {
            open: BTreeMap::new(),
            closed: BTreeMap::new(),
            budget: CacheBudget::new(capacity),
        }))
    }

    /// Opens a folder for one more session, which has to [close](Self::close) it. A view of another
    /// epoch is replaced; its sessions are woken, and their next refresh fails.
    pub(super) fn open(
        &self,
        key: FolderKey,
        epoch: UidEpoch,
        now: Moment,
        first_wake_at: Moment,
    ) -> (Arc<SharedFolder>, Arc<ChangeSignal>) {
        let folders = &mut *self.0.lock();
        if folders
            .open
            .get(&key)
            .is_some_and(|entry| entry.folder.epoch != epoch)
            && let Some(outdated) = folders.open.remove(&key)
        {
            outdated.signals.raise();
        }

        let cached = folders.evict(key).filter(|folder| folder.epoch == epoch);
        let entry = folders.open.entry(key).or_insert_with(|| OpenEntry {
            folder: cached.unwrap_or_else(|| SharedFolder::new(key, epoch, now)),
            sessions: 0,
            signals: ChangeSignals::default(),
            wake_at: first_wake_at,
        });
        entry.sessions += 1;
        (Arc::clone(&entry.folder), entry.signals.subscribe())
    }

    pub(super) fn close(&self, folder: &Arc<SharedFolder>) {
        let size = folder.size();
        let folders = &mut *self.0.lock();
        match folders.open.get_mut(&folder.key) {
            Some(entry) if !Arc::ptr_eq(&entry.folder, folder) => {}
            Some(entry) if entry.sessions > 1 => entry.sessions -= 1,
            Some(_) => {
                folders.open.remove(&folder.key);
                folders.keep(Arc::clone(folder), size);
            }
            None => {}
        }
    }

    pub(super) fn has_open_folders(&self) -> bool {
        !self.0.lock().open.is_empty()
    }

    /// The folder, if a session has it open.
    pub(super) fn get_open(&self, key: FolderKey) -> Option<Arc<SharedFolder>> {
        let folders = self.0.lock();
        folders
            .open
            .get(&key)
            .map(|entry| Arc::clone(&entry.folder))
    }

    /// Makes the next refresh of a folder read these buckets, and wakes its sessions.
    pub(super) fn note_change(&self, key: FolderKey, buckets: impl Iterator<Item = MessageId>) {
        let folders = self.0.lock();
        if let Some(entry) = folders.open.get(&key) {
            entry.folder.staleness.lock().buckets.extend(buckets);
            entry.signals.raise();
        } else if let Some(folder) = folders.closed.get(&key) {
            folder.staleness.lock().buckets.extend(buckets);
        }
    }

    /// Drops the view of a folder of a removed account, unless sessions still have it open.
    pub(super) fn forget(&self, key: FolderKey) {
        self.0.lock().evict(key);
    }

    /// Wakes the sessions of the folders that other nodes may have changed.
    pub(super) fn wake_hinted(&self, keys: &BTreeSet<ShortKey>) {
        let folders = self.0.lock();
        for key in keys {
            for (_, entry) in folders.open.range(key.folders()) {
                entry.signals.raise();
            }
        }
    }

    /// Makes the next regular check of a folder's sessions due at this time at the latest.
    pub(super) fn wake_by(&self, key: FolderKey, latest: Moment) {
        if let Some(entry) = self.0.lock().open.get_mut(&key) {
            entry.wake_at = entry.wake_at.min(latest);
        }
    }

    /// Wakes the sessions whose regular check is due, and those of another epoch.
    pub(super) fn wake_due(&self, now: Moment, epoch: Option<UidEpoch>) {
        for entry in self.0.lock().open.values_mut() {
            if now >= entry.wake_at {
                entry.wake_at = now.after(RECHECK_INTERVAL);
                entry.folder.staleness.lock().recheck_at = now;
                entry.signals.raise();
            } else if epoch != Some(entry.folder.epoch) {
                entry.signals.raise();
            }
        }
    }

    /// Lets all views expire soon, since healing has brought rows without new stamps. `spread`
    /// returns a random part of a time, so that they are not all read at once.
    pub(super) fn expire_soon(&self, now: Moment, spread: impl Fn(Duration) -> Duration) {
        let is_brought_forward = |folder: &SharedFolder| {
            let staleness = &mut *folder.staleness.lock();
            staleness.recheck_at = now;
            let is_far = staleness.expires_at > now.after(RECHECK_INTERVAL);
            if is_far {
                staleness.expires_at = now.after(spread(RECHECK_INTERVAL));
            }
            is_far
        };

        let folders = &mut *self.0.lock();
        for folder in folders.closed.values() {
            is_brought_forward(folder);
        }
        for entry in folders.open.values_mut() {
            if is_brought_forward(&entry.folder) {
                entry.wake_at = entry.wake_at.min(now.after(spread(HEALED_WAKE_DELAY)));
            }
        }
    }
}

impl Folders {
    /// Keeps a closed folder; those that were closed longest ago make room.
    fn keep(&mut self, folder: Arc<SharedFolder>, size: usize) {
        self.budget.charge(folder.key, size);
        self.closed.insert(folder.key, folder);
        while let Some(key) = self.budget.evict() {
            self.closed.remove(&key);
        }
    }

    fn evict(&mut self, key: FolderKey) -> Option<Arc<SharedFolder>> {
        self.budget.release(key);
        self.closed.remove(&key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Moment = Moment(Duration::ZERO);
    const EPOCH: UidEpoch = UidEpoch(1);

    fn key(number: u8) -> FolderKey {
        FolderKey::from_key([number; 16])
    }

    #[test]
    fn a_closed_view_is_used_again_only_in_its_epoch() {
        let cache = ViewCache::with_capacity(1 << 20);
        let (first, _) = cache.open(key(1), EPOCH, NOW, NOW);
        cache.close(&first);

        let (again, _) = cache.open(key(1), EPOCH, NOW, NOW);
        assert!(Arc::ptr_eq(&first, &again));

        let (later, _) = cache.open(key(1), UidEpoch(2), NOW, NOW);
        assert_ne!(later.latest().validity(), again.latest().validity());
        cache.close(&again);
        assert!(cache.has_open_folders());
    }

    #[test]
    fn the_view_that_was_closed_first_makes_room() {
        let cache = ViewCache::with_capacity(2 * FOLDER_SIZE as u64);
        for number in 1..=3 {
            let (folder, _) = cache.open(key(number), EPOCH, NOW, NOW);
            cache.close(&folder);
        }

        assert!(cache.0.lock().closed.keys().eq(&[key(2), key(3)]));
    }
}
