//! Addresses and accounts: rows, read from the published state, changed by the writer.

use std::ops::ControlFlow;

use cassmail_mail::{AccountId, Address, Domain, LocalPart};
use cassmail_store::directory::{
    AddressEntry, AddressFilter, Adoption, Change, Credentials, Profile, RecordError, Referrer,
    Renaming, TargetPattern,
};
use cassmail_store::{Accounts, NewAccount, NewAlias, StoreFuture, StoreResult};

use crate::folders::ownership::folders_of;
use crate::index::{RowKey, Space};
use crate::rows::{
    account_key, address_key, address_of, address_prefix, uid_next_key, usage_key, validity_key,
};
use crate::shared::{Verb, damaged_row, unreadable};
use crate::writer::{Group, StepError};
use crate::{Embedded, target_index};

/// Bytes that a change of an account counts for in the write queue.
const QUEUED_CHANGE_SIZE: usize = 1024;

impl Embedded {
    /// Reads a row and decodes it.
    pub(crate) fn read<T>(
        &self,
        verb: Verb,
        key: &RowKey,
        decode: impl FnOnce(&[u8]) -> Result<T, RecordError>,
    ) -> StoreResult<Option<T>> {
        let snapshot = self.shared.snapshot(verb)?;
        let found = snapshot.get(key.0, &key.1);
        let found = found.map_err(|error| unreadable(verb, error))?;
        let decoded = found.map(|value| decode(&value)).transpose();
        decoded.map_err(|_| damaged_row(verb))
    }

    /// Reads rows of a space that begin with a prefix, until there are enough.
    pub(crate) fn read_all<T>(
        &self,
        verb: Verb,
        (space, prefix): (Space, &[u8]),
        after: Option<&[u8]>,
        mut decode: impl FnMut(&[u8], &[u8]) -> Option<Option<T>>,
        limit: usize,
    ) -> StoreResult<Vec<T>> {
        let snapshot = self.shared.snapshot(verb)?;
        let mut all = Vec::new();
        let mut is_damaged = false;
        let scanned = snapshot.scan(space, prefix, after, &mut |key, value| {
            if all.len() >= limit {
                return ControlFlow::Break(());
            }
            match decode(key, value) {
                Some(one) => all.extend(one),
                None => is_damaged = true,
            }
            ControlFlow::Continue(())
        });
        scanned.map_err(|error| unreadable(verb, error))?;
        if is_damaged {
            return Err(damaged_row(verb));
        }
        Ok(all)
    }

    pub(crate) fn write_rows<T: Send + 'static>(
        &self,
        verb: Verb,
        step: impl FnOnce(&mut Group<'_>) -> Result<T, StepError> + Send + 'static,
    ) -> StoreFuture<'_, T> {
        Box::pin(self.shared.change(verb, QUEUED_CHANGE_SIZE, step))
    }
}

