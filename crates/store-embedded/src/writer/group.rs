//! A group of steps that become durable together: changes of the index, and their bodies.

use std::sync::Arc;

use cassmail_mail::{FolderKey, MessageId};
use cassmail_store::trash::TrashTimes;
use cassmail_store::{ErrorKind, StoreError, StoreResult};
use tokio::sync::oneshot;

use super::bodies::Bodies;
use super::fatal_error::{FatalError, StepError};
use super::listing_changes::{ListingChange, ListingChanges};
use super::write_batch::WriteBatch;
use crate::disk::SegmentNumber;
use crate::index::Snapshot;
use crate::maildrop_row::MaildropRow;
use crate::rows::{
    AddedMessage, MessageOwner, MessageRow, decode_number, maildrop_key, message_key, owned_body,
    segment_key, trash_key,
};
use crate::segment::{Extent, Position, Record};
use crate::shared::Verb;

/// Minimum number of removals from a mailbox whose rows are read in one scan: beginning a scan
/// takes as long as several lookups.
const MIN_REMOVALS_TO_SCAN: usize = 8;

/// A group that is being prepared.
pub(crate) struct Group<'w> {
    pub(crate) bodies: &'w mut Bodies,
    pub(crate) batch: WriteBatch,
    /// Messages whose rows the group adds.
    pub(super) added: Vec<AddedMessage>,
    /// How listings change.
    pub(super) listings: ListingChanges,
    /// Whether written records have to be synced even if the index does not change.
    pub(super) wants_sync: bool,
}

/// A record of a message that was copied to another place.
#[derive(Clone)]
pub(crate) struct MovedRecord {
    pub(crate) id: MessageId,
    pub(crate) from: Extent,
    pub(crate) to: Extent,
}

impl<'w> Group<'w> {
    pub(crate) fn new(bodies: &'w mut Bodies, base: Arc<dyn Snapshot>) -> Self {
        Self {
            bodies,
            batch: WriteBatch::new(base),
            added: Vec::new(),
            listings: ListingChanges::default(),
            wants_sync: false,
        }
    }

    /// Does a step completely or not at all.
    pub(super) fn step<T>(
        &mut self,
        step: impl FnOnce(&mut Self) -> Result<T, StepError>,
    ) -> Result<T, StepError> {
        self.batch.begin_step();
        self.listings.begin_step();
        let added = self.added.len();
        let done = step(self);
        if done.is_err() {
            self.batch.undo_step();
            self.listings.undo_step();
            self.added.truncate(added);
        }
        done
    }

    /// Gives a record its place. If the step fails later, its bytes are dead.
    pub(crate) fn append(&mut self, record: &Record) -> Result<Extent, StepError> {
        self.bodies.append(record)
    }

    /// The row of a message, if it has one.
    pub(crate) fn message(&self, id: MessageId) -> Result<Option<MessageRow>, StepError> {
        match self.batch.get(&message_key(id))? {
            None => Ok(None),
            Some(value) => MessageRow::decode(&value)
                .map(Some)
                .ok_or(StepError::CORRUPT),
        }
    }

    /// Lists a message in one mailbox.
    pub(crate) fn add_listed(&mut self, folder: FolderKey, id: MessageId, row: &MaildropRow) {
        self.batch.put(maildrop_key(folder, id), row.encode());
        let added = ListingChange::Added(row.entry(id));
        self.listings.push(folder, added);
    }

    /// Adds a message; its owners must list it already.
    pub(crate) fn add_message(
        &mut self,
        id: MessageId,
        row: &MessageRow,
        owners: Vec<MessageOwner>,
    ) -> Result<(), StepError> {
        self.add_live(&row.extents)?;
        self.batch.put(message_key(id), row.encode());
        self.added.push(AddedMessage { id, owners });
        Ok(())
    }

