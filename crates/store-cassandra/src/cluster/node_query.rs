//! Asks a single Cassandra node about itself: its settings, its clock, its version.
//!
//! A node that refuses a question is told from one that does not answer: the former is healthy, and
//! cassmail's role only needs the permission to ask.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::cluster::Node;
use scylla::deserialize::row::DeserializeRow;
use scylla::errors::{DbError, ExecutionError, RequestAttemptError};
use scylla::policies::load_balancing::{NodeIdentifier, SingleTargetLoadBalancingPolicy};
use scylla::response::query_result::QueryResult;
use scylla::statement::{Consistency, Statement};

use crate::Options;
use crate::error::{are_roles_unreadable, attempt_of};

/// How long a node may take to answer.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// Why there is no answer to a question.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The role that asks has no permission for it.
    #[error("the role of cassmail has no permission to read them")]
    Forbidden,
    /// Anything else, in the words of the driver.
    #[error("{0}")]
    Failed(String),
}

impl QueryError {
    /// In one line: some errors of the driver have several.
    fn failed(error: &dyn Error) -> Self {
        let text = error.to_string();
        let lines: Vec<_> = text.lines().map(str::trim).collect();
        Self::Failed(lines.join(" "))
    }
}

impl From<ExecutionError> for QueryError {
    fn from(error: ExecutionError) -> Self {
        match attempt_of(&error) {
            Some(RequestAttemptError::DbError(DbError::Unauthorized, text))
                if !are_roles_unreadable(text) =>
            {
                Self::Forbidden
            }
            _ => Self::failed(&error),
        }
    }
}

/// Sends a query to this node only; returns all rows.
pub(crate) async fn query_node<R>(
    session: &Session,
    node: &Arc<Node>,
    text: &str,
) -> Result<Vec<R>, QueryError>
where
    R: for<'f, 'm> DeserializeRow<'f, 'm>,
{
    query_node_at(Consistency::One, session, node, text).await
}

/// Runs `query` with one connected node after the other, until it succeeds.
pub(crate) async fn query_any_node<T, F>(
    session: &Session,
    query: impl Fn(Arc<Node>) -> F,
) -> Result<T, QueryError>
where
    F: Future<Output = Result<T, QueryError>>,
{
    let state = session.get_cluster_state();
    let mut last_error = QueryError::Failed("no node is connected".to_owned());
    for node in state.get_nodes_info() {
        if node.is_connected() {
            match query(Arc::clone(node)).await {
                Ok(answer) => return Ok(answer),
                Err(error) => last_error = error,
            }
        }
    }
    Err(last_error)
}

/// Lets this node coordinate a query at a level; returns all rows.
pub(crate) async fn query_node_at<R>(
    level: Consistency,
    session: &Session,
    node: &Arc<Node>,
    text: &str,
) -> Result<Vec<R>, QueryError>
where
    R: for<'f, 'm> DeserializeRow<'f, 'm>,
{
    let only = NodeIdentifier::Node(Arc::clone(node));
    let profile = ExecutionProfile::builder()
        .consistency(level)
        .request_timeout(Some(QUERY_TIMEOUT))
        .load_balancing_policy(SingleTargetLoadBalancingPolicy::new(only, None))
        .build();
    let mut statement = Statement::new(text);
    statement.set_execution_profile_handle(Some(profile.into_handle()));
    rows_of(session.query_unpaged(statement, ()).await)
}

pub(crate) fn rows_of<R>(read: Result<QueryResult, ExecutionError>) -> Result<Vec<R>, QueryError>
where
    R: for<'f, 'm> DeserializeRow<'f, 'm>,
{
    let rows = read?.into_rows_result();
    let rows = rows.map_err(|error| QueryError::failed(&error))?;
    let rows = rows.rows::<R>();
    let rows = rows.map_err(|error| QueryError::failed(&error))?;
    let rows: Result<Vec<R>, _> = rows.collect();
    rows.map_err(|error| QueryError::failed(&error))
}

/// The statement with which a Cassandra administrator lets cassmail read a keyspace of Cassandra's.
pub(crate) fn grant(keyspace: &str, options: &Options) -> String {
    format!("GRANT SELECT ON KEYSPACE {keyspace} TO {}", role(options))
}

/// The statement that lets cassmail use a keyspace that another role has created.
pub(crate) fn grant_keyspace(options: &Options) -> String {
    let keyspace = quoted(&options.keyspace);
    format!(
        "GRANT ALL PERMISSIONS ON KEYSPACE {keyspace} TO {}",
        role(options)
    )
}

/// The role of cassmail, for a statement.
pub(crate) fn role(options: &Options) -> String {
    quoted(options.login.as_ref().map_or("ROLE", |login| &login.user))
}

/// A name as CQL reads it: without quotes it would be converted to lower case.
fn quoted(role: &str) -> String {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    if role.starts_with(|c: char| c.is_ascii_lowercase()) && role.chars().all(is_plain) {
        return role.to_owned();
    }
    format!("\"{}\"", role.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unauthorized(text: &str) -> QueryError {
        let attempt = RequestAttemptError::DbError(DbError::Unauthorized, text.to_owned());
        ExecutionError::LastAttemptError(attempt).into()
    }

    #[test]
    fn a_node_that_cannot_read_the_roles_has_forbidden_nothing() {
        let missing = "User cassmail has no SELECT permission on <table system_views.settings>";
        assert_eq!(unauthorized(missing), QueryError::Forbidden);
        let unreadable = unauthorized("Unable to perform authorization of permissions: timed out");
        assert!(matches!(unreadable, QueryError::Failed(_)), "{unreadable}");
    }
}
