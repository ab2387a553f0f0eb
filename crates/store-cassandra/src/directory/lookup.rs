//! Looks up an account for a delivery or a login: one read, which also serves what follows.
//!
//! The store keeps the newest bucket for the delivery. The login gets the directory as its view.

use std::sync::Arc;

use cassmail_mail::AccountId;
use cassmail_store::{AccountLookup, Feature, MailboxView, StoreResult};
use tokio::sync::Semaphore;

use crate::cassandra::Core;
use crate::error::Verb;

/// At most this many accounts are copied at once in the background; others at their next look-up.
const MAX_CONCURRENT_COPIES: usize = 16;

/// A permit for each account that is being copied.
pub(crate) struct CopyPermits(Arc<Semaphore>);

impl Default for CopyPermits {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_CONCURRENT_COPIES)))
    }
}

impl Core {
    /// Implements [`Accounts::look_up`](cassmail_store::Accounts::look_up).
    pub(super) async fn look_up(
        self: &Arc<Self>,
        verb: Verb,
        id: AccountId,
    ) -> StoreResult<Option<AccountLookup>> {
        let slot = self.current_buckets.slot(id);
        let (mut head, directory) = self.mailbox(verb, id).await?;
        // A name without an account has to cost the same as one with an account.
        if head.lifecycle.is_none() && self.all_nodes_know(Feature::AccountCopies) {
            self.current_buckets.forget(id);
            return Ok(None);
        }
        let (is_copied, count) = (head.copy.is_some(), head.count.take());
        let account_row = self.copy_or_original(verb, id, head).await?;
        let existing = self.if_existing(verb, id, account_row).await?;
        let Some((profile, credentials)) = existing.and_then(|row| row.account) else {
            self.current_buckets.forget(id);
            return Ok(None);
        };
        if !is_copied {
            self.copy_in_background(id);
        }
        self.offer_bucket(&slot, &directory);
        Ok(Some(AccountLookup {
            profile,
            credentials,
            count,
            view: MailboxView::new(directory),
        }))
    }

    fn copy_in_background(self: &Arc<Self>, id: AccountId) {
        if !self.all_nodes_know(Feature::AccountCopies) || self.session.breaker.is_degraded() {
            return;
        }
        if let Ok(permit) = Arc::clone(&self.copy_permits.0).try_acquire_owned() {
            self.in_background(move |core| async move {
                let _permit = permit;
                core.copy_account("copy an account to its mailbox", id)
                    .await
            });
        }
    }
}
