//! What the nodes of a cluster tell each other about themselves, through the store.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use cassmail_service::UnreadableReport;
use cassmail_store::directory::DomainAccess;
use cassmail_store::sets::ItemSet;
use cassmail_store::{Health, Store, StoreResult};
use serde::{Deserialize, Serialize};

use super::blocked_logins::{self, Orders};
use super::notices::NodeProblems;
use super::{mail_flow, unreadable_mail};
use crate::api::limits::ThrottledInfo;
use crate::api::status::MailFlow;
use crate::server::{Api, ApiResult, told};

/// Seconds after which a report is written again although nothing has changed.
const REFRESH_SECONDS: u64 = 30;

/// Seconds without a report after which a node counts as silent.
const MAX_SILENCE_SECONDS: u64 = 90;

/// Seconds for which a silent node is shown; then it counts as retired.
const REPORT_TTL_SECONDS: u64 = 24 * 3600;

/// Maximum number of sources and accounts in a report, which every node reads.
const MAX_REPORTED_THROTTLES: usize = 200;

/// A longer list of failed logins is made only for each refresh: each line costs a read.
const MAX_PROMPT_THROTTLES: usize = 20;

/// Seconds between two removals of obsolete reports, for which all reports are read.
const CLEANUP_SECONDS: u64 = 600;

/// The state of a node. Times are in seconds since 1970, by the [clock of the cluster](corrected).
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "independent states")]
pub(crate) struct NodeReport {
    pub(crate) at: u64,
    /// As in `/v1/nodes`.
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) data_center: Option<String>,
    pub(crate) version: String,
    pub(crate) started_at: Option<u64>,
    pub(crate) drained: bool,
    pub(crate) serves_imap: bool,
    pub(crate) has_wrong_clock: bool,
    pub(crate) queued: Option<u64>,
    pub(crate) taken_over: Vec<String>,
    pub(crate) waiting_for_healing: Option<u64>,
    pub(crate) link_wait_ms: Option<u64>,
    pub(crate) degraded: Option<String>,
    pub(crate) flow: MailFlow,
    /// Whether the node has accepted a message within a day.
    pub(crate) has_accepted: bool,
    /// The last reply, if the node has refused much mail since it last accepted any.
    pub(crate) repeated_refusal: Option<String>,
    /// `None` if the node sends no notices.
    pub(crate) problems: Option<NodeProblems>,
    pub(crate) unreadable_mail: UnreadableReport,
    pub(crate) throttled: Vec<ThrottledInfo>,
    /// The orders to unblock lines of `throttled` that the node had followed before it listed them.
    pub(crate) followed: Orders,
}

impl NodeReport {
    /// What this process knows of itself without asking the store.
    pub(crate) fn of_this_node(api: &Api) -> Self {
        let (topology, counts) = (api.store_control.topology(), api.store_control.cluster());
        Self {
            at: now(api),
            has_wrong_clock: clock_error(api) != 0,
            name: api.store_control.machine().hostname,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            started_at: api
                .monitoring
                .status
                .started_at
                .get()
                .map(|at| corrected(api, *at)),
            drained: api.monitoring.drained.load(Ordering::Relaxed),
            serves_imap: api.administration.serves_imap(),
            queued: api
                .queue
                .as_ref()
                .map(cassmail_service::administration::mail::MailQueue::entries_of_node),
            link_wait_ms: topology.as_ref().and_then(|it| it.link_wait_ms),
            taken_over: topology.map_or_default(|topology| topology.taken_over),
            waiting_for_healing: counts.map(|counts| counts.waiting_for_healing),
            degraded: degradation(api.monitoring.store.health()),
            flow: mail_flow::of_nodes(api, &[]),
            has_accepted: api.monitoring.metrics.intake.has_accepted(api.now()),
            repeated_refusal: api.monitoring.metrics.intake.repeated_refusal(api.now()),
            problems: api.monitoring.status.problems.lock().clone(),
            ..Self::default()
        }
    }

    pub(crate) fn is_silent(&self, api: &Api) -> bool {
        now(api).saturating_sub(self.at) >= MAX_SILENCE_SECONDS
    }

    /// Whether the node has been silent for a day, or a node with its name has started since.
    fn is_obsolete(&self, api: &Api, all: &[Self]) -> bool {
        let is_successor =
            |other: &Self| other.name == self.name && other.started_at > Some(self.at);
        now(api).saturating_sub(self.at) >= REPORT_TTL_SECONDS
            || (self.is_silent(api) && all.iter().any(is_successor))
    }
}

fn clock_error(api: &Api) -> i64 {
    api.monitoring.status.cassandra.lock().clock_error()
}

