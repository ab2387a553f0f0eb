//! The role of a serving node in the queue, and its background tasks besides sending.

use std::sync::Arc;
use std::time::Duration;

use cassmail_store::StoreResult;
use uuid::Uuid;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::heartbeats::NodeEnd;
use crate::cluster::membership::BEAT_INTERVAL;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;

/// What a node does with mail for other servers. Of the living nodes, those with the highest role
/// take over the queues of nodes that have ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueueRole {
    /// The node refuses mail for other servers, and never takes any over.
    Off,
    /// The node accepts mail for other servers and sends none. It takes over mail of other nodes,
    /// and keeps it, only while no node sends.
    Hold,
    /// The node sends mail to other servers.
    Send,
}

impl QueueRole {
    /// The value of the column `queue_role`.
    pub(crate) fn to_cell(self) -> i8 {
        self as i8
    }

    /// The role in the column `queue_role` of a node whose column `sends` is not true.
    pub(crate) fn from_cell(cell: i8) -> Self {
        if cell == Self::Hold.to_cell() {
            Self::Hold
        } else {
            Self::Off
        }
    }
}

/// How a serving node takes part in the queue of mail for other servers.
pub struct QueueDuty {
    /// What the node does with mail for other servers.
    pub role: QueueRole,
    /// The queues of another data center are taken over when all of its nodes have been silent for
    /// this long.
    pub far_silence: Duration,
    /// Whether the node walks over the whole queue, to find and rescue stranded messages. False
    /// only in tests, which show that takeovers alone strand nothing.
    pub finds_stranded: bool,
    /// Called when entries were taken over, or changed by another node: these entries may be due
    /// before others that were listed already.
    pub on_change: Box<dyn Fn() + Send + Sync>,
}

impl QueueDuty {
    /// The duty of a node that need not be told of changes.
    pub fn new(role: QueueRole, far_silence: Duration) -> Self {
        Self {
            role,
            far_silence,
            finds_stranded: true,
            on_change: Box::new(|| {}),
        }
    }
}

impl Cassandra {
    /// Sets the role of this process, which from now on does its part for the queues of other
    /// nodes. Each serving node calls this once, whatever its role; a command does not.
    pub fn join_queue_service(&self, duty: QueueDuty) {
        let (core, role, finds_stranded) = (&self.core, duty.role, duty.finds_stranded);
        if core.queue.duty.set(duty).is_err() {
            return;
        }
        core.membership.set_role(role);
        // Write a heartbeat now, so that the other nodes count on this one, and it need not wait to
        // send.
        core.in_background(|core| async move {
            let beaten = core.beat(core.session.deadline(CHANGE_TIMEOUT)).await;
            if let Err(error) = beaten {
                tracing::debug!(?error, "first heartbeat failed, will try again");
            }
            Ok(())
        });
        core.start_renewals();
        if finds_stranded {
            core.start_queue_walk();
        }
    }
}

impl Core {
    /// Starts the background tasks of the queue, which run while the store is open.
    pub(crate) fn start_queue_tasks(self: &Arc<Self>) {
        self.repeat(|core| async move {
            let has_more = core.maintain_queue().await?;
            Ok(if has_more {
                Duration::ZERO
            } else {
                BEAT_INTERVAL
            })
        });
        self.repeat(|core| async move { core.move_queue_mark().await.map(|()| BEAT_INTERVAL) });
    }

    /// Does one round of the background work: notices, takeovers and pending messages. A part that
    /// fails does not hold up the others. Returns true if a takeover has more to do immediately.
    pub(crate) async fn maintain_queue(&self) -> StoreResult<bool> {
        let mut takeovers = self.queue.takeovers.lock().await;
        if self.membership.is_fenced(self.clock().now()) {
            return Ok(false);
        }
        let handed_back = self.hand_back().await;
        let noticed = self.read_notices().await;
        let taken_over = self.take_over_queues(&mut takeovers).await;
        let resolved = self.resolve_all(&self.queue.pending.ids()).await;
        if matches!(taken_over, Ok(true)) {
            return taken_over;
        }
        handed_back.and(noticed).and(resolved).and(taken_over)
    }

    /// Hands mail back: a node on hold keeps the mail of other nodes only while no node sends. When
    /// one does, this process leaves its whole queue to that node, as it would by a restart.
    async fn hand_back(&self) -> StoreResult<()> {
        let queue = &self.queue;
        if !queue.has_taken_over() || queue.waiting.is_empty() || self.may_take_over() {
            return Ok(());
        }
        let Some(former) = self.become_new_node() else {
            return Ok(());
        };
        let text = "held mail for other servers left to a node that sends";
        tracing::info!(event = crate::MAINTAINED, node = %former.node, "{text}");
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.end_beat(&former, NodeEnd::Stopped, deadline).await
    }

    /// Whether this node may take mail over: it sends, or it holds and no node sends.
    pub(crate) fn may_take_over(&self) -> bool {
        let membership = &self.membership;
        membership.among_others(|own, others| others.may_take_over(own))
    }

    /// Whether another node has stopped or is dead, as far as its queue is concerned. An unknown
    /// node counts as ended.
    pub(crate) fn has_ended(&self, node: Uuid) -> bool {
        let (membership, far_silence) = (&self.membership, self.queue.far_silence());
        membership.among_others(|own, others| others.has_ended(own, node, far_silence))
    }

    /// Where the rows of a node that has ended are, which decides how they are read.
    pub(super) fn access_to(&self, node: Uuid) -> Access {
        let far_silence = self.queue.far_silence();
        let is_cut = self.session.breaker.is_degraded();
        self.membership.among_others(|own, others| {
            match others.get(node).filter(|last| last.center != own.center) {
                None => Access::Near,
                Some(far) if is_cut && others.is_center_silent(&far.center, far_silence) => {
                    Access::Lost
                }
                Some(_) => Access::Far,
            }
        })
    }
}

/// Where the rows of another node are, seen from this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// In this data center: a local quorum has all rows that were acknowledged to the node.
    Near,
    /// In another data center, which may have acknowledged some rows alone.
    Far,
    /// In a data center that has been unreachable for long: only rows that have arrived here can be
    /// read.
    Lost,
}

impl Access {
    /// The profile, and so the consistency level, with which the rows are read.
    pub(super) fn level(self) -> ConsistencyProfile {
        match self {
            Self::Near | Self::Lost => ConsistencyProfile::Read,
            Self::Far => ConsistencyProfile::Heal,
        }
    }
}
