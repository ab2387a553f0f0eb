//! The list of the folders of an account: an item for each, with its name.
//!
//! An entry is written before its folder exists, and stays for some time after the folder was
//! deleted, since another node may still add mail. So whatever has to reach all mail of an account
//! goes through [`FolderList::keys`], not through the names.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, FolderKey, FolderName, StandardFolder, UnixTime};
use serde::{Deserialize, Serialize};

use crate::directory::record::encode;
use crate::sets::ItemSet;
use crate::{ErrorKind, ItemSets, ReadScope, Store, StoreResult};

/// The name of a folder whose own name is lost.
const RECOVERED: &str = "Recovered";

/// What the list says of one folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FolderEntry {
    /// The name that the folder is shown with, unless a later folder has it, too.
    pub name: FolderName,
    /// When its owner has deleted the folder; none while it is shown.
    pub deleted_at: Option<UnixTime>,
}

#[derive(Serialize, Deserialize)]
struct StoredEntry {
    name: String,
    /// In seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    deleted_at: Option<u64>,
}

impl FolderEntry {
    /// The entry of a folder that is shown.
    pub fn named(name: FolderName) -> Self {
        Self {
            name,
            deleted_at: None,
        }
    }

    /// The entry of a folder that has mail, and whose own entry is missing or damaged.
    pub fn recovered() -> Self {
        Self::named(RECOVERED.parse().unwrap_or_else(|_| FolderName::inbox()))
    }

    /// The value of its item.
    pub fn encode(&self) -> Vec<u8> {
        encode(&StoredEntry {
            name: self.name.to_string(),
            deleted_at: self.deleted_at.map(UnixTime::as_secs),
        })
    }

    /// A damaged value must not hide the mail of its folder.
    fn decode(value: &[u8]) -> Self {
        let decode = |stored: StoredEntry| {
            Some(Self {
                name: stored.name.parse().ok()?,
                deleted_at: stored.deleted_at.map(UnixTime::from_secs),
            })
        };
        let stored = serde_json::from_slice(value).ok();
        stored.and_then(decode).unwrap_or_else(Self::recovered)
    }
}

/// The folders of an account at one time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FolderList {
    pub(super) account: AccountId,
    /// The INBOX never has an entry, and a standard folder only from its first use.
    pub(super) entries: BTreeMap<FolderKey, FolderEntry>,
    pub(super) shown: BTreeMap<FolderName, FolderKey>,
}

impl FolderList {
    /// Reads the list of an account; that of one that does not exist has no entries.
    pub async fn read(
        store: &(impl ItemSets + ?Sized),
        account: AccountId,
        scope: ReadScope,
    ) -> StoreResult<Self> {
        let entries = ItemSet::MailFolders(account).read(store, scope, |items| {
            let decode = |(key, value): (&String, &Vec<u8>)| {
                Some((key.parse().ok()?, FolderEntry::decode(value)))
            };
            items.iter().map(decode).collect()
        });
        Ok(Self::new(account, entries.await?))
    }

    /// The list with these entries.
    pub fn new(account: AccountId, entries: BTreeMap<FolderKey, FolderEntry>) -> Self {
        Self {
            account,
            shown: shown_names(account, &entries),
            entries,
        }
    }

    /// The account that has these folders.
    pub fn account(&self) -> AccountId {
        self.account
    }

    /// The keys of all folders that may have mail or a trash, also deleted ones; the INBOX first.
    pub fn keys(&self) -> impl Iterator<Item = FolderKey> {
        std::iter::once(self.account.inbox()).chain(self.entries.keys().copied())
    }

    /// The stored entries, the oldest folder first.
    pub fn entries(&self) -> &BTreeMap<FolderKey, FolderEntry> {
        &self.entries
    }

    /// The folders that their owner sees, with the INBOX and all standard folders.
    pub fn shown(&self) -> &BTreeMap<FolderName, FolderKey> {
        &self.shown
    }

    /// The special use of the folder that is shown with this name.
    pub fn special_use(&self, name: &FolderName) -> Option<StandardFolder> {
        let is_shown = |folder: &StandardFolder| {
            let key = folder.key(self.account);
            self.shown.get(name) == Some(&key)
        };
        StandardFolder::for_name(name).filter(is_shown)
    }

