//! The queue of partitions that a data center has missed, in the order in which they are tried.
//!
//! Each is kept once, however often it was changed; one that was changed again while it was read
//! back stays. If it has bodies, only the rows from the first to the last that were changed are
//! read. What cannot be healed yet goes behind the others, so that none holds up the rest.

use std::collections::{HashMap, VecDeque};

use scylla::value::{CqlTimeuuid, CqlValue, MaybeUnset};
use xxhash_rust::xxh3::Xxh3;

use crate::cluster::session::CqlChange;
use crate::rows::{BoundRow, row};
use crate::statements::Cql;

/// Maximum number of partitions in the queue, some 200 bytes each. Additional ones are forgotten,
/// and a log line says so: they are left to hints, and to a scrub that heals.
const MAX_PARTITIONS: usize = 100_000;

/// The clock of a node that scrubs may be ahead of the local one by this many microseconds.
const MAX_CLOCK_SKEW_MICROS: u64 = 60_000_000;

/// A hash of read and key; no two partitions are expected to share one.
type PartitionName = u128;

#[derive(Default)]
pub(crate) struct HealQueue {
    partitions: HashMap<PartitionName, Partition>,
    /// The next one in front. Names of partitions that are healed meanwhile are skipped.
    order: VecDeque<PartitionName>,
    changes: u64,
    healed: u64,
    /// When a change was forgotten last, by the wall clock in microseconds.
    forgotten_at: Option<u64>,
}

struct Partition {
    read: Cql,
    key: BoundRow,
    /// The first and the last row, if not all of them are read back.
    rows: Option<(CqlTimeuuid, CqlTimeuuid)>,
    /// The number of the last change to it.
    change: u64,
}

/// A partition that is to be read back now.
pub(crate) struct DuePartition {
    name: PartitionName,
    pub(crate) read: Cql,
    /// All that the read binds.
    pub(crate) key: BoundRow,
    change: u64,
}

