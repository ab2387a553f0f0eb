//! The audit log of a store that injects faults.

use std::time::Duration;

use cassmail_store::{Audit, AuditRecord, AuditSpan, StoreFuture};

use super::{FaultyStore, Verb};

impl Audit for FaultyStore {
    fn put_audit(&self, record: AuditRecord, retention: Duration) -> StoreFuture<'_, ()> {
        self.run(Verb::PutAudit, self.inner.put_audit(record, retention))
    }

    fn audit(&self, span: AuditSpan) -> StoreFuture<'_, Vec<AuditRecord>> {
        self.run(Verb::Audit, self.inner.audit(span))
    }
}
