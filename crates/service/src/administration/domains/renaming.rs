//! Gives accounts and domains other names. The old ones stay as aliases: they receive mail, and
//! users can still log in with them.
//!
//! Each step can be repeated, and mail for all addresses is accepted between any two of them.

use std::collections::HashMap;

use cassmail_mail::{AccountId, Address, Domain};
use cassmail_store::directory::{
    AddressEntry, AddressFilter, Administrator, Change, DomainEntry, MailboxSettings as _, Profile,
    Renaming, SelfService, Token,
};
use cassmail_store::sets::{StoredRenaming, put_user_page_items};
use cassmail_store::{ErrorKind, Health, NewAlias, Records as _};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::AddressCounts;
use crate::administration::accounts::check_account_name;
use crate::administration::older_nodes::NewerSetting;
use crate::administration::{AdminResult, Administration, AdministrationError};

/// Addresses that are read at once.
const PAGE_SIZE: usize = 500;

/// Addresses that are changed at the same time, so that they share syncs of the store.
const MAX_CONCURRENT_CHANGES: usize = 16;

/// The result of renaming a domain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RenamedDomain {
    /// The addresses that have moved.
    pub moved: AddressCounts,
    /// The settings in which the new domain differs from the old one, since it existed before.
    pub conflicts: Vec<&'static str>,
    /// Whether its users need their new addresses in LDAP.
    pub has_ldap: bool,
}

/// Accounts.
impl Administration {
    /// Gives an account another address. Everything else of it stays, and its old address becomes
    /// an alias. Entries that name the old address get the new one. It can be repeated after an
    /// error.
    ///
    /// The new address may be an alias of this account alone.
    pub async fn rename_account(&self, from: &Address, to: &Address) -> AdminResult<()> {
        self.changed(self.store.check_data_centers("rename the account").await)?;
        let (from, entry) = self.stored_entry(from).await?;
        let (to, there) = self.stored_entry_in_served_domain(to).await?;
        check_account_name(&to)?;
        self.check_all_nodes_know(NewerSetting::Renaming).await?;
        if let Err(error) = self.check_same_ldap(from.domain(), to.domain())
            && let Some(AddressEntry::Account { id, .. }) = entry
            && self
                .store
                .account(id)
                .await?
                .is_some_and(|(_, it)| it.uses_ldap())
        {
            return Err(error);
        }
        let turns = self.admit_renaming(&from, &to).await?;
        if let Some(AddressEntry::Alias { targets, .. }) = there
            && let [only] = targets.as_slice()
            && *only != from
            && self.is_same(only, &from)
        {
            // For the store, another spelling is another address.
            self.store
                .put_alias(to.clone(), vec![from.clone()].into())
                .await?;
        }
        self.move_account(from.clone(), to.clone()).await?;
        for mut turn in turns {
            turn.commit_as_upper_bound();
        }
        self.retarget_address(&from, &to).await?;
        self.end_foreign_spam_accounts(from.domain(), &to).await
    }

    /// Remembers the address of an account that is still moving here: the old server knows no
    /// other.
    async fn keep_old_login(&self, id: AccountId, address: &Address) -> AdminResult<()> {
        let Some((profile, _)) = self.store.account(id).await? else {
            return Ok(());
        };
        if profile.old_login.is_none() && (profile.awaits_import || profile.has_old_mailbox) {
            let change = Profile::OLD_LOGIN.set(Some(address.clone()));
            self.store.change_profile(id, change).await?;
        }
        Ok(())
    }

    async fn move_account(&self, from: Address, to: Address) -> AdminResult<()> {
        if let Some(id) = self.directory.account_at(&from).await? {
            self.keep_old_login(id, &from).await?;
            // Its user must not see who wrote to the new address before.
            let at = self.clock.wall().as_micros();
            let renaming = vec![(String::new(), Some(StoredRenaming { at }))];
            put_user_page_items(&*self.store, id, renaming).await?;
        }

        self.prepare_for_successor(&to).await?;
        self.end_copies_for_removed_alias(&to).await?;
        let moved = self.store.rename_account(from.clone(), to.clone()).await;
        match self.changed(moved) {
            Err(error) if error.kind() == ErrorKind::Missing => {
                Err(AdministrationError::NoSuchAccount(from))
            }
            Err(error) if error.kind() == ErrorKind::Conflict => {
                Err(AdministrationError::AddressInUse(to))
            }
            other => Ok(other?),
        }
    }
}

