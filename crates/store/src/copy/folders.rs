//! Copies the list of the folders of an account, with those that are deleted: they may have mail.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, Address, FolderKey};

use super::{Copier, CopyError, CopyFault};
use crate::folders::{FolderEntry, FolderList, add_folder, put_folder_entries};
use crate::{ErrorKind, ReadScope};

impl Copier<'_> {
    /// Gives the target the folders of the source, and returns those whose mail has to be copied.
    /// A pass also renames folders, and removes those that the source no longer has.
    pub(super) async fn copy_folder_list(
        &self,
        address: &Address,
        account: AccountId,
    ) -> Result<Vec<FolderKey>, CopyError> {
        if self.imap.is_none() {
            return Ok(vec![account.inbox()]);
        }
        let wanted = FolderList::read(&**self.source, account, ReadScope::Everywhere).await;
        let wanted = wanted.map_err(CopyError::Source)?;
        let found = self.target_folders(account).await?;
        if wanted.entries().is_empty() && found.entries().is_empty() {
            return Ok(vec![account.inbox()]);
        }

        let mut expected = found.entries().clone();
        if wanted != found && self.may_replace().await? {
            self.remove_other_folders(address, account, &wanted, &found)
                .await?;
            expected.clear();
        }
        for (&folder, entry) in wanted.entries() {
            let entry = expected.entry(folder).or_insert_with(|| entry.clone());
            self.create_in_target(account, folder, entry, &found)
                .await?;
        }

        if *self.target_folders(account).await?.entries() != expected {
            self.add_fault(CopyFault::UidList(address.clone()));
        }
        Ok(wanted.keys().collect())
    }

    async fn target_folders(&self, account: AccountId) -> Result<FolderList, CopyError> {
        let list = FolderList::read(&**self.target, account, ReadScope::Everywhere).await;
        list.map_err(CopyError::Target)
    }

    /// An interrupted copy may have left an entry without its folder.
    async fn create_in_target(
        &self,
        account: AccountId,
        folder: FolderKey,
        entry: &FolderEntry,
        found: &FolderList,
    ) -> Result<(), CopyError> {
        let has_entry = found.entries().get(&folder) == Some(entry);
        let created = if has_entry {
            self.target.folders().create_folder(account, folder).await
        } else {
            add_folder(&**self.target, account, folder, entry.clone()).await
        };
        match created {
            // The account was removed there, which the comparison of the lists reports.
            Err(error) if error.kind() == ErrorKind::Missing => Ok(()),
            created => created.map_err(CopyError::Target),
        }
    }

    /// Each entry goes after the mail of its folder, so that a repetition finds the rest.
    async fn remove_other_folders(
        &self,
        address: &Address,
        account: AccountId,
        wanted: &FolderList,
        found: &FolderList,
    ) -> Result<(), CopyError> {
        let mut removals = BTreeMap::new();
        for &folder in found.entries().keys() {
            if !wanted.entries().contains_key(&folder) {
                self.copy_messages(address, account, folder, &[], None)
                    .await?;
                removals.insert(folder, None);
            }
        }

        let removed = put_folder_entries(&**self.target, account, removals).await;
        removed.map_err(CopyError::Target)
    }
}
