//! Hands changes of settings to the store, in the name of their author.

use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::{AddressEntry, Change, Credentials, DomainEntry, Profile};
use cassmail_store::{ErrorKind, Feature, Records as _, StoreResult};

use super::accounts::missing_is;
use super::{AdminResult, Administration, AdministrationError};

impl Administration {
    /// Changes the account that was read.
    pub(crate) async fn change_profile(
        &self,
        (id, seen): (AccountId, &Profile),
        change: Change<Profile>,
    ) -> AdminResult<()> {
        let changed = self
            .store
            .change_profile(id, self.guard_profile(seen, change));
        of_account(&seen.address, self.changed(changed.await))
    }

    /// Changes the credentials of an account, and ends the sessions that they no longer allow.
    pub(super) async fn change_credentials(
        &self,
        (id, seen): (AccountId, &Profile),
        change: Change<Credentials>,
    ) -> AdminResult<()> {
        let changed = self
            .store
            .change_credentials(id, self.guard_credentials(change));
        let changed = changed.await;
        self.open_logins.check(id).await;
        of_account(&seen.address, changed)
    }

    /// Changes the domain that was read.
    pub(super) async fn change_domain(
        &self,
        DomainEntry { name, .. }: &DomainEntry,
        change: Change<DomainEntry>,
    ) -> AdminResult<()> {
        let changed = self.changed(self.store.change_record(name, change).await);
        missing_is(changed, || AdministrationError::NoSuchDomain(name.clone()))
    }

    /// Changes the alias that is stored with this spelling.
    pub(super) async fn change_stored_alias(
        &self,
        address: &Address,
        change: Change<AddressEntry>,
    ) -> AdminResult<()> {
        let changed = self.changed(self.store.change_alias(address.clone(), change).await);
        missing_is(changed, || {
            AdministrationError::NoSuchAlias(address.clone())
        })
    }

    /// Whether several nodes share the store, and it merges their changes setting by setting.
    pub(super) async fn are_changes_merged(&self) -> StoreResult<bool> {
        let is_shared = self.store.address_ttl().is_some();
        Ok(is_shared && self.store.all_nodes_know(Feature::SettingChanges).await?)
    }
}

fn of_account(address: &Address, changed: StoreResult<()>) -> AdminResult<()> {
    changed.map_err(|error| match error.kind() {
        ErrorKind::Missing => AdministrationError::NoSuchAccount(address.clone()),
        ErrorKind::Conflict => AdministrationError::ConcurrentChange(address.clone()),
        _ => error.into(),
    })
}
