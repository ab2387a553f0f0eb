//! The folders that IMAP sessions have open, and the rows that have changed in each.
//!
//! The writer only notes which rows it has changed, and wakes the sessions. They read those rows
//! themselves, so a large folder delays no delivery.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use cassmail_mail::{FolderKey, FolderView, MessageId, Uid};
use cassmail_store::StoreResult;
use cassmail_store::folders::{ChangeSignal, ChangeSignals, ChosenValidity, UidEpoch};
use parking_lot::Mutex;

use super::refresh::REFRESH;
use crate::index::Snapshot;
use crate::shared::{Shared, engine};
use crate::writer::ListingChange;

/// Maximum number of changed rows that are remembered for a folder. After more, it is read again.
const MAX_CHANGED_ROWS: usize = 4096;

/// How this process gives UIDs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Numbering {
    pub(super) epoch: UidEpoch,
    pub(super) lowest_new_uid: Uid,
}

/// The open folders of a store.
#[derive(Default)]
pub(crate) struct OpenFolders {
    /// None until the store is prepared for IMAP.
    numbering: OnceLock<Numbering>,
    folders: Mutex<HashMap<FolderKey, WatchedFolder>>,
}

struct WatchedFolder {
    folder: Arc<SharedFolder>,
    sessions: usize,
    changed: ChangedRows,
    signals: ChangeSignals,
}

/// What the sessions of one folder share.
pub(super) struct SharedFolder {
    pub(super) key: FolderKey,
    pub(super) lowest_new_uid: Uid,
    pub(super) view: Mutex<Arc<FolderView>>,
    /// Locked during a refresh. True if the last one has finished; one that has failed or was
    /// dropped has taken changes that the view lacks.
    pub(super) is_refreshed: tokio::sync::Mutex<bool>,
}

/// The rows of a folder that its view may have wrong.
pub(super) enum ChangedRows {
    Of(RowIds),
    All,
}

/// An ID can be in both sets: an import can store a removed message again, which is then new mail.
#[derive(Default)]
pub(super) struct RowIds {
    pub(super) written: BTreeSet<MessageId>,
    pub(super) removed: BTreeSet<MessageId>,
}

impl RowIds {
    pub(super) fn count(&self) -> usize {
        self.written.len() + self.removed.len()
    }
}

impl ChangedRows {
    fn add(&mut self, change: &ListingChange) {
        let Self::Of(rows) = self else {
            return;
        };
        match change {
            ListingChange::Added(entry) => rows.written.extend([entry.id]),
            ListingChange::Updated(ids) => rows.written.extend(ids),
            ListingChange::Removed(ids, _) => rows.removed.extend(ids),
            ListingChange::Unknown => {
                *self = Self::All;
                return;
            }
        }

        if rows.count() > MAX_CHANGED_ROWS {
            *self = Self::All;
        }
    }
}

impl OpenFolders {
    /// Allows folders to be opened. Only the first call counts.
    pub(super) fn begin_numbering(&self, numbering: Numbering) {
        self.numbering.get_or_init(|| numbering);
    }

    /// Opens a folder for one more session, which has to [close](Self::close) it.
    pub(super) fn open(
        &self,
        key: FolderKey,
        chosen: Option<ChosenValidity>,
    ) -> StoreResult<(Arc<SharedFolder>, Arc<ChangeSignal>)> {
        let numbering = self.numbering.get();
        let numbering = numbering.ok_or_else(|| engine(REFRESH, "no UIDs are given yet"))?;

        let mut folders = self.folders.lock();
        let watched = folders.entry(key).or_insert_with(|| {
            let validity = numbering.epoch.validity_of(key, chosen);
            let folder = SharedFolder {
                key,
                lowest_new_uid: numbering.lowest_new_uid,
                view: Mutex::new(Arc::new(FolderView::new(validity))),
                is_refreshed: tokio::sync::Mutex::new(false),
            };
            WatchedFolder {
                folder: Arc::new(folder),
                sessions: 0,
                changed: ChangedRows::All,
                signals: ChangeSignals::default(),
            }
        });

        watched.sessions += 1;
        Ok((Arc::clone(&watched.folder), watched.signals.subscribe()))
    }

    /// Gives the view of a folder the UIDVALIDITY that was just stored, if the folder is open.
    pub(super) fn set_validity(&self, key: FolderKey, chosen: ChosenValidity) {
        let folders = self.folders.lock();
        let open = folders.get(&key).map(|watched| Arc::clone(&watched.folder));
        drop(folders);

        if let Some((folder, numbering)) = open.zip(self.numbering.get()) {
            let validity = numbering.epoch.validity_of(key, Some(chosen));
            Arc::make_mut(&mut folder.view.lock()).set_validity(validity);
        }
    }

    /// Forgets a folder when its last session has closed it.
    pub(super) fn close(&self, key: FolderKey) {
        if let Entry::Occupied(mut watched) = self.folders.lock().entry(key) {
            watched.get_mut().sessions -= 1;
            if watched.get().sessions == 0 {
                watched.remove();
            }
        }
    }

    /// Publishes a state, and notes the changes that led to it.
    pub(crate) fn publish(&self, changes: &[(FolderKey, ListingChange)], publish: impl FnOnce()) {
        let mut folders = self.folders.lock();
        publish();

        for (key, change) in changes {
            if let Some(watched) = folders.get_mut(key) {
                watched.changed.add(change);
                watched.signals.raise();
            }
        }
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

    let changed = folders.get_mut(&key).map_or(ChangedRows::All, |watched| {
        std::mem::replace(&mut watched.changed, ChangedRows::Of(RowIds::default()))
    });
    Ok((snapshot, changed))
}

/// Makes the next refresh of a folder read these rows.
pub(super) fn keep_changes(shared: &Shared, key: FolderKey, ids: Vec<MessageId>) {
    if let Some(watched) = shared.open_folders.folders.lock().get_mut(&key) {
        watched.changed.add(&ListingChange::Updated(ids));
    }
}
