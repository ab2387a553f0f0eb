//! Defers queue entries without an attempt, because their servers are paused or do not answer.
//!
//! In a long queue, most entries are for such servers, and after a start all of them may be due. So
//! they are deferred in batches, and mostly without being read. Between two batches, the store has
//! time for local deliveries.
//!
//! Mail that a server defers with a 4xx reply takes another way: `deliver/finish.rs` records the
//! reply. In both cases `retry.rs` says when the entry is due again.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{EntryId, Moment, RecipientResult, RemoteReply};
use cassmail_store::queue::DueEntry;
use futures_util::{StreamExt as _, stream};

use super::batch::Batch;
use super::concurrency::NotLoadedReason;
use super::dispatch;
use super::hint::HELD_HINT;
use crate::Outbound;
use crate::deliver::outcome::AttemptFacts;
use crate::events::queue_failed;
use crate::outbound::State;
use crate::route::servers::Servers;

/// Maximum number of entries that are deferred in one batch: new mail has to wait for the write.
const MAX_BATCH_SIZE: usize = 100;

/// Sleeps 19 times as long as the last batch took, so deferrals use at most 5 % of the time.
const SLEEP_FACTOR: u32 = 19;

/// Limits the sleep between batches, so that one slow write does not stall deferrals.
const MAX_SLEEP: Duration = Duration::from_secs(10);

/// An entry that has to be deferred. It stays in the scheduler until that is done.
#[derive(Debug)]
pub(crate) struct Deferral {
    id: EntryId,
    /// When the pause of its servers ends.
    until: Moment,
    reason: Arc<RemoteReply>,
}

impl State {
    /// Returns all pending deferrals to the scheduler, since their reason may have ended.
    pub(crate) fn cancel_deferrals(&mut self) {
        let entries: Vec<_> = self.deferrals.drain(..).map(|entry| entry.id).collect();
        dispatch::put_back(self, &entries);
    }
}

impl Outbound {
    /// Schedules entries to be deferred, because their servers are paused for `pause`.
    pub(crate) fn schedule_deferral(
        &self,
        state: &mut State,
        entries: Vec<EntryId>,
        (pause, reason): (Duration, RemoteReply),
    ) {
        let (until, reason) = (self.now().after(pause), Arc::new(reason));
        state
            .deferrals
            .extend(entries.into_iter().map(|id| Deferral {
                id,
                until,
                reason: Arc::clone(&reason),
            }));
        self.has_deferrals.notify_one();
    }

    /// Defers all entries that wait for these servers, which do not answer.
    pub(crate) fn defer_for_servers(
        &self,
        servers: Servers,
        pause: Duration,
        reason: &RemoteReply,
    ) {
        let mut state = self.state();
        state.scheduler.window(servers.provider).fail(reason);
        let others = state.scheduler.take_waiting(servers);
        self.schedule_deferral(&mut state, others, (pause, reason.clone()));
    }

    /// Defers all entries that wait for the destinations of a batch without a route, unless the
    /// failure is permanent.
    pub(crate) fn defer_for_destinations(&self, batch: &Batch, reason: &RemoteReply) {
        if reason.is_permanent() {
            return;
        }
        let mut state = self.state();
        for entry in &batch.entries {
            let others = state.scheduler.take_waiting_for(entry.hint.destination);
            self.schedule_deferral(&mut state, others, (Duration::ZERO, reason.clone()));
        }
    }

    /// Writes the scheduled deferrals until this process stops. Entries that are left are still due
    /// at the next start.
    pub(crate) async fn run_deferrals(&self) {
        while !self.is_stopping() {
            let next = self.next_deferrals();
            if next.is_empty() {
                tokio::select! {
                    () = self.has_deferrals.notified() => {}
                    () = self.stopped() => {}
                }
                continue;
            }
            let began = self.now();
            self.defer_together(next).await;
            let took = self.now().since(began);
            tokio::select! {
                () = self.clock.sleep(took.saturating_mul(SLEEP_FACTOR).min(MAX_SLEEP)) => {}
                () = self.stopped() => {}
            }
        }
    }

