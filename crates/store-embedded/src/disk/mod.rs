//! The operations on segment files, as a trait, so that tests can simulate a disk.

mod ballast;
mod real;
#[cfg(test)]
mod simulated;

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

pub(crate) use ballast::Ballast;
pub use real::create_private_folder;
pub(crate) use real::{FolderDisk, open_file, sync_folder};
#[cfg(test)]
pub(crate) use simulated::{Completed, DiskFault, SimulatedDisk, World, injected};

/// The number of a segment; its file is named after it. Each head has a higher one than the last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(crate) struct SegmentNumber(pub(crate) u64);

impl SegmentNumber {
    pub(crate) fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// Reads the name of a file, as [`fmt::Display`] writes it.
    pub(crate) fn of_file(name: &str) -> Option<Self> {
        let number = Self(name.strip_suffix(".seg")?.parse().ok()?);
        (number.to_string() == name).then_some(number)
    }
}

impl fmt::Display for SegmentNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:010}.seg", self.0)
    }
}

/// A folder of segment files.
pub(crate) trait Disk: Send + Sync {
    /// Creates a file with room for `size` bytes. `StorageFull` if the disk has no room; then no
    /// file is left. Durable only after [`Disk::sync_folder`].
    fn create(&self, number: SegmentNumber, size: u64) -> io::Result<Arc<dyn SegmentFile>>;

    /// Opens a file for reading and for truncating.
    fn open(&self, number: SegmentNumber) -> io::Result<Arc<dyn SegmentFile>>;

    /// All files with their lengths, in any order.
    fn list(&self) -> io::Result<Vec<(SegmentNumber, u64)>>;

    /// Removes a file; readers that have it open can go on.
    fn remove(&self, number: SegmentNumber) -> io::Result<()>;

    /// Makes the names of the files durable.
    fn sync_folder(&self) -> io::Result<()>;

    /// Free space in bytes.
    fn free_space(&self) -> io::Result<u64>;

    /// The folder, if the disk is a real one.
    fn folder(&self) -> Option<&Path>;

    /// Creates a hard link to a file of `from`, if both disks support it; false if not.
    fn link(&self, from: &dyn Disk, number: SegmentNumber) -> io::Result<bool>;

    /// Whether a file has another hard link, so that its removal frees no space.
    fn is_linked(&self, _number: SegmentNumber) -> bool {
        false
    }
}

/// One segment file. Offsets are from its beginning.
pub(crate) trait SegmentFile: Send + Sync {
    /// Writes all of `bytes`.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Writes all parts, one after the other.
    fn write_parts_at(&self, parts: &[Bytes], offset: u64) -> io::Result<()> {
        self.write_at(&parts.concat(), offset)
    }

    /// Reads until `into` is full; `UnexpectedEof` if the file ends before.
    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<()>;

    /// As [`SegmentFile::read_at`], but only if it need not wait for the disk; false if it would,
    /// or if the file cannot be read.
    fn read_cached_at(&self, into: &mut [u8], offset: u64) -> bool {
        self.read_at(into, offset).is_ok()
    }

    /// Makes the written data and the length of the file durable.
    fn sync(&self) -> io::Result<()>;

    /// Truncates the file to `length`.
    fn truncate(&self, length: u64) -> io::Result<()>;
}
