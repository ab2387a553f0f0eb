//! Copies the store while it is in use. A copy is restored by opening it.
//!
//! The writer says what is safe on disk at one moment. The rows of the index are written to a new
//! index. Sealed segments never change, so they are linked where that is possible; of the head, the
//! safe part is copied. The file that makes the folder a store is written last, so an interrupted
//! copy is not a store.
//!
//! Queue entries are held in the copy, since they may have been sent when it is restored. Its
//! epoch of UIDs has ended, since the store goes on to give UIDs that the copy does not know.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::background::in_background;
use crate::decode::octets;
use crate::disk::{Disk, FolderDisk, SegmentNumber};
use crate::folder::Folder;
use crate::folders::with_ended_epoch;
use crate::index::{FjallIndex, Index as _, IndexRow, RowIterator, Space};
use crate::queue::as_in_a_backup;
use crate::rows::{meta, meta_key};
use crate::segment::Position;
use crate::shared::Shared;
use crate::writer::Checkpoint;
use crate::{Embedded, OpenError};

/// What was copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BackupReport {
    /// Number of messages.
    pub messages: u64,
    /// Number of segment files.
    pub segments: u64,
    /// Total size of these files in bytes, including files that were linked.
    pub octets: u64,
}

/// Bytes that are copied at once.
const COPY_BUFFER_SIZE: usize = 1024 * 1024;

impl Embedded {
    /// Copies everything that was acknowledged before the call to a new folder, durably.
    ///
    /// Deliveries and removals go on; no segment is removed from disk meanwhile. If the future is
    /// dropped, the copy finishes in the background.
    ///
    /// # Errors
    /// [`OpenError::NotNew`] if `folder` is a file or is not empty; other errors if the copy could
    /// not be finished, and then it is not a store. [`OpenError::Stopping`] if the store closes
    /// meanwhile.
    pub async fn backup(&self, folder: PathBuf) -> Result<BackupReport, OpenError> {
        const COPYING: &str = "copy the store";
        let checkpoint = self.shared.checkpoint(COPYING).await;
        let checkpoint = checkpoint.map_err(OpenError::other(COPYING))?;
        let shared = Arc::clone(&self.shared);
        let target = folder.clone();
        let copying = move || copy(&shared, checkpoint, &*shared.disk, &target);
        let report = in_background(COPYING, copying).await?;

        // The backup is complete, also if the store cannot note it.
        let _ = self.remember_backup(&folder).await;
        Ok(report)
    }
}