impl Accounts for Embedded {
    fn resolve(&self, address: Address) -> StoreFuture<'_, Option<AddressEntry>> {
        let key = address_key(&address);
        Box::pin(async move { self.read("resolve the address", &key, AddressEntry::decode) })
    }

    fn addresses(
        &self,
        domain: Domain,
        filter: AddressFilter,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        const VERB: Verb = "list the addresses";
        Box::pin(async move {
            let prefix = address_prefix(&domain);
            let after = after.map(|local| address_key(&Address::new(local, domain)).1);
            let decode = |key: &[u8], value: &[u8]| {
                let entry = AddressEntry::decode(value).ok()?;
                if !filter.matches(&entry) {
                    return Some(None);
                }
                Some(Some((address_of(key)?, entry)))
            };
            let space = (Space::Address, prefix.as_slice());
            self.read_all(VERB, space, after.as_deref(), decode, limit)
        })
    }

    fn referrers(&self, targets: TargetPattern) -> StoreFuture<'_, Option<Vec<Referrer>>> {
        Box::pin(async move {
            target_index::referrers(&self.shared, &targets)
                .await
                .map(Some)
        })
    }

    fn create_account(&self, new: NewAccount) -> StoreFuture<'_, AccountId> {
        self.write_rows("create the account", move |group| {
            create_account(group, &new)
        })
    }

    fn remove_account(&self, address: Address) -> StoreFuture<'_, ()> {
        self.write_rows("remove the account", move |group| {
            remove_account(group, &address)
        })
    }

    fn account(&self, id: AccountId) -> StoreFuture<'_, Option<(Profile, Credentials)>> {
        const VERB: Verb = "read the account";
        Box::pin(async move {
            let key = account_key(Space::Profile, id);
            let Some(profile) = self.read(VERB, &key, Profile::decode)? else {
                return Ok(None);
            };
            let key = account_key(Space::Credentials, id);
            let credentials = self.read(VERB, &key, Credentials::decode)?;
            Ok(credentials.map(|credentials| (profile, credentials)))
        })
    }

    fn change_profile(&self, id: AccountId, change: Change<Profile>) -> StoreFuture<'_, ()> {
        self.change_at(
            "save the account",
            account_key(Space::Profile, id),
            change.into(),
        )
    }

    fn change_credentials(
        &self,
        id: AccountId,
        change: Change<Credentials>,
    ) -> StoreFuture<'_, ()> {
        self.change_at(
            "save the credentials",
            account_key(Space::Credentials, id),
            change.into(),
        )
    }

    fn rename_account(&self, from: Address, to: Address) -> StoreFuture<'_, ()> {
        self.write_rows("rename the account", move |group| {
            rename_account(group, &from, to)
        })
    }

    fn put_alias(&self, address: Address, alias: NewAlias) -> StoreFuture<'_, ()> {
        self.write_rows("save the alias", move |group| {
            let generation = match entry(group, &address)? {
                Some(AddressEntry::Account { .. }) => return Err(StepError::CONFLICT),
                found => found.map_or(0, |entry| entry.generation()),
            };
            let alias = alias.into_entry(generation);
            group.batch.put(address_key(&address), alias.encode());
            Ok(())
        })
    }

    fn change_alias(&self, address: Address, change: Change<AddressEntry>) -> StoreFuture<'_, ()> {
        self.change_at("save the alias", address_key(&address), change.into())
    }

    fn remove_alias(&self, address: Address) -> StoreFuture<'_, ()> {
        self.write_rows("remove the alias", move |group| {
            let Some(AddressEntry::Alias { generation, .. }) = entry(group, &address)? else {
                return Err(StepError::MISSING);
            };
            let removed = AddressEntry::Removed { generation };
            group.batch.put(address_key(&address), removed.encode());
            Ok(())
        })
    }

    fn records(
        &self,
        after: Option<Address>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        const VERB: Verb = "list the address records";
        Box::pin(async move {
            let after = after.map(|after| address_key(&after).1);
            let decode = |key: &[u8], value: &[u8]| {
                let entry = AddressEntry::decode(value).ok()?;
                Some(Some((address_of(key)?, entry)))
            };
            let all = (Space::Address, &[][..]);
            self.read_all(VERB, all, after.as_deref(), decode, limit)
        })
    }

    fn adopt(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        self.write_rows("copy the address", move |group| {
            adopt(group, &address, &adoption)
        })
    }

    fn overwrite(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        self.write_rows("copy the address", move |group| {
            if let Adoption::Account {
                id,
                profile,
                credentials,
                ..
            } = &adoption
            {
                let key = account_key(Space::Credentials, *id);
                group.batch.put(key, credentials.encode());
                put_profile(group, *id, profile);
            }
            group
                .batch
                .put(address_key(&address), adoption.entry().encode());
            Ok(())
        })
    }
}

fn entry(group: &Group<'_>, address: &Address) -> Result<Option<AddressEntry>, StepError> {
    let found = group.batch.get(&address_key(address))?;
    let decoded = found.map(|value| AddressEntry::decode(&value)).transpose();
    decoded.map_err(|_| StepError::CORRUPT)
}

