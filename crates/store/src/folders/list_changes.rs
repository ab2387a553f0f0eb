//! Decides what CREATE, RENAME and DELETE change in a list of folders (RFC 3501 6.3.3 to 6.3.5).
//!
//! A name above a folder needs no entry: it is listed as a level that cannot be selected. So no
//! order of changes on several nodes can leave a folder without its superiors.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cassmail_mail::{FolderKey, FolderName, FolderNameError, StandardFolder, UnixTime};

use super::{FolderEntry, FolderList, UidEpoch};

/// Maximum number of names that an account lists, with the levels above its folders. Each LIST
/// reads them all.
pub const MAX_FOLDERS: usize = 10_000;

/// Maximum number of entries, with those of deleted folders.
const MAX_ENTRIES: usize = 2 * MAX_FOLDERS;

/// How long a deleted folder can get mail from another data center, with a wide margin.
const DELETED_ENTRY_TTL: Duration = Duration::from_hours(40 * 24);

/// Why a list cannot be changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FolderListError {
    /// No folder has the name.
    Missing,
    /// A folder has the new name already.
    Exists,
    /// The folder is the INBOX or a standard folder.
    Permanent,
    /// The name is only a level above other folders.
    OnlyLevel,
    /// The new name is below the old one.
    IntoItself,
    /// The list would have more than [`MAX_FOLDERS`] names, or too many deleted folders.
    Full,
    /// A folder below the renamed one would get an invalid name.
    Name(FolderNameError),
}

/// What a RENAME has to write.
#[derive(Debug, PartialEq, Eq)]
pub struct Renaming {
    /// The new entries.
    pub entries: BTreeMap<FolderKey, FolderEntry>,
    /// The renamed folders that need a new UIDVALIDITY first. Another node has given their serial
    /// number to another folder, which clients may know under the new name.
    pub ambiguous: Vec<FolderKey>,
}

impl FolderList {
    /// The key for a new folder.
    pub fn plan_creation(
        &self,
        name: &FolderName,
        epoch: UidEpoch,
        now: UnixTime,
    ) -> Result<FolderKey, FolderListError> {
        if self.shown.contains_key(name) {
            return Err(FolderListError::Exists);
        }
        if self.entries.len() >= MAX_ENTRIES {
            return Err(FolderListError::Full);
        }
        check_count(self.shown.keys().chain([name]))?;

        Ok(FolderKey::new(
            self.account,
            self.next_serial(epoch, now),
            name,
        ))
    }

    /// A serial number above that of each folder that this account has had. It follows the clock,
    /// since a restored list has forgotten some.
    pub fn next_serial(&self, epoch: UidEpoch, now: UnixTime) -> u32 {
        let highest = self
            .newest()
            .map_or(0, |folder| folder.serial_in(self.account));
        let lowest = StandardFolder::FIRST_OTHER_SERIAL.max(epoch.age(now));
        highest.saturating_add(1).max(lowest)
    }

    /// The folder that a DELETE of this name empties. The folders below it stay.
    pub fn plan_deletion(&self, name: &FolderName) -> Result<FolderKey, FolderListError> {
        self.check_not_permanent(name)?;
        match self.shown.get(name) {
            Some(&folder) => Ok(folder),
            None if self.has_name_within(name) => Err(FolderListError::OnlyLevel),
            None => Err(FolderListError::Missing),
        }
    }

