//! Reads and writes the record of complete replicas, which is the comment of a table.

use std::collections::HashMap;

use futures_util::future::try_join;
use scylla::client::execution_profile::ExecutionProfileHandle;
use scylla::client::session::Session;
use scylla::deserialize::row::DeserializeRow;
use scylla::errors::ExecutionError;
use scylla::statement::{Consistency, Statement};

use super::record::{ReplicaCounts, ReplicaRecord, ReplicaView};
use crate::cluster::node_query::rows_of;
use crate::error::server_error;
use crate::schema::{SchemaEditor, with_retries};
use crate::statements::node_queries;
use crate::{OpenError, Options};

/// The table whose comment is the record.
pub(crate) const RECORD_TABLE: &str = "replica_record";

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
    let (replication, comment) = try_join(
        first_row(session, node_queries::REPLICATION, keyspace, profile),
        first_row::<(String, i64)>(session, node_queries::REPLICA_RECORD, keyspace, profile),
    )
    .await?;

    let (replication, actual_at) = replication.unwrap_or_default();
    let (comment, record_at) = comment.unzip();
    Ok(ReplicaView {
        actual: counts(session, &replication),
        actual_at,
        // Any other comment says nothing about the replicas, as an empty record does.
        record: serde_json::from_str(&comment.unwrap_or_default()).unwrap_or_default(),
        record_at,
    })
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
    // With a bound value, the driver would first prepare the statement. The name has been checked.
    let mut statement = Statement::new(query.replace('?', &format!("'{keyspace}'")));
    statement.set_consistency(Consistency::LocalOne);
    statement.set_is_idempotent(true);
    statement.set_execution_profile_handle(profile.cloned());

    let result = session.query_unpaged(statement, ()).await?;
    let mut rows = rows_of(Ok(result)).map_err(server_error)?;
    Ok(rows.pop())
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

/// The option of a table that stores this record.
pub(crate) fn comment_option(record: &ReplicaRecord) -> String {
    let json = serde_json::json!(record).to_string();
    format!("comment = '{}'", json.replace('\'', "''"))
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

/// Replaces the record. Call [`read_agreed`] just before.
pub(super) async fn write(
    session: &Session,
    options: &Options,
    record: &ReplicaRecord,
) -> Result<(), OpenError> {
    let keyspace = &options.keyspace;
    let option = comment_option(record);
    let statement = format!("ALTER TABLE \"{keyspace}\".{RECORD_TABLE} WITH {option}");
    // Only one attempt: for a later one, the agreement would be out of date.
    let written = session.query_unpaged(statement, ()).await;
    written
        .map(drop)
        .map_err(OpenError::other("write the record of replicas"))
}

/// Stores the changes that a process has seen, unless another one has done so. Otherwise replicas
/// that are dropped and added again would count as complete for each process that starts later.
pub(crate) async fn note_changes(
    session: &Session,
    options: &Options,
    mut seen: ReplicaView,
) -> Result<(), OpenError> {
    // The driver asks only the connected nodes whether they agree.
    let state = session.get_cluster_state();
    if let Some(node) = state
        .get_nodes_info()
        .iter()
        .find(|node| !node.is_connected())
    {
        let reason = format!("Cassandra node {} does not respond", node.address);
        return Err(OpenError::other("compare the schemas")(reason));
    }

    let stored = read_agreed(session, options).await?;
    seen.merge(stored.clone());
    if seen.record == stored.record {
        return Ok(());
    }

    // The write renews the time of the replication, which may have changed again for a new data
    // center. An earlier repair must not count for that.
    seen.record.changed_at = Some(stored.unchanged_since());
    write(session, options, &seen.record).await
}
