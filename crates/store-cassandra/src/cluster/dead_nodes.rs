//! Decides which nodes are dead, and which living node finishes the work of each.
//!
//! A node is dead when this one has watched it for 90 seconds without seeing a new beat. Time in
//! which this node could not look does not count, and no clock is compared with another.
//!
//! The successor of a node is chosen by hashes among the living ones. Nodes that see the same beats
//! choose the same; while they do not, two do the work. For the spool that changes nothing; for the
//! queue of mail to other servers, `queue/claims.rs` decides about each message.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::Moment;
use uuid::Uuid;
use xxhash_rust::xxh3::xxh3_64;

use crate::cluster::heartbeats::Heartbeat;
use crate::queue::duty::QueueRole;

/// A node without a new heartbeat for this long is dead.
const DEAD_NODE_TIMEOUT: Duration = Duration::from_secs(90);

/// The time between two reads of the heartbeats adds at most this much to a node's silence. After
/// an outage or a pause of all nodes, the first one that reads must not find the others dead.
const MAX_SILENCE_PER_READ: Duration = Duration::from_secs(30);

/// What this process knows of the others. What is no longer listed is forgotten.
#[derive(Default)]
pub(crate) struct OtherNodes {
    known: BTreeMap<Uuid, OtherNode>,
    /// When the last successful look began.
    looked_at: Option<Moment>,
}

struct OtherNode {
    last: Heartbeat,
    /// For how long it was seen to have this beat.
    silence: Duration,
    /// It has had another beat before, while this process was looking.
    has_beaten: bool,
}

impl OtherNode {
    fn is_living(&self) -> bool {
        !self.last.has_stopped && self.silence < DEAD_NODE_TIMEOUT
    }

    fn update(&mut self, last: Heartbeat, passed: Duration) {
        if last.beat > self.last.beat {
            (self.silence, self.has_beaten) = (Duration::ZERO, true);
        } else {
            self.silence += passed;
        }
        if last.supersedes(&self.last) {
            self.last = last;
        }
    }
}

impl OtherNodes {
    /// Takes note of the beats of all other nodes, from a read that began at `began`.
    pub(crate) fn observe(&mut self, beats: Vec<Heartbeat>, began: Moment, counts_silence: bool) {
        let last_look = self.looked_at.unwrap_or(began);
        if began < last_look {
            // A later look has overtaken this one.
            return;
        }
        let gap = began.since(last_look);
        self.looked_at = Some(began);
        let passed = if counts_silence {
            gap.min(MAX_SILENCE_PER_READ)
        } else {
            Duration::ZERO
        };
        let mut before = std::mem::take(&mut self.known);
        for last in beats {
            let other = match before.remove(&last.node) {
                Some(mut other) => {
                    other.update(last, passed);
                    other
                }
                None => OtherNode {
                    last,
                    silence: Duration::ZERO,
                    has_beaten: false,
                },
            };
            self.known.insert(other.last.node, other);
        }
    }

    /// Takes the age of each beat for the silence of its node; `now` is in milliseconds.
    pub(super) fn judge_by_wall_clock(&mut self, now: i64) {
        for other in self.known.values_mut() {
            let age = u64::try_from(now.saturating_sub(other.last.beat));
            other.silence = Duration::from_millis(age.unwrap_or_default());
        }
    }

    /// When the last successful look began; none before the first one.
    pub(crate) fn looked_at(&self) -> Option<Moment> {
        self.looked_at
    }

    /// The last beat of a node.
    pub(crate) fn get(&self, node: Uuid) -> Option<&Heartbeat> {
        self.known.get(&node).map(|other| &other.last)
    }

    /// For how long a node was seen without a new beat.
    pub(crate) fn silence(&self, node: Uuid) -> Option<Duration> {
        self.known.get(&node).map(|other| other.silence)
    }

