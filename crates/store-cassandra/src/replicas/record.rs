//! Compares the actual replication of a keyspace with the one that is known to be complete.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

/// The replication factor of each data center that has replicas.
pub type ReplicaCounts = BTreeMap<String, usize>;

/// Which replicas are known to have the data. It is empty in a keyspace that awaits its restore.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaRecord {
    /// For each data center, the replication factor with which it was created or last confirmed,
    /// and then each one that it has had since.
    factors: BTreeMap<String, Vec<usize>>,
    /// The timestamp of the last of those changes, in microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) changed_at: Option<i64>,
    /// The number of confirmations. Cassandra would ignore one that leaves the record as it is.
    #[serde(default)]
    confirmations: u64,
    /// The data centers in which a node may have been replaced since their change.
    ///
    /// Clients cannot tell a restart from a replacement, which copies from a single replica. If
    /// that one is new and still empty, the two are a quorum without data.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) outages: BTreeSet<String>,
    /// The data centers that were removed. Their nodes of cassmail may have left work.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    former: BTreeSet<String>,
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

/// How far the replicas of a data center can be believed; the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Completeness {
    /// A quorum has each acknowledged write.
    Complete,
    /// The replication has changed, but each quorum still has a replica with each write.
    Overlapping,
    /// A quorum may lack a write.
    Sparse,
    /// A whole quorum was dropped, so all remaining replicas may lack a write.
    Truncated,
    /// The data center has never been complete.
    Empty,
}

/// A data center whose replicas may lack data. It is displayed as a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncompleteCenter {
    /// The name of the data center.
    pub name: String,
    completeness: Completeness,
    /// The highest replication factor since the last confirmation.
    max_factor: usize,
    /// What the operator has to do, as a sentence.
    pub remedy: &'static str,
}

const REPAIR: &str = "Run cassmail-cassandra repair on each Cassandra node of all data centers, \
    then cassmail store confirm-replicas.";
const CLEAN_UP: &str = "Run cassmail-cassandra repair and nodetool cleanup on each Cassandra node \
    of all data centers, then cassmail store confirm-replicas.";
const REBUILD: &str = "Run nodetool rebuild on its Cassandra nodes, then cassmail-cassandra repair \
    on those of all data centers, then cassmail store confirm-replicas.";
const BRING_BACK: &str = "Finish the restore, or give the keyspace its former replicas back, and \
    run no cleanup before. To serve what is there: cassmail store confirm-replicas --force";

/// Why nothing can be read if no data center has all data, and what to do.
pub(crate) const NO_DATA: &str = "no data center is known to have all data of the keyspace; finish \
    its restore, or give it its former replicas back; to serve what is there: cassmail store \
    confirm-replicas --force";

impl ReplicaRecord {
    /// The record of a keyspace whose replicas are all complete.
    pub(crate) fn of(complete: ReplicaCounts) -> Self {
        let factors = complete
            .into_iter()
            .map(|(center, factor)| (center, vec![factor]));
        Self {
            factors: factors.collect(),
            ..Self::default()
        }
    }

    /// The data centers that have ever been complete.
    pub(super) fn all_centers(&self) -> impl Iterator<Item = &String> {
        self.factors.keys().chain(&self.former)
    }

    /// Replaces the factors, and keeps the names of the data centers that have none any more.
    fn set_factors(&mut self, factors: BTreeMap<String, Vec<usize>>) {
        let previous = std::mem::replace(&mut self.factors, factors);
        self.former.extend(previous.into_keys());
        self.former
            .retain(|center| !self.factors.contains_key(center));
    }

    /// Replaces this record with a later one. Unless that is a confirmation, its writer may have
    /// seen fewer changes.
    fn update(&mut self, mut later: Self) {
        for (center, factors) in &mut later.factors {
            if let Some(known) = self.factors.remove(center)
                && later.confirmations == self.confirmations
            {
                later.outages.extend(self.outages.take(center));
                if known.len() > factors.len() {
                    *factors = known;
                }
            }
        }
        *self = later;
    }
}

impl ReplicaView {
    /// Keeps the later of each part, since a node that is cut off answers with an old schema. Then
    /// adds the actual factors to the record, which may so get ahead of the stored one.
    pub fn merge(&mut self, answer: Self) {
        if answer.actual_at >= self.actual_at {
            self.actual = answer.actual;
            self.actual_at = answer.actual_at;
        }
        if answer.record_at > self.record_at {
            self.record.update(answer.record);
            self.record_at = answer.record_at;
        }

        let factors: BTreeMap<_, _> = self
            .actual
            .keys()
            .filter_map(|center| Some((center.clone(), self.history(center)?)))
            .collect();
        // If the last complete data center is dropped, nothing is served, and that can be undone.
        let is_change = !factors.is_empty() && factors != self.record.factors;
        if is_change && Some(self.actual_at) >= self.record_at {
            self.record.set_factors(factors);
            self.record.changed_at = Some(self.actual_at);
        }
    }

    /// Whether the record names exactly the actual replicas, as complete.
    pub(super) fn is_confirmed(&self) -> bool {
        self.record.factors == self.confirmed().factors
    }

    /// The record which says that the actual replicas are complete.
    pub fn confirmed(&self) -> ReplicaRecord {
        let former = self
            .record
            .all_centers()
            .filter(|center| !self.actual.contains_key(*center));
        ReplicaRecord {
            confirmations: self.record.confirmations.wrapping_add(1),
            former: former.cloned().collect(),
            ..ReplicaRecord::of(self.actual.clone())
        }
    }

