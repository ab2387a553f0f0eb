//! Asks every Cassandra node about itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join_all;
use scylla::client::session::Session;
use scylla::cluster::Node;
use uuid::Uuid;

use super::Finding;
use super::settings::{NodeSettings, settings};
use crate::Options;
use crate::cluster::node_query::{QueryError, query_node};
use crate::cluster::release::{GUARDRAILS_SINCE_5_0, Release};
use crate::statements::node_queries;

/// A node, and its answer if there is one.
pub(super) struct QueriedNode {
    pub(super) address: String,
    pub(super) data_center: String,
    pub(super) answer: Result<NodeAnswer, QueryError>,
}

/// What a node says about itself.
pub(super) struct NodeAnswer {
    pub(super) address: String,
    pub(super) version: String,
    is_scylla: bool,
    schema: Uuid,
    /// How far its clock is ahead of the local one, and the error of that, in milliseconds.
    pub(super) ahead: i64,
    pub(super) doubt: i64,
    /// A role needs a permission to read them.
    pub(super) settings: Result<NodeSettings, QueryError>,
}

impl NodeAnswer {
    pub(super) fn release(&self) -> Release {
        Release::parse(&self.version)
    }

    /// Whether the node's version has this one of the advised guardrails.
    pub(super) fn has_guardrail(&self, name: &str) -> bool {
        !(self.release().is_4_1() && GUARDRAILS_SINCE_5_0.contains(&name))
    }
}

/// Asks every node that the cluster knows, all at once.
pub(super) async fn query_all(session: &Session, options: &Options) -> Vec<QueriedNode> {
    let state = session.get_cluster_state();
    let nodes = state.get_nodes_info().iter();
    let mut queried = join_all(nodes.map(async |node| QueriedNode {
        address: node.address.to_string(),
        data_center: node.datacenter.clone().unwrap_or_default(),
        answer: answer(session, options, node).await,
    }))
    .await;
    queried.sort_by(|a, b| (&a.data_center, &a.address).cmp(&(&b.data_center, &b.address)));
    queried
}

/// Asks several times and keeps the fastest answer, which is the most precise about the clock.
async fn answer(
    session: &Session,
    options: &Options,
    node: &Arc<Node>,
) -> Result<NodeAnswer, QueryError> {
    const QUERIES_PER_NODE: usize = 4;
    let mut best = own(session, options, node).await?;
    for _ in 1..QUERIES_PER_NODE {
        let next = own(session, options, node).await?;
        if next.doubt < best.doubt {
            best = next;
        }
    }
    best.settings = settings(session, node).await;
    Ok(best)
}

/// Every role may read version, schema and clock, so these show whether a node lives.
pub(super) async fn own(
    session: &Session,
    options: &Options,
    node: &Arc<Node>,
) -> Result<NodeAnswer, QueryError> {
    let before = millis(options);
    let own = query_node::<(String, Uuid, i64)>(session, node, node_queries::NODE).await?;
    let after = millis(options);
    let empty = || QueryError::Failed("an empty answer".to_owned());
    let (version, schema, there) = own.into_iter().next().ok_or_else(empty)?;
    Ok(NodeAnswer {
        address: node.address.to_string(),
        version,
        is_scylla: node.sharder().is_some(),
        schema,
        ahead: there - i64::midpoint(before, after),
        doubt: (after - before) / 2 + 1,
        settings: Ok(NodeSettings::new()),
    })
}

pub(super) fn millis(options: &Options) -> i64 {
    i64::try_from(options.clock.wall().as_micros() / 1000).unwrap_or(i64::MAX)
}

/// Checks which nodes answer, and whether they agree.
pub(super) fn findings(queried: &[QueriedNode], options: &Options) -> Vec<Finding> {
    let mut findings: Vec<Finding> = queried.iter().map(of_node).collect();
    if has_4_1(queried) {
        findings.push(limits_of_4_1());
    }

    let answers = || queried.iter().filter_map(|node| node.answer.as_ref().ok());
    let versions: BTreeSet<&str> = answers().map(|answer| &*answer.version).collect();
    if versions.len() > 1 {
        let several: Vec<_> = versions.into_iter().collect();
        let found = format!("different versions: {}", several.join(" and "));
        let remedy = "finish the upgrade before you change the schema";
        findings.push(Finding::warning("versions", found, remedy));
    }
    findings.push(match count_schemas(queried) {
        0 | 1 => Finding::ok("schema", "all nodes agree"),
        several => Finding::failure(
            "schema",
            format!("{several} different schemas"),
            "try again after a minute; if it stays, run nodetool describecluster and restart the \
             node that differs",
        ),
    });
    let own = &options.data_center;
    if !queried.iter().any(|node| node.data_center == *own) {
        let names: Vec<_> = center_sizes(queried).into_keys().collect();
        let names = names.join(" or ");
        findings.push(Finding::failure(
            "local_datacenter",
            format!("data center {own} does not exist"),
            format!("set store.cassandra.local_datacenter to {names}"),
        ));
    }
    findings
}

/// The number of different schemas. Nodes of 4.1 are compared only with each other, since later
/// versions compute another digest of the same schema.
fn count_schemas(queried: &[QueriedNode]) -> usize {
    let mut digests: BTreeMap<bool, BTreeSet<Uuid>> = BTreeMap::new();
    for answer in queried.iter().flat_map(|node| &node.answer) {
        let is_4_1 = answer.release().is_4_1();
        digests.entry(is_4_1).or_default().insert(answer.schema);
    }
    digests.values().map(BTreeSet::len).max().unwrap_or(0)
}