/// Domains.
impl Administration {
    /// Moves all addresses of a domain to another one, which is added if it does not exist, and
    /// makes the domain an alias of it. After an error, or if an address is in use there, a
    /// repetition continues.
    pub async fn rename_domain(&self, from: &Domain, to: Domain) -> AdminResult<RenamedDomain> {
        self.changed(self.store.check_data_centers("rename the domain").await)?;
        let old = self.served(from).await?;
        self.check_all_nodes_know(NewerSetting::Renaming).await?;
        self.check_same_ldap(&old.name, &to)?;
        // A data center without the new domain would refuse the mail of all accounts that move.
        let check_health = || match self.store.health() {
            Health::Degraded(why) | Health::Unreachable(why) => {
                Err(AdministrationError::NotEverywhere(why))
            }
            _ => Ok(()),
        };
        check_health()?;

        self.delete_ended_targets_in(&old.name).await?;
        for alias in self.domain_aliases(&old.name).await? {
            self.delete_ended_targets_in(&alias.name).await?;
        }

        let (new, mut conflicts) = self.new_domain(&old, to).await?;
        // The write of the domain may have reached this data center alone.
        check_health()?;
        if !self.inherit_rules(&old, &new).await? {
            conflicts.push("rules for incoming mail");
        }
        // Customers cannot create anything in the new domain while it fills.
        let turn = self.cap_turn(&new).await?;
        let moved = self.move_addresses(&old.name, &new).await?;
        drop(turn);
        for alias in self.domain_aliases(&old.name).await? {
            self.change_domain(&alias, DomainEntry::ALIAS_OF.set(new.clone()))
                .await?;
        }
        let alias = as_alias(old.clone(), &new);
        self.changed(self.store.put_record(&alias).await)?;
        // Another node may have created some in the meantime.
        let late = self.move_addresses(&old.name, &new).await?;
        self.retarget_domain(&old.name, &new).await?;
        let moved = AddressCounts {
            accounts: moved.accounts + late.accounts,
            aliases: moved.aliases + late.aliases,
        };
        Ok(RenamedDomain {
            moved,
            conflicts,
            has_ldap: self.ldap.directory(&new).is_some(),
        })
    }

    /// The domain to which the addresses move, as it is served, and the settings of the old one
    /// that it does not get. A new one gets all of them, and the administrators.
    async fn new_domain(
        &self,
        old: &DomainEntry,
        name: Domain,
    ) -> AdminResult<(Domain, Vec<&'static str>)> {
        if name.is_literal() {
            return Err(AdministrationError::LiteralDomain(name));
        }
        let there = self.directory.domain(&name).await?;
        let name = there.as_ref().map_or(name, |there| there.name.clone());
        let alias_of = there.as_ref().and_then(|there| there.alias_of.as_ref());
        match (&old.alias_of, alias_of) {
            _ if name == old.name => Err(AdministrationError::DomainExists(name)),
            // The domain was renamed before.
            (Some(original), _) if *original == name => Ok((name, Vec::new())),
            (Some(original), _) => Err(AdministrationError::DomainIsAlias(
                old.name.clone(),
                original.clone(),
            )),
            (None, Some(original)) if *original != old.name => {
                Err(AdministrationError::DomainIsAlias(name, original.clone()))
            }
            (None, None) if there.is_some() => {
                let aliases = self.check_addresses_are_free(&old.name, &name).await?;
                let conflicts = self.merge_settings(old, &name, aliases).await?;
                Ok((name, conflicts))
            }
            (None, _) => {
                if let Some(alias) = &there {
                    self.keep_addresses(&old.name, &name).await?;
                    // It may still have those from before it became an alias.
                    self.forget_rules(alias.into()).await?;
                } else {
                    self.begin_ownership(&name).await?;
                }
                self.share_administrators(&old.name, &name).await?;
                let entry = DomainEntry {
                    mta_sts: there.and_then(|there| there.mta_sts),
                    ..renamed(old, &name)
                };
                self.put_new_domain(entry).await?;
                Ok((name, Vec::new()))
            }
        }
    }

