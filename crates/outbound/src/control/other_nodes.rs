//! Exchanges statuses between the nodes on a shared store: what waits on each, and which providers
//! refuse mail.
//!
//! A view of the queue reads the statuses when it is made. In the background they are read only for
//! their pauses, and less often in a large cluster, so that a node costs the same in any cluster.

use std::collections::HashMap;
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::StoreResult;
use cassmail_store::queue::{NodeStatuses, Queue};

use super::node_status::{NodeStatus, OtherNodes, ProviderPause};
use super::queue_view::QueueView;
use crate::Outbound;
use crate::backoff::MAX_BACKOFF;
use crate::events::queue_failed;
use crate::queue::concurrency::PauseElsewhere;
use crate::route::servers::provider_key;

/// The time between two exchanges.
const EXCHANGE_INTERVAL: Duration = Duration::from_secs(10);

/// A node reads one status in this time on average, however many other nodes there are.
const READ_INTERVAL_PER_STATUS: Duration = Duration::from_secs(1);

/// How often a node with an empty queue publishes its status.
const IDLE_STATUS_INTERVAL: Duration = Duration::from_mins(1);

/// Maximum number of paused providers in a status.
const MAX_PAUSES: usize = 200;

impl Outbound {
    /// Publishes the status of this node and reads those of the others, until this process stops.
    pub(crate) async fn exchange_statuses(&self) {
        if self.node_statuses().is_none() {
            return;
        }
        let mut idle_published_at = None;
        let mut next_read_at = self.now();
        while !self.is_stopping() {
            let now = self.now();
            if now >= next_read_at {
                self.read_statuses().await;
                next_read_at = now.after(READ_INTERVAL_PER_STATUS * self.other_node_count());
            }
            if let Err(error) = self.publish_status(&mut idle_published_at).await {
                queue_failed(&error);
            }
            tokio::select! {
                () = self.clock.sleep(EXCHANGE_INTERVAL) => {}
                () = self.stopped() => {}
            }
        }
    }

    /// The number of other nodes whose statuses were read last.
    pub(crate) fn other_node_count(&self) -> u32 {
        u32::try_from(self.other_nodes.lock().statuses.len()).unwrap_or(u32::MAX)
    }

    fn node_statuses(&self) -> Option<&dyn NodeStatuses> {
        self.store.queue().and_then(Queue::node_statuses)
    }

    /// Publishes the status of this node. `idle_published_at` is when it has last published an
    /// empty queue.
    async fn publish_status(&self, idle_published_at: &mut Option<Moment>) -> StoreResult<()> {
        let view = self.view_of_node().await?;
        let (now, is_idle) = (self.now(), view.is_empty());
        if is_idle && idle_published_at.is_some_and(|at| now.since(at) < IDLE_STATUS_INTERVAL) {
            return Ok(());
        }
        let pauses = self.pauses();
        let status = NodeStatus { view, pauses }.encode();
        if let Some(statuses) = self.node_statuses() {
            statuses.put_status(status).await?;
        }
        *idle_published_at = is_idle.then_some(now);
        Ok(())
    }

    fn pauses(&self) -> Vec<ProviderPause> {
        let (now, time) = (self.now(), self.time());
        let state = self.state();
        let pauses = state.scheduler.pauses_here(now);
        let pauses = pauses.map(|(provider, remaining, reason)| ProviderPause {
            provider: provider.to_owned(),
            until: time.after(remaining),
            reason: reason.clone(),
        });
        pauses.take(MAX_PAUSES).collect()
    }

    /// Reads the statuses of the other nodes. If that fails, the cached ones stay in effect.
    pub(crate) async fn read_statuses(&self) {
        let Some(statuses) = self.node_statuses() else {
            return;
        };
        match statuses.other_statuses().await {
            Ok(others) => self.follow(OtherNodes::read(&others)),
            Err(error) => queue_failed(&error),
        }
    }

    /// Caches the statuses, and pauses the providers that refuse mail of other nodes.
    fn follow(&self, others: OtherNodes) {
        let (now, time) = (self.now(), self.time());
        let mut pauses: HashMap<u64, (String, PauseElsewhere)> = HashMap::new();
        for pause in others.statuses.iter().flat_map(|status| &status.pauses) {
            // The clocks of nodes differ.
            let remaining = pause.until.since(time).min(MAX_BACKOFF);
            let until = now.after(remaining);
            let key = provider_key(&pause.provider);
            let known = pauses.get(&key);
            let is_longest = known.is_none_or(|(_, other)| other.until < until);
            if !remaining.is_zero() && is_longest {
                let reason = pause.reason.clone();
                let elsewhere = PauseElsewhere { until, reason };
                pauses.insert(key, (pause.provider.clone(), elsewhere));
            }
        }
        let mut state = self.state();
        if state.scheduler.set_pauses_elsewhere(pauses, now) {
            state.cancel_deferrals();
            self.has_not_loaded.notify_one();
        }
        drop(state);
        *self.other_nodes.lock() = others;
    }

    /// Adds what waits on the other nodes.
    pub(crate) fn add_other_nodes(&self, mut view: QueueView) -> QueueView {
        let others = self.other_nodes.lock();
        for status in &others.statuses {
            view.add(status.view.clone());
        }
        view.missing_nodes = others.missing;
        view.shorten();
        view
    }
}
