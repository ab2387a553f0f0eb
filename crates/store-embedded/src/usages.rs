//! Stores the usage of maildrops: one row for each, with its count and all its usage records.

use cassmail_mail::AccountId;
use cassmail_store::{CountingNode, MailboxCount, StoreFuture, Usage, UsageRecords, Usages};

use crate::Embedded;
use crate::index::Space;
use crate::rows::{account_key, usage_key};
use crate::shared::{Verb, unreadable};
use crate::writer::{Group, StepError};

/// Bytes that a usage record counts for in the write queue.
const QUEUED_CHANGE_SIZE: usize = 256;

impl Usages for Embedded {
    fn exact_usage(&self, account: AccountId) -> Option<StoreFuture<'_, Usage>> {
        Some(self.usage_of(account))
    }

    fn usage(&self, account: AccountId) -> StoreFuture<'_, UsageRecords> {
        const VERB: Verb = "read the quota usage";
        Box::pin(async move {
            let (space, key) = usage_key(account);
            let found = self.shared.snapshot(VERB)?.get(space, &key);
            let found = found.map_err(|error| unreadable(VERB, error))?;
            Ok(found.map_or_else(UsageRecords::default, |row| UsageRecords::decode(&row)))
        })
    }

    fn put_delivered(
        &self,
        account: AccountId,
        node: CountingNode,
        delivered: Usage,
    ) -> StoreFuture<'_, ()> {
        self.change_records("save the quota usage", account, move |records| {
            records.delivered.insert(node, delivered);
        })
    }

    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()> {
        self.change_records("save the counted quota usage", account, move |records| {
            records.counted = Some(counted);
        })
    }
}

impl Embedded {
    /// Changes the usage records of an existing account.
    fn change_records(
        &self,
        verb: Verb,
        account: AccountId,
        change: impl FnOnce(&mut UsageRecords) + Send + 'static,
    ) -> StoreFuture<'_, ()> {
        let step = move |group: &mut Group<'_>| -> Result<(), StepError> {
            let profile = account_key(Space::Profile, account);
            if group.batch.get(&profile)?.is_none() {
                return Ok(());
            }
            let key = usage_key(account);
            let found = group.batch.get(&key)?;
            let mut records =
                found.map_or_else(UsageRecords::default, |row| UsageRecords::decode(&row));
            change(&mut records);
            group.batch.put(key, records.encode());
            Ok(())
        };
        Box::pin(self.shared.change(verb, QUEUED_CHANGE_SIZE, step))
    }
}
