//! Writes and reads what a successor needs to find the messages of a node: due rows and the mark.
//!
//! A node writes a due row before it becomes the owner of a message, and before an entry becomes
//! due in another minute (slot). A node's mark is its first slot whose rows are still needed.

use std::ops::RangeInclusive;
use std::time::Duration;

use cassmail_mail::{MessageId, UnixTime};
use cassmail_store::StoreResult;
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::heartbeats::Heartbeat;
use crate::cluster::membership::{NodeSlot, slot_of};
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CHANGE_TIMEOUT, Deadline};
use crate::error::Verb;
use crate::queue::waiting::{MAX_SLOTS_AHEAD, SlotHold};
use crate::rows::{Micros, id_of, row};
use crate::statements::Cql;

const MARK: Verb = "move the mark of the queue";
const READ: Verb = "read the queue of a node";

/// A change begins only if the last heartbeat keeps this node unfenced for at least this long.
const MAX_CHANGE_DURATION: Duration = Duration::from_secs(20);

/// Due rows expire after fourteen days, so a successor reads no more slots than that. Older
/// messages are left to `stranded.rs`.
const MAX_SLOTS: i64 = 14 * 24 * 60 + MAX_SLOTS_AHEAD;

impl Core {
    /// Returns the slot of the last heartbeat. First writes a heartbeat if this node is fenced or
    /// soon would be, and the mark before the first message, so that other nodes find what this one
    /// has to send.
    pub(super) async fn join_queue(&self, deadline: Deadline) -> StoreResult<NodeSlot> {
        let end = self.clock().now().after(MAX_CHANGE_DURATION);
        if self.membership.is_fenced(end) {
            self.beat(deadline).await?;
        }
        let current = self.heartbeat_slot()?;
        if self.queue.mark_of(current.node).is_none() {
            self.put_queue_mark(self.queue.waiting.low_slot(current))
                .await?;
        }
        Ok(current)
    }

    /// Writes a due row of this node for a message that is due at `due`, and holds its slot.
    pub(super) async fn put_own_due(
        &self,
        verb: Verb,
        deadline: Deadline,
        id: MessageId,
        due: UnixTime,
    ) -> StoreResult<SlotHold> {
        let current = self.join_queue(deadline).await?;
        let hold = self.queue.waiting.hold(due, current);
        self.put_due(verb, deadline, hold.place, id).await?;
        Ok(hold)
    }

    /// Writes a due row: the node of `place` has a message to send in that slot.
    pub(super) async fn put_due(
        &self,
        verb: Verb,
        deadline: Deadline,
        place: NodeSlot,
        id: MessageId,
    ) -> StoreResult<()> {
        let row = row![place.node, place.slot, id, self.wall_micros()];
        let change = vec![(Cql::PutDue, row)];
        self.session.change(verb, deadline, change).await
    }

    /// The messages that have due rows in a slot.
    pub(super) async fn messages_in(
        &self,
        level: ConsistencyProfile,
        place: NodeSlot,
    ) -> StoreResult<Vec<MessageId>> {
        let _guard = self.session.enter(READ)?;
        let (session, key) = (&self.session, row![place.node, place.slot]);
        let read = session.read_at::<(CqlTimeuuid,)>(level, READ, Cql::ReadDue, key);
        let rows = read.await?.into_iter();
        Ok(rows.filter_map(|(id,)| id_of(id)).collect())
    }

    /// Moves the mark of a node that has had messages, at most once a minute.
    pub(crate) async fn move_queue_mark(&self) -> StoreResult<()> {
        let Some(current) = self.membership.current_slot() else {
            return Ok(());
        };
        let Some(mark) = self.queue.mark_of(current.node) else {
            return Ok(());
        };
        let low = self.queue.waiting.low_slot(current);
        if low.slot == mark {
            return Ok(());
        }
        self.put_queue_mark(low).await
    }

    async fn put_queue_mark(&self, mark: NodeSlot) -> StoreResult<()> {
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        let row = row![mark.node, mark.slot, time_of(mark.slot)];
        let change = vec![(Cql::PutQueueMark, row)];
        self.session.change(MARK, deadline, change).await?;
        self.queue.set_mark(mark);
        Ok(())
    }

    /// At an orderly shutdown, closes the queue of this node if it is empty. Returns true if
    /// nothing is left for a successor.
    pub(crate) async fn close_own_queue(&self, last: &Heartbeat) -> bool {
        self.queue.mark_of(last.node).is_none()
            || (self.queue.waiting.is_empty() && self.close_queue(last).await.is_ok())
    }

    /// Writes that no message depends any more on the slots of the node whose last heartbeat is
    /// `last`.
    pub(super) async fn close_queue(&self, last: &Heartbeat) -> StoreResult<()> {
        let end = last_slot(last);
        let change = vec![(Cql::PutTaken, row![last.node, end, time_of(end)])];
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.session.change(MARK, deadline, change).await
    }

    /// Whether a node that has ended may have messages that no other node has taken over.
    pub(crate) async fn has_open_queue(&self, dead: &Heartbeat) -> StoreResult<bool> {
        Ok(self
            .open_slots(ConsistencyProfile::Read, dead)
            .await?
            .is_some())
    }

    /// The slots in which a node that has ended may have messages; none if it has never had any, or
    /// if its queue is closed.
    pub(super) async fn open_slots(
        &self,
        level: ConsistencyProfile,
        dead: &Heartbeat,
    ) -> StoreResult<Option<RangeInclusive<i64>>> {
        type MarkCells = (Option<i64>, Option<Uuid>, Option<i64>);
        let (session, key) = (&self.session, row![dead.node]);
        let read = session.read_at::<MarkCells>(level, READ, Cql::ReadQueueMark, key);
        let Some((Some(low), _, done)) = read.await?.pop() else {
            return Ok(None);
        };
        let last = last_slot(dead);
        let is_open = low <= last && done.is_none_or(|done| done < last);
        Ok(is_open.then(|| low.max(last.saturating_sub(MAX_SLOTS))..=last))
    }
}

/// The last slot in which the node whose last heartbeat is `last` can have a due row.
fn last_slot(last: &Heartbeat) -> i64 {
    slot_of(last.beat).saturating_add(MAX_SLOTS_AHEAD)
}

/// The write time for a cell of the mark. These cells only grow, so the value serves as write time.
fn time_of(slot: i64) -> Micros {
    Micros(slot.saturating_mul(60_000_000))
}
