//! An index in memory, with its journal on a simulated disk.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use cassmail_mail::Random;
use parking_lot::Mutex;

use super::{Index, IndexError, IndexRow, RowChange, RowIterator, RowVisitor, Snapshot, Space};
use crate::disk::{Completed, World, injected};

type Rows = BTreeMap<(Space, Vec<u8>), Vec<u8>>;

/// The batches of an index, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct SimulatedJournal(Vec<(Vec<RowChange>, BatchState)>);

/// Where a batch is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BatchState {
    /// In the page cache; the next sync writes it to the disk.
    Unsynced,
    /// Only in the page cache: its sync failed, and no later one writes it.
    Lost,
    OnDisk,
}

impl SimulatedJournal {
    fn sync(&mut self) {
        self.settle(BatchState::OnDisk);
    }

    fn fail_to_sync(&mut self) {
        self.settle(BatchState::Lost);
    }

    fn settle(&mut self, now: BatchState) {
        let all = self.0.iter_mut().map(|(_, state)| state);
        all.filter(|state| **state == BatchState::Unsynced)
            .for_each(|state| *state = now);
    }

    /// What opening does, see `journal::recover`: the last batch is written again and synced.
    fn renew(&mut self) {
        if let Some((_, state)) = self.0.last_mut() {
            *state = BatchState::Unsynced;
        }
        self.sync();
    }

    /// Keeps a random prefix that has all batches on disk.
    pub(crate) fn lose_power(&mut self, random: &mut Random) {
        let on_disk = |(_, state): &(_, BatchState)| *state == BatchState::OnDisk;
        let min_length = self.0.iter().rposition(on_disk).map_or(0, |last| last + 1);
        assert!(
            self.0.iter().take(min_length).all(on_disk),
            "the journal has a hole, so the index does not open"
        );
        let is_lost = |(_, state): &(_, BatchState)| *state == BatchState::Lost;
        let max_length = self.0.iter().position(is_lost).unwrap_or(self.0.len());
        self.0.truncate(random.between(min_length, max_length));
        self.0
            .iter_mut()
            .for_each(|(_, state)| *state = BatchState::OnDisk);
    }
}

/// The index of a simulated machine.
pub(crate) struct SimulatedIndex {
    world: World,
    rows: Mutex<Arc<Rows>>,
}

impl SimulatedIndex {
    /// Opens the index from the simulated journal.
    pub(crate) fn open(world: &World) -> Result<Self, IndexError> {
        let mut state = world.state();
        let failed = |error| IndexError::new("open", error);
        if state.begin_operation().map_err(failed)? == Completed::No {
            return Err(failed(injected()));
        }
        state.journal.renew();
        let mut rows = Rows::new();
        for (batch, _) in &state.journal.0 {
            change(&mut rows, batch);
        }
        drop(state);
        Ok(Self {
            world: world.clone(),
            rows: Mutex::new(Arc::new(rows)),
        })
    }
}

fn change(rows: &mut Rows, batch: &[RowChange]) {
    for (key, value) in batch {
        match value {
            Some(value) => rows.insert(key.clone(), value.clone()),
            None => rows.remove(key),
        };
    }
}

impl Index for SimulatedIndex {
    /// After an error, the batch may be applied or not.
    fn apply(&self, batch: Vec<RowChange>) -> Result<(), IndexError> {
        let mut state = self.world.state();
        let failed = |error| IndexError::new("write to", error);
        let whole = state.begin_operation().map_err(failed)?;
        let is_kept = whole == Completed::Yes || state.random().once_in(2);
        if is_kept {
            let mut rows = self.rows.lock();
            change(Arc::make_mut(&mut rows), &batch);
            state.journal.0.push((batch, BatchState::Unsynced));
        }
        match whole {
            Completed::Yes => Ok(()),
            Completed::No => Err(failed(injected())),
        }
    }

    fn sync(&self) -> Result<(), IndexError> {
        let mut state = self.world.state();
        let failed = |error| IndexError::new("sync", error);
        match state.begin_operation().map_err(failed)? {
            Completed::Yes => {
                state.journal.sync();
                Ok(())
            }
            // Power was lost: the state of the batches is decided later.
            Completed::No if state.is_down() => Err(failed(injected())),
            Completed::No => {
                state.journal.fail_to_sync();
                Err(failed(injected()))
            }
        }
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        let rows = self.rows.lock();
        Arc::new(SimulatedSnapshot {
            rows: Arc::clone(&rows),
        })
    }

    fn close(self: Box<Self>) {}
}

struct SimulatedSnapshot {
    rows: Arc<Rows>,
}

impl Snapshot for SimulatedSnapshot {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        Ok(self.rows.get(&(space, key.to_vec())).cloned())
    }

    fn scan(
        &self,
        space: Space,
        prefix: &[u8],
        after: Option<&[u8]>,
        visit: RowVisitor<'_>,
    ) -> Result<(), IndexError> {
        let from = match after {
            Some(after) => Bound::Excluded((space, after.to_vec())),
            None => Bound::Included((space, prefix.to_vec())),
        };
        for ((found, key), value) in self.rows.range((from, Bound::Unbounded)) {
            let is_within = *found == space && key.starts_with(prefix);
            if !is_within || visit(key, value).is_break() {
                break;
            }
        }
        Ok(())
    }
    fn walk(self: Arc<Self>) -> RowIterator {
        let rows: Vec<IndexRow> = self
            .rows
            .iter()
            .map(|(k, v)| (k.clone(), v.clone()))
            .collect();
        Box::new(rows.into_iter().map(Ok))
    }

    fn last(&self, space: Space) -> Result<Option<Vec<u8>>, IndexError> {
        let mut rows = self.rows.keys().rev();
        let last = rows.find(|(found, _)| *found == space);
        Ok(last.map(|(_, key)| key.clone()))
    }
}
