//! Manages accounts. The admin API and the command line both use this module,
//! so they refuse the same, with the same texts.

mod access;
mod account_changes;
pub(super) mod account_status;
mod acting_user;
mod deputies;
mod imported_hashes;
mod ldap;
mod ldap_import;
mod password_length;
mod quota;
mod relays;
mod senders;
mod sending_limits;
mod stored_passwords;

pub use account_changes::AccountChange;
pub use account_status::AccountStatus;
pub use acting_user::ActingUser;
pub use imported_hashes::HashWarnings;
pub use ldap::LdapCheck;
pub use ldap_import::{LdapBinding, LdapImportOptions, LdapImportOutcome, LdapImportPlan};
pub use password_length::{ADVISED_PASSWORD_LENGTH, is_short_password, long_password_warning};
pub use quota::{QuotaChange, QuotaReport};
pub use relays::RelaySummary;
pub use senders::SendersChange;
pub use sending_limits::{SendingLimitsChange, SendingLimitsReport};
pub use stored_passwords::StoredPassword;

use cassmail_directory::Receiver;
use cassmail_mail::{AccountId, Address, Domain, LocalPart, MessageId, Secret, UnixTime};
use cassmail_store::directory::{
    AccountState, AddressEntry, AppPassword, Bound, Change, Credentials, DomainEntry, Forwarding,
    LoginService, MailboxSettings, Profile, Quota, Retention, SendingLimits, ServiceSet,
    ldap_entry_id,
};
use cassmail_store::sets::SetOwner;
use cassmail_store::{
    AccountLookup, AddressLookup, AddressName, ErrorKind, NewAccount, StoreError,
};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::older_nodes::NewerSetting;
use super::{AdminResult, Administration, AdministrationError, MAX_CONCURRENT_READS};
use crate::login::app_password;
use crate::login::password::{marked_password, old_scheme};
use crate::mailbox::{FiledMessage, list_all_mail};
use crate::policy::quota::QuotaUsage;

/// The new password of an account.
#[derive(Debug, Clone)]
pub enum NewPassword {
    /// A password, which is hashed here.
    Clear(Secret),
    /// A password hash from another server, `*` for no password, or the marker for LDAP.
    Hash(String),
}

/// A new password that is acceptable.
enum CheckedPassword {
    /// The password still has to be hashed.
    Clear(Secret),
    /// A hash of another server, or no password.
    Hashed(Credentials),
}

/// An account that can be created.
struct CheckedAccount {
    address: Address,
    password: CheckedPassword,
    /// Whether its address has had another account, or an alias.
    has_predecessor: bool,
}

/// An account to create.
#[derive(Debug, Clone)]
pub struct AccountRequest {
    /// Its address.
    pub address: Address,
    /// Its password.
    pub password: NewPassword,
    /// Whether it is enabled.
    pub state: AccountState,
    /// Whether its logins are refused, although it receives mail.
    pub logins_disabled: bool,
    /// Its own quota, where it differs from that of its domain.
    pub quota: Quota,
    /// Whether its owner can fetch mail only after the mailbox was imported from another server.
    pub awaits_import: bool,
}

impl AccountRequest {
    fn new(address: Address, password: NewPassword) -> Self {
        Self {
            address,
            password,
            state: AccountState::Enabled,
            quota: Quota::default(),
            awaits_import: false,
            logins_disabled: false,
        }
    }
}

/// An account as an administrator sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountSummary {
    /// Its address.
    pub address: Address,
    /// Whether it is in service.
    pub state: AccountState,
    /// Its own retention rule, where it differs from that of its domain.
    pub retention: Retention,
    /// Its own quota, where it differs from that of its domain.
    pub quota: Quota,
    /// Its limits and usage; none if they cannot be read now.
    pub quota_usage: Option<QuotaUsage>,
    /// Whether its mailbox is still imported from another server.
    pub awaits_import: bool,
    /// Its address on the old server, if it was renamed during its move.
    pub old_login: Option<Address>,
    /// The scheme of its password hash, if that is from another server: the next login replaces it.
    pub old_hash: Option<&'static str>,
    /// Whether its password is in LDAP.
    pub uses_ldap: bool,
    /// Whether its logins are refused, although it receives mail.
    pub logins_disabled: bool,
    /// Where its new mail is forwarded.
    pub forwarding: Option<Forwarding>,
    /// Its own sending limits, where they differ from those of its domain.
    pub sending_limits: SendingLimits,
}

