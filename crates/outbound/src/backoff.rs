//! Backoff for hosts, providers and TLS reports: the pause grows with each failure.

use std::time::Duration;

use cassmail_mail::Moment;

/// The pauses in minutes. The last one is repeated.
const PAUSE_MINUTES: [u64; 6] = [1, 2, 5, 10, 20, 30];

/// The longest pause.
pub(crate) const MAX_BACKOFF: Duration =
    Duration::from_mins(PAUSE_MINUTES[PAUSE_MINUTES.len() - 1]);

/// Counts the failures since something last worked, and says how long to wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Backoff {
    failures: usize,
    until: Moment,
}

impl Backoff {
    /// Counts a failure and begins a pause. Failures during the pause do not extend it: they are of
    /// attempts that began before.
    pub(crate) fn fail(&mut self, now: Moment) {
        if self.is_pausing(now) {
            return;
        }
        let last = PAUSE_MINUTES.len() - 1;
        let minutes = PAUSE_MINUTES[self.failures.min(last)];
        self.failures = self.failures.saturating_add(1);
        self.until = now.after(Duration::from_mins(minutes));
    }

    /// Whether the pause still lasts.
    pub(crate) fn is_pausing(&self, now: Moment) -> bool {
        now < self.until
    }

    /// Whether nothing has worked since the last failure.
    pub(crate) fn has_failed(&self) -> bool {
        self.failures > 0
    }

    /// The remaining time of the pause.
    pub(crate) fn remaining(&self, now: Moment) -> Duration {
        self.until.since(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_up_to_half_an_hour() {
        let mut backoff = Backoff::default();
        let mut now = Moment::default();
        assert!(!backoff.is_pausing(now) && !backoff.has_failed());
        for minutes in [1, 2, 5, 10, 20, 30, 30, 30] {
            backoff.fail(now);
            assert_eq!(backoff.remaining(now), Duration::from_mins(minutes));
            backoff.fail(now);
            assert_eq!(backoff.remaining(now), Duration::from_mins(minutes), "once");
            now = now.after(Duration::from_mins(minutes));
            assert!(!backoff.is_pausing(now) && backoff.has_failed());
        }
    }
}
