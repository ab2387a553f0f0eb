//! Reads and writes the record of complete replicas, which is the comment of a table.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join3};
use scylla::client::execution_profile::ExecutionProfileHandle;
use scylla::client::session::Session;
use scylla::deserialize::row::DeserializeRow;
use scylla::errors::ExecutionError;
use scylla::statement::{Consistency, Statement};
use serde::{Deserialize, Serialize};

use super::record::{Hosts, ReplicaCounts, ReplicaRecord};
use super::survey::has_version;
use super::view::{Loss, ReplicaView};
use crate::cluster::node_query::{QueryError, query_node, rows_of};
use crate::error::server_error;
use crate::schema::versions::OLDEST;
use crate::schema::{SchemaEditor, with_retries};
use crate::statements::node_queries;
use crate::{OpenError, Options};

/// The table whose comment is the record.
pub(crate) const RECORD_TABLE: &str = "replica_record";

/// The first field of the comment, for people who look at the schema.
const NOTE: &str = "cassmail keeps the state of the replicas here; do not change this comment";

/// The time in which a write that has reached one replica reaches the others, or fails.
const WRITE_TIME: Duration = Duration::from_secs(2);

/// The comment. It has to be one JSON object, since version 0.5.0 stops at anything else.
#[derive(Serialize, Deserialize)]
struct Comment {
    #[serde(rename = "_note", skip_deserializing)]
    note: String,
    /// When the table was created whose replicas the record describes. Unknown at that creation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    table_created_at: Option<i64>,
    #[serde(flatten)]
    record: ReplicaRecord,
}

impl Comment {
    /// The record, as it holds for a table that was created at this time.
    ///
    /// A schema from a backup brings the old comment to new and empty tables. Like those of
    /// `store init --for-restore`, they have no complete replicas until the operator says so.
    fn into_record(mut self, table_created_at: i64) -> ReplicaRecord {
        if self
            .table_created_at
            .is_some_and(|recorded| recorded < table_created_at)
        {
            self.record.set_factors(BTreeMap::new());
        }
        self.record
    }
}

/// The table of the record, with write times in microseconds.
struct RecordTable {
    comment: String,
    comment_at: i64,
    created_at: i64,
}

/// A node's host ID and data center. Cassandra may list a peer before it knows them.
type HostCells = (Option<uuid::Uuid>, Option<String>);

/// Reads the view from the schema, in several attempts.
pub(crate) async fn read(session: &Session, options: &Options) -> Result<ReplicaView, OpenError> {
    with_retries(options, || read_once(session, &options.keyspace, None))
        .await
        .map_err(OpenError::other("read the replication"))
}

/// Each node answers from its own copy of the schema, so this works during any outage of others.
pub(crate) async fn read_once(
    session: &Session,
    keyspace: &str,
    profile: Option<&ExecutionProfileHandle>,
) -> Result<ReplicaView, ExecutionError> {
    let queries = try_join3(
        first_row(session, node_queries::REPLICATION, keyspace, profile),
        read_record_table(session, keyspace, profile),
        read_hosts(session, profile),
    );
    let (replication, table, hosts) = Box::pin(queries).await?;

    let (replication, actual_at) = replication.unwrap_or_default();
    let record_at = table.as_ref().map(|table| table.comment_at);
    let record = table.and_then(|table| {
        let comment: Comment = serde_json::from_str(&table.comment).ok()?;
        Some(comment.into_record(table.created_at))
    });
    Ok(ReplicaView {
        actual: counts(session, &replication),
        actual_at,
        lacks_record: record_at.is_some() && record.is_none(),
        record: record.unwrap_or_default(),
        record_at,
        hosts,
        loss: Loss::None,
    })
}

/// The replication as the node with this host ID knows it.
pub(super) async fn replication_on(
    session: &Session,
    keyspace: &str,
    host: uuid::Uuid,
) -> Result<ReplicaCounts, QueryError> {
    let state = session.get_cluster_state();
    let node = state
        .get_nodes_info()
        .iter()
        .find(|node| node.host_id == host);
    let node = node.ok_or_else(|| QueryError::Failed("the node has left the ring".to_owned()))?;

    let query = in_keyspace(node_queries::REPLICATION, keyspace);
    let mut rows = query_node::<(HashMap<String, String>, i64)>(session, node, &query).await?;
    let (replication, _) = rows.pop().unwrap_or_default();
    Ok(counts(session, &replication))
}

