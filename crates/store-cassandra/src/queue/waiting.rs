//! The entries that this node has to send, in memory: a node never reads its own due rows.
//!
//! Due rows are for successors. Each waiting entry has one, in the slot of the minute in which the
//! entry is due, and the mark of this node never passes a slot whose rows are still needed.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeInclusive};
use std::sync::Arc;

use cassmail_mail::{EntryId, MessageId, QueueHint, UnixTime};
use cassmail_store::queue::{DueEntry, DuePosition, QueueEntry};
use parking_lot::Mutex;
use uuid::Uuid;

use crate::cluster::membership::NodeSlot;
use crate::queue::log::MessageLog;

/// A node accepts no more messages for other servers while this many entries wait. Each needs some
/// 150 bytes.
pub(super) const MAX_ENTRIES: usize = 1_000_000;

/// Maximum number of slots (minutes) between a node's last heartbeat and its due rows: a successor
/// reads no further. No entry is due later than in four hours.
pub(crate) const MAX_SLOTS_AHEAD: i64 = 250;

#[derive(Default, Clone)]
pub(crate) struct WaitingEntries(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    term: Term,
    /// The node in whose slots the entries are.
    node: Uuid,
    entries: BTreeMap<EntryId, WaitingEntry>,
    order: BTreeMap<DuePosition, QueueHint>,
    /// How many entries and holds need the rows of a slot.
    slots: BTreeMap<NodeSlot, usize>,
    /// The mark: no row of its node is written or needed before this slot.
    low_slot: Option<NodeSlot>,
}

/// A period in which no other node can have taken this one for dead. What this node has learned
/// about the owner of a message is valid only within one term.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Term(u64);

#[derive(Clone, Copy)]
struct WaitingEntry {
    due: UnixTime,
    slot: i64,
}

/// Keeps the mark from passing a slot until this is dropped.
pub(crate) struct SlotHold {
    waiting: WaitingEntries,
    pub(super) place: NodeSlot,
}

impl WaitingEntries {
    fn with<T>(&self, step: impl FnOnce(&mut State) -> T) -> T {
        step(&mut self.0.lock())
    }

