//! Addresses, aliases and accounts: the data that decides who receives mail and who may log in. It
//! changes while the server runs.

use cassmail_mail::{AccountId, Address, Domain, LocalPart, UnixTime};

use crate::StoreFuture;
use crate::directory::adoption::Adoption;
use crate::directory::changes::Change;
use crate::directory::quota::Quota;
use crate::directory::record::{
    AccountState, AddressEntry, AddressFilter, AliasSenders, Credentials, Profile,
};
use crate::directory::{Referrer, TargetPattern};
use crate::traits::lookup::{AccountLookup, AddressLookup, MailboxView};

/// An account to be created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewAccount {
    /// The account's address, in the directory's canonical form.
    pub address: Address,
    /// The credentials to log in with.
    pub credentials: Credentials,
    /// When it was created.
    pub created_at: UnixTime,
    /// Whether it is enabled.
    pub state: AccountState,
    /// The quota, where it differs from its domain's.
    pub quota: Quota,
    /// Whether its mail is still imported; see [`Profile::awaits_import`].
    pub awaits_import: bool,
}

impl NewAccount {
    /// An enabled account without a quota of its own.
    pub fn new(address: Address, credentials: Credentials, created_at: UnixTime) -> Self {
        Self {
            address,
            credentials,
            created_at,
            state: AccountState::Enabled,
            quota: Quota::default(),
            awaits_import: false,
        }
    }

    /// The profile of the account once it exists.
    pub fn profile(&self) -> Profile {
        Profile {
            state: self.state,
            quota: self.quota,
            awaits_import: self.awaits_import,
            ..Profile::new(self.address.clone(), self.created_at)
        }
    }
}

/// An alias to be created or replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewAlias {
    /// The addresses that it delivers to, at least one.
    pub targets: Vec<Address>,
    /// Who may write to it.
    pub senders: AliasSenders,
}

impl NewAlias {
    /// The record of the alias, at an address whose last account had this generation.
    pub fn into_entry(self, generation: u64) -> AddressEntry {
        AddressEntry::Alias {
            targets: self.targets,
            senders: self.senders,
            generation,
        }
    }
}

impl From<Vec<Address>> for NewAlias {
    fn from(targets: Vec<Address>) -> Self {
        Self {
            targets,
            senders: AliasSenders::Anyone,
        }
    }
}

/// The name of an account or an alias in its domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressName {
    /// The part before the @.
    pub local: LocalPart,
    /// Whether it is an account; otherwise it is an alias.
    pub is_account: bool,
}

/// The answer to [`Accounts::address_names`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressNames {
    /// The names, in their order.
    pub names: Vec<AddressName>,
    /// The name after which the next page begins; none at the end.
    pub next: Option<LocalPart>,
}

/// Addresses and accounts.
///
/// Address records are never dropped, even if their domain is removed, and generations only grow:
/// an address that is removed and created again belongs to a new account, and starts empty.
/// Creating, renaming and removing an account, and [`Accounts::put_alias`], need all data centers.
pub trait Accounts: Send + Sync {
    /// The record of an address, if there is one.
    ///
    /// *Promise*: every change that was acknowledged before the call is seen.
    fn resolve(&self, address: Address) -> StoreFuture<'_, Option<AddressEntry>>;