impl AccountSummary {
    fn of(profile: Profile, credentials: &Credentials) -> Self {
        Self {
            address: profile.address,
            state: profile.state,
            retention: profile.retention,
            quota: profile.quota,
            quota_usage: None,
            awaits_import: profile.awaits_import,
            old_login: profile.old_login,
            old_hash: old_scheme(credentials),
            uses_ldap: credentials.uses_ldap(),
            logins_disabled: profile.logins_disabled,
            forwarding: profile.forwarding,
            sending_limits: profile.sending_limits,
        }
    }
}

/// A change of a retention rule. Outer `None`: no change. Inner `None`: as the rule above says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RetentionChange {
    /// Days after which mail is removed.
    pub days: Option<Option<Bound>>,
    /// Messages that may stay.
    pub messages: Option<Option<Bound>>,
    /// Octets that may stay.
    pub octets: Option<Option<Bound>>,
}

impl RetentionChange {
    pub(crate) fn applied_to(self, rule: Retention) -> Retention {
        Retention {
            days: self.days.unwrap_or(rule.days),
            messages: self.messages.unwrap_or(rule.messages),
            octets: self.octets.unwrap_or(rule.octets),
        }
    }

    pub(crate) fn into_change<R: MailboxSettings>(self) -> Change<R> {
        Change::from_iter([
            R::RETENTION_DAYS.set_if_given(self.days),
            R::RETENTION_MESSAGES.set_if_given(self.messages),
            R::RETENTION_OCTETS.set_if_given(self.octets),
        ])
    }
}

/// An app password as an administrator sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppPasswordSummary {
    /// What its owner calls it.
    pub name: String,
    /// The services that it is valid for.
    pub services: ServiceSet,
    /// When it was created.
    pub created_at: UnixTime,
}

/// The maximum number of app passwords per account. A SCRAM login tries all of them, which costs
/// two hashes each.
pub(super) const MAX_APP_PASSWORDS: usize = 50;

/// A list reads at least this many names at once, since aliases may lie between its accounts.
const MIN_NAMES_PER_READ: usize = 100;

impl Administration {
    /// Creates an account that is enabled and has no quota of its own.
    pub async fn add_account(&self, address: &Address, password: NewPassword) -> AdminResult<()> {
        self.create_account(AccountRequest::new(address.clone(), password))
            .await
    }

    /// Creates an account.
    pub async fn create_account(&self, request: AccountRequest) -> AdminResult<()> {
        let CheckedAccount {
            address,
            password,
            has_predecessor,
        } = self.checked_account(&request).await?;
        if has_predecessor {
            self.prepare_for_successor(&address).await?;
            self.end_copies_for_removed_alias(&address).await?;
        }

        let new = NewAccount {
            address: address.clone(),
            credentials: self.credentials(&address, password, Vec::new()).await?,
            created_at: self.clock.wall(),
            // No login may succeed before the profile says that logins are off.
            state: if request.logins_disabled {
                AccountState::Disabled
            } else {
                request.state
            },
            quota: request.quota,
            awaits_import: request.awaits_import,
        };
        let without_logins = request.logins_disabled.then(|| new.profile());
        let mut turn = self.admit_account(address.domain(), request.quota).await?;
        let created = self.changed(self.store.create_account(new).await);
        if created.is_ok() {
            turn.commit();
        } else {
            turn.commit_as_upper_bound();
        }
        drop(turn);
        match (created, without_logins) {
            (Ok(_), None) => Ok(()),
            (Ok(id), Some(profile)) => {
                let change = Profile::LOGINS_DISABLED
                    .set(true)
                    .and(Profile::STATE.set(request.state));
                self.change_profile(id, &profile, change).await
            }
            (Err(error), _) if error.kind() == ErrorKind::Conflict => {
                Err(AdministrationError::AddressInUse(address))
            }
            (Err(error), _) if error.kind() == ErrorKind::Missing => {
                Err(AdministrationError::NoSuchDomain(address.domain().clone()))
            }
            (Err(error), _) => Err(error.into()),
        }
    }

