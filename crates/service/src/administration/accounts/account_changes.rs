//! Makes one change for many accounts.

use cassmail_mail::Address;
use cassmail_store::directory::AccountState;
use futures_util::future::join_all;

use super::QuotaChange;
use crate::administration::{AdminResult, Administration, MAX_CONCURRENT_READS};

/// A change that can be made for many accounts at once.
#[derive(Debug, Clone, Copy)]
pub enum AccountChange {
    /// Enables or disables them.
    State(AccountState),
    /// Changes their quota.
    Quota(QuotaChange),
    /// Changes their quota for a domain administrator, who cannot exceed that of the domain.
    QuotaWithinDomain(QuotaChange),
    /// Removes them with their mail.
    Remove,
}

impl Administration {
    /// Changes each of these accounts, also if others fail; the results are in their order.
    pub async fn change_accounts(
        &self,
        addresses: &[Address],
        change: AccountChange,
    ) -> Vec<AdminResult<()>> {
        // Concurrent changes share the syncs of the store. Quotas are changed in order, so that
        // the check of each sees those before it.
        let at_once = match change {
            AccountChange::State(_) | AccountChange::Remove => MAX_CONCURRENT_READS,
            AccountChange::Quota(_) | AccountChange::QuotaWithinDomain(_) => 1,
        };
        let mut results = Vec::with_capacity(addresses.len());
        for some in addresses.chunks(at_once) {
            let changes = some.iter().map(|one| self.change_account(one, change));
            results.extend(join_all(changes).await);
        }
        if let AccountChange::Remove = change {
            self.tidy_up_after_removal(addresses).await;
            self.wait_for_other_nodes().await;
        }
        results
    }

    async fn change_account(&self, address: &Address, change: AccountChange) -> AdminResult<()> {
        match change {
            AccountChange::State(state) => self.set_state(address, state).await,
            AccountChange::Quota(quota) => self.set_quota(address, quota).await,
            AccountChange::QuotaWithinDomain(quota) => {
                self.set_quota_within_domain(address, quota).await
            }
            AccountChange::Remove => self.remove_account_at_once(address).await,
        }
    }
}
