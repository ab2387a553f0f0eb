//! Finds the waiting messages of all users, and what else is in the drop folder.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cassmail_mail::UnixTime;
use rustix::fs::{AtFlags, OFlags, renameat, unlinkat};

use super::{
    DRAFT_SUFFIX, DropFolder, MAX_LISTED_NAMES, UserFolder, folder_names, foreign, metadata_in,
    names_in, open_in, spare_name, this_user, time_in,
};

/// A draft without a lock, or an empty spare folder, is removed at this age. A younger one may be
/// about to get its lock or its file.
const LEFTOVER_AGE: Duration = Duration::from_hours(1);

/// A file in the folder of a user.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Entry {
    /// When `sendmail` has accepted it, as its name says.
    pub dropped_at: UnixTime,
    /// The name of the file.
    pub name: String,
    /// The ID of the user who owns it.
    pub user: u32,
    /// Its size in bytes.
    pub size: u64,
    pub(super) folder: OsString,
}

/// The content of the drop folder.
#[derive(Debug, Default)]
pub struct Scan {
    /// The messages of each user, the oldest first.
    pub waiting: BTreeMap<u32, Vec<Entry>>,
    /// For each user, the first thing that is not picked up, with the reason.
    pub ignored: BTreeMap<u32, (PathBuf, io::Error)>,
    /// Old drafts, whose writers may have been killed.
    old_drafts: Vec<Entry>,
    /// Old folders that users have created since the usual name was taken.
    old_folders: Vec<OsString>,
    /// Names that begin with the ID of another user than their owner, with that owner.
    misnamed: Vec<(OsString, u32)>,
    /// How many names of each user were read.
    listed: BTreeMap<u32, usize>,
}

impl DropFolder {
    /// Lists the folder, and changes nothing. Users who cannot read it get their own messages.
    pub fn scan(&self, now: UnixTime) -> io::Result<Scan> {
        let mut scan = Scan::default();
        match names_in(&self.handle) {
            Ok(names) => names.for_each(|name| self.scan_folder(&name, now, &mut scan)),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                for name in folder_names(this_user()) {
                    self.scan_folder(name.as_ref(), now, &mut scan);
                }
            }
            Err(error) => return Err(error),
        }
        for entries in scan.waiting.values_mut() {
            entries.sort();
        }
        Ok(scan)
    }

    fn scan_folder(&self, name: &OsStr, now: UnixTime, scan: &mut Scan) {
        let Ok(user) = metadata_in(&self.handle, name).map(|found| found.uid()) else {
            return;
        };
        if !scan.may_list(user) {
            return;
        }
        if user_in(name).is_some_and(|named| named != user) {
            scan.misnamed.push((name.to_owned(), user));
        }
        let opened = self.user_folder(name);
        let opened = opened.and_then(|folder| Ok((names_in(&folder.handle)?, folder)));
        let (files, folder) = match opened {
            Ok(opened) => opened,
            Err(error) => return scan.ignore(user, name.as_ref(), error),
        };
        let created_at = name
            .to_str()
            .and_then(|name| time_in(name.split_once('.')?.1));
        if created_at.is_some_and(|time| now.since(time) >= LEFTOVER_AGE) {
            scan.old_folders.push(name.to_owned());
        }
        for file in files {
            if !scan.may_list(user) {
                break;
            }
            // A draft may have got its name meanwhile.
            let Ok(metadata) = metadata_in(&folder.handle, &file) else {
                continue;
            };
            if let Err(error) = scan.add((&folder, name), (&metadata, &file), now) {
                scan.ignore(user, &Path::new(name).join(file), error);
            }
        }
    }

    /// Removes a file.
    pub fn remove(&self, entry: &Entry) -> io::Result<()> {
        let folder = self.folder_of(entry)?;
        Ok(unlinkat(&folder.handle, &entry.name, AtFlags::empty())?)
    }

    /// Removes what killed writers have left. They have not reported success, so no mail is lost.
    pub fn remove_leftovers(&self, scan: &Scan) {
        for draft in &scan.old_drafts {
            let folder = self.folder_of(draft);
            let file = folder
                .and_then(|folder| open_in(&folder.handle, draft.name.as_ref(), OFlags::RDONLY));
            if file.is_ok_and(|file| file.try_lock().is_ok()) {
                let _ = self.remove(draft);
            }
        }
        for folder in &scan.old_folders {
            // Fails unless it is empty.
            let _ = unlinkat(&self.handle, folder, AtFlags::REMOVEDIR);
        }
    }

    /// Renames what has taken the name of another user's folder. The next scan finds its messages.
    pub fn free_names(&self, scan: &Scan, now: UnixTime) {
        for (name, owner) in &scan.misnamed {
            if let Ok(spare) = spare_name(*owner, now) {
                let _ = renameat(&self.handle, name, &self.handle, spare);
            }
        }
    }

    /// Opens the folder of an entry again; it may be another one by now.
    pub(super) fn folder_of(&self, entry: &Entry) -> io::Result<UserFolder> {
        let folder = self.user_folder(&entry.folder)?;
        if folder.metadata.uid() != entry.user {
            return Err(foreign("a folder of another user"));
        }
        Ok(folder)
    }
}

impl Entry {
    /// Its path in the drop folder.
    pub fn path(&self) -> PathBuf {
        Path::new(&self.folder).join(&self.name)
    }
}

impl Scan {
    /// Counts a name of a user; false if they have too many.
    fn may_list(&mut self, user: u32) -> bool {
        let listed = self.listed.entry(user).or_default();
        *listed += 1;
        *listed <= MAX_LISTED_NAMES
    }

    fn add(
        &mut self,
        (folder, folder_name): (&UserFolder, &OsStr),
        (file, name): (&Metadata, &OsStr),
        now: UnixTime,
    ) -> io::Result<()> {
        let name = name.to_str().unwrap_or_default();
        let draft = name.strip_suffix(DRAFT_SUFFIX);
        let dropped_at = time_in(draft.unwrap_or(name));
        let entry = Entry {
            dropped_at: dropped_at.ok_or_else(|| foreign("not named by sendmail"))?,
            name: name.to_owned(),
            user: folder.metadata.uid(),
            size: file.len(),
            folder: folder_name.to_owned(),
        };
        if draft.is_none() {
            folder.check_file(file)?;
            self.waiting.entry(entry.user).or_default().push(entry);
        } else if now.since(entry.dropped_at) >= LEFTOVER_AGE {
            self.old_drafts.push(entry);
        }
        Ok(())
    }

    fn ignore(&mut self, user: u32, path: &Path, why: io::Error) {
        self.ignored.entry(user).or_insert((path.to_owned(), why));
    }
}

/// The ID of a user at the beginning of the name of a folder.
fn user_in(name: &OsStr) -> Option<u32> {
    name.to_str()?.split('.').next()?.parse().ok()
}
