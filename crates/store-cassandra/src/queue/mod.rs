//! The queue of mail for other servers on Cassandra, and its takeover when a node dies.
//!
//! | question | file |
//! |---|---|
//! | what is stored of a message, and what is its state? | `log.rs`, `encoding.rs` |
//! | when is a message accepted? | `acceptance.rs` |
//! | what is written about an attempt? | `changes.rs` |
//! | what does this node have to send? | `waiting.rs`, in memory; `node_queue.rs` |
//! | what is known of a message without reading it? | `recent.rs` |
//! | how do others find the messages of a node? | `slots.rs` |
//! | which node takes over the queue of a dead node, and how? | `duty.rs`, `takeover.rs` |
//! | when does a node become the owner of a message? | `claims.rs`, `pending.rs` |
//! | who finds messages that no node sends? | `stranded.rs`, `custody.rs` |
//! | why does a message that waits not expire? | `renewal.rs` |
//! | what do nodes tell each other? | `statuses.rs`, `notices.rs` |
//!
//! A node sends what it has accepted: it is the *owner* of these messages. So nothing is locked or
//! leased, and a message that is sent at once costs three requests: its due row and its log, then
//! the attempt. Fencing does the rest: a node that could not write a heartbeat for 45 seconds sends
//! nothing, and a takeover begins no earlier than 90 seconds after its last heartbeat.
//!
//! Two rules keep a message from being *stranded*, that is, left without a node that sends it. Its
//! owner has a due row for it, so a successor finds it. And a node forgets a message only when the
//! log says that the message is completed, or that its owner is another node which has not ended.
//!
//! The *log* of a message is its rows in Cassandra. A *due row* says that a node has a message to
//! send in a certain minute, its *slot*. A node's *mark* is its first slot whose rows are still
//! needed. A node has *ended* when it has stopped or is dead; its *successor* takes over its queue.
//! A message is *listed* when its entries are in the owner's memory, from where they are sent.

pub(crate) mod acceptance;
pub(crate) mod changes;
mod claims;
pub(crate) mod custody;
pub(crate) mod duty;
pub(crate) mod encoding;
pub(crate) mod log;
pub(crate) mod node_queue;
mod notices;
mod pending;
mod reading;
mod recent;
mod renewal;
mod slots;
mod statuses;
mod stranded;
mod takeover;
pub(crate) mod waiting;

use std::sync::Arc;

use cassmail_mail::{EntryId, MessageId, UnixTime};
use cassmail_store::queue::{
    Attempt, DueEntry, DuePosition, EntryState, NodeStatuses, Queue, QueueEntry, QueueExpiry,
};
use cassmail_store::{BodyReader, StoreFuture};

use crate::Cassandra;
use crate::concurrency::try_each;

/// At most this many entries are postponed at once.
const MAX_CONCURRENT_POSTPONEMENTS: usize = 16;

/// The queue works while the store is full, and no operation is refused because many requests wait:
/// a message whose attempt cannot be recorded is sent again.
impl Queue for Cassandra {
    fn due(
        &self,
        after: Option<DuePosition>,
        until: UnixTime,
        limit: usize,
    ) -> StoreFuture<'_, Vec<DueEntry>> {
        Box::pin(async move {
            let _guard = self.core.session.enter("list the queue")?;
            Ok(self.core.queue.waiting.due(after, until, limit))
        })
    }

    fn entry(&self, id: EntryId) -> StoreFuture<'_, Option<QueueEntry>> {
        Box::pin(async move {
            let _guard = self.core.session.enter("read the queue entry")?;
            self.core.queue_entry(id).await
        })
    }

    fn open_queued(&self, message: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        Box::pin(async move {
            let _guard = self.core.session.enter("open the queued message")?;
            self.core.open_queued(message).await
        })
    }

    fn record(&self, id: EntryId, attempt: Arc<Attempt>) -> StoreFuture<'_, ()> {
        self.core
            .carry_out("record the attempt", move |core| async move {
                core.record_attempt(id, &attempt).await
            })
    }

    fn postpone(&self, entries: Vec<DueEntry>) -> StoreFuture<'_, ()> {
        self.core
            .carry_out("postpone queue entries", move |core| async move {
                let mut changes = Vec::with_capacity(entries.len());
                for due in entries {
                    changes.push(core.postpone_entry(due));
                }
                try_each(MAX_CONCURRENT_POSTPONEMENTS, changes).await
            })
    }

    fn control(&self, id: EntryId, state: EntryState, due: UnixTime) -> StoreFuture<'_, ()> {
        self.core
            .carry_out("change the queue entry", move |core| async move {
                core.control_entry(id, state, due).await
            })
    }

    fn accepts_messages(&self) -> bool {
        self.core.accepts_queued()
    }

    fn is_own(&self, id: EntryId) -> bool {
        self.core.queue.waiting.slot_of(id).is_some()
    }

    fn expiry(&self) -> Option<QueueExpiry> {
        Some(renewal::EXPIRY)
    }

    fn is_fenced(&self) -> bool {
        let now = self.core.clock().now();
        self.core.membership.is_fenced(now)
    }

    fn node_statuses(&self) -> Option<&dyn NodeStatuses> {
        Some(self)
    }
}
