//! Tries the LDAP servers of a domain, and plans the import of their users.
//!
//! An import never removes or disables anything: a wrong filter must not cost mail.

use std::collections::HashMap;

use cassmail_mail::{AccountId, Address, Domain, Secret};
use cassmail_store::directory::{AddressEntry, Credentials, LDAP_MARKER, Profile, ldap_entry_id};
use futures_util::future::try_join_all;

use super::{AccountRequest, NewPassword};
use crate::administration::domains::AccountWalk;
use crate::administration::older_nodes::NewerSetting;
use crate::administration::{
    AdminResult, Administration, AdministrationError, MAX_CONCURRENT_READS,
};
use crate::login::ldap::{LdapAnswer, LdapDirectory, LdapResult};

/// What an import does with an address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum LdapImportOutcome {
    /// An account is created, with this marker in place of a password hash.
    Created(String),
    /// The account is switched to the password in LDAP, or gets the entry ID that it lacks.
    Converted,
    /// The account keeps its local password.
    Local,
    /// The account already uses the password in LDAP.
    Unchanged,
    /// The account uses LDAP, but no user who may log in has its address.
    Missing,
    /// The address deliberately gets no account, for this reason.
    Skipped(String),
    /// The address cannot be imported, for this reason.
    Failed(String),
}

use LdapImportOutcome as Outcome;

/// Where the password of an existing account is checked.
#[derive(PartialEq)]
enum PasswordLocation {
    Local,
    /// In LDAP; the account belongs to the entry with this ID.
    LdapEntry(String),
    /// In LDAP; no ID of an entry is recorded.
    LdapWithoutId,
}

impl PasswordLocation {
    fn of(credentials: &Credentials) -> Self {
        match ldap_entry_id(&credentials.password_hash) {
            None => Self::Local,
            Some("") => Self::LdapWithoutId,
            Some(id) => Self::LdapEntry(id.to_owned()),
        }
    }
}

/// The accounts and LDAP users from which an import is planned. Addresses are in canonical form.
#[derive(Default)]
struct Inventory {
    /// The existing accounts of the domain.
    accounts: HashMap<Address, PasswordLocation>,
    /// For each address in LDAP, the number of its users.
    user_counts: HashMap<Address, usize>,
    /// For each address in LDAP, the ID of its entry.
    entry_ids: HashMap<Address, String>,
    /// For the ID of an entry, the account that was created or converted for it.
    accounts_by_entry: HashMap<String, Address>,
}

impl Administration {
    /// Checks an address, which needs no account, on each server. Returns their URLs and answers.
    pub async fn check_ldap(
        &self,
        address: &Address,
        password: Option<&Secret>,
    ) -> AdminResult<Vec<(String, LdapResult<LdapAnswer>)>> {
        let directory = self.ldap_directory(address.domain())?;
        Ok(directory.check_each(address, password).await)
    }

    /// Switches an account to its password in LDAP, and ends its sessions.
    pub async fn use_ldap_password(&self, address: &Address) -> AdminResult<()> {
        let account = self.convertible_account(address).await?;
        let primary = account.1.address.clone();

        let lookup = match self.ldap_directory(primary.domain())?.find(&primary).await {
            Ok(LdapAnswer::Found(user)) => Ok(user),
            Ok(LdapAnswer::Refused(reason)) => Err(reason.to_owned()),
            Err(error) => Err(error.to_string()),
        };
        let user = lookup.map_err(|reason| AdministrationError::NotConvertible(primary, reason))?;

        self.replace_password(account, NewPassword::Hash(marker(user.id.as_ref())))
            .await
    }

    /// Reads an account. Fails if its local password is needed to fetch mail from the old server.
    async fn convertible_account(
        &self,
        address: &Address,
    ) -> AdminResult<(AccountId, Profile, Credentials)> {
        let (id, profile, credentials) = self.account(address).await?;

        let may_move = profile.awaits_import || profile.has_old_mailbox;
        if may_move
            && self
                .served(profile.address.domain())
                .await?
                .old_server
                .is_some()
        {
            let reason =
                "its mail is still fetched from the old server with it; end the move first";
            return Err(AdministrationError::NotConvertible(
                profile.address,
                reason.to_owned(),
            ));
        }

        Ok((id, profile, credentials))
    }

