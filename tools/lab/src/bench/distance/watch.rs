//! Follows the metrics of a build's servers during a load.

use std::thread;
use std::time::Duration;

use anyhow::Result;

use crate::bench::contestant::Contestant;

pub(super) const DEGRADED: &str = "cassmail_store_degraded";

/// Older builds have neither of these gauges.
const LINK_WAIT: &str = "cassmail_store_link_wait_seconds";
const LINK_FULL: &str = "cassmail_store_link_full";

const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);

/// A summary of the sampled metrics. It assumes that no server is degraded at the start.
#[derive(Default)]
pub(super) struct Watch {
    pub(super) degraded: [Changes; 3],
    /// The changes of [`LINK_FULL`] on the first server.
    pub(super) link_full: Changes,
    /// The highest [`LINK_WAIT`] on the first server.
    max_wait: Option<f64>,
}

/// How often a gauge has changed between 0 and 1.
#[derive(Clone, Copy, Default)]
pub(super) struct Changes(pub(super) u32);

impl Changes {
    pub(super) fn is_set(self) -> bool {
        self.0 % 2 == 1
    }

    fn record(&mut self, value: f64) {
        self.0 += u32::from(self.is_set() != (value > 0.0));
    }
}

impl Watch {
    /// Waits for one interval, and reads the metrics.
    pub(super) fn sample(&mut self, build: &Contestant) -> Result<()> {
        thread::sleep(SAMPLE_INTERVAL);

        for (server, changes) in self.degraded.iter_mut().enumerate() {
            changes.record(build.nodes.metric(server, DEGRADED)?);
        }

        if let Ok(is_full) = build.nodes.metric(0, LINK_FULL) {
            self.link_full.record(is_full);
        }
        if let Ok(wait) = build.nodes.metric(0, LINK_WAIT) {
            self.max_wait = Some(wait.max(self.max_wait.unwrap_or_default()));
        }
        Ok(())
    }

    pub(super) fn was_degraded(&self) -> bool {
        self.degraded.iter().any(|changes| changes.0 > 0)
    }

    /// The longest wait for the link in seconds, for a table.
    pub(super) fn max_wait(&self) -> String {
        self.max_wait
            .map_or_else(|| "-".to_owned(), |wait| format!("{wait:.1}"))
    }
}

#[cfg(test)]
mod tests {
    use super::Changes;

    #[test]
    fn a_gauge_that_stays_set_has_changed_once() {
        let mut changes = Changes::default();
        let counts = [0.0, 1.0, 1.0, 0.0, 1.0].map(|value| {
            changes.record(value);
            changes.0
        });
        assert_eq!(counts, [0, 1, 1, 2, 3]);
    }
}