    /// The last beats of all nodes.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Heartbeat> {
        self.known.values().map(|other| &other.last)
    }

    /// The nodes that may be living: they have beaten recently, or were first seen recently.
    pub(crate) fn living(&self) -> impl Iterator<Item = &Heartbeat> {
        let living = self.known.values().filter(|other| other.is_living());
        living.map(|other| &other.last)
    }

    /// Whether a node is one of [`OtherNodes::living`].
    pub(crate) fn is_living(&self, node: Uuid) -> bool {
        self.known.get(&node).is_some_and(OtherNode::is_living)
    }

    /// How many nodes were seen to beat recently, in all data centers.
    pub(super) fn beating(&self) -> usize {
        let is_beating = |other: &&OtherNode| other.has_beaten && other.is_living();
        self.known.values().filter(is_beating).count()
    }

    /// Whether all nodes of a data center have been silent for this long.
    pub(crate) fn is_center_silent(&self, center: &str, silence: Duration) -> bool {
        let mut there = self.known.values().filter(|one| one.last.center == center);
        there.all(|one| one.silence >= silence)
    }

    /// Whether `own` may do the work of a node. From another data center a cut looks like death, so
    /// there it takes the word of a neighbour, or that all of them are silent for `far_silence`.
    pub(crate) fn has_ended(&self, own: &Heartbeat, node: Uuid, far_silence: Duration) -> bool {
        self.known.get(&node).is_none_or(|other| {
            let last = &other.last;
            if last.center == own.center {
                return !other.is_living();
            }
            last.has_stopped
                || self.is_center_silent(&last.center, far_silence.max(DEAD_NODE_TIMEOUT))
        })
    }

    /// The nodes that have ended, and whose spools `own` has to sweep. Those of another data center
    /// are among them when all nodes there have been silent for `far_silence`.
    pub(crate) fn left_spools(&self, own: &Heartbeat, far_silence: Duration) -> Vec<Heartbeat> {
        let neighbours = self.living().filter(|last| last.center == own.center);
        let sweepers: Vec<_> = neighbours.chain([own]).collect();
        let is_left = |dead: &&Heartbeat| {
            let has_ended = if dead.center == own.center {
                !self.is_living(dead.node)
            } else {
                self.is_center_silent(&dead.center, far_silence)
            };
            let sweeper = || sweepers.iter().max_by_key(|one| weight(dead, one));
            has_ended && sweeper().is_some_and(|sweeper| sweeper.node == own.node)
        };
        self.all().filter(is_left).cloned().collect()
    }

    /// The nodes that have ended, and whose queues `own` has to continue. A node that sends goes
    /// before one on hold, and then one of the same data center before the others.
    pub(crate) fn left_queues(&self, own: &Heartbeat, far_silence: Duration) -> Vec<Heartbeat> {
        if !self.may_inherit(own) {
            return Vec::new();
        }
        let peers = self.living().filter(|last| last.role == own.role);
        let heirs: Vec<_> = peers.chain([own]).collect();
        let is_left = |dead: &&Heartbeat| {
            let rank = |one: &&&Heartbeat| (one.center == dead.center, weight(dead, one));
            let heir = || heirs.iter().max_by_key(rank);
            self.has_ended(own, dead.node, far_silence)
                && heir().is_some_and(|heir| heir.node == own.node)
        };
        self.all().filter(is_left).cloned().collect()
    }

    /// Whether `own` may take mail for other servers over: it sends, or it holds and none sends.
    pub(crate) fn may_inherit(&self, own: &Heartbeat) -> bool {
        let role = own.queue_role();
        role != QueueRole::Off && self.living().all(|last| last.queue_role() <= role)
    }
}

