//! The writer: the only part that changes the index, and creates and removes segments.
//!
//! It processes all waiting requests as one group. The order of its durable steps, and what a crash
//! at each point leaves:
//!
//! 1. Bodies are written to the head segment, in one write. *Crash*: dead bytes.
//! 2. At the same time: the segment is synced; and one batch is applied to the index (rows, live
//!    bytes, and how far bodies were known to be on disk **before** this step, `proven`), and the
//!    index is synced. *Crash*: the rows are there or not, the bodies are there or not. The batch
//!    names the messages it adds as unproven, so the next opening verifies just those and drops
//!    what does not verify: it was never acknowledged.
//! 3. When both are done: the new state is published, and all callers are answered. **Only here can
//!    a 250 or a +OK begin.** *Crash*: all of it stays.
//!
//! The last batch is in doubt at the next opening, and so are the bodies of the last group: a disk
//! may have lost them or damaged them since. So when no request arrives for a moment, one more
//! batch follows, which changes nothing. Then damage in the last group is reported as elsewhere,
//! and drops nothing.
//!
//! While the disks sync, the next group gathers. Readers use the published state, so nothing is
//! visible before it is safe.
//!
//! If no request waits after a small group, zeros are written after the last record, so that later
//! syncs have no blocks to mark as written. *Crash*: zeros are there, as they were before.
//!
//! A failed write or sync ends the store ([`FatalError`]): all waiting callers are told that the
//! outcome is unknown, and the process ends in an orderly way.

mod bodies;
mod candidates;
mod cleaning;
mod fatal_error;
mod group;
mod leaving;
mod listing_changes;
mod parallel_sync;
mod write_batch;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;

use cassmail_mail::FolderKey;
use tokio::sync::oneshot;

pub(crate) use bodies::{Bodies, SegmentPin, SideSegment};
pub(crate) use cleaning::Cleaning;
pub(crate) use fatal_error::{FatalError, StepError};
pub(crate) use group::{ClosureStep, Group, MovedRecord, PendingStep};
pub(crate) use listing_changes::ListingChange;
use listing_changes::ListingChanges;
#[cfg(test)]
pub(crate) use parallel_sync::SimulatedSync;
pub(crate) use parallel_sync::{ParallelSync, SyncThread};
pub(crate) use write_batch::WriteBatch;

use crate::disk::{Ballast, SegmentNumber};
use crate::folder::Lock;
use crate::index::{Index, Snapshot};
use crate::rows::{AddedMessage, encode_added, meta, meta_key, unproven_key};
use crate::segment::{Extent, Position, Record};
use crate::shared::{Shared, State};
use crate::write_queue::{CloseMode, WriterInput};

/// Requests to the writer.
pub(crate) enum Request {
    /// A chunk of a large message; the writer does not sync for it.
    Append(Record, oneshot::Sender<PlacedChunk>),
    /// A step that is answered when it is safe on disk.
    Change(Box<dyn PendingStep>),
    /// The store at one moment, for a backup.
    Checkpoint(oneshot::Sender<Checkpoint>),
}

/// A chunk that has its place, and the pin that keeps it there until the message is committed.
#[derive(Debug)]
pub(crate) struct PlacedChunk {
    pub(crate) extent: Extent,
    pub(crate) _pin: SegmentPin,
}

/// Everything that is safe on disk at one moment.
pub(crate) struct Checkpoint {
    pub(crate) snapshot: Arc<dyn Snapshot>,
    /// Segments that never change again, with their lengths.
    pub(crate) sealed: Vec<(SegmentNumber, u64)>,
    /// The segment that is being written, and how many bytes of it are safe.
    pub(crate) head: Option<(SegmentNumber, u64)>,
    pub(crate) synced: Position,
    /// Keeps segments from being removed.
    _pin: SegmentPin,
}

/// Whether there is more to maintain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MoreWork {
    Yes,
    No,
}

/// Whether the writer continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flow {
    Continues,
    Ended,
}

pub(crate) struct Writer {
    shared: Arc<Shared>,
    index: Box<dyn Index>,
    parallel_sync: Box<dyn ParallelSync>,
    bodies: Bodies,
    cleaning: Cleaning,
    /// The keys of unproven groups, the oldest first.
    unproven: VecDeque<Position>,
    /// The proven position in the index.
    proven: Position,
    /// The last batch has no acknowledged changes.
    is_confirmed: bool,
    more: MoreWork,
    ballast: Option<Ballast>,
    /// Locks the folder until the writer ends.
    _lock: Option<Lock>,
    /// Dropped with the writer: this ends the thread that asks for maintenance.
    _ticking: Option<SyncSender<()>>,
}

