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
    /// It gets an account, with this marker in place of a hash.
    Created(String),
    /// Its account gets its password from LDAP instead of a local one.
    Converted,
    /// Its account keeps its local password.
    Local,
    /// The password of its account is in LDAP already.
    Unchanged,
    /// The same, but no user who may log in has the address.
    Missing,
    /// It gets no account on purpose.
    Skipped(String),
    /// It should have an account, but cannot get one.
    Failed(String),
}

use LdapImportOutcome as Outcome;

/// What an import is planned from. Addresses are in their canonical form.
#[derive(Default)]
struct Inventory {
    /// For each account, the ID of its entry: empty if unknown, none with a local password.
    accounts: HashMap<Address, Option<String>>,
    /// For each address in LDAP, the number of its users.
    owners: HashMap<Address, usize>,
    /// For each address in LDAP, the ID of its entry.
    entry_ids: HashMap<Address, String>,
    /// For the ID of an entry, the account that was created or converted for it.
    accounts_by_entry: HashMap<String, Address>,
}

impl Administration {
    /// The URL and the answer of each server for an address, which needs no account.
    pub async fn check_ldap(
        &self,
        address: &Address,
        password: Option<&Secret>,
    ) -> AdminResult<Vec<(String, LdapResult<LdapAnswer>)>> {
        Ok(self
            .ldap_directory(address.domain())?
            .check_each(address, password)
            .await)
    }

    /// Replaces the local password of an account with that in LDAP, and ends its sessions.
    pub async fn use_ldap_password(&self, address: &Address) -> AdminResult<()> {
        let account = self.convertible_account(address).await?;
        let own = account.1.address.clone();
        let found = match self.ldap_directory(own.domain())?.find(&own).await {
            Ok(LdapAnswer::Found(user)) => Ok(user),
            Ok(LdapAnswer::Refused(reason)) => Err(reason.to_owned()),
            Err(error) => Err(error.to_string()),
        };
        let user = found.map_err(|reason| AdministrationError::NotConvertible(own, reason))?;
        self.replace_password(account, NewPassword::Hash(marker(user.id.as_ref())))
            .await
    }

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

    /// Checks that passwords in LDAP keep their directory if their accounts change the domain.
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

    /// Plans an account for each user of a domain; with `converts`, existing ones also get their
    /// password from LDAP. The caller makes the changes, so that each is audited.
    pub async fn plan_ldap_import(
        &self,
        domain: &Domain,
        converts: bool,
    ) -> AdminResult<Vec<(String, Outcome)>> {
        let domain = self.hosted(domain).await?.name;
        let directory = self.ldap_directory(&domain)?;
        self.check_all_nodes_know(NewerSetting::LdapPassword)
            .await?;
        let listed = directory
            .users()
            .await
            .map_err(AdministrationError::LdapFailed)?;
        let (mut users, mut report) = (Vec::new(), Vec::new());
        let mut known = self.inventory_of_accounts(&domain).await?;
        for user in listed {
            let addresses = self.addresses_in(&domain, user.addresses, &mut report);
            for address in &addresses {
                *known.owners.entry(address.clone()).or_default() += 1;
                if let Some(id) = &user.id {
                    known.entry_ids.insert(address.clone(), id.clone());
                }
            }
            users.push(addresses);
        }
        users.retain(|addresses| !addresses.is_empty());
        let checks = self.for_checks();
        for some in users.chunks(MAX_CONCURRENT_READS) {
            let plans = some
                .iter()
                .map(|user| checks.plan_user(user, &known, converts));
            report.extend(try_join_all(plans).await?.concat());
        }
        for (address, entry_id) in &known.accounts {
            if entry_id.is_some() && !known.owners.contains_key(address) {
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
            let own = text
                .rsplit('@')
                .next()
                .and_then(|own| own.parse::<Domain>().ok());
            if own.is_none_or(|own| own.canonical() != domain.canonical()) {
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
                let entry_id = ldap_entry_id(&credentials.password_hash).map(str::to_owned);
                (self.directory.canonical(&address), entry_id)
            }))
        };
        let (_, accounts) = AccountWalk::new(domain).finish(&*self.store, read).await?;
        let mut known = Inventory::default();
        for (address, entry_id) in accounts.into_iter().flatten() {
            known.accounts.insert(address.clone(), entry_id.clone());
            known.accounts_by_entry.extend(entry_id.zip(Some(address)));
        }
        Ok(known)
    }

    /// A user gets one account: mail in a second one might never be fetched.
    async fn plan_user(
        &self,
        addresses: &[Address],
        known: &Inventory,
        converts: bool,
    ) -> AdminResult<Vec<(String, Outcome)>> {
        let existing = addresses
            .iter()
            .find(|one| known.accounts.contains_key(one));
        let (main, mut report) = (existing.unwrap_or(&addresses[0]), Vec::new());
        for address in addresses {
            let listed = known.entry_ids.get(address);
            let done = match known.accounts.get(address) {
                Some(None) if !converts => Ok(Outcome::Local),
                None => self.plan_new_account(address, main, known).await,
                Some(_) if known.owners[address] > 1 => Ok(ambiguous()),
                Some(Some(id)) if listed.is_none_or(|it| it == id) => Ok(Outcome::Unchanged),
                Some(Some(id)) if !id.is_empty() => Ok(reassigned()),
                Some(Some(_)) if !converts => Ok(Outcome::Unchanged),
                Some(_) => self
                    .convertible_account(address)
                    .await
                    .map(|_| Outcome::Converted),
            };
            let outcome = match done {
                Err(error @ AdministrationError::Store(_)) => return Err(error),
                done => done.unwrap_or_else(|error| Outcome::Failed(error.to_string())),
            };
            report.push((address.to_string(), outcome));
        }
        Ok(report)
    }

    async fn plan_new_account(
        &self,
        address: &Address,
        main: &Address,
        known: &Inventory,
    ) -> AdminResult<Outcome> {
        let reason = match self.directory.entry(address).await? {
            Some((_, AddressEntry::Account { .. })) => "it was created meanwhile".to_owned(),
            Some((_, AddressEntry::Alias { .. })) => "it is an alias".to_owned(),
            Some((_, AddressEntry::Removed { .. })) => "it was removed here".to_owned(),
            None if address != main => format!("its user also has {main}; add it as an alias"),
            None if known.owners[address] > 1 => return Ok(ambiguous()),
            None => {
                let entry_id = known.entry_ids.get(address);
                if let Some(old) = entry_id.and_then(|id| known.accounts_by_entry.get(id)) {
                    return Ok(Outcome::Failed(if known.owners.contains_key(old) {
                        format!("its user had the account {old}; first decide who keeps that one")
                    } else {
                        format!("its user has the account {old}; rename that one")
                    }));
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

fn marker(entry_id: Option<&String>) -> String {
    [LDAP_MARKER, entry_id.map_or("", String::as_str)].concat()
}

/// Only a person can tell a successor from the same user in a new entry.
fn reassigned() -> Outcome {
    let reason = "another entry has this address now, and can read its mail; confirm that with \
                  `account password --ldap`, or rename or remove the account";
    Outcome::Failed(reason.to_owned())
}

fn ambiguous() -> Outcome {
    Outcome::Failed("several entries have this address".to_owned())
}
