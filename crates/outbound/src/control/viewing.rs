//! Makes the overview of the queue from the counts, the scheduler and the other nodes.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use cassmail_mail::{Address, EnhancedStatus, RemoteReply};
use cassmail_store::StoreResult;
use cassmail_store::queue::{DuePosition, QueueEntry};

use super::counts::{QueueCounts, WaitingByAge};
use super::queue_view::{
    DestinationState, DestinationSummary, MAX_DESTINATIONS, QueueView, add, sum,
};
use crate::queue::hint::HELD_HINT;
use crate::queue::scheduler::paused_by_administrator;
use crate::route::provider::first_provider;
use crate::route::servers::provider_key;
use crate::{Outbound, OutboundMode};

/// A queue whose count takes at most this long is counted again for each view.
const MAX_RECOUNT_TIME: Duration = Duration::from_millis(100);

/// A queue whose count takes at most this long is counted again for each summary.
const MAX_SUMMARY_RECOUNT_TIME: Duration = Duration::from_millis(10);

/// A cache of the next entry of each shown destination. An entry is read only when it becomes the
/// next one, so that a view costs few requests.
pub(crate) type NextEntries = HashMap<DuePosition, NextEntry>;

#[derive(Debug, Clone)]
pub(crate) struct NextEntry {
    domain: String,
    /// Why the last attempt of the entry failed.
    reason: Option<RemoteReply>,
}

/// The counts of one provider, before its next entry is read.
struct Group {
    name: String,
    waiting: WaitingByAge,
    next: DuePosition,
    state: Option<DestinationState>,
    /// The last failure of the provider.
    last_failure: Option<RemoteReply>,
}

/// Figures that need no request to the store.
impl Outbound {
    /// The number of entries on this node, by the last count.
    pub fn entries_of_node(&self) -> u64 {
        let counts = self.counts.lock();
        let by_age = counts.destinations.values().map(|one| one.by_age);
        sum(by_age.fold(counts.others, add))
    }

    /// Whether `outbound.mode` is `hold`.
    pub fn holds_all_mail(&self) -> bool {
        self.options.mode == OutboundMode::Hold
    }
}

/// All nodes.
impl Outbound {
    /// The queue of all nodes by destination. It reads few entries, however many there are.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn view(&self) -> StoreResult<QueueView> {
        self.read_stops().await;
        self.read_statuses().await;
        let own = self.view_of_node().await?;
        let mut all = self.add_other_nodes(own);
        self.show_paused(&mut all.destinations);
        Ok(all)
    }

    /// The queue of all nodes for a summary, which has less time than [`Self::view`]: a long queue
    /// is counted again only after an administrator has changed it.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn recent_view(&self) -> StoreResult<QueueView> {
        self.read_statuses().await;
        let max_time = if self.counts.lock().is_outdated {
            MAX_RECOUNT_TIME
        } else {
            MAX_SUMMARY_RECOUNT_TIME
        };
        Ok(self.add_other_nodes(self.view_counted_within(max_time).await?))
    }

    /// Shows which providers an administrator has paused, also those for which no mail waits, so
    /// that they are not forgotten.
    fn show_paused(&self, destinations: &mut Vec<DestinationSummary>) {
        let mut names = self.stops.lock().paused_providers.clone();
        names.sort_unstable();
        for to in names {
            let state = DestinationState::Paused {
                until: None,
                reason: paused_by_administrator(),
            };
            let is_meant = |line: &DestinationSummary| first_provider(&line.to) == to;
            for line in destinations.iter_mut().filter(|line| is_meant(line)) {
                line.state = state.clone();
            }
            if !destinations.iter().any(is_meant) {
                let waiting = WaitingByAge::default();
                destinations.push(DestinationSummary { to, waiting, state });
            }
        }
    }
}

/// This node.
impl Outbound {
    /// The queue of this node, without what administrators have paused.
    pub(crate) async fn view_of_node(&self) -> StoreResult<QueueView> {
        self.view_counted_within(MAX_RECOUNT_TIME).await
    }

