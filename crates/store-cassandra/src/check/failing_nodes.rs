//! Finds the nodes that accept connections, but cannot serve a request: they have lost their peers.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use scylla::client::session::Session;
use scylla::cluster::Node;
use scylla::statement::Consistency;
use scylla::value::Row;

use crate::Options;
use crate::cluster::node_query::query_node_at;
use crate::statements::Cql;

/// A node has to fail this often in a row: one timeout can be a garbage collection.
const MAX_ATTEMPTS: usize = 2;

/// The addresses of the nodes that fail a read which another node of their data center answers. If
/// all of them fail, the cause is not theirs.
pub(super) async fn find(session: &Session, options: &Options) -> BTreeSet<String> {
    let state = session.get_cluster_state();
    let nodes: Vec<_> = state
        .get_nodes_info()
        .iter()
        .filter(|node| node.is_connected())
        .collect();
    let results = join_all(
        nodes
            .iter()
            .map(|node| reaches_quorum(session, options, node)),
    )
    .await;

    let (working, failing): (Vec<_>, Vec<_>) =
        nodes.iter().zip(results).partition(|(_, works)| *works);
    let working_centers: BTreeSet<_> = working.iter().map(|(node, _)| &node.datacenter).collect();
    failing
        .iter()
        .filter(|(node, _)| working_centers.contains(&node.datacenter))
        .map(|(node, _)| node.address.to_string())
        .collect()
}

async fn reaches_quorum(session: &Session, options: &Options, node: &Arc<Node>) -> bool {
    let text = Cql::ReadMeta
        .text_in(&options.keyspace)
        .replace('?', "'schema'");
    for _ in 0..MAX_ATTEMPTS {
        let read = query_node_at::<Row>(Consistency::LocalQuorum, session, node, &text);
        if read.await.is_ok() {
            return true;
        }
    }
    false
}
