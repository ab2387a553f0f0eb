//! Ends an attempt: sends the DSNs, then records each recipient as sent, deferred or bounced.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Address, RecipientResult, UnixTime};
use cassmail_store::encryption::Keyring;
use cassmail_store::queue::{Attempt, DuePosition, QueueEntry};
use cassmail_store::{ErrorKind, Reason, StoreResult};

use super::notices::is_notice;
use super::outcome::{AttemptFacts, AttemptOutcome, QueueRules, Results};
use crate::Outbound;
use crate::dsn::message::DsnKind;
use crate::events::queue_failed;
use crate::queue::batch::Batch;
use crate::queue::retry::RetryRule;

/// The first and the longest delay before a failed store operation is repeated.
const MIN_STORE_RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_STORE_RETRY_DELAY: Duration = Duration::from_secs(30);

/// How often a store operation is tried while this process stops.
const MAX_TRIES_WHEN_STOPPING: u32 = 3;

impl Outbound {
    pub(crate) fn rules(&self) -> QueueRules {
        QueueRules {
            retry: RetryRule {
                lifetime: self.options.lifetime,
            },
            delay_notice: self.options.delay_notice,
            expires: true,
        }
    }

    /// Ends an attempt for a batch: bounces or defers what was not sent, and records the results.
    /// Entries without a result wait for the next connection. Returns when the deferred entries are
    /// due again.
    ///
    /// Waits until the store has recorded the results: if they were lost, mail would be sent twice.
    pub(crate) async fn finish_attempt(
        &self,
        batch: Batch,
        mut results: Results,
        facts: &AttemptFacts,
    ) -> Vec<DuePosition> {
        // All entries get the same time and jitter, so that they are retried together.
        let moment = (self.time(), self.random());
        let mut due = Vec::new();
        for entry in batch.entries {
            let own = take_results(&entry, &mut results);
            if own.is_empty() {
                self.put_back(&[entry.id]);
                continue;
            }
            due.extend(self.finish_entry(entry, own, facts, moment).await);
        }
        due
    }

    /// Records final results of an attempt that continues for other recipients. These recipients
    /// leave the batch, and so do entries that have no others.
    pub(crate) async fn record_partial_results(
        &self,
        batch: &mut Batch,
        mut results: Results,
        facts: &AttemptFacts,
    ) {
        let moment = (self.time(), self.random());
        for mut entry in std::mem::take(&mut batch.entries) {
            let own = take_results(&entry, &mut results);
            if own.len() == entry.waiting().count() {
                self.finish_entry(entry, own, facts, moment).await;
                continue;
            }
            if !own.is_empty() {
                let Some((attempt, _)) = self.record_outcome(&mut entry, own, facts, moment).await
                else {
                    continue;
                };
                // The history stays unchanged: it says whether the DSN about a delay is due.
                (entry.attempts, entry.due) = (attempt.number, attempt.due);
                let recorded = &attempt.results;
                entry
                    .recipients
                    .retain(|one| recorded.iter().all(|(to, _)| *to != one.address));
            }
            batch.entries.push(entry);
        }
    }

    /// Ends the attempt for an entry. Returns when it is due again, unless that is now or never.
    async fn finish_entry(
        &self,
        mut entry: QueueEntry,
        results: Results,
        facts: &AttemptFacts,
        moment: (UnixTime, u64),
    ) -> Option<DuePosition> {
        let (attempt, is_open) = self
            .record_outcome(&mut entry, results, facts, moment)
            .await?;
        let (id, at) = (entry.id, attempt.due);
        if is_open && at <= attempt.at {
            self.put_back(&[id]);
            return None;
        }
        self.finish(id);
        is_open.then_some(DuePosition { at, id })
    }

