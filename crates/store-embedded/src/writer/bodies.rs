//! Manages the segment files for the writer: the head that grows, and the sealed ones.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::fatal_error::{FatalError, StepError, is_lack_of_room};
use crate::decode::octets;
use crate::disk::{Disk, SegmentFile, SegmentNumber};
use crate::segment::{Extent, PREAMBLE_SIZE, Position, Record, StoreId, preamble};

/// Bytes of zeros that are written ahead at once. A mail that arrives meanwhile waits for them.
const MAX_ZEROS_SIZE: u64 = 1024 * 1024;

/// Maximum size in bytes of a group after which zeros are written. For larger groups, writing each
/// byte twice costs more than their syncs save.
const MAX_SMALL_GROUP_SIZE: u64 = 64 * 1024;

/// Numbers that are set aside for side segments at once.
const SIDE_NUMBERS: u64 = 1000;

/// The zeros of one write. Larger writes create large pages in the page cache, which each later
/// sync of a small mail has to go through.
static ZEROS: [u8; 16 * 1024] = [0; 16 * 1024];

/// All segments of a store. Only the writer uses it.
pub(crate) struct Bodies {
    disk: Arc<dyn Disk>,
    store: StoreId,
    segment_size: u64,
    /// Created with the first record: an opening that writes nothing leaves no file.
    head: Option<HeadSegment>,
    /// With their lengths.
    sealed: BTreeMap<SegmentNumber, u64>,
    /// Side segments that are not sealed yet.
    unfinished: BTreeSet<SegmentNumber>,
    next: SegmentNumber,
    /// Unused numbers for side segments, all below that of the head.
    side_numbers: Range<u64>,
    /// Every byte before it is on disk.
    synced: Position,
    /// Segments with records that await their rows, as long as the pin has a second owner: chunks
    /// of messages that are being received, and copies of the cleaner.
    pins: BTreeMap<SegmentNumber, SegmentPin>,
}

/// Keeps a segment from being cleaned or removed.
pub(crate) type SegmentPin = Arc<()>;

/// A segment that another thread fills. It is removed if it is dropped before it was sealed.
pub(crate) struct SideSegment {
    pub(crate) number: SegmentNumber,
    pub(crate) file: Arc<dyn SegmentFile>,
    _pin: SegmentPin,
}

/// The segment that is being written.
struct HeadSegment {
    number: SegmentNumber,
    file: Arc<dyn SegmentFile>,
    /// The offset up to which zeros were written ahead.
    zeroed: u64,
    /// The size up to which the file may grow.
    size: u64,
    /// Bytes that are written to the file, though perhaps not to the disk.
    written: u64,
    /// The parts of records that have their place, but are not written yet.
    waiting: Vec<Bytes>,
    /// Bytes in all waiting parts.
    waiting_size: u64,
}

impl HeadSegment {
    fn end(&self) -> Position {
        Position {
            segment: self.number,
            offset: self.written.saturating_add(self.waiting_size),
        }
    }

    fn write_out(&mut self) -> io::Result<()> {
        if !self.waiting.is_empty() {
            self.file.write_parts_at(&self.waiting, self.written)?;
            self.written = self.end().offset;
            self.waiting.clear();
            self.waiting_size = 0;
        }
        Ok(())
    }
}

