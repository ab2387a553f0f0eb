//! The overview of the queue for administrators: how much waits for which destination, and why.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use cassmail_mail::{Address, EnhancedStatus, RemoteReply, UnixTime};
use cassmail_store::{DuePosition, QueueEntry, StoreResult};

use super::counts::{QueueCounts, WaitingByAge};
use crate::queue::batch::HELD_HINT;
use crate::queue::scheduler::paused_by_administrator;
use crate::route::provider::first_provider;
use crate::route::router::provider_key;
use crate::{Outbound, OutboundMode};

/// A queue whose count takes at most this long is counted again for each view.
const MAX_RECOUNT_TIME: Duration = Duration::from_millis(100);

/// Maximum number of destinations in a view.
const MAX_DESTINATIONS: usize = 100;

/// The queue by destination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueView {
    /// When the queue was counted. A long queue is not counted for each view.
    pub counted_at: UnixTime,
    /// The destinations with most entries.
    pub destinations: Vec<DestinationSummary>,
    /// The entries of all other destinations.
    pub others: WaitingByAge,
    /// The entries that are held.
    pub held: WaitingByAge,
    /// The number of nodes whose entries are not included, since they have published no recent
    /// status.
    pub missing_nodes: usize,
}

/// The entries for the servers of one provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DestinationSummary {
    /// The provider, or the domain if its servers are not known.
    pub to: String,
    /// The numbers of entries, by age.
    pub waiting: WaitingByAge,
    /// What happens to the entries.
    pub state: DestinationState,
}

/// What happens to the entries for a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DestinationState {
    /// The entries are being sent on this many connections.
    Sending(usize),
    /// The provider gets no mail.
    Paused {
        /// When the provider is tried again; none if an administrator has paused it.
        until: Option<UnixTime>,
        /// The last reply of the provider, or that an administrator has paused it.
        reason: RemoteReply,
    },
    /// The entries wait for their next attempt.
    Waiting {
        /// When the first entry is due.
        next_at: UnixTime,
        /// Why the last attempt of that entry failed; none if there was no attempt.
        reason: Option<RemoteReply>,
    },
}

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
        if self.counts.lock().took <= MAX_RECOUNT_TIME {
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

impl QueueView {
    /// Whether nothing waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.destinations.is_empty() && sum(self.others) == 0 && sum(self.held) == 0
    }

    /// Adds the entries of another node.
    pub(crate) fn add(&mut self, other: Self) {
        self.counted_at = self.counted_at.min(other.counted_at);
        self.others = add(self.others, other.others);
        self.held = add(self.held, other.held);
        for line in other.destinations {
            match self.destinations.iter_mut().find(|own| own.to == line.to) {
                Some(own) => own.add(line),
                None => self.destinations.push(line),
            }
        }
    }

    /// Keeps the destinations with most entries, and adds the rest to `others`.
    pub(crate) fn shorten(&mut self) {
        self.destinations
            .sort_by_cached_key(|line| (Reverse(sum(line.waiting)), line.to.clone()));
        let shown = self.destinations.len().min(MAX_DESTINATIONS);
        let rest = self.destinations.drain(shown..);
        self.others = rest.map(|line| line.waiting).fold(self.others, add);
    }
}

impl DestinationSummary {
    fn add(&mut self, other: Self) {
        self.waiting = add(self.waiting, other.waiting);
        match (&mut self.state, other.state) {
            (DestinationState::Sending(own), DestinationState::Sending(others)) => {
                *own = own.saturating_add(others);
            }
            (own, other) if other.order() < own.order() => *own = other,
            _ => {}
        }
    }
}

impl DestinationState {
    /// Ranks the states of several nodes. The one that sends is shown, otherwise the one that knows
    /// of a pause, or that tries next.
    fn order(&self) -> (u8, UnixTime) {
        match self {
            Self::Sending(_) => (0, UnixTime::default()),
            Self::Paused { until, .. } => (1, until.unwrap_or_default()),
            Self::Waiting { next_at, .. } => (2, *next_at),
        }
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

fn add(one: WaitingByAge, other: WaitingByAge) -> WaitingByAge {
    std::array::from_fn(|age| one[age].saturating_add(other[age]))
}

fn sum(waiting: WaitingByAge) -> u64 {
    waiting.into_iter().fold(0, u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(to: &str, waiting: u64, state: DestinationState) -> DestinationSummary {
        DestinationSummary {
            to: to.to_owned(),
            waiting: [waiting, 0, 0, 1],
            state,
        }
    }

    fn waiting(next_at: u64) -> DestinationState {
        DestinationState::Waiting {
            next_at: UnixTime::from_micros(next_at),
            reason: None,
        }
    }

    fn paused(until: u64) -> DestinationState {
        DestinationState::Paused {
            until: Some(UnixTime::from_micros(until)),
            reason: RemoteReply::new(421, None, "busy"),
        }
    }

    fn view(counted_at: u64, destinations: Vec<DestinationSummary>) -> QueueView {
        QueueView {
            counted_at: UnixTime::from_micros(counted_at),
            destinations,
            others: [0, 1, 0, 0],
            held: [0, 0, 1, 0],
            missing_nodes: 0,
        }
    }

    #[test]
    fn the_queues_of_two_nodes_are_added_up_by_destination() {
        use DestinationState::Sending;
        let lines = vec![line("a", 1, waiting(5)), line("b", 1, Sending(2))];
        let mut all = view(8, lines);
        let lines = vec![line("c", 9, waiting(1)), line("a", 1, waiting(3))];
        all.add(view(7, lines));
        all.shorten();
        let a = DestinationSummary {
            waiting: [2, 0, 0, 2],
            ..line("a", 0, waiting(3))
        };
        let expected = vec![line("c", 9, waiting(1)), a, line("b", 1, Sending(2))];
        assert_eq!(
            all,
            QueueView {
                others: [0, 2, 0, 0],
                held: [0, 0, 2, 0],
                ..view(7, expected)
            }
        );
    }

    #[test]
    fn a_destination_shows_what_happens_on_the_most_active_node() {
        use DestinationState::Sending;
        for (one, other, shown) in [
            (Sending(2), Sending(3), Sending(5)),
            (paused(1), Sending(3), Sending(3)),
            (waiting(1), paused(9), paused(9)),
            (paused(9), paused(8), paused(8)),
            (waiting(9), waiting(8), waiting(8)),
        ] {
            for (one, other) in [(&one, &other), (&other, &one)] {
                let mut both = line("a", 1, one.clone());
                both.add(line("a", 1, other.clone()));
                assert_eq!(both.state, shown);
            }
        }
    }

    #[test]
    fn the_destinations_with_fewest_entries_become_others() {
        let lines = (0..=MAX_DESTINATIONS).map(|n| line(&n.to_string(), n as u64, waiting(1)));
        let mut all = view(1, lines.collect());
        all.shorten();
        assert_eq!(all.destinations.len(), MAX_DESTINATIONS);
        assert_eq!(all.destinations[0].to, MAX_DESTINATIONS.to_string());
        assert_eq!(all.others, [0, 1, 0, 1], "the line 0");
    }
}
