//! Looks up domains.

use std::sync::Arc;

use cassmail_mail::Domain;
use cassmail_store::directory::DomainEntry;
use cassmail_store::{Records as _, StoreResult};

use super::Directory;

impl Directory {
    /// A domain that is served, in whichever spelling it was added, read from the store.
    pub async fn domain(&self, name: &Domain) -> StoreResult<Option<DomainEntry>> {
        for name in name.spellings() {
            if let Some(entry) = self.store.get_record::<DomainEntry>(&name).await? {
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }

    /// [`Directory::domain`] for mail and logins: from memory, so a change by another node may be
    /// some seconds late. A new domain is found at once.
    pub async fn cached_domain(&self, name: &Domain) -> StoreResult<Option<Arc<DomainEntry>>> {
        let now = self.clock.now();
        if let Some(entry) = self.domain_table.lock().get(name, now) {
            return Ok(Some(entry));
        }
        let generation = match self.domains.get(name, now) {
            Ok(entry) => return Ok(Some(entry)),
            Err(generation) => generation,
        };
        let entry = self.domain(name).await?.map(Arc::new);
        if let Some(entry) = &entry {
            self.domains.put(generation, name, entry, true, now);
        }
        Ok(entry)
    }

    /// Checks whether the domains in memory are current; call it every
    /// [`DOMAIN_CHECK_INTERVAL`](crate::DOMAIN_CHECK_INTERVAL). Returns all domains if it has read
    /// them, which it does within half a minute after a change.
    pub async fn check_domains(&self) -> StoreResult<Option<Vec<DomainEntry>>> {
        let check = self.domain_table.lock().begin_check(self.clock.now());
        let version = self.store.domains_version().await?;
        if !self.domain_table.lock().compare(check, version) {
            return Ok(None);
        }
        let all = self.store.list_records::<DomainEntry>().await?;
        self.domain_table.lock().replace(check, version, &all);
        Ok(Some(all))
    }
}
