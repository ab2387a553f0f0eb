//! Stores the usage of maildrops: one row for each, with its last count.

use cassmail_mail::AccountId;
use cassmail_store::{MailboxCount, StoreFuture, Usage, UsageRecords, Usages};

use crate::Embedded;
use crate::index::Space;
use crate::rows::{account_key, usage_key};
use crate::shared::{Verb, unreadable};
use crate::writer::{Group, StepError};

/// Bytes that a count takes in the write queue.
const QUEUED_CHANGE_SIZE: usize = 256;

impl Usages for Embedded {
    fn exact_usage(&self, account: AccountId) -> Option<StoreFuture<'_, Usage>> {
        Some(Box::pin(self.usage_of_all_folders(account)))
    }

    fn usage(&self, account: AccountId) -> StoreFuture<'_, Option<MailboxCount>> {
        const VERB: Verb = "read the quota usage";
        Box::pin(async move {
            let (space, key) = usage_key(account);
            let found = self.shared.snapshot(VERB)?.get(space, &key);
            let found = found.map_err(|error| unreadable(VERB, error))?;
            Ok(found.and_then(|row| UsageRecords::decode(&row).count()))
        })
    }

    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()> {
        const VERB: Verb = "save the counted quota usage";
        let step = move |group: &mut Group<'_>| -> Result<(), StepError> {
            let profile = account_key(Space::Profile, account);
            if group.batch.get(&profile)?.is_none() {
                return Ok(());
            }
            let key = usage_key(account);
            let found = group.batch.get(&key)?;
            let mut records =
                found.map_or_else(UsageRecords::default, |row| UsageRecords::decode(&row));
            records.counted = Some(records.record(counted));
            group.batch.put(key, records.encode());
            Ok(())
        };
        Box::pin(self.shared.change(VERB, QUEUED_CHANGE_SIZE, step))
    }
}