    /// The queue of this node; it is counted again if the last count took at most `max_time`.
    async fn view_counted_within(&self, max_time: Duration) -> StoreResult<QueueView> {
        if self.counts.lock().took <= max_time {
            self.count_entries().await?;
        }
        let counts = self.counts.lock().clone();
        let mut groups = self.groups(&counts);
        groups.sort_by_key(|group| Reverse(sum(group.waiting)));
        let rest = groups.split_off(groups.len().min(MAX_DESTINATIONS));
        let others = rest.iter().map(|group| group.waiting);
        let next: HashSet<_> = groups.iter().map(|group| group.next).collect();
        let is_next = |at: &DuePosition, _: &mut NextEntry| next.contains(at);
        self.state().next_entries.retain(is_next);
        let mut destinations = Vec::with_capacity(groups.len());
        for group in groups {
            destinations.extend(self.line(group).await?);
        }
        Ok(QueueView {
            counted_at: counts.counted_at,
            destinations,
            others: others.fold(counts.others, add),
            held: counts.held(),
            missing_nodes: 0,
        })
    }

    /// Sums up the destinations of each provider.
    fn groups(&self, counts: &QueueCounts) -> Vec<Group> {
        let (now, time) = (self.now(), self.time());
        let paused_names = self.paused_names();
        let mut groups: HashMap<u64, Group> = HashMap::new();
        let mut state = self.state();
        let destinations = counts.destinations.iter();
        for (&destination, waiting) in
            destinations.filter(|(key, _)| **key != HELD_HINT.destination)
        {
            let provider = state.scheduler.servers(destination).provider;
            let group = groups.entry(provider).or_insert_with(|| Group {
                name: String::new(),
                waiting: WaitingByAge::default(),
                next: waiting.next,
                state: None,
                last_failure: None,
            });
            group.waiting = add(group.waiting, waiting.by_age);
            group.next = group.next.min(waiting.next);
        }
        for (&provider, group) in &mut groups {
            let connections = state.scheduler.connections_of(provider);
            let window = state.scheduler.window(provider);
            group.last_failure = window.last_failure().cloned();
            group.name = match paused_names.get(&provider) {
                Some(name) => name.clone(),
                None => window.name.to_string(),
            };
            group.state = match state.scheduler.refusal(provider, now) {
                Some((remaining, reason)) => Some(DestinationState::Paused {
                    until: Some(time.after(remaining)),
                    reason,
                }),
                None => (connections > 0).then_some(DestinationState::Sending(connections)),
            };
        }
        groups.into_values().collect()
    }

    /// The providers that an administrator has paused.
    fn paused_names(&self) -> HashMap<u64, String> {
        let stops = self.stops.lock();
        let names = stops.paused_providers.iter();
        names
            .map(|name| (provider_key(name), name.clone()))
            .collect()
    }

    /// Completes the line of a provider from its next entry; none if that has left the queue
    /// meanwhile.
    async fn line(&self, group: Group) -> StoreResult<Option<DestinationSummary>> {
        let Group {
            name: to,
            waiting,
            next,
            state,
            last_failure,
        } = group;
        if let (Some(state), false) = (&state, to.is_empty()) {
            let state = state.clone();
            return Ok(Some(DestinationSummary { to, waiting, state }));
        }
        let Some(entry) = self.next_entry(next).await? else {
            return Ok(None);
        };
        let reason = match self.options.mode {
            // Most entries of a long queue are deferred without an attempt of their own.
            OutboundMode::On => entry.reason.or(last_failure),
            OutboundMode::Hold | OutboundMode::Off => Some(not_sending()),
        };
        let next_at = next.at;
        let state = state.unwrap_or(DestinationState::Waiting { next_at, reason });
        let to = if to.is_empty() { entry.domain } else { to };
        Ok(Some(DestinationSummary { to, waiting, state }))
    }

    async fn next_entry(&self, at: DuePosition) -> StoreResult<Option<NextEntry>> {
        let known = self.state().next_entries.get(&at).cloned();
        if known.is_some() {
            return Ok(known);
        }
        let Some(entry) = self.queue()?.entry(at.id).await? else {
            return Ok(None);
        };
        let next = NextEntry {
            domain: domain(&entry),
            reason: entry.history.last().map(|last| last.reply.clone()),
        };
        self.state().next_entries.insert(at, next.clone());
        Ok(Some(next))
    }
}

/// The reason that is shown when `outbound.mode` keeps a node from sending.
fn not_sending() -> RemoteReply {
    let reason = "not sent now, see outbound.mode";
    RemoteReply::missing(EnhancedStatus::new(4, 3, 2), reason)
}

fn domain(entry: &QueueEntry) -> String {
    let first = entry.recipients.first();
    let domain = first.map(|to| Address::domain(&to.address).to_string());
    domain.unwrap_or_default()
}
