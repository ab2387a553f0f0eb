//! Decides what LDAP is asked for a login.
//!
//! These logins must reach neither the cache of local passwords nor the upgrade of hashes. Their
//! accounts may have the same marker for a hash, so that cache would open one user's mailbox with
//! another's password; and an upgrade would store the password as a local one.

use cassmail_mail::Address;
use cassmail_store::directory::LoginService;
use cassmail_wire::sasl::{LoginSuccess, Proof};

use super::ldap::{LdapLogin, WRONG_PASSWORD};
use super::throttle::Attempt;
use super::{
    FoundAccount, LoggedIn, LoginFailure, Logins, MatchedCredential, app_password, verdict,
};

impl Logins {
    /// The address of an account whose password is in LDAP, or an unknown one in such a domain.
    pub(super) fn ldap_address(
        &self,
        typed: Option<&Address>,
        found: Option<&FoundAccount>,
    ) -> Option<Address> {
        match found {
            Some(found) => found
                .credentials
                .uses_ldap()
                .then(|| found.profile.address.clone()),
            None => {
                let typed = typed.filter(|typed| self.ldap.directory(typed.domain()).is_some());
                typed.map(|typed| self.directory.canonical(typed))
            }
        }
    }

    pub(super) async fn verify_by_ldap(
        &self,
        attempt: Attempt,
        address: &Address,
        proof: &Proof,
        found: Option<FoundAccount>,
        service: Option<LoginService>,
    ) -> Result<(LoggedIn, LoginSuccess), LoginFailure> {
        let Proof::Password(password) = proof else {
            let text = "the password is in LDAP, so SCRAM cannot work; add [[login.ldap]]";
            return Err(LoginFailure::Ldap(text.to_owned()));
        };
        if password.expose().is_empty() {
            return Err(LoginFailure::Wrong(WRONG_PASSWORD));
        }
        let mut login = LdapLogin {
            attempt,
            address,
            session_epoch: 0,
            password: Some(password),
        };
        let Some(account) = found.as_ref().filter(|found| found.profile.allows_logins()) else {
            self.ldap.imitate(&login)?;
            return Err(LoginFailure::Wrong(match found {
                Some(_) => "account is disabled, or its logins are off",
                None => "no such account",
            }));
        };
        login.session_epoch = account.credentials.session_epoch;
        let app_for = |service| app_password::matching(&account.credentials, password, service);
        let matched = match service.and_then(app_for) {
            Some(name) => {
                login.password = None;
                MatchedCredential::AppPassword(name)
            }
            None if app_for(LoginService::Pop3)
                .or(app_for(LoginService::Submission))
                .is_some() =>
            {
                return Err(LoginFailure::Wrong("app password of another service"));
            }
            None => MatchedCredential::Own,
        };
        self.ldap.check(&login).await?;
        verdict(found, Some(matched))
    }
}
