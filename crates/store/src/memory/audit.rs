//! The audit log of the store in memory.

use std::time::Duration;

use super::MemoryStore;
use crate::{Audit, AuditRecord, AuditSpan, StoreFuture};

impl Audit for MemoryStore {
    fn put_audit(&self, record: AuditRecord, retention: Duration) -> StoreFuture<'_, ()> {
        self.verb("write to the audit log", move |data| {
            let now = record.id.minted_at();
            data.audit
                .retain(|id, _| now.since(id.minted_at()) <= retention);
            let there = data.audit.get(&record.id);
            let has_ended = there.is_some_and(|there| there.outcome.is_some());
            if !has_ended || record.outcome.is_some() {
                data.audit.insert(record.id, record);
            }
            Ok(())
        })
    }

    fn audit(&self, span: AuditSpan) -> StoreFuture<'_, Vec<AuditRecord>> {
        self.verb("read the audit log", move |data| {
            let latest_first = data.audit.values().rev();
            let asked = latest_first.filter(|record| span.has(record.id));
            Ok(asked.take(span.limit).cloned().collect())
        })
    }
}
