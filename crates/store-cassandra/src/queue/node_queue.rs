//! The queue state of this node in memory, and how a message moves between listed and pending.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cassmail_mail::MessageId;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::cluster::membership::NodeSlot;
use crate::queue::duty::QueueDuty;
use crate::queue::log::MessageLog;
use crate::queue::notices::ReadNotices;
use crate::queue::pending::PendingMessages;
use crate::queue::recent::RecentMessages;
use crate::queue::stranded::{QueueFindings, QueueWalk};
use crate::queue::takeover::Takeovers;
use crate::queue::waiting::{MAX_ENTRIES, SlotHold, Term, WaitingEntries};

/// The default of [`QueueDuty::far_silence`], for commands, which have no setting for it.
const DEFAULT_FAR_SILENCE: Duration = Duration::from_hours(1);

/// Maximum number of nodes that are shown as taken over: each restart of a node is another one.
const MAX_TAKEN_OVER: usize = 8;

#[derive(Default)]
pub(crate) struct NodeQueue {
    /// The listed entries, which this node has to send.
    pub(super) waiting: WaitingEntries,
    /// The messages that this node may have to send.
    pub(super) pending: PendingMessages,
    pub(super) recent: RecentMessages,
    pub(super) notices: ReadNotices,
    pub(super) takeovers: tokio::sync::Mutex<Takeovers>,
    pub(super) walk: tokio::sync::Mutex<QueueWalk>,
    pub(crate) findings: QueueFindings,
    /// Not set in a command, which does not serve.
    pub(super) duty: OnceLock<QueueDuty>,
    /// The mark that was written last; none before the first message.
    mark: Mutex<Option<NodeSlot>>,
    /// Whether this node has claimed a message.
    has_taken_over: AtomicBool,
    /// Whether entries that may be due already have changed since `on_change` was last called.
    has_changed: AtomicBool,
    /// The nodes from whose queues mail was taken over, the latest first.
    taken_over: Mutex<Vec<Uuid>>,
}

impl NodeQueue {
    /// Lists the entries of a message that this node was found to own in `term`. If that term has
    /// ended meanwhile, the message becomes pending instead, and this returns false.
    pub(super) fn list(&self, log: &Arc<MessageLog>, hold: Arc<SlotHold>, term: Term) -> bool {
        self.recent.update(Arc::clone(log));
        let is_listed = self.waiting.put_message(log, hold.place, term);
        if !is_listed {
            self.recent.remove(log.id);
            self.pending.add(log.id, hold);
        }
        is_listed
    }

    /// Notes that mail was taken over from the queue of this node.
    pub(super) fn note_takeover(&self, dead: Uuid) {
        let mut nodes = self.taken_over.lock();
        nodes.retain(|node| *node != dead);
        nodes.insert(0, dead);
        nodes.truncate(MAX_TAKEN_OVER);
    }

    pub(crate) fn taken_over(&self) -> Vec<Uuid> {
        self.taken_over.lock().clone()
    }

    /// Makes a listed message pending: another node may have taken it over.
    pub(super) fn unlist(&self, id: MessageId) {
        if let Some(hold) = self.waiting.hold_of(id) {
            self.pending.add(id, hold);
        }
        self.waiting.remove_message(id);
        self.recent.remove(id);
    }

    /// Forgets a message that this node does not have to send.
    pub(super) fn release(&self, id: MessageId) {
        self.waiting.remove_message(id);
        self.recent.remove(id);
        self.pending.remove(id);
    }

    /// Makes all listed messages pending: this node may have been taken for dead.
    pub(crate) fn suspend(&self) {
        let listed = self.waiting.end_term();
        self.recent.clear();
        for (id, hold) in listed {
            self.pending.add(id, hold);
        }
    }

    /// Forgets the queue, since this process continues as a new node. The messages still belong to
    /// the former node.
    pub(crate) fn forget(&self) {
        self.waiting.end_term();
        self.recent.clear();
        self.pending.forget_messages_with_due_rows();
        self.notices.clear();
        self.has_taken_over.store(false, Ordering::Relaxed);
    }

    /// Whether this node must accept no more messages for other servers.
    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() + self.pending.len() >= MAX_ENTRIES
    }

    pub(crate) fn pending_count(&self) -> usize {
        self.pending.len()
    }

    /// Records that entries have changed that may be due already.
    pub(super) fn set_changed(&self) {
        self.has_changed.store(true, Ordering::SeqCst);
    }

    /// Calls [`QueueDuty::on_change`] if entries have changed, once for all of them.
    pub(super) fn announce_changes(&self) {
        if self.has_changed.swap(false, Ordering::SeqCst)
            && let Some(duty) = self.duty.get()
        {
            (duty.on_change)();
        }
    }

    /// How long all nodes of another data center have to be silent before their queues are taken
    /// over.
    pub(super) fn far_silence(&self) -> Duration {
        self.duty
            .get()
            .map_or(DEFAULT_FAR_SILENCE, |duty| duty.far_silence)
    }

    pub(super) fn set_taken_over(&self) {
        self.has_taken_over.store(true, Ordering::Relaxed);
    }

    pub(super) fn has_taken_over(&self) -> bool {
        self.has_taken_over.load(Ordering::Relaxed)
    }

    /// The slot of the mark that this process has written as `node`.
    pub(super) fn mark_of(&self, node: Uuid) -> Option<i64> {
        let mark = self.mark.lock().filter(|mark| mark.node == node);
        mark.map(|mark| mark.slot)
    }

    pub(super) fn set_mark(&self, mark: NodeSlot) {
        *self.mark.lock() = Some(mark);
    }
}
