//! Stores the last count of each mailbox.
//!
//! It is a cell of the directory, so the look-up of a recipient reads it without a request of its
//! own. Older versions use the table `usage`, and so does this one until the upgrade is finished;
//! afterwards it reads that table for mailboxes that it has not counted yet.

use cassmail_mail::AccountId;
use cassmail_store::{
    Feature, MailboxCount, RecordedCount, StoreFuture, StoreResult, Usage, UsageRecords, Usages,
};

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange};
use crate::directory::accounts::Lifecycle;
use crate::error::Verb;
use crate::rows::{Micros, row};
use crate::statements::Cql;

const READ: Verb = "read the quota usage";
const PUT_COUNTED: Verb = "save the counted quota usage";

/// Time to live of the rows of `usage`, in seconds. The default of the table is 40 days, and the
/// first version writes with that.
const USAGE_TTL: i32 = 10 * 24 * 60 * 60;

/// A row: a process and what it added; then the count and when it was written, in every row.
type UsageCells = (Option<i64>, Option<Vec<u8>>, Option<Vec<u8>>, Option<i64>);

impl Core {
    /// What the table `usage` has of an account, and when its count was written.
    async fn usage_records(
        &self,
        verb: Verb,
        account: AccountId,
    ) -> StoreResult<(UsageRecords, Option<i64>)> {
        let read = self
            .session
            .read::<UsageCells>(verb, Cql::ReadUsage, row![account]);
        let mut records = UsageRecords::default();
        let mut written_at = None;
        for (node, brought, counted, counted_at) in read.await? {
            if let Some(counted) = counted {
                records.counted = RecordedCount::decode(&counted);
                written_at = counted_at;
            }
            let brought = brought.and_then(|brought| Usage::decode(&brought));
            if let (Some(node), Some(brought)) = (node, brought) {
                records.delivered.insert(node.cast_unsigned(), brought);
            }
        }
        if written_at.is_some_and(|at| is_too_old(at, self.later_than(None))) {
            records.counted = None;
        }
        Ok((records, written_at))
    }

    /// The change that stores a count, later than the stored one, whatever the clock says.
    async fn count_change(
        &self,
        account: AccountId,
        count: MailboxCount,
    ) -> StoreResult<CqlChange> {
        if !self.all_nodes_know(Feature::AccountCopies) {
            let (records, written_at) = self.usage_records(PUT_COUNTED, account).await?;
            let (cell, at) = (records.record(count).encode(), self.later_than(written_at));
            return Ok(vec![(Cql::PutCounted, row![account, cell, at, USAGE_TTL])]);
        }
        let head = self.mailbox_head(PUT_COUNTED, account).await?;
        if matches!(head.lifecycle, None | Some(Lifecycle::Gone)) {
            return Ok(Vec::new());
        }
        let (cell, at) = (count.encode(), self.later_than(head.count_at));
        Ok(vec![(Cql::PutMailboxCount, row![account, cell, at])])
    }
}

/// Whether usage records that are not in a count may have expired.
fn is_too_old(written_at: i64, now: Micros) -> bool {
    now.0.saturating_sub(written_at) / 1_000_000 >= i64::from(USAGE_TTL)
}

impl Usages for Cassandra {
    /// Other nodes deliver and remove, too.
    fn exact_usage(&self, _account: AccountId) -> Option<StoreFuture<'_, Usage>> {
        None
    }

    fn usage(&self, account: AccountId) -> StoreFuture<'_, Option<MailboxCount>> {
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(READ)?;
            if self.core.all_nodes_know(Feature::AccountCopies)
                && let Some(count) = self.core.mailbox_head(READ, account).await?.count
            {
                return Ok(Some(count));
            }
            Ok(self.core.usage_records(READ, account).await?.0.count())
        })
    }

    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()> {
        self.core.carry_out(PUT_COUNTED, move |core| async move {
            let change = core.count_change(account, counted).await?;
            let deadline = core.session.deadline(CHANGE_TIMEOUT);
            core.session.change(PUT_COUNTED, deadline, change).await
        })
    }
}
