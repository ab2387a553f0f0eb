//! Random numbers with a fixed seed, so that each run makes the same choices.

/// Knuth's generator for MMIX.
#[derive(Debug)]
pub(super) struct SeededRandom(u64);

impl SeededRandom {
    pub(super) fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// A number from `low` to below `high`.
    pub(super) fn between(&mut self, low: u64, high: u64) -> u64 {
        const FACTOR: u64 = 6_364_136_223_846_793_005;
        const SUMMAND: u64 = 1_442_695_040_888_963_407;
        self.0 = self.0.wrapping_mul(FACTOR).wrapping_add(SUMMAND);
        low + (self.0 >> 33) % (high - low)
    }

    /// One of the items. Panics if there is none.
    pub(super) fn choose<'i, T>(&mut self, items: &'i [T]) -> &'i T {
        let position = self.between(0, items.len() as u64);
        &items[usize::try_from(position).expect("less than the length")]
    }
}

#[cfg(test)]
mod tests {
    use super::SeededRandom;

    #[test]
    fn moments_are_spread_and_the_same_in_every_run() {
        let moments = |mut random: SeededRandom| [(); 50].map(|()| random.between(50, 1000));
        let first = moments(SeededRandom::new(1));
        assert_eq!(first, moments(SeededRandom::new(1)));
        assert!(first.iter().all(|moment| (50..1000).contains(moment)));
        assert!(first.iter().any(|moment| *moment < 200));
        assert!(first.iter().any(|moment| *moment > 800));
    }
}
