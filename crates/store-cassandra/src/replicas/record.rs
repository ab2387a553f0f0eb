//! Compares the actual replication of a keyspace with the one that is known to be complete.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The replication factor of each data center that has replicas.
pub type ReplicaCounts = BTreeMap<String, usize>;

/// Which replicas are known to have the data. It is empty in a keyspace that awaits its restore.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaRecord {
    /// The replication when the keyspace was created, or last confirmed after a repair.
    complete: ReplicaCounts,
    /// The lowest factor since then, where it was lower. Dropped replicas miss writes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    lowered: ReplicaCounts,
    /// The timestamp of the change that has last lowered a factor, in microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lowered_at: Option<i64>,
}

/// What the schema says about the replicas of a keyspace.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplicaView {
    /// The replication that coordinators use.
    pub actual: ReplicaCounts,
    /// The write time of `actual`. Each change of a table renews it.
    pub actual_at: i64,
    /// The replicas that are known to have the data.
    pub record: ReplicaRecord,
    /// The write time of `record`; none in a keyspace from before schema 21.
    pub record_at: Option<i64>,
}

/// How far the replicas of a data center can be believed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Completeness {
    /// A quorum has each acknowledged write.
    Complete,
    /// The replication has changed, but each quorum still has a replica with each write.
    Overlapping,
    /// A quorum may lack a write.
    Sparse,
    /// The data center has never been complete.
    Empty,
}

/// A data center whose replicas may lack data. It is displayed as a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncompleteCenter {
    /// The name of the data center.
    pub name: String,
    completeness: Completeness,
    /// What the operator has to do, as a sentence.
    pub remedy: &'static str,
}

const REPAIR: &str = "Run cassmail-cassandra repair on each Cassandra node of all data centers, \
    then cassmail store confirm-replicas.";
const CLEAN_UP: &str = "Run cassmail-cassandra repair and nodetool cleanup on each Cassandra node \
    of all data centers, then cassmail store confirm-replicas.";
const REBUILD: &str = "Run nodetool rebuild on its Cassandra nodes, then cassmail-cassandra repair \
    on those of all data centers, then cassmail store confirm-replicas.";

/// Why nothing can be read if no data center is complete, and what to do.
pub(crate) const NO_DATA: &str = "no data center is known to have the data of the keyspace; finish \
    its restore, or give the data center that has them its replicas back; to serve what is there \
    now: cassmail store confirm-replicas --force";

impl ReplicaRecord {
    /// The record of a keyspace whose replicas are all complete.
    pub fn of(complete: ReplicaCounts) -> Self {
        Self {
            complete,
            ..Self::default()
        }
    }
}

impl ReplicaView {
    /// Keeps the later of each part: a node that is cut off answers with an old schema.
    pub(crate) fn merge(&mut self, other: Self) {
        if other.actual_at >= self.actual_at {
            self.actual = other.actual;
            self.actual_at = other.actual_at;
        }
        if other.record_at >= self.record_at {
            self.record = other.record;
            self.record_at = other.record_at;
        }
    }

    pub(crate) fn completeness(&self, center: &str) -> Completeness {
        let (Some(&complete), Some(&actual)) =
            (self.record.complete.get(center), self.actual.get(center))
        else {
            return Completeness::Empty;
        };
        let dropped = self.dropped_replicas(center);
        if actual == complete && dropped == 0 {
            return Completeness::Complete;
        }

        // Each replica that was dropped may have been in the quorum of a write.
        let copies = quorum(complete).saturating_sub(dropped);
        if copies + quorum(actual) > actual {
            Completeness::Overlapping
        } else {
            Completeness::Sparse
        }
    }

    /// How many of the complete replicas of a data center have stopped getting writes at some time.
    fn dropped_replicas(&self, center: &str) -> usize {
        let count = |counts: &ReplicaCounts| counts.get(center).copied();
        let actual = count(&self.actual).unwrap_or(0);
        let lowest = count(&self.record.lowered).map_or(actual, |lowered| lowered.min(actual));
        count(&self.record.complete)
            .unwrap_or(0)
            .saturating_sub(lowest)
    }

    /// Whether each quorum of this data center has each write that was acknowledged there.
    pub(crate) fn trusts_quorum(&self, center: &str) -> bool {
        matches!(
            self.completeness(center),
            Completeness::Complete | Completeness::Overlapping
        )
    }

    /// Whether a data center that has been complete still has replicas.
    pub(crate) fn has_data(&self) -> bool {
        self.actual
            .keys()
            .any(|center| self.record.complete.contains_key(center))
    }

    /// The data centers that have replicas, and are not complete.
    pub(crate) fn incomplete(&self) -> Vec<IncompleteCenter> {
        let describe = |name: &String| {
            let completeness = self.completeness(name);
            let remedy = match completeness {
                Completeness::Complete => return None,
                Completeness::Empty if self.has_data() => REBUILD,
                Completeness::Empty => {
                    "When the data are back: cassmail store confirm-replicas --force"
                }
                _ if self.dropped_replicas(name) > 0 => CLEAN_UP,
                _ => REPAIR,
            };
            Some(IncompleteCenter {
                name: name.clone(),
                completeness,
                remedy,
            })
        };
        self.actual.keys().filter_map(describe).collect()
    }

