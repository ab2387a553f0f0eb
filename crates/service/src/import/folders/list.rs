//! Makes the folders and the subscriptions of a mailbox follow those of an old server.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{AccountId, Address, FolderKey, FolderName, StandardFolder, Uid};
use cassmail_store::ReadScope;
use cassmail_store::folders::{
    FolderEntry, FolderList, MAX_FOLDERS, UidEpoch, add_folder, is_within_limit,
    put_folder_entries, put_subscription, subscriptions, uid_list_if_any,
};
use cassmail_store::sets::{
    ImportDigest, ImportedFolder, first_import_epoch, imported_folders, put_first_import_epoch,
    put_imported_folders, put_imported_uids,
};

use super::{UniqueIdScope, placement};
use crate::administration::{AdminResult, AdministrationError};
use crate::import::matching::is_doubtful;
use crate::import::{Importer, OldFolder, Vanished};

/// All folders of a mailbox on another server.
#[derive(Debug, Clone, Default)]
pub struct OldFolderList {
    /// The name of the source, which is the same in each run.
    pub source: String,
    /// Each folder with the number of its messages, also the INBOX. No two have the same name.
    pub folders: Vec<(OldFolder, usize)>,
    /// The names to which its user has subscribed.
    pub subscriptions: BTreeSet<FolderName>,
    /// What an administrator has decided about the mail of folders that the list does not have.
    pub vanished: Option<Vanished>,
    /// Whether the old server is no longer in use.
    pub is_last: bool,
}

/// What became of the imported folders that a list no longer has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FolderListPlan {
    /// Messages that were removed with their folders.
    pub removed: usize,
    /// Messages that stayed: they are many, or came from another source.
    pub doubtful: usize,
}

/// What an import would make of an old folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlannedFolder {
    /// The use that clients would be told of.
    pub special_use: Option<StandardFolder>,
    /// Whether the folder has given UIDs here, so that it cannot get the old ones.
    pub has_own_uids: bool,
}

/// The folders of both servers.
struct Comparison {
    is_closed: bool,
    here: FolderList,
    imported: BTreeMap<FolderName, ImportedFolder>,
    /// The folder here for each old one.
    keys: Vec<FolderKey>,
    subscribed: BTreeSet<FolderName>,
}

impl Importer {
    /// Says what [`Importer::begin_folders`] would make of each folder, and changes nothing.
    pub async fn check_folders(
        &self,
        address: &Address,
        old: &OldFolderList,
    ) -> AdminResult<Vec<PlannedFolder>> {
        self.mail_folders()?;
        let epoch = UidEpoch::beginning(self.administration.clock.wall(), None);
        let comparison = self.compare_folders(address, old, epoch).await?;
        let account = comparison.here.account();

        let mut planned = Vec::new();
        for ((folder, _), &key) in old.folders.iter().zip(&comparison.keys) {
            let old_validity = folder.numbering.map(|numbering| numbering.validity);
            let here = uid_list_if_any(&*self.administration.store, key).await?;
            planned.push(PlannedFolder {
                special_use: special_use(account, key),
                has_own_uids: here.is_some_and(|here| {
                    here.uid_next > Uid::FIRST && here.validity != old_validity
                }),
            });
        }
        Ok(planned)
    }

    /// Creates the folders that are missing. While the mailbox is closed, it also removes those
    /// that the old server no longer has, and its subscriptions replace those here.
    pub async fn begin_folders(
        &self,
        address: &Address,
        old: &OldFolderList,
    ) -> AdminResult<FolderListPlan> {
        let now = self.administration.clock.wall();
        let epoch = self.mail_folders()?.begin_uids(now).await?;
        let comparison = self.compare_folders(address, old, epoch).await?;
        if !comparison.is_closed && comparison.imported.is_empty() && !old.is_last {
            return Err(AdministrationError::EarlyImport(address.clone()));
        }

        let store = &*self.administration.store;
        let account = comparison.here.account();
        if first_import_epoch(store, account).await?.is_none() {
            put_first_import_epoch(store, account, epoch).await?;
        }

        // A folder is recorded last, so that an interrupted run takes all of its steps again.
        self.add_folders(old, &comparison).await?;
        self.follow_subscriptions(old, &comparison).await?;
        self.record_folders(old, &comparison).await?;

        if !comparison.is_closed || old.vanished == Some(Vanished::Keep) {
            return Ok(FolderListPlan::default());
        }
        self.remove_vanished_folders(address, old, &comparison)
            .await
    }

    async fn compare_folders(
        &self,
        address: &Address,
        old: &OldFolderList,
        epoch: UidEpoch,
    ) -> AdminResult<Comparison> {
        let (account, profile, _) = self.administration.account(address).await?;
        let store = &*self.administration.store;
        let here = FolderList::read(store, account, ReadScope::Complete).await?;
        let imported = imported_folders(store, account).await?;
        let subscribed = subscriptions(store, account).await?;

        let names = here.shown().keys().chain(old.names());
        if !is_within_limit(names) || !is_within_limit(subscribed.union(&old.subscriptions)) {
            let address = address.clone();
            return Err(AdministrationError::TooManyFolders(address, MAX_FOLDERS));
        }

        let next_serial = here.next_serial(epoch, self.administration.clock.wall());
        Ok(Comparison {
            is_closed: profile.awaits_import,
            keys: placement::place(old, &here, &imported, next_serial),
            here,
            imported,
            subscribed,
        })
    }