    /// Refuses what [`Administration::create_account`] refuses, and changes nothing.
    pub async fn check_account(&self, request: &AccountRequest) -> AdminResult<()> {
        let address = self.checked_account(request).await?.address;
        let mut turn = self.admit_account(address.domain(), request.quota).await?;
        if self.cap_ledger.is_dry_run {
            turn.commit();
        }
        Ok(())
    }

    async fn checked_account(&self, request: &AccountRequest) -> AdminResult<CheckedAccount> {
        let domain = self.hosted(request.address.domain()).await?;
        let typed = request.address.with_domain(domain.name);
        let address = self.directory.new_name(&typed);
        check_account_name(&address)?;

        let has_predecessor = match self.directory.entry(&typed).await? {
            Some((stored, entry)) if entry.is_in_use() => {
                return Err(AdministrationError::AddressInUse(stored));
            }
            entry => entry.is_some(),
        };

        if request.awaits_import {
            self.check_all_nodes_know(NewerSetting::AwaitedImport)
                .await?;
        }
        if request.logins_disabled {
            self.check_all_nodes_know(NewerSetting::LoginsOff).await?;
        }
        Ok(CheckedAccount {
            address,
            password: self.checked_password(&request.password).await?,
            has_predecessor,
        })
    }

    /// Whether two addresses are spellings of one.
    pub(super) fn is_same(&self, one: &Address, other: &Address) -> bool {
        self.directory.canonical(one) == self.directory.canonical(other)
    }

    /// The form in which two spellings of one address are equal; a text that is no address stays as
    /// it is.
    pub fn comparable(&self, address: &str) -> String {
        match address.parse::<Address>() {
            Ok(address) => self.directory.canonical(&address).to_string(),
            Err(_) => address.to_owned(),
        }
    }

    /// Removes an account with its mail.
    pub async fn remove_account(&self, address: &Address) -> AdminResult<()> {
        let removed = self.remove_account_at_once(address).await;
        if removed.is_ok() {
            self.tidy_up_after_removal(std::slice::from_ref(address))
                .await;
        }

        // Also after an error: this attempt, or the one just before it, may have had its effect.
        self.wait_for_other_nodes().await;
        removed
    }

    /// Waits until no node uses what it has read of an address before now. Otherwise mail for the
    /// next owner of the address would be acknowledged, and stored for the removed account.
    pub(super) async fn wait_for_other_nodes(&self) {
        if let Some(ttl) = self.store.address_ttl() {
            self.clock.sleep(ttl).await;
        }
    }

    /// Call [`Self::wait_for_other_nodes`] before the removal is reported.
    pub(super) async fn remove_account_at_once(&self, address: &Address) -> AdminResult<()> {
        let (address, entry) = self.stored_entry(address).await?;
        let mail = self.mail_of(entry.as_ref()).await;
        let missing = || AdministrationError::NoSuchAccount(address.clone());
        let removed = self.changed(self.store.remove_account(address.clone()).await);
        self.cap_ledger.note_removal(address.domain()).await;
        missing_is(removed, missing)
            .map_err(|error| error.advising_to_disable("account", &address))?;
        if let Some(AddressEntry::Account { id, .. }) = entry {
            self.open_logins.check(id).await;
            self.forget_further_senders(id).await;
            self.forget_relays(id).await;
            self.last_logins.forget(id).await;
            // No account ever gets this ID again, so what stays is never used.
            SetOwner::Account(id).clear_sets(&*self.store).await;
        }
        if let Some((account, messages)) = mail {
            self.record_removed(&messages, account, &address);
        }
        Ok(())
    }

