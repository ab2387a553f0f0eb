//! Binds forwards and copies to accounts, and finds those that have ended with their account.

use cassmail_mail::Address;
use cassmail_store::StoreResult;
use cassmail_store::directory::{AddressEntry, Binding, Deputy, Profile, Target};
use cassmail_store::sets::{SoleAccount, removed_alias};

use super::{Directory, MAX_ALIAS_DEPTH};

/// What an address was before it became free.
enum LastHolder {
    Account,
    /// With the only account for which the alias stood when it was removed.
    Alias(Option<SoleAccount>),
}

impl Directory {
    /// The target of a new forward or copy.
    pub async fn bind(&self, address: Address) -> StoreResult<Target> {
        let binding = match self.own_entry(&address).await? {
            Some(AddressEntry::Account { id, .. }) => Binding::Account(id),
            Some(AddressEntry::Alias { .. }) => Binding::Address,
            Some(AddressEntry::Removed { generation }) => Binding::SuccessorOf(generation),
            None => Binding::Open,
        };
        Ok(Target { address, binding })
    }

    /// A profile without the forwards and copies whose accounts were removed.
    pub async fn without_ended_targets(&self, mut profile: Profile) -> StoreResult<Profile> {
        for deputy in std::mem::take(&mut profile.deputies) {
            if !self.has_ended(&deputy.target()).await? && !self.has_left_alias(&deputy).await? {
                profile.deputies.push(deputy);
            }
        }

        if let Some(forwarding) = &mut profile.forwarding {
            for target in std::mem::take(&mut forwarding.targets) {
                if !self.has_ended(&target).await? {
                    forwarding.targets.push(target);
                }
            }
        }
        profile
            .forwarding
            .take_if(|forwarding| forwarding.targets.is_empty());
        Ok(profile)
    }

    /// Whether the account of a target was removed. Without its ID, that shows only while the
    /// address is free, so such targets are deleted before it is used again.
    pub(super) async fn has_ended(&self, target: &Target) -> StoreResult<bool> {
        let removed_before = match target.binding {
            Binding::Account(id) => {
                return Ok(self.store.look_up_for_delivery(id).await?.is_none());
            }
            Binding::Address => return Ok(false),
            Binding::Open => 0,
            Binding::SuccessorOf(generation) => generation,
        };

        let entry = self.own_entry(&target.address).await?;
        Ok(entry.is_some_and(|entry| entry.is_vacated() && entry.generation() > removed_before))
    }

    /// Whether a deputy is named by an alias of one account, and that account was removed, before
    /// or after the alias. The alias stood for the same person, so the copies end like those of a
    /// target without an account ID.
    pub(super) async fn has_left_alias(&self, deputy: &Deputy) -> StoreResult<bool> {
        let may_be_alias = match deputy.binding {
            Binding::Account(_) => false,
            // Also if the last holder was an account: it may have been renamed to its own alias.
            Binding::Address | Binding::Open => true,
            // The account that had the address before the copies began does not count.
            Binding::SuccessorOf(_) => self.is_or_was_alias(&deputy.address).await?,
        };
        Ok(may_be_alias && self.means_removed_account(&deputy.address).await?)
    }

    /// Whether the present holder of an address, or else its last one, is an alias.
    async fn is_or_was_alias(&self, address: &Address) -> StoreResult<bool> {
        Ok(match self.own_entry(address).await? {
            Some(AddressEntry::Alias { .. }) => true,
            Some(AddressEntry::Account { .. }) => false,
            Some(AddressEntry::Removed { .. }) | None => {
                matches!(self.last_holder(address).await?, Some(LastHolder::Alias(_)))
            }
        })
    }

