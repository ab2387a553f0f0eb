//! Turns the trash on and off, lists it, and empties it. `import/from_trash.rs` restores mail.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cassmail_mail::{AccountId, Address, Domain, FolderKey};
use cassmail_store::directory::DomainEntry;
use cassmail_store::trash::{
    Purge, TrashEntry, TrashKey, note_domain_trash, put_trash_days, trash_usage,
};
use cassmail_store::{ErrorKind, StoreFuture, Usage};
use cassmail_telemetry::event;

use super::FolderPath;
use super::message_header::read_fields;
use crate::administration::domains::AccountWalk;
use crate::administration::older_nodes::NewerSetting;
use crate::administration::{AdminResult, Administration};

/// Whose trash is counted or emptied.
#[derive(Debug, Clone)]
pub enum TrashOwner {
    /// One account.
    Account(Address),
    /// The accounts of a domain.
    Domain(Domain),
    /// All accounts.
    All,
}

impl Administration {
    /// For how many days removed messages are kept; none if the trash was never on.
    pub async fn trash_days(&self) -> AdminResult<Option<u16>> {
        Ok(self.trash.read_days().await?)
    }

    /// Sets for how many days the trash keeps messages that are removed from now on: 0 turns it
    /// off, and the maximum is [`MAX_TRASH_DAYS`](crate::MAX_TRASH_DAYS).
    pub async fn set_trash_days(&self, days: u16) -> AdminResult<()> {
        if days == 0 && self.trash_days().await?.is_none() {
            return Ok(());
        }
        if days > 0 {
            self.check_all_nodes_know(NewerSetting::Trash).await?;
        }

        put_trash_days(&*self.store, days).await?;
        // The read refreshes the cached days of this node.
        self.trash_days().await.map(drop)
    }

    /// The days that apply to a domain: its own, or those of the server.
    pub async fn trash_days_of(&self, domain: &Domain) -> AdminResult<u16> {
        Ok(self.trash.days_of(domain).await?)
    }

    /// Gives a domain days of its own; with none, it has those of the server again.
    pub async fn set_trash_days_of(&self, domain: &Domain, days: Option<u16>) -> AdminResult<()> {
        let entry = self.hosted(domain).await?;
        if days.is_some() {
            self.check_all_nodes_know(NewerSetting::DomainTrash).await?;
        }
        if days > Some(0) {
            note_domain_trash(&*self.store).await?;
            self.trash.read_days().await?;
        }

        self.change_domain(&entry, DomainEntry::TRASH_DAYS.set(days))
            .await
    }

    /// The size of an account's trash, for lists; none if no trash was ever on, or it is damaged.
    pub(crate) async fn trash_size(&self, account: AccountId) -> AdminResult<Option<Usage>> {
        if self.trash.days().await?.is_none() {
            return Ok(None);
        }
        match self.count_trash(account, None).await {
            Err(error) if error.kind() == ErrorKind::Corrupt => Ok(None),
            usage => Ok(Some(usage?)),
        }
    }

    /// A page of a folder's trash, the newest first, each entry with these header fields.
    pub async fn trashed_messages(
        &self,
        path: impl Into<FolderPath<'_>>,
        before: Option<TrashKey>,
        limit: usize,
        field_names: &[String],
    ) -> AdminResult<Vec<(TrashEntry, BTreeMap<String, String>)>> {
        let path = path.into();
        let (account, profile, _) = self.account(path.address).await?;
        let mut entries = Vec::new();
        for folder in self.folder_keys(account, path).await? {
            let trashed = self.store.list_trash(folder, before, limit).await?;
            entries.extend(trashed.into_iter().map(|entry| (folder, entry)));
        }
        entries.sort_by_key(|(_, entry)| Reverse(entry.key));
        entries.truncate(limit);

        if !field_names.is_empty() {
            let user = profile.address;
            tracing::info!(event = event::MAILBOX_READ, %user, messages = entries.len());
        }
        let mut page = Vec::new();
        for (folder, entry) in entries {
            let mut fields = BTreeMap::new();
            if !field_names.is_empty() {
                let body = self.store.open_trashed(folder, entry.key);
                fields = read_fields(body, field_names).await?;
            }
            page.push((entry, fields));
        }
        Ok(page)
    }

    /// Number and size of what [`Self::empty_trash`] would delete.
    pub async fn trash_usage(&self, owner: TrashOwner, purge: Purge<'_>) -> AdminResult<Usage> {
        self.sum_over(owner, &|folder| {
            Box::pin(trash_usage(&*self.store, folder, purge))
        })
        .await
    }

    /// Deletes messages from the trash; returns their number and size.
    pub async fn empty_trash(&self, owner: TrashOwner, purge: Purge<'_>) -> AdminResult<Usage> {
        self.sum_over(owner, &|folder| self.store.purge(folder, purge))
            .await
    }

    /// Sums `usage_of` over all folders of the accounts of an owner.
    async fn sum_over<'a>(
        &self,
        owner: TrashOwner,
        usage_of: &(dyn Fn(FolderKey) -> StoreFuture<'a, Usage> + Sync),
    ) -> AdminResult<Usage> {
        let of_account = |account| async move {
            let mut sum = Usage::default();
            for folder in self.folder_list(account).await?.keys() {
                sum = sum.plus(usage_of(folder).await?);
            }
            Ok(sum)
        };

        let domains = match owner {
            TrashOwner::Account(address) => {
                let (account, ..) = self.account(&address).await?;
                return of_account(account).await;
            }
            TrashOwner::Domain(name) => vec![self.hosted(&name).await?],
            TrashOwner::All => self.domains().await?,
        };

        let mut sum = Usage::default();
        for domain in domains {
            let read = |(_, id): (_, AccountId)| of_account(id);
            let walk = AccountWalk::new(&domain.name);
            let (_, usages) = walk.finish(&*self.store, read).await?;
            sum = usages.into_iter().fold(sum, Usage::plus);
        }
        Ok(sum)
    }
}
