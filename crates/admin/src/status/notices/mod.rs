//! Tells the administrators by mail what the status has found.
//!
//! Every node takes these steps:
//!
//! 1. It lists its items, and shares them in its report (`problems.rs`).
//! 2. It watches for how long the problems of all nodes have been there, or gone (`watch.rs`).
//! 3. In its turn, it compares them with what was told, which the store has (`ledger.rs`). Some
//!    problems are over only with evidence (`recovery.rs`).
//! 4. If a notice is due, it counts it, sends it (`text.rs`), and then records what it has told. So
//!    a crash can repeat a notice, but it cannot lose one, or exceed the daily limit.

mod items;
mod ledger;
mod problems;
mod recovery;
mod text;
mod watch;

use std::time::Duration;

use cassmail_service::administration::administrators::Principal;
use cassmail_service::{Letter, NoticeRoutes};
use cassmail_store::ErrorKind;
use cassmail_telemetry::{chain, event};

pub(crate) use items::items;
pub(crate) use problems::NodeProblems;

use self::ledger::Ledger;
use self::problems::{Problem, ProblemSearch};
use self::watch::Watch;
use super::attention;
use super::node_reports::{self, NodeReport};
use crate::server::{Api, ApiResult};

/// The time between two checks.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(20);

/// Seconds for which it is the turn of one node to send.
const TURN_SECONDS: u64 = 60;

/// Seconds at the end of a turn in which no notice is begun, since clocks differ, and the next
/// node has to see the ledger.
const HANDOVER_SECONDS: u64 = 25;

/// Decides about the notices of one process.
#[derive(Default)]
pub(super) struct Notifier {
    search: ProblemSearch,
    watch: Watch,
}

impl Notifier {
    /// Looks for problems, and sends a notice if one is due and it is this node's turn.
    pub(super) async fn check(&mut self, api: &Api) -> ApiResult<()> {
        let is_complete = self.search.run_if_due(api).await;
        let mut nodes = match running_nodes(api).await {
            Ok(others) => others,
            Err(problem) => {
                self.watch.interrupt();
                return Err(problem);
            }
        };
        nodes.push(NodeReport::of_this_node(api));

        let problems = problems::of_nodes(&nodes, api.is_in_cluster());
        self.watch.observe(&problems, api.clock.now());
        if !is_complete {
            self.watch.interrupt();
        }

        if has_turn(api, &nodes) {
            self.notify_if_due(api, &problems, &nodes).await?;
        }
        Ok(())
    }

    async fn notify_if_due(
        &self,
        api: &Api,
        open: &[Problem],
        nodes: &[NodeReport],
    ) -> ApiResult<()> {
        let mut ledger = Ledger::read(api).await?;
        let now = node_reports::now(api);
        if ledger.is_paused(now) {
            return Ok(());
        }
        if ledger.mark_gone(|key| self.watch.is_gone(key)) {
            ledger.write(api).await?;
        }

        let over: Vec<_> = ledger
            .told()
            .filter(|told| self.watch.is_gone(&told.key) && recovery::is_proven(api, told, nodes))
            .cloned()
            .collect();
        if ledger.is_notice_due(&self.watch.lasting(), !over.is_empty(), now) {
            notify(api, ledger, open, &over).await?;
        }
        Ok(())
    }
}

/// The reports of the other nodes that run.
async fn running_nodes(api: &Api) -> ApiResult<Vec<NodeReport>> {
    let mut reports = node_reports::of_other_nodes(api).await?;
    reports.retain(|report| !report.is_silent(api));
    Ok(reports)
}

/// Whether this node may send now. Nodes take turns by the clock, so that two do not send the same
/// notice, and one that fails holds up nothing.
fn has_turn(api: &Api, nodes: &[NodeReport]) -> bool {
    let own_process = &api.monitoring.status.process;
    let senders = nodes.iter().filter_map(|node| node.problems.as_ref());
    let count = senders.clone().count() as u64;
    if count <= 1 {
        return true;
    }

    let place = senders.filter(|node| node.process < *own_process).count() as u64;
    let now = node_reports::now(api);
    let is_own_turn = now / TURN_SECONDS % count == place;
    let is_before_handover = now % TURN_SECONDS < TURN_SECONDS - HANDOVER_SECONDS;
    is_own_turn && is_before_handover
}

/// Sends one notice with all open problems, and with those that are over.
async fn notify(
    api: &Api,
    mut ledger: Ledger,
    open: &[Problem],
    over: &[Problem],
) -> ApiResult<()> {
    let routes = api.notices.routes().await?;
    if routes.usable.is_empty() {
        return Ok(());
    }

    let now = node_reports::now(api);
    ledger.count_notice(now);
    ledger.write(api).await?;

    let mut other_items = attention::items(api, &Principal::owner()).await;
    other_items.retain(|item| !problems::causes_notice(item.kind));
    let other: Vec<_> = other_items.iter().map(Problem::from).collect();
    let letter = text::letter(&api.store_control.machine().hostname, open, over, &other);

    let errors = send_to_all(api, &routes, &letter).await;
    // One address that always fails must not make the others get the notice again and again.
    if errors.len() < routes.usable.len() {
        ledger.record(open, over, now);
    } else if !errors.contains(&ErrorKind::Indeterminate) {
        ledger.uncount_notice();
    }
    ledger.write(api).await
}

/// Returns the error of each route that has failed.
async fn send_to_all(api: &Api, routes: &NoticeRoutes, letter: &Letter) -> Vec<ErrorKind> {
    let mut errors = Vec::new();
    for route in &routes.usable {
        match api.notices.send(routes, route, letter).await {
            Ok(id) => tracing::info!(
                event = event::NOTICE_WRITTEN, message.id = %id, mail.to = %route.address,
                "notice stored for delivery"
            ),
            Err(error) => {
                tracing::warn!(
                    event = event::NOTICE_WRITTEN, mail.to = %route.address, error = %chain(&error),
                    "notice not stored, it is repeated unless another address has got it"
                );
                errors.push(error.kind());
            }
        }
    }
    errors
}