    /// Whether a deputy is named by an alias that was removed. Nobody gets such copies, but that
    /// does not end them: scripts change an alias by removing it and adding it again.
    pub async fn awaits_alias(&self, deputy: &Deputy) -> StoreResult<bool> {
        Ok(match deputy.binding {
            Binding::Address => !self
                .own_entry(&deputy.address)
                .await?
                .is_some_and(|entry| entry.is_in_use()),
            Binding::Open => self.was_only_alias(&deputy.address).await?,
            Binding::SuccessorOf(_) => {
                let entry = self.own_entry(&deputy.address).await?;
                !entry.is_some_and(|entry| entry.is_in_use())
                    && self.is_or_was_alias(&deputy.address).await?
            }
            Binding::Account(_) => false,
        })
    }

    /// Whether an address is free, and has had an alias, but no account.
    async fn was_only_alias(&self, address: &Address) -> StoreResult<bool> {
        let Some((address, _)) = self.in_its_domain(address).await? else {
            return Ok(false);
        };
        Ok(matches!(
            self.entry(&address).await?,
            Some((_, AddressEntry::Removed { generation: 0 }))
        ))
    }

    /// Whether an address is that of a removed account, or an alias that stands only for a removed
    /// account. The alias may have been removed, too.
    pub async fn means_removed_account(&self, address: &Address) -> StoreResult<bool> {
        Ok(self.sole_account(address).await? == Some(SoleAccount::Removed))
    }

    /// The only account for which an address stands, also through aliases that were removed. The
    /// catch-all and the postmaster do not count.
    pub async fn sole_account(&self, address: &Address) -> StoreResult<Option<SoleAccount>> {
        let mut address = address.clone();
        for _depth in 0..=MAX_ALIAS_DEPTH {
            match self.own_entry(&address).await? {
                Some(AddressEntry::Alias { targets, .. }) => match targets.as_slice() {
                    [only] => address = only.clone(),
                    _ => break,
                },
                Some(AddressEntry::Account { id, .. }) => return Ok(Some(SoleAccount::Id(id))),
                Some(AddressEntry::Removed { .. }) | None => {
                    return match self.last_holder(&address).await? {
                        Some(LastHolder::Account) => Ok(Some(SoleAccount::Removed)),
                        Some(LastHolder::Alias(account)) => self.as_of_now(account).await,
                        None => Ok(None),
                    };
                }
            }
        }
        Ok(None)
    }

    /// What a free address was last.
    async fn last_holder(&self, address: &Address) -> StoreResult<Option<LastHolder>> {
        let Some((address, _)) = self.in_its_domain(address).await? else {
            return Ok(None);
        };

        let untagged = self.without_tag(&address);
        for candidate in [address].into_iter().chain(untagged) {
            let Some((_, entry)) = self.entry(&candidate).await? else {
                continue;
            };
            let alias = removed_alias(&*self.store, &self.canonical(&candidate)).await?;
            match alias.filter(|alias| alias.generation == entry.generation()) {
                Some(alias) => return Ok(Some(LastHolder::Alias(alias.account))),
                None if entry.is_vacated() => return Ok(Some(LastHolder::Account)),
                None => {}
            }
        }
        Ok(None)
    }

    /// Checks whether an account that was recorded earlier still exists.
    async fn as_of_now(&self, recorded: Option<SoleAccount>) -> StoreResult<Option<SoleAccount>> {
        Ok(match recorded {
            Some(SoleAccount::Id(id)) if self.store.look_up_for_delivery(id).await?.is_none() => {
                Some(SoleAccount::Removed)
            }
            account => account,
        })
    }

    /// The entry of an address, or else of the address without its tag. The catch-all and the
    /// postmaster do not count. None if the domain is not served here.
    async fn own_entry(&self, address: &Address) -> StoreResult<Option<AddressEntry>> {
        let Some((address, _)) = self.in_its_domain(address).await? else {
            return Ok(None);
        };

        let untagged = self.without_tag(&address);
        for candidate in [address].into_iter().chain(untagged) {
            if let Some((_, entry)) = self.entry(&candidate).await?
                && (entry.is_in_use() || entry.is_vacated())
            {
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }
}