impl Bodies {
    /// Takes over the segments that were found; `proven` lies after all of them that are in use.
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        store: StoreId,
        segment_size: u64,
        sealed: BTreeMap<SegmentNumber, u64>,
        proven: Position,
    ) -> Self {
        let last = sealed.keys().next_back().copied().unwrap_or_default();
        Self {
            disk,
            store,
            segment_size,
            head: None,
            sealed,
            unfinished: BTreeSet::new(),
            next: last.max(proven.segment).next(),
            side_numbers: 0..0,
            synced: proven,
            pins: BTreeMap::new(),
        }
    }

    /// Sets the size of new segments.
    pub(crate) fn set_segment_size(&mut self, octets: u64) {
        self.segment_size = octets;
    }

    pub(crate) fn store(&self) -> StoreId {
        self.store
    }

    /// Gives a record its place, after all others. It is in the file after [`Bodies::write_out`],
    /// on disk after a sync.
    pub(crate) fn append(&mut self, record: &Record) -> Result<Extent, StepError> {
        let length = record.length();
        let has_room = |head: &HeadSegment| head.end().offset.saturating_add(length) <= head.size;
        if !self.head.as_ref().is_some_and(has_room) {
            self.change_segment(length)?;
        }

        let store = self.store;
        let Some(head) = &mut self.head else {
            return Err(StepError::FULL);
        };
        let place = head.end();
        head.waiting.extend(record.parts(store, place));
        head.waiting_size += length;
        Ok(Extent {
            segment: place.segment,
            offset: place.offset,
            length,
        })
    }

    /// Creates a segment of `size` bytes. The name is durable before any row can point there.
    fn create_file(
        &self,
        number: SegmentNumber,
        size: u64,
    ) -> Result<Arc<dyn SegmentFile>, StepError> {
        let file = match self.disk.create(number, size) {
            Ok(file) => file,
            Err(error) if is_lack_of_room(&error) => return Err(StepError::FULL),
            Err(error) => return Err(FatalError::of("create a segment")(error).into()),
        };
        self.disk
            .sync_folder()
            .map_err(FatalError::of("sync the folder of segments"))?;
        Ok(file)
    }

    /// Creates a side segment. Its number is below that of the head, so it may count as synced once
    /// it is. That takes a new head only now and then: a message that is arriving would otherwise
    /// be spread over many files.
    pub(crate) fn begin_side_segment(&mut self, size: u64) -> Result<SideSegment, StepError> {
        let reserved = self.side_numbers.next();
        let number = reserved.map_or(self.next, SegmentNumber);
        let file = self.create_file(number, size)?;
        if reserved.is_none() {
            self.next = SegmentNumber(number.0.saturating_add(SIDE_NUMBERS));
            self.side_numbers = number.next().0..self.next.0;
            self.seal()?;
        }

        self.unfinished.insert(number);
        Ok(SideSegment {
            number,
            file,
            _pin: self.pin(number),
        })
    }

    /// Notes that a side segment is truncated at `end`, and synced.
    pub(super) fn seal_side_segment(&mut self, end: Position) {
        self.unfinished.remove(&end.segment);
        self.sealed.insert(end.segment, end.offset);
        self.has_synced(end);
    }

    /// The side segments that will never be sealed. The caller removes them.
    pub(super) fn take_abandoned(&mut self) -> BTreeSet<SegmentNumber> {
        let (pinned, abandoned) = std::mem::take(&mut self.unfinished)
            .into_iter()
            .partition(|&number| self.is_pinned(number));
        self.unfinished = pinned;
        abandoned
    }

    /// Whether a side segment is being written, or was abandoned and is not removed yet.
    pub(crate) fn has_unfinished(&self) -> bool {
        !self.unfinished.is_empty()
    }

    /// Begins a head with room for `min_size` bytes.
    fn change_segment(&mut self, min_size: u64) -> Result<(), StepError> {
        let size = self
            .segment_size
            .max(min_size.saturating_add(octets(PREAMBLE_SIZE)));

        // In this order a full disk changes nothing.
        let number = self.next;
        let file = self.create_file(number, size)?;
        self.next = number.next();
        self.seal()?;

        let start = Position {
            segment: number,
            offset: 0,
        };
        self.head = Some(HeadSegment {
            number,
            file,
            zeroed: 0,
            size,
            written: 0,
            waiting: vec![preamble(self.store, start).into()],
            waiting_size: octets(PREAMBLE_SIZE),
        });
        Ok(())
    }

    /// Ends the head: syncs it, and frees the space that it did not need.
    pub(crate) fn seal(&mut self) -> Result<(), FatalError> {
        let Some(mut head) = self.head.take() else {
            return Ok(());
        };
        head.write_out()
            .map_err(FatalError::of("write to a segment"))?;
        let end = head.end();
        head.file
            .truncate(end.offset)
            .map_err(FatalError::of("truncate a segment"))?;
        head.file.sync().map_err(FatalError::of("sync a segment"))?;
        self.synced = self.synced.max(end);
        self.sealed.insert(end.segment, end.offset);
        Ok(())
    }

    /// Writes all records that have a place.
    pub(crate) fn write_out(&mut self) -> Result<(), FatalError> {
        match &mut self.head {
            Some(head) => head
                .write_out()
                .map_err(FatalError::of("write to a segment")),
            None => Ok(()),
        }
    }

    /// Writes and syncs zeros after the last record, if the group that began at `before` was small
    /// and few zeros are left.
    ///
    /// A preallocated block is marked as unwritten, so the first sync of its data also has to
    /// commit the journal of the file system. With zeros, that happens once for many groups. The
    /// blocks read as zeros before, too, so nothing changes for readers, recovery or salvage.
    pub(crate) fn write_zeros_ahead(&mut self, before: Position) -> Result<(), FatalError> {
        let Some(head) = self
            .head
            .as_mut()
            .filter(|head| head.number == before.segment)
        else {
            return Ok(());
        };

        let end = head.end().offset;
        let step = MAX_ZEROS_SIZE.min(head.size / 4);
        let was_small = (1..=MAX_SMALL_GROUP_SIZE).contains(&end.saturating_sub(before.offset));
        let from = head.zeroed.max(end);
        if !was_small || from >= head.size || from - end > step / 4 {
            return Ok(());
        }

        head.zeroed = head.size.min(from + step);
        // A failed sync is fatal here, too: it may be that of chunks, and is reported only once.
        write_zeros(&*head.file, from..head.zeroed).map_err(FatalError::of("prepare a segment"))
    }

    /// The position after the last record.
    pub(crate) fn end(&self) -> Position {
        self.head.as_ref().map_or(self.synced, HeadSegment::end)
    }

    /// Every byte before it is on disk.
    pub(crate) fn synced(&self) -> Position {
        self.synced
    }

    /// The file whose sync makes all written records durable; none if they already are.
    pub(crate) fn unsynced(&self) -> Option<Arc<dyn SegmentFile>> {
        let head = self.head.as_ref()?;
        (head.end() > self.synced).then(|| Arc::clone(&head.file))
    }

    /// Notes that a sync of everything up to `end` has finished.
    pub(crate) fn has_synced(&mut self, end: Position) {
        self.synced = self.synced.max(end);
    }

    /// Keeps the segment from being cleaned as long as the result lives.
    pub(crate) fn pin(&mut self, number: SegmentNumber) -> SegmentPin {
        Arc::clone(self.pins.entry(number).or_default())
    }

    /// Whether a record in the segment awaits its row.
    pub(crate) fn is_pinned(&mut self, number: SegmentNumber) -> bool {
        self.pins.retain(|_, pin| Arc::strong_count(pin) > 1);
        self.pins.contains_key(&number)
    }

    /// Segments that never change, with their lengths, the oldest first.
    pub(crate) fn sealed(&self) -> &BTreeMap<SegmentNumber, u64> {
        &self.sealed
    }

    /// The head's number and length.
    pub(crate) fn head(&self) -> Option<(SegmentNumber, u64)> {
        let head = self.head.as_ref()?;
        Some((head.number, head.end().offset))
    }

    /// Notes the new length of a sealed segment that was truncated.
    pub(crate) fn was_cut_off(&mut self, end: Position) {
        self.sealed.insert(end.segment, end.offset);
    }

    pub(crate) fn open(&self, number: SegmentNumber) -> io::Result<Arc<dyn SegmentFile>> {
        self.disk.open(number)
    }

    /// Removes sealed segments. If their names reappear after a crash, the next opening removes
    /// them again: no row points there.
    pub(crate) fn remove(&mut self, numbers: &[SegmentNumber]) -> io::Result<()> {
        for number in numbers {
            match self.disk.remove(*number) {
                // The file was already removed.
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
            self.sealed.remove(number);
        }
        self.disk.sync_folder()
    }
}

/// Writes zeros to a range of a file, and syncs it.
fn write_zeros(file: &dyn SegmentFile, range: Range<u64>) -> io::Result<()> {
    for offset in range.clone().step_by(ZEROS.len()) {
        let rest = usize::try_from(range.end - offset).unwrap_or(usize::MAX);
        file.write_at(&ZEROS[..rest.min(ZEROS.len())], offset)?;
    }
    file.sync()
}
