//! The addresses in other domains that an account may write in `From`, as administrators change
//! them.

use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::Change;
use cassmail_store::sets::{
    FurtherSenders, change_further_senders, further_senders, put_further_senders,
};

use crate::administration::{AdminResult, Administration, AdministrationError};

/// Maximum number of additional sender addresses of an account.
const MAX_SENDERS: usize = 100;

/// A change of the further senders of an account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SendersChange {
    /// Addresses that it may write in `From` from now on.
    pub add: Vec<Address>,
    /// Addresses that it may no longer write there.
    pub remove: Vec<Address>,
}

impl Administration {
    /// The addresses in other domains that an account may write in `From`, in the order in which
    /// they were added. It may always use those that deliver to it.
    pub async fn further_senders(&self, address: &Address) -> AdminResult<Vec<Address>> {
        let (id, ..) = self.account(address).await?;
        Ok(further_senders(&*self.store, id).await?)
    }

    /// Changes these addresses; returns all of them. One that is there already is not added again.
    pub async fn change_further_senders(
        &self,
        address: &Address,
        change: SendersChange,
    ) -> AdminResult<Vec<Address>> {
        let (id, profile, _) = self.account(address).await?;
        let mut senders = further_senders(&*self.store, id).await?;
        let mut changes = Vec::new();
        for removed in change.remove {
            let same: Vec<_> = senders
                .extract_if(.., |it| self.is_same(it, &removed))
                .collect();
            if same.is_empty() {
                return Err(AdministrationError::NoSuchSender(removed, profile.address));
            }
            changes.push(FurtherSenders::ADDRESSES.remove(&same));
        }
        let kept = senders.len();
        for added in change.add {
            // Users of another domain of this server would have to trust this account.
            if self.directory.domain(added.domain()).await?.is_some() {
                let account = profile.address;
                return Err(AdministrationError::LocalSender(added, account));
            }
            if senders.iter().all(|sender| !self.is_same(sender, &added)) {
                senders.push(self.directory.new_name(&added));
            }
            let same = senders.iter().find(|sender| self.is_same(sender, &added));
            changes.push(FurtherSenders::ADDRESSES.add(same));
        }
        // Additions on both sides of a cut can pass the limit; removals must still work.
        if senders.len() > MAX_SENDERS.max(kept) {
            return Err(AdministrationError::TooManySenders(
                profile.address,
                MAX_SENDERS,
            ));
        }
        change_further_senders(&*self.store, id, Change::from_iter(changes)).await?;
        Ok(senders)
    }

    /// Removes the further senders of an account that was removed. If that fails, they stay without
    /// an effect, since no other account gets its ID.
    pub(super) async fn forget_further_senders(&self, removed: AccountId) {
        let senders = further_senders(&*self.store, removed).await;
        if senders.is_ok_and(|senders| !senders.is_empty()) {
            let _ = put_further_senders(&*self.store, removed, &[]).await;
        }
    }
}