    async fn add_folders(&self, old: &OldFolderList, comparison: &Comparison) -> AdminResult<()> {
        let account = comparison.here.account();
        for (name, &key) in old.names().zip(&comparison.keys) {
            if !key.is_inbox() && !comparison.imported.contains_key(name) {
                let entry = FolderEntry::named(name.clone());
                add_folder(&*self.administration.store, account, key, entry).await?;
            }
        }
        Ok(())
    }

    /// An open mailbox follows only for the folders that are imported for the first time.
    async fn follow_subscriptions(
        &self,
        old: &OldFolderList,
        comparison: &Comparison,
    ) -> AdminResult<()> {
        let account = comparison.here.account();
        let mut names = BTreeSet::new();
        for (name, &key) in old.names().zip(&comparison.keys) {
            if comparison.is_closed || !comparison.imported.contains_key(name) {
                names.insert(name.clone());
                // A standard folder starts subscribed under its own name, which may be gone now.
                names.extend(special_use(account, key).map(StandardFolder::name));
            }
        }
        if comparison.is_closed {
            names.extend(old.subscriptions.iter().cloned());
        }

        let store = &*self.administration.store;
        for name in names.iter().filter(|name| !name.is_inbox()) {
            let is_subscribed = old.subscriptions.contains(name);
            if is_subscribed != comparison.subscribed.contains(name) {
                put_subscription(store, account, name, is_subscribed).await?;
            }
        }
        Ok(())
    }

    async fn record_folders(
        &self,
        old: &OldFolderList,
        comparison: &Comparison,
    ) -> AdminResult<()> {
        let source = Some(ImportDigest::of_name(&old.source));
        let mut changes = Vec::new();
        for ((old_folder, _), &key) in old.folders.iter().zip(&comparison.keys) {
            let name = &old_folder.name;
            let recorded = comparison.imported.get(name);
            let is_only_source = old.vanished == Some(Vanished::Remove)
                || recorded.is_none_or(|recorded| recorded.source == source);

            // After the opening, a folder keeps the UIDVALIDITY that it was given.
            let given = recorded.and_then(|recorded| recorded.validity);
            let listed = old_folder.numbering.map(|numbering| numbering.validity);
            let folder = ImportedFolder {
                key,
                validity: given.filter(|_| !comparison.is_closed).or(listed),
                source: source.filter(|_| is_only_source),
            };
            if recorded != Some(&folder) {
                changes.push((name, Some(folder)));
            }
        }

        let account = comparison.here.account();
        Ok(put_imported_folders(&*self.administration.store, account, changes).await?)
    }

    async fn remove_vanished_folders(
        &self,
        address: &Address,
        old: &OldFolderList,
        comparison: &Comparison,
    ) -> AdminResult<FolderListPlan> {
        let source = Some(ImportDigest::of_name(&old.source));
        let names: BTreeSet<_> = old.names().collect();
        let listed = old.folders.iter().map(|(_, messages)| messages).sum();
        let is_gone = |name: &FolderName| !name.is_inbox() && !names.contains(name);

        let mut gone = Vec::new();
        for (name, folder) in &comparison.imported {
            if is_gone(name) {
                let entries = self.administration.store.list(folder.key).await?;
                let scope = UniqueIdScope::of(name);
                let own = entries.iter().filter(|entry| scope.contains(entry));
                let own = own.map(|entry| (entry.id, ImportDigest::of(&entry.uidl())));
                gone.push((name, folder, Vec::from_iter(own)));
            }
        }
        let are_many = is_doubtful(gone.iter().map(|(.., own)| own.len()).sum(), listed);

        let mut plan = FolderListPlan::default();
        for (name, folder, messages) in gone {
            if (are_many || folder.source != source) && old.vanished != Some(Vanished::Remove) {
                plan.doubtful += messages.len();
                continue;
            }
            self.withdraw(address, folder.key, &messages).await?;
            self.forget_folder(&comparison.here, name, folder.key)
                .await?;
            plan.removed += messages.len();
        }
        Ok(plan)
    }

    /// Deletes a folder whose imported mail is removed. If it has other mail, LIST brings it back.
    async fn forget_folder(
        &self,
        here: &FolderList,
        name: &FolderName,
        key: FolderKey,
    ) -> AdminResult<()> {
        let store = &*self.administration.store;
        let account = here.account();
        if special_use(account, key).is_none() {
            let entry = FolderEntry {
                name: name.clone(),
                deleted_at: Some(self.administration.clock.wall()),
            };
            put_folder_entries(store, account, [(key, Some(entry))].into()).await?;
            put_subscription(store, account, name, false).await?;
        }

        put_imported_uids(store, account, key, None).await?;
        Ok(put_imported_folders(store, account, vec![(name, None)]).await?)
    }
}

impl OldFolderList {
    fn names(&self) -> impl Iterator<Item = &FolderName> {
        self.folders.iter().map(|(folder, _)| &folder.name)
    }
}

fn special_use(account: AccountId, key: FolderKey) -> Option<StandardFolder> {
    let has_key = |folder: &StandardFolder| folder.key(account) == key;
    StandardFolder::ALL.into_iter().find(has_key)
}
