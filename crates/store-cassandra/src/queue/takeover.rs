//! Takeover (failover): lets a living node take over the queue of a dead node.
//!
//! The queue of a node that has stopped is taken over in the same way. Start reading at
//! [`Core::take_over_queues`].
//!
//! The successor of the dead node (`cluster/dead_nodes.rs`) reads that node's due rows, from its
//! mark to four hours after its last heartbeat, so the messages that are due come first. The
//! successor makes each message pending, and `claims.rs` does the rest. When no message is pending
//! any more, the queue is closed. Until then nothing is stored about the takeover, so any node can
//! begin it again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cassmail_mail::{MessageId, Moment};
use cassmail_store::StoreResult;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::heartbeats::{Heartbeat, NodeEnd};
use crate::cluster::membership::{BEAT_INTERVAL, NodeSlot};
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::concurrency::run_each;
use crate::queue::duty::{Access, QueueRole};

/// At most this many slots are read at once.
const MAX_CONCURRENT_SLOT_READS: usize = 16;

/// Rows of an unreachable data center may arrive late (hints), so its queues are read again after
/// this long, and when it is back.
const REPEAT_INTERVAL: Duration = Duration::from_hours(1);

/// The stage of each takeover by this node. The key is the dead node and the time of its last
/// heartbeat: a newer heartbeat means that the node has lived again, and needs a new takeover.
#[derive(Default)]
pub(crate) struct Takeovers(BTreeMap<(Uuid, i64), Stage>);

enum Stage {
    Running(Takeover),
    /// Everything that could be read was taken over at this time, but the dead node's data center
    /// was unreachable.
    Incomplete(Moment),
    Closed,
}

struct Takeover {
    /// The slots that were not read yet.
    slots: VecDeque<i64>,
    /// The messages that this node has taken over so far. A message has a due row for each of its
    /// attempts, and is handled only once.
    taken: BTreeSet<MessageId>,
    /// Whether the dead node's spool was swept: it may have messages for the queue, too.
    is_spool_swept: bool,
    /// False if any read had to do without the data center of the dead node.
    is_complete: bool,
}

impl Core {
    /// Takeover (failover): does the next steps to take over the queue of each dead node, or
    /// stopped one, whose successor this node is. Returns true if there is more to do immediately.
    pub(super) async fn take_over_queues(&self, takeovers: &mut Takeovers) -> StoreResult<bool> {
        let (membership, far_silence) = (&self.membership, self.queue.far_silence());
        let left =
            membership.among_others(|own, others| others.queues_to_take_over(own, far_silence));
        let mut before = std::mem::take(&mut takeovers.0);
        let (mut has_more, mut outcome) = (false, Ok(false));
        for dead in left {
            let key = (dead.node, dead.beat);
            let mut stage = before.remove(&key);
            match self.take_over_queue(&dead, &mut stage).await {
                Ok(more) => has_more |= more,
                Err(error) => outcome = Err(error),
            }
            takeovers.0.extend(stage.map(|stage| (key, stage)));
        }
        if has_more { Ok(true) } else { outcome }
    }

    async fn take_over_queue(
        &self,
        dead: &Heartbeat,
        stage: &mut Option<Stage>,
    ) -> StoreResult<bool> {
        let began = self.clock().now();
        let is_lost = self.access_to(dead.node) == Access::Lost;
        let is_due = match stage {
            None => true,
            Some(Stage::Incomplete(at)) => !is_lost || began.since(*at) >= REPEAT_INTERVAL,
            Some(Stage::Running(_) | Stage::Closed) => false,
        };
        if is_due {
            *stage = Some(Stage::Running(self.begin_takeover(dead).await?));
        }
        let Some(Stage::Running(takeover)) = stage else {
            return Ok(false);
        };
        takeover.is_complete &= !is_lost;
        let mut outcome = Ok(());
        let mut unread = takeover.slots.len();
        while unread > 0 {
            if self.clock().now().since(began) > BEAT_INTERVAL {
                // Let other work run, and check again whether this node is still the successor.
                return outcome.map(|()| true);
            }
            let count = unread.min(MAX_CONCURRENT_SLOT_READS);
            outcome = outcome.and(self.take_over_slots(dead.node, takeover, count).await);
            unread -= count;
        }
        if !takeover.taken.is_empty() {
            self.queue.note_takeover(dead.node);
        }
        if !takeover.is_spool_swept {
            self.sweep_spool_of(dead).await?;
            takeover.is_spool_swept = true;
        }
        outcome?;
        if !self.queue.pending.has_any_of(dead.node) {
            *stage = Some(self.end_takeover(dead, takeover).await?);
        }
        Ok(false)
    }

    async fn begin_takeover(&self, dead: &Heartbeat) -> StoreResult<Takeover> {
        let access = self.access_to(dead.node);
        let slots = self.open_slots(access.level(), dead).await?;
        Ok(Takeover {
            slots: slots.into_iter().flatten().collect(),
            taken: BTreeSet::new(),
            is_spool_swept: false,
            is_complete: access != Access::Lost,
        })
    }

    /// Takes over the messages of the next `count` slots. A slot that cannot be read is tried again
    /// after the others.
    async fn take_over_slots(
        &self,
        node: Uuid,
        takeover: &mut Takeover,
        count: usize,
    ) -> StoreResult<()> {
        let access = self.access_to(node);
        takeover.is_complete &= access != Access::Lost;
        let slots: Vec<_> = takeover.slots.drain(..count).collect();
        let mut reads = Vec::with_capacity(count);
        for &slot in &slots {
            reads.push(self.messages_in(access.level(), NodeSlot { node, slot }));
        }
        let (mut seen, mut ids, mut outcome) = (BTreeSet::new(), Vec::new(), Ok(()));
        for (slot, read) in slots.into_iter().zip(run_each(count, reads).await) {
            match read {
                Ok(found) => ids.extend(found.into_iter().filter(|id| seen.insert(*id))),
                Err(error) => {
                    takeover.slots.push_back(slot);
                    outcome = Err(error);
                }
            }
        }
        ids.retain(|id| !takeover.taken.contains(id));
        let pending = &self.queue.pending;
        for &id in &ids {
            pending.upsert(id, |message| message.left_by = Some(node));
        }
        let resolved = self.resolve_all(&ids).await;
        let is_taken = |id| self.queue.waiting.contains(id) || pending.get(id).is_some();
        takeover
            .taken
            .extend(ids.into_iter().filter(|&id| is_taken(id)));
        outcome.and(resolved)
    }

    async fn end_takeover(&self, dead: &Heartbeat, takeover: &Takeover) -> StoreResult<Stage> {
        let is_complete = takeover.is_complete && self.access_to(dead.node) != Access::Lost;
        if is_complete && self.has_open_queue(dead).await? {
            self.close_queue(dead).await?;
        }
        if is_complete && dead.queue_role() != QueueRole::Off {
            let deadline = self.session.deadline(CHANGE_TIMEOUT);
            self.end_beat(dead, NodeEnd::QueueClosed, deadline).await?;
        }
        if !takeover.taken.is_empty() {
            let (node, messages) = (dead.node, takeover.taken.len());
            let text = "mail for other servers taken over from a node that has ended";
            tracing::info!(event = crate::MAINTAINED, %node, messages, "{text}");
        }
        Ok(if is_complete {
            Stage::Closed
        } else {
            Stage::Incomplete(self.clock().now())
        })
    }
}
