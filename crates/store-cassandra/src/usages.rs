//! Stores how full mailboxes are: a row for each process, and a count that they share.
//!
//! Only this process writes its own row, each time later than the last, so a clock that was set
//! back hides nothing for long. The count is written later than the stored one, whichever process
//! wrote that.
//!
//! All rows are read before mail is accepted, so those of processes that ended have to expire soon.
//! A usage record must outlive every count that does not include it: so a count is trusted for no
//! longer than a usage record is kept. Then the mailbox is counted again.

use std::sync::atomic::{AtomicI64, Ordering};

use cassmail_mail::AccountId;
use cassmail_store::{
    CountingNode, MailboxCount, StoreFuture, StoreResult, Usage, UsageRecords, Usages,
};

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;
use crate::rows::{Micros, row};
use crate::statements::Cql;

const READ: Verb = "read the quota usage";
const PUT_BROUGHT: Verb = "save the quota usage";
const PUT_COUNTED: Verb = "save the counted quota usage";

/// Time to live of usage records and counts, in seconds. The default of the table is 40 days, and
/// older versions write with that.
const USAGE_TTL: i32 = 10 * 24 * 60 * 60;

/// A row: a process and what it added; then the count and when it was written, in every row.
type UsageCells = (Option<i64>, Option<Vec<u8>>, Option<Vec<u8>>, Option<i64>);

/// The time of this process's last usage record.
#[derive(Default)]
pub(crate) struct LastRecordTime(AtomicI64);

impl LastRecordTime {
    /// A time for the next usage record: now, but later than that of the last one.
    fn next(&self, now: Micros) -> Micros {
        let later = |last: i64| Some(now.0.max(last.saturating_add(1)));
        let order = Ordering::SeqCst;
        let last = self.0.fetch_update(order, order, later);
        Micros(now.0.max(last.unwrap_or_default().saturating_add(1)))
    }
}

impl Core {
    /// The count and the usage records of an account, and when the count was written.
    async fn usage(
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
                records.counted = MailboxCount::decode(&counted);
                written_at = counted_at;
            }
            let brought = brought.and_then(|brought| Usage::decode(&brought));
            if let (Some(node), Some(brought)) = (node, brought) {
                let node = CountingNode(u64::from_be_bytes(node.to_be_bytes()));
                records.delivered.insert(node, brought);
            }
        }
        if written_at.is_some_and(|at| is_too_old(at, self.later_than(None))) {
            records.counted = None;
        }
        Ok((records, written_at))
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

    fn usage(&self, account: AccountId) -> StoreFuture<'_, UsageRecords> {
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(READ)?;
            Ok(self.core.usage(READ, account).await?.0)
        })
    }

    fn put_delivered(
        &self,
        account: AccountId,
        node: CountingNode,
        brought: Usage,
    ) -> StoreFuture<'_, ()> {
        self.core.carry_out(PUT_BROUGHT, move |core| async move {
            let node = i64::from_be_bytes(node.0.to_be_bytes());
            let at = core.last_record_time.next(core.later_than(None));
            let change = vec![(
                Cql::PutBrought,
                row![account, node, brought.encode(), at, USAGE_TTL],
            )];
            let deadline = core.session.deadline(CHANGE_TIMEOUT);
            core.session.change(PUT_BROUGHT, deadline, change).await
        })
    }

    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()> {
        self.core.carry_out(PUT_COUNTED, move |core| async move {
            let (_, written_at) = core.usage(PUT_COUNTED, account).await?;
            let at = core.later_than(written_at);
            let change = vec![(
                Cql::PutCounted,
                row![account, counted.encode(), at, USAGE_TTL],
            )];
            let deadline = core.session.deadline(CHANGE_TIMEOUT);
            core.session.change(PUT_COUNTED, deadline, change).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_is_trusted_for_ten_days() {
        let day = 24 * 60 * 60 * 1_000_000_i64;
        let written_at = 1_700_000_000_000_000;
        let is_too_old = |days: i64| is_too_old(written_at, Micros(written_at + days * day));
        assert_eq!([-1, 0, 9, 10].map(is_too_old), [false, false, false, true]);
    }

    #[test]
    fn each_record_is_later_than_the_last_whatever_the_clock_says() {
        let last = LastRecordTime::default();
        let times = [100, 100, 50, 200].map(|now| last.next(Micros(now)).0);
        assert_eq!(times, [100, 101, 102, 200]);
    }
}
