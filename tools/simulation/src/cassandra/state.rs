//! The state of the cluster, and what happens in it by itself: deliveries, gossip, hints,
//! compaction and repair.
//!
//! These are timed events. No task runs them: each call first catches up with the time.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cassmail_store_cassandra::connection::{Cql, ReplicaView};

use super::fault::Faults;
use super::link::LinkQueues;
use super::meter::Meter;
use super::mutation::Mutation;
use super::network::{Network, NodeState};
use super::replicas::StoredRecord;
use super::ring::{Layout, NodeSet, Ring};
use super::storage::Storage;
use super::time::Moment;
use crate::random::Random;

/// A node learns of a change of the network after this time.
const GOSSIP_DELAY: Range<Duration> = Duration::from_secs(1)..Duration::from_secs(30);

/// A hint arrives this long after its replica is known to be alive.
const HINT_DELAY: Range<Duration> = Duration::from_secs(1)..Duration::from_secs(20);

/// `max_hint_window`: no hints are kept for a node that has been dead for longer.
const HINT_WINDOW: Duration = Duration::from_hours(3);

/// `cassandra.maxHintTTL` of the manual.
const MAX_HINT_TTL: Duration = Duration::from_hours(24);

/// `hints_flush_period`: younger hints are only in memory.
const HINT_FLUSH_INTERVAL: Duration = Duration::from_secs(10);

/// Time between two compactions, each on one node.
const COMPACTION_INTERVAL: Range<Duration> = Duration::from_mins(1)..Duration::from_hours(2);

/// The manual asks for a repair each week.
const REPAIR_INTERVAL: Duration = Duration::from_hours(7 * 24);

/// Coordinators follow a new replication this long after clients can read it. Real ones follow at
/// once, so in these seconds only IMAP protects an operator who adds two replicas together.
const REPLICATION_DELAY: Duration = Duration::from_secs(3);

/// How often things have happened, most of them rare.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    /// Writes that timed out, and reached a replica all the same.
    pub late_writes: u64,
    /// Bytes of writes that were offered to links with a limited rate.
    pub link_bytes: u64,
    /// Hints that were sent to their replica.
    pub replayed_hints: u64,
    /// Rows that reads have returned.
    pub rows_read: u64,
    /// Rows that a read has repaired.
    pub read_repairs: u64,
    /// Deleted or expired rows that a compaction has dropped from a replica.
    pub purged_tombstones: u64,
    /// The most tombstones that one read has passed.
    pub max_tombstones: u64,
}

enum Event {
    Delivery(usize, Arc<Mutation>),
    Gossip(usize),
    Compaction,
    Repair,
    /// Coordinators begin to use these replication factors.
    Replication(Vec<usize>),
}

/// A write that a coordinator keeps for a replica that did not get it.
struct Hint {
    replica: usize,
    mutation: Arc<Mutation>,
    created: Moment,
}

impl Hint {
    fn has_expired(&self, now: Moment) -> bool {
        let updates = self.mutation.updates.iter();
        let graces = updates.map(|update| Duration::from_secs(update.table.gc_grace));
        now - self.created > graces.fold(MAX_HINT_TTL, Duration::min)
    }
}

pub(super) struct State {
    pub(super) layout: Layout,
    pub(super) now: Moment,
    pub(super) random: Random,
    pub(super) ring: Ring,
    /// The replication factor of each data center, as the schema has it.
    pub(super) factors: Vec<usize>,
    /// What nodes answer that an `ALTER KEYSPACE` has not reached yet; none if it has reached all.
    pub(super) outdated_view: Option<ReplicaView>,
    pub(super) record: StoredRecord,
    pub(super) network: Network,
    pub(super) link_queues: LinkQueues,
    pub(super) storage: Storage,
    pub(super) faults: Faults,
    pub(super) counters: Counters,
    /// Number of requests, for each statement.
    pub(super) requests: Vec<u64>,
    pub(super) meter: Option<Meter>,
    pub(super) clients: usize,
    pub(super) has_hints: bool,
    pub(super) has_logins: bool,
    pub(super) max_page_size: usize,
    /// By coordinator.
    hints: Vec<Vec<Hint>>,
    /// By time, then in the order in which they were scheduled.
    events: BTreeMap<(Moment, u64), Event>,
    scheduled: u64,
}

impl State {
    pub(super) fn new(seed: u64, layout: Layout, now: Moment) -> Self {
        let mut random = Random::new(seed);
        let mut state = Self {
            layout,
            now,
            ring: Ring::new(layout, &mut random),
            factors: vec![layout.replicas; layout.data_centers],
            outdated_view: None,
            record: StoredRecord::new(layout),
            random,
            network: Network::new(layout, now),
            link_queues: LinkQueues::default(),
            storage: Storage::new(),
            faults: Faults::default(),
            counters: Counters::default(),
            requests: vec![0; Cql::ALL.len()],
            meter: None,
            clients: 0,
            has_hints: true,
            has_logins: false,
            max_page_size: usize::MAX,
            hints: layout.all_nodes().map(|_| Vec::new()).collect(),
            events: BTreeMap::new(),
            scheduled: 0,
        };
        state.confirm_replicas();
        state.schedule_within(COMPACTION_INTERVAL, Event::Compaction);
        state.schedule(REPAIR_INTERVAL, Event::Repair);
        state
    }

