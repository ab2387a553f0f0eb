//! Decides by chance when a writer leaves a bucket, so that nothing has to be counted.
//!
//! Many processes write to a bucket and remove from it, and each of them may start again at any
//! time, so none knows how many rows the bucket has had. When every row ends its bucket with a
//! chance of 1/512, a bucket gets 512 rows on average, no matter which process writes them and how
//! slowly they come. One in fifty buckets gets four times as many, one in three thousand eight
//! times.
//!
//! The process that leaves a bucket opens the next one. The others go on in the old one until they
//! read the directory again. They do that by chance, too, and the more often the more they are: all
//! of them together put no more than another 512 rows into it.

use cassmail_mail::{IdMinter, NodeId, UnixTime};
use xxhash_rust::xxh3::xxh3_64;

use crate::cluster::backoff::Jitter;
use crate::rows::octets;

/// A bucket gets this many octets of inline bodies on average, each row counted as [`ROW_SIZE`]
/// more.
const MEAN_BUCKET_SIZE: u64 = 8 * 1024 * 1024;

/// 512 rows without inline bodies fill a bucket.
const ROW_SIZE: u64 = MEAN_BUCKET_SIZE / 512;

/// A bucket is left after this many removed rows, on average, and always when a session removes as
/// many: each is a tombstone that all listings read until the bucket has left the directory.
const MEAN_REMOVALS_PER_BUCKET: u64 = 64;

/// What a writer does before it puts a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RotationStep {
    /// The writer puts the row into the same bucket as the last one.
    Stay,
    /// The writer reads the directory, and continues in the newest bucket.
    Refresh,
    /// The writer reads the directory, and opens a new bucket if it was in the newest one.
    Leave,
}

/// The random numbers of a process, for all its buckets.
pub(crate) struct BucketRotation(Jitter);

impl BucketRotation {
    fn new(seed: u64) -> Self {
        Self(Jitter::new(seed))
    }

    /// Seeded with the node that mints the IDs of the process: random at its start, fixed in tests.
    pub(crate) fn of(minted_by: Option<NodeId>) -> Self {
        let first = minted_by.map(|node| IdMinter::new(node).mint(UnixTime::from_micros(0)));
        Self::new(first.map_or(0, |id| xxh3_64(&id.to_key())))
    }

    /// The step before a row with this many bytes of inline body, if `writers` processes write.
    pub(crate) fn before_row(&self, inline: usize, writers: u64) -> RotationStep {
        let size = octets(inline).saturating_add(ROW_SIZE);
        let rolled = self.0.random_below(MEAN_BUCKET_SIZE);
        if rolled < size {
            RotationStep::Leave
        } else if rolled < size.saturating_mul(writers) {
            RotationStep::Refresh
        } else {
            RotationStep::Stay
        }
    }

    /// Whether a session that has removed this many rows of a bucket leaves it.
    pub(crate) fn leaves_behind(&self, removed: usize) -> bool {
        self.0.random_below(MEAN_REMOVALS_PER_BUCKET) < octets(removed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many rows each of the first buckets gets, when `writers` processes write to them in
    /// turn, as fast as they can.
    fn fill(buckets: usize, writers: usize, inline: usize) -> Vec<usize> {
        let seeds = (0..writers).map(|n| BucketRotation::new(octets(n) << 32));
        let mut writers: Vec<_> = seeds.map(|rotation| (rotation, 0)).collect();
        let count = octets(writers.len());
        let mut rows = vec![0];
        while rows.len() <= buckets {
            for (rotation, bucket) in &mut writers {
                let newest = rows.len() - 1;
                match rotation.before_row(inline, count) {
                    RotationStep::Stay => {}
                    RotationStep::Leave if *bucket == newest => {
                        rows.push(0);
                        *bucket = newest + 1;
                    }
                    RotationStep::Refresh | RotationStep::Leave => *bucket = newest,
                }
                rows[*bucket] += 1;
            }
        }
        rows.truncate(buckets);
        rows
    }

    #[test]
    fn buckets_are_bounded_for_any_number_of_writers() {
        const BUCKETS: usize = 400;
        for writers in [1, 2, 20, 500] {
            let rows = fill(BUCKETS, writers, 0);
            let mean = rows.iter().sum::<usize>() / BUCKETS;
            let max_rows = rows.iter().max().copied().unwrap_or_default();
            assert!((400..1100).contains(&mean), "{writers}: {mean}");
            assert!(max_rows < 512 * 10, "{writers}: {max_rows}");
        }
    }

    #[test]
    fn large_bodies_fill_a_bucket_sooner() {
        const BUCKETS: usize = 400;
        for inline in [1_000, 10_000, 32_768] {
            let rows = fill(BUCKETS, 1, inline);
            let mean = rows.iter().sum::<usize>() * inline / BUCKETS;
            assert!(mean < 8 * 1024 * 1024, "{inline}: {mean}");
        }
    }

    #[test]
    fn a_bucket_is_left_after_64_removed_rows_on_average() {
        const SESSIONS: usize = 10_000;
        let rotation = BucketRotation::new(7);
        for rows in [1, 10, 40] {
            let left = (0..SESSIONS)
                .filter(|_| rotation.leaves_behind(rows))
                .count();
            let mean = SESSIONS * rows / left;
            assert!((60..70).contains(&mean), "{rows}: {mean}");
        }
        assert!((0..SESSIONS).all(|_| rotation.leaves_behind(64)));
        assert!((0..SESSIONS).all(|_| !rotation.leaves_behind(0)));
    }
}
