//! The quota usage of the store in memory.

use cassmail_mail::AccountId;

use super::MemoryStore;
use crate::{MailboxCount, StoreFuture, Usage, Usages};

impl Usages for MemoryStore {
    fn exact_usage(&self, account: AccountId) -> Option<StoreFuture<'_, Usage>> {
        let usage = self.verb("read the exact quota usage", move |data| {
            let folders = data.folders_of(account).into_iter();
            let usages = folders.map(|folder| Usage::of(&data.list(folder)));
            Ok(usages.fold(Usage::default(), Usage::plus))
        });
        (!self.is_shared).then_some(usage)
    }

    fn usage(&self, account: AccountId) -> StoreFuture<'_, Option<MailboxCount>> {
        self.verb("read the quota usage", move |data| {
            Ok(data.usage.get(&account).copied())
        })
    }

    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()> {
        self.verb("save the counted quota usage", move |data| {
            if data.accounts.contains_key(&account) {
                data.usage.insert(account, counted);
            }
            Ok(())
        })
    }
}
