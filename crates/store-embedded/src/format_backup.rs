//! The backup before a new format: the way back to an older version, which refuses the store from
//! then on.
//!
//! It is a folder in the folder of the store, named after the version that raises the format, and
//! shares its segments with the store. So it takes little time and space at first, but keeps the
//! space of mail that is removed later. Therefore it goes after seven days, or sooner if the disk
//! is full.
//!
//! Administrators keep their own backups in the same place, under any name. So only a folder with a
//! marker file next to it is ever removed. The marker is not inside, where it would move along when
//! the backup is restored.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cassmail_mail::UnixTime;

use crate::background::in_background;
use crate::backup::copy;
use crate::disk::create_private_folder;
use crate::folder::Folder;
use crate::shared::Shared;
use crate::writer::Checkpoint;
use crate::{Embedded, OpenError};

/// How long a backup is kept.
const BACKUP_TTL: Duration = Duration::from_hours(7 * 24);

/// For how long a marker stays without its folder, which is created right after it.
const MARKER_TTL: Duration = Duration::from_mins(1);

/// The beginning of a backup's name; a version follows.
const NAME_PREFIX: &str = "before-";

/// The extension that is added to the name of a backup for its marker file.
const MARKER: &str = "temporary";

/// The content of a marker file.
const MARKER_TEXT: &str =
    "cassmail removes the folder of this name after seven days. Remove this file to keep it.\n";

/// Makes the backup. If that fails, it is logged and delays no mail, unless the store is closing.
pub(crate) fn back_up(shared: &Shared, checkpoint: Checkpoint) -> Result<(), OpenError> {
    let Some(backups) = shared.format_file.backups() else {
        return Ok(());
    };
    let folder = backups.join(format!("{NAME_PREFIX}{}", env!("CARGO_PKG_VERSION")));
    // This version has raised the format before, and only that backup leads to an older one.
    let earlier = Folder::new(&folder).read_format().ok().flatten();
    if earlier.is_some_and(|(_, format)| format < shared.format_file.format()) {
        return Ok(());
    }
    let copied =
        reserve(&backups, &folder).and_then(|()| copy(shared, checkpoint, &*shared.disk, &folder));
    let path = folder.display();
    match copied {
        Ok(_) => tracing::info!(
            event = crate::MAINTAINED,
            folder = %path,
            "store backed up before its format changes, for a return to an older version"
        ),
        Err(error) => {
            // What is left of it could not be opened.
            let _ = remove(&folder);
            if matches!(error, OpenError::Stopping) {
                return Err(error);
            }
            tracing::warn!(
                event = crate::MAINTAINED,
                folder = %path,
                %error,
                "no backup before the format of the store changes"
            );
        }
    }
    Ok(())
}

/// Marks the name of a backup that is about to be made. Fails if an administrator uses that name.
fn reserve(backups: &Path, folder: &Path) -> Result<(), OpenError> {
    // An interrupted backup, or one before a change that was not made then.
    remove(folder)?;
    if folder.exists() {
        return Err(OpenError::NotNew(folder.to_owned()));
    }
    create_private_folder(backups).map_err(OpenError::file("create the folder", backups))?;
    let marker = marker_of(folder);
    fs::write(&marker, MARKER_TEXT).map_err(OpenError::file("write", &marker))
}

fn marker_of(folder: &Path) -> PathBuf {
    folder.with_added_extension(MARKER)
}

impl Embedded {
    /// Removes backups that were made before a new format, once they are seven days old, or if the
    /// disk is full. Call it every minute; it returns at once if there are none.
    ///
    /// # Errors
    /// A backup could not be removed.
    pub async fn remove_format_backups(&self, now: UnixTime) -> Result<(), OpenError> {
        let backups = self.shared.format_file.backups();
        let Some(backups) = backups.filter(|backups| backups.is_dir()) else {
            return Ok(());
        };
        let shared = Arc::clone(&self.shared);
        let removing = move || {
            // A backup that was moved away leaves its marker, which must not mark another one.
            let is_due = |folder: &PathBuf| {
                let age = age(&marker_of(folder), now);
                shared.is_full() || age >= BACKUP_TTL || (age >= MARKER_TTL && !folder.exists())
            };
            for folder in made_before_a_format(&backups).into_iter().filter(is_due) {
                remove(&folder)?;
                tracing::info!(
                    event = crate::MAINTAINED,
                    folder = %folder.display(),
                    "backup before the last change of the format removed"
                );
                // Fails if there are other backups.
                let _ = fs::remove_dir(&backups);
            }
            shared.check_free_space();
            Ok(())
        };
        in_background("remove old backups", removing).await
    }
}

fn made_before_a_format(backups: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(backups).into_iter().flatten().flatten();
    let paths = entries.map(|entry| entry.path());
    let markers = paths.filter(|path| path.extension().is_some_and(|found| found == MARKER));
    let folders = markers.map(|marker| marker.with_extension(""));
    folders.filter(|folder| is_marked(folder)).collect()
}

fn is_marked(folder: &Path) -> bool {
    fs::read(marker_of(folder)).is_ok_and(|text| text == MARKER_TEXT.as_bytes())
}

/// Zero if the file system does not tell.
fn age(file: &Path, now: UnixTime) -> Duration {
    let changed = fs::metadata(file).and_then(|file| file.modified());
    let since = |changed: SystemTime| changed.duration_since(UNIX_EPOCH).ok();
    let now = Duration::from_micros(now.as_micros());
    let changed = changed.ok().and_then(since).unwrap_or(now);
    now.saturating_sub(changed)
}

/// Removes a backup and then its marker. A folder without a marker stays.
fn remove(folder: &Path) -> Result<(), OpenError> {
    if !is_marked(folder) {
        return Ok(());
    }
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(OpenError::file("remove", folder))?;
    }
    let marker = marker_of(folder);
    fs::remove_file(&marker).map_err(OpenError::file("remove", &marker))
}
