//! Polls for a condition, with a time limit.

use std::thread;
use std::time::{Duration, Instant};

/// How long and how often to poll. The first poll is at once, whatever the limit.
#[derive(Debug, Clone, Copy)]
pub struct Wait {
    limit: Duration,
    interval: Duration,
}

impl Wait {
    /// Polls ten times a second until `limit` has passed.
    pub const fn up_to(limit: Duration) -> Self {
        let interval = Duration::from_millis(100);
        Self { limit, interval }
    }

    /// Sets the pause between two polls.
    #[must_use]
    pub const fn every(self, interval: Duration) -> Self {
        Self { interval, ..self }
    }

    /// Repeats `poll` until it succeeds. At the time limit, returns its last error.
    #[expect(clippy::disallowed_methods, reason = "programs run in real time")]
    pub fn until_ok<T, E>(self, mut poll: impl FnMut() -> Result<T, E>) -> Result<T, E> {
        let started = Instant::now();
        loop {
            let result = poll();
            if result.is_ok() || started.elapsed() >= self.limit {
                return result;
            }
            thread::sleep(self.interval);
        }
    }

    /// Whether the condition becomes true in time.
    #[must_use]
    pub fn is_met(self, mut condition: impl FnMut() -> bool) -> bool {
        self.until_ok(|| condition().then_some(()).ok_or(()))
            .is_ok()
    }

    /// Waits until the condition is true; panics at the time limit.
    #[track_caller]
    pub fn until(self, description: &str, mut condition: impl FnMut() -> bool) {
        self.until_some(description, || condition().then_some(()));
    }

    /// Waits until `poll` finds something; panics at the time limit.
    #[track_caller]
    pub fn until_some<T>(self, description: &str, mut poll: impl FnMut() -> Option<T>) -> T {
        let Ok(value) = self.until_ok(|| poll().ok_or(())) else {
            panic!("{description}: not within {:?}", self.limit);
        };
        value
    }

    /// Waits until `poll` returns a text with these words; panics with the last text otherwise.
    #[track_caller]
    pub fn until_contains(self, words: &str, mut poll: impl FnMut() -> String) -> String {
        let mut text = String::new();
        let is_found = self.is_met(|| {
            text = poll();
            text.contains(words)
        });
        assert!(is_found, "{words:?} is not in:\n{text}");
        text
    }
}
