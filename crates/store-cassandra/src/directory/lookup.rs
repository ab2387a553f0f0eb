//! Looks up an account for a delivery or a login: one read, which also serves what follows.
//!
//! The store keeps the newest bucket for the delivery. Only a login reads the whole directory, and
//! gets it as its view.

use std::sync::Arc;

use cassmail_mail::{AccountId, Address};
use cassmail_store::{AccountLookup, AddressLookup, Feature, MailboxView, StoreResult};
use tokio::sync::Semaphore;

use crate::cassandra::Core;
use crate::directory::account_rows::MailboxHead;
use crate::directory::accounts::Lifecycle;
use crate::directory::address_mark::{AddressMark, first_account, first_entry};
use crate::error::Verb;
use crate::mail::buckets::{NewestBucket, Slot};

/// At most this many accounts are upgraded at once; others at their next look-up.
const MAX_CONCURRENT_COPIES: usize = 16;

/// A permit for each account that is being copied or marked.
pub(crate) struct CopyPermits(Arc<Semaphore>);

impl Default for CopyPermits {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_CONCURRENT_COPIES)))
    }
}

/// What follows a look-up, which decides how much of the directory it reads.
#[derive(Debug, Clone, Copy)]
pub(super) enum LookupPurpose {
    /// Needs only the newest bucket.
    Delivery,
    /// Needs all buckets.
    Listing,
}

/// What a look-up has read of the directory of a mailbox.
struct MailboxRead {
    slot: Slot,
    head: MailboxHead,
    newest: NewestBucket,
    /// Empty unless the whole directory was read.
    view: MailboxView,
}

impl Core {
    /// Implements [`Accounts::look_up_address`](cassmail_store::Accounts::look_up_address).
    pub(super) async fn look_up_address(
        self: &Arc<Self>,
        verb: Verb,
        address: Address,
        purpose: LookupPurpose,
    ) -> StoreResult<Option<AddressLookup>> {
        if !self.all_nodes_know(Feature::LargeClusters) {
            return Ok(self
                .address_row(verb, &address)
                .await?
                .entry
                .map(Into::into));
        }

        let id = first_account(&address);
        let mailbox = self.read_mailbox(verb, id, purpose).await?;
        let mark = self.address_mark(&mailbox.head);
        let account = if mailbox.head.lifecycle == Some(Lifecycle::Settled) {
            // A damaged account must not stop the mail of an address that it has left.
            self.decode_lookup(verb, id, mailbox)
                .await
                .unwrap_or_default()
        } else {
            self.current_buckets.forget(id.inbox());
            None
        };
        // The profile shows a rename by an older node, which has left the mark as it was.
        let account = account
            .filter(|account| account.profile.address == address)
            .map(Box::new);

        let entry = first_entry(&address);
        if account.is_none() || mark != AddressMark::Confirmed {
            let stored = self.address_row(verb, &address).await?.entry;
            if stored.as_ref() != Some(&entry) {
                return Ok(stored.map(Into::into));
            }
        }

        if account.is_some() && mark == AddressMark::Unknown {
            self.upgrade_in_background(move |core| async move {
                core.confirm_address_mark("mark the address of an account", &address)
                    .await
            });
        }
        Ok(Some(AddressLookup { entry, account }))
    }

    /// Implements [`Accounts::look_up`](cassmail_store::Accounts::look_up).
    pub(super) async fn look_up(
        self: &Arc<Self>,
        verb: Verb,
        id: AccountId,
        purpose: LookupPurpose,
    ) -> StoreResult<Option<AccountLookup>> {
        let mailbox = self.read_mailbox(verb, id, purpose).await?;
        self.decode_lookup(verb, id, mailbox).await
    }

    async fn read_mailbox(
        &self,
        verb: Verb,
        id: AccountId,
        purpose: LookupPurpose,
    ) -> StoreResult<MailboxRead> {
        let inbox = id.inbox();
        let slot = self.current_buckets.slot(inbox);
        match purpose {
            LookupPurpose::Delivery => {
                let (head, newest) = self.newest_bucket(verb, inbox).await?;
                Ok(MailboxRead {
                    slot,
                    head,
                    newest,
                    view: MailboxView::default(),
                })
            }
            LookupPurpose::Listing => {
                let (head, directory) = self.mailbox(verb, inbox).await?;
                Ok(MailboxRead {
                    slot,
                    head,
                    newest: directory.newest(),
                    view: MailboxView::new(directory),
                })
            }
        }
    }

    /// The account of a mailbox. Costs more requests only if it is not settled, or not copied.
    async fn decode_lookup(
        self: &Arc<Self>,
        verb: Verb,
        id: AccountId,
        mailbox: MailboxRead,
    ) -> StoreResult<Option<AccountLookup>> {
        let MailboxRead {
            slot,
            mut head,
            newest,
            view,
        } = mailbox;
        // A name without an account has to cost the same as one with an account.
        if head.lifecycle.is_none() && self.all_nodes_know(Feature::AccountCopies) {
            self.current_buckets.forget(id.inbox());
            return Ok(None);
        }

        let is_copied = head.copy.is_some();
        let count = head.count.take();
        let account_row = self.copy_or_original(verb, id, head).await?;
        let existing = self.if_existing(verb, id, account_row).await?;
        let Some((profile, credentials)) = existing.and_then(|row| row.account) else {
            self.current_buckets.forget(id.inbox());
            return Ok(None);
        };

        if !is_copied && self.all_nodes_know(Feature::AccountCopies) {
            self.upgrade_in_background(move |core| async move {
                core.copy_account("copy an account to its mailbox", id)
                    .await
            });
        }
        self.offer_bucket(&slot, newest);
        Ok(Some(AccountLookup {
            profile,
            credentials,
            count,
            view,
        }))
    }

    /// Makes the next look-ups of an account from an older version cheaper, if that is easy now.
    fn upgrade_in_background<W>(
        self: &Arc<Self>,
        upgrade: impl FnOnce(Arc<Self>) -> W + Send + 'static,
    ) where
        W: Future<Output = StoreResult<()>> + Send + 'static,
    {
        if self.session.breaker.is_degraded() {
            return;
        }
        if let Ok(permit) = Arc::clone(&self.copy_permits.0).try_acquire_owned() {
            self.in_background(move |core| async move {
                let _permit = permit;
                upgrade(core).await
            });
        }
    }
}
