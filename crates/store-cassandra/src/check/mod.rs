//! Checks from outside whether a cluster is fit for mail, without any change. Read this file first,
//! then `nodes.rs`.
//!
//! Every node of every data center is asked about itself, since settings are per node. What breaks
//! a promise fails; what will break one on a bad day, or cannot be known, is a warning; each has
//! its remedy.

mod clocks;
pub(crate) mod condition;
mod failing_nodes;
mod guardrails;
mod james;
mod nodes;
pub(crate) mod readiness;
pub(crate) mod repairs;
mod replication;
mod settings;
mod tables;

use std::fmt;

use scylla::client::session::Session;
use scylla::statement::{Consistency, Statement};

use self::nodes::{NodeAnswer, QueriedNode};
use crate::Options;
use crate::cluster::contact::connect;
use crate::cluster::driver::has_durable_writes;
use crate::cluster::node_query::{QueryError, grant, rows_of};
use crate::error::{OpenError, enable_durable_writes};
use crate::schema::checked_keyspace;

const COMMIT_LOG_TOPIC: &str = "commit log";

/// What was found, topic by topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterCheck {
    /// In the order in which they are shown.
    pub topics: Vec<Topic>,
}

/// Findings about one question.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    /// The topic's name.
    pub name: &'static str,
    /// At least one.
    pub findings: Vec<Finding>,
}

/// One thing that was found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// How it is.
    pub state: State,
    /// What it is about: a node, a table, a setting.
    pub about: String,
    /// What was found.
    pub found: String,
    /// What to do about it; none if it is OK.
    pub remedy: Option<String>,
}

/// How something is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// As it should be.
    Ok,
    /// The requirement is met only for now, or the state is not known.
    Warning,
    /// A promise does not hold.
    Failed,
}

impl State {
    /// The word for it in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warn",
            Self::Failed => "fail",
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl ClusterCheck {
    /// The worst of all findings.
    pub fn state(&self) -> State {
        let findings = self.topics.iter().flat_map(|topic| &topic.findings);
        let worst = findings.map(|finding| finding.state).max();
        worst.unwrap_or(State::Ok)
    }
}

impl Finding {
    fn ok(about: impl Into<String>, found: impl Into<String>) -> Self {
        Self {
            state: State::Ok,
            about: about.into(),
            found: found.into(),
            remedy: None,
        }
    }

    fn warning(
        about: impl Into<String>,
        found: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self {
            state: State::Warning,
            remedy: Some(remedy.into()),
            ..Self::ok(about, found)
        }
    }

    fn failure(
        about: impl Into<String>,
        found: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self {
            state: State::Failed,
            ..Self::warning(about, found, remedy)
        }
    }
}

/// Checks the cluster and the keyspace of the options.
pub async fn check_cluster(options: &Options) -> Result<ClusterCheck, OpenError> {
    checked_keyspace(&options.keyspace)?;
    let session = connect(options).await?;
    let queried = nodes::query_all(&session, options).await;
    let james_keyspace = james::find_keyspace(&session).await;
    let mut topics = node_topics(&session, options, &queried, james_keyspace.as_deref());
    let cluster = CheckedCluster {
        session: &session,
        options,
    };
    let replication = replication::findings(&cluster, &queried).await;
    topics.push(topic("replication", replication));
    topics.push(topic("tables", tables::findings(&cluster, &queried).await));
    topics.push(topic("repair", repairs::findings(&cluster).await));
    Ok(ClusterCheck { topics })
}

/// The topics that need no tables.
fn node_topics(
    session: &Session,
    options: &Options,
    queried: &[QueriedNode],
    james_keyspace: Option<&str>,
) -> Vec<Topic> {
    let answers = queried.iter().filter_map(|node| node.answer.as_ref().ok());
    let answers: Vec<&NodeAnswer> = answers.collect();
    let (shown, hidden) = settings::shown(&answers, options);
    let of_settings = |name, mut findings: Vec<Finding>| {
        findings.extend(hidden.clone());
        topic(name, findings)
    };
    let mut commit_logs = settings::commit_logs(&shown);
    if !has_durable_writes(session, &options.keyspace) {
        commit_logs.push(Finding::failure(
            &options.keyspace,
            "durable_writes is false: a crash of Cassandra loses acknowledged mail",
            enable_durable_writes(&options.keyspace) + ", then nodetool flush on each node",
        ));
    }
    vec![
        topic("nodes", nodes::findings(queried, options)),
        of_settings(COMMIT_LOG_TOPIC, commit_logs),
        topic("clocks", clocks::findings(&answers)),
        of_settings("hints", settings::hints(&shown)),
        of_settings("guardrails", guardrails::findings(&shown, james_keyspace)),
    ]
}

fn topic(name: &'static str, mut findings: Vec<Finding>) -> Topic {
    if findings.is_empty() {
        findings.push(Finding::warning(name, "no answer", "see the topic nodes"));
    }
    Topic { name, findings }
}

/// Answers queries about what all nodes share.
struct CheckedCluster<'o> {
    session: &'o Session,
    options: &'o Options,
}

impl CheckedCluster<'_> {
    /// Sends a query and returns all rows.
    async fn ask<R>(&self, text: &str, key: &[&str]) -> Result<Vec<R>, QueryError>
    where
        R: for<'f, 'm> scylla::deserialize::row::DeserializeRow<'f, 'm>,
    {
        let mut statement = Statement::new(text);
        // One replica is enough: a check has to work while nodes are away.
        statement.set_consistency(Consistency::One);
        rows_of(self.session.query_unpaged(statement, key).await)
    }

    /// A finding about a keyspace of Cassandra's own that cannot be read.
    fn unreadable(&self, about: &str, keyspace: &str, why: &QueryError) -> Finding {
        let remedy = match why {
            QueryError::Forbidden => grant(keyspace, self.options),
            QueryError::Failed(_) => "try again when more nodes respond".to_owned(),
        };
        Finding::warning(about, format!("cannot be read: {why}"), remedy)
    }
}

/// Names the nodes, or says that it is every node that answers.
fn on(nodes: &[&str], of: usize) -> String {
    if nodes.len() == of {
        "every node that answers".to_owned()
    } else {
        nodes.join(", ")
    }
}