    /// The messages of an account that is about to be removed, for the trace. If they cannot be
    /// listed, the account can still be removed.
    async fn mail_of(&self, entry: Option<&AddressEntry>) -> Option<(AccountId, Vec<MessageId>)> {
        let Some(AddressEntry::Account { id, .. }) = entry else {
            return None;
        };
        self.recorder.as_ref()?;

        let mail = list_all_mail(&*self.store, *id).await.ok()?;
        Some((*id, mail.iter().map(FiledMessage::origin).collect()))
    }

    /// Changes an account's local password, and ends its sessions.
    pub async fn set_password(&self, address: &Address, password: NewPassword) -> AdminResult<()> {
        let (id, profile, existing) = self.account(address).await?;
        if existing.uses_ldap()
            || matches!(&password, NewPassword::Hash(hash) if ldap_entry_id(hash).is_some())
        {
            return Err(AdministrationError::OtherPasswordSource(profile.address));
        }
        self.replace_password((id, profile, existing), password, Change::default())
            .await
    }

    /// Refused if the account has entered or left LDAP since it was read.
    async fn replace_password(
        &self,
        (id, profile, existing): (AccountId, Profile, Credentials),
        password: NewPassword,
        other_changes: Change<Credentials>,
    ) -> AdminResult<()> {
        let uses_ldap = existing.uses_ldap();
        let password = self.checked_password(&password).await?;
        let new = self
            .credentials(&profile.address, password, existing.app_passwords)
            .await?;
        let change = Change::set_password(new, getrandom::u64()?, self.clock.wall())
            .and(other_changes)
            .only_if(move |stored| stored.uses_ldap() == uses_ldap);
        self.change_credentials(id, &profile, change).await
    }

    /// Creates an app password for one device or program and returns it: it cannot be shown again.
    pub async fn add_app_password(
        &self,
        address: &Address,
        name: &str,
        services: Vec<LoginService>,
    ) -> AdminResult<Secret> {
        let fits = (1..=64).contains(&name.chars().count()) && !name.contains(char::is_control);
        if !fits {
            return Err(AdministrationError::BadAppPasswordName);
        }
        if services.is_empty() {
            return Err(AdministrationError::NoService);
        }
        let (id, profile, credentials) = self.account(address).await?;
        let apps = &credentials.app_passwords;
        if apps.iter().any(|app| app.name == name) {
            let name = name.to_owned();
            return Err(AdministrationError::AppPasswordExists(
                profile.address,
                name,
            ));
        }
        if apps.len() >= MAX_APP_PASSWORDS {
            return Err(AdministrationError::TooManyAppPasswords(profile.address));
        }
        let password = app_password::draw()?;
        let account = self.directory.canonical(&profile.address).to_string();
        let keys = self
            .passwords
            .scram_keys(password.clone(), &account, &credentials);
        let made = AppPassword {
            name: name.to_owned(),
            services: ServiceSet::from_iter(services),
            sha_256: app_password::digest(&password),
            scram_sha_256: keys.await?,
            created_at: self.clock.wall().as_micros(),
        };
        let name = name.to_owned();
        let change = Change::add_app_password(made).only_if(move |stored| {
            let apps = &stored.app_passwords;
            apps.len() < MAX_APP_PASSWORDS && apps.iter().all(|app| app.name != name)
        });
        self.change_credentials(id, &profile, change).await?;
        Ok(password)
    }

    /// The app passwords of an account, in the order of their creation.
    pub async fn app_passwords(&self, address: &Address) -> AdminResult<Vec<AppPasswordSummary>> {
        let (_, _, credentials) = self.account(address).await?;
        let apps = credentials.app_passwords.into_iter();
        let summary = |app: AppPassword| AppPasswordSummary {
            name: app.name,
            services: app.services,
            created_at: UnixTime::from_micros(app.created_at),
        };
        Ok(apps.map(summary).collect())
    }

