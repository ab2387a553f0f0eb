//! Brings the view of a folder up to date, and gives UIDs to new messages.
//!
//! 1. **Read** the rows that have changed, and put those with a UID into the view.
//! 2. **Number** the others. One step of the writer changes their rows and the next UID of the
//!    folder. *Crash*: both are there or neither, and no session has seen them.
//! 3. **Read** again. Only published rows reach the view, so each UID in it is on disk.

use std::collections::BTreeSet;
use std::sync::Arc;

use cassmail_mail::{FolderKey, FolderMessage, MessageId, Uid};
use cassmail_store::folders::ChosenValidity;
use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult};

use super::MAX_UPDATES_PER_STEP;
use super::changed_rows::{ChangedRows, RowIds};
use super::open_folders::{SharedFolder, keep_changes, take_changes};
use super::ownership::folder_exists;
use super::uid_lists::chosen_validity;
use crate::decode::Decoder;
use crate::index::{RowKey, Snapshot, Space, go_on_while};
use crate::maildrop_row::MaildropRow;
use crate::maildrops::MAX_DIRECTLY_LISTED;
use crate::rows::{listed_id, maildrop_key, uid_next_key};
use crate::shared::{Shared, Verb, damaged_row, engine, unreadable};
use crate::writer::{Group, StepError};

pub(super) const REFRESH: Verb = "list the mail folder";
const NUMBER: Verb = "give UIDs to new messages";

/// Takes the steps above.
pub(super) async fn refresh(shared: &Shared, folder: &SharedFolder) -> StoreResult<()> {
    let mut is_refreshed = folder.is_refreshed.lock().await;
    let is_view_complete = std::mem::replace(&mut *is_refreshed, false);

    let unnumbered = read_changes(shared, folder, is_view_complete).await?;
    if !unnumbered.is_empty() {
        for portion in unnumbered.chunks(MAX_UPDATES_PER_STEP) {
            number(shared, folder, portion.to_vec()).await?;
        }

        // What has arrived meanwhile waits for the next refresh, so that this one ends.
        let later = read_changes(shared, folder, true).await?;
        keep_changes(shared, folder.key, later);
    }

    *is_refreshed = true;
    Ok(())
}

/// Puts the changed rows into the view, or all rows if it is not complete. Returns the messages
/// that have no UID, in the order of their IDs.
async fn read_changes(
    shared: &Shared,
    folder: &SharedFolder,
    is_view_complete: bool,
) -> StoreResult<Vec<MessageId>> {
    let (snapshot, changed) = take_changes(shared, folder.key)?;
    let rows = match changed {
        ChangedRows::Of(ids) if is_view_complete && ids.count() == 0 => return Ok(Vec::new()),
        ChangedRows::Of(ids) if is_view_complete => FolderRows::of(&*snapshot, folder.key, ids)?,
        ChangedRows::Of(_) | ChangedRows::All => FolderRows::all(snapshot, folder.key).await?,
    };

    let mut view = folder.view.lock();
    let view = Arc::make_mut(&mut view);
    match rows.outdated {
        Outdated::Messages(ids) => view.update(rows.uid_next, &ids, rows.numbered),
        Outdated::All(chosen) => {
            view.set_validity(folder.numbering.epoch.validity_of(folder.key, chosen));
            view.replace(rows.uid_next, rows.numbered);
        }
    }
    Ok(rows.unnumbered)
}

/// Gives the next UIDs to those of the messages that are still listed without one.
async fn number(shared: &Shared, folder: &SharedFolder, ids: Vec<MessageId>) -> StoreResult<()> {
    let key = folder.key;
    let lowest_new_uid = folder.numbering.lowest_new_uid;
    let size = size_of_val(ids.as_slice());

    let step = move |group: &mut Group<'_>| {
        let mut counter = UidCounter::read(group, key, lowest_new_uid)?;
        group.update_listed(key, &ids, |row| {
            if row.uid.is_none() {
                row.uid = Some(counter.take()?);
            }
            Ok(())
        })?;

        counter.store(group);
        Ok(())
    };
    shared.change(NUMBER, size, step).await
}

/// Gives the UIDs of one folder within one step of the writer.
pub(super) struct UidCounter {
    folder: FolderKey,
    next: Uid,
}

impl UidCounter {
    pub(super) fn read(
        group: &Group<'_>,
        folder: FolderKey,
        lowest_new_uid: Uid,
    ) -> Result<Self, StepError> {
        let next = stored_uid_next(group, folder)?.max(lowest_new_uid);
        Ok(Self { folder, next })
    }

    pub(super) fn take(&mut self) -> Result<Uid, StepError> {
        const NO_UID_LEFT: StepError = StepError::Refused(ErrorKind::Unavailable(Reason::Engine));
        let successor = self.next.successor().ok_or(NO_UID_LEFT)?;
        Ok(std::mem::replace(&mut self.next, successor))
    }

