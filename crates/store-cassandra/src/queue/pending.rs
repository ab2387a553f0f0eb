//! Pending messages: this node does not know yet whether it has to send them.
//!
//! A message is pending from the moment that this node may be responsible for it, until `claims.rs`
//! has decided. So no failure and no cancellation can make the node forget a message. A pending
//! message holds the slot of its due row, so that a successor finds it, too.

use std::collections::BTreeMap;
use std::sync::Arc;

use cassmail_mail::{MessageId, Moment};
use parking_lot::Mutex;
use uuid::Uuid;

use crate::queue::waiting::SlotHold;

#[derive(Default)]
pub(crate) struct PendingMessages(Mutex<BTreeMap<MessageId, PendingMessage>>);

#[derive(Clone, Default)]
pub(super) struct PendingMessage {
    /// The node from which this one has to take the message over, whatever its own role is by then.
    pub(super) left_by: Option<Uuid>,
    /// Whether a walk, a scrub or another node has pointed the message out. If this node then has
    /// to take it over, the message was stranded.
    pub(super) is_suspect: bool,
    /// The slot in which this node has a due row for the message.
    pub(super) hold: Option<Arc<SlotHold>>,
    pub(super) claim: Option<Claim>,
    /// Since when this node waits for the successor of the owner to claim the message.
    pub(super) yielded_at: Option<Moment>,
}

/// The row that makes this node the owner of a message.
#[derive(Debug, Clone, Copy)]
pub(super) struct Claim {
    pub(super) node: Uuid,
    /// The number of the row.
    pub(super) n: i32,
    /// When the row was acknowledged; none while it may or may not be stored.
    pub(super) written_at: Option<Moment>,
}

impl PendingMessages {
    fn with<T>(&self, step: impl FnOnce(&mut BTreeMap<MessageId, PendingMessage>) -> T) -> T {
        step(&mut self.0.lock())
    }

    /// Makes a message pending if it is not, and changes what is known about it.
    pub(super) fn upsert(&self, id: MessageId, change: impl FnOnce(&mut PendingMessage)) {
        self.with(|pending| change(pending.entry(id).or_default()));
    }

    /// Makes a message pending for which this node has a due row.
    pub(super) fn add(&self, id: MessageId, hold: impl Into<Arc<SlotHold>>) {
        self.upsert(id, |message| message.hold = Some(hold.into()));
    }

    pub(super) fn get(&self, id: MessageId) -> Option<PendingMessage> {
        self.with(|pending| pending.get(&id).cloned())
    }

    pub(super) fn remove(&self, id: MessageId) {
        self.with(|pending| pending.remove(&id));
    }

    /// All pending messages, the oldest first.
    pub(super) fn ids(&self) -> Vec<MessageId> {
        self.with(|pending| pending.keys().copied().collect())
    }

    /// Whether any pending message was left by `node`.
    pub(super) fn has_any_of(&self, node: Uuid) -> bool {
        self.with(|pending| pending.values().any(|one| one.left_by == Some(node)))
    }

    pub(super) fn len(&self) -> usize {
        self.with(|pending| pending.len())
    }

    /// Call this when the process continues as a new node. Forgets the messages that a successor
    /// finds in the slots of the former node, and keeps the others: a takeover relies on that.
    pub(super) fn forget_messages_with_due_rows(&self) {
        self.with(|pending| pending.retain(|_, message| message.hold.is_none()));
    }
}
