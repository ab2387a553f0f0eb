//! The audit log.
//!
//! A record is written at the time of its id, and with its outcome one microsecond later: so the
//! outcome wins, in whatever order the two arrive.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{MessageId, UnixTime};
use cassmail_store::{Audit, AuditRecord, AuditSpan, StoreFuture, StoreResult};
use scylla::value::CqlTimeuuid;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::concurrency::try_run_all;
use crate::error::{Verb, corrupt};
use crate::rows::{Micros, row};
use crate::statements::Cql;

const DAY: Duration = Duration::from_hours(24);

/// At most this many days are read at once: one without records costs next to nothing.
const MAX_CONCURRENT_READS: usize = 16;

impl Core {
    async fn put_audit(
        self: &Arc<Self>,
        verb: Verb,
        record: AuditRecord,
        retention: Duration,
    ) -> StoreResult<()> {
        let id = record.id;
        let at = Micros::of(id).plus(i64::from(record.outcome.is_some()));
        let (day, entry) = (day_of(id.minted_at()), record.encode());
        let change = |ttl| vec![(Cql::PutAudit, row![day, id, entry.clone(), at, ttl])];
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.change_for(verb, deadline, retention, change).await
    }

    /// Reads day by day, the last one first, until there are enough records.
    async fn audit(&self, verb: Verb, span: AuditSpan) -> StoreResult<Vec<AuditRecord>> {
        let end = MessageId::bound_at(span.until);
        let end = span.behind.map_or(end, |behind| end.min(behind));
        let last = day_of(end.minted_at());
        let first = day_of(span.from);
        let mut days: VecDeque<i32> = (first..=last).rev().collect();
        let mut found = Vec::new();
        while found.len() < span.limit && !days.is_empty() {
            let some = days.drain(..MAX_CONCURRENT_READS.min(days.len()));
            let reads = some.map(|day| self.audit_of_day(verb, day, end, span.limit));
            let reads = reads.collect();
            let records = try_run_all(MAX_CONCURRENT_READS, reads)
                .await?
                .into_iter()
                .flatten();
            found.extend(records.filter(|record| span.has(record.id)));
        }
        found.truncate(span.limit);
        Ok(found)
    }

    async fn audit_of_day(
        &self,
        verb: Verb,
        day: i32,
        end: MessageId,
        limit: usize,
    ) -> StoreResult<Vec<AuditRecord>> {
        let max_rows = i32::try_from(limit).unwrap_or(i32::MAX);
        let key = row![day, bound(end), max_rows];
        let read = self
            .session
            .read::<(CqlTimeuuid, Option<Vec<u8>>)>(verb, Cql::ReadAudit, key);
        let entries = read.await?.into_iter().filter_map(|(_, entry)| entry);
        let decoded = entries.map(|entry| AuditRecord::decode(&entry));
        decoded
            .map(|decoded| decoded.map_err(|error| corrupt(verb, error)))
            .collect()
    }
}

/// Cassandra compares the bytes behind the time as signed ones, so the least of them is 0x80, not
/// 0.
fn bound(end: MessageId) -> CqlTimeuuid {
    let mut key = end.to_key();
    if key[8..] == [0; 8] {
        key[8..].fill(0x80);
    }
    CqlTimeuuid::from(MessageId::from_key(key).to_uuid())
}

fn day_of(time: UnixTime) -> i32 {
    i32::try_from(time.as_secs() / DAY.as_secs()).unwrap_or(i32::MAX)
}

impl Audit for Cassandra {
    fn put_audit(&self, record: AuditRecord, retention: Duration) -> StoreFuture<'_, ()> {
        const VERB: Verb = "write to the audit log";
        self.core.carry_out(VERB, move |core| async move {
            core.put_audit(VERB, record, retention).await
        })
    }

    fn audit(&self, span: AuditSpan) -> StoreFuture<'_, Vec<AuditRecord>> {
        const VERB: Verb = "read the audit log";
        Box::pin(async move {
            let _guard = self.core.session.enter(VERB)?;
            self.core.audit(VERB, span).await
        })
    }
}
