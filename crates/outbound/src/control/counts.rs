//! The numbers of queue entries by destination and age.

use std::collections::HashMap;
use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::{DueEntry, DuePosition, StoreResult};

use crate::Outbound;
use crate::events::queue_failed;
use crate::queue::batch::HELD_HINT;
use crate::queue::queue_reader::PAGE_SIZE;
use crate::queue::retry::MAX_RETRY_DELAY;

/// The time between two counts.
const COUNT_INTERVAL: Duration = Duration::from_mins(1);

/// Sleeps at least 50 times as long as the last count took, so counting uses at most 2 % of the
/// time.
const SLEEP_FACTOR: u32 = 50;

/// Maximum number of destinations that are counted separately.
const MAX_DESTINATIONS: usize = 10_000;

/// The limits between the age classes of [`WaitingByAge`], in hours.
const AGE_LIMIT_HOURS: [u64; 3] = [1, 4, 24];

/// Waiting entries by the age of their messages: less than one hour, four hours, a day, and more.
pub type WaitingByAge = [u64; 4];

/// The result of one count of the queue.
#[derive(Debug, Clone, Default)]
pub(crate) struct QueueCounts {
    pub(crate) destinations: HashMap<u64, DestinationCounts>,
    /// The entries of all destinations beyond [`MAX_DESTINATIONS`].
    pub(crate) others: WaitingByAge,
    /// When the oldest message was accepted.
    pub(crate) oldest: Option<UnixTime>,
    pub(crate) counted_at: UnixTime,
    /// How long the count took.
    pub(crate) took: Duration,
}

/// The entries of one destination.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DestinationCounts {
    pub(crate) by_age: WaitingByAge,
    /// The entry that is due next.
    pub(crate) next: DuePosition,
}

impl QueueCounts {
    fn count(&mut self, due: &DueEntry, now: UnixTime) {
        let accepted_at = due.position.id.message.minted_at();
        self.oldest = Some(
            self.oldest
                .map_or(accepted_at, |oldest| oldest.min(accepted_at)),
        );
        let hours = now.since(accepted_at).as_secs() / 3600;
        let age = AGE_LIMIT_HOURS
            .iter()
            .take_while(|&&older| hours >= older)
            .count();
        let destination = due.hint.destination;
        let is_known = self.destinations.contains_key(&destination);
        let by_age = if is_known || self.destinations.len() < MAX_DESTINATIONS {
            // Entries come in the order in which they are due.
            let waiting = self
                .destinations
                .entry(destination)
                .or_insert(DestinationCounts {
                    by_age: WaitingByAge::default(),
                    next: due.position,
                });
            &mut waiting.by_age
        } else {
            &mut self.others
        };
        by_age[age] += 1;
    }

    /// The entries that are held, by age.
    pub(crate) fn held(&self) -> WaitingByAge {
        let held = self.destinations.get(&HELD_HINT.destination);
        held.map(|held| held.by_age).unwrap_or_default()
    }

    fn total(&self) -> u64 {
        let listed = self
            .destinations
            .values()
            .flat_map(|waiting| waiting.by_age);
        listed.chain(self.others).sum()
    }
}

impl Outbound {
    /// Counts the queue regularly, until this process stops.
    pub(crate) async fn count_queue(&self) {
        while !self.is_stopping() {
            if let Err(error) = self.count_entries().await {
                queue_failed(&error);
            }
            let took = self.counts.lock().took;
            tokio::select! {
                () = self.clock.sleep(COUNT_INTERVAL.max(took * SLEEP_FACTOR)) => {}
                () = self.stopped() => {}
            }
        }
    }

    /// Counts all entries.
    pub(crate) async fn count_entries(&self) -> StoreResult<()> {
        let (began, now) = (self.now(), self.time());
        let mut counts = QueueCounts {
            counted_at: now,
            ..QueueCounts::default()
        };
        let mut after = self.front();
        loop {
            let all = UnixTime::from_micros(u64::MAX);
            let page = self.queue()?.due(after, all, PAGE_SIZE).await?;
            let Some(last) = page.last() else { break };
            after = Some(last.position);
            for due in &page {
                counts.count(due, now);
            }
            self.schedule_misdated(&page, now);
        }
        counts.took = self.now().since(began);
        self.set_metrics(&counts, now);
        *self.counts.lock() = counts;
        Ok(())
    }

    /// Schedules entries now that are due much later than any retry can be: they are from a time
    /// when the clock was wrong.
    fn schedule_misdated(&self, page: &[DueEntry], now: UnixTime) {
        let latest = now.after(MAX_RETRY_DELAY * 2);
        let misdated = page.iter().filter(|due| due.position.at > latest);
        let mut state = self.state();
        for &due in misdated {
            state.scheduler.add(due);
        }
        self.dispatch(&mut state);
    }

    fn set_metrics(&self, counts: &QueueCounts, now: UnixTime) {
        let held = counts.held().iter().sum();
        let waiting = counts.total().saturating_sub(held);
        let oldest = counts
            .oldest
            .map_or(0, |oldest| now.since(oldest).as_secs());
        self.events.metrics.queue(waiting, held, oldest);
    }
}
