//! The overview of the queue for administrators: how much waits for which destination, and why.

use std::cmp::Reverse;

use cassmail_mail::{RemoteReply, UnixTime};

use super::counts::WaitingByAge;

/// Maximum number of destinations in a view.
pub(super) const MAX_DESTINATIONS: usize = 100;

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

pub(super) fn add(one: WaitingByAge, other: WaitingByAge) -> WaitingByAge {
    std::array::from_fn(|age| one[age].saturating_add(other[age]))
}

pub(super) fn sum(waiting: WaitingByAge) -> u64 {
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