    /// Sends the DSNs and records the results. Returns the recorded attempt, and whether recipients
    /// are left.
    ///
    /// None if the results could not be recorded. The entry then stays with the scheduler, so that
    /// this process does not try it again.
    async fn record_outcome(
        &self,
        entry: &mut QueueEntry,
        results: Results,
        facts: &AttemptFacts,
        moment: (UnixTime, u64),
    ) -> Option<(Arc<Attempt>, bool)> {
        // A notice must not change the status that it reports.
        if is_notice(entry) {
            self.keep_notice_results(entry.id.message, &results);
        } else {
            self.events.count_results(&results, &facts.server);
            self.note_flow(entry, &results, facts);
        }
        if let Some(account) = entry.account {
            // A user does not know the targets of an alias.
            if entry.forward().is_none() {
                self.watch_sender(account, entry, &results, facts);
            }
            self.watch_recipients(&results);
        }

        // A missing key must not cost mail, whatever has deferred this attempt.
        let expiry = self.rules().retry.expiry(entry);
        let rules = QueueRules {
            expires: moment.0 < expiry || !self.may_lack_key(entry).await,
            ..self.rules()
        };

        let mut outcome = AttemptOutcome::new(entry, results, facts, &rules, moment);
        if let Err(error) = self.bounce_failed(entry, &outcome, facts).await {
            queue_failed(&error);
            outcome.keep_open();
        }
        let arrival = if facts.is_local {
            DsnKind::Delivered
        } else {
            DsnKind::Relayed
        };
        for (kind, recipients) in [
            (DsnKind::Delayed { until: expiry }, &outcome.delayed),
            (arrival, &outcome.arrived),
        ] {
            if !recipients.is_empty()
                && let Err(error) = self.send_dsn(entry, kind, recipients, &outcome).await
            {
                queue_failed(&error);
            }
        }
        let (id, is_open) = (entry.id, outcome.is_open(entry));
        let attempt = Arc::new(outcome.attempt);
        let record = || {
            let attempt = attempt.clone();
            async move { self.queue()?.record(id, attempt).await }
        };
        let recorded = self.retry_store(record).await;
        self.events.attempted(entry, &attempt, is_open);
        recorded.inspect_err(queue_failed).ok()?;
        Some((attempt, is_open))
    }

    /// Whether the message of an entry needs a missing key, or the store cannot tell now.
    async fn may_lack_key(&self, entry: &QueueEntry) -> bool {
        let first_piece = async {
            let mut body = self.queue()?.open_queued(entry.id.message).await?;
            body.next().await
        };
        match first_piece.await.map_err(|error| error.kind()) {
            Err(ErrorKind::Unavailable(Reason::MissingKey(_))) => true,
            Err(ErrorKind::Unavailable(_)) => !Keyring::of(&*self.store).is_empty(),
            _ => false,
        }
    }

    /// Repeats a store operation until it succeeds. Fails if repeating does not help, or if this
    /// process stops.
    pub(crate) async fn retry_store<F>(&self, mut operation: impl FnMut() -> F) -> StoreResult<()>
    where
        F: Future<Output = StoreResult<()>>,
    {
        let mut pause = MIN_STORE_RETRY_DELAY;
        let mut tries_left = MAX_TRIES_WHEN_STOPPING;
        loop {
            let Err(error) = operation().await else {
                return Ok(());
            };
            if self.is_stopping() {
                tries_left = tries_left.saturating_sub(1);
            }
            // The queue works while the store is full. A DSN has to wait for space, but must not
            // block the deliveries that free it. Nor may it block them while it waits for a key.
            let is_transient = match error.kind() {
                ErrorKind::Unavailable(reason) => !matches!(
                    reason,
                    Reason::Closing | Reason::Full | Reason::MissingKey(_) | Reason::NoCurrentKey
                ),
                ErrorKind::Indeterminate => true,
                ErrorKind::Conflict | ErrorKind::Missing | ErrorKind::Corrupt => false,
            };
            if !is_transient || tries_left == 0 {
                return Err(error);
            }
            if pause == MIN_STORE_RETRY_DELAY {
                queue_failed(&error);
            }
            self.clock.sleep(pause).await;
            pause = pause.saturating_mul(2).min(MAX_STORE_RETRY_DELAY);
        }
    }
}

/// Takes the results of an entry out of those of its batch.
fn take_results(entry: &QueueEntry, results: &mut Results) -> Results {
    let take = |to: &Address| {
        let place = results.iter().position(|(address, _)| address == to);
        place.map(|place| results.swap_remove(place))
    };
    entry.waiting().filter_map(take).collect()
}

impl AttemptOutcome {
    /// Turns rejections into deferrals, because the bounce could not be stored.
    fn keep_open(&mut self) {
        for (_, result) in &mut self.attempt.results {
            if let RecipientResult::Rejected(reply) = result {
                *result = RecipientResult::Deferred(reply.clone());
            }
        }
    }
}
