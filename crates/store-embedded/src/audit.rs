//! The audit log: rows, read from the published state, changed by the writer.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{MessageId, UnixTime};
use cassmail_store::{Audit, AuditRecord, AuditSpan, StoreFuture};

use crate::Embedded;
use crate::index::go_on_while;
use crate::rows::{audit_key, audited_id};
use crate::shared::{Verb, damaged_row, unreadable};
use crate::writer::{Group, StepError};

impl Audit for Embedded {
    fn put_audit(&self, record: AuditRecord, retention: Duration) -> StoreFuture<'_, ()> {
        self.write_rows("write to the audit log", move |group| {
            put_audit(group, &record)?;
            forget_before(group, earlier(record.id.minted_at(), retention))
        })
    }

    fn audit(&self, span: AuditSpan) -> StoreFuture<'_, Vec<AuditRecord>> {
        const VERB: Verb = "read the audit log";
        Box::pin(async move {
            let snapshot = self.shared.snapshot(VERB)?;
            let end = MessageId::bound_at(span.until);
            let after = span.behind.map_or(end, |behind| end.min(behind));
            let (space, after) = audit_key(after);
            let mut records = Vec::new();
            let mut is_damaged = false;
            let scanned = snapshot.scan(space, &[], Some(&after), &mut |key, value| {
                match (audited_id(key), AuditRecord::decode(value)) {
                    (Some(id), _) if !span.has(id) => return ControlFlow::Break(()),
                    (Some(_), Ok(record)) => records.push(record),
                    _ => is_damaged = true,
                }
                go_on_while(records.len() < span.limit)
            });
            scanned.map_err(|error| unreadable(VERB, error))?;
            if is_damaged {
                return Err(damaged_row(VERB));
            }
            records.truncate(span.limit);
            Ok(records)
        })
    }
}

fn put_audit(group: &mut Group<'_>, record: &AuditRecord) -> Result<(), StepError> {
    let key = audit_key(record.id);
    if record.outcome.is_none() {
        let there = group.batch.get(&key)?;
        let there = there.and_then(|value| AuditRecord::decode(&value).ok());
        if there.is_some_and(|there| there.outcome.is_some()) {
            return Ok(());
        }
    }
    group.batch.put(key, record.encode());
    Ok(())
}

/// Removes up to `MAX_REMOVALS` records that are older than `time`: more than are added, so the log
/// shrinks.
fn forget_before(group: &mut Group<'_>, time: UnixTime) -> Result<(), StepError> {
    const MAX_REMOVALS: usize = 8;
    let base = Arc::clone(group.batch.base());
    let (space, end) = audit_key(MessageId::bound_at(time));
    let mut old = Vec::new();
    base.scan(space, &[], Some(&end), &mut |key, _| {
        old.push(key.to_vec());
        go_on_while(old.len() < MAX_REMOVALS)
    })?;
    for key in old {
        group.batch.remove((space, key));
    }
    Ok(())
}

fn earlier(time: UnixTime, by: Duration) -> UnixTime {
    let by = u64::try_from(by.as_micros()).unwrap_or(u64::MAX);
    UnixTime::from_micros(time.as_micros().saturating_sub(by))
}
