//! The rules that apply to an account, its own and those of its domain: how long its mail stays at
//! least (EXPIRE, RFC 2449 6.7), and its quota.

use std::collections::HashMap;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, Domain, Moment};
use cassmail_store::{DomainEntry, Quota, Records as _, Retention, Store, StoreError};
use parking_lot::Mutex;

use crate::login::LoggedIn;
use crate::policy::retention::RetentionOptions;

/// How long the rules of a domain are cached, so that polling clients cause no reads.
const CACHE_TTL: Duration = Duration::from_secs(30);

/// At most this many domains are cached; then the cache is cleared.
const CACHE_CAPACITY: usize = 10_000;

/// The rules of a domain for its accounts.
#[derive(Debug, Clone, Copy, Default)]
struct DomainPolicy {
    retention: Retention,
    quota: Quota,
}

/// Finds the rules that apply to accounts.
pub(crate) struct AccountPolicies {
    options: RetentionOptions,
    domains: Mutex<HashMap<Domain, (DomainPolicy, Moment)>>,
}

impl AccountPolicies {
    pub(crate) fn new(options: RetentionOptions) -> Self {
        Self {
            options,
            domains: Mutex::default(),
        }
    }

    /// The account's mail stays for at least this many days; none: for ever.
    pub(crate) async fn days_of(
        &self,
        store: &Arc<dyn Store>,
        clock: &dyn Clock,
        user: &LoggedIn,
    ) -> Result<Option<NonZeroU32>, StoreError> {
        if self.options.min_expire_days().is_none() {
            return Ok(None);
        }
        let domain = self.of_domain(store, clock, user.address.domain()).await?;
        Ok(self.options.days_of(domain.retention, user.retention))
    }

    /// The account's own quota, completed by that of its domain.
    pub(crate) async fn quota_of(
        &self,
        store: &Arc<dyn Store>,
        clock: &dyn Clock,
        user: &LoggedIn,
    ) -> Result<Quota, StoreError> {
        let domain = self.of_domain(store, clock, user.address.domain()).await?;
        Ok(user.quota.over(domain.quota))
    }

    async fn of_domain(
        &self,
        store: &Arc<dyn Store>,
        clock: &dyn Clock,
        name: &Domain,
    ) -> Result<DomainPolicy, StoreError> {
        if let Some(known) = self.cached(name, clock.now()) {
            return Ok(known);
        }
        let entry = store.get_record::<DomainEntry>(name).await?;
        let found = entry.map(|entry| DomainPolicy {
            retention: entry.retention,
            quota: entry.quota,
        });
        let found = found.unwrap_or_default();
        self.cache(name.clone(), found, clock.now());
        Ok(found)
    }

    fn cached(&self, name: &Domain, now: Moment) -> Option<DomainPolicy> {
        let domains = self.domains.lock();
        let (known, since) = domains.get(name)?;
        (now.since(*since) < CACHE_TTL).then_some(*known)
    }

    fn cache(&self, name: Domain, found: DomainPolicy, now: Moment) {
        let mut domains = self.domains.lock();
        if domains.len() >= CACHE_CAPACITY {
            domains.clear();
        }
        domains.insert(name, (found, now));
    }
}
