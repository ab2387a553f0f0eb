//! Lets mail and logins find most accounts without the address row.
//!
//! The ID of the first account of an address follows from the address. The directory of that
//! mailbox has a mark that says whether the address row names it. Whoever writes anything else
//! into that row first revokes the mark: for ever, in all data centers, and whether that account
//! exists or not. So in any race, and after any crash, no reader finds a confirmed mark next to
//! another row.
//!
//! Older versions revoke no marks, so none is confirmed before the upgrade is finished. And the
//! snapshots of mark and row can be of different times, so a restore makes all confirmations void:
//! each has the time at which its keyspace was created or restored.

use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::AddressEntry;
use cassmail_store::{ErrorKind, StoreResult};

use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange};
use crate::directory::account_rows::MailboxHead;
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::rows::{Micros, row};
use crate::statements::Cql;

/// The stored value of a revoked mark. The greater value wins.
const REVOKED: i64 = i64::MAX;

/// What the directory of the first account of an address says about the address row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AddressMark {
    /// The mark is missing, or a restore has made it void.
    Unknown,
    /// The row names this account.
    Confirmed,
    /// The address row has to be read. This state is permanent.
    Revoked,
}

/// The ID that the first account of an address has, or would have.
pub(crate) fn first_account(address: &Address) -> AccountId {
    AccountId::of(address, 1)
}

/// The address row that [`AddressMark::Confirmed`] stands for.
pub(crate) fn first_entry(address: &Address) -> AddressEntry {
    AddressEntry::Account {
        id: first_account(address),
        generation: 1,
    }
}

fn put_mark(account: AccountId, value: i64) -> CqlChange {
    vec![(Cql::PutAddressMark, row![account, value, Micros(1)])]
}

impl Core {
    pub(super) fn address_mark(&self, head: &MailboxHead) -> AddressMark {
        match head.address_mark {
            Some(REVOKED) => AddressMark::Revoked,
            // A node that has started since may know of a later time.
            Some(value) if value >= self.keyspace_created_at() => AddressMark::Confirmed,
            _ => AddressMark::Unknown,
        }
    }

    /// The statement that confirms the mark of an account.
    pub(super) fn confirmation(&self, account: AccountId) -> CqlChange {
        put_mark(account, self.keyspace_created_at())
    }

    /// Revokes the mark if necessary. Call it before an address row changes from `old` to `new`.
    pub(super) async fn revoke_address_mark(
        &self,
        verb: Verb,
        address: &Address,
        old: Option<&AddressEntry>,
        new: &AddressEntry,
    ) -> StoreResult<()> {
        // An alias has no confirmed mark, and its removal has to work in a cut.
        let removes_alias = matches!(old, Some(AddressEntry::Alias { .. })) && !new.is_in_use();
        if removes_alias || *new == first_entry(address) {
            return Ok(());
        }

        // Without its mark, the row of a new alias is not written, so its result is certain.
        let creates_alias =
            matches!(new, AddressEntry::Alias { .. }) && !old.is_some_and(AddressEntry::is_in_use);
        match self.put_revoked_mark(verb, first_account(address)).await {
            Err(error) if creates_alias && self.session.breaker.is_open() => {
                Err(error.without_data_centers(&self.absent_data_centers()))
            }
            result => result,
        }
    }

    pub(crate) async fn put_revoked_mark(&self, verb: Verb, account: AccountId) -> StoreResult<()> {
        let change = put_mark(account, REVOKED);
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.session
            .change_or_fall_back(Fallback::Refused, verb, deadline, change)
            .await
            .map(drop)
    }

    /// Marks an account from before an upgrade or a restore. The upgrade has to be finished.
    pub(super) async fn confirm_address_mark(
        &self,
        verb: Verb,
        address: &Address,
    ) -> StoreResult<()> {
        let row = self.address_row_everywhere(verb, address).await?;
        if row.entry != Some(first_entry(address)) {
            return Ok(());
        }
        self.write_record(verb, self.confirmation(first_account(address)))
            .await
    }

    /// Whether the mark of an account is confirmed although the address row says otherwise. An
    /// older node causes that if it changes the address after the upgrade was finished.
    pub(crate) async fn has_wrong_mark(&self, verb: Verb, account: AccountId) -> StoreResult<bool> {
        let Some(address) = self.confirmed_address(verb, account).await? else {
            return Ok(false);
        };
        let expected = Some(first_entry(&address));
        if self.address_row(verb, &address).await?.entry == expected {
            return Ok(false);
        }

        // A change in the meantime has first revoked the mark.
        let entry = self.address_row_everywhere(verb, &address).await?.entry;
        Ok(entry != expected && self.confirmed_address(verb, account).await?.is_some())
    }

    /// The address at which look-ups find an account by its mark.
    async fn confirmed_address(
        &self,
        verb: Verb,
        account: AccountId,
    ) -> StoreResult<Option<Address>> {
        let head = self.mailbox_head(verb, account).await?;
        if self.address_mark(&head) != AddressMark::Confirmed {
            return Ok(None);
        }

        let row = match self.copy_or_original(verb, account, head).await {
            Err(error) if error.kind() == ErrorKind::Corrupt => return Ok(None),
            row => row?,
        };
        Ok(row
            .settled_address()
            .filter(|address| first_account(address) == account)
            .cloned())
    }
}