    /// Checks that all addresses of a domain can move to an existing one, before the first does.
    /// Returns by how many its aliases grow.
    async fn check_addresses_are_free(&self, old: &Domain, new: &Domain) -> AdminResult<i128> {
        let mut aliases = 0;
        let taken = self.addresses_of(new, AddressFilter::InUse).await?;
        let taken: HashMap<_, _> = taken.into_iter().collect();
        for (from, entry) in self.addresses_of(old, AddressFilter::InUse).await? {
            let to = from.with_domain(new.clone());
            let there = taken.get(&to);
            let is_free = match entry {
                AddressEntry::Account { .. } => {
                    Renaming::of((&from, Some(&entry)), (&to, there)).is_ok()
                }
                _ => moved_targets(&from, &entry, &to)
                    .is_none_or(|targets| is_free_for_alias(there, &from, &targets)),
            };
            if !is_free {
                return Err(AdministrationError::AddressInUse(to));
            }
            aliases += match entry {
                AddressEntry::Account { .. } => -i128::from(there.is_some()),
                _ => (there.is_none() && moved_targets(&from, &entry, &to).is_some()).into(),
            };
        }
        Ok(aliases)
    }

    /// Gives an existing domain the settings of the old one that it has not set itself; returns the
    /// names of those that still differ.
    ///
    /// If it has accounts, it gets nothing that would remove, limit or expose their mail.
    async fn merge_settings(
        &self,
        old: &DomainEntry,
        name: &Domain,
        added_aliases: i128,
    ) -> AdminResult<Vec<&'static str>> {
        let (wanted, before) = (renamed(old, name), self.hosted(name).await?);
        let mut new = before.clone();
        new.postmaster = new.postmaster.or_else(|| wanted.postmaster.clone());
        new.catch_all = new.catch_all.or_else(|| wanted.catch_all.clone());
        new.old_server = new.old_server.or_else(|| wanted.old_server.clone());
        let accounts = self
            .store
            .addresses(name.clone(), AddressFilter::Accounts, None, 1);
        let is_empty = accounts.await?.is_empty();
        if is_empty {
            new.retention = new.retention.over(wanted.retention);
            new.quota = new.quota.over(wanted.quota);
            new.sending_limits = new.sending_limits.over(wanted.sending_limits);
            new.trash_days = new.trash_days.or(wanted.trash_days);
            new.is_disabled |= wanted.is_disabled;
            if new.self_service == SelfService::default() {
                new.self_service = wanted.self_service;
            }
        }
        self.check_merge(&old.name, added_aliases, &new).await?;
        if is_empty {
            new.caps = new.caps.over(wanted.caps);
            self.share_administrators(&old.name, name).await?;
        }
        self.change_domain(&before, differences(&before, &new))
            .await?;
        let is_lost = |old: &Option<Address>, new: &Option<Address>| old.is_some() && old != new;
        let differences = [
            ("postmaster", is_lost(&wanted.postmaster, &new.postmaster)),
            ("catch-all", is_lost(&wanted.catch_all, &new.catch_all)),
            (
                "old server",
                wanted.old_server.is_some() && wanted.old_server != new.old_server,
            ),
            ("retention", wanted.retention != new.retention),
            ("trash", wanted.trash_days != new.trash_days),
            ("quota", wanted.quota != new.quota),
            ("caps", wanted.caps != new.caps),
            (
                "sending limits",
                wanted.sending_limits != new.sending_limits,
            ),
            ("self-service", wanted.self_service != new.self_service),
            ("state", wanted.is_disabled != new.is_disabled),
            (
                "administrators",
                self.have_other_administrators(&old.name, name).await?,
            ),
        ];
        let differences = differences.into_iter().filter(|&(_, differs)| differs);
        Ok(differences.map(|(setting, _)| setting).collect())
    }

    /// Whether an administrator or a token has only one of two domains.
    async fn have_other_administrators(&self, one: &Domain, other: &Domain) -> AdminResult<bool> {
        let administrators = self.store.list_records::<Administrator>().await?;
        let tokens = self.store.list_records::<Token>().await?;
        let of_administrators = administrators
            .iter()
            .map(|login| &login.rights.domain_access);
        let mut all =
            of_administrators.chain(tokens.iter().map(|login| &login.rights.domain_access));
        Ok(all.any(|access| access.has(one) != access.has(other)))
    }

    /// Gives an alias of a domain an alias for each address, before it becomes a domain of its own.
    async fn keep_addresses(&self, original: &Domain, alias: &Domain) -> AdminResult<()> {
        let all = self.addresses_of(original, AddressFilter::InUse).await?;
        let puts = all.into_iter().map(|(address, entry)| {
            let own = address.with_domain(alias.clone());
            let (targets, senders) = (vec![address], entry.senders());
            self.store.put_alias(own, NewAlias { targets, senders })
        });
        let mut puts = stream::iter(puts).buffer_unordered(MAX_CONCURRENT_CHANGES);
        while let Some(put) = puts.next().await {
            match put {
                // An account is there already.
                Err(error) if error.kind() == ErrorKind::Conflict => {}
                other => other?,
            }
        }
        Ok(())
    }

    async fn move_addresses(&self, from: &Domain, to: &Domain) -> AdminResult<AddressCounts> {
        let accounts = self.addresses_of(from, AddressFilter::Accounts).await?;
        let moves = accounts.into_iter().map(|(address, _)| {
            let new = address.with_domain(to.clone());
            self.move_account(address, new)
        });
        let moves = stream::iter(moves).buffer_unordered(MAX_CONCURRENT_CHANGES);
        let accounts: Vec<()> = moves.try_collect().await?;
        let aliases = self.addresses_of(from, AddressFilter::Aliases).await?;
        let moves = aliases
            .into_iter()
            .map(|(address, _)| self.move_alias(address, to));
        let moves = stream::iter(moves).buffer_unordered(MAX_CONCURRENT_CHANGES);
        let aliases: Vec<bool> = moves.try_collect().await?;
        Ok(AddressCounts {
            accounts: accounts.len() as u64,
            aliases: aliases.into_iter().map(u64::from).sum(),
        })
    }

    /// Moves an alias, and makes its old address an alias of it; returns whether it was still to be
    /// moved.
    async fn move_alias(&self, from: Address, domain: &Domain) -> AdminResult<bool> {
        self.store.fetch_address(from.clone()).await?;
        let Some(entry) = self.store.resolve(from.clone()).await? else {
            return Ok(false);
        };
        let to = from.with_domain(domain.clone());
        let Some(targets) = moved_targets(&from, &entry, &to) else {
            return Ok(false);
        };
        let there = self.store.resolve(to.clone()).await?;
        if !is_free_for_alias(there.as_ref(), &from, &targets) {
            return Err(AdministrationError::AddressInUse(to));
        }

        self.prepare_for_successor(&to).await?;
        let senders = entry.senders();
        self.store
            .put_alias(to.clone(), NewAlias { targets, senders })
            .await?;
        let targets = vec![to];
        self.changed(
            self.store
                .put_alias(from, NewAlias { targets, senders })
                .await,
        )?;
        Ok(true)
    }

    /// Removes what a rename has left in a domain that is an alias: it would have an effect again
    /// if the domain were added again.
    pub(super) async fn remove_old_aliases(&self, domain: &Domain) -> AdminResult<()> {
        let all = self.addresses_of(domain, AddressFilter::Aliases).await?;
        let removals = all.into_iter();
        let removals = removals.map(|(address, _)| self.store.remove_alias(address));
        let mut removals = stream::iter(removals).buffer_unordered(MAX_CONCURRENT_CHANGES);
        while let Some(removed) = removals.next().await {
            match removed {
                Err(error) if error.kind() == ErrorKind::Missing => {}
                other => other?,
            }
        }
        Ok(())
    }

    /// All addresses of a domain that pass the filter.
    pub(crate) async fn addresses_of(
        &self,
        domain: &Domain,
        filter: AddressFilter,
    ) -> AdminResult<Vec<(Address, AddressEntry)>> {
        let mut all: Vec<(Address, AddressEntry)> = Vec::new();
        loop {
            let after = all.last().map(|(address, _)| address.local().clone());
            let page = self
                .store
                .addresses(domain.clone(), filter, after, PAGE_SIZE);
            let page = page.await?;
            if page.is_empty() {
                return Ok(all);
            }
            all.extend(page);
        }
    }

    /// The domains that are aliases of this one.
    pub(super) async fn domain_aliases(&self, of: &Domain) -> AdminResult<Vec<DomainEntry>> {
        let mut domains = self.domains().await?;
        domains.retain(|domain| domain.alias_of.as_ref() == Some(of));
        Ok(domains)
    }

    /// Lets those who administer one domain administer the other one, too.
    async fn share_administrators(&self, old: &Domain, new: &Domain) -> AdminResult<()> {
        self.change_domain_access(|domains| {
            let has = |name: &Domain| {
                domains
                    .iter()
                    .any(|one| one.canonical() == name.canonical())
            };
            if has(old) && !has(new) {
                domains.insert(new.clone());
            }
        })
        .await
    }
}

