//! Finds the sealed segments that can be cleaned or removed.
//!
//! A large store has tens of thousands of segments, and maintenance runs in the writer's thread,
//! many times a second. So a step checks only segments whose rows changed since the last step, and
//! those that were sealed since.

use std::collections::BTreeSet;

use super::bodies::Bodies;
use crate::disk::SegmentNumber;
use crate::erasure::rewrite::part_size;
use crate::index::{IndexError, RowChange, Snapshot, Space};
use crate::rows::{decode_number, segment_key};

/// Segments that one step looks up in the index, at some microseconds each. After an opening all
/// segments are new.
const MAX_LOOKUPS_PER_STEP: usize = 1000;

/// Small segments, which restarts leave, are joined when there are at least this many.
const MIN_SEGMENTS_TO_JOIN: usize = 8;

/// Sealed segments, sorted by what can be done with them.
pub(super) struct Candidates {
    /// The size of a full segment. Those with less than a quarter of it are joined.
    full_size: u64,
    /// Segments that have to be checked.
    changed: BTreeSet<SegmentNumber>,
    /// Segments from this number on were not sealed at the last check.
    next: SegmentNumber,
    dead: BTreeSet<SegmentNumber>,
    mostly_dead: BTreeSet<SegmentNumber>,
    small: BTreeSet<SegmentNumber>,
}

impl Candidates {
    pub(super) fn new(segment_size: u64) -> Self {
        Self {
            full_size: segment_size,
            changed: BTreeSet::new(),
            next: SegmentNumber::default(),
            dead: BTreeSet::new(),
            mostly_dead: BTreeSet::new(),
            small: BTreeSet::new(),
        }
    }

    /// From now on, the parts that erasure writes count as full.
    pub(super) fn keep_parts(&mut self) {
        let part_size = part_size(self.full_size);
        if std::mem::replace(&mut self.full_size, part_size) != part_size {
            self.changed.append(&mut self.small);
        }
    }

    /// Remembers the segments whose rows a batch changes.
    pub(super) fn note(&mut self, batch: &[RowChange]) {
        let segments = batch
            .iter()
            .filter(|((space, _), _)| *space == Space::Segment);
        let numbers = segments.filter_map(|((_, key), _)| decode_number(key));
        self.changed.extend(numbers.map(SegmentNumber));
    }

    /// Checks the segments that changed.
    pub(super) fn sort_out(
        &mut self,
        bodies: &Bodies,
        snapshot: &dyn Snapshot,
    ) -> Result<(), IndexError> {
        let sealed = bodies.sealed();
        for (&number, _) in sealed.range(self.next..) {
            self.changed.insert(number);
            self.next = number.next();
        }

        for _ in 0..MAX_LOOKUPS_PER_STEP {
            let Some(number) = self.changed.pop_first() else {
                break;
            };
            self.forget(&[number]);
            // The head is checked when it is sealed.
            if let Some(&length) = sealed.get(&number) {
                let (space, key) = segment_key(number);
                self.sort_in(number, length, snapshot.get(space, &key)?);
            }
        }
        Ok(())
    }

    fn sort_in(&mut self, number: SegmentNumber, length: u64, row: Option<Vec<u8>>) {
        // A segment whose row is damaged is left alone.
        match row.map(|value| decode_number(&value)) {
            None => self.dead.insert(number),
            Some(Some(live)) if is_mostly_dead(live, length) => self.mostly_dead.insert(number),
            Some(Some(_)) if self.is_small(length) => self.small.insert(number),
            Some(_) => false,
        };
    }

    fn is_small(&self, length: u64) -> bool {
        length < self.full_size / 4
    }

    fn joins_small(&self) -> bool {
        self.small.len() >= MIN_SEGMENTS_TO_JOIN
    }

    /// Segments without a row at their last check; they may have one by now.
    pub(super) fn dead(&self) -> impl Iterator<Item = SegmentNumber> {
        self.dead.iter().copied()
    }

