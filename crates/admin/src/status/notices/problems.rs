//! The items of the status that cause notices, in the form in which nodes share them.

use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};

use super::recovery::Evidence;
use super::running_nodes;
use super::subjects::Subjects;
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
    /// What is wrong, while the figures change. Nodes of 0.5.0 compare it with their own keys.
    pub(super) key: String,
    /// With what it is wrong. `None` if a node of 0.5.0 has written the problem.
    pub(super) subjects: Option<Subjects>,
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
            subjects: Some(Subjects::of_item(item)),
            is_urgent: item.urgency == Urgency::Now,
            evidence: Evidence::needed_for(item),
            sentence: item.sentence.clone(),
            names: item.name_list(),
            advice: item.advice().map(str::to_owned).collect(),
            ..Self::default()
        }
    }
}

impl Problem {
    /// The subjects with names, each with whether its problem is urgent.
    pub(super) fn listed_subjects(&self) -> impl Iterator<Item = (&str, bool)> {
        self.subjects.iter().flat_map(Subjects::listed)
    }

    /// Adds the subjects of another problem with the same key.
    pub(super) fn merge_subjects(&mut self, other: &Self) {
        if let Some(subjects) = &other.subjects {
            self.subjects.get_or_insert_default().merge(subjects);
        }
    }

    pub(super) fn kind(&self) -> Kind {
        let word = self.key.split(' ').next().unwrap_or_default();
        serde_json::from_value(word.into()).unwrap_or(Kind::Unknown)
    }

    /// Sorts problems like the items of the status: the worst first.
    pub(super) fn rank(&self) -> (bool, Kind) {
        (!self.is_urgent, self.kind())
    }
}

/// What a node that sends notices tells the others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeProblems {
    /// The key of the process, which decides its turn.
    pub(super) process: String,
    /// Whether `outbound.mode` is off there.
    pub(super) is_sending_off: bool,
    pub(super) problems: Vec<Problem>,
    /// The notices in its queue that have waited for four hours.
    delayed_notices: u64,
}

/// Whether an item causes a notice. The others are only named in one.
pub(super) fn causes_notice(item: &AttentionItem) -> bool {
    item.is_of_server() && !matches!(item.kind, Kind::UndeliverableNotices | Kind::NotChecked)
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
            self.rests_until = api.clock.now().after(rest.min(api.clock.period(MAX_REST)));
        }
        self.was_complete
    }
}

/// Returns whether the store has answered all checks.
async fn search(api: &Api) -> bool {
    let mut list = attention::of_scopes(api, &SCOPES).await;
    let this_node = NodeReport::of_this_node(api);
    list.items.retain(causes_notice);
    list.items
        .retain_mut(|item| narrow_to_node(item, &this_node));
    let delayed_notices = omit_delayed_notices(api, &mut list.items).await;

    *api.monitoring.status.problems.lock() = Some(NodeProblems {
        process: api.monitoring.status.process.clone(),
        is_sending_off: !api.notices.can_reach_other_servers(),
        problems: list.items.iter().map(Problem::from).collect(),
        delayed_notices: delayed_notices.unwrap_or_default(),
    });
    list.is_complete
}

/// Each node lists the failed mail of all nodes, but only the one that fails can show a recovery.
/// Makes this node the subject of such an item. Returns false if only other nodes fail.
fn narrow_to_node(item: &mut AttentionItem, node: &NodeReport) -> bool {
    let is_failing = match item.kind {
        Kind::ReceivingFails => node.flow.receiving.state == FlowState::Failing,
        Kind::SendingFails => node.flow.sending.state == FlowState::Failing,
        Kind::FetchingFails => node.flow.fetching.state == FlowState::Failing,
        Kind::RefusedMail => return node.repeated_refusal.is_some(),
        _ => return true,
    };
    item.subjects = Some(vec![node.name.clone()]);
    is_failing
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

/// The problems of all nodes, the worst first. A problem of several nodes is listed once.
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
            merged[index].merge_subjects(problem);
            if is_cluster {
                merged[index].nodes.push(node.name.clone());
                merged[index].nodes.sort();
            }
        }
    }

    merged.sort_by_key(Problem::rank);
    merged
}
