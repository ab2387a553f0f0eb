//! A simulated disk that keeps only what was synced: all other data may be lost at a crash, in any
//! part and order. Deterministic from its seed.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use cassmail_mail::Random;
use parking_lot::{Mutex, MutexGuard};

use super::{Disk, SegmentFile, SegmentNumber};
use crate::index::SimulatedJournal;

/// The page size in bytes. Small, so that histories of small mail have torn pages too.
const PAGE_SIZE: usize = 128;

/// The state that the disk and the index of one simulated machine share.
#[derive(Debug, Clone)]
pub(crate) struct World(Arc<Mutex<State>>);

#[derive(Debug)]
pub(crate) struct State {
    random: Random,
    /// The number of operations so far that change data or make it durable.
    operations: u64,
    fault: Option<DiskFault>,
    /// Every operation fails until the machine or the process starts again.
    is_down: bool,
    /// Bytes that all files together may take; none is no limit.
    pub(crate) capacity: Option<u64>,
    pub(crate) files: BTreeMap<SegmentNumber, SimulatedContents>,
    /// Files whose removal is not durable yet.
    removed: BTreeMap<SegmentNumber, SimulatedContents>,
    pub(crate) journal: SimulatedJournal,
}

/// An injected fault and the operation at which it happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DiskFault {
    /// This operation returns an error; later ones work again.
    Fail(u64),
    /// This operation is done in part, and all later ones fail.
    Stop(u64),
}

#[derive(Debug, Clone, Default)]
pub(crate) struct SimulatedContents {
    pub(crate) now: Vec<u8>,
    durable: Vec<u8>,
    /// Writes since the last sync. A write that a failed sync lost is no longer here, but still in
    /// `now`.
    unsynced: Vec<(usize, Vec<u8>)>,
    name_is_durable: bool,
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State {
            random: Random::new(seed),
            operations: 0,
            fault: None,
            is_down: false,
            capacity: None,
            files: BTreeMap::new(),
            removed: BTreeMap::new(),
            journal: SimulatedJournal::default(),
        })))
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    pub(crate) fn operations(&self) -> u64 {
        self.state().operations
    }

    pub(crate) fn set_fault(&self, fault: Option<DiskFault>) {
        self.state().fault = fault;
    }

    /// Simulates a loss of power and the restart of the machine.
    pub(crate) fn lose_power(&self) {
        let state = &mut *self.state();
        state.is_down = false;
        state.fault = None;
        for (number, file) in std::mem::take(&mut state.removed) {
            if state.random.once_in(2) {
                state.files.entry(number).or_insert(file);
            }
        }
        let random = &mut state.random;
        state
            .files
            .retain(|_, file| file.name_is_durable || random.once_in(2));
        for file in state.files.values_mut() {
            file.lose_power(random);
        }
        state.journal.lose_power(random);
    }

    /// Simulates a process that was killed and starts again: the page cache is kept.
    pub(crate) fn start_process_again(&self) {
        let mut state = self.state();
        state.is_down = false;
        state.fault = None;
    }

    /// Flips one bit, as a bad disk would.
    pub(crate) fn flip(&self, number: SegmentNumber, at: u64, bit: u32) {
        let mut state = self.state();
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        let byte = state.files.get_mut(&number).and_then(|f| f.now.get_mut(at));
        if let Some(byte) = byte {
            *byte ^= 1_u8.rotate_left(bit);
        }
    }
}

impl State {
    /// Counts an operation. `Ok(Completed::Yes)`: do it; `Ok(Completed::No)`: do a part of it, then
    /// return an error.
    pub(crate) fn begin_operation(&mut self) -> io::Result<Completed> {
        if self.is_down {
            return Err(io::Error::other("the machine is down"));
        }
        self.operations = self.operations.wrapping_add(1);
        match self.fault {
            Some(DiskFault::Stop(at)) if at == self.operations => {
                self.is_down = true;
                Ok(Completed::No)
            }
            Some(DiskFault::Fail(at)) if at == self.operations => Ok(Completed::No),
            _ => Ok(Completed::Yes),
        }
    }

    pub(crate) fn is_down(&self) -> bool {
        self.is_down
    }

    pub(crate) fn random(&mut self) -> &mut Random {
        &mut self.random
    }

    /// Bytes that all files take.
    pub(crate) fn used(&self) -> u64 {
        let files = self.files.values();
        files
            .map(|file| u64::try_from(file.now.len()).unwrap_or_default())
            .sum()
    }

    fn free(&self) -> u64 {
        self.capacity
            .map_or(u64::MAX, |capacity| capacity.saturating_sub(self.used()))
    }
}

/// Whether an operation is done completely.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Completed {
    Yes,
    No,
}

pub(crate) fn injected() -> io::Error {
    io::Error::other("injected")
}

impl SimulatedContents {
    fn write(&mut self, bytes: &[u8], offset: usize) {
        put(&mut self.now, bytes, offset);
        self.unsynced.push((offset, bytes.to_vec()));
    }

    fn sync(&mut self) {
        for (offset, bytes) in self.unsynced.drain(..) {
            put(&mut self.durable, &bytes, offset);
        }
        self.durable.resize(self.now.len(), 0);
    }

    /// Keeps random pages of the data that was not synced, and of one of them only a part.
    fn lose_power(&mut self, random: &mut Random) {
        self.durable.resize(self.now.len(), 0);
        for (offset, bytes) in self.unsynced.drain(..) {
            let tear = random.between(0, bytes.len());
            let odds = random.between(1, 4);
            for (number, page) in bytes.chunks(PAGE_SIZE).enumerate() {
                let at = number.wrapping_mul(PAGE_SIZE);
                if !random.once_in(odds) {
                    continue;
                }
                let is_torn = (at..at.wrapping_add(page.len())).contains(&tear);
                let length = if is_torn {
                    tear.wrapping_sub(at)
                } else {
                    page.len()
                };
                let kept = page.get(..length).unwrap_or(page);
                put(&mut self.durable, kept, offset.wrapping_add(at));
            }
        }
        self.now.clone_from(&self.durable);
        self.name_is_durable = true;
    }
}

