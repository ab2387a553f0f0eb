//! The nodes, and which of them are the replicas of a token.

use std::ops::{BitAnd, BitOr, RangeInclusive, Sub};

use scylla::statement::Consistency;

use crate::random::Random;

/// Tokens of each node. Few, so that two nodes of a larger ring share only some of their ranges.
const TOKENS_PER_NODE: usize = 4;

/// The size of a cluster. Data centers and nodes are numbered from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Layout {
    /// Number of data centers.
    pub data_centers: usize,
    /// Number of nodes in each data center; at most 63 in all.
    pub nodes: usize,
    /// Replication factor in each data center, until it is changed.
    pub replicas: usize,
}

impl Layout {
    /// A single node.
    pub const SINGLE: Self = Self {
        data_centers: 1,
        nodes: 1,
        replicas: 1,
    };

    /// Number of nodes in all data centers.
    pub fn node_count(self) -> usize {
        self.data_centers * self.nodes
    }

    /// The data center of a node.
    pub fn data_center_of(self, node: usize) -> usize {
        node / self.nodes
    }

    pub(super) fn all_nodes(self) -> NodeSet {
        NodeSet((1 << self.node_count()) - 1)
    }

    pub(super) fn nodes_of(self, data_center: usize) -> NodeSet {
        NodeSet(((1 << self.nodes) - 1) << (data_center * self.nodes))
    }

    /// What a consistency level demands of these replicas, for a coordinator in `data_center`.
    pub(super) fn quorums(
        self,
        consistency: Consistency,
        replicas: NodeSet,
        data_center: usize,
    ) -> Vec<Quorum> {
        let within = |data_center| replicas & self.nodes_of(data_center);
        let quorum = |among, required| Quorum { among, required };
        let majority = |among: NodeSet| quorum(among, among.len() / 2 + 1);
        match consistency {
            Consistency::LocalOne => vec![quorum(within(data_center), 1)],
            Consistency::LocalQuorum => vec![majority(within(data_center))],
            Consistency::Quorum => vec![majority(replicas)],
            Consistency::EachQuorum => (0..self.data_centers)
                .map(within)
                .filter(|among| !among.is_empty())
                .map(majority)
                .collect(),
            Consistency::All => vec![quorum(replicas, replicas.len())],
            _ => panic!("the model does not support the consistency level {consistency}"),
        }
    }
}

/// Some replicas, of which a number has to answer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Quorum {
    pub(super) among: NodeSet,
    pub(super) required: usize,
}

impl Quorum {
    pub(super) fn is_met_by(self, nodes: NodeSet) -> bool {
        (self.among & nodes).len() >= self.required
    }
}

/// A set of nodes, one bit for each.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeSet(u64);

impl NodeSet {
    pub(super) fn of(node: usize) -> Self {
        Self(1 << node)
    }

    pub(super) fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    pub(super) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(super) fn contains(self, node: usize) -> bool {
        self.0 & (1 << node) != 0
    }

    /// How many nodes of the set have a lower number than this one.
    pub(super) fn rank(self, node: usize) -> usize {
        Self(self.0 & ((1 << node) - 1)).len()
    }

    /// One of the nodes; `None` if there is none.
    pub(super) fn choose(mut self, random: &mut Random) -> Option<usize> {
        let index = random.below(self.len().max(1));
        self.nth(index)
    }
}

#[expect(clippy::copy_iterator, reason = "a set of bits is its own iterator")]
impl Iterator for NodeSet {
    type Item = usize;

    fn next(&mut self) -> Option<usize> {
        let node = self.0.trailing_zeros() as usize;
        self.0 &= self.0.checked_sub(1)?;
        Some(node)
    }
}

impl FromIterator<usize> for NodeSet {
    fn from_iter<I: IntoIterator<Item = usize>>(nodes: I) -> Self {
        let sets = nodes.into_iter().map(Self::of);
        sets.fold(Self::default(), BitOr::bitor)
    }
}

impl BitAnd for NodeSet {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for NodeSet {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl Sub for NodeSet {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

pub(super) struct Ring {
    layout: Layout,
    /// The tokens in their order, each with its node.
    tokens: Vec<(i64, usize)>,
    /// The ranges of tokens, each with its last token and its replicas.
    ranges: Vec<(i64, NodeSet)>,
}

impl Ring {
    pub(super) fn new(layout: Layout, random: &mut Random) -> Self {
        let owners = layout.all_nodes().flat_map(|node| [node; TOKENS_PER_NODE]);
        let mut tokens: Vec<_> = owners
            .map(|node| (random.next().cast_signed(), node))
            .collect();
        tokens.sort_unstable();

        let mut ring = Self {
            layout,
            tokens,
            ranges: Vec::new(),
        };
        ring.place_replicas(&vec![layout.replicas; layout.data_centers]);
        ring
    }

    /// As `NetworkTopologyStrategy` without racks: the next nodes of each data center, clockwise.
    /// `factors` has the replication factor of each data center.
    pub(super) fn place_replicas(&mut self, factors: &[usize]) {
        let range = |start: usize| {
            let mut replicas = NodeSet::default();
            for &(_, node) in self.tokens[start..].iter().chain(&self.tokens) {
                let data_center = self.layout.data_center_of(node);
                let neighbors = replicas & self.layout.nodes_of(data_center);
                if neighbors.len() < factors[data_center] {
                    replicas = replicas | NodeSet::of(node);
                }
            }
            (self.tokens[start].0, replicas)
        };

        self.ranges = (0..self.tokens.len()).map(range).collect();
        // The first range begins after the last token.
        self.ranges.push((i64::MAX, self.ranges[0].1));
    }

    fn range_of(&self, token: i64) -> usize {
        self.ranges.partition_point(|(last, _)| *last < token)
    }

    pub(super) fn replicas(&self, token: i64) -> NodeSet {
        self.ranges[self.range_of(token)].1
    }

    /// The replicas of each range that has one of these tokens.
    pub(super) fn replicas_in(
        &self,
        tokens: &RangeInclusive<i64>,
    ) -> impl Iterator<Item = NodeSet> {
        let ranges = self.range_of(*tokens.start())..=self.range_of(*tokens.end());
        ranges.map(|range| self.ranges[range].1)
    }
}
