//! The queue for other servers.
//!
//! The rows of a queued message are written in the same batch as its listings, and removed in the
//! same batch that releases its body. So a crash leaves the message with its entries, or neither.
//! The queue counts as one owner of the message, however many entries there are.

mod rows;

use std::ops::ControlFlow;
use std::sync::Arc;

use cassmail_mail::{Delivery, EntryId, MessageId, UnixTime};
use cassmail_store::queue::{Attempt, DueEntry, DuePosition, EntryState, Queue, QueueEntry};
use cassmail_store::{BodyReader, StoreFuture, StoreResult};
use tokio::runtime::Handle;

pub(crate) use rows::{
    QueuedMessage, decode_entry, decode_hint, due_key, encode_entry, encode_hint, entry_key,
    entry_of, position_of, queued_key,
};

use crate::decode::octets;
use crate::index::{IndexRow, RowKey, Snapshot, Space};
use crate::shared::{Verb, damaged_row, engine, unreadable};
use crate::write_queue::Urgency;
use crate::writer::{Group, StepError};
use crate::{Embedded, reading};

const LIST: Verb = "list the queue";
const READ: Verb = "read the queue entry";
const RECORD: Verb = "record the attempt";

/// Bytes that a change of an entry counts for in the write queue.
const QUEUED_CHANGE_SIZE: usize = 1024;

impl Queue for Embedded {
    fn due(
        &self,
        after: Option<DuePosition>,
        until: UnixTime,
        limit: usize,
    ) -> StoreFuture<'_, Vec<DueEntry>> {
        Box::pin(async move {
            let snapshot = self.shared.snapshot(LIST)?;
            aside(move || list_due(&*snapshot, after, until, limit)).await
        })
    }

    fn entry(&self, id: EntryId) -> StoreFuture<'_, Option<QueueEntry>> {
        Box::pin(async move {
            let (space, key) = entry_key(id);
            let found = self.shared.snapshot(READ)?.get(space, &key);
            let Some(value) = found.map_err(|error| unreadable(READ, error))? else {
                return Ok(None);
            };
            let entry = decode_entry(id, &value);
            entry.map(Some).ok_or_else(|| damaged_row(READ))
        })
    }

    fn open_queued(&self, message: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        Box::pin(reading::open_queued(&self.shared, message))
    }

    fn record(&self, id: EntryId, attempt: Arc<Attempt>) -> StoreFuture<'_, ()> {
        let step = move |group: &mut Group<'_>| {
            change_entry(group, id, |entry| entry.record(&attempt))?;
            Ok(())
        };
        // The connections to other servers end their attempts one by one; they can share a sync.
        Box::pin(
            self.shared
                .change_with(Urgency::Soon, RECORD, QUEUED_CHANGE_SIZE, step),
        )
    }

    fn postpone(&self, entries: Vec<DueEntry>) -> StoreFuture<'_, ()> {
        let size = entries.len().saturating_mul(QUEUED_CHANGE_SIZE);
        let step = move |group: &mut Group<'_>| {
            for DueEntry { position, hint } in entries {
                change_entry(group, position.id, |entry| {
                    (entry.due, entry.hint) = (position.at, hint);
                })?;
            }
            Ok(())
        };
        Box::pin(self.shared.change("postpone queue entries", size, step))
    }

    fn control(&self, id: EntryId, state: EntryState, due: UnixTime) -> StoreFuture<'_, ()> {
        let step = move |group: &mut Group<'_>| {
            let change = |entry: &mut QueueEntry| (entry.state, entry.due) = (state, due);
            change_entry(group, id, change)?.ok_or(StepError::MISSING)
        };
        Box::pin(
            self.shared
                .change("change the queue entry", QUEUED_CHANGE_SIZE, step),
        )
    }
}

/// Reads in a thread that may block: in front of the first entry may be the traces of many that
/// were sent, and passing them must not delay sessions. Without a runtime there are none.
async fn aside<T: Send + 'static>(
    read: impl FnOnce() -> StoreResult<T> + Send + 'static,
) -> StoreResult<T> {
    let Ok(runtime) = Handle::try_current() else {
        return read();
    };
    let read = runtime.spawn_blocking(read).await;
    read.unwrap_or_else(|error| Err(engine(LIST, error)))
}

fn list_due(
    snapshot: &dyn Snapshot,
    after: Option<DuePosition>,
    until: UnixTime,
    limit: usize,
) -> StoreResult<Vec<DueEntry>> {
    let after = after.map(|after| due_key(after).1);
    let (mut due, mut is_damaged) = (Vec::new(), false);
    let scanned = snapshot.scan(Space::Due, &[], after.as_deref(), &mut |key, value| {
        let Some((position, hint)) = position_of(key).zip(decode_hint(value)) else {
            is_damaged = true;
            return ControlFlow::Break(());
        };
        if position.at > until || due.len() >= limit {
            return ControlFlow::Break(());
        }
        due.push(DueEntry { position, hint });
        ControlFlow::Continue(())
    });
    scanned.map_err(|error| unreadable(LIST, error))?;
    if is_damaged {
        return Err(damaged_row(LIST));
    }
    Ok(due)
}