    /// Lets `update` change the UID and the attributes in the rows of those messages that a
    /// mailbox still lists.
    pub(crate) fn update_listed(
        &mut self,
        folder: FolderKey,
        ids: &[MessageId],
        mut update: impl FnMut(&mut MaildropRow) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        self.prefetch_listed(folder, ids)?;

        let mut updated = Vec::new();
        for &id in ids {
            let key = maildrop_key(folder, id);
            let Some(before) = self.batch.get(&key)? else {
                continue;
            };
            let mut row = MaildropRow::decode(&before).ok_or(StepError::CORRUPT)?;
            update(&mut row)?;

            let after = row.encode();
            if after != before {
                self.batch.put(key, after);
                updated.push(id);
            }
        }

        if !updated.is_empty() {
            self.listings.push(folder, ListingChange::Updated(updated));
        }
        Ok(())
    }

    /// Reads the rows of messages that are about to be changed or removed in one scan. If other
    /// messages lie between them, the scan ends early, and the remaining rows are looked up.
    pub(crate) fn prefetch_listed(
        &mut self,
        folder: FolderKey,
        ids: &[MessageId],
    ) -> Result<(), StepError> {
        let ends = ids.iter().min().zip(ids.iter().max());
        let Some((&first, &last)) = ends.filter(|_| ids.len() >= MIN_REMOVALS_TO_SCAN) else {
            return Ok(());
        };

        let prefix = folder.to_key();
        let first = maildrop_key(folder, first);
        let last = maildrop_key(folder, last);
        let max_rows = 2 * ids.len();
        Ok(self.batch.prefetch(&prefix, &first, &last, max_rows)?)
    }

    /// Removes a message from one mailbox: with times into its trash, else permanently.
    pub(crate) fn remove_listed(
        &mut self,
        folder: FolderKey,
        id: MessageId,
        trash: Option<TrashTimes>,
    ) -> Result<(), StepError> {
        let Some(row) = self.batch.get(&maildrop_key(folder, id))? else {
            return Ok(());
        };

        self.unlist(folder, id, MaildropRow::decode_size(&row));

        let Some(times) = trash else {
            return self.release(MaildropRow::decode_body(id, &row));
        };
        self.batch
            .put(trash_key(folder, id), [times.encode(), row].concat());
        Ok(())
    }

    /// Removes the row of a message of this size. The caller takes care of its body.
    pub(crate) fn unlist(&mut self, folder: FolderKey, id: MessageId, size: Option<u64>) {
        self.batch.remove(maildrop_key(folder, id));
        let removed = size.map(|size| ListingChange::removal(id, size));
        self.listings
            .push(folder, removed.unwrap_or(ListingChange::Unknown));
    }

    /// Deletes a message from one trash; returns whether it was there.
    pub(crate) fn purge(&mut self, folder: FolderKey, id: MessageId) -> Result<bool, StepError> {
        let key = trash_key(folder, id);
        let Some(row) = self.batch.get(&key)? else {
            return Ok(false);
        };

        let body = owned_body(key.0, &key.1, &row).unwrap_or(id);
        self.batch.remove(key);
        self.release(body)?;
        Ok(true)
    }

    /// Counts one owner more of a message that has one.
    pub(crate) fn retain(&mut self, id: MessageId) -> Result<(), StepError> {
        let mut row = self.message(id)?.ok_or(StepError::CORRUPT)?;
        row.owners = row.owners.saturating_add(1);
        self.batch.put(message_key(id), row.encode());
        Ok(())
    }

    /// Counts one owner less. With its last owner, the message becomes dead in the same group.
    pub(crate) fn release(&mut self, id: MessageId) -> Result<(), StepError> {
        let Some(mut row) = self.message(id)? else {
            return Ok(());
        };
        row.owners = row.owners.saturating_sub(1);
        if row.owners > 0 {
            self.batch.put(message_key(id), row.encode());
            return Ok(());
        }
        self.batch.remove(message_key(id));
        self.subtract_live(&row.extents)
    }

    /// Notes that nothing which is cached of a mailbox holds afterwards, as when its account goes.
    pub(crate) fn note_unknown_change(&mut self, folder: FolderKey) {
        self.listings.push(folder, ListingChange::Unknown);
    }

