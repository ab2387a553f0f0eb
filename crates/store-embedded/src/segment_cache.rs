//! A cache of the segment files that were read last, kept open.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::disk::{Disk, SegmentFile, SegmentNumber};
use crate::segment::StoreId;

type Open = (SegmentNumber, Arc<dyn SegmentFile>);

/// Opens segments for readers.
pub(crate) struct SegmentCache {
    disk: Arc<dyn Disk>,
    pub(crate) store: StoreId,
    /// The most recently used file is the last.
    open: Mutex<Vec<Open>>,
    capacity: usize,
}

impl SegmentCache {
    /// Keeps at most `capacity` files open.
    pub(crate) fn new(disk: Arc<dyn Disk>, store: StoreId, capacity: usize) -> Self {
        Self {
            disk,
            store,
            open: Mutex::default(),
            capacity: capacity.max(1),
        }
    }

    /// Opens the file of a segment. The caller can go on reading after the segment is removed.
    pub(crate) fn file(&self, number: SegmentNumber) -> io::Result<Arc<dyn SegmentFile>> {
        if let Some(file) = self.used_again(number) {
            return Ok(file);
        }
        let file = self.disk.open(number)?;
        let mut open = self.open.lock();
        if open.len() >= self.capacity {
            open.remove(0);
        }
        open.push((number, Arc::clone(&file)));
        Ok(file)
    }

    fn used_again(&self, number: SegmentNumber) -> Option<Arc<dyn SegmentFile>> {
        let mut open = self.open.lock();
        let at = open.iter().rposition(|(other, _)| *other == number)?;
        if let Some(behind) = open.get_mut(at..) {
            behind.rotate_left(1);
        }
        open.last().map(|(_, file)| Arc::clone(file))
    }

    /// Drops the cached file, since the segment is about to be removed.
    pub(crate) fn forget(&self, number: SegmentNumber) {
        self.open.lock().retain(|(other, _)| *other != number);
    }
}
