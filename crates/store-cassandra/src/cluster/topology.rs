//! The data centers and Cassandra nodes as this node sees them, for administrators.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use cassmail_store::StoreResult;
use scylla::deserialize::row::DeserializeRow;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::error::Verb;
use crate::rows::BoundRow;
use crate::statements::Cql;
use crate::{Cassandra, ClusterCondition, IncompleteCenter};

/// A data center of the Cassandra cluster.
#[derive(Debug, Clone, Default)]
pub struct DataCenter {
    /// The replicas of the keyspace; none if its strategy does not name data centers.
    pub replicas: Option<usize>,
    /// The addresses of its nodes, and whether each serves this process.
    pub nodes: BTreeMap<String, bool>,
    /// The addresses of the nodes in each rack.
    pub racks: BTreeMap<String, BTreeSet<String>>,
}

impl DataCenter {
    /// Whether this process has a connection to none of its nodes.
    pub fn is_away(&self) -> bool {
        self.nodes.values().all(|is_up| !is_up)
    }

    /// The addresses of the nodes that do not serve this process.
    pub(crate) fn away_nodes(&self) -> BTreeSet<String> {
        self.nodes
            .iter()
            .filter(|(_, is_up)| !**is_up)
            .map(|(address, _)| address.clone())
            .collect()
    }

    /// Whether two of these nodes may be replicas of the same row.
    ///
    /// `NetworkTopologyStrategy` takes one replica from a rack, if there are enough racks for that.
    pub(crate) fn may_share_rows(&self, nodes: &BTreeSet<String>, factor: usize) -> bool {
        let has_one_replica_per_rack = self.replicas.is_some() && self.racks.len() >= factor;
        let are_in_one_rack = self.racks.values().any(|rack| nodes.is_subset(rack));
        nodes.len() > 1 && !(has_one_replica_per_rack && are_in_one_rack)
    }
}

/// What this process knows of the cluster without a request.
#[derive(Debug, Clone)]
pub struct Topology {
    /// The data centers by their names.
    pub data_centers: BTreeMap<String, DataCenter>,
    /// Whether writes may be acknowledged without a quorum in every data center.
    pub is_cut: bool,
    /// Whether the keyspace has `durable_writes = false`.
    pub bypasses_commit_log: bool,
    /// The nodes from whose queues this process has most recently taken over mail.
    pub taken_over: Vec<Uuid>,
    /// The Cassandra nodes whose full disks defer new mail.
    pub full_nodes: Vec<IpAddr>,
    /// The data centers whose replicas may lack data.
    pub incomplete: Vec<IncompleteCenter>,
}

impl Cassandra {
    /// The cluster as this process sees it now.
    pub fn topology(&self) -> Topology {
        let session = &self.core.session;
        let mut data_centers = session.connection().topology();
        for (address, is_up) in data_centers
            .values_mut()
            .flat_map(|center| &mut center.nodes)
        {
            *is_up &= !self.core.failing_nodes.lock().contains(address);
        }

        let is_missed = |center: &DataCenter| center.replicas != Some(0) && center.is_away();
        Topology {
            // The breaker stays closed if Cassandra knows that replicas are down, and says so at
            // once. Then only the partitions to heal show that writes fall back.
            is_cut: session.breaker.is_degraded() || data_centers.values().any(is_missed),
            data_centers,
            bypasses_commit_log: !session.connection().has_durable_writes(),
            taken_over: self.core.queue.taken_over(),
            full_nodes: self.core.deferral.full_nodes(),
            incomplete: session.replicas.incomplete(),
        }
    }

    /// Asks the Cassandra nodes about their disks, clocks and repairs.
    pub async fn condition(&self) -> ClusterCondition {
        let condition = self.core.session.connection().condition().await;
        self.core
            .failing_nodes
            .lock()
            .clone_from(&condition.failing_nodes);
        condition
    }
}

impl Core {
    /// The names of the data centers that are away, for a sentence. Cassandra does not tell them,
    /// so it may be any other one as long as this process has connections to all.
    pub(crate) fn absent_data_centers(&self) -> String {
        let mut others = self.session.connection().topology();
        others.retain(|name, it| name != self.membership.data_center() && it.replicas != Some(0));
        let is_known = others.values().any(DataCenter::is_away);
        others.retain(|_, it| it.is_away() == is_known);
        let names: Vec<_> = others.into_keys().collect();
        names.join(if is_known { " and " } else { " or " })
    }

    /// Reads at a quorum in every data center. The error names those that do not answer.
    pub(crate) async fn read_everywhere<R>(
        &self,
        verb: Verb,
        cql: Cql,
        key: BoundRow,
    ) -> StoreResult<Vec<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        if !self.session.has_other_centers() {
            return self.session.read(verb, cql, key).await;
        }
        let error = match self
            .session
            .read_at(ConsistencyProfile::Heal, verb, cql, key.clone())
            .await
        {
            Ok(rows) => return Ok(rows),
            Err(error) => error,
        };
        // If this fails, too, the cause is here.
        self.session.read::<R>(verb, cql, key).await?;
        Err(error.without_data_centers(&self.absent_data_centers()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(names: &str) -> BTreeSet<String> {
        names.chars().map(String::from).collect()
    }

    #[test]
    fn the_nodes_of_a_rack_share_no_rows_if_each_replica_has_its_own_rack() {
        let mut center = DataCenter {
            replicas: Some(3),
            racks: ["ab", "cd", "ef"]
                .map(|rack| (rack.to_owned(), nodes(rack)))
                .into(),
            ..DataCenter::default()
        };
        assert!(!center.may_share_rows(&nodes("ab"), 3));
        assert!(center.may_share_rows(&nodes("bc"), 3));

        assert!(!center.may_share_rows(&nodes("a"), 4));
        assert!(center.may_share_rows(&nodes("ab"), 4));

        // `SimpleStrategy` ignores racks.
        center.replicas = None;
        assert!(center.may_share_rows(&nodes("ab"), 3));
    }
}