    /// Points a row to a copy that is on disk. If the record was removed or moved meanwhile, the
    /// copy stays dead.
    pub(crate) fn move_record(&mut self, copy: &MovedRecord) -> Result<(), StepError> {
        let Some(mut row) = self.message(copy.id)? else {
            return Ok(());
        };
        let Some(extent) = row.extents.iter_mut().find(|extent| **extent == copy.from) else {
            return Ok(());
        };

        *extent = copy.to;
        self.batch.put(message_key(copy.id), row.encode());
        self.subtract_live(&[copy.from])?;
        self.add_live(&[copy.to])
    }

    /// Takes over a side segment that is on disk up to `end`.
    pub(crate) fn adopt_segment(&mut self, end: Position) {
        self.bodies.seal_side_segment(end);
        // The cleaner checks each segment that a batch names, so it finds one that stays dead.
        self.set_live(end.segment, 0);
    }

    /// Counts these bytes as live.
    pub(crate) fn add_live(&mut self, extents: &[Extent]) -> Result<(), StepError> {
        for extent in extents {
            let live = self.live(extent.segment)?.saturating_add(extent.length);
            self.set_live(extent.segment, live);
        }
        Ok(())
    }

    /// Counts these bytes as dead.
    pub(crate) fn subtract_live(&mut self, extents: &[Extent]) -> Result<(), StepError> {
        for extent in extents {
            let live = self.live(extent.segment)?.saturating_sub(extent.length);
            self.set_live(extent.segment, live);
        }
        Ok(())
    }

    /// The number of live bytes in a segment.
    pub(crate) fn live(&self, number: SegmentNumber) -> Result<u64, StepError> {
        let value = self.batch.get(&segment_key(number))?;
        let decode = |value: Vec<u8>| decode_number(&value).ok_or(StepError::CORRUPT);
        value.map_or(Ok(0), decode)
    }

    fn set_live(&mut self, number: SegmentNumber, live: u64) {
        if live == 0 {
            self.batch.remove(segment_key(number));
        } else {
            let value = live.to_be_bytes().to_vec();
            self.batch.put(segment_key(number), value);
        }
    }
}

/// A step whose caller waits for the result.
pub(crate) trait PendingStep: Send {
    /// Does the step in the group.
    fn prepare(&mut self, group: &mut Group<'_>) -> Result<(), FatalError>;

    /// Sends the result to the caller, after the group is safe on disk. If it is dropped instead,
    /// the caller gets `ErrorKind::Indeterminate`.
    fn answer(self: Box<Self>);
}

/// The general [`PendingStep`]: a closure, and the channel for its result.
pub(crate) struct ClosureStep<T, F> {
    verb: Verb,
    step: Option<F>,
    done: Option<StoreResult<T>>,
    answer: oneshot::Sender<StoreResult<T>>,
}

impl<T, F> ClosureStep<T, F> {
    pub(crate) fn new(verb: Verb, step: F, answer: oneshot::Sender<StoreResult<T>>) -> Self {
        Self {
            verb,
            step: Some(step),
            done: None,
            answer,
        }
    }
}

impl<T, F> PendingStep for ClosureStep<T, F>
where
    T: Send,
    F: FnOnce(&mut Group<'_>) -> Result<T, StepError> + Send,
{
    fn prepare(&mut self, group: &mut Group<'_>) -> Result<(), FatalError> {
        let Some(step) = self.step.take() else {
            return Ok(());
        };
        self.done = Some(match group.step(step) {
            Ok(done) => Ok(done),
            Err(StepError::Refused(kind)) => Err(StoreError::new(kind, self.verb)),
            Err(StepError::Unreadable(error)) => Err(crate::shared::unreadable(self.verb, error)),
            Err(StepError::Fatal(fatal_error)) => return Err(fatal_error),
        });
        Ok(())
    }

    fn answer(self: Box<Self>) {
        let unknown = || Err(StoreError::new(ErrorKind::Indeterminate, self.verb));
        // The caller may have given up; the step is still done.
        let _ = self.answer.send(self.done.unwrap_or_else(unknown));
    }
}