    /// Segments whose live messages seem worth copying, the oldest first.
    pub(super) fn to_clean(&self) -> impl Iterator<Item = SegmentNumber> {
        let small = self.small.iter().filter(|_| self.joins_small());
        self.mostly_dead.iter().chain(small).copied()
    }

    /// Whether the segment is worth cleaning in its current state.
    pub(super) fn is_worth_cleaning(&self, live: u64, length: u64) -> bool {
        let is_joined = self.joins_small() && self.is_small(length);
        live > 0 && (is_mostly_dead(live, length) || is_joined)
    }

    /// Forgets segments that were removed.
    pub(super) fn forget(&mut self, numbers: &[SegmentNumber]) {
        for number in numbers {
            self.dead.remove(number);
            self.mostly_dead.remove(number);
            self.small.remove(number);
        }
    }
}

pub(super) fn is_mostly_dead(live: u64, length: u64) -> bool {
    live < length / 2
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::disk::{SimulatedDisk, World};
    use crate::index::{Index as _, SimulatedIndex};
    use crate::segment::{Position, StoreId};
    use crate::testing::CountingSnapshot;

    const SEGMENT_SIZE: u64 = 1000;

    fn live(number: u64, live: u64) -> RowChange {
        let value = (live > 0).then(|| live.to_be_bytes().to_vec());
        (segment_key(SegmentNumber(number)), value)
    }

    #[test]
    fn a_step_looks_only_at_segments_that_changed() {
        const SEGMENTS: u64 = 20_000;
        let world = World::new(1);
        let index = SimulatedIndex::open(&world).unwrap();
        let rows = (1..=SEGMENTS).map(|number| live(number, SEGMENT_SIZE));
        index.apply(rows.collect()).unwrap();
        let sealed: BTreeMap<_, _> = (1..=SEGMENTS)
            .map(|n| (SegmentNumber(n), SEGMENT_SIZE))
            .collect();
        let disk = Arc::new(SimulatedDisk::new(&world));
        let bodies = Bodies::new(
            disk,
            StoreId([1; 16]),
            SEGMENT_SIZE,
            sealed,
            Position::default(),
        );

        let mut candidates = Candidates::new(SEGMENT_SIZE);
        let mut step = |batch: Vec<RowChange>| {
            candidates.note(&batch);
            index.apply(batch).unwrap();
            let counting = CountingSnapshot::of(index.snapshot());
            candidates.sort_out(&bodies, &*counting).unwrap();
            let found = |numbers: &mut dyn Iterator<Item = SegmentNumber>| {
                numbers.map(|number| number.0).collect::<Vec<_>>()
            };
            let dead = found(&mut candidates.dead());
            let to_clean = found(&mut candidates.to_clean());
            (counting.reads().lookups, dead, to_clean)
        };

        for _ in 0..SEGMENTS / MAX_LOOKUPS_PER_STEP as u64 {
            assert_eq!(step(Vec::new()), (MAX_LOOKUPS_PER_STEP, vec![], vec![]));
        }
        assert_eq!(step(Vec::new()), (0, vec![], vec![]));

        let removed = vec![
            live(7, 0),
            live(8, SEGMENT_SIZE - 1),
            live(9, SEGMENT_SIZE / 3),
        ];
        assert_eq!(step(removed), (3, vec![7], vec![9]));
        assert_eq!(step(Vec::new()), (0, vec![7], vec![9]));
        // A message that was being received is committed: one of its chunks is in this segment.
        assert_eq!(step(vec![live(7, SEGMENT_SIZE)]), (1, vec![], vec![9]));
    }

    #[test]
    fn segments_of_the_size_of_parts_are_joined_only_until_parts_are_kept() {
        const PART: u64 = 4 * 1024 * 1024;
        let mut candidates = Candidates::new(64 * PART);
        for number in 1..=10 {
            let row = PART.to_be_bytes().to_vec();
            candidates.sort_in(SegmentNumber(number), PART, Some(row));
        }
        assert_eq!(candidates.to_clean().count(), 10);

        candidates.keep_parts();

        assert_eq!(candidates.to_clean().count(), 0);
        assert!(!candidates.is_small(PART / 2));
    }
}
