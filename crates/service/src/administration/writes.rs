//! Hands changes of settings to the store, in the name of their author.

use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::{AddressEntry, Change, Credentials, DomainEntry, Profile};
use cassmail_store::{ErrorKind, Feature, Records as _, StoreError, StoreResult};

use super::accounts::missing_is;
use super::{AdminResult, Administration, AdministrationError};

impl Administration {
    /// Changes the profile of an account. `last_read` is the profile on which the change is based.
    pub(crate) async fn change_profile(
        &self,
        id: AccountId,
        last_read: &Profile,
        change: Change<Profile>,
    ) -> AdminResult<()> {
        let change = self.guard_profile(last_read, change);
        let result = self.changed(self.store.change_profile(id, change).await);
        result.map_err(|error| account_error(&last_read.address, error))
    }

    /// Changes the credentials of an account, and ends the sessions that they no longer allow.
    pub(super) async fn change_credentials(
        &self,
        id: AccountId,
        last_read: &Profile,
        change: Change<Credentials>,
    ) -> AdminResult<()> {
        let change = self.guard_credentials(change);
        let result = self.store.change_credentials(id, change).await;

        self.open_logins.check(id).await;
        result.map_err(|error| account_error(&last_read.address, error))
    }

    /// Changes the settings of a domain.
    pub(super) async fn change_domain(
        &self,
        DomainEntry { name, .. }: &DomainEntry,
        change: Change<DomainEntry>,
    ) -> AdminResult<()> {
        let result = self.changed(self.store.change_record(name, change).await);
        missing_is(result, || AdministrationError::NoSuchDomain(name.clone()))
    }

    /// Changes the alias that is stored with this spelling.
    pub(super) async fn change_stored_alias(
        &self,
        address: &Address,
        change: Change<AddressEntry>,
    ) -> AdminResult<()> {
        let result = self.changed(self.store.change_alias(address.clone(), change).await);
        missing_is(result, || AdministrationError::NoSuchAlias(address.clone()))
    }

    /// Whether several nodes share the store, and it merges their changes setting by setting.
    pub(super) async fn are_changes_merged(&self) -> StoreResult<bool> {
        let is_shared = self.store.address_ttl().is_some();
        Ok(is_shared && self.store.all_nodes_know(Feature::SettingChanges).await?)
    }
}

fn account_error(address: &Address, error: StoreError) -> AdministrationError {
    match error.kind() {
        ErrorKind::Missing => AdministrationError::NoSuchAccount(address.clone()),
        ErrorKind::Conflict => AdministrationError::ConcurrentChange(address.clone()),
        _ => error.into(),
    }
}
