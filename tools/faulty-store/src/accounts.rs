//! The addresses and accounts of a store that injects faults.

use cassmail_mail::{AccountId, Address, Domain, LocalPart};
use cassmail_store::directory::{
    AddressEntry, AddressFilter, Adoption, Change, Credentials, Profile,
};
use cassmail_store::{Accounts, NewAccount, NewAlias, StoreFuture};

use super::{FaultyStore, Verb};

impl Accounts for FaultyStore {
    fn resolve(&self, address: Address) -> StoreFuture<'_, Option<AddressEntry>> {
        self.run(Verb::Resolve, self.inner.resolve(address))
    }

    fn addresses(
        &self,
        domain: Domain,
        filter: AddressFilter,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        let page = self.inner.addresses(domain, filter, after, limit);
        self.run(Verb::Addresses, page)
    }

    fn create_account(&self, new: NewAccount) -> StoreFuture<'_, AccountId> {
        self.run(Verb::CreateAccount, self.inner.create_account(new))
    }

    fn remove_account(&self, address: Address) -> StoreFuture<'_, ()> {
        self.run(Verb::RemoveAccount, self.inner.remove_account(address))
    }

    fn account(&self, id: AccountId) -> StoreFuture<'_, Option<(Profile, Credentials)>> {
        self.run(Verb::Account, self.inner.account(id))
    }

    fn change_profile(&self, id: AccountId, change: Change<Profile>) -> StoreFuture<'_, ()> {
        self.run(Verb::PutProfile, self.inner.change_profile(id, change))
    }

    fn change_credentials(
        &self,
        id: AccountId,
        change: Change<Credentials>,
    ) -> StoreFuture<'_, ()> {
        self.run(
            Verb::PutCredentials,
            self.inner.change_credentials(id, change),
        )
    }

    fn rename_account(&self, from: Address, to: Address) -> StoreFuture<'_, ()> {
        self.run(Verb::RenameAccount, self.inner.rename_account(from, to))
    }

    fn put_alias(&self, address: Address, alias: NewAlias) -> StoreFuture<'_, ()> {
        self.run(Verb::PutAlias, self.inner.put_alias(address, alias))
    }

    fn change_alias(&self, address: Address, change: Change<AddressEntry>) -> StoreFuture<'_, ()> {
        self.run(Verb::PutAlias, self.inner.change_alias(address, change))
    }

    fn remove_alias(&self, address: Address) -> StoreFuture<'_, ()> {
        self.run(Verb::RemoveAlias, self.inner.remove_alias(address))
    }

    fn records(
        &self,
        after: Option<Address>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        self.run(Verb::Records, self.inner.records(after, limit))
    }

    fn adopt(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        self.run(Verb::Adopt, self.inner.adopt(address, adoption))
    }

    fn overwrite(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        self.run(Verb::Adopt, self.inner.overwrite(address, adoption))
    }
}
