//! Chooses the folder that gets a restored message, and brings that folder back if it is gone.

use std::collections::BTreeMap;

use cassmail_mail::{FolderKey, FolderName};
use cassmail_store::folders::{FolderEntry, FolderList, add_folder, put_subscription};
use cassmail_store::{Store, StoreResult};

/// The folders of a backup or a trash, and those that the account has now.
pub(super) struct RestoredFolders<'a> {
    saved: &'a FolderList,
    current: FolderList,
    /// The saved name of each folder, until it is prepared for mail.
    unprepared: BTreeMap<FolderKey, &'a FolderName>,
}

impl<'a> RestoredFolders<'a> {
    pub(super) fn new(saved: &'a FolderList, current: FolderList) -> Self {
        let mut folders = Self {
            saved,
            current,
            unprepared: BTreeMap::new(),
        };
        for (&folder, entry) in saved.entries() {
            let key = folders.key_for(folder);
            folders.unprepared.insert(key, &entry.name);
        }
        folders
    }

    /// The folder that stands for a saved one: itself, unless that belonged to a removed account.
    pub(super) fn key_for(&self, folder: FolderKey) -> FolderKey {
        let saved_account = self.saved.account();
        let account = self.current.account();
        match self.saved.entries().get(&folder) {
            None => account.inbox(),
            Some(_) if saved_account == account => folder,
            Some(entry) => FolderKey::new(account, folder.serial_in(saved_account), &entry.name),
        }
    }

    /// The name of a prepared folder; none for the INBOX.
    pub(super) fn name_of(&self, folder: FolderKey) -> Option<FolderName> {
        let name = self.current.name_of(folder).cloned();
        name.filter(|name| !name.is_inbox())
    }

    /// Makes a folder exist and be shown; without a store, only in this list. Call it before the
    /// folder gets a message.
    pub(super) async fn prepare(
        &mut self,
        store: Option<&dyn Store>,
        folder: FolderKey,
    ) -> StoreResult<()> {
        let Some(saved_name) = self.unprepared.remove(&folder) else {
            return Ok(());
        };

        // A folder that was only renamed keeps its new name.
        let shown = self.current.shown().iter().find(|&(_, &key)| key == folder);
        let shown = shown.map(|(name, _)| FolderEntry::named(name.clone()));
        let is_gone = shown.is_none();
        let entry = shown.unwrap_or_else(|| self.current.show(folder, saved_name));

        let Some(store) = store else {
            return Ok(());
        };
        let account = self.current.account();
        if is_gone {
            // Many clients show only subscribed folders.
            put_subscription(store, account, &entry.name, true).await?;
        }
        add_folder(store, account, folder, entry).await
    }
}
