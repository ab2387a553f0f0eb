//! Accepts messages for other servers.
//!
//! The due row of this node is written first, then the log, with a small body in the same mutation:
//! **the point of acceptance**. So each log can be found through the slots of its owner. If the
//! write of the log is uncertain, the message becomes pending, and is sent if the log turns out to
//! be stored.

use std::sync::Arc;

use cassmail_mail::MessageId;
use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult};
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, Deadline};
use crate::error::{Verb, unexpected_answer};
use crate::mail::delivery::{COMMIT, unlisted};
use crate::mail::listing::Body;
use crate::mail::row_time;
use crate::queue::encoding::encode;
use crate::queue::log::{AcceptedMessage, LogStep, MessageLog};
use crate::queue::waiting::Term;
use crate::rows::{Micros, row};
use crate::schema::upgrade::QUEUE_VERSION;
use crate::statements::Cql;

/// Why messages for other servers are refused.
const OLDER_NODE: &str = "an older node that has no queue for other servers is still running";

impl Core {
    /// Fails if this node must refuse messages for other servers: an older node could not take them
    /// over, or the queue is full.
    pub(crate) fn check_queue(&self, verb: Verb) -> StoreResult<()> {
        if !self.accepts_queued() {
            return Err(unexpected_answer(verb, OLDER_NODE));
        }
        if self.queue.is_full() {
            let kind = ErrorKind::Unavailable(Reason::Overloaded);
            return Err(StoreError::new(kind, verb));
        }
        Ok(())
    }

    /// Whether all living nodes know the queue: an older node could not take over this node's
    /// queue.
    pub(super) fn accepts_queued(&self) -> bool {
        let oldest = self.membership.oldest_living_version();
        oldest.is_some_and(|oldest| oldest >= QUEUE_VERSION)
    }

    /// Prepares this node to accept a message, and returns the term for [`Core::enqueue`]. Call
    /// this before the first write by which another node could learn of the message.
    pub(crate) async fn begin_acceptance(&self, deadline: Deadline) -> StoreResult<Term> {
        let kept_out = self.keep_out_nodes_without_queue(deadline).await;
        kept_out.map_err(unlisted)?;
        self.join_queue(deadline).await.map_err(unlisted)?;
        Ok(self.queue.waiting.term())
    }

    /// Puts a message into the queue of this node. `frames` is its body if that is small. `first`
    /// is the number of the first row of its log. The caller has locked the message.
    pub(crate) async fn enqueue(
        &self,
        (id, first): (MessageId, i32),
        message: AcceptedMessage,
        frames: Vec<u8>,
        term: Term,
        deadline: Deadline,
    ) -> StoreResult<()> {
        let hold = self.put_own_due(COMMIT, deadline, id, message.delivery.received_at);
        let hold = Arc::new(hold.await.map_err(unlisted)?);
        if self.queue.waiting.term() != term {
            // This node was fenced meanwhile: a successor may have written the log from a spool
            // record.
            let kind = ErrorKind::Unavailable(Reason::Engine);
            return Err(StoreError::new(kind, COMMIT));
        }
        let node = hold.place.node;
        let message = Arc::new(message);
        let at = Micros::of(id);
        let accepted = encode(&LogStep::Accepted(Arc::clone(&message)));
        let mut log = vec![(Cql::PutQueued, row![id, first, node, accepted, at])];
        // An empty body is written, too: a small body that has no row counts as lost.
        if matches!(message.body, Body::Inline) {
            let at = row_time::of_queued(id, node);
            log.push((Cql::PutQueuedBody, row![id, first, frames, at]));
        }
        let mut written = self.session.change(COMMIT, deadline, log).await;
        let (now, uncertain) = (self.clock().now(), ErrorKind::Indeterminate);
        if written.is_ok() {
            let log = Arc::new(MessageLog::begin(id, first, node, message));
            self.queue.recent.accept(Arc::clone(&log), now);
            if !self.membership.is_fenced(now) && self.queue.list(&log, Arc::clone(&hold), term) {
                return Ok(());
            }
            // This node was fenced: a successor may have looked before these rows were stored.
            self.queue.recent.remove(id);
            written = Err(StoreError::new(uncertain, COMMIT));
        }
        written.inspect_err(|error| {
            if error.kind() == uncertain {
                self.queue.pending.add(id, hold);
            }
        })
    }

    /// Writes the log of a message that `accepted_by` has accepted by a spool record. An existing
    /// log is left alone: if its first row were written again, it would outlive the rows that
    /// follow it.
    pub(crate) async fn restore_log(
        &self,
        verb: Verb,
        id: MessageId,
        accepted_by: Uuid,
        message: AcceptedMessage,
    ) -> StoreResult<()> {
        if self.read_log_widely(verb, id).await?.0.is_some() {
            return Ok(());
        }
        let (key, row) = ((id, 0, accepted_by), LogStep::Accepted(Arc::new(message)));
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.put_log_row(verb, deadline, key, &row, Micros::of(id))
            .await
    }

    /// Writes a row of a log.
    pub(super) async fn put_log_row(
        &self,
        verb: Verb,
        deadline: Deadline,
        (id, n, node): (MessageId, i32, Uuid),
        step: &LogStep,
        at: Micros,
    ) -> StoreResult<()> {
        let row = row![id, n, node, encode(step), at];
        let change = vec![(Cql::PutQueued, row)];
        self.session.change(verb, deadline, change).await
    }
}
