//! The old servers of all domains, as this node knows them.

use std::collections::HashMap;

use cassmail_mail::Domain;
use cassmail_pop3::client::ServerUrl;
use cassmail_store::directory::DomainEntry;
use cassmail_store::{Records as _, Store, StoreError};
use parking_lot::Mutex;

/// Kept in memory, so that logins to other domains read nothing for it. None until the list of
/// domains could be read.
#[derive(Debug, Default)]
pub(crate) struct OldServerTable(Mutex<Option<HashMap<Domain, ServerUrl>>>);

impl OldServerTable {
    /// Reads it again.
    pub(crate) async fn reload(&self, store: &dyn Store) -> Result<(), StoreError> {
        self.replace(&store.list_records::<DomainEntry>().await?);
        Ok(())
    }

    /// Takes all domains that were just read.
    pub(crate) fn replace(&self, domains: &[DomainEntry]) {
        let entry = |domain: &DomainEntry| Some((domain.name.canonical(), server_of(domain)?));
        *self.0.lock() = Some(domains.iter().filter_map(entry).collect());
    }

    /// The old server of a domain, if it has one. Without a table it reads this domain alone: on a
    /// cluster the list needs a quorum in every range of the ring, one record only in its own.
    pub(crate) async fn of(
        &self,
        domain: &Domain,
        store: &dyn Store,
    ) -> Result<Option<ServerUrl>, StoreError> {
        if let Some(table) = &*self.0.lock() {
            return Ok(table.get(&domain.canonical()).cloned());
        }
        for name in domain.spellings() {
            if let Some(entry) = store.get_record::<DomainEntry>(&name).await? {
                return Ok(server_of(&entry));
            }
        }
        Ok(None)
    }

    /// Whether no domain is known to have one.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().as_ref().is_none_or(HashMap::is_empty)
    }
}

fn server_of(domain: &DomainEntry) -> Option<ServerUrl> {
    // Only URLs that can be read are ever stored.
    domain.old_server.as_ref()?.parse().ok()
}
