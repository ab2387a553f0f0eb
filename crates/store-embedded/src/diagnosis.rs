//! Finds out what is wrong with a store that is not in use, before it is salvaged: most of the data
//! in the index cannot be rebuilt from the bodies.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::path::Path;

use crate::OpenError;
use crate::disk::{Disk as _, FolderDisk};
use crate::folder::Folder;
use crate::format::Format;
use crate::index::{FjallIndex, Index as _, IndexError, Snapshot, Space, go_on_while};
use crate::maildrop_row::MaildropRow;
use crate::recovery::store_of;
use crate::rows::{decode_trashed, meta};
use crate::salvage::store_of_segments;
use crate::segment::StoreId;

/// The state of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Diagnosis {
    /// The index can be opened.
    IndexOpens,
    /// The index is missing, belongs to another store, or cannot be opened.
    IndexLost,
    /// The index can be opened, and the file `FORMAT` is lost: [`restore_format`] is enough.
    FormatLost,
}

/// Checks what can be opened, as the server would at its start.
///
/// # Errors
/// Another process has the store open, a newer version wrote it, or the index cannot be opened now
/// because of missing disk space, memory or permissions.
pub fn diagnose(folder: &Path) -> Result<Diagnosis, OpenError> {
    let folder = Folder::new(folder);
    let _lock = folder.lock()?;
    let format = match folder.read_format() {
        Err(OpenError::BadFormat(_)) => None,
        format => format?,
    };
    let Some(found) = read_index(&folder, readable_store)? else {
        return Ok(Diagnosis::IndexLost);
    };
    Ok(match format {
        Some((store, _)) if store == found => Diagnosis::IndexOpens,
        None if fits_the_segments(&folder, found)? => Diagnosis::FormatLost,
        _ => Diagnosis::IndexLost,
    })
}

/// Writes a lost `FORMAT` file again, for the store that the index belongs to.
///
/// # Errors
/// As [`diagnose`], and if the index is lost, too.
pub fn restore_format(folder: &Path) -> Result<(), OpenError> {
    let folder = Folder::new(folder);
    let _lock = folder.lock()?;

    let found = read_index(&folder, |snapshot| {
        Some((readable_store(snapshot)?, safe_format(snapshot)))
    })?;
    let (store, format) = found.ok_or_else(|| OpenError::IndexLost(folder.path().to_owned()))?;
    folder.write_format(store, format)
}

/// The format for a store whose number is lost. The index does not tell whether bodies have zstd or
/// keys, so it is at least that of encryption.
fn safe_format(snapshot: &dyn Snapshot) -> Format {
    match needs_imap_format(snapshot) {
        Ok(false) => Format::Encryption,
        // What cannot be read may have any format.
        Ok(true) | Err(_) => Format::Encryption.with(Format::IMAP),
    }
}

/// Whether the index has an epoch of UIDs, or a row that is not in the format from before IMAP. An
/// import can store flags without an epoch.
fn needs_imap_format(snapshot: &dyn Snapshot) -> Result<bool, IndexError> {
    let mut is_needed = snapshot.get(Space::Meta, meta::UID_EPOCH)?.is_some();

    for space in [Space::Maildrop, Space::Trash] {
        snapshot.scan(space, &[], None, &mut |_, value| {
            let row = match space {
                Space::Trash => decode_trashed(value).map(|(_, row)| row),
                _ => MaildropRow::decode(value),
            };
            is_needed |= row.is_none_or(|row| row.has_imap_fields());
            go_on_while(!is_needed)
        })?;
    }
    Ok(is_needed)
}

/// The store that an index belongs to; none if that cannot be read.
fn readable_store(snapshot: &dyn Snapshot) -> Option<StoreId> {
    store_of(snapshot).unwrap_or(None)
}

/// Opens the index for `read`. None if the index is lost.
fn read_index<T>(
    folder: &Folder,
    read: impl FnOnce(&dyn Snapshot) -> Option<T>,
) -> Result<Option<T>, OpenError> {
    if !FjallIndex::is_at(&folder.index()) {
        return Ok(None);
    }
    let index = match FjallIndex::open(&folder.index(), 8 * 1024 * 1024) {
        Ok(index) => index,
        Err(error) if is_of_the_machine(&error) => {
            return Err(OpenError::other("open the index")(error));
        }
        Err(_) => return Ok(None),
    };
    let found = read(&*index.snapshot());
    Box::new(index).close();
    Ok(found)
}

/// Whether the machine is the reason that the index cannot be opened; the index itself may be OK.
fn is_of_the_machine(error: &IndexError) -> bool {
    let mut cause = error.source();
    while let Some(error) = cause {
        if let Some(error) = error.downcast_ref::<io::Error>() {
            return matches!(
                error.kind(),
                ErrorKind::StorageFull
                    | ErrorKind::QuotaExceeded
                    | ErrorKind::PermissionDenied
                    | ErrorKind::ReadOnlyFilesystem
                    | ErrorKind::OutOfMemory
            );
        }
        cause = error.source();
    }
    false
}

fn fits_the_segments(folder: &Folder, store: StoreId) -> Result<bool, OpenError> {
    let disk = FolderDisk::new(folder.bodies());
    let segments = disk.list();
    let segments = segments.map_err(OpenError::file("list", folder.bodies()))?;
    Ok(store_of_segments(&disk, &segments).is_none_or(|found| found == store))
}
