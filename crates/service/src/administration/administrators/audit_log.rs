//! The audit log: the changes that administrators request, and their outcomes.
//!
//! A change is recorded before it is made; if that fails, the change is not made. Its outcome is
//! recorded afterwards. Without an outcome it is unknown whether the change was made.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, Domain, IdMinter, MessageId, UnixTime};
use cassmail_store::directory::DomainAccess;
use cassmail_store::{AuditOutcome, AuditRecord, AuditSpan, Store, StoreError};

use crate::administration::domains::handovers::Handovers;

/// Writes the audit log and reads it.
#[derive(Clone)]
pub struct AuditLog {
    store: Arc<dyn Store>,
    ids: Arc<IdMinter>,
    clock: Arc<dyn Clock>,
    kept_for: Duration,
}

/// A change that is requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditedChange {
    /// The login that requests it.
    pub who: String,
    /// Where the request comes from.
    pub from: String,
    /// The HTTP method.
    pub action: String,
    /// The path in the API.
    pub resource: String,
    /// The domains that the resource belongs to.
    pub domains: Vec<Domain>,
    /// The old value, as JSON without secrets.
    pub old: Option<String>,
    /// The new value, as JSON without secrets.
    pub new: Option<String>,
}

/// Selects records of the audit log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditFilter {
    /// Only records from this time on.
    pub from: Option<UnixTime>,
    /// Only records before this time.
    pub until: Option<UnixTime>,
    /// Continue after this record, the last one of the previous page.
    pub behind: Option<MessageId>,
    /// Only logins whose name contains this text.
    pub who: Option<String>,
    /// Only resources whose path contains this text.
    pub resource: Option<String>,
    /// Only of this domain.
    pub domain: Option<Domain>,
    /// At most this many records.
    pub limit: usize,
}

/// Records per read. One search makes at most `MAX_PAGES_PER_SEARCH` reads.
const PAGE_SIZE: usize = 500;
const MAX_PAGES_PER_SEARCH: usize = 100;

/// The longest value that is kept, in bytes, since a record is one cell of a database. A longer one
/// is replaced by a note of its size.
const MAX_VALUE_SIZE: usize = 128 * 1024;

impl AuditLog {
    /// Creates a log that keeps its records for `kept_for`.
    pub fn new(
        store: Arc<dyn Store>,
        ids: Arc<IdMinter>,
        clock: Arc<dyn Clock>,
        kept_for: Duration,
    ) -> Self {
        Self {
            store,
            ids,
            clock,
            kept_for,
        }
    }

    /// Records a change before it is made.
    ///
    /// # Errors
    /// The change could not be recorded, so it must not be made.
    pub async fn begin(&self, change: AuditedChange) -> Result<AuditRecord, StoreError> {
        let record = AuditRecord {
            id: self.ids.mint(self.clock.wall()),
            who: change.who,
            from: change.from,
            action: change.action,
            resource: change.resource,
            domains: change.domains,
            old: change.old.map(shortened),
            new: change.new.map(shortened),
            outcome: None,
        };
        self.store.put_audit(record.clone(), self.kept_for).await?;
        Ok(record)
    }

    /// Records the outcome of a change.
    ///
    /// # Errors
    /// The outcome could not be recorded; the record stays without one.
    pub async fn end(&self, begun: AuditRecord, outcome: AuditOutcome) -> Result<(), StoreError> {
        let ended = AuditRecord {
            outcome: Some(outcome),
            ..begun
        };
        self.store.put_audit(ended, self.kept_for).await
    }

    /// Finds the records of the domains in `domain_access`, newest first. It reads at most
    /// `MAX_PAGES_PER_SEARCH` pages, so the result may be incomplete if few records match; its last
    /// record shows how far the search got.
    pub async fn read(
        &self,
        filter: &AuditFilter,
        domain_access: &DomainAccess,
    ) -> Result<Vec<AuditRecord>, StoreError> {
        let now = self.clock.wall();
        let kept_for = u64::try_from(self.kept_for.as_micros()).unwrap_or(u64::MAX);
        let oldest = UnixTime::from_micros(now.as_micros().saturating_sub(kept_for));
        // Another node's clock may be ahead.
        let newest = UnixTime::from_micros(now.as_micros().saturating_add(60 * 60 * 1_000_000));
        let mut span = AuditSpan {
            from: filter.from.map_or(oldest, |from| from.max(oldest)),
            until: filter.until.unwrap_or(newest),
            behind: filter.behind,
            limit: PAGE_SIZE,
        };
        let handovers = match domain_access {
            DomainAccess::All => Handovers::default(),
            DomainAccess::Domains(domains) => Handovers::of(&*self.store, domains).await?,
        };
        let mut found = Vec::new();
        for _ in 0..MAX_PAGES_PER_SEARCH {
            let page = self.store.audit(span).await?;
            let is_last = page.len() < PAGE_SIZE;
            span.behind = page.last().map(|record| record.id);
            let asked = page.into_iter().filter(|record| {
                matches(record, filter) && is_visible(record, domain_access, &handovers)
            });
            found.extend(asked);
            if is_last || found.len() >= filter.limit {
                break;
            }
        }
        found.truncate(filter.limit);
        Ok(found)
    }
}

/// A record names all its domains, so it is shown only to those who administer all of them.
fn is_visible(record: &AuditRecord, domain_access: &DomainAccess, handovers: &Handovers) -> bool {
    let is_own =
        |domain| domain_access.has(domain) && !handovers.is_before(domain, record.id.minted_at());
    *domain_access == DomainAccess::All
        || (!record.domains.is_empty() && record.domains.iter().all(is_own))
}

fn matches(record: &AuditRecord, filter: &AuditFilter) -> bool {
    let has = |text: &str, part: &Option<String>| {
        part.as_ref()
            .is_none_or(|part| text.contains(part.as_str()))
    };
    let is_about = |wanted: &Domain| {
        record
            .domains
            .iter()
            .any(|one| one.canonical() == wanted.canonical())
    };
    has(&record.who, &filter.who)
        && has(&record.resource, &filter.resource)
        && filter.domain.as_ref().is_none_or(is_about)
}

/// Replaces a text that is too long by a note, which is valid JSON, too.
fn shortened(text: String) -> String {
    if text.len() <= MAX_VALUE_SIZE {
        return text;
    }
    format!("\"{} bytes, too large for the audit log\"", text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_are_too_long_are_replaced_by_a_note() {
        assert_eq!(shortened("{}".to_owned()), "{}");
        let long = "x".repeat(MAX_VALUE_SIZE + 1);
        assert_eq!(
            shortened(long),
            "\"131073 bytes, too large for the audit log\""
        );
    }
}