    /// The entries that are due by `until`, in order, after `after`.
    pub(super) fn due(
        &self,
        after: Option<DuePosition>,
        until: UnixTime,
        limit: usize,
    ) -> Vec<DueEntry> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.with(|state| {
            let later = state.order.range((from, Bound::Unbounded));
            let due = later.take_while(|(position, _)| position.at <= until);
            let due = due.map(|(&position, &hint)| DueEntry { position, hint });
            due.take(limit).collect()
        })
    }

    /// Chooses and holds the slot for the due row of an entry that is due at `due`. `current` is
    /// the slot of the last written heartbeat.
    pub(super) fn hold(&self, due: UnixTime, current: NodeSlot) -> SlotHold {
        let wanted = i64::try_from(due.as_secs() / 60).unwrap_or(i64::MAX);
        self.with(|state| {
            let first = state.not_before_mark(current).slot;
            let slot = wanted.clamp(first, first.saturating_add(MAX_SLOTS_AHEAD));
            self.hold_in(state, NodeSlot { slot, ..current })
        })
    }

    /// Holds a slot in which a message has a due row; none if the message is not listed.
    pub(super) fn hold_of(&self, id: MessageId) -> Option<SlotHold> {
        self.with(|state| {
            let (_, entry) = state.entries.range(parts_of(id)).next()?;
            let place = state.place_of(*entry);
            Some(self.hold_in(state, place))
        })
    }

    fn hold_in(&self, state: &mut State, place: NodeSlot) -> SlotHold {
        *state.slots.entry(place).or_default() += 1;
        let waiting = self.clone();
        SlotHold { waiting, place }
    }

    pub(super) fn term(&self) -> Term {
        self.with(|state| state.term)
    }

    /// Lists the open entries of a message and removes its completed ones. An entry that is already
    /// listed keeps its slot; the others have their due row in `place`. Returns false, and changes
    /// nothing, if `term` has ended.
    pub(super) fn put_message(&self, log: &MessageLog, place: NodeSlot, term: Term) -> bool {
        self.with(|state| {
            if state.term != term {
                return false;
            }
            state.node = place.node;
            for entry in &log.entries {
                let listed = state.entries.get(&entry.id);
                state.put(entry, listed.map_or(place.slot, |listed| listed.slot));
            }
            true
        })
    }

    /// Updates an entry whose due row is now in `slot`, or removes it if it is completed. An entry
    /// that is no longer listed is not listed again.
    pub(super) fn update(&self, entry: &QueueEntry, slot: i64) {
        self.with(|state| {
            if state.entries.contains_key(&entry.id) {
                state.put(entry, slot);
            }
        });
    }

    pub(super) fn remove(&self, id: EntryId) {
        self.with(|state| state.remove(id));
    }

    pub(super) fn remove_message(&self, id: MessageId) {
        self.with(|state| {
            while let Some((&entry, _)) = state.entries.range(parts_of(id)).next() {
                state.remove(entry);
            }
        });
    }

    /// The slot in which an entry has its row; none if it is not listed.
    pub(super) fn slot_of(&self, id: EntryId) -> Option<i64> {
        self.with(|state| state.entries.get(&id).map(|entry| entry.slot))
    }

    /// Whether an entry of a message is listed.
    pub(super) fn contains(&self, id: MessageId) -> bool {
        self.with(|state| state.entries.range(parts_of(id)).next().is_some())
    }

    /// Whether no entry and no hold needs a slot.
    pub(super) fn is_empty(&self) -> bool {
        self.with(|state| state.slots.is_empty())
    }

    pub(super) fn len(&self) -> usize {
        self.with(|state| state.entries.len())
    }

    /// The listed messages with an entry that `wanted` selects by its message and its slot.
    pub(super) fn select(&self, wanted: impl Fn(MessageId, i64) -> bool) -> Vec<MessageId> {
        let mut ids: Vec<_> = self.with(|state| {
            let all = state.entries.iter().map(|(id, one)| (id.message, one.slot));
            all.filter_map(|(id, slot)| wanted(id, slot).then_some(id))
                .collect()
        });
        ids.dedup();
        ids
    }

    /// The first slot in which a message has a row that is needed; none if it is not listed.
    pub(super) fn first_slot(&self, id: MessageId) -> Option<i64> {
        self.with(|state| {
            let entries = state.entries.range(parts_of(id));
            entries.map(|(_, entry)| entry.slot).min()
        })
    }

    /// Moves the listed entries of a message to the slot of `hold`, in which the message has a new
    /// due row. Its older due rows are no longer needed.
    pub(super) fn move_message(&self, id: MessageId, hold: &SlotHold) {
        self.with(|state| {
            if state.node != hold.place.node {
                return;
            }
            let mut left = Vec::new();
            for (_, entry) in state.entries.range_mut(parts_of(id)) {
                left.push(*entry);
                entry.slot = hold.place.slot;
            }
            *state.slots.entry(hold.place).or_default() += left.len();
            for entry in left {
                state.release(state.place_of(entry));
            }
        });
    }

    /// Returns the first slot whose rows are needed. From now on, no row is written before that
    /// slot.
    pub(super) fn low_slot(&self, current: NodeSlot) -> NodeSlot {
        let (node, slot) = (current.node, i64::MIN);
        self.with(|state| {
            let needed = state.slots.range(NodeSlot { node, slot }..current).next();
            let low = state.not_before_mark(needed.map_or(current, |(&first, _)| first));
            state.low_slot = Some(low);
            low
        })
    }

    /// Begins a new term without entries. Returns each message that was listed, with a slot in
    /// which it has a row.
    pub(super) fn end_term(&self) -> Vec<(MessageId, SlotHold)> {
        self.with(|state| {
            state.term.0 += 1;
            state.order.clear();
            let mut listed: Vec<(MessageId, SlotHold)> = Vec::new();
            for (id, entry) in std::mem::take(&mut state.entries) {
                let place = state.place_of(entry);
                if listed.last().is_none_or(|(last, _)| *last != id.message) {
                    listed.push((id.message, self.hold_in(state, place)));
                }
                state.release(place);
            }
            listed
        })
    }
}

/// The range of all entry IDs that a message can have.
fn parts_of(message: MessageId) -> RangeInclusive<EntryId> {
    let part = |part| EntryId { message, part };
    part(0)..=part(u32::MAX)
}

