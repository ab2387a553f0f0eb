//! Finds the account that the name in a login means, with its credentials.

use cassmail_directory::Prefetch;
use cassmail_mail::{AccountId, Address, Moment};
use cassmail_store::directory::{Credentials, Profile};
use cassmail_store::{AccountLookup, MailboxCount, MailboxView, StoreResult};
use cassmail_wire::sasl::saslprep;

use super::Logins;

/// What the store has said about the name in a login.
pub struct NameLookup {
    name: String,
    pub(super) read_at: Moment,
    pub(super) address: Option<Address>,
    pub(super) found: Option<FoundAccount>,
}

/// The account that a user's name means.
pub(super) struct FoundAccount {
    pub(super) id: AccountId,
    pub(super) profile: Profile,
    pub(super) credentials: Credentials,
    pub(super) count: Option<MailboxCount>,
    pub(super) view: MailboxView,
}

impl FoundAccount {
    fn new(id: AccountId, lookup: AccountLookup) -> Self {
        Self {
            id,
            profile: lookup.profile,
            credentials: lookup.credentials,
            count: lookup.count,
            view: lookup.view,
        }
    }
}

impl Logins {
    /// Whether the lookup at the start of a SCRAM exchange may serve its end. Only a shared store
    /// saves a request by that.
    pub(super) fn is_reusable(&self, lookup: &NameLookup, name: &str) -> bool {
        let age = self.clock.now().since(lookup.read_at);
        lookup.name == name && self.store.address_ttl().is_some_and(|ttl| age < ttl)
    }

    /// The account of a user's name: of the name as it is, and if that does not exist, of the name
    /// as SASLprep makes it (RFC 6856 2.2). So a name from another keyboard finds its account, and
    /// no account is hidden behind another.
    pub(super) async fn find_named(
        &self,
        name: &str,
        prefetch: Prefetch,
    ) -> StoreResult<NameLookup> {
        let read_at = self.clock.now();
        let mut address = self.address_of(name);
        let mut found = self.find(address.as_ref(), prefetch).await?;

        let prepared = saslprep(name);
        if found.is_none() && prepared != name {
            address = self.address_of(&prepared);
            found = self.find(address.as_ref(), prefetch).await?;
        }

        Ok(NameLookup {
            name: name.to_owned(),
            read_at,
            address,
            found,
        })
    }

    /// The account at an address. The credentials are read each time, so that a changed password
    /// counts at once. With [`Prefetch::Nothing`], an unknown name costs as many reads as an
    /// account.
    async fn find(
        &self,
        address: Option<&Address>,
        prefetch: Prefetch,
    ) -> StoreResult<Option<FoundAccount>> {
        let Some(address) = address else {
            return Ok(None);
        };

        let found = match self.directory.login_account(address, prefetch).await? {
            Some((id, Some(lookup))) => Some(FoundAccount::new(id, lookup)),
            Some((id, None)) => self.look_up(id).await?,
            None => return self.look_up(AccountId::of(address, 0)).await.map(|_| None),
        };
        if found.is_some() {
            return Ok(found);
        }

        // Another node may have removed the cached account and created another one.
        match self.directory.account_uncached(address).await? {
            Some(id) => self.look_up(id).await,
            None => Ok(None),
        }
    }

    async fn look_up(&self, id: AccountId) -> StoreResult<Option<FoundAccount>> {
        let lookup = self.store.look_up(id).await?;
        Ok(lookup.map(|lookup| FoundAccount::new(id, lookup)))
    }
}