pub(crate) fn copy(
    shared: &Shared,
    checkpoint: Checkpoint,
    disk: &dyn Disk,
    folder: &Path,
) -> Result<BackupReport, OpenError> {
    match folder.read_dir().map(|mut entries| entries.next()) {
        Ok(None) => {}
        Ok(Some(_)) => return Err(OpenError::NotNew(folder.to_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(_) if folder.is_file() => return Err(OpenError::NotNew(folder.to_owned())),
        // The contents are unknown.
        Err(error) => return Err(OpenError::file("read", folder)(error)),
    }
    let folder = Folder::new(folder);
    folder.create()?;
    let _lock = folder.lock()?;
    let rows = checkpoint.snapshot.walk();
    let mut copied = BackupReport {
        messages: copy_index(shared, rows, checkpoint.synced, &folder)?,
        ..BackupReport::default()
    };
    let target = FolderDisk::new(folder.bodies());
    for &(number, length) in &checkpoint.sealed {
        shared.ensure_not_stopping()?;
        let path = folder.bodies().join(number.to_string());
        let linked = target.link(disk, number);
        if !linked.map_err(OpenError::file("copy", &path))? {
            copy_segment(shared, disk, &folder, (number, length))?;
        }
        copied.segments += 1;
        copied.octets += length;
    }
    if let Some((number, length)) = checkpoint.head {
        copy_segment(shared, disk, &folder, (number, length))?;
        copied.segments += 1;
        copied.octets += length;
    }
    target
        .sync_folder()
        .map_err(OpenError::file("sync", folder.bodies()))?;
    shared.ensure_not_stopping()?;
    folder.write_format(shared.segment_cache.store, shared.format_file.format())?;
    Ok(copied)
}

/// Copies the first `length` bytes of a segment.
fn copy_segment(
    shared: &Shared,
    disk: &dyn Disk,
    folder: &Folder,
    (number, length): (SegmentNumber, u64),
) -> Result<(), OpenError> {
    let path = folder.bodies().join(number.to_string());
    let failed = |error| OpenError::file("copy", &path)(error);
    let source = disk.open(number).map_err(failed)?;
    let target = FolderDisk::new(folder.bodies()).create(number, length);
    let target = target.map_err(failed)?;
    let mut buffer = vec![0; COPY_BUFFER_SIZE];
    let mut at = 0;
    while at < length {
        shared.ensure_not_stopping()?;
        let rest = usize::try_from(length - at).unwrap_or(usize::MAX);
        let piece = &mut buffer[..rest.min(COPY_BUFFER_SIZE)];
        source.read_at(piece, at).map_err(failed)?;
        target.write_at(piece, at).map_err(failed)?;
        at += octets(piece.len());
    }
    target.sync().map_err(failed)
}

/// Returns the number of messages.
fn copy_index(
    shared: &Shared,
    rows: RowIterator,
    synced: Position,
    folder: &Folder,
) -> Result<u64, OpenError> {
    let failed = |error| OpenError::other("copy the index")(error);
    let index = FjallIndex::open(&folder.index(), 8 * 1024 * 1024).map_err(failed)?;
    let mut messages = 0;
    let rows = rows.map(|row| {
        shared.ensure_not_stopping()?;
        let row = row.map_err(failed)?;
        messages += u64::from(row.0.0 == Space::Message);
        Ok(with_ended_epoch(as_in_a_backup(row)))
    });
    // Everything in the copy is proven, since it is synced.
    let is_copied = |((space, _), _): &IndexRow| *space != Space::Unproven;
    index.fill(rows.filter(|row| row.as_ref().map_or(true, is_copied)))?;
    let proven = (meta_key(meta::PROVEN), Some(synced.encode().to_vec()));
    index
        .apply(vec![proven])
        .and_then(|()| index.sync())
        .map_err(failed)?;
    index.flush();
    Box::new(index).close();
    Ok(messages)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use tokio::runtime::Builder;

    use super::*;
    use crate::shared::State;
    use crate::testing::{ObservedDisk, TestStore};

    #[tokio::test]
    async fn a_backup_that_ends_with_a_store_failure_is_not_a_store() {
        let test = TestStore::open().await;
        test.deliver(b"Subject: hello\r\n\r\n").await;
        let shared = &test.store.shared;
        let checkpoint = shared.checkpoint("copy").await.unwrap();
        let disk = ObservedDisk {
            disk: Arc::clone(&shared.disk),
            on_open: || shared.set_state(State::Poisoned("a sync failed".into())),
        };
        let folder = test.folder.path().join("copy");
        let ended = copy(shared, checkpoint, &disk, &folder);
        assert!(matches!(ended, Err(OpenError::Stopping)), "{ended:?}");
        assert!(!folder.join("FORMAT").exists());
    }

    /// A snapshot keeps everything that is written after it in memory.
    #[test]
    fn no_snapshot_is_kept_while_segments_are_copied() {
        let runtime = Builder::new_current_thread().build().unwrap();
        let test = runtime.block_on(TestStore::open());
        runtime.block_on(test.deliver(b"Subject: hello\r\n\r\n"));
        let shared = &test.store.shared;
        let checkpoint = runtime.block_on(shared.checkpoint("copy")).unwrap();
        let of_the_copy = Arc::downgrade(&checkpoint.snapshot);
        let opened = AtomicU32::new(0);
        let disk = ObservedDisk {
            disk: Arc::clone(&shared.disk),
            on_open: || {
                runtime.block_on(test.deliver(b"Subject: meanwhile\r\n\r\n"));
                assert!(of_the_copy.upgrade().is_none());
                opened.fetch_add(1, Ordering::Relaxed);
            },
        };
        let copied = copy(shared, checkpoint, &disk, &test.folder.path().join("copy"));
        assert_eq!(copied.unwrap().messages, 1);
        assert_eq!(opened.load(Ordering::Relaxed), 1);
    }
}