/// Asks one node for the table of the record. Another one may not have its latest schema yet.
async fn read_record_table(
    session: &Session,
    keyspace: &str,
    profile: Option<&ExecutionProfileHandle>,
) -> Result<Option<RecordTable>, ExecutionError> {
    let statement = local_statement(
        &in_keyspace(node_queries::REPLICA_RECORD, keyspace),
        profile,
    );
    let result = session.query_unpaged(statement, ()).await?;
    let node = Arc::clone(result.request_coordinator().node());
    let mut comments = rows_of::<(String, i64)>(Ok(result)).map_err(server_error)?;
    let Some((comment, comment_at)) = comments.pop() else {
        return Ok(None);
    };

    let query = in_keyspace(node_queries::RECORD_TABLE_CREATION, keyspace);
    let mut times = query_node::<(i64,)>(session, &node, &query)
        .await
        .map_err(server_error)?;
    let (created_at,) = times
        .pop()
        .ok_or_else(|| server_error("the table replica_record is being created or dropped"))?;

    Ok(Some(RecordTable {
        comment,
        comment_at,
        created_at,
    }))
}

/// Asks one node for its peers and itself. The driver learns of a new node only when that accepts
/// clients, long after it has begun to answer for its ranges.
async fn read_hosts(
    session: &Session,
    profile: Option<&ExecutionProfileHandle>,
) -> Result<Hosts, ExecutionError> {
    let statement = local_statement(node_queries::PEER_HOSTS, profile);
    let result = session.query_unpaged(statement, ()).await?;
    let node = Arc::clone(result.request_coordinator().node());
    let peers = rows_of::<HostCells>(Ok(result)).map_err(server_error)?;

    let own = query_node::<HostCells>(session, &node, node_queries::OWN_HOST)
        .await
        .map_err(server_error)?;

    let mut hosts = Hosts::new();
    for cells in peers.into_iter().chain(own) {
        if let (Some(id), Some(center)) = cells {
            hosts.entry(center).or_default().insert(id.to_string());
        }
    }
    Ok(hosts)
}

async fn first_row<R>(
    session: &Session,
    query: &str,
    keyspace: &str,
    profile: Option<&ExecutionProfileHandle>,
) -> Result<Option<R>, ExecutionError>
where
    R: for<'f, 'm> DeserializeRow<'f, 'm>,
{
    let text = in_keyspace(query, keyspace);
    let result = session
        .query_unpaged(local_statement(&text, profile), ())
        .await?;
    let mut rows = rows_of(Ok(result)).map_err(server_error)?;
    Ok(rows.pop())
}

/// With a bound value, the driver would first prepare the statement. The name has been checked.
fn in_keyspace(query: &str, keyspace: &str) -> String {
    query.replace('?', &format!("'{keyspace}'"))
}

/// A query that any node answers by itself.
fn local_statement(text: &str, profile: Option<&ExecutionProfileHandle>) -> Statement {
    let mut statement = Statement::new(text);
    statement.set_consistency(Consistency::LocalOne);
    statement.set_is_idempotent(true);
    statement.set_execution_profile_handle(profile.cloned());
    statement
}

/// The factors in the options of a keyspace. That of `SimpleStrategy` counts for each data center.
fn counts(session: &Session, replication: &HashMap<String, String>) -> ReplicaCounts {
    let mut counts: ReplicaCounts = replication
        .iter()
        .filter_map(|(center, factor)| Some((center.clone(), factor.parse().ok()?)))
        .filter(|(_, factor)| *factor > 0)
        .collect();

    if let Some(factor) = counts.remove("replication_factor") {
        let state = session.get_cluster_state();
        let centers = state
            .get_nodes_info()
            .iter()
            .filter_map(|node| node.datacenter.clone());
        counts.extend(centers.map(|center| (center, factor)));
    }
    counts
}

/// The options of the table that store this record, and keep reads from repairing canary rows.
pub(crate) fn table_options(record: &ReplicaRecord, table_created_at: Option<i64>) -> String {
    let comment = Comment {
        note: NOTE.to_owned(),
        table_created_at,
        record: record.clone(),
    };
    let json = serde_json::to_string(&comment).unwrap_or_default();
    format!(
        "comment = '{}' AND read_repair = 'NONE'",
        json.replace('\'', "''")
    )
}

/// Reads the view on which a new record may be based, once all nodes agree on the schema.
///
/// A change of a table also writes the replication of its keyspace again. So through a node with an
/// old schema, a new record would undo the last `ALTER KEYSPACE`.
pub(super) async fn read_agreed(
    session: &Session,
    options: &Options,
) -> Result<ReplicaView, OpenError> {
    SchemaEditor::new(session, options).agree().await?;
    read(session, options).await
}

