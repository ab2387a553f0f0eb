//! What filters for entries of the queue need to know besides the entries.

use cassmail_mail::{AccountId, Address};
use cassmail_store::StoreResult;
use cassmail_store::queue::QueueEntry;

use crate::Outbound;
use crate::queue::hint::hint_of;

impl Outbound {
    /// The account with this address, by which its entries are known whatever their sender is.
    pub async fn account_at(&self, address: &Address) -> StoreResult<Option<AccountId>> {
        self.router.directory.account_at(address).await
    }

    /// Whether an entry is for the destination that the summary of the queue shows by this name:
    /// its provider, or its domain until this node knows the servers of that.
    pub fn has_destination(&self, entry: &QueueEntry, name: &str) -> bool {
        let mut state = self.state();
        let provider = state.scheduler.servers(hint_of(entry).destination).provider;
        let mut domains = entry
            .waiting()
            .map(|recipient| recipient.domain().to_string());
        state
            .scheduler
            .window(provider)
            .name
            .eq_ignore_ascii_case(name)
            || domains.any(|domain| domain.eq_ignore_ascii_case(name))
    }
}
