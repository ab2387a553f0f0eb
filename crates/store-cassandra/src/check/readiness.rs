//! Checks a cluster before the tables are created, and chooses the replication. Writes nothing.

use std::collections::BTreeMap;

use super::nodes::{self, QueriedNode, center_sizes};
use super::replication::{self, MIN_REPLICAS, Replicas};
use super::{COMMIT_LOG_TOPIC, CheckedCluster, Finding, State, james, node_topics, tables};
use crate::cluster::contact::{check_reachable, connect};
use crate::cluster::node_query::{QueryError, role};
use crate::schema::checked_keyspace;
use crate::statements::{Cql, node_queries};
use crate::{CommitLog, OpenError, Options, Replication};

/// What a cluster lacks for cassmail.
#[derive(Debug, Clone)]
pub struct Readiness {
    /// The addresses of the nodes in the local data center.
    pub local_nodes: Vec<String>,
    /// The keyspace's replication. For a new keyspace: as configured, or else as recommended.
    pub replication: Replication,
    /// Why the tables cannot be created.
    pub obstacles: Vec<Finding>,
    /// All other warnings and failures.
    pub findings: Vec<Finding>,
    /// Whether to advise the shipped `cassandra.yaml`: a finding is about one of its settings, and
    /// the cluster has no keyspace of Apache James.
    pub lacks_settings: bool,
}

/// Checks a cluster for a keyspace with the `wanted` replication; if that is empty, chooses one.
pub async fn check_readiness(
    options: &Options,
    wanted: Replication,
) -> Result<Readiness, OpenError> {
    checked_keyspace(&options.keyspace)?;
    let session = connect(options).await?;
    check_reachable(&session, options)?;
    let queried = nodes::query_all(&session, options).await;

    let local_nodes = queried
        .iter()
        .filter(|node| node.data_center == options.data_center)
        .map(|node| node.address.clone())
        .collect();
    let unsupported_versions = queried
        .iter()
        .filter(|node| node.answer.is_ok())
        .map(nodes::of_node)
        .filter(|finding| finding.state == State::Failed)
        .collect();
    let mut readiness = Readiness {
        local_nodes,
        replication: wanted,
        obstacles: unsupported_versions,
        findings: Vec::new(),
        lacks_settings: false,
    };
    // An unsupported database would fail all of the following queries.
    if !readiness.obstacles.is_empty() {
        return Ok(readiness);
    }

    let james_keyspace = james::find_keyspace(&session).await;
    for topic in node_topics(&session, options, &queried, james_keyspace.as_deref()) {
        let is_of_settings = [COMMIT_LOG_TOPIC, "hints", "guardrails"].contains(&topic.name);
        for mut finding in topic.findings {
            readiness.lacks_settings |=
                is_of_settings && james_keyspace.is_none() && finding.state != State::Ok;
            // Judge the commit log as a new store does at startup, even if a node hides its mode.
            if topic.name == COMMIT_LOG_TOPIC && finding.state != State::Ok {
                finding.state = match options.commit_log {
                    CommitLog::MustBeSynced => State::Failed,
                    CommitLog::MayBePeriodic => State::Warning,
                };
            }
            if finding.about == "local_datacenter" {
                readiness.obstacles.push(finding);
            } else {
                readiness.add_finding(finding);
            }
        }
    }

    // A session sends its queries to one data center, and the configured one may not exist.
    let mut reachable = options.clone();
    if readiness.local_nodes.is_empty()
        && let Some(node) = queried.first()
    {
        reachable.data_center.clone_from(&node.data_center);
    }
    let cluster = CheckedCluster {
        session: &connect(&reachable).await?,
        options,
    };
    readiness
        .check_keyspace(&cluster, &queried)
        .await
        .map_err(OpenError::other("read the replication"))?;
    Ok(readiness)
}

impl Readiness {
    /// Adds a warning or a failure that is no obstacle, unless it is listed already.
    fn add_finding(&mut self, finding: Finding) {
        let is_same =
            |other: &Finding| other.about == finding.about && other.found == finding.found;
        if finding.state != State::Ok && !self.findings.iter().any(is_same) {
            self.findings.push(finding);
        }
    }