/// The parts from which a writer is created.
pub(crate) struct WriterParts {
    pub(crate) index: Box<dyn Index>,
    pub(crate) parallel_sync: Box<dyn ParallelSync>,
    pub(crate) bodies: Bodies,
    pub(crate) cleaning: Cleaning,
    pub(crate) proven: Position,
    pub(crate) ballast: Option<Ballast>,
    pub(crate) lock: Option<Lock>,
    pub(crate) ticking: Option<SyncSender<()>>,
}

impl Writer {
    /// Begins with the result of recovery.
    pub(crate) fn new(shared: Arc<Shared>, parts: WriterParts) -> Self {
        shared.publish(Some(parts.index.snapshot()));
        Self {
            shared,
            index: parts.index,
            parallel_sync: parts.parallel_sync,
            bodies: parts.bodies,
            cleaning: parts.cleaning,
            unproven: VecDeque::new(),
            proven: parts.proven,
            is_confirmed: true,
            more: MoreWork::No,
            ballast: parts.ballast,
            _lock: parts.lock,
            _ticking: parts.ticking,
        }
    }

    /// Works until the store is closed or cannot go on.
    pub(crate) fn run(mut self) {
        let _guard = PanicGuard(Arc::clone(&self.shared));
        loop {
            let input = self.shared.write_queue.wait();
            if self.work(input) == Flow::Ended {
                return self.release();
            }
        }
    }

    /// Processes the waiting requests as one group.
    pub(crate) fn work(&mut self, input: WriterInput) -> Flow {
        if input.end == Some(CloseMode::Abrupt) {
            return Flow::Ended;
        }

        let is_last = input.end.is_some();
        let before = self.bodies.end();
        let mut done = self.group(input);
        if is_last {
            done = done.and_then(|()| self.finish());
        } else if self.shared.write_queue.is_empty() && !self.shared.is_full() {
            // Not on a full disk: without preallocation, zeros take space.
            done = done.and_then(|()| self.bodies.write_zeros_ahead(before));
        }

        match done {
            Ok(()) if is_last => Flow::Ended,
            Ok(()) => Flow::Continues,
            Err(fatal_error) => {
                self.poison(&fatal_error);
                Flow::Ended
            }
        }
    }

    /// Whether the last step of maintenance left work to do.
    #[cfg(test)]
    pub(crate) fn more(&self) -> MoreWork {
        self.more
    }

    /// Callers of changes that are dropped on the way get `ErrorKind::Indeterminate`.
    fn group(&mut self, input: WriterInput) -> Result<(), FatalError> {
        let is_idle = input.requests.is_empty();
        let base = self.index.snapshot();
        let mut group = Group::new(&mut self.bodies, base);
        let mut appended = Vec::new();
        let mut waiting = Vec::new();
        let mut checkpoints = Vec::new();

        for request in input.requests {
            match request {
                Request::Append(record, answer) => match group.append(&record) {
                    Ok(extent) => {
                        let pin = group.bodies.pin(extent.segment);
                        appended.push((PlacedChunk { extent, _pin: pin }, answer));
                    }
                    Err(StepError::Fatal(fatal_error)) => return Err(fatal_error),
                    // Without an answer the message cannot be committed.
                    Err(_) => drop(answer),
                },
                Request::Change(mut change) => {
                    change.prepare(&mut group)?;
                    waiting.push(change);
                }
                Request::Checkpoint(answer) => checkpoints.push(answer),
            }
        }

        if input.maintenance_is_due {
            if self.shared.splits_segments() {
                self.cleaning.keep_parts();
            }
            self.more = self.cleaning.step(&mut group)?;
        }

        group.bodies.write_out()?;
        for (chunk, answer) in appended {
            let _ = answer.send(chunk);
        }

        let Group {
            batch,
            added,
            listings,
            wants_sync,
            ..
        } = group;
        if wants_sync || !batch.is_empty() {
            self.make_durable(batch, &added, &listings)?;
            self.is_confirmed = false;
        } else if is_idle && !self.is_confirmed {
            self.confirm()?;
        }
        for change in waiting {
            change.answer();
        }

        if !checkpoints.is_empty() {
            self.prove_everything()?;
        }
        for answer in checkpoints {
            let _ = answer.send(self.checkpoint());
        }

        if input.maintenance_is_due {
            if let Some(ballast) = &self.ballast {
                ballast.release_if_full(&*self.shared.disk);
                ballast.reserve_if_plenty(&*self.shared.disk);
            }
            self.shared.check_free_space();
            self.shared.open_folders.drop_summaries_without_key();
            self.remove_dead_segments()?;
            self.shared.set_busy(self.more);
            self.shared.maintained.send_replace(());
        }
        Ok(())
    }

