//! Which nodes reach each other, how fast, and what each of them believes about that.

use std::ops::Range;
use std::time::Duration;

use super::link::Link;
use super::ring::{Layout, NodeSet};
use super::time::Moment;
use crate::random::Random;

/// Time for a message within a data center, and between two.
const LOCAL_LATENCY: Range<Duration> = Duration::from_micros(200)..Duration::from_millis(1);
const REMOTE_LATENCY: Range<Duration> = Duration::from_millis(5)..Duration::from_millis(20);

/// Some messages are held up, as by a garbage collection, so that later ones overtake them.
const HICCUP_DELAY: Range<Duration> = Duration::ZERO..Duration::from_millis(50);
const HICCUP_PERCENT: u8 = 2;

/// The driver sends requests to a dead node until its keepalive has failed.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// The condition of a Cassandra node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeState {
    /// The node works.
    Up,
    /// The node does nothing, and keeps its data.
    Down,
    /// Each message to or from it takes up to this much longer.
    Slow(Duration),
    /// Clients reach it, other nodes do not.
    CutOff,
}

struct Node {
    state: NodeState,
    /// When its state was last set.
    since: Moment,
    /// The nodes that it believes to be alive.
    believed: NodeSet,
    /// For each node that it believes to be dead: since when.
    missed_since: Vec<Option<Moment>>,
}

pub(super) struct Network {
    layout: Layout,
    nodes: Vec<Node>,
    /// The nodes of the data centers that are cut off.
    cut: NodeSet,
    /// The nodes that are down or cut off by themselves.
    isolated: NodeSet,
    slow: NodeSet,
    pub(super) link: Link,
}

impl Network {
    pub(super) fn new(layout: Layout, now: Moment) -> Self {
        let node = |_| Node {
            state: NodeState::Up,
            since: now,
            believed: layout.all_nodes(),
            missed_since: vec![None; layout.node_count()],
        };
        Self {
            layout,
            nodes: layout.all_nodes().map(node).collect(),
            cut: NodeSet::default(),
            isolated: NodeSet::default(),
            slow: NodeSet::default(),
            link: Link::default(),
        }
    }

    pub(super) fn state(&self, node: usize) -> NodeState {
        self.nodes[node].state
    }

    pub(super) fn set_state(&mut self, node: usize, state: NodeState, now: Moment) {
        let before = std::mem::replace(&mut self.nodes[node].state, state);
        self.nodes[node].since = now;
        self.isolated = self.all_that(|state| matches!(state, NodeState::Down | NodeState::CutOff));
        self.slow = self.all_that(|state| matches!(state, NodeState::Slow(_)));
        // A node that starts accepts clients only when it has heard of the others.
        if before == NodeState::Down {
            self.gossip(node, now);
        }
    }

    fn all_that(&self, is: impl Fn(NodeState) -> bool) -> NodeSet {
        let nodes = self.layout.all_nodes();
        nodes.filter(|node| is(self.state(*node))).collect()
    }

    pub(super) fn set_cut(&mut self, data_center: usize, is_cut: bool) {
        let nodes = self.layout.nodes_of(data_center);
        self.cut = if is_cut {
            self.cut | nodes
        } else {
            self.cut - nodes
        };
    }

    /// Whether no cut separates these data centers.
    pub(super) fn are_on_one_side(&self, one: usize, other: usize) -> bool {
        let is_cut = |center| self.cut.contains(center * self.layout.nodes);
        one == other || !(is_cut(one) || is_cut(other))
    }

    /// The nodes that get the messages of this one, itself included unless it is down.
    pub(super) fn reachable(&self, from: usize) -> NodeSet {
        match self.state(from) {
            NodeState::Down => NodeSet::default(),
            NodeState::CutOff => NodeSet::of(from),
            _ if self.cut.contains(from) => {
                self.layout.nodes_of(self.layout.data_center_of(from)) - self.isolated
            }
            _ => self.layout.all_nodes() - self.cut - self.isolated,
        }
    }

    /// Whether all of these nodes reach each other.
    pub(super) fn are_connected(&self, nodes: NodeSet) -> bool {
        let mut all = nodes;
        all.all(|node| (nodes - self.reachable(node)).is_empty())
    }

    pub(super) fn slow(&self) -> NodeSet {
        self.slow
    }

    pub(super) fn believed(&self, by: usize) -> NodeSet {
        self.nodes[by].believed
    }

    /// For how long a node has believed another one to be dead.
    pub(super) fn downtime(&self, by: usize, of: usize, now: Moment) -> Duration {
        let since = self.nodes[by].missed_since[of];
        since.map_or(Duration::ZERO, |since| now - since)
    }

    /// A node learns which others it reaches.
    pub(super) fn gossip(&mut self, node: usize, now: Moment) {
        let reachable = self.reachable(node);
        let node = &mut self.nodes[node];
        node.believed = reachable;
        for (other, since) in node.missed_since.iter_mut().enumerate() {
            *since = since.or(Some(now)).filter(|_| !reachable.contains(other));
        }
    }

    /// The nodes to which a driver in this data center sends requests.
    pub(super) fn coordinators(&self, data_center: usize, now: Moment) -> NodeSet {
        let nodes = self.layout.nodes_of(data_center);
        let is_known_dead = |node: &usize| {
            let node = &self.nodes[*node];
            node.state == NodeState::Down && now - node.since >= KEEPALIVE_TIMEOUT
        };
        nodes - (nodes & self.isolated).filter(is_known_dead).collect()
    }

    /// How long one message takes; `None` if it does not arrive.
    pub(super) fn latency(&self, from: usize, to: usize, random: &mut Random) -> Option<Duration> {
        if !self.reachable(from).contains(to) {
            return None;
        }
        let is_near = self.layout.data_center_of(from) == self.layout.data_center_of(to);
        let mut latency = if is_near {
            random.duration(LOCAL_LATENCY)
        } else {
            random.duration(REMOTE_LATENCY) + self.link.round_trip / 2
        };
        if from != to && random.percent(HICCUP_PERCENT) {
            latency += random.duration(HICCUP_DELAY);
        }
        for node in (NodeSet::of(from) | NodeSet::of(to)) & self.slow {
            if let NodeState::Slow(delay) = self.state(node) {
                latency += random.duration(Duration::ZERO..delay);
            }
        }
        Some(latency)
    }
}
