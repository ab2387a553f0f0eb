//! Chooses the folder here that gets the mail of each folder of an old server.

use std::collections::{BTreeMap, HashMap};

use cassmail_mail::{FolderKey, FolderName, StandardFolder};
use cassmail_store::folders::FolderList;
use cassmail_store::sets::ImportedFolder;

use super::OldFolderList;
use crate::import::OldFolder;

/// The key for each old folder, in their order. New folders get serial numbers from `next_serial`.
pub(super) fn place(
    old: &OldFolderList,
    here: &FolderList,
    imported: &BTreeMap<FolderName, ImportedFolder>,
    mut next_serial: u32,
) -> Vec<FolderKey> {
    let account = here.account();
    let successors = successors_of_standard_folders(old, here, imported);
    let existing = |name: &FolderName| {
        let recorded = imported.get(name).map(|folder| &folder.key);
        let found = recorded.or_else(|| here.shown().get(name));
        found.or_else(|| successors.get(name)).copied()
    };
    let validity = |folder: &OldFolder| folder.numbering.map(|numbering| numbering.validity);

    // Folders with one UIDVALIDITY share a serial number. RENAME then gives them another one, so a
    // client never takes one of them for the other.
    let mut serials = HashMap::new();
    for (folder, _) in &old.folders {
        let serial = existing(&folder.name).map(|key| key.serial_in(account));
        let serial = serial.filter(|&serial| serial >= StandardFolder::FIRST_OTHER_SERIAL);
        serials.extend(validity(folder).zip(serial));
    }

    let mut new_key = |folder: &OldFolder| {
        let serial = match validity(folder) {
            Some(validity) => *serials.entry(validity).or_insert(next_serial),
            None => next_serial,
        };
        next_serial = next_serial.saturating_add(1);
        FolderKey::new(account, serial, &folder.name)
    };
    let key = |(folder, _): &(OldFolder, usize)| {
        existing(&folder.name).unwrap_or_else(|| new_key(folder))
    };
    old.folders.iter().map(key).collect()
}

/// The old folders that take the places of standard folders which neither server has used. Of
/// several with one use, that is the one with the most messages.
fn successors_of_standard_folders<'o>(
    old: &'o OldFolderList,
    here: &FolderList,
    imported: &BTreeMap<FolderName, ImportedFolder>,
) -> BTreeMap<&'o FolderName, FolderKey> {
    let mut successors = BTreeMap::new();
    for standard in StandardFolder::ALL {
        let key = standard.key(here.account());
        let has_name = |(folder, _): &(OldFolder, usize)| folder.name == standard.name();
        if here.entries().contains_key(&key) || old.folders.iter().any(has_name) {
            continue;
        }

        let is_candidate = |name: &FolderName| {
            let is_new = !imported.contains_key(name) && !here.shown().contains_key(name);
            is_new && StandardFolder::for_name(name) == Some(standard)
        };
        let candidates = old
            .folders
            .iter()
            .filter(|(folder, _)| is_candidate(&folder.name));
        if let Some((largest, _)) = candidates.max_by_key(|(_, messages)| messages) {
            successors.insert(&largest.name, key);
        }
    }
    successors
}
