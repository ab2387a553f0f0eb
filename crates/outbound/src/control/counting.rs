//! Counts the entries of the queue without reading them, and sets the metrics.

use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::StoreResult;
use cassmail_store::queue::DueEntry;

use super::counts::QueueCounts;
use crate::Outbound;
use crate::events::queue_failed;
use crate::queue::PAGE_SIZE;
use crate::queue::retry::MAX_RETRY_DELAY;

/// The time between two counts.
const COUNT_INTERVAL: Duration = Duration::from_mins(1);

/// Sleeps at least 50 times as long as the last count took, so counting uses at most 2 % of the
/// time.
const SLEEP_FACTOR: u32 = 50;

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
