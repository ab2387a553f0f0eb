//! The password hashes of a domain's accounts, for a move to another server.

use cassmail_mail::{Address, Domain, LocalPart, Secret};
use cassmail_store::StoreError;
use cassmail_store::directory::{AccountState, AddressEntry, AddressFilter, DomainEntry};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::administration::{AdminResult, Administration, MAX_CONCURRENT_READS};
use crate::login::password::with_scheme;

/// An account with its password hash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredPassword {
    /// The address of the account.
    pub address: Address,
    /// Whether it and its domain are enabled.
    pub state: AccountState,
    /// Whether its logins are refused, although it receives mail.
    pub logins_disabled: bool,
    /// The hash with its scheme in braces, as other servers read it; none without a password.
    pub hash: Option<Secret>,
}

impl Administration {
    /// A page of a domain's accounts with their password hashes, beginning after `after`.
    pub async fn stored_passwords(
        &self,
        domain: &Domain,
        after: Option<LocalPart>,
        limit: usize,
    ) -> AdminResult<Vec<StoredPassword>> {
        let DomainEntry {
            name, is_disabled, ..
        } = self.served(domain).await?;
        let accounts = AddressFilter::Accounts;
        let found = self.store.addresses(name, accounts, after, limit).await?;
        let read = async |(address, entry): (Address, AddressEntry)| {
            let AddressEntry::Account { id, .. } = entry else {
                return Ok(None);
            };
            // None if it was removed since it was listed.
            let account = self.store.account(id).await?;
            Ok::<_, StoreError>(account.map(|(profile, credentials)| {
                StoredPassword {
                    address,
                    state: if is_disabled {
                        AccountState::Disabled
                    } else {
                        profile.state
                    },
                    logins_disabled: profile.logins_disabled,
                    hash: credentials
                        .has_password()
                        .then(|| Secret::new(with_scheme(&credentials.password_hash))),
                }
            }))
        };
        let reads = stream::iter(found.into_iter().map(read));
        let read: Vec<_> = reads.buffered(MAX_CONCURRENT_READS).try_collect().await?;
        Ok(read.into_iter().flatten().collect())
    }
}