/// Of the nodes that may work for a dead one, the one with the highest weight does.
fn weight(dead: &Heartbeat, living: &Heartbeat) -> (u64, Uuid) {
    let both = [*dead.node.as_bytes(), *living.node.as_bytes()];
    (xxh3_64(both.as_flattened()), living.node)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_hours(1);

    fn node(n: u128) -> Uuid {
        Uuid::from_u128(n)
    }

    /// A node that sends mail.
    fn sender(center: &str, n: u128) -> Heartbeat {
        Heartbeat {
            node: node(n),
            center: center.to_owned(),
            beat: 0,
            version: 3,
            role: Some(QueueRole::Send),
            has_stopped: false,
        }
    }

    fn with_role(role: QueueRole, last: Heartbeat) -> Heartbeat {
        let role = Some(role);
        Heartbeat { role, ..last }
    }

    fn stopped(last: Heartbeat) -> Heartbeat {
        let has_stopped = true;
        Heartbeat {
            has_stopped,
            ..last
        }
    }

    /// What a node knows that has looked every ten seconds, while only `beating` wrote new beats.
    fn watched(seconds: u32, beating: &[Heartbeat], silent: &[Heartbeat]) -> OtherNodes {
        let mut others = OtherNodes::default();
        for now in (0..=seconds).step_by(10) {
            let beat = i64::from(now);
            let new = beating.iter().cloned();
            let beats = new.map(|last| Heartbeat { beat, ..last });
            let beats = beats.chain(silent.iter().cloned()).collect();
            others.observe(beats, Moment(Duration::from_secs(now.into())), true);
        }
        others
    }

    /// The nodes among `living` that continue the queue of `dead`.
    fn heirs(seconds: u32, living: &[Heartbeat], dead: &Heartbeat) -> Vec<Uuid> {
        let is_heir = |own: &&Heartbeat| {
            let mut beating = living.to_vec();
            beating.retain(|last| last.node != own.node);
            let others = watched(seconds, &beating, std::slice::from_ref(dead));
            !others.left_queues(own, HOUR).is_empty()
        };
        living.iter().filter(is_heir).map(|own| own.node).collect()
    }

    #[test]
    fn a_node_has_ended_when_it_says_so_or_after_90_seconds_without_a_new_beat() {
        let (own, killed) = (sender("dc1", 1), sender("dc1", 2));
        for (last, seconds, has_ended) in [
            (killed.clone(), 80, false),
            (killed.clone(), 90, true),
            (stopped(killed.clone()), 0, true),
        ] {
            let others = watched(seconds, &[], &[last]);
            assert_eq!(others.has_ended(&own, node(2), HOUR), has_ended);
            assert_eq!(others.left_spools(&own, HOUR).is_empty(), !has_ended);
        }
        assert!(watched(500, &[killed], &[]).is_living(node(2)));
    }

    #[test]
    fn time_without_a_look_or_without_an_own_beat_is_no_silence() {
        let beats = || vec![sender("dc1", 2)];
        let mut others = watched(10, &[], &beats());
        others.observe(beats(), Moment(HOUR), true);
        for seconds in (10..1000).step_by(10) {
            others.observe(beats(), Moment(HOUR + Duration::from_secs(seconds)), false);
        }
        assert!(others.is_living(node(2)));
    }

    #[test]
    fn an_older_beat_that_is_read_later_changes_nothing() {
        let first = sender("dc1", 2);
        let mut others = watched(0, &[], &[stopped(first.clone())]);
        others.observe(vec![first], Moment(Duration::from_secs(10)), true);
        assert!(!others.is_living(node(2)));
        others.observe(Vec::new(), Moment(Duration::from_secs(5)), true);
        assert!(others.get(node(2)).is_some(), "that look was overtaken");
        others.observe(Vec::new(), Moment(Duration::from_secs(20)), true);
        assert!(others.get(node(2)).is_none());
    }

    #[test]
    fn each_dead_node_has_one_successor_in_its_data_center() {
        let near = (1..=4).map(|n| sender("dc1", n));
        let living: Vec<_> = near.chain([sender("dc2", 5)]).collect();
        for dead in 10..40 {
            let heirs = heirs(90, &living, &stopped(sender("dc1", dead)));
            assert!(heirs.len() == 1 && heirs != [node(5)], "{heirs:?}");
        }
    }

    #[test]
    fn a_node_that_sends_goes_before_one_on_hold_and_one_that_is_off_never_inherits() {
        let off = with_role(QueueRole::Off, sender("dc1", 1));
        let hold = with_role(QueueRole::Hold, sender("dc1", 2));
        let all = [off, hold, sender("dc2", 3)];
        for dead in 10..40 {
            let dead = stopped(sender("dc1", dead));
            assert_eq!(heirs(0, &all, &dead), [node(3)]);
            assert_eq!(heirs(0, &all[..2], &dead), [node(2)]);
            assert!(heirs(0, &all[..1], &dead).is_empty());
        }
    }

    #[test]
    fn a_silent_node_of_another_data_center_has_ended_when_all_there_are_silent_for_long() {
        let (own, far) = (sender("dc1", 1), [sender("dc2", 10), sender("dc2", 11)]);
        for (others, left) in [
            (watched(3590, &[], &far), 0),
            (watched(3600, &[], &far), 2),
            (watched(3600, &far[..1], &far[1..]), 0),
        ] {
            assert_eq!(others.left_queues(&own, HOUR).len(), left);
            assert_eq!(others.left_spools(&own, HOUR).len(), left);
        }
    }

    #[test]
    fn only_nodes_that_were_seen_to_beat_count_as_beating() {
        let (living, dead) = ([sender("dc2", 2)], [sender("dc1", 3)]);
        assert_eq!(watched(0, &living, &dead).beating(), 0);
        assert_eq!(watched(10, &living, &dead).beating(), 1);
    }
}