    /// The folder that is shown with this name, and all deleted ones that had it.
    pub fn find_all(&self, name: &FolderName) -> Vec<FolderKey> {
        let had_name = |entry: &FolderEntry| entry.deleted_at.is_some() && entry.name == *name;
        let deleted = self.entries.iter().filter(|(_, entry)| had_name(entry));
        let deleted = deleted.map(|(folder, _)| folder);
        self.shown
            .get(name)
            .into_iter()
            .chain(deleted)
            .copied()
            .collect()
    }

    /// The name under which a folder is shown, or was until it was deleted.
    pub fn name_of(&self, folder: FolderKey) -> Option<&FolderName> {
        let own = self.entries.get(&folder).map(|entry| &entry.name);
        let if_shown = own.filter(|&name| self.shown.get(name) == Some(&folder));
        let other = || self.shown.iter().find(|&(_, &key)| key == folder);
        if_shown.or_else(|| Some(other()?.0)).or(own)
    }

    /// Shows a folder that is deleted or missing, in this list only, and returns its entry. It
    /// takes its name from no other folder.
    pub fn show(&mut self, folder: FolderKey, name: &FolderName) -> FolderEntry {
        let is_free = |name: &FolderName| self.shown.get(name).is_none_or(|&key| key == folder);
        let numbered = (2..=self.shown.len() + 2).map(|number| name.numbered(number));
        let free = std::iter::once(name.clone()).chain(numbered).find(is_free);

        let entry = FolderEntry::named(free.unwrap_or_else(|| name.clone()));
        self.shown.insert(entry.name.clone(), folder);
        self.entries.insert(folder, entry.clone());
        entry
    }

    /// The entries that give folders the numbered names under which they are shown. Write them
    /// before a RENAME or a DELETE, or its client would find other folders under these names.
    pub fn numbered_entries(&self) -> BTreeMap<FolderKey, FolderEntry> {
        let is_numbered = |&(name, folder): &(&FolderName, &FolderKey)| {
            let entry = self.entries.get(folder);
            entry.is_some_and(|entry| entry.name != *name)
        };
        let numbered = self.shown.iter().filter(is_numbered);
        numbered
            .map(|(name, &folder)| (folder, FolderEntry::named(name.clone())))
            .collect()
    }

    /// Shows the deleted folders that have mail, in this list only. Returns their new entries.
    pub async fn show_deleted_with_mail(
        &mut self,
        store: &dyn Store,
    ) -> StoreResult<BTreeMap<FolderKey, FolderEntry>> {
        let mut revived = BTreeMap::new();
        for (folder, entry) in self.entries.clone() {
            if entry.deleted_at.is_some() && has_mail(store, folder).await? {
                revived.insert(folder, self.show(folder, &entry.name));
            }
        }
        Ok(revived)
    }
}

async fn has_mail(store: &dyn Store, folder: FolderKey) -> StoreResult<bool> {
    match store.list(folder).await {
        Err(error) if error.kind() == ErrorKind::Corrupt => Ok(true),
        listed => listed.map(|entries| !entries.is_empty()),
    }
}

/// Two nodes can give one name to two folders. The later folder keeps it. The others get numbers,
/// the oldest first, so that one more folder of that name changes none of these.
fn shown_names(
    account: AccountId,
    entries: &BTreeMap<FolderKey, FolderEntry>,
) -> BTreeMap<FolderName, FolderKey> {
    let standard = StandardFolder::ALL.map(|folder| {
        let key = folder.key(account);
        // The entry may have been damaged, and recovered under a name that says nothing.
        let stored = entries.get(&key).map(|entry| entry.name.clone());
        let imported = stored.filter(|name| StandardFolder::for_name(name) == Some(folder));
        (imported.unwrap_or_else(|| folder.name()), key)
    });
    let is_standard = |folder| standard.iter().any(|&(_, key)| key == folder);
    let mut shown = BTreeMap::from(standard.clone());
    shown.insert(FolderName::inbox(), account.inbox());

    let mut namesakes = Vec::new();
    for (&folder, entry) in entries.iter().rev() {
        if entry.deleted_at.is_some() || is_standard(folder) {
            continue;
        }
        if *shown.entry(entry.name.clone()).or_insert(folder) != folder {
            namesakes.push((folder, &entry.name));
        }
    }

    let mut last_numbers = BTreeMap::new();
    for (folder, name) in namesakes.into_iter().rev() {
        let number = last_numbers.entry(name).or_insert(1);
        loop {
            *number += 1;
            if *shown.entry(name.numbered(*number)).or_insert(folder) == folder {
                break;
            }
        }
    }
    shown
}

