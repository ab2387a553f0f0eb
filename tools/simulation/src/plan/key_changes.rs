//! Adds the encryption of stored mail to some plans.

use std::time::Duration;

use super::{FaultKind, Plan};
use crate::random::Random;
use crate::work::JobKind;

impl Plan {
    /// Changes the key in a third of the runs: early, at any time, and around each cut and pause.
    pub(super) fn add_key_changes(&mut self, random: &mut Random) {
        if !random.percent(33) {
            return;
        }
        self.settings.has_keys = true;

        let mut times = vec![random.up_to(self.duration / 4), random.up_to(self.duration)];
        for fault in &self.faults {
            if let FaultKind::Cut { lasting } | FaultKind::Pause { lasting } = fault.kind {
                let spread = Duration::from_millis(random.pick(&[100, 1000, 20_000]));
                times.push(fault.at.saturating_sub(random.up_to(spread)));
                times.push(fault.at + random.up_to(lasting));
                times.push(fault.at + lasting + random.up_to(spread));
            }
        }

        times.retain(|at| *at <= self.duration);
        for at in times {
            self.jobs.push(self.job(at, JobKind::ChangeKey, random));
        }
    }
}
