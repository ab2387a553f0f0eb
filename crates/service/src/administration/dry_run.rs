//! Tries changes on a copy in memory. The code that makes a change then also predicts its result,
//! including what depends on earlier changes.

use std::collections::HashSet;
use std::sync::Arc;

use cassmail_mail::Address;
use cassmail_store::directory::{AddressEntry, Adoption, Credentials, DomainEntry, Forwarding};
use cassmail_store::{MemoryStore, Records as _};

use super::{AdminResult, Administration};

impl Administration {
    /// An administration whose changes affect nothing. It has these addresses with their domains,
    /// and all to which they lead; no others may be used.
    pub(super) async fn dry_run(&self, mut pending: Vec<Address>) -> AdminResult<Self> {
        let store = Arc::new(MemoryStore::new());
        let copy = Self {
            directory: self.directory.over(store.clone()),
            store,
            ..self.for_checks()
        };
        let (mut addresses, mut domains) = (HashSet::new(), HashSet::new());
        while let Some(address) = pending.pop() {
            if !addresses.insert(address.clone()) {
                continue;
            }
            if domains.insert(address.domain().clone())
                && let Some(domain) = self.directory.domain(address.domain()).await?
            {
                copy.store.put_record(&domain).await?;
                pending.extend(self.directory.postmaster_target(&domain).cloned());
                pending.extend(domain.catch_all);
            }
            match copy.directory.domain(address.domain()).await? {
                Some(DomainEntry {
                    alias_of: Some(original),
                    ..
                }) => pending.push(address.with_domain(original)),
                Some(_) => pending.extend(self.copy_address(&address, &copy).await?),
                None => {}
            }
        }
        Ok(copy)
    }

    /// Copies the entry of an address; returns the other addresses that can get its mail.
    async fn copy_address(&self, address: &Address, copy: &Self) -> AdminResult<Vec<Address>> {
        let mut next = Vec::from_iter(self.directory.without_tag(address));
        match self.stored_entry(address).await? {
            (
                address,
                Some(AddressEntry::Alias {
                    targets,
                    senders,
                    generation,
                }),
            ) => {
                next.extend_from_slice(&targets);
                let alias = Adoption::Alias {
                    targets,
                    senders,
                    generation,
                };
                copy.store.adopt(address, alias).await?;
            }
            (address, Some(AddressEntry::Account { id, generation })) => {
                if let Some((profile, _)) = self.store.account(id).await? {
                    let profile = self.directory.without_ended_targets(profile).await?;
                    next.extend(
                        profile
                            .forwarding
                            .iter()
                            .cloned()
                            .flat_map(Forwarding::into_addresses),
                    );
                    let credentials = Credentials::without_password();
                    let account = Adoption::Account {
                        id,
                        generation,
                        profile,
                        credentials,
                    };
                    copy.store.adopt(address, account).await?;
                }
            }
            (_, Some(AddressEntry::Removed { .. }) | None) => {}
        }
        Ok(next)
    }
}