    fn next_deferrals(&self) -> Vec<Deferral> {
        let mut state = self.state();
        let count = state.deferrals.len().min(MAX_BATCH_SIZE);
        state.deferrals.drain(..count).collect()
    }

    /// Defers entries without reading them, except those whose senders may need a DSN.
    async fn defer_together(&self, entries: Vec<Deferral>) {
        let (rules, random) = (self.rules(), self.random());
        let (now, time) = (self.now(), self.time());
        let (mut postponed, mut others) = (Vec::new(), Vec::new());
        for entry in entries {
            let pause = entry.until.since(now);
            let listed = self.state().scheduler.listed(entry.id);
            // A held entry has to be read: it may have been released.
            let listed = listed.filter(|due| due.hint != HELD_HINT);
            match listed.and_then(|due| rules.next_unread(due, time, pause, random)) {
                Some(next) => postponed.push(next),
                None => others.push(entry),
            }
        }
        self.postpone(postponed).await;
        self.defer_each(&others, now).await;
    }

    /// Stores the new due times of entries that were not read.
    async fn postpone(&self, entries: Vec<DueEntry>) {
        if entries.is_empty() {
            return;
        }
        let postpone = || async { self.queue()?.postpone(entries.clone()).await };
        let postponed = self.retry_store(postpone).await;
        let ids: Vec<_> = entries.iter().map(|entry| entry.position.id).collect();
        if let Err(error) = postponed {
            queue_failed(&error);
            return self.leave_in_store(&ids);
        }
        self.note_not_loaded(entries);
        self.finish_all(&ids);
    }

    /// Reads entries, and defers them message by message with the reason.
    async fn defer_each(&self, entries: &[Deferral], now: Moment) {
        let is_same = |one: &Deferral, other: &Deferral| {
            one.id.message == other.id.message && Arc::ptr_eq(&one.reason, &other.reason)
        };
        let messages = entries.chunk_by(is_same).filter_map(|message| {
            let Deferral { until, reason, .. } = message.first()?;
            let ids: Vec<_> = message.iter().map(|entry| entry.id).collect();
            Some((ids, until.since(now), Arc::clone(reason)))
        });
        let messages = stream::iter(messages.collect::<Vec<_>>());
        let defer = async |(ids, pause, reason): (Vec<EntryId>, Duration, Arc<RemoteReply>)| {
            if let Some(batch) = self.read_batch(ids).await {
                self.defer(batch, pause, &reason).await;
            }
        };
        messages.for_each_concurrent(MAX_BATCH_SIZE, defer).await;
    }

    /// Defers a batch that was not tried, and records why.
    pub(crate) async fn defer(&self, batch: Batch, pause: Duration, reason: &RemoteReply) {
        let entries = batch.entries.iter();
        let hints: HashMap<_, _> = entries.map(|entry| (entry.id, entry.hint)).collect();
        let results = batch.all(|| RecipientResult::Deferred(reason.clone()));
        let facts = AttemptFacts {
            pause,
            ..AttemptFacts::default()
        };
        let due = self
            .finish_attempt(batch, results, &facts)
            .await
            .into_iter();
        self.note_not_loaded(due.filter_map(|position| {
            let hint = *hints.get(&position.id)?;
            Some(DueEntry { position, hint })
        }));
    }

    /// Remembers deferred entries, so that they are loaded early when their servers answer again.
    fn note_not_loaded(&self, entries: impl IntoIterator<Item = DueEntry>) {
        let mut state = self.state();
        for DueEntry { position, hint } in entries {
            let provider = state.scheduler.servers(hint.destination).provider;
            let window = state.scheduler.window(provider);
            window.note_not_loaded(position, NotLoadedReason::NoAnswer);
        }
    }
}
