//! Claims pending messages: decides whether this node has to send them. Except for a successful
//! acceptance, every way to become the owner of a message leads here, also a takeover.
//!
//! The log names the owner: the node that accepted the message, or the one with the last claim.
//!
//! | the log says | this node |
//! |---|---|
//! | nothing is left to send, or another living node is the owner | forgets the message |
//! | the owner has ended | writes a due row of its own, then its claim, and reads again |
//! | this node is the owner | lists the message, so that it is sent |
//!
//! So a message is always in the slots of its owner, and each step can be repeated. A claim that
//! may have been stored is written again until it is acknowledged, since other nodes may rely on
//! it.
//!
//! Two nodes may claim a message at once, and an owner that was taken for dead may come back. No
//! lock prevents that. Instead, each node writes before it reads: a claimant writes its claim, and
//! then reads the heartbeats and the log; an owner writes its heartbeat, and then reads the log. So
//! at least one of the two sees the other. A loser that sees the winner forgets the message. A
//! winner that sees a living loser waits, since the loser may be sending the message at that
//! moment.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{MessageId, Moment};
use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult};
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::dead_nodes::OtherNodes;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::concurrency::try_each;
use crate::error::Verb;
use crate::heal::breaker::Reach;
use crate::queue::duty::Access;
use crate::queue::log::{LogStep, MessageLog};
use crate::queue::pending::{Claim, PendingMessage};
use crate::queue::waiting::Term;

const CLAIM: Verb = "take over a message for other servers";

/// At most this many messages are resolved at once: half of the requests that a node has by
/// default, so that mail goes on during a takeover.
const MAX_CONCURRENT_CLAIMS: usize = 128;

/// Number of messages that are resolved before `QueueDuty::on_change` announces the new entries.
const BATCH_SIZE: usize = 2048;

/// A message that was taken from a living node is not sent before this time has passed. By then an
/// attempt that the other node had begun is recorded, unless its server is very slow.
const CONTEST_DELAY: Duration = Duration::from_mins(2);

impl Core {
    /// Decides for each of these pending messages whether this node sends it, as far as that is
    /// possible now. A message for which a request fails stays pending.
    pub(super) async fn resolve_all(&self, ids: &[MessageId]) -> StoreResult<()> {
        let mut outcome = Ok(());
        self.queue.announce_changes();
        for batch in ids.chunks(BATCH_SIZE) {
            outcome = outcome.and(self.resolve_each(batch).await);
            let mut claimed = batch.to_vec();
            claimed.retain(|&id| self.awaits_beats(id));
            if !claimed.is_empty() {
                outcome = outcome.and(self.observe_others().await);
                outcome = outcome.and(self.resolve_each(&claimed).await);
            }
            self.queue.announce_changes();
        }
        outcome
    }

    async fn resolve_each(&self, ids: &[MessageId]) -> StoreResult<()> {
        let mut steps = Vec::with_capacity(ids.len());
        for &id in ids {
            steps.push(async move {
                let _guard = self.session.enter(CLAIM)?;
                let _lock = self.message_locks.wait_for(id).await;
                self.resolve(id).await
            });
        }
        try_each(MAX_CONCURRENT_CLAIMS, steps).await
    }

    /// Makes sure that a node sends a message whose spool record is being swept: `accepted_by` may
    /// have no due row for it. The caller has locked the message.
    pub(crate) async fn resolve_spooled(
        &self,
        id: MessageId,
        accepted_by: Uuid,
    ) -> StoreResult<()> {
        let pending = &self.queue.pending;
        pending.upsert(id, |message| message.left_by = Some(accepted_by));
        let (log, _) = self.read_log_widely(CLAIM, id).await?;
        let own = self.membership.node();
        let is_unclaimed = pending.get(id).is_none_or(|one| one.claim.is_none());
        match log.filter(|log| log.owner == accepted_by && log.owner != own && is_unclaimed) {
            Some(log) => self.claim(&log).await,
            None => self.resolve(id).await,
        }
    }

    /// Makes sure that a node sends a message that is committed again. The caller has locked the
    /// message.
    pub(crate) async fn resolve_now(&self, id: MessageId) -> StoreResult<()> {
        self.queue.pending.upsert(id, |_| ());
        self.resolve(id).await
    }