/// Reads the entry of one folder, at a cost that does not depend on the number of folders.
pub async fn folder_entry(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    folder: FolderKey,
) -> StoreResult<Option<FolderEntry>> {
    let keys = [folder.to_string()].into();
    let items = store
        .find_items(ItemSet::MailFolders(account), keys)
        .await?;
    Ok(items
        .values()
        .next()
        .map(|value| FolderEntry::decode(value)))
}

/// Replaces entries; none removes one. Durable with the answer, and harmless to repeat.
pub async fn put_folder_entries(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    changes: BTreeMap<FolderKey, Option<FolderEntry>>,
) -> StoreResult<()> {
    let encode = |(folder, entry): (FolderKey, Option<FolderEntry>)| {
        let value = entry.as_ref().map(FolderEntry::encode);
        (folder.to_string(), value.unwrap_or_default())
    };
    let items = changes.into_iter().map(encode).collect();
    ItemSet::MailFolders(account).write(store, items).await
}

/// Writes the entry of a folder, and then makes it exist. `Missing` if the account is gone.
pub async fn add_folder(
    store: &dyn Store,
    account: AccountId,
    folder: FolderKey,
    entry: FolderEntry,
) -> StoreResult<()> {
    put_folder_entries(store, account, [(folder, Some(entry))].into()).await?;

    let created = store.folders().create_folder(account, folder).await;
    if created
        .as_ref()
        .is_err_and(|error| error.kind() == ErrorKind::Missing)
    {
        // The removal of the account may have cleared its list already.
        put_folder_entries(store, account, [(folder, None)].into()).await?;
    }
    created
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::folders) fn name(text: &str) -> FolderName {
        text.parse().unwrap()
    }

    /// A list with these folders, the oldest first. A name that begins with `-` is deleted.
    pub(in crate::folders) fn list_of(names: &[&str]) -> FolderList {
        let account = AccountId::of(&"bob@example.org".parse().unwrap(), 1);
        let entry = |(serial, text): (u32, &&str)| {
            let entry = FolderEntry {
                name: name(text.trim_start_matches('-')),
                deleted_at: text.starts_with('-').then_some(UnixTime::from_secs(1)),
            };
            (FolderKey::new(account, serial, &entry.name), entry)
        };
        FolderList::new(account, (10..).zip(names).map(entry).collect())
    }

    fn names_by_age(list: &FolderList) -> Vec<&str> {
        let names = list.keys().filter_map(|folder| list.name_of(folder));
        names.map(FolderName::as_str).collect()
    }

    #[test]
    fn an_empty_list_shows_the_inbox_and_the_standard_folders() {
        let list = list_of(&[]);
        let names = Vec::from_iter(list.shown().keys().map(FolderName::as_str));
        assert_eq!(
            names,
            ["Archive", "Drafts", "INBOX", "Junk", "Sent", "Trash"]
        );
        assert_eq!(names_by_age(&list), ["INBOX"]);
    }

    #[test]
    fn older_folders_of_one_name_get_numbers_that_no_other_folder_has() {
        let list = list_of(&["a", "a", "a (2)", "a", "-a", "Sent"]);
        let names = ["INBOX", "a (3)", "a (4)", "a (2)", "a", "a", "Sent (2)"];
        assert_eq!(names_by_age(&list), names);
        assert_eq!(list.shown().len(), 6 + 5);
    }

    #[test]
    fn a_standard_folder_keeps_its_use_under_an_imported_name() {
        let list = list_of(&["Sent", "Spam"]);
        let mut entries = list.entries.clone();
        let key = |folder: StandardFolder| folder.key(list.account);
        entries.insert(
            key(StandardFolder::Sent),
            FolderEntry::named(name("Gesendet")),
        );
        entries.insert(key(StandardFolder::Trash), FolderEntry::recovered());
        let list = FolderList::new(list.account, entries);

        let uses = ["Gesendet", "Sent", "Spam", "Trash"].map(|text| list.special_use(&name(text)));
        let expected = [
            Some(StandardFolder::Sent),
            None,
            None,
            Some(StandardFolder::Trash),
        ];
        assert_eq!(uses, expected);
    }

    #[test]
    fn a_damaged_entry_is_shown() {
        let entry = FolderEntry {
            name: name("Rechnungen/\"2026\""),
            deleted_at: Some(UnixTime::from_secs(7)),
        };
        assert_eq!(FolderEntry::decode(&entry.encode()), entry);
        assert_eq!(
            FolderEntry::decode(b"{"),
            FolderEntry::named(name(RECOVERED))
        );
    }
}
