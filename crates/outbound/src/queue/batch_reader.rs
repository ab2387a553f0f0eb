//! Reads the entries of a batch, and checks that they may still be sent.

use std::collections::BTreeSet;

use cassmail_mail::{
    Address, Domain, EnhancedStatus, EntryId, QueuePart, RecipientResult, RemoteReply, TlsNeed,
    UnixTime,
};
use cassmail_store::StoreResult;
use cassmail_store::queue::{DueEntry, DuePosition, EntryState, Queue, QueueEntry};

use super::batch::{Batch, tls_need};
use super::hint::{HELD_HINT, hint_of};
use super::retry::{MAX_RETRY_DELAY, is_late, released_at};
use crate::Outbound;
use crate::deliver::outcome::AttemptFacts;
use crate::events::queue_failed;
use crate::route::router::NoRoute;
use crate::route::servers::Servers;

/// The status in the bounce of an entry that no server has refused.
const NO_STATUS: EnhancedStatus = EnhancedStatus::new(5, 0, 0);

impl Outbound {
    /// Reads entries into a batch; none if none of them is to be sent now.
    pub(crate) async fn read_batch(&self, ids: Vec<EntryId>) -> Option<Batch> {
        let seen_actions = self.seen_actions();
        let mut entries: Vec<QueueEntry> = Vec::with_capacity(ids.len());
        let mut recipients = 0;
        for id in ids {
            match self.read_entry(id).await {
                Ok(None) => {}
                Ok(Some(entry)) => {
                    let more = entry.waiting().count();
                    let fits = |first: &QueueEntry| {
                        first.forward() == entry.forward()
                            && recipients + more <= QueuePart::MAX_RECIPIENTS
                    };
                    if !entries.first().is_none_or(fits) {
                        self.put_back(&[id]);
                        continue;
                    }
                    recipients += more;
                    entries.push(entry);
                }
                Err(error) => {
                    queue_failed(&error);
                    self.leave_in_store(&[id]);
                }
            }
        }
        (!entries.is_empty()).then_some(Batch {
            entries,
            seen_actions,
        })
    }

    /// Removes entries from the scheduler that cannot be read or sent now. The next scan finds them
    /// again.
    pub(crate) fn leave_in_store(&self, ids: &[EntryId]) {
        self.rescan();
        self.finish_all(ids);
    }

    /// Reads an entry; none if it is not to be sent now. An entry that is held, cancelled, late or
    /// no longer due is postponed, bounced or dropped from the scheduler here.
    async fn read_entry(&self, id: EntryId) -> StoreResult<Option<QueueEntry>> {
        let found = match self.new_entry(id) {
            Some(new) => Some(new),
            None => self.queue()?.entry(id).await?,
        };
        let listed = self.state().scheduler.listed(id);
        let found = found.filter(|entry| entry.waiting().next().is_some());
        let (Some(mut entry), Some(listed)) = (found, listed) else {
            self.finish(id);
            return Ok(None);
        };
        if !self.queue()?.is_own(id) {
            self.leave_in_store(&[id]);
            return Ok(None);
        }
        let now = self.time();
        let is_expired = now >= self.rules().retry.expiry(&entry);
        match entry.state {
            // An attempt was recorded since the entry was listed.
            EntryState::Active if listed.position.at != entry.due && entry.due > now => {
                self.finish(id);
            }
            EntryState::Active if entry.options.is_held_back(now) => {
                self.postpone_until(&entry, released_at(&entry)).await?;
                self.finish(id);
            }
            // The entry was held, and has been released.
            EntryState::Active if listed.hint == HELD_HINT => {
                let mut state = self.state();
                state.scheduler.put_back_as(id, hint_of(&entry));
                self.dispatch(&mut state);
            }
            EntryState::Active if is_late(&entry, now) => {
                let status = EnhancedStatus::new(5, 4, 7);
                let why = "it could not be delivered in the time that the sender has set";
                self.bounce_entry(entry, status, why).await;
            }
            EntryState::Active => {
                if self.must_hold(&entry).await? {
                    self.hold_back(&entry).await?;
                    self.finish(id);
                    return Ok(None);
                }
                entry.hint = listed.hint;
                return Ok(Some(entry));
            }
            EntryState::Held if !is_expired => {
                self.hold(&entry).await?;
                self.finish(id);
            }
            EntryState::Held => {
                // A restored backup does not know what was sent after it.
                let why = "held until it was too old; if this server was restored from a backup, \
                           the message may have been delivered before";
                self.bounce_entry(entry, NO_STATUS, why).await;
            }
            EntryState::Cancelled(_) => {
                let why = "cancelled by an administrator";
                self.bounce_entry(entry, NO_STATUS, why).await;
            }
        }
        Ok(None)
    }

