//! Finds folders by their names, lists them, and changes their list.
//!
//! No answer rests on the cached list alone: another node may just have changed it. RENAME and
//! DELETE read it in all data centers, so that both sides of a cut mean one folder by one name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_imap::{FolderChange, FolderLimit, Refusal};
use cassmail_mail::{FolderKey, FolderName, StandardFolder};
use cassmail_store::folders::{
    ChosenValidity, FolderEntry, FolderList, FolderListError, MAX_FOLDERS, UidEpoch, add_folder,
    folder_entry, is_within_limit, put_folder_entries, put_subscription, subscriptions,
};
use cassmail_store::{ReadScope, StoreResult};

use super::{Mailbox, after_change, before_change};

/// How long a cached list says which entry to read for a name. Only another folder with the same
/// name can make that wrong.
const FOLDER_LIST_TTL: Duration = Duration::from_mins(1);

/// How often the deleted folders of an account are searched for mail that came late.
const DELETED_CHECK_INTERVAL: Duration = Duration::from_hours(1);

impl Mailbox {
    /// The key of the folder that is shown with a name. A standard folder is written now if this is
    /// its first use.
    pub(super) async fn find_folder(&self, name: &FolderName) -> Result<FolderKey, Refusal> {
        if name.is_inbox() {
            return Ok(self.account_id().inbox());
        }
        let found = self.find_stored(name).await;
        found
            .map_err(|error| self.refusal(&error))?
            .ok_or(Refusal::NoSuchFolder)
    }

    async fn find_stored(&self, name: &FolderName) -> StoreResult<Option<FolderKey>> {
        let account = self.account_id();
        if let Some((key, entry)) = self.cached_entry(name) {
            let is_permanent =
                StandardFolder::for_name(name).is_some_and(|folder| folder.key(account) == key);
            if is_permanent || folder_entry(self.store(), account, key).await? == Some(entry) {
                return Ok(Some(key));
            }
        }

        let list = self.read_list(ReadScope::Complete).await?;
        let Some(&key) = list.shown().get(name) else {
            return Ok(None);
        };
        if !list.entries().contains_key(&key) {
            add_folder(self.store(), account, key, FolderEntry::named(name.clone())).await?;
        }
        Ok(Some(key))
    }

    fn cached_entry(&self, name: &FolderName) -> Option<(FolderKey, FolderEntry)> {
        let (list, read_at) = self.account.folder_list.lock().clone()?;
        let age = self.service.access.clock().now().since(read_at);
        let key = *list.shown().get(name).filter(|_| age < FOLDER_LIST_TTL)?;
        Some((key, list.entries().get(&key)?.clone()))
    }

    async fn read_list(&self, scope: ReadScope) -> StoreResult<Arc<FolderList>> {
        let read_at = self.service.access.clock().now();
        let list = Arc::new(FolderList::read(self.store(), self.account_id(), scope).await?);
        *self.account.folder_list.lock() = Some((Arc::clone(&list), read_at));
        Ok(list)
    }

    /// The list before a RENAME or a DELETE of this name, in which no name depends on another
    /// folder. Refuses once if two folders have had the name: the client may mean either.
    pub(super) async fn settle_list(&self, name: &FolderName) -> Result<Arc<FolderList>, Refusal> {
        let list = self.read_list_everywhere().await?;
        let numbered = list.numbered_entries();
        if numbered.is_empty() {
            return Ok(list);
        }

        let had_name = |key| list.entries()[key].name == *name;
        let is_ambiguous = numbered.keys().any(had_name);
        let changes = numbered.into_iter().map(|(key, entry)| (key, Some(entry)));
        let stored = put_folder_entries(self.store(), self.account_id(), changes.collect()).await;
        stored.map_err(|error| before_change(self.refusal(&error)))?;

        if is_ambiguous {
            return Err(Refusal::AmbiguousName);
        }
        Ok(list)
    }