    /// The factors of a data center from the confirmed one to the actual one; `None` if either is
    /// missing.
    fn history(&self, center: &str) -> Option<Vec<usize>> {
        let mut factors = self.record.factors.get(center)?.clone();
        factors.push(*self.actual.get(center)?);
        factors.dedup();
        Some(factors)
    }

    pub(crate) fn completeness(&self, center: &str) -> Completeness {
        let Some(history) = self.history(center) else {
            return Completeness::Empty;
        };
        let &[_, .., actual] = &history[..] else {
            return Completeness::Complete;
        };

        // A write is on a quorum of the replicas of its time. Each one that was dropped later may
        // have been in that quorum, and may have been cleaned up before it came back.
        let mut lowest = actual;
        let mut copies = actual;
        for &factor in history.iter().rev() {
            if factor.saturating_sub(actual) >= quorum(factor) {
                return Completeness::Truncated;
            }
            lowest = lowest.min(factor);
            copies = copies.min(quorum(factor).saturating_sub(factor - lowest));
        }

        if self.record.outages.contains(center) {
            copies = copies.min(1);
        }

        if copies + quorum(actual) > actual {
            Completeness::Overlapping
        } else {
            Completeness::Sparse
        }
    }

    /// Whether each quorum of this data center has each write that was acknowledged there.
    pub(crate) fn trusts_quorum(&self, center: &str) -> bool {
        self.completeness(center) <= Completeness::Overlapping
    }

    /// Whether all replicas together have each write.
    pub(crate) fn has_data(&self) -> bool {
        self.actual
            .keys()
            .any(|center| self.completeness(center) <= Completeness::Sparse)
    }

    /// Whether the replicas with the data were dropped. A keyspace for a restore never had any.
    pub(crate) fn has_dropped_data(&self) -> bool {
        !self.has_data() && !self.record.factors.is_empty()
    }

    /// The data centers that have replicas, and are not complete.
    pub(crate) fn incomplete(&self) -> Vec<IncompleteCenter> {
        let describe = |name: &String| {
            let completeness = self.completeness(name);
            let remedy = match self.history(name) {
                _ if completeness == Completeness::Complete => return None,
                _ if !self.has_data() || completeness == Completeness::Truncated => BRING_BACK,
                None => REBUILD,
                Some(factors) if factors.is_sorted() => REPAIR,
                Some(_) => CLEAN_UP,
            };
            Some(IncompleteCenter {
                name: name.clone(),
                completeness,
                max_factor: self.history(name).into_iter().flatten().max().unwrap_or(0),
                remedy,
            })
        };
        self.actual.keys().filter_map(describe).collect()
    }

    /// A time since which the replication has not changed, in microseconds.
    pub(crate) fn unchanged_since(&self) -> i64 {
        match self.record.changed_at {
            // Only the record has renewed the write time.
            Some(changed_at) if self.record_at == Some(self.actual_at) => changed_at,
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
            Completeness::Truncated => &format!(
                ", since too many of the former {} were dropped",
                self.max_factor
            ),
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
            view.merge(ReplicaView {
                actual: counts(factor),
                ..ReplicaView::default()
            });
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
            (&[1, 2, 1], Completeness::Overlapping),
            (&[3, 5, 3], Completeness::Sparse),
            (&[3, 1, 3], Completeness::Sparse),
            (&[3, 1], Completeness::Truncated),
            (&[1, 3, 1], Completeness::Truncated),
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
            let always_meet = (0..3).all(|step| {
                let kept = (1 << factors[step..].iter().min().unwrap()) - 1;
                quorums(factors[step])
                    .all(|written| quorums(factors[2]).all(|read| written & kept & read != 0))
            });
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
        let mut mistake = view.clone();
        mistake.actual.remove("dc2");

        view.merge(mistake);
        assert!(view.has_dropped_data());

        view.merge(after(&[0, 3]));
        assert_eq!(view.completeness("dc2"), Completeness::Complete);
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
        let stored = r#"{"factors":{"dc1":[3,2],"dc2":[3]},"changed_at":0}"#;
        let record: ReplicaRecord = serde_json::from_str(stored).unwrap();
        assert_eq!(record, after(&[3, 2]).record);

        let stored = r#"{"factors":{"dc1":[2,3]},"outages":["dc1"],"former":["dc2"]}"#;
        let record: ReplicaRecord = serde_json::from_str(stored).unwrap();
        assert!(record.outages.contains("dc1") && record.former.contains("dc2"));
    }

    #[test]
    fn only_a_confirmation_shortens_the_history() {
        let mut view = after(&[2, 1, 3]);
        let shorter = after(&[2, 3]);
        for (at, record, expected) in [
            (1, shorter.record.clone(), Completeness::Sparse),
            (2, shorter.confirmed(), Completeness::Complete),
        ] {
            view.merge(ReplicaView {
                actual: shorter.actual.clone(),
                actual_at: at,
                record,
                record_at: Some(at),
            });
            assert_eq!(view.completeness("dc1"), expected);
        }
    }

    #[test]
    fn a_confirmation_also_changes_a_complete_record() {
        let view = after(&[3]);
        assert!(view.is_confirmed());
        assert_ne!(view.confirmed(), view.record);
    }
}