fn existing_profile(group: &Group<'_>, id: AccountId) -> Result<Profile, StepError> {
    let found = group.batch.get(&account_key(Space::Profile, id))?;
    let found = found.ok_or(StepError::MISSING)?;
    Profile::decode(&found).map_err(|_| StepError::CORRUPT)
}

fn put_profile(group: &mut Group<'_>, id: AccountId, profile: &Profile) {
    let key = account_key(Space::Profile, id);
    group.batch.put(key, profile.encode());
}

/// Equal credentials mean a repeated call, since each new account gets a random salt.
fn create_account(group: &mut Group<'_>, new: &NewAccount) -> Result<AccountId, StepError> {
    let credentials = new.credentials.encode();
    let found = entry(group, &new.address)?;
    match found {
        Some(AddressEntry::Account { id, .. }) => {
            let there = group.batch.get(&account_key(Space::Credentials, id))?;
            return (there == Some(credentials))
                .then_some(id)
                .ok_or(StepError::CONFLICT);
        }
        Some(AddressEntry::Alias { .. }) => return Err(StepError::CONFLICT),
        Some(AddressEntry::Removed { .. }) | None => {}
    }
    let generation = found
        .map_or(0, |entry| entry.generation())
        .saturating_add(1);
    let id = AccountId::of(&new.address, generation);
    let account = AddressEntry::Account { id, generation };
    group.batch.put(address_key(&new.address), account.encode());
    put_profile(group, id, &new.profile());
    let key = account_key(Space::Credentials, id);
    group.batch.put(key, credentials);
    Ok(id)
}

/// All of it in one step, so a crash leaves all or nothing.
fn adopt(group: &mut Group<'_>, address: &Address, adoption: &Adoption) -> Result<(), StepError> {
    let here = entry(group, address)?;
    let becomes = adoption.over(here.as_ref());
    let becomes = becomes.map_err(|_| StepError::CONFLICT)?;
    if let Adoption::Account {
        id,
        profile,
        credentials,
        ..
    } = adoption
    {
        let credentials = credentials.encode();
        let key = account_key(Space::Credentials, *id);
        if group
            .batch
            .get(&key)?
            .is_some_and(|there| there != credentials)
        {
            return Err(StepError::CONFLICT);
        }
        group.batch.put(key, credentials);
        put_profile(group, *id, profile);
    }
    if let Some(entry) = becomes {
        group.batch.put(address_key(address), entry.encode());
    }
    Ok(())
}

fn rename_account(group: &mut Group<'_>, from: &Address, to: Address) -> Result<(), StepError> {
    let (old, new) = (entry(group, from)?, entry(group, &to)?);
    let renaming = Renaming::of((from, old.as_ref()), (&to, new.as_ref()));
    let renaming = renaming.map_err(StepError::Refused)?;
    let profile = existing_profile(group, renaming.account)?;
    group.batch.put(address_key(from), renaming.old.encode());
    group.batch.put(address_key(&to), renaming.new.encode());
    let profile = Profile {
        address: to,
        ..profile
    };
    put_profile(group, renaming.account, &profile);
    Ok(())
}

/// Without its profile an account has no mail; its maildrop rows are removed in the background.
fn remove_account(group: &mut Group<'_>, address: &Address) -> Result<(), StepError> {
    let Some(AddressEntry::Account { id, generation }) = entry(group, address)? else {
        return Err(StepError::MISSING);
    };
    let removed = AddressEntry::Removed { generation };
    group.batch.put(address_key(address), removed.encode());
    for space in [Space::Profile, Space::Credentials] {
        group.batch.remove(account_key(space, id));
    }
    group.batch.remove(usage_key(id));
    group.batch.remove(uid_next_key(id.inbox()));
    group.batch.remove(validity_key(id.inbox()));
    group.note_unknown_change(id.inbox());
    for folder in folders_of(&**group.batch.base(), id, usize::MAX)? {
        group.note_unknown_change(folder);
    }
    let leaving = account_key(Space::Leaving, id);
    group.batch.put(leaving, Vec::new());
    Ok(())
}