    /// Removes an app password, and ends the sessions that have logged in with it.
    pub async fn remove_app_password(&self, address: &Address, name: &str) -> AdminResult<()> {
        let (id, profile, credentials) = self.account(address).await?;
        let mut apps = credentials.app_passwords;
        apps.retain(|app| app.name == name);
        if apps.is_empty() {
            let name = name.to_owned();
            return Err(AdministrationError::NoSuchAppPassword(
                profile.address,
                name,
            ));
        }
        let remove = |app| Change::remove_app_password(app, self.clock.wall());
        self.change_credentials(id, &profile, apps.into_iter().map(remove).collect())
            .await
    }

    /// Changes the retention rule of an account.
    pub async fn set_retention(
        &self,
        address: &Address,
        change: RetentionChange,
    ) -> AdminResult<()> {
        let (id, profile, _) = self.account(address).await?;
        self.change_profile(id, &profile, change.into_change())
            .await
    }

    /// Clears the lookup caches after every change, also after one whose outcome is unknown.
    pub(crate) fn changed<T>(&self, done: Result<T, StoreError>) -> Result<T, StoreError> {
        self.directory.clear_cache();
        self.import_targets.clear();
        self.figures.note_change(self.clock.now());
        done
    }

    /// A page of a domain's accounts, beginning after `after`.
    pub async fn accounts(
        &self,
        domain: &Domain,
        mut after: Option<LocalPart>,
        limit: usize,
    ) -> AdminResult<Vec<AccountSummary>> {
        let domain = self.served(domain).await?;

        let mut summaries = Vec::new();
        while summaries.len() < limit {
            let room = limit - summaries.len();
            let page = self
                .store
                .address_names(domain.name.clone(), after, room.max(MIN_NAMES_PER_READ))
                .await?;

            let mut names = page.names.into_iter();
            while summaries.len() < limit && names.len() > 0 {
                let reads: Vec<_> = names
                    .by_ref()
                    .take(limit - summaries.len())
                    .map(|name| self.listed_account(&domain, name))
                    .collect();
                let found: Vec<_> = stream::iter(reads)
                    .buffered(MAX_CONCURRENT_READS)
                    .try_collect()
                    .await?;
                summaries.extend(found.into_iter().flatten());
            }

            after = page.next;
            if after.is_none() {
                break;
            }
        }
        Ok(summaries)
    }

    /// The account at an address in its stored spelling. In a cluster that is mostly one request.
    pub(super) async fn look_up_account(
        &self,
        address: &Address,
    ) -> AdminResult<Option<(AccountId, AccountLookup)>> {
        let Some(AddressLookup {
            entry: AddressEntry::Account { id, .. },
            account,
        }) = self.store.look_up_address(address.clone()).await?
        else {
            return Ok(None);
        };
        Ok(match account {
            Some(account) => Some((id, *account)),
            None => self.store.look_up(id).await?.map(|account| (id, account)),
        })
    }

    /// None if the name is no account.
    async fn listed_account(
        &self,
        domain: &DomainEntry,
        name: AddressName,
    ) -> AdminResult<Option<AccountSummary>> {
        let address = Address::new(name.local, domain.name.clone());
        // After an interrupted rename, an account can be listed as an alias.
        if !name.is_account && self.directory.account_at(&address).await?.is_none() {
            return Ok(None);
        }
        let Some((
            id,
            AccountLookup {
                profile,
                credentials,
                ..
            },
        )) = self.look_up_account(&address).await?
        else {
            return Ok(None);
        };

        let quota = profile.quota.over(domain.quota);
        let quota_usage = self.quotas.quota_usage(Receiver::new(id, quota)).await;
        Ok(Some(AccountSummary {
            address,
            // A missing figure must not make the list fail.
            quota_usage: quota_usage.ok(),
            ..self.summary_of(profile, &credentials).await?
        }))
    }