fn put(contents: &mut Vec<u8>, bytes: &[u8], offset: usize) {
    let end = offset.saturating_add(bytes.len());
    if contents.len() < end {
        contents.resize(end, 0);
    }
    if let Some(place) = contents.get_mut(offset..end) {
        place.copy_from_slice(bytes);
    }
}

/// The simulated folder of segment files.
#[derive(Debug, Clone)]
pub(crate) struct SimulatedDisk {
    world: World,
}

impl SimulatedDisk {
    pub(crate) fn new(world: &World) -> Self {
        let world = world.clone();
        Self { world }
    }

    fn file(&self, number: SegmentNumber) -> Arc<dyn SegmentFile> {
        let world = self.world.clone();
        Arc::new(SimulatedFile { world, number })
    }
}

impl Disk for SimulatedDisk {
    fn create(&self, number: SegmentNumber, size: u64) -> io::Result<Arc<dyn SegmentFile>> {
        let mut state = self.world.state();
        let whole = state.begin_operation()?;
        if state.free() < size {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let room = usize::try_from(size).map_err(io::Error::other)?;
        if whole == Completed::Yes || state.random.once_in(2) {
            let file = SimulatedContents {
                now: vec![0; room],
                ..SimulatedContents::default()
            };
            state.files.insert(number, file);
        }
        match whole {
            Completed::Yes => Ok(self.file(number)),
            Completed::No => Err(injected()),
        }
    }

    fn open(&self, number: SegmentNumber) -> io::Result<Arc<dyn SegmentFile>> {
        if self.world.state().files.contains_key(&number) {
            Ok(self.file(number))
        } else {
            Err(io::ErrorKind::NotFound.into())
        }
    }

    fn list(&self) -> io::Result<Vec<(SegmentNumber, u64)>> {
        let state = self.world.state();
        let length = |file: &SimulatedContents| u64::try_from(file.now.len()).unwrap_or_default();
        Ok(state.files.iter().map(|(&n, f)| (n, length(f))).collect())
    }

    fn remove(&self, number: SegmentNumber) -> io::Result<()> {
        let mut state = self.world.state();
        if state.begin_operation()? == Completed::No && state.random.once_in(2) {
            return Err(injected());
        }
        let file = state.files.remove(&number);
        let file = file.ok_or(io::ErrorKind::NotFound)?;
        state.removed.insert(number, file);
        Ok(())
    }

    fn sync_folder(&self) -> io::Result<()> {
        let mut state = self.world.state();
        if state.begin_operation()? == Completed::No {
            return Err(injected());
        }
        state.removed.clear();
        for file in state.files.values_mut() {
            file.name_is_durable = true;
        }
        Ok(())
    }

    fn free_space(&self) -> io::Result<u64> {
        Ok(self.world.state().free())
    }

    fn folder(&self) -> Option<&Path> {
        None
    }

    fn link(&self, _from: &dyn Disk, _number: SegmentNumber) -> io::Result<bool> {
        Ok(false)
    }
}

struct SimulatedFile {
    world: World,
    number: SegmentNumber,
}

impl SimulatedFile {
    /// Changes the contents, also after the file was removed.
    fn with<T>(
        &self,
        state: &mut State,
        step: impl FnOnce(&mut SimulatedContents) -> T,
    ) -> io::Result<T> {
        let file = match state.files.get_mut(&self.number) {
            Some(file) => Some(file),
            None => state.removed.get_mut(&self.number),
        };
        file.map(step).ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

impl SegmentFile for SimulatedFile {
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.world.state();
        let whole = state.begin_operation()?;
        let offset = usize::try_from(offset).map_err(io::Error::other)?;
        let length = match whole {
            Completed::Yes => bytes.len(),
            Completed::No => state.random.between(0, bytes.len()),
        };
        let done = bytes.get(..length).unwrap_or(bytes);
        self.with(&mut state, |file| file.write(done, offset))?;
        match whole {
            Completed::Yes => Ok(()),
            Completed::No => Err(injected()),
        }
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<()> {
        let state = &mut *self.world.state();
        let offset = usize::try_from(offset).map_err(io::Error::other)?;
        self.with(state, |file| {
            let end = offset.saturating_add(into.len());
            let found = file.now.get(offset..end);
            let found = found.ok_or(io::ErrorKind::UnexpectedEof)?;
            into.copy_from_slice(found);
            Ok(())
        })?
    }

    /// After a failed sync, the page cache shows data that is not on the disk, and a later
    /// successful sync does not change that.
    fn sync(&self) -> io::Result<()> {
        let mut state = self.world.state();
        let whole = state.begin_operation()?;
        let is_down = state.is_down;
        self.with(&mut state, |file| match whole {
            Completed::Yes => {
                file.sync();
                Ok(())
            }
            Completed::No if is_down => Err(injected()),
            Completed::No => {
                file.unsynced.clear();
                Err(injected())
            }
        })?
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        let mut state = self.world.state();
        let whole = state.begin_operation()?;
        let length = usize::try_from(length).map_err(io::Error::other)?;
        if whole == Completed::Yes {
            self.with(&mut state, |file| file.now.truncate(length))?;
            return Ok(());
        }
        Err(injected())
    }
}