/// A time of this process by the clock of Cassandra. Otherwise a node that is behind would count as
/// silent, and to one that is ahead all others would.
fn corrected(api: &Api, seconds: u64) -> u64 {
    seconds.saturating_add_signed(clock_error(api))
}

/// The time in seconds since 1970, by the clock of the cluster.
pub(super) fn now(api: &Api) -> u64 {
    corrected(api, api.now())
}

/// What does not work in a store, for people.
pub(crate) fn degradation(health: Health) -> Option<String> {
    match health {
        Health::Healthy => None,
        Health::Full => Some("a disk is full".to_owned()),
        Health::Degraded(text) | Health::Unreachable(text) | Health::Poisoned(text) => Some(text),
    }
}

/// The reports of the other nodes, also of silent ones.
pub(crate) async fn of_other_nodes(api: &Api) -> ApiResult<Vec<NodeReport>> {
    if !api.is_in_cluster() {
        return Ok(Vec::new());
    }
    Ok(read(api).await?.0)
}

/// Whether the nodes of a cluster serve IMAP: by their reports, or while none runs, by whether any
/// has ever done so.
pub async fn is_imap_served(store: &dyn Store) -> StoreResult<bool> {
    let reports: BTreeMap<_, NodeReport> = ItemSet::NodeReports.all(store).await?;
    if reports.is_empty() {
        return store.folders().has_served_imap().await;
    }
    Ok(reports.values().any(|report| report.serves_imap))
}

/// The current reports of other nodes, and the keys of obsolete ones.
async fn read(api: &Api) -> ApiResult<(Vec<NodeReport>, Vec<String>)> {
    let mut stored: BTreeMap<_, NodeReport> =
        ItemSet::NodeReports.all(&*api.monitoring.store).await?;
    stored.remove(&api.monitoring.status.process);
    let mut all: Vec<_> = stored.values().cloned().collect();
    all.push(NodeReport::of_this_node(api));
    let (mut current, mut obsolete) = (Vec::new(), Vec::new());
    for (key, report) in stored {
        if report.is_obsolete(api, &all) {
            obsolete.push(key);
        } else {
            current.push(report);
        }
    }
    Ok((current, obsolete))
}

/// Writes the reports of this node.
#[derive(Default)]
pub(super) struct Reporter {
    written: NodeReport,
    followed: Orders,
    cleaned_at: u64,
}

impl Reporter {
    /// Follows new orders to unblock, and writes the report if it has changed or is getting old.
    pub(super) async fn exchange(&mut self, api: &Api) -> ApiResult<()> {
        let store = &*api.monitoring.store;
        blocked_logins::follow_orders(api, &mut self.followed).await?;
        let is_fresh = now(api).abs_diff(self.written.at) < REFRESH_SECONDS;
        let is_costly = self.written.throttled.len() > MAX_PROMPT_THROTTLES;
        if is_fresh && is_costly {
            return Ok(());
        }
        let mut throttled = blocked_logins::of_this_node(api, &DomainAccess::All).await?;
        throttled.sort_by_key(|one| !one.blocked);
        throttled.truncate(MAX_REPORTED_THROTTLES);
        let mut report = NodeReport {
            at: self.written.at,
            id: self.written.id.clone(),
            data_center: self.written.data_center.clone(),
            followed: blocked_logins::orders_about(&throttled, &self.followed),
            throttled,
            unreadable_mail: self.written.unreadable_mail.clone(),
            ..NodeReport::of_this_node(api)
        };
        // The wait always changes, so it is no reason for a write.
        self.written.link_wait_ms = report.link_wait_ms;
        if is_fresh && report == self.written {
            return Ok(());
        }
        report.at = now(api);
        if !is_fresh {
            // A mailbox that cannot be listed must not make this node look silent.
            if let Ok(found) = unreadable_mail::of_this_node(api).await {
                report.unreadable_mail = found;
            }
            let nodes = told(api.store_control.nodes().await)?;
            if let Some(this) = nodes.into_iter().find(|node| node.is_this) {
                (report.id, report.data_center) = (this.id, this.data_center);
            }
        }
        ItemSet::NodeReports
            .put(store, &api.monitoring.status.process, &report)
            .await?;
        self.written = report;
        if api.now().abs_diff(self.cleaned_at) >= CLEANUP_SECONDS {
            ItemSet::NodeReports
                .remove(store, read(api).await?.1)
                .await?;
            self.cleaned_at = api.now();
        }
        Ok(())
    }

    /// Removes the report of this node, so that it does not count as silent.
    pub(super) async fn withdraw(api: &Api) -> ApiResult<()> {
        let keys = vec![api.monitoring.status.process.clone()];
        Ok(ItemSet::NodeReports
            .remove(&*api.monitoring.store, keys)
            .await?)
    }
}
