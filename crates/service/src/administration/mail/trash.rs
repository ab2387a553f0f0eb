//! Turns the trash on and off, lists it, and empties it. `import/from_trash.rs` restores mail.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, Address};
use cassmail_store::trash::{Purge, TrashEntry, TrashKey, put_trash_days, trash_usage};
use cassmail_store::{StoreFuture, Usage};
use cassmail_telemetry::event;

use super::mailboxes::read_fields;
use crate::administration::domains::AccountWalk;
use crate::administration::older_nodes::NewerSetting;
use crate::administration::{AdminResult, Administration};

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

    /// A page of an account's trash, the newest first, each entry with these header fields.
    pub async fn trashed_messages(
        &self,
        address: &Address,
        before: Option<TrashKey>,
        limit: usize,
        field_names: &[String],
    ) -> AdminResult<Vec<(TrashEntry, BTreeMap<String, String>)>> {
        let (account, profile, _) = self.account(address).await?;
        let entries = self.store.list_trash(account, before, limit).await?;
        let mut page: Vec<_> = entries
            .into_iter()
            .map(|entry| (entry, BTreeMap::new()))
            .collect();

        if !field_names.is_empty() && !page.is_empty() {
            let user = profile.address;
            tracing::info!(event = event::MAILBOX_READ, %user, messages = page.len());
            for (entry, fields) in &mut page {
                *fields =
                    read_fields(self.store.open_trashed(account, entry.key), field_names).await?;
            }
        }
        Ok(page)
    }

    /// Number and size of what [`Self::empty_trash`] would delete.
    pub async fn trash_usage(
        &self,
        address: Option<&Address>,
        purge: Purge<'_>,
    ) -> AdminResult<Usage> {
        self.sum_over(address, &|id| {
            Box::pin(trash_usage(&*self.store, id, purge))
        })
        .await
    }

    /// Deletes messages from the trash of one account, or of all; returns their number and size.
    pub async fn empty_trash(
        &self,
        address: Option<&Address>,
        purge: Purge<'_>,
    ) -> AdminResult<Usage> {
        self.sum_over(address, &|id| self.store.purge(id, purge))
            .await
    }

    /// Sums `usage_of` over the account at `address`, or over all accounts if that is `None`.
    async fn sum_over<'a>(
        &self,
        address: Option<&Address>,
        usage_of: &(dyn Fn(AccountId) -> StoreFuture<'a, Usage> + Sync),
    ) -> AdminResult<Usage> {
        if let Some(address) = address {
            let (account, ..) = self.account(address).await?;
            return Ok(usage_of(account).await?);
        }

        let mut sum = Usage::default();
        for domain in self.domains().await? {
            let read = |(_, id)| async move { Ok(usage_of(id).await?) };
            let walk = AccountWalk::new(&domain.name);
            let (_, usages) = walk.finish(&*self.store, read).await?;
            sum = usages.into_iter().fold(sum, Usage::plus);
        }
        Ok(sum)
    }
}
