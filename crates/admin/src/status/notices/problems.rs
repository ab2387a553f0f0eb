//! The items of the status that cause notices, in the form in which nodes share them.

use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};

use super::recovery::Evidence;
use super::running_nodes;
use crate::api::status::{AttentionItem, AttentionKind as Kind, FlowState, Urgency};
use crate::server::{Api, ApiResult};
use crate::status::node_reports::NodeReport;
use crate::status::{attention, survey};

/// The scopes with items about the server. The others would read accounts.
const SCOPES: [Scope; 4] = [
    Scope::ServiceRead,
    Scope::QueueRead,
    Scope::DomainsRead,
    Scope::AdminsRead,
];

/// The time between two surveys of a small server, which find domains without a postmaster.
const SURVEY_INTERVAL: Duration = Duration::from_hours(1);

/// A search is followed by a rest of this many times its duration, which bounds its load.
const REST_FACTOR: u32 = 100;

/// Maximum pause between two searches. It is well below the time that a problem has to last before
/// it causes a notice.
const MAX_REST: Duration = Duration::from_mins(2);

/// An item as text, so that a node can pass on the kinds of later versions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Problem {
    /// Identifies the problem while its figures and names change.
    pub(super) key: String,
    pub(super) is_urgent: bool,
    pub(super) evidence: Evidence,
    pub(super) sentence: String,
    pub(super) names: String,
    pub(super) advice: Vec<String>,
    /// In a cluster, the names of the nodes that have it.
    pub(super) nodes: Vec<String>,
    /// In the ledger, when a notice last named it, in seconds since 1970.
    pub(super) told_at: u64,
}

impl From<&AttentionItem> for Problem {
    fn from(item: &AttentionItem) -> Self {
        let kind = serde_json::to_value(item.kind).unwrap_or_default();
        let kind = kind.as_str().unwrap_or_default();
        // These two kinds collect problems that have nothing to do with each other.
        let key = match item.kind {
            Kind::Alert | Kind::FailingPart => format!("{kind} {}", item.sentence),
            _ => kind.to_owned(),
        };

        Self {
            key,
            is_urgent: item.urgency == Urgency::Now,
            evidence: Evidence::needed_for(item),
            sentence: item.sentence.clone(),
            names: item.name_list(),
            advice: item.advice().map(str::to_owned).collect(),
            ..Self::default()
        }
    }
}

/// What a node that sends notices tells the others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeProblems {
    /// The key of the process, which decides its turn.
    pub(super) process: String,
    problems: Vec<Problem>,
    /// The notices in its queue that have waited for four hours.
    delayed_notices: u64,
}

/// Whether items of this kind cause a notice. The others are only named in one.
pub(super) fn causes_notice(kind: Kind) -> bool {
    !kind.is_about_accounts() && !matches!(kind, Kind::UndeliverableNotices | Kind::NotChecked)
}

/// Looks for the problems that this node sees.
#[derive(Default)]
pub(super) struct ProblemSearch {
    rests_until: Moment,
    next_survey_at: Moment,
    was_complete: bool,
}

impl ProblemSearch {
    /// Puts the present problems into the report of this node. Returns whether the last search has
    /// seen everything.
    pub(super) async fn run_if_due(&mut self, api: &Api) -> bool {
        if api.clock.now() >= self.next_survey_at && !api.is_store_away() {
            survey::refresh_if_cheap(api).await;
            self.next_survey_at = api.clock.now().after(SURVEY_INTERVAL);
        }

        let begun_at = api.clock.now();
        if begun_at >= self.rests_until {
            self.was_complete = search(api).await;
            let rest = api.clock.now().since(begun_at).saturating_mul(REST_FACTOR);
            self.rests_until = api.clock.now().after(rest.min(MAX_REST));
        }
        self.was_complete
    }
}

/// Returns whether the store has answered all checks.
async fn search(api: &Api) -> bool {
    let mut list = attention::of_scopes(api, &SCOPES).await;
    let this_node = NodeReport::of_this_node(api);
    list.items
        .retain(|item| causes_notice(item.kind) && is_seen_by(&this_node, item.kind));
    let delayed_notices = omit_delayed_notices(api, &mut list.items).await;

    *api.monitoring.status.problems.lock() = Some(NodeProblems {
        process: api.monitoring.status.process.clone(),
        problems: list.items.iter().map(Problem::from).collect(),
        delayed_notices: delayed_notices.unwrap_or_default(),
    });
    list.is_complete
}

/// Each node lists the failed mail of all nodes, but only the one that fails can show a recovery.
fn is_seen_by(node: &NodeReport, kind: Kind) -> bool {
    match kind {
        Kind::ReceivingFails => node.flow.receiving.state == FlowState::Failing,
        Kind::SendingFails => node.flow.sending.state == FlowState::Failing,
        Kind::FetchingFails => node.flow.fetching.state == FlowState::Failing,
        Kind::RefusedMail => node.repeated_refusal.is_some(),
        _ => true,
    }
}

/// Removes the item about delayed mail if that mail is only notices: otherwise each delayed notice
/// would cause another. Returns the number of delayed notices on this node.
async fn omit_delayed_notices(api: &Api, items: &mut Vec<AttentionItem>) -> ApiResult<u64> {
    let index = items.iter().position(|item| item.kind == Kind::DelayedMail);
    let Some((index, queue)) = index.zip(api.queue.as_ref()) else {
        return Ok(0);
    };

    let here = queue.delayed_notices().await?;
    let others = running_nodes(api).await?;
    let elsewhere: u64 = others
        .iter()
        .filter_map(|node| Some(node.problems.as_ref()?.delayed_notices))
        .sum();
    if items[index].total <= here + elsewhere {
        items.remove(index);
    }
    Ok(here)
}

/// The problems of all nodes, the urgent ones first. A problem of several nodes is listed once.
pub(super) fn of_nodes(nodes: &[NodeReport], is_cluster: bool) -> Vec<Problem> {
    let mut merged: Vec<Problem> = Vec::new();
    for node in nodes {
        for problem in node.problems.iter().flat_map(|shared| &shared.problems) {
            let is_same = |known: &Problem| {
                known.sentence == problem.sentence && known.names == problem.names
            };
            let index = merged.iter().position(is_same).unwrap_or_else(|| {
                merged.push(problem.clone());
                merged.len() - 1
            });
            if is_cluster {
                merged[index].nodes.push(node.name.clone());
                merged[index].nodes.sort();
            }
        }
    }

    merged.sort_by_key(|problem| !problem.is_urgent);
    merged
}
