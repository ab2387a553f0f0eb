//! Compares folders with the lists of their accounts.
//!
//! A folder with mail gets an entry if it has none, and a removed account loses its list: the names
//! of folders are their user's text.

use cassmail_mail::{AccountId, FolderKey};
use cassmail_store::folders::FolderEntry;
use cassmail_store::sets::ItemSet;
use cassmail_store::{Items, StoreResult, item_changes};

use super::suspects::Checker;
use super::{Count, Finding, Run, SCRUB};
use crate::cluster::profiles::ConsistencyProfile;

impl Checker<'_> {
    /// Adds the account to findings in a folder whose key does not say it.
    pub(super) async fn name_account(
        &self,
        folder: FolderKey,
        findings: &mut [Finding],
    ) -> StoreResult<()> {
        if findings.is_empty() {
            return Ok(());
        }

        let account = self
            .core
            .account_of_folder(ConsistencyProfile::Read, SCRUB, folder);
        let account = account.await?;
        for finding in findings {
            finding.account = finding.account.or(account);
        }
        Ok(())
    }

    /// Whether a folder has mail, although no replica has an entry for it.
    pub(super) async fn lacks_entry(
        &self,
        account: AccountId,
        folder: FolderKey,
    ) -> StoreResult<bool> {
        let set = ItemSet::MailFolders(account);
        let key = folder.to_string();
        if !self
            .core
            .find_rows(&set, &[key.clone()].into())
            .await?
            .is_empty()
        {
            return Ok(false);
        }

        // The mail first: its entry was written before it.
        let directory = self.core.directory(SCRUB, folder).await?;
        if self
            .core
            .list_buckets(SCRUB, folder, &directory)
            .await?
            .is_empty()
        {
            return Ok(false);
        }
        let entries = self.core.read_items(&set, ConsistencyProfile::Proof, SCRUB);
        Ok(!entries.await?.contains_key(&key))
    }

    /// The changes that empty those sets of a removed account which have names of folders.
    pub(super) async fn leftover_names(
        &self,
        account: AccountId,
    ) -> StoreResult<Vec<(ItemSet, Items)>> {
        let mut changes = Vec::new();
        for set in [
            ItemSet::MailFolders(account),
            ItemSet::Subscriptions(account),
        ] {
            let items = self
                .core
                .read_items(&set, ConsistencyProfile::Walk, SCRUB)
                .await?;
            if !items.is_empty() {
                changes.push((set, item_changes(&items, Items::new())));
            }
        }
        Ok(changes)
    }
}

impl Run<'_> {
    pub(super) async fn add_entry(&mut self, account: AccountId, folder: FolderKey) {
        if !self.may_fix() {
            return;
        }
        let entry = [(folder.to_string(), FolderEntry::recovered().encode())].into();
        let added = self
            .core
            .put_items(&ItemSet::MailFolders(account), entry)
            .await;
        if self.done(&added) {
            self.report.add(Count::NamedFolders, 1);
        }
    }

    pub(super) async fn drop_names(&mut self, set: &ItemSet, removals: Items) {
        let dropped = self.core.put_items(set, removals).await;
        if self.done(&dropped) {
            self.report.add(Count::RemovedLeftovers, 1);
        }
    }
}