    /// Steps 2 and 3 of the order above.
    fn make_durable(
        &mut self,
        mut batch: WriteBatch,
        added: &[AddedMessage],
        listings: &ListingChanges,
    ) -> Result<(), FatalError> {
        let end = self.bodies.end();
        if !added.is_empty() {
            batch.put(unproven_key(end), encode_added(added));
            self.unproven.push_back(end);
        }
        self.prove(&mut batch);

        let segment = self.bodies.unsynced();
        let changes = batch.into_changes();
        self.cleaning.note(&changes);
        self.shared.target_index.note(&changes);
        self.parallel_sync
            .sync_both(segment, &*self.index, changes)?;
        self.bodies.has_synced(end);

        self.publish(listings.as_slice());
        self.shared.read_ahead.forget_removed(listings.as_slice());
        Ok(())
    }

    /// Shows the state of the index to readers, with these changes of listings.
    fn publish(&self, changes: &[(FolderKey, ListingChange)]) {
        let snapshot = self.index.snapshot();
        let publish = || self.shared.publish(Some(snapshot));
        let publish = || self.shared.open_folders.publish(changes, publish);
        let publish = || self.shared.usage_table.publish(changes, publish);
        self.shared.listing_cache.publish(changes, publish);
    }

    /// Notes how far bodies are known to be on disk, and which groups need no verification any
    /// more.
    fn prove(&mut self, batch: &mut WriteBatch) {
        let synced = self.bodies.synced();
        if synced == self.proven {
            return;
        }
        self.proven = synced;
        batch.put(meta_key(meta::PROVEN), synced.encode().to_vec());
        while let Some(end) = self.unproven.pop_front_if(|end| *end <= synced) {
            batch.remove(unproven_key(end));
        }
    }

    /// Applies one more batch, without new data, since the last batch may be lost.
    fn confirm(&mut self) -> Result<(), FatalError> {
        let mut batch = WriteBatch::new(self.index.snapshot());
        let synced = self.bodies.synced().encode().to_vec();
        batch.put(meta_key(meta::PROVEN), synced);
        self.make_durable(batch, &[], &ListingChanges::default())?;
        self.is_confirmed = true;
        Ok(())
    }

    /// Marks all bodies as proven before a backup. An opening truncates the unproven end of a
    /// segment, and a segment that is linked to a backup must never be truncated.
    fn prove_everything(&mut self) -> Result<(), FatalError> {
        if self.bodies.synced() == self.proven {
            return Ok(());
        }
        let nothing = WriteBatch::new(self.index.snapshot());
        self.make_durable(nothing, &[], &ListingChanges::default())
    }

    fn checkpoint(&self) -> Checkpoint {
        let synced = self.bodies.synced();
        let head = self.bodies.head().map(|(number, _)| number);
        let head = head.filter(|number| *number == synced.segment);
        let sealed = self.bodies.sealed().iter();
        Checkpoint {
            snapshot: self.index.snapshot(),
            sealed: sealed.map(|(&number, &length)| (number, length)).collect(),
            head: head.map(|number| (number, synced.offset)),
            synced,
            _pin: self.cleaning.pin(),
        }
    }

    /// Removes segments that no row points into, according to the index on disk.
    fn remove_dead_segments(&mut self) -> Result<(), FatalError> {
        let snapshot = self.index.snapshot();
        let mut dead = self.cleaning.dead(&mut self.bodies, &*snapshot)?;
        dead.extend(self.bodies.take_abandoned());
        if dead.is_empty() {
            return Ok(());
        }
        for number in &dead {
            self.shared.segment_cache.forget(*number);
        }
        self.bodies
            .remove(&dead)
            .map_err(FatalError::of("remove a segment"))?;
        self.shared.check_free_space();
        Ok(())
    }

    /// Ends in order: everything is proven, and unused disk space is freed.
    fn finish(&mut self) -> Result<(), FatalError> {
        self.bodies.seal()?;
        let mut batch = WriteBatch::new(self.index.snapshot());
        self.prove(&mut batch);
        self.index.apply(batch.into_changes())?;
        self.index.sync()?;
        self.index.flush();
        self.more = MoreWork::No;
        self.remove_dead_segments()
    }

    fn poison(&self, fatal_error: &FatalError) {
        poison(&self.shared, &fatal_error.text());
    }

    /// Releases everything, so that another process can open the store.
    pub(crate) fn release(self) {
        let Self {
            shared,
            index,
            _lock: lock,
            ..
        } = self;
        let is_poisoned = matches!(shared.state(), State::Poisoned(_));
        if !is_poisoned {
            shared.publish(None);
            index.close();
        }
        drop(lock);
        if !is_poisoned {
            shared.set_state(State::Closed);
        }
    }
}

/// Ends the store after a failure; all further requests fail.
fn poison(shared: &Shared, why: &str) {
    tracing::error!(
        event = crate::MAINTAINED,
        why,
        "store failed, shutting down"
    );
    shared.set_state(State::Poisoned(why.into()));
    shared.write_queue.end(CloseMode::Abrupt);
}

/// Ends the store if the writer panics: then, as after a failed sync, it is unknown what is on
/// disk.
struct PanicGuard(Arc<Shared>);

impl Drop for PanicGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            poison(&self.0, "the writer panicked");
        }
    }
}
