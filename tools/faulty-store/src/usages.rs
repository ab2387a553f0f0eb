//! The quota usage of a store that injects faults.

use cassmail_mail::AccountId;
use cassmail_store::{MailboxCount, StoreFuture, Usage, Usages};

use super::{FaultyStore, Verb};

impl Usages for FaultyStore {
    fn exact_usage(&self, account: AccountId) -> Option<StoreFuture<'_, Usage>> {
        let usage = self.inner.exact_usage(account)?;
        Some(self.run(Verb::ExactUsage, usage))
    }

    fn usage(&self, account: AccountId) -> StoreFuture<'_, Option<MailboxCount>> {
        self.run(Verb::Usage, self.inner.usage(account))
    }

    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()> {
        let put = self.inner.put_counted(account, counted);
        self.run(Verb::PutCounted, put)
    }
}
