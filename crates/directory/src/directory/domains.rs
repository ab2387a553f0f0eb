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

    /// Whether a domain is served, for names of which most are not. Unlike with
    /// [`Directory::cached_domain`], a domain that another node has added may be some seconds late.
    pub async fn is_served(&self, name: &Domain) -> StoreResult<bool> {
        let now = self.clock.now();
        {
            let table = self.domain_table.lock();
            if table.is_confirmed(now) {
                return Ok(table.get(name, now).is_some());
            }
        }
        Ok(self.cached_domain(name).await?.is_some())
    }

    /// Whether any domain is served. Lists them only if the one that it has found before is gone.
    pub async fn has_domains(&self) -> StoreResult<bool> {
        let known = self.any_domain.lock().clone();
        if let Some(name) = known
            && self.cached_domain(&name).await?.is_some()
        {
            return Ok(true);
        }

        let entries = self.store.list_records::<DomainEntry>().await?;
        *self.any_domain.lock() = entries.first().map(|entry| entry.name.clone());
        Ok(!entries.is_empty())
    }

    /// The aliases of a domain, in their canonical spelling. It examines all domains, so it is not
    /// for every mail.
    pub async fn aliases_of_domain(&self, domain: &Domain) -> StoreResult<Vec<Domain>> {
        let spellings = domain.spellings();
        let alias_name = |entry: &DomainEntry| {
            let is_alias = spellings.contains(entry.alias_of.as_ref()?);
            is_alias.then(|| entry.name.canonical())
        };

        if let Some(entries) = self.domain_table.lock().all(self.clock.now()) {
            return Ok(entries.filter_map(alias_name).collect());
        }
        let entries = self.store.list_records::<DomainEntry>().await?;
        Ok(entries.iter().filter_map(alias_name).collect())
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