/// The rows of a message with these entries; none if it has no entries.
pub(crate) fn queue_rows(delivery: &Delivery, entries: &[QueueEntry]) -> Vec<IndexRow> {
    let (Some(remote), Some(first)) = (&delivery.remote, entries.first()) else {
        return Vec::new();
    };
    let message = QueuedMessage {
        entries: octets(entries.len()),
        skipped: remote.skipped,
        prepended: remote.prepended.clone(),
    };
    let mut rows = vec![(queued_key(first.id.message), message.encode())];
    rows.extend(entries.iter().flat_map(entry_rows));
    rows
}

/// Queues a message for its recipients at other servers; returns whether it has any.
pub(crate) fn enqueue(
    group: &mut Group<'_>,
    id: MessageId,
    delivery: &Delivery,
    stored: u64,
) -> bool {
    let entries = QueueEntry::of_message(id, delivery, stored);
    for (key, value) in queue_rows(delivery, &entries) {
        group.batch.put(key, value);
    }
    !entries.is_empty()
}

/// The entry, and when it is due.
fn entry_rows(entry: &QueueEntry) -> [IndexRow; 2] {
    let DueEntry { position, hint } = entry.due_entry();
    [
        (entry_key(entry.id), encode_entry(entry)),
        (due_key(position), encode_hint(hint)),
    ]
}

/// Changes an entry, and completes it if no recipient is left; none if it does not exist.
fn change_entry(
    group: &mut Group<'_>,
    id: EntryId,
    change: impl FnOnce(&mut QueueEntry),
) -> Result<Option<()>, StepError> {
    let Some(value) = group.batch.get(&entry_key(id))? else {
        return Ok(None);
    };
    let mut entry = decode_entry(id, &value).ok_or(StepError::CORRUPT)?;
    remove_rows(group, &entry);
    change(&mut entry);
    if entry.is_completed() {
        complete(group, id.message)?;
    } else {
        for (key, value) in entry_rows(&entry) {
            group.batch.put(key, value);
        }
    }
    Ok(Some(()))
}

fn remove_rows(group: &mut Group<'_>, entry: &QueueEntry) {
    group.batch.remove(entry_key(entry.id));
    group.batch.remove(due_key(entry.due_entry().position));
}

/// Counts an entry of a message as completed. With the last one, the queue releases the message.
fn complete(group: &mut Group<'_>, message: MessageId) -> Result<(), StepError> {
    let key = queued_key(message);
    let value = group.batch.get(&key)?;
    let row = value.and_then(|value| QueuedMessage::decode(&value));
    let mut row = row.ok_or(StepError::CORRUPT)?;
    row.entries = row.entries.saturating_sub(1);
    if row.entries > 0 {
        group.batch.put(key, row.encode());
        return Ok(());
    }
    group.batch.remove(key);
    group.release(message)
}

/// Removes a message from the queue as if it had never been there, for recovery.
pub(crate) fn forget(group: &mut Group<'_>, message: MessageId) -> Result<(), StepError> {
    let mut rows: Vec<(RowKey, Vec<u8>)> = Vec::new();
    let base = Arc::clone(group.batch.base());
    base.scan(Space::Queue, &message.to_key(), None, &mut |key, value| {
        rows.push(((Space::Queue, key.to_vec()), value.to_vec()));
        ControlFlow::Continue(())
    })?;
    for (key, value) in rows {
        match entry_of(&key.1) {
            Some(id) => {
                let entry = decode_entry(id, &value).ok_or(StepError::CORRUPT)?;
                remove_rows(group, &entry);
            }
            None => group.batch.remove(key),
        }
    }
    Ok(())
}

/// A row as a backup has it: its entries are held, since they may have been sent when the backup
/// is restored.
pub(crate) fn as_in_a_backup((key, value): IndexRow) -> IndexRow {
    let id = entry_of(&key.1).filter(|_| key.0 == Space::Queue);
    match id.and_then(|id| decode_entry(id, &value)) {
        Some(mut entry) => {
            hold(&mut entry);
            (key, encode_entry(&entry))
        }
        None => (key, value),
    }
}

/// Holds an entry that may have been sent already. One that is cancelled stays so.
pub(crate) fn hold(entry: &mut QueueEntry) {
    if entry.state == EntryState::Active {
        entry.state = EntryState::Held;
    }
}
