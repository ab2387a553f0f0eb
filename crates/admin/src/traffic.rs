//! Counts accepted, refused and fetched mail of this process for each minute of the last hour.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Clock;
use cassmail_telemetry::{Duty, Label as _, Metrics, Outcome, Protocol};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::api::nodes::Minute;

/// The counters at one time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Totals {
    accepted: u64,
    refused: u64,
    retrieved: u64,
}

/// The counters of the last hour.
#[derive(Debug, Default)]
pub struct Traffic(Mutex<VecDeque<Totals>>);

/// How many minutes of traffic are kept.
const HISTORY_MINUTES: usize = 60;

impl Traffic {
    /// Begins without any counters.
    pub fn new() -> Self {
        Self::default()
    }

    /// Reads the counters every minute, until shutdown.
    pub async fn run(
        self: Arc<Self>,
        metrics: Arc<Metrics>,
        clock: Arc<dyn Clock>,
        mut stopped: watch::Receiver<bool>,
    ) {
        loop {
            self.sample(&metrics);
            // Both branches are cancel safe.
            tokio::select! {
                biased;
                // If the sender is gone, the process is ending.
                _ = stopped.wait_for(|stopped| *stopped) => return,
                () = clock.sleep(Duration::from_mins(1)) => {}
            }
        }
    }

    /// Reads the counters once; call it every minute.
    pub fn sample(&self, metrics: &Metrics) {
        let mut samples = self.0.lock();
        samples.push_back(Totals::of(metrics));
        while samples.len() > HISTORY_MINUTES + 1 {
            samples.pop_front();
        }
    }

    /// The counts of all complete minutes, the oldest first.
    pub(crate) fn minutes(&self) -> Vec<Minute> {
        let samples = self.0.lock();
        let pairs = samples.iter().zip(samples.iter().skip(1));
        pairs.map(|(from, until)| until.since(from)).collect()
    }
}

impl Totals {
    fn of(metrics: &Metrics) -> Self {
        let refused = Protocol::ALL.iter().flat_map(|protocol| {
            let of = |duty: &Duty| metrics.refusals_total.of(*protocol, *duty).get();
            Duty::ALL.iter().map(of)
        });
        Self {
            accepted: metrics.messages_total.of(Outcome::Ok).get(),
            refused: refused.sum(),
            retrieved: metrics.pop3_retrieved_total.get(),
        }
    }

    fn since(&self, before: &Self) -> Minute {
        Minute {
            accepted: self.accepted.saturating_sub(before.accepted),
            refused: self.refused.saturating_sub(before.refused),
            retrieved: self.retrieved.saturating_sub(before.retrieved),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traffic_is_counted_by_minute_for_one_hour() {
        let (metrics, traffic) = (Metrics::new(), Traffic::new());
        traffic.sample(&metrics);
        assert_eq!(traffic.minutes(), []);
        metrics.message_accepted(Outcome::Ok, 100, Duration::from_millis(1));
        metrics.message_accepted(Outcome::Failed, 100, Duration::from_millis(1));
        metrics.refusal(Protocol::Smtp, true);
        metrics.refusal(Protocol::Pop3, false);
        metrics.pop3_retrieved(3);
        traffic.sample(&metrics);
        let minute = Minute {
            accepted: 1,
            refused: 2,
            retrieved: 3,
        };
        assert_eq!(traffic.minutes(), [minute]);
        for _ in 0..59 {
            traffic.sample(&metrics);
        }
        assert_eq!(traffic.minutes().len(), 60);
        assert_eq!(traffic.minutes()[0], minute);
        traffic.sample(&metrics);
        assert_eq!(traffic.minutes().len(), 60);
        assert_eq!(traffic.minutes()[0].accepted, 0);
    }
}