    async fn check_keyspace(
        &mut self,
        cluster: &CheckedCluster<'_>,
        queried: &[QueriedNode],
    ) -> Result<(), QueryError> {
        let options = cluster.options;
        let sizes = center_sizes(queried);
        let is_forbidden =
            |answer: Result<Vec<(Option<String>,)>, _>| answer == Err(QueryError::Forbidden);

        if let Some(replicas) = replication::replication(cluster, &options.keyspace).await? {
            self.check_existing_keyspace(options, &replicas, &sizes);
            self.findings
                .extend(replication::of_completeness(cluster).await);
            let read = Cql::ReadMeta.text_in(&options.keyspace);
            if is_forbidden(cluster.ask(&read, &["schema"]).await) {
                self.obstacles.push(tables::forbidden(cluster));
            }
        } else {
            self.check_new_keyspace(options, queried, &sizes);
            if is_forbidden(cluster.ask(node_queries::MAY_CREATE_KEYSPACE, &[]).await) {
                let remedy = format!("GRANT CREATE ON ALL KEYSPACES TO {}", role(options));
                let found = "the role of cassmail may not create this keyspace";
                self.obstacles
                    .push(Finding::failure(&options.keyspace, found, remedy));
            }
        }

        if options.login.is_some() {
            let logins = replication::replication(cluster, "system_auth").await?;
            self.add_finding(replication::of_logins(&logins.unwrap_or_default(), &sizes));
        }
        Ok(())
    }

    fn check_existing_keyspace(
        &mut self,
        options: &Options,
        replicas: &Replicas,
        sizes: &BTreeMap<&str, usize>,
    ) {
        let count = |name: &&str| Some(((*name).to_owned(), replicas.get(*name)?.parse().ok()?));
        self.replication.0 = sizes.keys().filter_map(count).collect();

        let lacks_quorum = self
            .replication
            .0
            .iter()
            .any(|(name, count)| !has_quorum(*count, sizes[&**name]));
        for finding in replication::of_mail(&options.keyspace, replicas, sizes) {
            if lacks_quorum && finding.state == State::Failed {
                self.obstacles.push(finding);
            } else {
                self.add_finding(finding);
            }
        }
    }

    fn check_new_keyspace(
        &mut self,
        options: &Options,
        queried: &[QueriedNode],
        sizes: &BTreeMap<&str, usize>,
    ) {
        const MINIMUM: &str = "minimum_replication_factor_fail_threshold";

        let advised = sizes.iter().map(|(name, size)| {
            let count = u32::try_from(MIN_REPLICAS.min(*size)).unwrap_or(1);
            ((*name).to_owned(), count)
        });
        let advised = Replication(advised.collect());
        let remedy = format!("store.cassandra.replication = {advised}");
        if self.replication.0.is_empty() {
            self.replication = advised;
        }

        let minimum = queried
            .iter()
            .filter_map(|node| node.answer.as_ref().ok()?.settings.as_ref().ok())
            .filter_map(|settings| settings.get(MINIMUM)?.parse::<u32>().ok())
            .min();
        for (name, count) in self.replication.0.clone() {
            let about = format!("{} in {name}", options.keyspace);
            let Some(&size) = sizes.get(&*name) else {
                let found = format!("data center {name} does not exist");
                self.obstacles.push(Finding::failure(about, found, &remedy));
                continue;
            };

            let found = format!("replicas: {count}, nodes: {size}");
            if count as usize > size {
                let failure = Finding::failure(about, found, &remedy);
                if has_quorum(count, size) {
                    self.add_finding(failure);
                } else {
                    self.obstacles.push(failure);
                }
            } else if Some(count) < minimum {
                // No obstacle for a superuser, to whom guardrails do not apply.
                let remedy = format!(
                    "use three nodes and replicas, or remove {MINIMUM} and default_keyspace_rf \
                     from cassandra.yaml"
                );
                self.add_finding(Finding::failure(about, found, remedy));
            } else if (count as usize) < MIN_REPLICAS {
                let remedy = "use three nodes and replicas: with fewer, mail stops when one fails";
                self.add_finding(Finding::warning(about, found, remedy));
            }
        }
    }
}

fn has_quorum(replicas: u32, nodes: usize) -> bool {
    replicas as usize / 2 < nodes
}