    /// Renames a folder or a level, with all folders below it.
    pub fn plan_renaming(
        &self,
        from: &FolderName,
        to: &FolderName,
    ) -> Result<Renaming, FolderListError> {
        self.check_not_permanent(from)?;
        if !self.has_name_within(from) {
            return Err(FolderListError::Missing);
        }
        if self.shown.contains_key(to) {
            return Err(FolderListError::Exists);
        }
        if to.is_within(from) {
            return Err(FolderListError::IntoItself);
        }

        let mut entries = BTreeMap::new();
        for (name, &folder) in &self.shown {
            if let Some(renamed) = name.renamed(from, to) {
                let renamed = renamed.map_err(FolderListError::Name)?;
                entries.insert(folder, FolderEntry::named(renamed));
            }
        }

        // A RENAME that was interrupted has left both names, so only folders are in the way.
        let new_names = entries.values().map(|entry| &entry.name);
        let is_kept = |name: &FolderName| !name.is_within(from);
        let is_taken = |name: &FolderName| is_kept(name) && self.shown.contains_key(name);
        if new_names.clone().any(is_taken) {
            return Err(FolderListError::Exists);
        }
        check_count(
            self.shown
                .keys()
                .filter(|name| is_kept(name))
                .chain(new_names),
        )?;

        Ok(Renaming {
            ambiguous: self.with_shared_serials(entries.keys().copied()),
            entries,
        })
    }

    /// The folders that were deleted long ago. The entry of each may be removed if the folder and
    /// its trash are empty.
    pub fn long_deleted(&self, now: UnixTime) -> impl Iterator<Item = FolderKey> {
        let is_old = move |deleted_at| now.since(deleted_at) >= DELETED_ENTRY_TTL;
        let entries = self.entries.iter();
        let old = entries.filter(move |(_, entry)| entry.deleted_at.is_some_and(is_old));

        // The newest entry stays, so that no serial number is given twice. So does one that shares
        // its number, since a RENAME of the other folder has to know of it.
        let folders: Vec<_> = old.map(|(&folder, _)| folder).collect();
        let twins = BTreeSet::from_iter(self.with_shared_serials(folders.iter().copied()));
        let is_needed = move |folder| Some(folder) == self.newest() || twins.contains(&folder);
        folders
            .into_iter()
            .filter(move |&folder| !is_needed(folder))
    }

    fn check_not_permanent(&self, name: &FolderName) -> Result<(), FolderListError> {
        if name.is_inbox() || self.special_use(name).is_some() {
            return Err(FolderListError::Permanent);
        }
        Ok(())
    }

    fn newest(&self) -> Option<FolderKey> {
        self.entries.last_key_value().map(|(&folder, _)| folder)
    }

    fn has_name_within(&self, superior: &FolderName) -> bool {
        self.shown.keys().any(|name| name.is_within(superior))
    }

    fn with_shared_serials(&self, folders: impl Iterator<Item = FolderKey>) -> Vec<FolderKey> {
        let mut holders = BTreeMap::<u32, usize>::new();
        for folder in self.entries.keys() {
            *holders.entry(folder.validity_offset()).or_default() += 1;
        }
        let is_shared = |folder: &FolderKey| holders.get(&folder.validity_offset()) > Some(&1);
        folders.filter(is_shared).collect()
    }
}

fn check_count<'a>(names: impl Iterator<Item = &'a FolderName>) -> Result<(), FolderListError> {
    is_within_limit(names)
        .then_some(())
        .ok_or(FolderListError::Full)
}

