//! Tries the LDAP servers of a domain, and creates accounts for their users.
//!
//! An import never removes or disables anything: a wrong filter must not cost mail.

use std::collections::HashMap;

use cassmail_mail::{Address, Domain, Secret};
use cassmail_store::directory::{AddressEntry, LDAP_MARKER};
use futures_util::future::try_join_all;

use super::{AccountRequest, NewPassword};
use crate::administration::domains::AccountWalk;
use crate::administration::older_nodes::NewerSetting;
use crate::administration::{
    AdminResult, Administration, AdministrationError, MAX_CONCURRENT_READS,
};
use crate::login::ldap::{LdapAnswer, LdapDirectory, LdapResult};

/// What an import has done with an address, or would do.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum LdapImportOutcome {
    /// It has a new account.
    Created,
    /// Its account had a local password.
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

/// What an import knows before its first change. Addresses are in their canonical form.
struct Inventory {
    /// For each account, whether its password is in LDAP.
    accounts: HashMap<Address, bool>,
    /// For each address in LDAP, the number of its users.
    owners: HashMap<Address, usize>,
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
        let own = self.account(address).await?.1.address;
        let reason = match self.ldap_directory(own.domain())?.check(&own, None).await {
            Ok(LdapAnswer::Found(_)) => return self.convert(address).await,
            Ok(LdapAnswer::Refused(reason)) => reason.to_owned(),
            Err(error) => error.to_string(),
        };
        Err(AdministrationError::NotConvertible(own, reason))
    }

    async fn convert(&self, address: &Address) -> AdminResult<()> {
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
        if self.cap_ledger.is_dry_run {
            return Ok(());
        }
        self.replace_password((id, profile, credentials), marker())
            .await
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

    /// Creates an account for each user of a domain; with `converts`, existing ones also get their
    /// password from LDAP. After [`Self::for_checks`] it changes nothing. A retry is harmless.
    pub async fn import_from_ldap(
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
        for texts in listed {
            users.push(self.addresses_in(&domain, texts, &mut report));
        }
        users.retain(|addresses| !addresses.is_empty());
        let known = self.inventory(&domain, &users).await?;
        for some in users.chunks(MAX_CONCURRENT_READS) {
            let imports = some
                .iter()
                .map(|user| self.import_user(user, &known, converts));
            report.extend(try_join_all(imports).await?.concat());
        }
        for (address, &uses_ldap) in &known.accounts {
            if uses_ldap && !known.owners.contains_key(address) {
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

    async fn inventory(&self, domain: &Domain, users: &[Vec<Address>]) -> AdminResult<Inventory> {
        let read = |(address, id)| async move {
            let account = self.store.account(id).await?;
            Ok(account.map(|(_, credentials)| {
                (self.directory.canonical(&address), credentials.uses_ldap())
            }))
        };
        let (_, accounts) = AccountWalk::new(domain).finish(&*self.store, read).await?;
        let mut owners = HashMap::new();
        for address in users.iter().flatten() {
            *owners.entry(address.clone()).or_default() += 1;
        }
        Ok(Inventory {
            accounts: accounts.into_iter().flatten().collect(),
            owners,
        })
    }

    /// A user gets one account: mail in a second one might never be fetched.
    async fn import_user(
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
            let done = match known.accounts.get(address) {
                Some(false) if !converts => Ok(Outcome::Local),
                None => self.create_from_ldap(address, main, known).await,
                Some(_) if known.owners[address] > 1 => Ok(ambiguous()),
                Some(true) => Ok(Outcome::Unchanged),
                Some(false) => self.convert(address).await.map(|()| Outcome::Converted),
            };
            let outcome = match done {
                Err(error @ AdministrationError::Store(_)) => return Err(error),
                done => done.unwrap_or_else(|error| Outcome::Failed(error.to_string())),
            };
            report.push((address.to_string(), outcome));
        }
        Ok(report)
    }

    async fn create_from_ldap(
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
                let request = AccountRequest::new(address.clone(), marker());
                if self.cap_ledger.is_dry_run {
                    self.check_account(&request).await?;
                } else {
                    self.create_account(request).await?;
                }
                return Ok(Outcome::Created);
            }
        };
        Ok(Outcome::Skipped(reason))
    }
}

fn marker() -> NewPassword {
    NewPassword::Hash(LDAP_MARKER.to_owned())
}

fn ambiguous() -> Outcome {
    Outcome::Failed("several entries have this address".to_owned())
}