impl State {
    fn place_of(&self, entry: WaitingEntry) -> NodeSlot {
        let (node, slot) = (self.node, entry.slot);
        NodeSlot { node, slot }
    }

    fn not_before_mark(&self, place: NodeSlot) -> NodeSlot {
        let mark = self.low_slot.filter(|mark| mark.node == place.node);
        mark.map_or(place, |mark| mark.max(place))
    }

    fn put(&mut self, entry: &QueueEntry, slot: i64) {
        self.remove(entry.id);
        if entry.is_completed() {
            return;
        }
        let DueEntry { position, hint } = entry.due_entry();
        let due = position.at;
        let waiting = WaitingEntry { due, slot };
        *self.slots.entry(self.place_of(waiting)).or_default() += 1;
        self.entries.insert(entry.id, waiting);
        self.order.insert(position, hint);
    }

    fn remove(&mut self, id: EntryId) {
        if let Some(entry) = self.entries.remove(&id) {
            self.order.remove(&DuePosition { at: entry.due, id });
            self.release(self.place_of(entry));
        }
    }

    fn release(&mut self, place: NodeSlot) {
        if let Some(needed) = self.slots.get_mut(&place) {
            *needed = needed.saturating_sub(1);
            if *needed == 0 {
                self.slots.remove(&place);
            }
        }
    }
}

impl Drop for SlotHold {
    fn drop(&mut self) {
        self.waiting.with(|state| state.release(self.place));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::log::tests::message;

    fn minutes(minutes: u64) -> UnixTime {
        UnixTime::from_micros(minutes * 60_000_000)
    }

    fn slot(slot: i64) -> NodeSlot {
        let node = Uuid::from_u128(1);
        NodeSlot { node, slot }
    }

    fn log(parts: &[&str]) -> MessageLog {
        MessageLog::begin(MessageId::from_key([1; 16]), 0, Uuid::nil(), message(parts))
    }

    #[test]
    fn rows_lie_between_the_last_beat_and_four_hours_later() {
        let waiting = WaitingEntries::default();
        for (due, place) in [(0, 100), (100, 100), (101, 101), (340, 340), (9999, 350)] {
            assert_eq!(waiting.hold(minutes(due), slot(100)).place, slot(place));
        }
    }

    #[test]
    fn the_mark_stays_before_the_first_slot_that_is_needed() {
        let (waiting, log) = (WaitingEntries::default(), log(&["ann@x.example"]));
        let hold = waiting.hold(minutes(100), slot(100));
        assert_eq!(waiting.low_slot(slot(105)), slot(100), "a change runs");
        assert!(waiting.put_message(&log, hold.place, waiting.term()));
        drop(hold);
        assert_eq!(waiting.low_slot(slot(105)), slot(100));
        waiting.update(&log.entries[0], 110);
        assert_eq!(waiting.low_slot(slot(105)), slot(105));
        waiting.remove_message(log.id);
        assert_eq!(waiting.low_slot(slot(120)), slot(120));
        assert!(waiting.is_empty());
    }

    #[test]
    fn no_row_is_written_before_the_mark_of_its_node() {
        let waiting = WaitingEntries::default();
        assert_eq!(waiting.low_slot(slot(105)), slot(105));
        assert_eq!(waiting.hold(minutes(100), slot(104)).place, slot(105));
        let other = NodeSlot {
            node: Uuid::from_u128(2),
            slot: 104,
        };
        assert_eq!(waiting.hold(minutes(100), other).place, other);
    }

    #[test]
    fn a_new_term_lists_nothing_of_the_last_one_and_keeps_its_slots() {
        let waiting = WaitingEntries::default();
        let (log, term) = (log(&["ann@x.example", "ben@y.example"]), waiting.term());
        assert!(waiting.put_message(&log, slot(100), term));
        let listed = waiting.end_term();
        assert_eq!(listed.len(), 1);
        assert!(!waiting.put_message(&log, slot(100), term));
        waiting.update(&log.entries[0], 100);
        assert!(!waiting.contains(log.id));
        assert_eq!(waiting.low_slot(slot(105)), slot(100));
        drop(listed);
        assert!(waiting.is_empty());
    }
}