    /// Has to end the step.
    pub(super) fn store(self, group: &mut Group<'_>) {
        let value = self.next.get().to_be_bytes().to_vec();
        group.batch.put(uid_next_key(self.folder), value);
    }
}

/// The next UID of a folder. Fails if the folder does not exist.
pub(super) fn stored_uid_next(group: &Group<'_>, folder: FolderKey) -> Result<Uid, StepError> {
    if !folder_exists(&group.batch, folder)? {
        return Err(StepError::MISSING);
    }

    let stored = group.batch.get(&uid_next_key(folder))?;
    decode_uid_next(stored.as_deref()).ok_or(StepError::CORRUPT)
}

/// A folder without the row has given no UID. None if the row is damaged.
pub(super) fn decode_uid_next(value: Option<&[u8]>) -> Option<Uid> {
    value.map_or(Some(Uid::FIRST), |value| Uid::new(Decoder(value).u32()?))
}

/// Rows of a folder, from one snapshot.
struct FolderRows {
    uid_next: Uid,
    numbered: Vec<FolderMessage>,
    unnumbered: Vec<MessageId>,
    outdated: Outdated,
}

/// What has to leave a view.
enum Outdated {
    Messages(BTreeSet<MessageId>),
    /// All messages, and the UIDVALIDITY, for which this one was chosen.
    All(Option<ChosenValidity>),
}

impl FolderRows {
    /// Reads the rows of some messages.
    fn of(snapshot: &dyn Snapshot, folder: FolderKey, ids: RowIds) -> StoreResult<Self> {
        let mut rows = Self::begin(snapshot, folder, Outdated::Messages(ids.removed))?;
        for id in ids.written {
            if let Some(value) = get(snapshot, &maildrop_key(folder, id))? {
                rows.push(id, &value).ok_or_else(|| damaged_row(REFRESH))?;
            }
        }
        Ok(rows)
    }

    /// Reads all rows: the first ones directly, the others in a thread that may block.
    async fn all(snapshot: Arc<dyn Snapshot>, folder: FolderKey) -> StoreResult<Self> {
        let chosen = chosen_validity(&*snapshot, REFRESH, folder)?;
        let mut rows = Self::begin(&*snapshot, folder, Outdated::All(chosen))?;
        let Some(last) = rows.scan(&*snapshot, folder, None, MAX_DIRECTLY_LISTED)? else {
            return Ok(rows);
        };

        let reading = move || {
            let scanned = rows.scan(&*snapshot, folder, Some(last), usize::MAX);
            scanned.map(|_| rows)
        };
        let read = tokio::task::spawn_blocking(reading).await;
        read.unwrap_or_else(|error| Err(engine(REFRESH, error)))
    }

    /// Fails if the folder does not exist: a client would take an empty view for removed mail.
    fn begin(snapshot: &dyn Snapshot, folder: FolderKey, outdated: Outdated) -> StoreResult<Self> {
        if !folder_exists(snapshot, folder).map_err(|error| unreadable(REFRESH, error))? {
            return Err(StoreError::new(ErrorKind::Missing, REFRESH));
        }

        let uid_next = get(snapshot, &uid_next_key(folder))?;
        Ok(Self {
            uid_next: decode_uid_next(uid_next.as_deref()).ok_or_else(|| damaged_row(REFRESH))?,
            numbered: Vec::new(),
            unnumbered: Vec::new(),
            outdated,
        })
    }

    /// Reads at most `max_rows` rows after a message. Returns the last one if more may follow.
    fn scan(
        &mut self,
        snapshot: &dyn Snapshot,
        folder: FolderKey,
        after: Option<MessageId>,
        max_rows: usize,
    ) -> StoreResult<Option<MessageId>> {
        let after = after.map(|id| maildrop_key(folder, id).1);
        let mut count = 0;
        let mut last = None;
        let mut visit = |key: &[u8], value: &[u8]| {
            count += 1;
            last = listed_id(key).filter(|&id| self.push(id, value).is_some());
            go_on_while(last.is_some() && count < max_rows)
        };
        let prefix = folder.to_key();
        let scanned = snapshot.scan(Space::Maildrop, &prefix, after.as_deref(), &mut visit);
        scanned.map_err(|error| unreadable(REFRESH, error))?;

        if count > 0 && last.is_none() {
            return Err(damaged_row(REFRESH));
        }
        Ok(last.filter(|_| count == max_rows))
    }

    /// None if the row is damaged.
    fn push(&mut self, id: MessageId, value: &[u8]) -> Option<()> {
        let row = MaildropRow::decode(value)?;
        match row.uid {
            Some(uid) => self.numbered.push(FolderMessage {
                uid,
                entry: row.entry(id),
                attributes: row.attributes,
            }),
            None => self.unnumbered.push(id),
        }
        Some(())
    }
}

fn get(snapshot: &dyn Snapshot, (space, key): &RowKey) -> StoreResult<Option<Vec<u8>>> {
    let value = snapshot.get(*space, key);
    value.map_err(|error| unreadable(REFRESH, error))
}