impl HealQueue {
    pub(crate) fn len(&self) -> usize {
        self.partitions.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Whether a data center may have missed more than what waits here.
    pub(crate) fn has_forgotten(&self) -> bool {
        self.forgotten_at.is_some()
    }

    /// A scrub that began at `since` has healed everything. True if forgotten partitions needed
    /// that.
    pub(crate) fn all_was_healed(&mut self, since: u64) -> bool {
        let is_later = |at: &mut u64| at.saturating_add(MAX_CLOCK_SKEW_MICROS) < since;
        self.forgotten_at.take_if(is_later).is_some()
    }

    /// Remembers the partitions of a change. True when one is forgotten for the first time.
    pub(crate) fn add(&mut self, now: u64, change: &CqlChange) -> bool {
        self.changes += 1;
        let mut overflows = false;
        for (cql, row) in change {
            if let Some(healing) = cql.healing() {
                let key = healing.key.iter();
                let key = key.filter_map(|&at| row.get(at).cloned()).collect();
                let row = healing.row.and_then(|at| id_at(row, at));
                overflows |= self.add_partition(now, healing.read, key, row);
            }
        }
        overflows
    }

    fn add_partition(
        &mut self,
        now: u64,
        read: Cql,
        key: BoundRow,
        row: Option<CqlTimeuuid>,
    ) -> bool {
        let name = name_of(read, &key);
        if let Some(known) = self.partitions.get_mut(&name) {
            known.change = self.changes;
            let rows = known.rows.zip(row);
            known.rows = rows.map(|((first, last), row)| (first.min(row), last.max(row)));
            return false;
        }
        if self.partitions.len() >= MAX_PARTITIONS {
            return self.forgotten_at.replace(now).is_none();
        }
        let change = self.changes;
        let partition = Partition {
            read,
            key,
            rows: row.map(|row| (row, row)),
            change,
        };
        self.partitions.insert(name, partition);
        self.order.push_back(name);
        false
    }

    /// Returns the next partitions, and puts them behind the others.
    pub(crate) fn next(&mut self, max_partitions: usize) -> Vec<DuePartition> {
        let mut due = Vec::new();
        for _ in 0..self.order.len() {
            let Some(name) = self.order.pop_front() else {
                break;
            };
            let Some(partition) = self.partitions.get(&name) else {
                continue;
            };
            self.order.push_back(name);
            due.push(DuePartition {
                name,
                read: partition.read,
                key: partition.bound(),
                change: partition.change,
            });
            if due.len() == max_partitions {
                break;
            }
        }
        due
    }

    /// Forgets a partition that was read back, unless it was changed meanwhile. With the last one,
    /// returns how many there were.
    pub(crate) fn remove(&mut self, due: &DuePartition) -> Option<u64> {
        let is_same = |partition: &Partition| partition.change == due.change;
        if !self.partitions.get(&due.name).is_some_and(is_same) {
            return None;
        }
        self.partitions.remove(&due.name);
        self.healed += 1;
        if !self.partitions.is_empty() {
            return None;
        }
        self.order.clear();
        Some(std::mem::take(&mut self.healed))
    }
}

impl Partition {
    fn bound(&self) -> BoundRow {
        let mut bound = self.key.clone();
        if let Some((first, last)) = self.rows {
            bound.extend(row![first, last]);
        }
        bound
    }
}

/// The ID that a change binds at a position.
fn id_at(row: &BoundRow, at: usize) -> Option<CqlTimeuuid> {
    match row.get(at) {
        Some(MaybeUnset::Set(CqlValue::Timeuuid(id))) => Some(*id),
        _ => None,
    }
}

fn name_of(read: Cql, key: &BoundRow) -> PartitionName {
    let mut hash = Xxh3::new();
    hash.update(read.text().as_bytes());
    for value in key {
        match value {
            MaybeUnset::Set(CqlValue::Text(text)) => hash.update(text.as_bytes()),
            MaybeUnset::Set(CqlValue::Uuid(id)) => hash.update(id.as_bytes()),
            MaybeUnset::Set(CqlValue::Timeuuid(id)) => hash.update(id.as_bytes()),
            other => hash.update(format!("{other:?}").as_bytes()),
        }
        // Marks where a value ends, so that this is part of the hash.
        hash.update(&[0xff]);
    }
    hash.digest128()
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{FolderKey, IdMinter, MessageId, NodeId, UnixTime};

    use super::*;

    fn change(name: &str) -> CqlChange {
        vec![(Cql::PutDomain, row![name, "entry".as_bytes(), 7_i64])]
    }

    fn names(due: &[DuePartition]) -> Vec<String> {
        let name = |due: &DuePartition| match &due.key[0] {
            MaybeUnset::Set(CqlValue::Text(name)) => name.clone(),
            other => panic!("{other:?}"),
        };
        due.iter().map(name).collect()
    }

    #[test]
    fn a_partition_is_queued_once_after_several_changes() {
        let mut queue = HealQueue::default();
        for name in ["a", "b", "a"] {
            queue.add(0, &change(name));
        }
        assert_eq!(names(&queue.next(9)), ["a", "b"]);
    }

    #[test]
    fn only_the_changed_rows_of_a_bucket_of_bodies_are_read_back() {
        let minter = IdMinter::new(NodeId::from_random(7));
        let ids = [1, 3, 5, 9].map(|at| minter.mint(UnixTime::from_micros(at)));
        let [bucket, early, middle, late] = ids;
        let folder = FolderKey::from_key([1; 16]);
        let put = |id: MessageId| {
            let body = "body".as_bytes();
            let row = row![folder, bucket, id, body, body, "a@example.org", 7_i64];
            vec![(Cql::PutInline, row)]
        };
        let mut queue = HealQueue::default();
        queue.add(0, &put(middle));
        let bound = |queue: &mut HealQueue| format!("{:?}", queue.next(1).remove(0).key);
        let rows = |first, last| format!("{:?}", row![folder, bucket, first, last]);
        assert_eq!(bound(&mut queue), rows(middle, middle));
        queue.add(0, &put(late));
        let drop = row![8_i64, folder, bucket, early];
        queue.add(0, &vec![(Cql::DropInline, drop)]);
        assert_eq!(bound(&mut queue), rows(early, late));
        assert_eq!(queue.len(), 1);
    }

    #[test]
    fn a_partition_that_changes_during_its_healing_stays_queued() {
        let mut queue = HealQueue::default();
        queue.add(0, &change("a"));
        let first = queue.next(1).remove(0);
        queue.add(0, &change("a"));
        assert_eq!(queue.remove(&first), None);
        assert_eq!(queue.len(), 1);
        let second = queue.next(1).remove(0);
        assert_eq!(queue.remove(&second), Some(1));
        assert!(queue.is_empty());
    }

    #[test]
    fn a_partition_that_cannot_be_healed_goes_behind_the_others() {
        let mut queue = HealQueue::default();
        for name in ["a", "b", "c"] {
            queue.add(0, &change(name));
        }
        let tried: Vec<_> = (0..4).flat_map(|_| names(&queue.next(1))).collect();
        assert_eq!(tried, ["a", "b", "c", "a"]);
        let b = queue.next(1).remove(0);
        assert_eq!(queue.remove(&b), None);
        assert_eq!(names(&queue.next(9)), ["c", "a"]);
    }

    #[test]
    fn an_overflow_is_reported_once_and_lasts_until_a_scrub_has_healed_everything() {
        const MINUTE: u64 = 60_000_000;
        let mut queue = HealQueue::default();
        let mut said = 0;
        for n in 0..MAX_PARTITIONS + 5 {
            let now = if n < MAX_PARTITIONS { 0 } else { MINUTE };
            said += usize::from(queue.add(now, &change(&n.to_string())));
        }
        assert_eq!((said, queue.len()), (1, MAX_PARTITIONS));
        let due = queue.next(usize::MAX);
        let ends: Vec<_> = due.iter().filter_map(|due| queue.remove(due)).collect();
        assert_eq!(ends, [u64::try_from(MAX_PARTITIONS).unwrap()]);
        assert!(queue.has_forgotten());
        assert!(!queue.all_was_healed(MINUTE), "it may have begun before");
        assert!(queue.has_forgotten());
        assert!(queue.all_was_healed(3 * MINUTE));
        assert!(!queue.has_forgotten());
    }
}
