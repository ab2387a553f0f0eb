//! Records delivery attempts, and postpones, holds or cancels queue entries.
//!
//! The order of the writes: first a due row if the entry is due in another slot than before, so
//! that a successor finds it there; then the row in the log. If that row completes the message, the
//! same mutation deletes its small body.

use std::sync::Arc;

use cassmail_mail::{EntryId, FolderKey, UnixTime};
use cassmail_store::queue::{Attempt, DueEntry, EntryState, StoredAttempt};
use cassmail_store::{ErrorKind, StoreError, StoreResult};

use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;
use crate::mail::listing::Body;
use crate::queue::encoding::encode;
use crate::queue::log::{LogStep, MessageLog};
use crate::rows::{Micros, bigint, row};
use crate::statements::Cql;

const RECORD: Verb = "record the attempt";
const POSTPONE: Verb = "postpone queue entries";
const CONTROL: Verb = "change the queue entry";
const RELEASE: Verb = "delete the body of a sent message";

/// The key that stands for the queue in the set of owners of a shared body. No mail folder has this
/// key, since theirs are UUIDs of version 8.
pub(crate) fn queue_owner() -> FolderKey {
    FolderKey::from_key([0xff; 16])
}

impl Core {
    pub(super) async fn record_attempt(
        self: &Arc<Self>,
        id: EntryId,
        attempt: &Attempt,
    ) -> StoreResult<()> {
        let _lock = self.message_locks.wait_for(id.message).await;
        let log = self.known_log(RECORD, id.message).await?;
        let Some(log) = log.filter(|log| log.open_entry(id.part).is_some()) else {
            // The attempt that completed the entry was recorded, though the answer was lost.
            self.queue.waiting.remove(id);
            return Ok(());
        };
        let entry = log.open_entry(id.part);
        if entry.is_none_or(|entry| attempt.number <= entry.attempts) {
            return Ok(());
        }
        let step = LogStep::Tried {
            part: id.part,
            attempt: StoredAttempt::from(attempt),
        };
        self.change_entry(RECORD, id, &log, step).await
    }

    /// Makes an entry due at another time. Does nothing if the entry is completed.
    pub(super) async fn postpone_entry(self: &Arc<Self>, due: DueEntry) -> StoreResult<()> {
        let DueEntry { position, hint } = due;
        let id = position.id;
        let _lock = self.message_locks.wait_for(id.message).await;
        let log = self.known_log(POSTPONE, id.message).await?;
        let Some(log) = log.filter(|log| log.open_entry(id.part).is_some()) else {
            return Ok(());
        };
        let step = LogStep::Postponed {
            part: id.part,
            due: position.at,
            hint,
        };
        self.change_entry(POSTPONE, id, &log, step).await
    }

    pub(super) async fn control_entry(
        self: &Arc<Self>,
        id: EntryId,
        state: EntryState,
        due: UnixTime,
    ) -> StoreResult<()> {
        let _lock = self.message_locks.wait_for(id.message).await;
        let mut log = self.known_log(CONTROL, id.message).await?;
        if log.is_none() {
            // After an uncertain commit a single replica may have the message, which is sent later.
            log = self
                .read_log_at(ConsistencyProfile::Proof, CONTROL, id.message)
                .await?
                .map(Arc::new);
        }
        let log = log.filter(|log| log.open_entry(id.part).is_some());
        let log = log.ok_or_else(|| StoreError::new(ErrorKind::Missing, CONTROL))?;
        let part = id.part;
        let step = LogStep::Controlled { part, state, due };
        self.change_entry(CONTROL, id, &log, step).await
    }

    /// Appends a row to a log, and updates the entry in memory. If the entry is not listed here,
    /// the owner gets a notice instead.
    async fn change_entry(
        self: &Arc<Self>,
        verb: Verb,
        id: EntryId,
        log: &MessageLog,
        step: LogStep,
    ) -> StoreResult<()> {
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        // The number of a claim is not reused, even if the claim may not be stored yet.
        let claim = self.queue.pending.get(id.message).and_then(|one| one.claim);
        let n = claim.map_or(log.next, |claim| log.next.max(claim.n.saturating_add(1)));
        let own = self.membership.node();
        let encoded = encode(&step);
        let mut after = log.clone();
        after.add(n, own, step);
        let slot = self.queue.waiting.slot_of(id);
        let entry = after.open_entry(id.part);
        let hold = match (slot, entry) {
            (Some(slot), Some(entry)) => {
                let current = self.join_queue(deadline).await?;
                let hold = self.queue.waiting.hold(entry.due, current);
                if hold.place.slot != slot {
                    self.put_due(verb, deadline, hold.place, id.message).await?;
                }
                Some(hold)
            }
            _ => None,
        };
        let mut change = vec![(
            Cql::PutQueued,
            row![id.message, n, own, encoded, self.wall_micros()],
        )];
        if after.is_completed() && after.message.body == Body::Inline {
            let at = Micros::of(id.message).plus(1);
            change.push((Cql::DropQueuedBody, row![at, id.message, after.first]));
        }
        let changed = self.session.change(verb, deadline, change).await;
        if slot.is_none() {
            changed?;
            self.release_chunks(&after);
            self.notify(after.owner, id.message).await;
            return Ok(());
        }
        if let Err(error) = changed {
            // The row may be stored. Its number is not used again, so nothing is overwritten.
            let mut before = log.clone();
            before.next = after.next;
            self.queue.recent.update(Arc::new(before));
            return Err(error);
        }
        match (entry, &hold) {
            (Some(entry), Some(hold)) => self.queue.waiting.update(entry, hold.place.slot),
            _ => self.queue.waiting.remove(id),
        }
        self.release_chunks(&after);
        if after.is_completed() {
            self.queue.recent.remove(id.message);
        } else {
            self.queue.recent.update_after_change(Arc::new(after));
        }
        Ok(())
    }

    /// If a message is completed, deletes its chunks in the background, unless mailboxes need them.
    fn release_chunks(self: &Arc<Self>, log: &MessageLog) {
        let (id, body) = (log.id, log.message.body);
        let Body::Chunks {
            blob,
            count,
            shared,
        } = body
        else {
            return;
        };
        if !log.is_completed() {
            return;
        }
        self.in_background(move |core| async move {
            if shared {
                let queue = queue_owner();
                return core.drop_share(RELEASE, queue, id, blob, count).await;
            }
            core.drop_chunks(RELEASE, id, blob, 0..count).await
        });
    }

    pub(super) fn wall_micros(&self) -> Micros {
        Micros(bigint(self.clock().wall().as_micros()))
    }
}
