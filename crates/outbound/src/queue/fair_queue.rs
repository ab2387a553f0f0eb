//! Lets the senders to one provider take turns, so that a newsletter delays no single message.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, VecDeque};

use cassmail_mail::{EntryId, Priority};
use cassmail_store::queue::DuePosition;

/// The order of a sender's entries: first those that never failed, then by priority (RFC 6710),
/// then by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    pub(crate) has_failed: bool,
    pub(crate) priority: Reverse<Priority>,
    pub(crate) due: DuePosition,
}

/// An entry that waits for its turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WaitingEntry {
    pub(crate) sender: u64,
    pub(crate) rank: Rank,
    pub(crate) destination: u64,
}

/// Entries in the order in which they are sent.
#[derive(Debug, Default)]
pub(crate) struct FairQueue {
    /// The senders with entries, the next one first.
    turns: VecDeque<u64>,
    /// The entries of each sender, with their destinations.
    senders: HashMap<u64, BTreeMap<Rank, u64>>,
}

impl FairQueue {
    pub(crate) fn is_empty(&self) -> bool {
        self.turns.is_empty()
    }

    /// The number of waiting entries of a sender.
    pub(crate) fn count(&self, sender: u64) -> usize {
        self.senders.get(&sender).map_or(0, BTreeMap::len)
    }

    pub(crate) fn push(&mut self, entry: WaitingEntry) {
        let of_sender = self.senders.entry(entry.sender).or_default();
        if of_sender.is_empty() {
            self.turns.push_back(entry.sender);
        }
        of_sender.insert(entry.rank, entry.destination);
    }

    /// The next entry; unless `may_retry`, only one that never failed.
    pub(crate) fn first(&self, may_retry: bool) -> Option<WaitingEntry> {
        self.turns.iter().find_map(|&sender| {
            let (&rank, &destination) = self.senders.get(&sender)?.first_key_value()?;
            (may_retry || !rank.has_failed).then_some(WaitingEntry {
                sender,
                rank,
                destination,
            })
        })
    }

    /// Takes this entry and the others of its message that can share its transaction, up to
    /// `max_entries`. Then it is the turn of the next sender.
    pub(crate) fn take(
        &mut self,
        first: WaitingEntry,
        max_entries: usize,
        shares: impl Fn(u64) -> bool,
    ) -> Vec<EntryId> {
        let Some(of_sender) = self.senders.get_mut(&first.sender) else {
            return Vec::new();
        };
        let key = |rank: &Rank| (rank.has_failed, rank.due.at, rank.due.id.message);
        let of_message = of_sender
            .range(first.rank..)
            .take_while(|(rank, _)| key(rank) == key(&first.rank));
        let taken = of_message.filter(|(_, destination)| shares(**destination));
        let taken: Vec<Rank> = taken.take(max_entries).map(|(rank, _)| *rank).collect();
        for rank in &taken {
            of_sender.remove(rank);
        }
        let is_empty = of_sender.is_empty();
        // The sender is usually the first in the list.
        if let Some(turn) = self.turns.iter().position(|&sender| sender == first.sender) {
            self.turns.remove(turn);
        }
        if is_empty {
            self.senders.remove(&first.sender);
        } else {
            self.turns.push_back(first.sender);
        }
        taken.iter().map(|rank| rank.due.id).collect()
    }

    /// Takes all matching entries, from all senders.
    pub(crate) fn take_each(
        &mut self,
        is_meant: impl Fn(&WaitingEntry) -> bool,
    ) -> Vec<WaitingEntry> {
        let (taken, left): (Vec<_>, Vec<_>) = self.drain().into_iter().partition(is_meant);
        for entry in left {
            self.push(entry);
        }
        taken
    }

    /// Removes all entries, in the order of their senders.
    pub(crate) fn drain(&mut self) -> Vec<WaitingEntry> {
        let mut all = Vec::new();
        for sender in self.turns.drain(..) {
            let of_sender = self.senders.remove(&sender).unwrap_or_default();
            all.extend(
                of_sender
                    .into_iter()
                    .map(|(rank, destination)| WaitingEntry {
                        sender,
                        rank,
                        destination,
                    }),
            );
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{MessageId, UnixTime};

    use super::*;

    fn waiting(sender: u64, message: u8, part: u32, has_failed: bool) -> WaitingEntry {
        let message = MessageId::from_key([message; 16]);
        WaitingEntry {
            sender,
            rank: Rank {
                has_failed,
                priority: Reverse(Priority::default()),
                due: DuePosition {
                    at: UnixTime::from_micros(1),
                    id: EntryId { message, part },
                },
            },
            destination: u64::from(part),
        }
    }

    fn take(queue: &mut FairQueue) -> Option<(u64, Vec<u32>)> {
        let first = queue.first(true)?;
        let taken = queue.take(first, 9, |_| true);
        Some((first.sender, taken.iter().map(|id| id.part).collect()))
    }

    #[test]
    fn senders_take_turns_and_a_message_is_sent_at_once() {
        let mut queue = FairQueue::default();
        for message in 1..4 {
            queue.push(waiting(1, message, 0, false));
        }
        queue.push(waiting(2, 9, 1, false));
        queue.push(waiting(2, 9, 0, false));
        queue.push(waiting(2, 8, 7, true));
        let order: Vec<_> = std::iter::from_fn(|| take(&mut queue)).collect();
        let expected = [
            (1, vec![0]),
            (2, vec![0, 1]),
            (1, vec![0]),
            (2, vec![7]),
            (1, vec![0]),
        ];
        assert_eq!(order, expected);
        assert!(queue.is_empty());
    }

    /// RFC 6710.
    #[test]
    fn urgent_mail_goes_before_other_mail_of_its_sender() {
        let mut queue = FairQueue::default();
        for (part, priority) in [(0, "0"), (1, "-4"), (2, "3")] {
            let mut entry = waiting(1, 1, part, false);
            entry.rank.due.id.message = MessageId::from_key([u8::try_from(part).unwrap(); 16]);
            entry.rank.priority = Reverse(priority.parse().unwrap());
            queue.push(entry);
        }
        queue.push(waiting(2, 9, 9, false));
        let order: Vec<_> = std::iter::from_fn(|| take(&mut queue)).collect();
        let expected = [(1, vec![2]), (2, vec![9]), (1, vec![0]), (1, vec![1])];
        assert_eq!(order, expected);
    }

    #[test]
    fn entries_that_failed_before_can_be_left_out() {
        let mut queue = FairQueue::default();
        queue.push(waiting(1, 1, 0, true));
        assert_eq!(queue.first(false), None);
        queue.push(waiting(2, 2, 0, false));
        let first = queue.first(false).unwrap();
        assert_eq!(first.sender, 2);
        queue.take(first, 9, |_| true);
        assert_eq!((queue.count(1), queue.count(2)), (1, 0));
        queue.push(waiting(2, 2, 0, false));
        let failed = queue.take_each(|entry| entry.rank.has_failed);
        assert_eq!(failed, [waiting(1, 1, 0, true)]);
        assert_eq!(queue.drain().len(), 1);
    }
}