/// The number of nodes in each data center.
pub(super) fn center_sizes(nodes: &[QueriedNode]) -> BTreeMap<&str, usize> {
    let mut sizes = BTreeMap::new();
    for node in nodes {
        *sizes.entry(&*node.data_center).or_default() += 1;
    }
    sizes
}

pub(super) fn of_node(node: &QueriedNode) -> Finding {
    let about = format!("{} ({})", node.address, node.data_center);
    let answer = match &node.answer {
        Ok(answer) => answer,
        Err(why) => {
            let remedy = "run nodetool status: if the node is DN, start it; if it is UN, open its \
                          CQL port for this machine";
            let found = format!("not reachable from this machine: {why}");
            return Finding::failure(about, found, remedy);
        }
    };
    if answer.is_scylla {
        let remedy = "use Apache Cassandra 4.1 or 5.0: cassmail reads at EACH_QUORUM";
        return Finding::failure(about, "ScyllaDB", remedy);
    }

    let found = format!("Cassandra {}", answer.version);
    let release = answer.release();
    if release.is_tested() {
        Finding::ok(about, found)
    } else if release.is_4_1() {
        Finding::warning(
            about,
            found,
            "use 4.1.10 or a later 4.1: no earlier one is tested",
        )
    } else if release.is_supported() {
        Finding::warning(about, found, "use 5.0.9 or a later 5.0: no other is tested")
    } else {
        let remedy = "upgrade to Apache Cassandra 4.1 or 5.0: cassmail cannot create its tables on \
                      older versions, or on other databases that speak CQL";
        Finding::failure(about, found, remedy)
    }
}

/// Whether any node that answers has Cassandra 4.1.
pub(super) fn has_4_1(queried: &[QueriedNode]) -> bool {
    let mut answers = queried.iter().flat_map(|node| &node.answer);
    answers.any(|answer| answer.release().is_4_1())
}

/// Names what Cassandra 4.1 lacks. No other finding asks for any of it.
fn limits_of_4_1() -> Finding {
    let guardrails = GUARDRAILS_SINCE_5_0.join(", ");
    let found = format!(
        "lacks unified compaction (tables are leveled), the sizes of snapshots (disk figures omit \
         them), and the guardrails {guardrails}"
    );
    Finding::ok("Cassandra 4.1", found)
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::State;
    use super::*;

    pub(in super::super) fn node(address: &str, settings: &[(&str, &str)]) -> NodeAnswer {
        let pairs = settings.iter().copied();
        let pairs = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        NodeAnswer {
            address: address.to_owned(),
            version: "5.0.9".to_owned(),
            is_scylla: false,
            schema: Uuid::nil(),
            ahead: 0,
            doubt: 1,
            settings: Ok(pairs.collect()),
        }
    }

    fn queried(answer: Result<NodeAnswer, QueryError>) -> QueriedNode {
        QueriedNode {
            address: "a".to_owned(),
            data_center: "dc1".to_owned(),
            answer,
        }
    }

    #[test]
    fn a_node_that_hides_its_settings_is_healthy() {
        let answer = NodeAnswer {
            settings: Err(QueryError::Forbidden),
            ..node("a", &[])
        };
        assert_eq!(of_node(&queried(Ok(answer))).state, State::Ok);
    }

    #[test]
    fn other_versions_and_databases_are_named() {
        for (version, is_scylla, state, said) in [
            ("5.0.12", false, State::Ok, "Cassandra 5.0.12"),
            ("5.0.4", false, State::Warning, "Cassandra 5.0.4"),
            ("6.0-beta1", false, State::Warning, "Cassandra 6.0-beta1"),
            ("4.1.10", false, State::Ok, "Cassandra 4.1.10"),
            ("4.1.9", false, State::Warning, "Cassandra 4.1.9"),
            ("4.0.17", false, State::Failed, "Cassandra 4.0.17"),
            ("3.11.19", false, State::Failed, "Cassandra 3.11.19"),
            ("3.0.8", true, State::Failed, "ScyllaDB"),
        ] {
            let answer = NodeAnswer {
                version: version.to_owned(),
                is_scylla,
                ..node("a", &[])
            };
            let finding = of_node(&queried(Ok(answer)));
            assert_eq!((finding.state, &*finding.found), (state, said));
        }
    }

    #[test]
    fn the_schemas_of_4_1_are_not_compared_with_those_of_5_0() {
        let nodes = [("4.1.10", 1), ("5.0.9", 2), ("5.0.10", 3)].map(|(version, digest)| {
            queried(Ok(NodeAnswer {
                version: version.to_owned(),
                schema: Uuid::from_u128(digest),
                ..node("a", &[])
            }))
        });

        assert_eq!(count_schemas(&nodes[..2]), 1);
        assert_eq!(count_schemas(&nodes), 2);
    }

    #[test]
    fn the_remedy_for_an_unreachable_node_is_not_its_removal() {
        let silent = QueryError::Failed("no connection".to_owned());
        let found = of_node(&queried(Err(silent)));
        assert_eq!(found.state, State::Failed);
        assert!(!found.remedy.expect("a remedy").contains("remove"));
    }
}