    async fn read_list_everywhere(&self) -> Result<Arc<FolderList>, Refusal> {
        let error = match self.read_list(ReadScope::Everywhere).await {
            Ok(list) => return Ok(list),
            Err(error) => error,
        };

        let refusal = self.refusal(&error);
        let is_local_fine = self.read_list(ReadScope::Complete).await.is_ok();
        let is_shared = self.store().address_ttl().is_some();
        Err(if is_local_fine && is_shared {
            Refusal::DataCenterAway
        } else {
            refusal
        })
    }

    /// The names of all folders, with their special uses.
    pub(crate) async fn shown_folders(
        &self,
    ) -> Result<BTreeMap<FolderName, Option<StandardFolder>>, Refusal> {
        let list = self.current_list().await;
        let list = list.map_err(|error| before_change(self.refusal(&error)))?;
        let with_use = |name: &FolderName| (name.clone(), list.special_use(name));
        Ok(list.shown().keys().map(with_use).collect())
    }

    /// The list, in which deleted folders are back if they have got mail since.
    async fn current_list(&self) -> StoreResult<Arc<FolderList>> {
        let list = self.read_list(ReadScope::Complete).await?;
        let account = self.account_id();
        let now = self.service.access.clock().now();
        let checks = &self.service.deleted_folder_checks;

        let has_deleted = list
            .entries()
            .values()
            .any(|entry| entry.deleted_at.is_some());
        let checked_at = checks.lock().peek(&account).copied().flatten();
        if !has_deleted || checked_at.is_some_and(|at| now.since(at) < DELETED_CHECK_INTERVAL) {
            return Ok(list);
        }

        let mut list = FolderList::clone(&list);
        let revived = list.show_deleted_with_mail(self.store()).await?;
        let mut changes: BTreeMap<_, _> = revived
            .into_iter()
            .map(|(key, entry)| (key, Some(entry)))
            .collect();
        for folder in Vec::from_iter(list.long_deleted(self.service.access.clock().wall())) {
            let trash = self.store().list_trash(folder, None, 1).await;
            if trash.is_ok_and(|entries| entries.is_empty()) {
                changes.insert(folder, None);
            }
        }

        put_folder_entries(self.store(), account, changes).await?;
        *checks.lock().entry(&account) = Some(now);
        Ok(Arc::new(list))
    }

    /// Shows a folder again that is deleted, but has mail. Call it after adding mail, and after
    /// deleting: if two sessions do both at once, at least one of them sees the other's change.
    pub(super) async fn show_if_deleted_with_mail(&self, folder: FolderKey) {
        if folder.serial_in(self.account_id()) < StandardFolder::FIRST_OTHER_SERIAL {
            return;
        }
        if let Err(error) = Box::pin(self.try_to_show(folder)).await {
            self.events().store_failed(&error);
            self.check_deleted_folders_soon();
        }
    }

    async fn try_to_show(&self, folder: FolderKey) -> StoreResult<()> {
        let account = self.account_id();
        let entry = folder_entry(self.store(), account, folder).await?;
        let Some(entry) = entry.filter(|entry| entry.deleted_at.is_some()) else {
            return Ok(());
        };
        if self.store().list(folder).await?.is_empty() {
            return Ok(());
        }

        let mut list = FolderList::read(self.store(), account, ReadScope::Complete).await?;
        let shown = list.show(folder, &entry.name);
        put_folder_entries(self.store(), account, [(folder, Some(shown))].into()).await
    }

    /// Makes the next LIST on this node look for mail in deleted folders.
    pub(super) fn check_deleted_folders_soon(&self) {
        *self
            .service
            .deleted_folder_checks
            .lock()
            .entry(&self.account_id()) = None;
    }

    pub(crate) async fn subscriptions(&self) -> Result<BTreeSet<FolderName>, Refusal> {
        let names = subscriptions(self.store(), self.account_id()).await;
        names.map_err(|error| self.refusal(&error))
    }

