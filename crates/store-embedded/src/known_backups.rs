//! Finds the backups of a store on this machine. They keep removed mail, and its disk space.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use cassmail_store::StoreResult;

use crate::background::in_background;
use crate::decode::{Decoder, put_bytes};
use crate::folder::Folder;
use crate::rows::meta;
use crate::segment::StoreId;
use crate::shared::Verb;
use crate::{Embedded, OpenError};

const FIND_BACKUPS: Verb = "find the backups";

/// Number of remembered folders with backups. A script may use a new one each day.
const MAX_PLACES: usize = 100;

/// The folders with backups that the manual uses, relative to the data folder.
const USUAL_PLACES: [&str; 4] = ["backup", "..", "../backup", "../backup/nightly"];

/// A copy of the store.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct KnownBackup {
    /// The folder of the backup.
    pub folder: PathBuf,
    /// Whether the backup is on the file system of the store.
    pub shares_disk: bool,
}

impl Embedded {
    /// The copies of this store in the usual places, and next to the backups that it has made.
    ///
    /// # Errors
    /// The store is closing, or its index cannot be read.
    pub async fn known_backups(&self) -> Result<BTreeSet<KnownBackup>, OpenError> {
        let Some(data) = self.shared.disk.folder().and_then(Path::parent) else {
            return Ok(BTreeSet::new());
        };
        let data = data.canonicalize().map_err(OpenError::file("find", data))?;
        let mut places = self
            .backup_places()
            .map_err(OpenError::other(FIND_BACKUPS))?;
        places.extend(USUAL_PLACES.map(|place| data.join(place)));

        let store = self.shared.segment_cache.store;
        in_background(FIND_BACKUPS, move || Ok(search(&places, &data, store))).await
    }

    /// Remembers the folder in which a backup is.
    pub(crate) async fn remember_backup(&self, backup: &Path) -> StoreResult<()> {
        let mut places = self.backup_places()?;
        places.retain(|place| Some(place.as_path()) != backup.parent());

        let latest_first = backup
            .parent()
            .into_iter()
            .chain(places.iter().map(PathBuf::as_path));
        let mut row = Vec::new();
        for place in latest_first.take(MAX_PLACES) {
            put_bytes(&mut row, place.as_os_str().as_bytes());
        }
        self.shared
            .put_meta(FIND_BACKUPS, meta::BACKUP_PLACES, row)
            .await
    }

    fn backup_places(&self) -> StoreResult<Vec<PathBuf>> {
        let row = self.shared.meta(FIND_BACKUPS, meta::BACKUP_PLACES)?;
        let mut decoder = Decoder(&row);
        Ok(std::iter::from_fn(|| decoder.bytes())
            .map(|path| OsStr::from_bytes(path).into())
            .collect())
    }
}

fn search(places: &[PathBuf], data: &Path, store: StoreId) -> BTreeSet<KnownBackup> {
    let device = |path: &Path| fs::metadata(path).ok().map(|folder| folder.dev());
    let is_copy = |folder: &PathBuf| {
        folder != data
            && matches!(Folder::new(folder).read_format(), Ok(Some((id, _))) if id == store)
    };

    places
        .iter()
        .filter_map(|place| fs::read_dir(place).ok())
        .flatten()
        .filter_map(|entry| entry.ok()?.path().canonicalize().ok())
        .filter(is_copy)
        .map(|folder| KnownBackup {
            shares_disk: device(&folder) == device(data),
            folder,
        })
        .collect()
}
