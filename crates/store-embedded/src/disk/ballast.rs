//! Reserves disk space in a file that is deleted when the disk is full.
//!
//! Logs, or a backup that ends in an error, may fill a file system to the last byte. Then the index
//! could not even write that a message was removed, and only removals free space again.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use super::Disk;
use super::real::preallocate;
use crate::Options;

/// A file as large as two segments: one for the cleaner, which needs the whole next segment, and
/// one for what the index writes meanwhile.
#[derive(Debug)]
pub(crate) struct Ballast {
    file: PathBuf,
    size: u64,
    /// Free bytes that are needed to create the file, so that the file itself does not fill the
    /// disk.
    plenty: u64,
}

impl Ballast {
    pub(crate) fn new(folder: &Path, options: &Options) -> Self {
        let size = options.segment_size.saturating_mul(2);
        Self {
            file: folder.join("ballast"),
            size,
            plenty: options.low_water.saturating_add(size.saturating_mul(2)),
        }
    }

    /// Deletes the file if less space than its size is free when the store opens: a merge of tables
    /// may have failed for this reason.
    pub(crate) fn release_if_short(&self, disk: &dyn Disk) {
        self.release_below(self.size, disk);
    }

    /// Deletes the file when the disk is almost full. Earlier, the program that fills the disk
    /// would take this space, too; by now it has failed with an error.
    pub(crate) fn release_if_full(&self, disk: &dyn Disk) {
        self.release_below(self.size / 64, disk);
    }

    fn release_below(&self, min_free: u64, disk: &dyn Disk) {
        if is_below(disk, min_free) && fs::remove_file(&self.file).is_ok() {
            tracing::warn!(
                event = crate::MAINTAINED,
                octets = self.size,
                "disk almost full, reserved space released"
            );
        }
    }

    /// Creates the file if enough space is free.
    pub(crate) fn reserve_if_plenty(&self, disk: &dyn Disk) {
        if self.file.exists() || is_below(disk, self.plenty) {
            return;
        }
        if let Err(error) = self.create() {
            // The space that was allocated is kept.
            tracing::warn!(
                event = crate::MAINTAINED,
                %error,
                "could not reserve disk space for emergencies"
            );
        }
    }

    fn create(&self) -> io::Result<()> {
        let mut options = OpenOptions::new();
        let file = options
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&self.file)?;
        preallocate(&file, self.size)
    }
}

/// False if the disk cannot tell its free space.
fn is_below(disk: &dyn Disk, octets: u64) -> bool {
    disk.free_space().is_ok_and(|free| free < octets)
}
