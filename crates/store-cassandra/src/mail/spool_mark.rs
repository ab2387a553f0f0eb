//! Knows which spool records of this process are not done, and writes the mark before them.
//!
//! Each record lies in a slot: the minute of its node's last written beat. No record before the
//! node's mark is left undone, so what a dead node has left lies between its mark and its last
//! beat.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::MessageId;
use cassmail_store::StoreResult;
use parking_lot::Mutex;

use crate::cassandra::Core;
use crate::cluster::heartbeats::Heartbeat;
use crate::cluster::membership::{NodeSlot, slot_of};
use crate::cluster::session::{CHANGE_TIMEOUT, Deadline};
use crate::error::Verb;
use crate::rows::{Micros, row};
use crate::statements::Cql;

const MARK: Verb = "move the mark of the spool";

/// How long a mark is kept, in seconds: as long as the beats of its node.
const MARK_TTL: i32 = 30 * 24 * 60 * 60;

/// Where a record is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SpoolKey {
    pub(crate) place: NodeSlot,
    pub(crate) id: MessageId,
}

/// The records of this process that are not known to be done, also from before it became a new
/// node.
#[derive(Default)]
pub(crate) struct OpenRecords(Mutex<State>);

#[derive(Default)]
struct State {
    undone: BTreeMap<SpoolKey, RecordState>,
    /// The mark as it was written last.
    mark: Option<NodeSlot>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RecordState {
    /// A task is working on it.
    UnderWay,
    /// To be swept.
    Failed,
    /// To be swept; the last sweep has not found it undone.
    Missed,
}

impl OpenRecords {
    pub(super) fn done(&self, record: SpoolKey) {
        self.with(|state| state.undone.remove(&record));
    }

    pub(super) fn fail(&self, record: SpoolKey) {
        self.with(|state| state.undone.insert(record, RecordState::Failed));
    }

    /// Notes that a sweep has not found the record undone. Only the second sweep in a row is
    /// believed: for a few seconds after a change of the replication, a read can miss a row.
    pub(super) fn miss(&self, record: SpoolKey) {
        self.with(|state| {
            if state.undone.remove(&record) == Some(RecordState::Failed) {
                state.undone.insert(record, RecordState::Missed);
            }
        });
    }

    /// The records that have to be swept, by their slots.
    pub(super) fn failed(&self) -> BTreeMap<NodeSlot, BTreeSet<MessageId>> {
        self.with(|state| {
            let mut failed = BTreeMap::<_, BTreeSet<_>>::new();
            for (record, undone) in &state.undone {
                if *undone != RecordState::UnderWay {
                    failed.entry(record.place).or_default().insert(record.id);
                }
            }
            failed
        })
    }

    fn with<T>(&self, step: impl FnOnce(&mut State) -> T) -> T {
        step(&mut self.0.lock())
    }
}

impl State {
    /// The first slot of a node that may have records that are not done.
    fn low_slot(&self, current: NodeSlot) -> NodeSlot {
        let mut places = self.undone.keys().map(|record| record.place);
        let first = places.find(|place| place.node == current.node);
        first.unwrap_or(current)
    }
}

impl Core {
    /// The slot for a record, which counts as under way from now on. The first record waits until
    /// beat and mark are written, so that other nodes can find it.
    pub(super) async fn take_slot(
        &self,
        id: MessageId,
        deadline: Deadline,
    ) -> StoreResult<SpoolKey> {
        if !self.has_spool_mark() {
            self.beat(deadline).await?;
            self.move_spool_mark().await?;
        }
        // Under the lock, so that the mark cannot pass the slot first.
        self.open_records.with(|state| {
            let place = self.heartbeat_slot()?;
            let record = SpoolKey { place, id };
            state.undone.insert(record, RecordState::UnderWay);
            Ok(record)
        })
    }

    fn has_spool_mark(&self) -> bool {
        let mark = self.open_records.with(|state| state.mark);
        mark.is_some_and(|mark| mark.node == self.membership.node())
    }

    /// Only the node itself moves its mark, and never past a record that is not done.
    pub(super) async fn move_spool_mark(&self) -> StoreResult<()> {
        let moved = self.open_records.with(|state| {
            let low = state.low_slot(self.membership.current_slot()?);
            (Some(low) != state.mark).then_some(low)
        });
        match moved {
            Some(low) => self.put_spool_mark(low).await,
            None => Ok(()),
        }
    }

    async fn put_spool_mark(&self, mark: NodeSlot) -> StoreResult<()> {
        // A mark only grows, so it is its own time.
        let at = Micros(mark.slot.saturating_mul(60_000_000));
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        let change = vec![(Cql::PutMark, row![mark.node, mark.slot, at, MARK_TTL])];
        self.session.change(MARK, deadline, change).await?;
        self.open_records.with(|state| state.mark = Some(mark));
        Ok(())
    }

    /// At an orderly shutdown: tells the others that no record is left, if that is so.
    pub(crate) async fn close_spool(&self, last: &Heartbeat) -> bool {
        let end = NodeSlot {
            node: last.node,
            slot: slot_of(last.beat).saturating_add(1),
        };
        self.open_records.with(|state| state.undone.is_empty())
            && (!self.has_spool_mark() || self.put_spool_mark(end).await.is_ok())
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn the_mark_stays_before_the_first_unfinished_record() {
        let place = |node, slot| NodeSlot {
            node: Uuid::from_u128(node),
            slot,
        };
        let mut state = State::default();
        assert_eq!(state.low_slot(place(1, 10)), place(1, 10));
        for slot in [9, 7] {
            let record = SpoolKey {
                place: place(1, slot),
                id: MessageId::from_key([1; 16]),
            };
            state.undone.insert(record, RecordState::UnderWay);
        }
        assert_eq!(state.low_slot(place(1, 10)), place(1, 7));
        assert_eq!(state.low_slot(place(2, 10)), place(2, 10), "a new node");
    }

    #[test]
    fn a_record_is_forgotten_only_after_two_misses_in_a_row() {
        let records = OpenRecords::default();
        let record = SpoolKey {
            place: NodeSlot {
                node: Uuid::nil(),
                slot: 1,
            },
            id: MessageId::from_key([1; 16]),
        };

        for _ in 0..2 {
            records.fail(record);
            records.miss(record);
            assert_eq!(records.failed().len(), 1);
        }

        records.miss(record);
        assert!(records.failed().is_empty());
    }
}
