//! Waits until a cluster is ready: all nodes answer, know each other and agree on the schema.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::ROLE;
use super::cluster::Cluster;
use super::cql::{Connection, OPERATOR, split};
use super::deadline::{Attempt, wait};
use super::deployed;
use super::layout::Layout;

/// Time limit for six nodes that start at once on a busy machine.
const START_TIMEOUT: Duration = Duration::from_mins(10);

/// Nodes that start together may each wait a minute before they fetch the schema of another one.
const SCHEMA_AGREEMENT_TIMEOUT: Duration = Duration::from_mins(5);

/// Time limit for one attempt; a wait has many.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(12);

/// Cassandra's own keyspaces that have to survive the loss of a node or of a data center. Their
/// default needs more replicas than a single node has.
const SYSTEM_KEYSPACES: [&str; 3] = ["system_auth", "system_distributed", "system_traces"];

/// A statement that an ordinary role may run only with the right permission.
const QUESTION: &str = "SELECT value FROM system_views.settings WHERE name = 'commitlog_sync'";

/// A read that succeeds only if every replica answers. With at most three nodes in each data
/// center, these are all nodes.
const READ_OF_ALL: &str = "SELECT session_id FROM system_traces.sessions \
    WHERE session_id = 00000000-0000-1000-8000-000000000000";

/// Waits until each of these nodes answers a query.
pub(super) fn wait_for_cql(cluster: &Cluster, nodes: &[usize]) -> Result<()> {
    let version = |node| {
        let mut connection = connect(cluster, node)?;
        connection.query("SELECT release_version FROM system.local", "ONE")
    };
    each(cluster, nodes, "answers on CQL", |node| {
        version(node).map(|_| Attempt::Done)
    })
}

/// Waits until each of these nodes knows all others.
pub(super) fn wait_for_ring(cluster: &Cluster, nodes: &[usize]) -> Result<()> {
    let all = cluster.settings.layout.nodes().len();
    each(cluster, nodes, "the ring", |node| {
        let (peers, schemas) = neighbours(&mut connect(cluster, node)?)?;
        Ok(if peers + 1 == all && schemas == 1 {
            Attempt::Done
        } else {
            Attempt::NotYet(format!("{peers} peers, {schemas} schemas"))
        })
    })
}

/// Waits until each of these nodes can read from all others.
pub(super) fn wait_for_replicas(cluster: &Cluster, nodes: &[usize]) -> Result<()> {
    each(cluster, nodes, "reading from all replicas", |node| {
        connect(cluster, node)?.query(READ_OF_ALL, "ALL")?;
        Ok(Attempt::Done)
    })
}

/// Repeats `look` for the nodes until all are done. If a node does not answer, it is tried again;
/// if its process or the owner of the cluster has ended, the wait fails.
fn each(
    cluster: &Cluster,
    nodes: &[usize],
    what: &str,
    look: impl Fn(usize) -> Result<Attempt>,
) -> Result<()> {
    let mut left = nodes.to_vec();
    wait(what, START_TIMEOUT, || {
        cluster.check_owner()?;
        while let Some(node) = left.first().copied() {
            cluster.check_running(node)?;
            match look(node) {
                Ok(Attempt::Done) => left.remove(0),
                Ok(Attempt::NotYet(reason)) => return not_yet(node, &reason),
                Err(error) => return not_yet(node, &format!("{error:#}")),
            };
        }
        Ok(Attempt::Done)
    })
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "reads as the other results of a look"
)]
fn not_yet(node: usize, reason: &str) -> Result<Attempt> {
    Ok(Attempt::NotYet(format!("node {node}: {reason}")))
}

pub(super) fn connect(cluster: &Cluster, node: usize) -> Result<Connection> {
    Connection::open(cluster.place.net.cql(node), ATTEMPT_TIMEOUT)
}

/// The number of nodes that a node knows, and of different schemas among them.
fn neighbours(connection: &mut Connection) -> Result<(usize, usize)> {
    let own = connection.query("SELECT schema_version FROM system.local", "ONE")?;
    let peers = connection.query("SELECT schema_version FROM system.peers_v2", "ONE")?;
    let schemas: BTreeSet<_> = own.values.iter().chain(&peers.values).collect();
    Ok((peers.values.len(), schemas.len()))
}

/// Waits until all nodes that this one knows have its schema. Cassandra confirms a schema change
/// before the other nodes have it.
pub(super) fn agree(connection: &mut Connection) -> Result<()> {
    wait("agreement on the schema", SCHEMA_AGREEMENT_TIMEOUT, || {
        Ok(match neighbours(connection)? {
            (_, 1) => Attempt::Done,
            (_, schemas) => Attempt::NotYet(format!("{schemas} schemas")),
        })
    })
}

/// Sets the replicas of the system keyspaces.
pub(super) fn spread_system_keyspaces(cluster: &Cluster) -> Result<()> {
    let mut connection = connect(cluster, 1)?;
    let replication = replication(cluster.settings.layout);
    for keyspace in SYSTEM_KEYSPACES {
        let alter = format!("ALTER KEYSPACE {keyspace} WITH replication = {replication}");
        connection.query(&alter, "ONE")?;
        agree(&mut connection)?;
    }
    Ok(())
}

/// Three replicas in each data center, or one on each node if it has fewer.
pub(super) fn replication(layout: Layout) -> String {
    let replicas = layout.replicas();
    let centers = (1..=layout.centers()).map(|center| format!(", 'dc{center}': {replicas}"));
    let centers: String = centers.collect();
    format!("{{'class': 'NetworkTopologyStrategy'{centers}}}")
}

/// Creates the roles as in the manual. Waits until every node grants their permissions.
pub(super) fn make_roles(cluster: &Cluster, nodes: &[usize]) -> Result<()> {
    let mut connection = connect(cluster, 1)?;
    // The role may be left from a failed start.
    connection.query(&format!("DROP ROLE IF EXISTS {ROLE}"), "ONE")?;
    for statement in split(&deployed::roles(ROLE)) {
        let done = connection.query(&statement, "ONE");
        done.with_context(|| format!("the manual says: {statement}"))?;
    }
    connection.query(
        &format!("ALTER ROLE {OPERATOR} WITH PASSWORD = '{OPERATOR}'"),
        "ONE",
    )?;

    each(cluster, nodes, "the role of cassmail", |node| {
        let node = cluster.place.net.cql(node);
        Connection::open_as(ROLE, node, ATTEMPT_TIMEOUT)?.query(QUESTION, "ONE")?;
        Ok(Attempt::Done)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_is_a_replica() {
        let text = "{'class': 'NetworkTopologyStrategy', 'dc1': 3, 'dc2': 3}";
        assert_eq!(replication(Layout::TWO_CENTERS), text);
        let text = "{'class': 'NetworkTopologyStrategy', 'dc1': 1}";
        assert_eq!(replication(Layout::SINGLE), text);
    }
}