    /// One account without its usage, which changes even if the account is not changed.
    pub async fn account_summary(&self, address: &Address) -> AdminResult<AccountSummary> {
        let (_, profile, credentials) = self.account(address).await?;
        self.summary_of(profile, &credentials).await
    }

    async fn summary_of(
        &self,
        mut profile: Profile,
        credentials: &Credentials,
    ) -> AdminResult<AccountSummary> {
        // A summary has no deputies, so they need not be looked up.
        profile.deputies.clear();
        let profile = self.directory.without_ended_targets(profile).await?;
        Ok(AccountSummary::of(profile, credentials))
    }

    /// The stored spelling of an address with its entry; without an entry, the spelling that a new
    /// address would get.
    pub(super) async fn stored_entry(
        &self,
        address: &Address,
    ) -> AdminResult<(Address, Option<AddressEntry>)> {
        match self.directory.entry(address).await? {
            Some((address, entry)) if entry.is_in_use() => Ok((address, Some(entry))),
            _ => Ok((self.directory.new_name(address), None)),
        }
    }

    /// The spelling and the entry of an address that is to be created. Its domain has to be served
    /// and no alias.
    pub(super) async fn stored_entry_in_served_domain(
        &self,
        address: &Address,
    ) -> AdminResult<(Address, Option<AddressEntry>)> {
        let domain = self.hosted(address.domain()).await?;
        self.stored_entry(&address.with_domain(domain.name)).await
    }

    pub(crate) async fn account(
        &self,
        address: &Address,
    ) -> AdminResult<(AccountId, Profile, Credentials)> {
        let missing = || AdministrationError::NoSuchAccount(address.clone());
        let id = self.directory.account_at(address).await?;
        let id = id.ok_or_else(missing)?;
        let account = self.store.account(id).await?;
        let (profile, credentials) = account.ok_or_else(missing)?;
        let account = (id, profile, credentials);
        self.check_acting_user(address, &account)?;
        Ok(account)
    }

    async fn checked_password(&self, password: &NewPassword) -> AdminResult<CheckedPassword> {
        let password = match password {
            NewPassword::Clear(password) => password.clone(),
            NewPassword::Hash(hash) => match marked_password(hash) {
                Some(password) => Secret::new(password.to_owned()),
                None => return self.checked_hash(hash).await.map(CheckedPassword::Hashed),
            },
        };
        self.check_password(&password)?;
        Ok(CheckedPassword::Clear(password))
    }

    async fn credentials(
        &self,
        address: &Address,
        password: CheckedPassword,
        app_passwords: Vec<AppPassword>,
    ) -> AdminResult<Credentials> {
        let password = match password {
            CheckedPassword::Clear(password) => password,
            CheckedPassword::Hashed(credentials) => {
                return Ok(Credentials {
                    app_passwords,
                    ..credentials
                });
            }
        };
        self.warn_if_short(address, &password);
        let name = self.directory.canonical(address).to_string();
        Ok(self.passwords.make(password, &name, app_passwords).await?)
    }
}

/// The entries of a list in their order, without those that came before.
fn each_once<T: PartialEq>(list: Vec<T>) -> Vec<T> {
    let mut unique = Vec::with_capacity(list.len());
    for one in list {
        if !unique.contains(&one) {
            unique.push(one);
        }
    }
    unique
}

pub(super) fn check_account_name(address: &Address) -> AdminResult<()> {
    if address.local().is_valid_account_name() {
        Ok(())
    } else {
        Err(AdministrationError::UnfitAddress(address.clone()))
    }
}

pub(super) fn missing_is(
    result: Result<(), StoreError>,
    missing: impl FnOnce() -> AdministrationError,
) -> AdminResult<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::Missing => Err(missing()),
        other => Ok(other?),
    }
}