    /// Takes the next step for a pending message. The caller has locked it.
    async fn resolve(&self, id: MessageId) -> StoreResult<()> {
        let term = self.queue.waiting.term();
        let Some(mut pending) = self.queue.pending.get(id) else {
            return Ok(());
        };
        let own = self.membership.node();
        pending.claim = pending.claim.filter(|claim| claim.node == own);
        if let Some(claim) = pending.claim.filter(|claim| claim.written_at.is_none()) {
            return self.write_claim(id, claim).await;
        }
        match self.read_owner(id, pending.left_by).await? {
            Some(log) if log.owner == own => {
                return self.list_own_message(log, pending, term).await;
            }
            Some(log) if self.has_to_claim(&log, &pending) => {
                if !self.yield_to_successor(&log, &pending) {
                    return self.claim(&log).await;
                }
            }
            _ => self.queue.release(id),
        }
        Ok(())
    }

    /// Reads the log of a message; none if it is missing, completed or damaged. If the owner is
    /// unknown, the heartbeats are read again, so that a living owner is not taken for dead. Fails
    /// if a node that has ended in another data center may have written rows that could not be
    /// read, or if an unknown owner may live there.
    async fn read_owner(
        &self,
        id: MessageId,
        left_by: Option<Uuid>,
    ) -> StoreResult<Option<MessageLog>> {
        let (log, reach) = match self.read_log_widely(CLAIM, id).await {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                tracing::error!(event = crate::MAINTAINED, %id, ?error, "queued message damaged");
                return Ok(None);
            }
            read => read?,
        };
        if log.as_ref().is_some_and(MessageLog::is_completed) {
            return Ok(None);
        }