    /// Fails if moving accounts to the domain `to` would take them out of their LDAP directory.
    pub(crate) fn check_same_ldap(&self, from: &Domain, to: &Domain) -> AdminResult<()> {
        match self.ldap.directory(from) {
            Some(directory) if !directory.has(to) => {
                Err(AdministrationError::OtherLdap(from.clone(), to.clone()))
            }
            _ => Ok(()),
        }
    }

    /// Gives an account a local password, also if it has one in LDAP, and ends its sessions.
    pub async fn use_local_password(&self, address: &Address, password: Secret) -> AdminResult<()> {
        let account = self.account(address).await?;
        self.replace_password(account, NewPassword::Clear(password))
            .await
    }

    /// Plans an account for each LDAP user of a domain; with `converts`, existing accounts are also
    /// switched to LDAP. The caller makes the changes, so that each is audited.
    pub async fn plan_ldap_import(
        &self,
        domain: &Domain,
        converts: bool,
    ) -> AdminResult<Vec<(String, Outcome)>> {
        let domain = self.hosted(domain).await?.name;
        let directory = self.ldap_directory(&domain)?;
        self.check_all_nodes_know(NewerSetting::LdapPassword)
            .await?;

        let entries = directory
            .users()
            .await
            .map_err(AdministrationError::LdapFailed)?;
        let mut inventory = self.inventory_of_accounts(&domain).await?;

        let mut users = Vec::new();
        let mut report = Vec::new();
        for entry in entries {
            let addresses = self.addresses_in(&domain, entry.addresses, &mut report);
            for address in &addresses {
                *inventory.user_counts.entry(address.clone()).or_default() += 1;
                if let Some(id) = &entry.id {
                    inventory.entry_ids.insert(address.clone(), id.clone());
                }
            }
            users.push(addresses);
        }
        users.retain(|addresses| !addresses.is_empty());

        let checks = self.for_checks();
        for batch in users.chunks(MAX_CONCURRENT_READS) {
            let plans = batch
                .iter()
                .map(|user| checks.plan_user(user, &inventory, converts));
            report.extend(try_join_all(plans).await?.concat());
        }

        for (address, location) in &inventory.accounts {
            if *location != PasswordLocation::Local && !inventory.user_counts.contains_key(address)
            {
                report.push((address.to_string(), Outcome::Missing));
            }
        }

        report.sort();
        report.dedup();
        Ok(report)
    }

    fn ldap_directory(&self, domain: &Domain) -> AdminResult<&LdapDirectory> {
        self.ldap
            .directory(domain)
            .ok_or_else(|| AdministrationError::NoLdap(domain.clone()))
    }

    /// The addresses of one user that are in a domain. Invalid ones are reported.
    fn addresses_in(
        &self,
        domain: &Domain,
        texts: Vec<String>,
        report: &mut Vec<(String, Outcome)>,
    ) -> Vec<Address> {
        let mut addresses = Vec::new();
        for text in texts {
            let address_domain = text
                .rsplit('@')
                .next()
                .and_then(|name| name.parse::<Domain>().ok());
            if address_domain.is_none_or(|name| name.canonical() != domain.canonical()) {
                continue;
            }

            match text.parse::<Address>() {
                Ok(address) => addresses.push(self.directory.canonical(&address)),
                Err(error) => report.push((
                    text.escape_debug().to_string(),
                    Outcome::Failed(error.to_string()),
                )),
            }
        }
        super::each_once(addresses)
    }

