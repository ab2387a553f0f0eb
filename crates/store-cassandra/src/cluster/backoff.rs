//! Pauses between repetitions: longer each time, and with jitter, so that requests that failed
//! together are not repeated together. Also the random numbers for that.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use xxhash_rust::xxh3::xxh3_64;

/// Random numbers that follow from a seed.
pub(crate) struct Jitter(AtomicU64);

/// A series of pauses, each twice the one before, up to the longest.
pub(crate) struct Backoff {
    next: Duration,
    max_pause: Duration,
}

impl Jitter {
    pub(crate) fn new(seed: u64) -> Self {
        Self(AtomicU64::new(seed))
    }

    /// A number from 0 on that is less than `bound`, which is not 0.
    pub(crate) fn random_below(&self, bound: u64) -> u64 {
        xxh3_64(&self.0.fetch_add(1, Ordering::Relaxed).to_le_bytes()) % bound
    }

    /// Between three quarters and five quarters of a pause.
    pub(crate) fn apply(&self, pause: Duration) -> Duration {
        let part = u32::try_from(self.random_below(512)).unwrap_or_default();
        pause * 3 / 4 + pause * part / 1024
    }
}

impl Backoff {
    pub(crate) fn new(first: Duration, max_pause: Duration) -> Self {
        Self {
            next: first,
            max_pause,
        }
    }

    pub(crate) fn next(&mut self) -> Duration {
        let pause = self.next;
        self.next = (pause * 2).min(self.max_pause);
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest() {
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_millis(300));
        let made = [(); 5].map(|()| backoff.next().as_millis());
        assert_eq!(made, [50, 100, 200, 300, 300]);
    }

    #[test]
    fn a_pause_with_jitter_differs_by_a_quarter_at_most() {
        let jitter = Jitter::new(7);
        let pause = Duration::from_secs(1);
        let shaken: Vec<_> = (0..1000).map(|_| jitter.apply(pause)).collect();
        assert!(shaken.iter().all(|shaken| *shaken >= pause * 3 / 4));
        assert!(shaken.iter().all(|shaken| *shaken <= pause * 5 / 4));
        let distinct: std::collections::BTreeSet<_> = shaken.iter().collect();
        assert!(distinct.len() > 300);
    }
}
