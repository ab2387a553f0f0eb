//! What the nodes on a shared store tell each other: what waits on each, and which providers refuse
//! mail.

use std::collections::HashMap;
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::{NodeStatuses, OtherStatuses, Queue, StoreResult};

use super::node_status::{NodeStatus, ProviderPause};
use super::queue_view::QueueView;
use crate::Outbound;
use crate::events::queue_failed;
use crate::queue::backoff::MAX_BACKOFF;
use crate::queue::concurrency::PauseElsewhere;
use crate::route::router::provider_key;

/// The time between two exchanges.
const EXCHANGE_INTERVAL: Duration = Duration::from_secs(10);

/// A node says after this time again that nothing waits there.
const IDLE_STATUS_INTERVAL: Duration = Duration::from_mins(1);

/// At most this many pauses are told.
const MAX_PAUSES: usize = 200;

/// What the other nodes have said lately.
#[derive(Debug, Default)]
pub(crate) struct OtherNodes {
    statuses: Vec<NodeStatus>,
    /// The number of those that have said nothing, or nothing that can be read.
    missing: usize,
}

impl OtherNodes {
    fn read(others: &OtherStatuses) -> Self {
        let statuses = others
            .statuses
            .iter()
            .filter_map(|status| NodeStatus::decode(status));
        let statuses: Vec<_> = statuses.collect();
        Self {
            missing: others.missing + others.statuses.len() - statuses.len(),
            statuses,
        }
    }
}

impl Outbound {
    /// Tells the other nodes what waits here, and follows what they say, until this process stops.
    pub(crate) async fn exchange_statuses(&self) {
        if self.node_statuses().is_none() {
            return;
        }
        let mut idle_published_at = None;
        while !self.is_stopping() {
            self.read_statuses().await;
            if let Err(error) = self.publish_status(&mut idle_published_at).await {
                queue_failed(&error);
            }
            tokio::select! {
                () = self.clock.sleep(EXCHANGE_INTERVAL) => {}
                () = self.stopped() => {}
            }
        }
    }

    fn node_statuses(&self) -> Option<&dyn NodeStatuses> {
        self.store.queue().and_then(Queue::node_statuses)
    }

    /// `idle_published_at` is when this node has last said that nothing waits here.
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

    /// Without an answer of the store, the last known notes hold.
    pub(crate) async fn read_statuses(&self) {
        let Some(statuses) = self.node_statuses() else {
            return;
        };
        match statuses.other_statuses().await {
            Ok(others) => self.follow(OtherNodes::read(&others)),
            Err(error) => queue_failed(&error),
        }
    }

    /// Avoids the providers that refuse the mail of others.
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
