//! Finds Apache James in the cluster. Settings of Cassandra apply to all keyspaces, and some of the
//! advised ones would stop James.

use scylla::client::session::Session;

use super::Finding;
use crate::cluster::node_query::{query_any_node, query_node};
use crate::statements::node_queries;

/// A table that james-server-data-cassandra creates for the aliases, and whose name is unusual.
const JAMES_TABLE: &str = "mappings_sources";

/// The name of James' keyspace; none if there is none, or if no node answers.
pub(super) async fn find_keyspace(session: &Session) -> Option<String> {
    let tables = query_any_node(session, |node| async move {
        query_node::<(String, String)>(session, &node, node_queries::ALL_TABLES).await
    })
    .await
    .ok()?;

    let (keyspace, _) = tables.into_iter().find(|(_, table)| table == JAMES_TABLE)?;
    Some(keyspace)
}

/// Says why no limits on requests are advised.
pub(super) fn finding(keyspace: &str) -> Finding {
    let found = "keyspace of Apache James, which some guardrails would stop; see \"Share a cluster \
                 with other applications\" in docs/manual/cassandra.md";
    Finding::ok(keyspace, found)
}
