//! Turns the trash on and off, lists it, and empties it. `import/from_trash.rs` gives mail back.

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

    /// Sets the days for later removals, at most [`MAX_TRASH_DAYS`](crate::MAX_TRASH_DAYS).
    pub async fn set_trash_days(&self, days: u16) -> AdminResult<()> {
        if days == 0 && self.trash_days().await?.is_none() {
            return Ok(());
        }
        if days > 0 {
            self.check_all_nodes_know(NewerSetting::Trash).await?;
        }
        put_trash_days(&*self.store, days).await?;
        self.trash_days().await.map(drop)
    }

    /// A page of an account's trash, the newest first, each entry with these header fields.
    pub async fn trashed_messages(
        &self,
        address: &Address,
        before: Option<TrashKey>,
        limit: usize,
        names: &[String],
    ) -> AdminResult<Vec<(TrashEntry, BTreeMap<String, String>)>> {
        let (account, profile, _) = self.account(address).await?;
        let entries = self.store.list_trash(account, before, limit).await?;
        let mut page: Vec<_> = entries
            .into_iter()
            .map(|one| (one, BTreeMap::new()))
            .collect();
        if !names.is_empty() && !page.is_empty() {
            let user = profile.address;
            tracing::info!(event = event::MAILBOX_READ, %user, messages = page.len());
            for (entry, fields) in &mut page {
                *fields = read_fields(self.store.open_trashed(account, entry.key), names).await?;
            }
        }
        Ok(page)
    }

    /// Number and size of what [`Self::empty_trash`] would delete.
    pub async fn trash_usage(&self, of: Option<&Address>, which: Purge<'_>) -> AdminResult<Usage> {
        self.sum_over(of, &|id| Box::pin(trash_usage(&*self.store, id, which)))
            .await
    }

    /// Deletes messages from the trash of one account, or of all; returns their number and size.
    pub async fn empty_trash(&self, of: Option<&Address>, which: Purge<'_>) -> AdminResult<Usage> {
        self.sum_over(of, &|id| self.store.purge(id, which)).await
    }

    async fn sum_over<'a>(
        &self,
        of: Option<&Address>,
        step: &(dyn Fn(AccountId) -> StoreFuture<'a, Usage> + Sync),
    ) -> AdminResult<Usage> {
        if let Some(address) = of {
            let (account, ..) = self.account(address).await?;
            return Ok(step(account).await?);
        }
        let mut sum = Usage::default();
        for domain in self.domains().await? {
            let step = |(_, id)| async move { Ok(step(id).await?) };
            let walk = AccountWalk::new(&domain.name);
            let (_, all) = walk.finish(&*self.store, step).await?;
            sum = all.into_iter().fold(sum, Usage::plus);
        }
        Ok(sum)
    }
}
