//! What a client can learn about the replicas: their record, the host IDs, and the canary rows.

use cassmail_store_cassandra::connection::{
    Cql, Hosts, Paging, ReplicaRecord, ReplicaView, canary_keys,
};
use scylla::statement::Consistency;
use scylla::value::Row;

use super::query::Query;
use super::ring::{Layout, NodeSet};
use super::scan::Scan;
use super::state::State;
use super::statement::PREPARED;
use super::{Cluster, CqlValue};

/// The part of the schema and of the system tables that tells which replicas are complete.
pub(super) struct StoredRecord {
    /// The comment of the table `replica_record`; `None` if it is no record.
    comment: Option<ReplicaRecord>,
    /// How often that comment was written; it stands for the write times of the schema.
    written_at: i64,
    /// The host ID of each node. A node that starts empty has a new one.
    host_ids: Vec<String>,
}

impl StoredRecord {
    pub(super) fn new(layout: Layout) -> Self {
        Self {
            comment: Some(ReplicaRecord::default()),
            written_at: 0,
            host_ids: layout.all_nodes().map(|node| node.to_string()).collect(),
        }
    }

    pub(super) fn node_of(&self, host: &str) -> Option<usize> {
        self.host_ids.iter().position(|id| id == host)
    }
}

impl Cluster {
    /// Removes the data of nodes, and gives them new host IDs, as a start without bootstrap does.
    pub fn start_empty(&self, nodes: impl IntoIterator<Item = usize>) {
        let state = &mut *self.state();
        let nodes: NodeSet = nodes.into_iter().collect();
        state.storage.follow(&state.ring, nodes);
        for node in nodes {
            state.record.host_ids[node].push('+');
        }
    }

    /// Lets new, empty nodes take the place of all nodes of a data center. The others first get all
    /// of its rows: what only a destroyed data center has is lost, and that is no error.
    pub fn destroy(&self, data_center: usize) {
        {
            let state = &mut *self.state();
            state.storage.repair(state.now.seconds(), Some);
        }
        self.start_empty(self.layout().nodes_of(data_center));
    }

    /// Copies the canary rows to all replicas, as a rebuild can do long before it brings the mail.
    pub fn stream_canaries(&self) {
        for key in canary_keys() {
            let values = [CqlValue::Text(key), CqlValue::BigInt(1)];
            self.query(Cql::PutCanary.text(), &values);
        }
    }

    /// Sets a comment on the table `replica_record` that is no record.
    pub fn replace_comment(&self) {
        self.state().store_comment(None);
    }

    /// Whether the comment of the table `replica_record` is a record.
    pub fn has_record(&self) -> bool {
        self.state().record.comment.is_some()
    }

    /// Writes the canary rows, if the keyspace awaits them and all nodes are up.
    pub(super) fn place_canaries(&self) {
        let mut view = {
            let state = self.state();
            let view = state.replica_view();
            if !view.awaits_canaries() || !state.network.are_connected(state.layout.all_nodes()) {
                return;
            }
            view
        };

        self.stream_canaries();
        view.record.add_canaries(view.hosts_with_replicas());
        self.state().store_comment(Some(view.record));
    }
}

impl State {
    pub(super) fn replica_view(&self) -> ReplicaView {
        let names = (0..).map(Cluster::data_center_name);
        let mut hosts = Hosts::new();
        for (node, id) in self.record.host_ids.iter().enumerate() {
            let center = Cluster::data_center_name(self.layout.data_center_of(node));
            hosts.entry(center).or_default().insert(id.clone());
        }

        ReplicaView {
            actual: names
                .zip(self.factors.clone())
                .filter(|(_, factor)| *factor > 0)
                .collect(),
            actual_at: self.record.written_at,
            record: self.record.comment.clone().unwrap_or_default(),
            record_at: Some(self.record.written_at),
            lacks_record: self.record.comment.is_none(),
            hosts,
            ..ReplicaView::default()
        }
    }

    pub(super) fn confirm_replicas(&mut self) {
        self.store_comment(Some(self.replica_view().confirmed()));
    }

    pub(super) fn store_comment(&mut self, comment: Option<ReplicaRecord>) {
        self.record.comment = comment;
        self.record.written_at += 1;
    }

    /// Counts the canary rows that a coordinator finds, at once. It asks itself first, and repairs
    /// nothing. Returns `None` if it reaches too few replicas in any range.
    pub(super) fn count_canaries(
        &mut self,
        coordinator: usize,
        level: Consistency,
    ) -> Option<usize> {
        let layout = self.layout;
        let reachable = self.network.reachable(coordinator);
        let quorums =
            |replicas| layout.quorums(level, replicas, layout.data_center_of(coordinator));

        let is_available = self
            .ring
            .replicas_in(&(i64::MIN..=i64::MAX))
            .flat_map(quorums)
            .all(|quorum| quorum.is_met_by(reachable));
        if !is_available {
            return None;
        }

        let contacts = |replicas| {
            let asked = quorums(replicas).into_iter().flat_map(|quorum| {
                let candidates = quorum.among & reachable;
                let own = candidates & NodeSet::of(coordinator);
                own.chain(candidates - own).take(quorum.required)
            });
            asked.collect()
        };

        let statement = &PREPARED[Cql::ReadCanaries as usize];
        let query = Query::new(statement, &[], &Paging::Off).ok()?;
        let mut scan = Scan::passive(&query, self.now.seconds());
        scan.run(&mut self.storage, contacts);
        let rows = scan.into_page().rows.deserialize::<Row>().ok()?;
        Some(rows.len())
    }
}
