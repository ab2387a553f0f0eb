//! Counts the entries of the queue by destination and age, without reading them.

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

/// At most this part of the time is spent counting.
const SLEEP_FACTOR: u32 = 50;

/// Destinations that are counted separately, at most.
const MAX_DESTINATIONS: usize = 10_000;

/// The ages that are told apart, in hours: younger than each of these, and older.
const AGE_LIMIT_HOURS: [u64; 3] = [1, 4, 24];

/// Waiting entries by the age of their messages: less than one hour, four hours, a day, and more.
pub type WaitingByAge = [u64; 4];

/// All entries at one time.
#[derive(Debug, Clone, Default)]
pub(crate) struct QueueCounts {
    pub(crate) destinations: HashMap<u64, DestinationCounts>,
    /// Those of all further destinations.
    pub(crate) others: WaitingByAge,
    /// When the oldest message was accepted.
    pub(crate) oldest: Option<UnixTime>,
    pub(crate) counted_at: UnixTime,
    /// How long it took.
    pub(crate) took: Duration,
}

/// The entries of one destination.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DestinationCounts {
    pub(crate) by_age: WaitingByAge,
    /// The one that is due next.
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
    /// Counts the queue now and then, until this process stops.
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

    /// No entry is due later than a few hours from now: others are from a time when the clock was
    /// wrong, and are sent now.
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
