//! Tells the administrators by mail what the status has found.
//!
//! Every node takes these steps:
//!
//! 1. It lists the items that affect the server, and shares them in its report (`problems.rs`),
//!    each with the names that it is about (`subjects.rs`).
//! 2. It watches for how long each subject has had its problem, or not (`watch.rs`).
//! 3. In its turn (`turns.rs`), it compares that with what was told, which the store has
//!    (`ledger.rs`). Some problems are over only with evidence (`recovery.rs`).
//! 4. If a notice is due, it counts it, sends it (`text.rs`), and then records what it has told. So
//!    a crash can repeat a notice, but it cannot lose one, or exceed the daily limit.

mod items;
mod ledger;
mod problems;
mod recovery;
mod subjects;
mod text;
mod turns;
mod watch;

use std::time::Duration;

use cassmail_mail::Clock;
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

/// Decides about the notices of one process.
pub(super) struct Notifier {
    search: ProblemSearch,
    watch: Watch,
}

impl Notifier {
    pub(super) fn new(clock: &dyn Clock) -> Self {
        Self {
            search: ProblemSearch::default(),
            watch: Watch::new(clock),
        }
    }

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

        if turns::has_turn(api, &nodes) {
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
        if ledger.is_paused(&*api.clock, now) {
            return Ok(());
        }
        if ledger.mark_gone(&self.watch) {
            ledger.write(api).await?;
        }

        let mut over: Vec<_> = ledger
            .told()
            .filter(|told| self.watch.is_gone(&told.key, None))
            .filter(|told| recovery::is_proven(api, told, nodes))
            .cloned()
            .collect();
        over.sort_by_key(Problem::rank);

        if ledger.is_notice_due(open, &self.watch.lasting(), !over.is_empty(), now) {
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
    other_items.retain(|item| !problems::causes_notice(item));
    let other: Vec<_> = other_items.iter().map(Problem::from).collect();
    let hostname = api.store_control.machine().hostname;
    let letter = text::letter(&hostname, &ledger, open, over, &other);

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
