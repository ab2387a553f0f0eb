//! Counts the entries of the queue by destination and age, without reading them.

use std::collections::HashMap;
use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::{DueEntry, DuePosition, StoreResult};

use crate::Outbound;
use crate::events::queue_failed;
use crate::queue::batch::HELD;
use crate::queue::queue_reader::PAGE;
use crate::queue::retry::{LONGEST_WAIT, later};

/// The time between two counts.
const EVERY: Duration = Duration::from_mins(1);

/// At most this part of the time is spent counting.
const SHARE: u32 = 50;

/// Destinations that are counted separately, at most.
const DESTINATIONS: usize = 10_000;

/// The ages that are told apart, in hours: younger than each of these, and older.
const AGES: [u64; 3] = [1, 4, 24];

/// Waiting entries by the age of their messages: less than one hour, four hours, a day, and more.
pub type WaitingByAge = [u64; 4];

/// All entries at one time.
#[derive(Debug, Clone, Default)]
pub(crate) struct QueueCounts {
    pub(crate) destinations: HashMap<u64, Waiting>,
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
pub(crate) struct Waiting {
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
        let age = AGES.iter().take_while(|&&older| hours >= older).count();
        let destination = due.hint.destination;
        let is_known = self.destinations.contains_key(&destination);
        let by_age = if is_known || self.destinations.len() < DESTINATIONS {
            // Entries come in the order in which they are due.
            let waiting = self.destinations.entry(destination).or_insert(Waiting {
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
        let held = self.destinations.get(&HELD.destination);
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
                () = self.clock.sleep(EVERY.max(took * SHARE)) => {}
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
            let page = self.queue()?.due(after, all, PAGE).await?;
            let Some(last) = page.last() else { break };
            after = Some(last.position);
            for due in &page {
                counts.count(due, now);
            }
            self.correct_future(&page, now);
        }
        counts.took = self.now().since(began);
        self.show(&counts, now);
        *self.counts.lock() = counts;
        Ok(())
    }

    /// No entry is due later than a few hours from now: others are from a time when the clock was
    /// wrong, and are sent now.
    fn correct_future(&self, page: &[DueEntry], now: UnixTime) {
        let latest = later(now, LONGEST_WAIT * 2);
        let misdated = page.iter().filter(|due| due.position.at > latest);
        let mut state = self.state();
        for &due in misdated {
            state.scheduler.add(due);
        }
        self.dispatch(&mut state);
    }

    fn show(&self, counts: &QueueCounts, now: UnixTime) {
        let held = counts.held().iter().sum();
        let waiting = counts.total().saturating_sub(held);
        let oldest = counts
            .oldest
            .map_or(0, |oldest| now.since(oldest).as_secs());
        self.events.metrics.queue(waiting, held, oldest);
    }
}
