//! Reads the settings of the nodes, and checks how they sync the commit log and how long hints
//! live.

use std::collections::BTreeMap;
use std::sync::Arc;

use scylla::client::session::Session;
use scylla::cluster::Node;

use super::nodes::NodeAnswer;
use super::{Finding, guardrails, on};
use crate::Options;
use crate::cluster::node_query::{QueryError, grant, query_node};
use crate::error::SYNCED;
use crate::statements::node_queries;

const COMMIT_LOG: &str = "commitlog_sync";
const HINT_TTL_PROPERTY: &str = "cassandra.maxHintTTL";

/// Settings of cassandra.yaml, and properties of the process, by their names.
pub(super) type NodeSettings = BTreeMap<String, String>;

/// Reads the settings that are judged here. They are named, since one value that a node cannot show
/// would hide all others of the table (5.0.8 cannot show `startup_checks`).
pub(super) async fn settings(
    session: &Session,
    node: &Arc<Node>,
) -> Result<NodeSettings, QueryError> {
    let names = guardrails::names().chain([COMMIT_LOG]);
    let names: Vec<_> = names.map(|name| format!("'{name}'")).collect();
    let questions = [
        format!("{} ({})", node_queries::SETTINGS, names.join(", ")),
        format!("{} ('{HINT_TTL_PROPERTY}')", node_queries::PROPERTIES),
    ];
    let mut found = NodeSettings::new();
    for question in questions {
        let rows = query_node::<(String, Option<String>)>(session, node, &question).await?;
        let known = rows.into_iter();
        found.extend(known.filter_map(|(name, value)| Some((name, value?))));
    }
    Ok(found)
}

/// The nodes whose settings are known, and a finding about the others.
pub(super) fn shown<'a>(
    answers: &[&'a NodeAnswer],
    options: &Options,
) -> (Vec<&'a NodeAnswer>, Option<Finding>) {
    let (shown, hidden): (Vec<&NodeAnswer>, Vec<&NodeAnswer>) =
        answers.iter().partition(|answer| answer.settings.is_ok());
    let reason = hidden
        .iter()
        .find_map(|answer| answer.settings.as_ref().err());
    let finding = reason.map(|reason| {
        let nodes: Vec<_> = hidden.iter().map(|answer| &*answer.address).collect();
        let remedy = match reason {
            QueryError::Forbidden => {
                format!(
                    "{} (Cassandra 5.0.5 or later, or 4.1 from 4.1.9 on)",
                    grant("system_views", options)
                )
            }
            QueryError::Failed(_) => "try again; if it stays, check the log of the node".to_owned(),
        };
        let found = format!("settings not readable: {reason}");
        Finding::warning(on(&nodes, answers.len()), found, remedy)
    });
    (shown, finding)
}

/// Which nodes have which value of a setting.
pub(super) fn by_value<'a>(
    answers: &[&'a NodeAnswer],
    setting: &str,
) -> BTreeMap<String, Vec<&'a str>> {
    let mut by_value: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for answer in answers {
        let Ok(settings) = &answer.settings else {
            continue;
        };
        let value = settings.get(setting).cloned();
        let value = value.unwrap_or_else(|| "not set".to_owned());
        by_value.entry(value).or_default().push(&answer.address);
    }
    by_value
}

/// Whether a write is on disk before it is acknowledged, on every node.
pub(super) fn commit_logs(answers: &[&NodeAnswer]) -> Vec<Finding> {
    let finding = |(mode, nodes): (String, Vec<&str>)| {
        let about = on(&nodes, answers.len());
        match &*mode {
            "batch" | "group" => Finding::ok(about, mode),
            "periodic" => Finding::failure(
                about,
                "periodic: mail is acknowledged up to ten seconds before it is on disk",
                format!("in cassandra.yaml {SYNCED}; then restart the node"),
            ),
            _ => Finding::warning(
                about,
                format!("unknown: {mode}"),
                "check commitlog_sync in cassandra.yaml",
            ),
        }
    };
    let by_mode = by_value(answers, COMMIT_LOG);
    by_mode.into_iter().map(finding).collect()
}

/// Whether a hint expires before the tombstone that it could outlive.
pub(super) fn hints(answers: &[&NodeAnswer]) -> Vec<Finding> {
    const MAX_HINT_TTL_SECS: u64 = 86_400;
    let remedy = "set -Dcassandra.maxHintTTL=86400 in jvm-server.options of every node: hints that \
                  outlive the tombstones would bring back removed mail";
    let finding = |(value, nodes): (String, Vec<&str>)| {
        let about = on(&nodes, answers.len());
        match value.parse::<u64>() {
            Ok(seconds) if seconds <= MAX_HINT_TTL_SECS => {
                Finding::ok(about, format!("hints expire after {seconds} s"))
            }
            Ok(seconds) => {
                let found = format!("hints expire only after {seconds} s");
                Finding::warning(about, found, remedy)
            }
            Err(_) => Finding::warning(about, format!("{HINT_TTL_PROPERTY} is {value}"), remedy),
        }
    };
    let by_life = by_value(answers, HINT_TTL_PROPERTY);
    by_life.into_iter().map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::super::State;
    use super::super::nodes::tests::node;
    use super::*;

    fn states(findings: &[Finding]) -> Vec<State> {
        findings.iter().map(|finding| finding.state).collect()
    }

    #[test]
    fn one_node_with_a_periodic_commit_log_is_named() {
        let nodes = [
            node("a", &[("commitlog_sync", "batch")]),
            node("b", &[("commitlog_sync", "periodic")]),
            node("c", &[("commitlog_sync", "batch")]),
        ];
        let answers: Vec<_> = nodes.iter().collect();
        let findings = commit_logs(&answers);
        assert_eq!(states(&findings), [State::Ok, State::Failed]);
        assert_eq!((&*findings[0].about, &*findings[1].about), ("a, c", "b"));
        let same = commit_logs(&answers[..1]);
        assert_eq!(same[0].about, "every node that answers");
    }

    #[test]
    fn hints_live_for_a_day_at_most() {
        let nodes = [
            node("a", &[(HINT_TTL_PROPERTY, "86400")]),
            node("b", &[(HINT_TTL_PROPERTY, "864000")]),
            node("c", &[]),
        ];
        let answers: Vec<_> = nodes.iter().collect();
        let found = states(&hints(&answers));
        assert_eq!(found, [State::Ok, State::Warning, State::Warning]);
    }
}
