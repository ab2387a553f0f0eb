//! Lets mail and logins find most accounts without the address row.
//!
//! The ID of the first account of an address follows from the address. The directory of that
//! mailbox has a mark that says whether the address row names it. The mark only grows, and is its
//! own timestamp. Whoever writes anything else into the address row first sets the higher mark, in
//! all data centers, and whether that account exists or not. So in any race, and after any crash,
//! no reader finds the lower mark next to another row.
//!
//! Older versions set no marks, so the lower one is written only after the upgrade is finished.

use cassmail_mail::{AccountId, Address};
use cassmail_store::StoreResult;
use cassmail_store::directory::AddressEntry;

use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange};
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::rows::{Micros, row};
use crate::statements::Cql;

/// What the directory of the first account of an address says about the address row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AddressMark {
    /// The row names this account.
    Confirmed = 1,
    /// The row may say anything, for ever.
    Revoked = 2,
}

impl AddressMark {
    pub(super) fn from_number(number: i8) -> Self {
        if number == Self::Confirmed as i8 {
            Self::Confirmed
        } else {
            Self::Revoked
        }
    }

    /// The statement that sets this mark for an address.
    pub(crate) fn change(self, address: &Address) -> CqlChange {
        let values = row![first_account(address), self as i8, Micros(self as i64)];
        vec![(Cql::PutAddressMark, values)]
    }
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

impl Core {
    /// Call it before an address row changes from `old` to `new`.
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

        let change = AddressMark::Revoked.change(address);
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.session
            .change_or_fall_back(Fallback::Refused, verb, deadline, change)
            .await
            .map(drop)
    }

    /// Marks an account from before the upgrade. Call it only when that is finished.
    pub(super) async fn confirm_address_mark(
        &self,
        verb: Verb,
        address: &Address,
    ) -> StoreResult<()> {
        let row = self.address_row_everywhere(verb, address).await?;
        if row.entry != Some(first_entry(address)) {
            return Ok(());
        }
        self.write_record(verb, AddressMark::Confirmed.change(address))
            .await
    }
}