/// Whether these names and the levels above them are at most [`MAX_FOLDERS`].
pub fn is_within_limit<'a>(names: impl Iterator<Item = &'a FolderName>) -> bool {
    let mut listed = BTreeSet::new();
    for name in names {
        listed.insert(name.clone());
        for superior in name.superiors() {
            if !listed.insert(superior) {
                break;
            }
        }
        if listed.len() > MAX_FOLDERS {
            return false;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::FolderListError::{Exists, Full, IntoItself, Missing, OnlyLevel, Permanent};
    use super::*;
    use crate::folders::list::tests::{list_of, name};

    const EPOCH: UidEpoch = UidEpoch(100);

    fn renamed(list: &FolderList, from: &str, to: &str) -> Result<Vec<String>, FolderListError> {
        let renaming = list.plan_renaming(&name(from), &name(to))?;
        let entries = renaming.entries.values();
        Ok(entries.map(|entry| entry.name.to_string()).collect())
    }

    #[test]
    fn a_folder_that_is_created_again_gets_a_higher_validity_within_one_second() {
        let list = list_of(&["-a"]);
        let old = list.keys().last().unwrap();
        let new = list
            .plan_creation(&name("a"), EPOCH, EPOCH.begins_at())
            .unwrap();
        assert!(EPOCH.default_validity(new) > EPOCH.default_validity(old));
    }

    #[test]
    fn a_level_above_a_folder_can_be_created_and_renamed_but_not_deleted() {
        let list = list_of(&["a/b/c", "ab"]);
        assert!(
            list.plan_creation(&name("a"), EPOCH, EPOCH.begins_at())
                .is_ok()
        );
        assert_eq!(renamed(&list, "a", "x").unwrap(), ["x/b/c"]);
        assert_eq!(list.plan_deletion(&name("a")), Err(OnlyLevel));
        assert_eq!(list.plan_deletion(&name("a/c")), Err(Missing));
    }

    #[test]
    fn a_rename_never_gives_two_folders_one_name() {
        let list = list_of(&["a", "a/b", "x/b", "y", "-z"]);
        assert_eq!(renamed(&list, "a", "x"), Err(Exists));
        assert_eq!(renamed(&list, "a", "y"), Err(Exists));
        assert_eq!(renamed(&list, "a", "Sent"), Err(Exists));
        assert_eq!(renamed(&list, "a", "a/c"), Err(IntoItself));
        assert_eq!(renamed(&list, "z", "q"), Err(Missing));
        assert_eq!(renamed(&list, "a", "z").unwrap(), ["z", "z/b"]);
        assert_eq!(
            renamed(&list, "a", "Trash/a").unwrap(),
            ["Trash/a", "Trash/a/b"]
        );
    }

    #[test]
    fn the_inbox_and_the_standard_folders_stay() {
        let list = list_of(&[]);
        for text in ["inbox", "Trash"] {
            assert_eq!(list.plan_deletion(&name(text)), Err(Permanent));
            assert_eq!(renamed(&list, text, "x"), Err(Permanent));
        }
    }

    #[test]
    fn a_folder_that_shares_its_serial_number_needs_a_new_validity_for_a_rename() {
        let list = list_of(&["-a", "c"]);
        let twin = FolderKey::new(list.account, 10, &name("b"));
        let mut entries = list.entries.clone();
        entries.insert(twin, FolderEntry::named(name("b")));
        let list = FolderList::new(list.account, entries);

        let ambiguous = |from| {
            list.plan_renaming(&name(from), &name("a"))
                .unwrap()
                .ambiguous
        };
        assert_eq!(ambiguous("b"), [twin]);
        assert_eq!(ambiguous("c"), []);
        let much_later = UnixTime::from_secs(2).after(DELETED_ENTRY_TTL);
        assert_eq!(list.long_deleted(much_later).count(), 0);
    }

    #[test]
    fn the_levels_above_folders_count_for_the_limit() {
        let names: Vec<_> = (0..(MAX_FOLDERS - 8) / 2)
            .map(|n| format!("{n}/x"))
            .collect();
        let list = list_of(&Vec::from_iter(names.iter().map(String::as_str)));

        let create = |text| list.plan_creation(&name(text), EPOCH, EPOCH.begins_at());
        assert!(create("a/b").is_ok());
        assert_eq!(create("a/b/c"), Err(Full));
        assert_eq!(renamed(&list, "1", "a/b/c/d"), Err(Full));
    }

    #[test]
    fn all_but_the_newest_entry_expire_after_their_deletion() {
        let list = list_of(&["-a", "b", "-c"]);
        let expired = |now| list.long_deleted(now).count();
        assert_eq!(expired(UnixTime::from_secs(2)), 0);
        assert_eq!(expired(UnixTime::from_secs(2).after(DELETED_ENTRY_TTL)), 1);
    }
}