/// Like [`read_agreed`], but fails while a node is away: the driver asks only the connected nodes
/// whether they agree.
pub(super) async fn read_while_all_are_up(
    session: &Session,
    options: &Options,
) -> Result<ReplicaView, OpenError> {
    let state = session.get_cluster_state();
    if let Some(node) = state
        .get_nodes_info()
        .iter()
        .find(|node| !node.is_connected())
    {
        let reason = format!("Cassandra node {} does not respond", node.address);
        return Err(OpenError::other("compare the schemas")(reason));
    }
    read_agreed(session, options).await
}

/// Replaces the record. Call [`read_agreed`] just before.
pub(super) async fn write(
    session: &Session,
    options: &Options,
    record: &ReplicaRecord,
) -> Result<(), OpenError> {
    const WRITE: &str = "write the record of replicas";

    let keyspace = &options.keyspace;
    let table = read_record_table(session, keyspace, None)
        .await
        .map_err(OpenError::other(WRITE))?;

    let table_options = table_options(record, table.map(|table| table.created_at));
    let statement = format!("ALTER TABLE \"{keyspace}\".{RECORD_TABLE} WITH {table_options}");
    // Only one attempt: for a later one, the agreement would be out of date.
    let written = session.query_unpaged(statement, ()).await;
    written.map(drop).map_err(OpenError::other(WRITE))
}

/// Stores the changes that a process has seen, unless another one has done so. Otherwise replicas
/// that are dropped and added again would count as complete for each process that starts later.
pub(crate) async fn note_changes(
    session: &Session,
    options: &Options,
    mut seen: ReplicaView,
) -> Result<(), OpenError> {
    let stored = read_while_all_are_up(session, options).await?;
    seen.merge(stored.clone());
    // A table that is missing may be created for a restore at any moment.
    if seen.record == stored.record || stored.record_at.is_none() {
        return Ok(());
    }

    // The write renews the time of the replication, which may have changed again for a new data
    // center. An earlier repair must not count for that.
    seen.record.changed_at = seen.record.changed_at.max(Some(stored.unchanged_since()));
    write(session, options, &seen.record).await
}

/// Records the own data center as incomplete if its quorum lacks the version of the schema that
/// another node has. Call it before a read of all replicas, which repairs that row.
pub(crate) async fn note_missing_version(
    session: &Session,
    options: &Options,
    mut view: ReplicaView,
) -> Result<(), OpenError> {
    let state = session.get_cluster_state();
    let nodes = state.get_nodes_info();
    let ask = |node, level| has_version(session, &options.keyspace, node, OLDEST, level);

    let questions: Vec<_> = nodes
        .iter()
        .map(|node| ask(node, Consistency::LocalOne))
        .collect();
    if !join_all(questions).await.contains(&Ok(true)) {
        return Ok(());
    }

    // Another process may be creating the keyspace just now.
    options.clock.sleep(WRITE_TIME).await;
    let questions: Vec<_> = nodes
        .iter()
        .filter(|node| node.datacenter.as_ref() == Some(&options.data_center))
        .map(|node| ask(node, Consistency::LocalQuorum))
        .collect();
    if !join_all(questions).await.contains(&Ok(false)) {
        return Ok(());
    }

    view.mark_emptied(&options.data_center, options.clock.wall());
    note_changes(session, options, view)
        .await
        .map_err(OpenError::other(
            "record that this data center has Cassandra nodes that have started empty",
        ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_comment_begins_with_its_note_and_is_read_as_the_record() {
        let mut record = ReplicaRecord::of([("dc1".to_owned(), 3)].into());
        record.add_canaries([("dc1".to_owned(), ["id".to_owned()].into())].into());

        let options = table_options(&record, Some(5));
        let comment = options.split('\'').nth(1).unwrap();
        assert!(comment.starts_with("{\"_note\":"), "{comment}");
        assert_eq!(serde_json::from_str(comment).ok(), Some(record));
    }

    #[test]
    fn a_comment_that_was_copied_to_a_later_table_names_no_complete_replicas() {
        let record = ReplicaRecord::of([("dc1".to_owned(), 3)].into());

        for (recorded_at, created_at, is_complete) in
            [(Some(5), 5, true), (Some(5), 6, false), (None, 6, true)]
        {
            let options = table_options(&record, recorded_at);
            let comment: Comment =
                serde_json::from_str(options.split('\'').nth(1).unwrap()).unwrap();
            assert_eq!(
                comment.into_record(created_at).is_source("dc1"),
                is_complete
            );
        }
    }
}
