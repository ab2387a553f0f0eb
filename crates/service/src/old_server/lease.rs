//! Ensures that one process at a time imports the mailbox of an account.
//!
//! Two logins can begin an import at the same moment, on one node or on two. The lease is a record
//! that all nodes share. If two processes read it before either has written, both import: then they
//! derive the same IDs from the same list, and the store keeps each message once.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock, UnixTime};
use cassmail_store::{RecordKind, Store, StoreError};
use serde::{Deserialize, Serialize};

/// A holder that has not renewed its lease for this long has ended.
const LEASE_TTL: Duration = Duration::from_mins(2);

/// How often the lease is renewed while messages arrive.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(30);

/// The lease as it is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct LeaseRecord {
    /// A random number for each import.
    holder: u64,
    /// When it was renewed, in microseconds since 1970.
    at: u64,
}

/// The lease of one mailbox. Call [`ImportLease::release`] at the end, or others wait until it has
/// expired.
pub(super) struct ImportLease {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    account: AccountId,
    record: LeaseRecord,
}

impl LeaseRecord {
    /// Whether another import is running. A time far in the future comes from a wrong clock.
    fn excludes(self, holder: u64, now: UnixTime) -> bool {
        let at = UnixTime::from_micros(self.at);
        self.holder != holder && now.since(at) < LEASE_TTL && at.since(now) < LEASE_TTL
    }
}

impl ImportLease {
    /// Takes the lease; none if another import has it.
    pub(super) async fn take(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        account: AccountId,
        holder: u64,
    ) -> Result<Option<Self>, StoreError> {
        let now = clock.wall();
        let at = now.as_micros();
        let lease = Self {
            store,
            clock,
            account,
            record: LeaseRecord { holder, at },
        };
        if lease.is_lost(now).await? {
            return Ok(None);
        }
        lease.write().await?;
        // Of two that were written at once, one stays.
        Ok((!lease.is_lost(now).await?).then_some(lease))
    }

    /// Renews it if that is due. Returns false if it has expired and another import has taken it.
    pub(super) async fn renew(&mut self) -> Result<bool, StoreError> {
        let now = self.clock.wall();
        if now.since(UnixTime::from_micros(self.record.at)) < RENEWAL_INTERVAL {
            return Ok(true);
        }
        if self.is_lost(now).await? {
            return Ok(false);
        }
        self.record.at = now.as_micros();
        self.write().await.map(|()| true)
    }

    /// Lets others import the mailbox. If that fails, they have to wait until it has expired.
    pub(super) async fn release(self) {
        if let Ok(false) = self.is_lost(self.clock.wall()).await {
            let _ = self.put(Vec::new()).await;
        }
    }

    async fn is_lost(&self, now: UnixTime) -> Result<bool, StoreError> {
        let row = self.store.get_row(RecordKind::Keyed, self.name());
        let row = row.await?.unwrap_or_default();
        let there: Option<LeaseRecord> = serde_json::from_slice(&row).ok();
        Ok(there.is_some_and(|there| there.excludes(self.record.holder, now)))
    }

    async fn write(&self) -> Result<(), StoreError> {
        let record = serde_json::to_vec(&self.record).unwrap_or_default();
        self.put(record).await
    }

    async fn put(&self, row: Vec<u8>) -> Result<(), StoreError> {
        let kind = RecordKind::Keyed;
        self.store.put_row(kind, self.name(), row).await
    }

    fn name(&self) -> String {
        format!("importing/{}", self.account)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_ends_if_it_is_not_renewed() {
        let at = |seconds: u64| UnixTime::from_micros(seconds * 1_000_000);
        let record = LeaseRecord {
            holder: 1,
            at: at(1000).as_micros(),
        };
        assert!(record.excludes(2, at(1119)) && record.excludes(2, at(990)));
        assert!(!record.excludes(1, at(1000)), "its own");
        assert!(!record.excludes(2, at(1120)), "expired");
        assert!(!record.excludes(2, at(500)), "from a wrong clock");
    }
}