/// The targets of an alias at its new address; none if it is no alias, or has moved already.
fn moved_targets(from: &Address, entry: &AddressEntry, to: &Address) -> Option<Vec<Address>> {
    let AddressEntry::Alias { targets, .. } = entry else {
        return None;
    };
    let targets = targets
        .iter()
        .map(|target| in_domain(target, from.domain(), to.domain()));
    let targets: Vec<_> = targets.filter(|target| target != to).collect();
    (!targets.is_empty()).then_some(targets)
}

/// Whether the alias `from` can move to an address with the entry `there`.
fn is_free_for_alias(there: Option<&AddressEntry>, from: &Address, targets: &[Address]) -> bool {
    match there {
        Some(entry @ AddressEntry::Alias { targets: own, .. }) => {
            own == targets || entry.is_alias_of(from)
        }
        there => there.is_none_or(|there| !there.is_in_use()),
    }
}

/// The change of the settings that a domain can get from one that is merged into it.
fn differences(old: &DomainEntry, new: &DomainEntry) -> Change<DomainEntry> {
    macro_rules! compare {
        ($($setting:ident: $($field:ident).+,)+) => {
            Change::from_iter([$(DomainEntry::$setting.set_if_given(
                (old.$($field).+ != new.$($field).+).then(|| new.$($field).+.clone()),
            )),+])
        };
    }
    compare! {
        POSTMASTER: postmaster, CATCH_ALL: catch_all, OLD_SERVER: old_server,
        IS_DISABLED: is_disabled, SELF_SERVICE: self_service, TRASH_DAYS: trash_days,
        QUOTA_MESSAGES: quota.messages, QUOTA_OCTETS: quota.octets,
        RETENTION_DAYS: retention.days, RETENTION_MESSAGES: retention.messages,
        RETENTION_OCTETS: retention.octets,
        SENT_MESSAGES: sending_limits.messages, RECIPIENTS: sending_limits.recipients,
        REMOTE_RECIPIENTS: sending_limits.remote_recipients,
        CAP_ACCOUNTS: caps.accounts, CAP_ALIASES: caps.aliases, CAP_OCTETS: caps.octets,
    }
}

/// The settings of a domain under another name.
fn renamed(old: &DomainEntry, name: &Domain) -> DomainEntry {
    let moved = |address: &Address| in_domain(address, &old.name, name);
    DomainEntry {
        name: name.clone(),
        postmaster: old.postmaster.as_ref().map(moved),
        catch_all: old.catch_all.as_ref().map(moved),
        mta_sts: None,
        ..old.clone()
    }
}

/// A domain as an alias of another one. It keeps its MTA-STS policy, which belongs to its name.
fn as_alias(domain: DomainEntry, of: &Domain) -> DomainEntry {
    DomainEntry {
        mta_sts: domain.mta_sts,
        generation: domain.generation,
        ..DomainEntry::alias(domain.name, of.clone())
    }
}

/// The address in the new domain, if it is in the old one.
fn in_domain(address: &Address, old: &Domain, new: &Domain) -> Address {
    if address.domain().canonical() == old.canonical() {
        address.with_domain(new.clone())
    } else {
        address.clone()
    }
}