        let unavailable = || StoreError::new(ErrorKind::Unavailable(Reason::Engine), CLAIM);
        let membership = &self.membership;
        let is_known = |node| membership.of_others(|others| others.get(node).is_some());
        let is_in_doubt = match log.as_ref().map(|log| log.owner) {
            None => left_by.is_some_and(|node| self.access_to(node) != Access::Near),
            // While the data centers were cut off from each other, the node that has ended may have
            // taken the message over from this one.
            Some(owner) if owner == membership.node() => {
                left_by.is_some_and(|node| self.access_to(node) == Access::Far)
            }
            Some(owner) => {
                if !is_known(owner) {
                    self.observe_others().await?;
                }
                if !is_known(owner) && self.may_live_elsewhere(owner, reach).await {
                    return Err(unavailable());
                }
                self.has_ended(owner) && self.access_to(owner) == Access::Far
            }
        };
        if is_in_doubt && reach == Reach::Here {
            return Err(unavailable());
        }
        Ok(log)
    }

    /// Whether a node without a heartbeat here may live in another data center. If it has started
    /// during a cut, its mail can arrive before its heartbeat.
    async fn may_live_elsewhere(&self, node: Uuid, reach: Reach) -> bool {
        if !self.session.has_other_centers() {
            return false;
        }
        if reach == Reach::Everywhere
            && let Ok(nodes) = self.known_nodes_everywhere(CLAIM).await
        {
            return nodes.iter().any(|known| known.id == node);
        }

        let far_silence = self.queue.far_silence();
        self.membership.among_others(|own, others| {
            let mut centers = others.all().map(|last| &last.center);
            centers.any(|center| {
                *center != own.center && !others.is_center_silent(center, far_silence)
            })
        })
    }

    /// Whether this node has to claim a message whose owner has ended. A node that is already
    /// responsible for the message claims it in any role: the slots of the owner may have been read
    /// already.
    fn has_to_claim(&self, log: &MessageLog, pending: &PendingMessage) -> bool {
        let is_responsible = pending.left_by.is_some() || pending.hold.is_some();
        self.has_ended(log.owner) && (is_responsible || self.may_take_over())
    }

    /// Leaves the claim to the successor of the owner for now, and returns whether it does.
    ///
    /// A node that dies during a takeover leaves messages in two queues, whose successors would
    /// claim them at once. The message stays pending here, since the other successor may have
    /// passed it already. This node waits no longer than a contest would take.
    fn yield_to_successor(&self, log: &MessageLog, pending: &PendingMessage) -> bool {
        let is_in_two_queues = pending.left_by.is_some_and(|node| node != log.owner);
        let has_other_successor = || {
            self.membership
                .among_others(|own, others| others.is_left_to_other_node(own, log.owner))
        };
        if !is_in_two_queues || !has_other_successor() {
            return false;
        }

        let now = self.clock().now();
        let yielded_at = pending.yielded_at.unwrap_or(now);
        self.queue
            .pending
            .upsert(log.id, |message| message.yielded_at = Some(yielded_at));
        now.since(yielded_at) < CONTEST_DELAY
    }

    async fn claim(&self, log: &MessageLog) -> StoreResult<()> {
        let (id, deadline) = (log.id, self.session.deadline(CHANGE_TIMEOUT));
        let Some(due) = log.first_due() else {
            return Ok(());
        };
        let hold = self.put_own_due(CLAIM, deadline, id, due).await?;
        let claim = Claim {
            node: hold.place.node,
            n: log.next,
            written_at: None,
        };
        self.queue.unlist(id);
        self.queue.pending.upsert(id, |message| {
            (message.hold, message.claim) = (Some(Arc::new(hold)), Some(claim));
        });
        self.queue.set_taken_over();
        self.write_claim(id, claim).await
    }

    async fn write_claim(&self, id: MessageId, claim: Claim) -> StoreResult<()> {
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        let (key, at) = ((id, claim.n, claim.node), self.wall_micros());
        self.put_log_row(CLAIM, deadline, key, &LogStep::TakenOver, at)
            .await?;
        let written_at = Some(self.clock().now());
        let written = Claim {
            written_at,
            ..claim
        };
        self.queue
            .pending
            .upsert(id, |message| message.claim = Some(written));
        Ok(())
    }

    /// Whether this node has claimed a message, and has not read the heartbeats since.
    fn awaits_beats(&self, id: MessageId) -> bool {
        let claim = self.queue.pending.get(id).and_then(|one| one.claim);
        let written_at = claim.and_then(|claim| claim.written_at);
        let observed_at = self.membership.of_others(OtherNodes::observed_at);
        written_at.is_some() && observed_at <= written_at
    }

    /// Lists a message that this node owns, unless another node may be sending it.
    async fn list_own_message(
        &self,
        log: MessageLog,
        pending: PendingMessage,
        term: Term,
    ) -> StoreResult<()> {
        let id = log.id;
        if let Some(written_at) = pending.claim.and_then(|claim| claim.written_at)
            && self.is_contested(&log, written_at).await
        {
            return Ok(());
        }
        let listed = self.queue.waiting.hold_of(id);
        let was_unknown = listed.is_none() && pending.hold.is_none();
        let hold = match (listed.map(Arc::new).or(pending.hold), log.first_due()) {
            (Some(hold), _) if hold.place.node == log.owner => hold,
            (_, due) => {
                let deadline = self.session.deadline(CHANGE_TIMEOUT);
                let due = due.unwrap_or_default();
                Arc::new(self.put_own_due(CLAIM, deadline, id, due).await?)
            }
        };
        let is_new = was_unknown || pending.claim.is_some();
        self.queue.pending.remove(id);
        self.queue.list(&Arc::new(log), hold, term);
        self.queue.set_changed();
        if pending.is_suspect && is_new {
            self.queue.findings.count_rescued();
            let text = "message for other servers had no sender, this node takes it over";
            tracing::warn!(event = crate::MAINTAINED, %id, "{text}");
        }
        // Renew now: this node may end, or be fenced again, before its next round of renewals.
        self.renew_listed(id).await
    }

    /// Whether a living rival, from which this node has taken the message, may still be sending it.
    /// Each such rival gets a notice that it has lost the message.
    async fn is_contested(&self, log: &MessageLog, claimed_at: Moment) -> bool {
        let mut rivals = log.rivals.clone();
        let observed_at = self.membership.of_others(|others| {
            rivals.retain(|rival| others.is_living(*rival));
            others.observed_at()
        });
        if observed_at < Some(claimed_at) {
            return true;
        }
        if self.clock().now().since(claimed_at) >= CONTEST_DELAY {
            return false;
        }
        for &rival in &rivals {
            self.notify(rival, log.id).await;
        }
        !rivals.is_empty()
    }
}