    async fn inventory_of_accounts(&self, domain: &Domain) -> AdminResult<Inventory> {
        let read = |(address, id)| async move {
            let account = self.store.account(id).await?;
            Ok(account.map(|(_, credentials)| {
                (
                    self.directory.canonical(&address),
                    PasswordLocation::of(&credentials),
                )
            }))
        };
        let (_, accounts) = AccountWalk::new(domain).finish(&*self.store, read).await?;

        let mut inventory = Inventory::default();
        for (address, location) in accounts.into_iter().flatten() {
            if let PasswordLocation::LdapEntry(id) = &location {
                inventory
                    .accounts_by_entry
                    .insert(id.clone(), address.clone());
            }
            inventory.accounts.insert(address, location);
        }
        Ok(inventory)
    }

    /// Plans the addresses of one user, who gets only one account: mail in a second account might
    /// never be fetched.
    async fn plan_user(
        &self,
        addresses: &[Address],
        inventory: &Inventory,
        converts: bool,
    ) -> AdminResult<Vec<(String, Outcome)>> {
        use PasswordLocation::{LdapEntry, LdapWithoutId, Local};

        let main_address = addresses
            .iter()
            .find(|address| inventory.accounts.contains_key(address))
            .unwrap_or(&addresses[0]);

        let mut report = Vec::new();
        for address in addresses {
            let current_id = inventory.entry_ids.get(address);
            let plan = match inventory.accounts.get(address) {
                None => {
                    self.plan_new_account(address, main_address, inventory)
                        .await
                }
                Some(Local) if !converts => Ok(Outcome::Local),
                Some(_) if inventory.user_counts[address] > 1 => Ok(ambiguous()),
                Some(LdapEntry(stored_id)) => match current_id {
                    Some(id) if id != stored_id => Ok(reassigned()),
                    _ => Ok(Outcome::Unchanged),
                },
                Some(LdapWithoutId) if current_id.is_none() || !converts => Ok(Outcome::Unchanged),
                Some(Local | LdapWithoutId) => self
                    .convertible_account(address)
                    .await
                    .map(|_| Outcome::Converted),
            };

            let outcome = match plan {
                Ok(outcome) => outcome,
                Err(error @ AdministrationError::Store(_)) => return Err(error),
                Err(error) => Outcome::Failed(error.to_string()),
            };
            report.push((address.to_string(), outcome));
        }
        Ok(report)
    }

    async fn plan_new_account(
        &self,
        address: &Address,
        main_address: &Address,
        inventory: &Inventory,
    ) -> AdminResult<Outcome> {
        let reason = match self.directory.entry(address).await? {
            Some((_, AddressEntry::Account { .. })) => "it was created meanwhile".to_owned(),
            Some((_, AddressEntry::Alias { .. })) => "it is an alias".to_owned(),
            Some((_, AddressEntry::Removed { .. })) => "it was removed here".to_owned(),
            None if address != main_address => {
                format!("its user also has {main_address}; add it as an alias")
            }
            None if inventory.user_counts[address] > 1 => return Ok(ambiguous()),
            None => {
                let entry_id = inventory.entry_ids.get(address);
                if let Some(old) = entry_id.and_then(|id| inventory.accounts_by_entry.get(id)) {
                    return Ok(Outcome::Failed(
                        if inventory.user_counts.contains_key(old) {
                            format!(
                                "its user had the account {old}; first decide who keeps that one"
                            )
                        } else {
                            format!("its user has the account {old}; rename that one")
                        },
                    ));
                }

                let password = NewPassword::Hash(marker(entry_id));
                self.check_account(&AccountRequest::new(address.clone(), password))
                    .await?;
                return Ok(Outcome::Created(marker(entry_id)));
            }
        };
        Ok(Outcome::Skipped(reason))
    }
}

/// The text that an account with a password in LDAP stores in place of a hash.
fn marker(entry_id: Option<&String>) -> String {
    [LDAP_MARKER, entry_id.map_or("", String::as_str)].concat()
}

/// The outcome for an address that now belongs to another entry. Only an administrator can tell
/// whether that is a successor, or the same user in a new entry.
fn reassigned() -> Outcome {
    let reason = "another entry has this address now, and can read its mail; confirm that with \
                  `account password --ldap`, or rename or remove the account";
    Outcome::Failed(reason.to_owned())
}

fn ambiguous() -> Outcome {
    Outcome::Failed("several entries have this address".to_owned())
}