    pub(crate) async fn change_folders(&self, change: FolderChange) -> Result<(), Refusal> {
        let _turn = self.account.change.lock().await;
        match change {
            FolderChange::Create(name) => self.create(name).await,
            FolderChange::Rename { from, to } => self.rename(&from, &to).await,
            FolderChange::Subscribe(name) => self.set_subscribed(&name, true).await,
            FolderChange::Unsubscribe(name) => self.set_subscribed(&name, false).await,
        }
    }

    async fn create(&self, name: FolderName) -> Result<(), Refusal> {
        let now = self.service.access.clock().wall();
        let list = self.read_list(ReadScope::Complete).await;
        let list = list.map_err(|error| self.refusal(&error))?;

        let key = list.plan_creation(&name, self.epoch().await?, now);
        let key = key.map_err(refusal_of_change)?;

        let added = add_folder(
            self.store(),
            self.account_id(),
            key,
            FolderEntry::named(name),
        );
        added.await.map_err(|error| self.refusal(&error))
    }

    async fn rename(&self, from: &FolderName, to: &FolderName) -> Result<(), Refusal> {
        let mut list = self.settle_list(from).await?;
        let renaming = list.plan_renaming(from, to).map_err(refusal_of_change)?;

        for folder in renaming.ambiguous {
            let epoch = self.epoch().await?;
            let changed = self.change_validity(&list, folder, epoch).await;
            list = changed.map_err(|error| self.refusal(&error))?;
        }

        let entries = renaming.entries.into_iter();
        let changes = entries.map(|(key, entry)| (key, Some(entry))).collect();
        let renamed = put_folder_entries(self.store(), self.account_id(), changes);
        renamed
            .await
            .map_err(|error| after_change(self.refusal(&error)))
    }

    /// Gives a folder the UIDVALIDITY of a new one, which is recorded as deleted so that no other
    /// gets it. Returns the list afterwards.
    async fn change_validity(
        &self,
        list: &FolderList,
        folder: FolderKey,
        epoch: UidEpoch,
    ) -> StoreResult<Arc<FolderList>> {
        let account = self.account_id();
        let now = self.service.access.clock().wall();
        let placeholder = FolderEntry {
            deleted_at: Some(now),
            ..FolderEntry::recovered()
        };
        let key = FolderKey::new(account, list.next_serial(epoch, now), &placeholder.name);
        put_folder_entries(self.store(), account, [(key, Some(placeholder))].into()).await?;

        let validity = epoch.default_validity(key);
        let folders = self.service.folders();
        folders.create_folder(account, folder).await?;
        folders
            .set_validity(folder, ChosenValidity { epoch, validity })
            .await?;
        self.read_list(ReadScope::Complete).await
    }

    async fn set_subscribed(&self, name: &FolderName, is_subscribed: bool) -> Result<(), Refusal> {
        if is_subscribed && !is_within_limit(self.subscriptions().await?.iter().chain([name])) {
            return Err(Refusal::Limit(FolderLimit::Subscriptions(MAX_FOLDERS)));
        }
        let stored = put_subscription(self.store(), self.account_id(), name, is_subscribed);
        stored.await.map_err(|error| self.refusal(&error))
    }

    /// The epoch as it is now: a restore may have begun another one since the first login.
    async fn epoch(&self) -> Result<UidEpoch, Refusal> {
        let now = self.service.access.clock().wall();
        let epoch = self.service.folders().begin_uids(now).await;
        epoch.map_err(|error| before_change(self.refusal(&error)))
    }
}

pub(super) fn refusal_of_change(error: FolderListError) -> Refusal {
    match error {
        FolderListError::Missing => Refusal::NoSuchFolder,
        FolderListError::Exists => Refusal::FolderExists,
        FolderListError::Permanent => {
            Refusal::Cannot("the INBOX and the standard folders cannot be renamed or deleted")
        }
        FolderListError::OnlyLevel => Refusal::Cannot("the name has only the folders below it"),
        FolderListError::IntoItself => Refusal::Cannot("a folder cannot be moved into itself"),
        FolderListError::Full => Refusal::Limit(FolderLimit::Folders(MAX_FOLDERS)),
        FolderListError::Name(error) => Refusal::Name(error),
    }
}
