//! The folders of an account, for administrators: finds one by its name, and lists all.

use cassmail_mail::{AccountId, Address, FolderKey, FolderName};
use cassmail_store::folders::FolderList;
use cassmail_store::trash::{Purge, trash_usage};
use cassmail_store::{ReadScope, StoreResult, Usage};

use crate::administration::{AdminResult, Administration, AdministrationError};

/// A folder of an account. An address alone means its INBOX.
#[derive(Debug, Clone, Copy)]
pub struct FolderPath<'a> {
    /// The address of the account.
    pub address: &'a Address,
    /// None for the INBOX.
    pub folder: Option<&'a FolderName>,
}

impl<'a> From<&'a Address> for FolderPath<'a> {
    fn from(address: &'a Address) -> Self {
        Self {
            address,
            folder: None,
        }
    }
}

/// A folder in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FolderReport {
    /// Its name.
    pub name: FolderName,
    /// Number and size of its messages.
    pub usage: Usage,
    /// Number and size of the messages that were removed from it, and are still kept.
    pub trash: Usage,
    /// Whether its owner has deleted it, so that only its trash is left.
    pub is_deleted: bool,
}

impl Administration {
    /// Whether IMAP is on in this process, so that users see their folders.
    pub fn serves_imap(&self) -> bool {
        self.serves_imap
    }

    /// The folders of an account with their sizes, the INBOX first. A deleted folder is listed
    /// while its trash has mail.
    pub async fn folders(&self, address: &Address) -> AdminResult<Vec<FolderReport>> {
        let (account, ..) = self.account(address).await?;
        let list = self.folders_with_mail_shown(account).await?;
        let has_trash = self.trash.days().await?.is_some();

        let shown = list.shown().iter().map(|(name, &key)| (name, key, false));
        let entries = list.entries().iter();
        let deleted = entries.filter(|(_, entry)| entry.deleted_at.is_some());
        let deleted = deleted.map(|(&key, entry)| (&entry.name, key, true));

        let mut reports = Vec::new();
        for (name, folder, is_deleted) in Vec::from_iter(shown.chain(deleted)) {
            let mut report = FolderReport {
                name: name.clone(),
                usage: Usage::of(&self.store.list(folder).await?),
                trash: Usage::default(),
                is_deleted,
            };
            if has_trash {
                report.trash = trash_usage(&*self.store, folder, Purge::All).await?;
            }
            if !is_deleted || report.trash.messages > 0 {
                reports.push(report);
            }
        }

        reports.sort_by_key(|report| !report.name.is_inbox());
        Ok(reports)
    }

    pub(crate) async fn folder_list(&self, account: AccountId) -> StoreResult<FolderList> {
        FolderList::read(&*self.store, account, ReadScope::Local).await
    }

    /// The list as the next LIST of its owner has it.
    pub(super) async fn folders_with_mail_shown(
        &self,
        account: AccountId,
    ) -> StoreResult<FolderList> {
        let mut list = self.folder_list(account).await?;
        list.show_deleted_with_mail(&*self.store).await?;
        Ok(list)
    }

    /// The keys of the folders of this account that have or had a name: at least one, and first the
    /// one that is shown.
    pub(crate) async fn folder_keys(
        &self,
        account: AccountId,
        path: FolderPath<'_>,
    ) -> AdminResult<Vec<FolderKey>> {
        let Some(name) = path.folder.filter(|name| !name.is_inbox()) else {
            return Ok(vec![account.inbox()]);
        };

        let found = self.folders_with_mail_shown(account).await?.find_all(name);
        if found.is_empty() {
            let address = path.address.clone();
            return Err(AdministrationError::NoSuchFolder(address, name.clone()));
        }
        Ok(found)
    }
}
