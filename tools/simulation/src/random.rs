//! Random numbers that follow from a seed.

use std::ops::Range;
use std::time::Duration;

/// A stream of random numbers, with the choices that histories need.
#[derive(Debug, Clone)]
pub(crate) struct Random(cassmail_mail::Random);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(cassmail_mail::Random::new(seed))
    }

    /// Another stream. How much of it is used changes nothing in this one.
    pub(crate) fn fork(&mut self) -> Self {
        Self::new(self.next())
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// A number from 0 to `end`, without `end`.
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.0.below(end)
    }

    /// A number from `first` to `last`, with both.
    pub(crate) fn between(&mut self, first: usize, last: usize) -> usize {
        self.0.between(first, last)
    }

    pub(crate) fn percent(&mut self, chance: u8) -> bool {
        self.below(100) < chance.into()
    }

    /// One of `items`, which must not be empty.
    pub(crate) fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())].clone()
    }

    /// One of `items`, each as often as its weight says.
    pub(crate) fn weighted<T: Clone>(&mut self, items: &[(usize, T)]) -> T {
        let mut rest = self.below(items.iter().map(|(weight, _)| weight).sum());
        for (weight, item) in items {
            if rest < *weight {
                return item.clone();
            }
            rest -= weight;
        }
        unreachable!("no item has a weight")
    }

    /// A duration from zero to `max`, in whole milliseconds.
    pub(crate) fn up_to(&mut self, max: Duration) -> Duration {
        let max = u64::try_from(max.as_millis()).unwrap_or(u64::MAX - 1);
        Duration::from_millis(self.next() % (max + 1))
    }

    /// A duration of a range, in whole microseconds.
    pub(crate) fn duration(&mut self, range: Range<Duration>) -> Duration {
        let span = range.end.saturating_sub(range.start).as_micros();
        let span = u64::try_from(span).unwrap_or(u64::MAX);
        range.start + Duration::from_micros(self.next() % span.max(1))
    }

    /// One of these numbers of seconds, changed by up to a tenth.
    pub(crate) fn near(&mut self, seconds: &[u64]) -> Duration {
        let exact = Duration::from_secs(self.pick(seconds));
        exact * 9 / 10 + self.up_to(exact / 5)
    }
}