    /// The record that notes all dropped replicas; none if the stored one does. Otherwise they
    /// would count as complete when they are added again.
    pub fn lowered_record(&self) -> Option<ReplicaRecord> {
        // Nothing is served then, so the replicas miss nothing, and the mistake can be undone.
        if !self.has_data() {
            return None;
        }

        let mut record = ReplicaRecord {
            lowered_at: self.record.lowered_at,
            ..ReplicaRecord::default()
        };
        for (center, &complete) in &self.record.complete {
            let remaining = complete - self.dropped_replicas(center);
            if remaining > 0 {
                record.complete.insert(center.clone(), complete);
            }
            if (1..complete).contains(&remaining) {
                record.lowered.insert(center.clone(), remaining);
            }
        }

        (record != self.record).then_some(ReplicaRecord {
            lowered_at: Some(self.actual_at),
            ..record
        })
    }

    /// A time since which the replication has not changed, in microseconds.
    pub(crate) fn unchanged_since(&self) -> i64 {
        match self.record.lowered_at {
            // Only the record has renewed the write time.
            Some(lowered_at) if self.record_at == Some(self.actual_at) => lowered_at,
            _ => self.actual_at,
        }
    }
}

fn quorum(replicas: usize) -> usize {
    replicas / 2 + 1
}

impl fmt::Display for IncompleteCenter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let consequence = match self.completeness {
            Completeness::Complete | Completeness::Overlapping => "",
            Completeness::Sparse => ", so mail there stops while any Cassandra node is away",
            Completeness::Empty => ", so no mail is accepted there",
        };
        write!(
            f,
            "the replicas in {} may lack data{consequence}",
            self.name
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The view after `dc1` has had these factors, of which the first was complete.
    fn after(factors: &[usize]) -> ReplicaView {
        let counts = |factor| {
            let counts = [("dc1".to_owned(), factor), ("dc2".to_owned(), 3)];
            counts
                .into_iter()
                .filter(|(_, factor)| *factor > 0)
                .collect()
        };

        let mut view = ReplicaView {
            record: ReplicaRecord::of(counts(factors[0])),
            ..ReplicaView::default()
        };
        for &factor in factors {
            view.actual = counts(factor);
            view.record = view.lowered_record().unwrap_or(view.record);
            assert_eq!(view.lowered_record(), None);
        }
        view
    }

    #[test]
    fn one_step_keeps_the_quorums_and_two_do_not() {
        for (factors, expected) in [
            (&[3][..], Completeness::Complete),
            (&[1, 2], Completeness::Overlapping),
            (&[2, 3], Completeness::Overlapping),
            (&[3, 2], Completeness::Overlapping),
            (&[1, 3], Completeness::Sparse),
            (&[1, 2, 3], Completeness::Sparse),
            (&[3, 2, 3], Completeness::Sparse),
            (&[0, 3], Completeness::Empty),
            (&[3, 0, 3], Completeness::Empty),
        ] {
            assert_eq!(after(factors).completeness("dc1"), expected, "{factors:?}");
        }
    }

    #[test]
    fn quorums_are_trusted_exactly_if_each_has_a_replica_of_each_old_write() {
        // Sets of replicas are bits. A lower factor drops the last replicas.
        let quorums = |factor: usize| {
            (0..1_usize << factor).filter(move |set| set.count_ones() as usize == quorum(factor))
        };

        for number in 0..6 * 6 * 6 {
            let factors = [number / 36 + 1, number / 6 % 6 + 1, number % 6 + 1];
            let kept = (1 << factors.iter().min().unwrap()) - 1;
            let always_meet = quorums(factors[0])
                .all(|written| quorums(factors[2]).all(|read| written & kept & read != 0));
            assert_eq!(
                after(&factors).trusts_quorum("dc1"),
                always_meet,
                "{factors:?}"
            );
        }
    }

    #[test]
    fn the_removal_of_a_data_center_leaves_the_others_complete() {
        assert_eq!(after(&[3, 0]).incomplete(), []);
    }

    #[test]
    fn the_removal_of_the_only_complete_data_center_can_be_undone() {
        let mut view = after(&[0, 3]);
        view.actual.remove("dc2");

        assert!(!view.has_data());
        assert_eq!(view.lowered_record(), None);
    }

    #[test]
    fn an_older_answer_changes_nothing() {
        let latest = ReplicaView {
            actual_at: 2,
            record_at: Some(2),
            ..after(&[3, 1, 3])
        };

        let mut view = latest.clone();
        view.merge(after(&[3]));
        assert_eq!(view, latest);
    }

    #[test]
    fn the_stored_form_stays_readable() {
        let stored = r#"{"complete":{"dc1":3,"dc2":3},"lowered":{"dc1":2},"lowered_at":0}"#;
        let record: ReplicaRecord = serde_json::from_str(stored).unwrap();
        assert_eq!(record, after(&[3, 2]).record);
    }
}
