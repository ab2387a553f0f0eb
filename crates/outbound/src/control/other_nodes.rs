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
use crate::queue::backoff::LONGEST_PAUSE;
use crate::queue::concurrency::PauseElsewhere;
use crate::queue::retry::later;
use crate::route::router::provider_key;

/// The time between two exchanges.
const EVERY: Duration = Duration::from_secs(10);

/// A node says after this time again that nothing waits there.
const IDLE: Duration = Duration::from_mins(1);

/// At most this many pauses are told.
const PAUSES: usize = 200;

/// What the other nodes have said lately.
#[derive(Debug, Default)]
pub(crate) struct OtherNodes {
    notes: Vec<NodeStatus>,
    /// The number of those that have said nothing, or nothing that can be read.
    missing: usize,
}

impl OtherNodes {
    fn read(others: &OtherStatuses) -> Self {
        let notes = others
            .statuses
            .iter()
            .filter_map(|note| NodeStatus::decode(note));
        let notes: Vec<_> = notes.collect();
        Self {
            missing: others.missing + others.statuses.len() - notes.len(),
            notes,
        }
    }
}

impl Outbound {
    /// Tells the other nodes what waits here, and follows what they say, until this process stops.
    pub(crate) async fn exchange_notes(&self) {
        if self.node_notes().is_none() {
            return;
        }
        let mut told_idle = None;
        while !self.is_stopping() {
            self.read_notes().await;
            if let Err(error) = self.tell_others(&mut told_idle).await {
                queue_failed(&error);
            }
            tokio::select! {
                () = self.clock.sleep(EVERY) => {}
                () = self.stopped() => {}
            }
        }
    }

    fn node_notes(&self) -> Option<&dyn NodeStatuses> {
        self.store.queue().and_then(Queue::node_statuses)
    }

    /// `told_idle` is when this node has last said that nothing waits here.
    async fn tell_others(&self, told_idle: &mut Option<Moment>) -> StoreResult<()> {
        let view = self.view_of_node().await?;
        let (now, is_idle) = (self.now(), view.is_empty());
        if is_idle && told_idle.is_some_and(|told| now.since(told) < IDLE) {
            return Ok(());
        }
        let pauses = self.pauses();
        let note = NodeStatus { view, pauses }.encode();
        if let Some(notes) = self.node_notes() {
            notes.put_status(note).await?;
        }
        *told_idle = is_idle.then_some(now);
        Ok(())
    }

    fn pauses(&self) -> Vec<ProviderPause> {
        let (now, time) = (self.now(), self.time());
        let state = self.state();
        let pauses = state.scheduler.pauses_here(now);
        let pauses = pauses.map(|(provider, rest, reason)| ProviderPause {
            provider: provider.to_owned(),
            until: later(time, rest),
            reason: reason.clone(),
        });
        pauses.take(PAUSES).collect()
    }

    /// Without an answer of the store, the last known notes hold.
    pub(crate) async fn read_notes(&self) {
        let Some(notes) = self.node_notes() else {
            return;
        };
        match notes.other_statuses().await {
            Ok(others) => self.follow(OtherNodes::read(&others)),
            Err(error) => queue_failed(&error),
        }
    }

    /// Avoids the providers that refuse the mail of others.
    fn follow(&self, others: OtherNodes) {
        let (now, time) = (self.now(), self.time());
        let mut pauses: HashMap<u64, (String, PauseElsewhere)> = HashMap::new();
        for pause in others.notes.iter().flat_map(|note| &note.pauses) {
            // The clocks of nodes differ.
            let rest = pause.until.since(time).min(LONGEST_PAUSE);
            let until = now.after(rest);
            let key = provider_key(&pause.provider);
            let known = pauses.get(&key);
            let is_longest = known.is_none_or(|(_, other)| other.until < until);
            if !rest.is_zero() && is_longest {
                let reason = pause.reason.clone();
                let elsewhere = PauseElsewhere { until, reason };
                pauses.insert(key, (pause.provider.clone(), elsewhere));
            }
        }
        let mut state = self.state();
        if state.scheduler.set_pauses_elsewhere(pauses, now) {
            state.keep_due();
            self.has_not_loaded.notify_one();
        }
        drop(state);
        *self.other_nodes.lock() = others;
    }

    /// Adds what waits on the other nodes.
    pub(crate) fn add_other_nodes(&self, mut view: QueueView) -> QueueView {
        let others = self.other_nodes.lock();
        for note in &others.notes {
            view.add(note.view.clone());
        }
        view.missing_nodes = others.missing;
        view.shorten();
        view
    }
}
