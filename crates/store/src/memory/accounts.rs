//! The addresses and accounts of the store in memory.

use std::ops::Bound;

use cassmail_mail::{AccountId, Address, Domain, LocalPart};

use super::{MemoryStore, StoredData};
use crate::directory::{
    AddressEntry, AddressFilter, Adoption, Change, Credentials, Profile, Renaming,
};
use crate::{Accounts, ErrorKind, NewAccount, NewAlias, StoreFuture};

impl Accounts for MemoryStore {
    fn resolve(&self, address: Address) -> StoreFuture<'_, Option<AddressEntry>> {
        self.verb("resolve the address", move |data| {
            Ok(data.addresses.get(&address).cloned())
        })
    }

    fn addresses(
        &self,
        domain: Domain,
        filter: AddressFilter,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        self.verb("list the addresses", move |data| {
            // The map sorts by local part first.
            let page = data
                .addresses
                .iter()
                .filter(|(address, entry)| *address.domain() == domain && filter.matches(entry))
                .filter(|(address, _)| after.as_ref().is_none_or(|after| address.local() > after));
            let owned = page.map(|(address, entry)| (address.clone(), entry.clone()));
            Ok(owned.take(limit).collect())
        })
    }

    fn create_account(&self, new: NewAccount) -> StoreFuture<'_, AccountId> {
        self.verb("create the account", |data| data.create_account(new))
    }

    fn remove_account(&self, address: Address) -> StoreFuture<'_, ()> {
        self.verb("remove the account", move |data| {
            data.remove_account(&address)
        })
    }

    fn account(&self, id: AccountId) -> StoreFuture<'_, Option<(Profile, Credentials)>> {
        self.verb("read the account", move |data| {
            Ok(data.accounts.get(&id).cloned())
        })
    }

    fn change_profile(&self, id: AccountId, change: Change<Profile>) -> StoreFuture<'_, ()> {
        self.verb("save the account", move |data| {
            let (profile, _) = data.accounts.get_mut(&id).ok_or(ErrorKind::Missing)?;
            *profile = change.apply(profile)?;
            Ok(())
        })
    }

    fn change_credentials(
        &self,
        id: AccountId,
        change: Change<Credentials>,
    ) -> StoreFuture<'_, ()> {
        self.verb("save the credentials", move |data| {
            let (_, credentials) = data.accounts.get_mut(&id).ok_or(ErrorKind::Missing)?;
            *credentials = change.apply(credentials)?;
            Ok(())
        })
    }

    fn rename_account(&self, from: Address, to: Address) -> StoreFuture<'_, ()> {
        self.verb("rename the account", move |data| {
            data.rename_account(from, to)
        })
    }

    fn put_alias(&self, address: Address, alias: NewAlias) -> StoreFuture<'_, ()> {
        self.verb("save the alias", move |data| {
            if let Some(AddressEntry::Account { .. }) = data.addresses.get(&address) {
                return Err(ErrorKind::Conflict);
            }
            let generation = data.generation(&address);
            let alias = alias.into_entry(generation);
            data.addresses.insert(address, alias);
            Ok(())
        })
    }

    fn change_alias(&self, address: Address, change: Change<AddressEntry>) -> StoreFuture<'_, ()> {
        self.verb("save the alias", move |data| {
            let alias = data.addresses.get_mut(&address).ok_or(ErrorKind::Missing)?;
            *alias = change.apply(alias)?;
            Ok(())
        })
    }

    fn remove_alias(&self, address: Address) -> StoreFuture<'_, ()> {
        self.verb("remove the alias", move |data| {
            let Some(&AddressEntry::Alias { generation, .. }) = data.addresses.get(&address) else {
                return Err(ErrorKind::Missing);
            };
            let removed = AddressEntry::Removed { generation };
            data.addresses.insert(address, removed);
            Ok(())
        })
    }

    fn records(
        &self,
        after: Option<Address>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        self.verb("list the address records", move |data| {
            let behind = after.map_or(Bound::Unbounded, Bound::Excluded);
            let page = data.addresses.range((behind, Bound::Unbounded));
            let owned = page.map(|(address, entry)| (address.clone(), entry.clone()));
            Ok(owned.take(limit).collect())
        })
    }

    fn adopt(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        self.verb("copy the address", move |data| {
            data.adopt(address, adoption)
        })
    }

    fn overwrite(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        self.verb("copy the address", move |data| {
            data.addresses.remove(&address);
            if let Adoption::Account { id, .. } = &adoption {
                data.accounts.remove(id);
            }
            data.adopt(address, adoption)
        })
    }
}

impl StoredData {
    /// The generation of the last account at an address.
    fn generation(&self, address: &Address) -> u64 {
        self.addresses
            .get(address)
            .map_or(0, AddressEntry::generation)
    }

    fn create_account(&mut self, new: NewAccount) -> Result<AccountId, ErrorKind> {
        match self.addresses.get(&new.address) {
            Some(&AddressEntry::Account { id, .. }) => {
                let own = |(_, credentials): &(_, Credentials)| *credentials == new.credentials;
                let is_retry = self.accounts.get(&id).is_some_and(own);
                return is_retry.then_some(id).ok_or(ErrorKind::Conflict);
            }
            Some(AddressEntry::Alias { .. }) => return Err(ErrorKind::Conflict),
            Some(AddressEntry::Removed { .. }) | None => {}
        }
        let generation = self.generation(&new.address) + 1;
        let id = AccountId::of(&new.address, generation);
        let account = AddressEntry::Account { id, generation };
        self.addresses.insert(new.address.clone(), account);
        self.accounts.insert(id, (new.profile(), new.credentials));
        Ok(id)
    }

    fn adopt(&mut self, address: Address, adoption: Adoption) -> Result<(), ErrorKind> {
        let becomes = adoption.over(self.addresses.get(&address))?;
        if let Adoption::Account {
            id,
            profile,
            credentials,
            ..
        } = adoption
        {
            let there = self.accounts.get(&id);
            if there.is_some_and(|(_, there)| *there != credentials) {
                return Err(ErrorKind::Conflict);
            }
            self.accounts.insert(id, (profile, credentials));
        }
        if let Some(entry) = becomes {
            self.addresses.insert(address, entry);
        }
        Ok(())
    }

    fn rename_account(&mut self, from: Address, to: Address) -> Result<(), ErrorKind> {
        let [old, new] = [&from, &to].map(|address| self.addresses.get(address));
        let renaming = Renaming::of((&from, old), (&to, new))?;
        let account = self.accounts.get_mut(&renaming.account);
        account.ok_or(ErrorKind::Missing)?.0.address = to.clone();
        self.addresses.insert(from, renaming.old);
        self.addresses.insert(to, renaming.new);
        Ok(())
    }

    fn remove_account(&mut self, address: &Address) -> Result<(), ErrorKind> {
        let Some(&AddressEntry::Account { id, generation }) = self.addresses.get(address) else {
            return Err(ErrorKind::Missing);
        };
        let removed = AddressEntry::Removed { generation };
        self.addresses.insert(address.clone(), removed);
        self.accounts.remove(&id);
        self.usage.remove(&id);

        let folders = self.folders_of(id);
        self.listed
            .retain(|(folder, _), _| !folders.contains(folder));
        self.trash
            .retain(|(folder, _), _| !folders.contains(folder));
        self.drop_unowned_bodies();
        for folder in folders {
            self.announce_change(folder);
        }
        Ok(())
    }
}