    /// Runs all events up to this time. The time never goes back.
    pub(super) fn catch_up(&mut self, until: Moment) {
        let until = until.max(self.now);
        while let Some(first) = self.events.first_entry().filter(|it| it.key().0 <= until) {
            let ((at, _), event) = first.remove_entry();
            self.now = at;
            self.run(event);
        }
        self.now = until;
    }

    fn schedule(&mut self, after: Duration, event: Event) {
        self.scheduled += 1;
        self.events
            .insert((self.now + after, self.scheduled), event);
    }

    fn schedule_within(&mut self, range: Range<Duration>, event: Event) {
        let after = self.random.duration(range);
        self.schedule(after, event);
    }

    fn run(&mut self, event: Event) {
        match event {
            Event::Delivery(replica, mutation) => {
                let replicas = self.ring.replicas(mutation.key.token);
                if replicas.contains(replica) {
                    self.storage.apply(&mutation, replicas, replica);
                }
            }
            Event::Replication(factors) => self.place_replicas(&factors),
            Event::Gossip(node) => {
                self.network.gossip(node, self.now);
                self.replay_hints(node);
            }
            Event::Compaction => {
                let node = self.random.below(self.layout.node_count());
                self.compact(NodeSet::of(node));
                self.schedule_within(COMPACTION_INTERVAL, Event::Compaction);
            }
            Event::Repair => {
                self.repair();
                self.schedule(REPAIR_INTERVAL, Event::Repair);
            }
        }
    }

    /// Lets a mutation arrive at a replica after some time.
    pub(super) fn deliver(&mut self, replica: usize, mutation: &Arc<Mutation>, after: Duration) {
        self.schedule(after, Event::Delivery(replica, Arc::clone(mutation)));
    }

    /// Keeps a mutation for a replica that did not get it.
    pub(super) fn hint(&mut self, coordinator: usize, replica: usize, mutation: &Arc<Mutation>) {
        let downtime = self.network.downtime(coordinator, replica, self.now);
        if !self.has_hints || downtime > HINT_WINDOW {
            return;
        }
        let hint = Hint {
            replica,
            mutation: Arc::clone(mutation),
            created: self.now,
        };
        self.replay_or_keep(coordinator, hint);
    }

    fn replay_hints(&mut self, coordinator: usize) {
        for hint in std::mem::take(&mut self.hints[coordinator]) {
            if !hint.has_expired(self.now) {
                self.replay_or_keep(coordinator, hint);
            }
        }
    }

    fn replay_or_keep(&mut self, coordinator: usize, hint: Hint) {
        let alive = self.network.reachable(coordinator) & self.network.believed(coordinator);
        if alive.contains(hint.replica) {
            self.counters.replayed_hints += 1;
            self.schedule_within(HINT_DELAY, Event::Delivery(hint.replica, hint.mutation));
        } else {
            self.hints[coordinator].push(hint);
        }
    }

    pub(super) fn compact(&mut self, nodes: NodeSet) {
        self.counters.purged_tombstones += self.storage.compact(nodes, self.now.seconds());
    }

    /// Repairs the ranges whose replicas all reach each other.
    pub(super) fn repair(&mut self) {
        let if_connected = |replicas| self.network.are_connected(replicas).then_some(replicas);
        self.storage.repair(self.now.seconds(), if_connected);
    }

    pub(super) fn alter_keyspace(&mut self, data_center: usize, replicas: usize) {
        self.factors[data_center] = replicas;
        self.schedule(REPLICATION_DELAY, Event::Replication(self.factors.clone()));
    }

    pub(super) fn place_replicas(&mut self, factors: &[usize]) {
        self.ring.place_replicas(factors);
        self.storage.follow(&self.ring, NodeSet::default());
    }

    pub(super) fn set_node(&mut self, node: usize, state: NodeState) {
        if self.network.state(node) == state {
            return;
        }
        if state == NodeState::Down {
            self.hints[node].retain(|hint| self.now - hint.created >= HINT_FLUSH_INTERVAL);
        }
        self.network.set_state(node, state, self.now);
        self.spread_gossip();
    }

    pub(super) fn set_cut(&mut self, data_center: usize, is_cut: bool) {
        self.network.set_cut(data_center, is_cut);
        self.spread_gossip();
    }

    fn spread_gossip(&mut self) {
        for node in self.layout.all_nodes() {
            self.schedule_within(GOSSIP_DELAY, Event::Gossip(node));
        }
    }
}