    /// The record of an address, for a caller who needs its account next.
    ///
    /// *Promise*: the record is that of [`Accounts::resolve`], and an account that it returns is
    /// that of [`Accounts::look_up`]. *Cancel*: harmless.
    fn look_up_address(&self, address: Address) -> StoreFuture<'_, Option<AddressLookup>> {
        Box::pin(async move { Ok(self.resolve(address).await?.map(AddressLookup::from)) })
    }

    /// The record of an address, for a caller who delivers to its account next.
    ///
    /// *Promise*: the record is that of [`Accounts::resolve`], and an account that it returns is
    /// that of [`Accounts::look_up_for_delivery`]. *Cancel*: harmless.
    fn look_up_address_for_delivery(
        &self,
        address: Address,
    ) -> StoreFuture<'_, Option<AddressLookup>> {
        self.look_up_address(address)
    }

    /// Lists the addresses of a domain that match the filter, in the order of their local parts,
    /// after `after`, at most `limit`; fewer only at the end. To find aliases, all addresses of the
    /// domain are searched.
    fn addresses(
        &self,
        domain: Domain,
        filter: AddressFilter,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>>;

    /// Lists the names of the accounts and aliases of a domain after `after`, for searching and
    /// counting. A page has about `limit` names, and costs no request for each of them.
    ///
    /// *Promise*: consecutive pages have the names that [`Accounts::addresses`] lists, each once
    /// and in its order. After a change that was interrupted, that one name may be wrong.
    /// *Cancel*: harmless.
    fn address_names(
        &self,
        domain: Domain,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreFuture<'_, AddressNames> {
        Box::pin(async move {
            let found = self.addresses(domain, AddressFilter::InUse, after, limit);
            let names = found
                .await?
                .into_iter()
                .map(|(address, entry)| AddressName {
                    local: address.local().clone(),
                    is_account: AddressFilter::Accounts.matches(&entry),
                });
            let names: Vec<_> = names.collect();
            let last = names.last().filter(|_| names.len() >= limit);
            let next = last.map(|last| last.local.clone());
            Ok(AddressNames { names, next })
        })
    }

    /// The aliases and accounts that may have one of these targets; none if the store has no index
    /// of targets, so that all have to be read.
    ///
    /// *Promise*: it has each one that has such a target by an acknowledged change, and may have
    /// others that had one. *Cancel*: harmless.
    fn referrers(&self, _targets: TargetPattern) -> StoreFuture<'_, Option<Vec<Referrer>>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Creates an account with this profile and an empty maildrop, in the next generation of its
    /// address.
    ///
    /// *Promise*: durable with the answer. *Retry*: a call with the same credentials returns the
    /// same account (their salt is unique to one call). *Crash*: all of it or nothing. *Errors*:
    /// `Conflict` when the address is an account or an alias; in a shared store `Missing` when its
    /// domain was removed. *Cancel*: it may have happened.
    fn create_account(&self, new: NewAccount) -> StoreFuture<'_, AccountId>;

    /// Removes the account at an address. Its mail is removed in the background.
    ///
    /// *Promise*: with the answer no login succeeds, no mail is delivered (by other processes:
    /// after [`address_ttl`](crate::Store::address_ttl)), and a new account at the address starts
    /// empty. *Retry*: `Missing`. *Errors*: `Missing` when the address is no account. *Cancel*: it
    /// may have happened.
    fn remove_account(&self, address: Address) -> StoreFuture<'_, ()>;

    /// The profile and credentials of an account, read again each time: a change takes effect at
    /// once.
    fn account(&self, id: AccountId) -> StoreFuture<'_, Option<(Profile, Credentials)>>;

    /// Reads an account for a login, and with it what the same read shows of its mailbox.
    ///
    /// *Promise*: profile and credentials are those of [`Accounts::account`]; a count that it
    /// returns is that of [`Usages::usage`](crate::Usages::usage). *Cancel*: harmless.
    fn look_up(&self, id: AccountId) -> StoreFuture<'_, Option<AccountLookup>> {
        Box::pin(async move {
            let account = self.account(id).await?;
            Ok(account.map(|(profile, credentials)| AccountLookup {
                profile,
                credentials,
                count: None,
                view: MailboxView::default(),
            }))
        })
    }

    /// Reads an account for a delivery, at a cost that does not grow with its mailbox.
    ///
    /// *Promise*: that of [`Accounts::look_up`], but the view may be empty, so a listing from it
    /// reads the mailbox itself. *Cancel*: harmless.
    fn look_up_for_delivery(&self, id: AccountId) -> StoreFuture<'_, Option<AccountLookup>> {
        self.look_up(id)
    }

    /// Changes settings of an account.
    ///
    /// *Promise*: durable with the answer. Other settings stay as they are, also those that are
    /// changed at the same time. Of changes of one setting that do not know of each other, the
    /// [`Author`](crate::directory::Author) decides which stays. Nothing brings a removed record
    /// back.
    /// *Retry*: harmless. *Crash*: all of it or nothing. *Errors*: `Missing`; `Conflict` if a
    /// condition is not met. *Cancel*: it may have happened.
    fn change_profile(&self, id: AccountId, change: Change<Profile>) -> StoreFuture<'_, ()>;

    /// Changes the passwords of an account, with the promises of [`Accounts::change_profile`].
    fn change_credentials(&self, id: AccountId, change: Change<Credentials>)
    -> StoreFuture<'_, ()>;

    /// Gives the account at `from` the address `to`. It keeps its ID, and with it its mailbox, its
    /// credentials and its settings. `from` becomes an alias of `to`. If `to` is an alias of `from`
    /// alone, they change places.
    ///
    /// *Promise*: durable with the answer; mail for `from` reaches the account at any time.
    /// *Retry*: harmless. *Crash*: mail for `from` still reaches the account; a repetition
    /// completes the rest. *Errors*: `Missing` when `from` is no account, unless it was renamed to
    /// `to`; `Conflict` when `to` is in use in another way; in a shared store `Missing` when the
    /// domain of `to` was removed. *Cancel*: it may have happened, also in part.
    fn rename_account(&self, from: Address, to: Address) -> StoreFuture<'_, ()>;

    /// Creates an alias. Nothing stays of another alias at the address, so this is not for changes.
    ///
    /// *Promise*: durable with the answer. *Retry*: harmless. *Errors*: `Conflict` when the address
    /// is an account; in a shared store `Missing` when its domain was removed. *Cancel*: it may
    /// have happened.
    fn put_alias(&self, address: Address, alias: NewAlias) -> StoreFuture<'_, ()>;

    /// Changes an alias, with the promises of [`Accounts::change_profile`].
    fn change_alias(&self, address: Address, change: Change<AddressEntry>) -> StoreFuture<'_, ()>;

    /// Removes an alias.
    ///
    /// *Promise*: durable with the answer. *Retry*: `Missing`. *Errors*: `Missing` when the address
    /// is no alias. *Cancel*: it may have happened.
    fn remove_alias(&self, address: Address) -> StoreFuture<'_, ()>;

    /// Lists the records of all addresses, including removed addresses and those of domains that
    /// are not served, after `after`, at most `limit`: for copying a store.
    ///
    /// *Promise*: consecutive pages (each after the last address of the previous one, until one is
    /// empty) have every record that existed all the time, once, in an order that the store
    /// chooses.
    fn records(
        &self,
        after: Option<Address>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>>;

    /// Creates an address as it was in another store: an account in the same generation, with an
    /// empty maildrop if it did not exist here; an alias; or the record of a removed account.
    ///
    /// *Promise*: durable with the answer; an account has this profile and these credentials, and
    /// generations never decrease. *Retry*: harmless. *Crash*: all of it or nothing. *Errors*:
    /// `Conflict` when the address is in use here in another way (another generation, other
    /// credentials, other targets), or when the account of that generation was removed here.
    /// *Cancel*: it may have happened.
    fn adopt(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()>;

    /// [`Accounts::adopt`] in place of whatever the address is here, for a copy that no server has
    /// used. An account that exists keeps its mail, and so does one that loses this address: the
    /// caller gives it another one. The account must not be one that was removed here.
    ///
    /// *Promise*: durable with the answer. *Retry*: harmless. *Crash*: a repetition completes it.
    /// *Cancel*: as a crash.
    fn overwrite(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()>;
}