    fn new_entry(&self, id: EntryId) -> Option<QueueEntry> {
        let (actions, now) = (self.seen_actions(), self.now());
        self.state().new_messages.take_entry(id, actions, now)
    }

    /// Postpones a held entry, at most until the end of its lifetime.
    pub(crate) async fn hold(&self, entry: &QueueEntry) -> StoreResult<()> {
        self.postpone_until(entry, self.rules().retry.expiry(entry))
            .await
    }

    /// Postpones an entry until this time, but by [`MAX_RETRY_DELAY`] at most; then it is read and
    /// postponed again.
    async fn postpone_until(&self, entry: &QueueEntry, until: UnixTime) -> StoreResult<()> {
        let at = self.time().after(MAX_RETRY_DELAY).min(until);
        let position = DuePosition { at, id: entry.id };
        let held = DueEntry {
            position,
            hint: HELD_HINT,
        };
        self.queue()?.postpone(vec![held]).await
    }

    async fn bounce_entry(&self, entry: QueueEntry, status: EnhancedStatus, why: &str) {
        let batch = Batch::of_entry(entry);
        let reply = RemoteReply::missing(status, why);
        let results = batch.all(|| RecipientResult::Rejected(reply.clone()));
        self.finish_attempt(batch, results, &AttemptFacts::default())
            .await;
    }

    /// Whether the batch may still be delivered: no administrator has stopped it, and no other
    /// process may have taken it over.
    pub(crate) async fn may_send_final_dot(&self, batch: &Batch) -> bool {
        let is_own = |queue: &dyn Queue| {
            !queue.is_fenced() && batch.entries.iter().all(|entry| queue.is_own(entry.id))
        };
        if !self.store.queue().is_some_and(is_own) {
            return false;
        }
        if self.seen_actions() == batch.seen_actions {
            return true;
        }
        for entry in &batch.entries {
            let read = match self.queue() {
                Ok(queue) => queue.entry(entry.id).await,
                Err(error) => Err(error),
            };
            let is_active = |entry: &QueueEntry| entry.state == EntryState::Active;
            if !matches!(read, Ok(Some(entry)) if is_active(&entry)) {
                return false;
            }
        }
        true
    }

    /// Keeps the entries whose domains still resolve to `servers`, or to this server if that is
    /// none. The domain `routed` is known to do so. The other entries go back to the scheduler.
    pub(crate) async fn keep_routed(
        &self,
        batch: Batch,
        servers: Option<Servers>,
        routed: Option<Domain>,
    ) -> Option<Batch> {
        let mut domains: BTreeSet<Domain> = routed.into_iter().collect();
        let mut kept = Vec::with_capacity(batch.entries.len());
        for entry in batch.entries {
            let Some(to) = entry.waiting().next() else {
                continue;
            };
            let need = tls_need(&entry);
            if domains.contains(to.domain()) || self.leads_to(to, need, servers).await {
                domains.insert(to.domain().clone());
                kept.push(entry);
                continue;
            }
            self.state()
                .scheduler
                .forget_servers(entry.hint.destination);
            self.put_back(&[entry.id]);
        }
        (!kept.is_empty()).then_some(Batch {
            entries: kept,
            ..batch
        })
    }

    async fn leads_to(&self, to: &Address, need: TlsNeed, servers: Option<Servers>) -> bool {
        let random = self.random();
        let found = self.router.servers(to, need, &self.options, random).await;
        if let Err(NoRoute::Store(error)) = &found {
            queue_failed(error);
        }
        matches!(found, Ok(found) if found == servers)
    }
}
