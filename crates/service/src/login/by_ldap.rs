//! Verifies the logins of accounts whose passwords are in LDAP.
//!
//! These logins must bypass the cache of local passwords and the upgrade of hashes. Several
//! accounts may have the same marker in place of a hash, so that cache would open one user's
//! mailbox with another user's password. An upgrade would store the LDAP password as a local one.

use cassmail_mail::Address;
use cassmail_store::directory::{Change, LoginService};
use cassmail_wire::sasl::{LoginSuccess, Proof};

use super::ldap::{LdapLogin, LdapQuery, WRONG_PASSWORD};
use super::login_services::other_service_reason;
use super::throttle::Attempt;
use super::{
    FoundAccount, LoggedIn, LoginFailure, Logins, MatchedCredential, app_password, verdict,
};

impl Logins {
    /// The address under which a login is handled by LDAP; `None` for a local login. An unknown
    /// name in a domain with LDAP counts, too, so that it gets the same replies as an account.
    pub(super) fn ldap_address(
        &self,
        typed_address: Option<&Address>,
        account: Option<&FoundAccount>,
    ) -> Option<Address> {
        match account {
            Some(account) => account
                .credentials
                .uses_ldap()
                .then(|| account.profile.address.clone()),
            None => typed_address
                .filter(|address| self.ldap.directory(address.domain()).is_some())
                .map(|address| self.directory.canonical(address)),
        }
    }

    pub(super) async fn verify_by_ldap(
        &self,
        attempt: Attempt,
        address: &Address,
        proof: &Proof,
        account: Option<FoundAccount>,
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
            query: LdapQuery {
                address,
                entry: None,
                password: Some(password),
            },
            session_epoch: 0,
        };
        let Some(FoundAccount {
            id, credentials, ..
        }) = account
            .as_ref()
            .filter(|account| account.profile.allows_logins())
        else {
            self.ldap.imitate(&login)?;
            return Err(LoginFailure::Wrong(match account {
                Some(_) => "account is disabled, or its logins are off",
                None => "no such account",
            }));
        };
        login.session_epoch = credentials.session_epoch;
        login.query.entry = credentials.enforced_ldap_entry();

        // An app password is verified here; LDAP only says whether its user may still log in.
        let app_password_for = |service| app_password::matching(credentials, password, service);
        let credential = match service.and_then(app_password_for) {
            Some(name) => {
                login.query.password = None;
                MatchedCredential::AppPassword(name)
            }
            None if app_password::of_other_service(credentials, proof, service).is_some() => {
                return Err(LoginFailure::Wrong(other_service_reason(service)));
            }
            None => MatchedCredential::Own,
        };

        if let Some(entry) = self.ldap.check(&login).await?
            && login.query.entry.is_none()
            && credentials.stored_ldap_entry() == Some(&entry)
        {
            // The stored ID is of this directory. If the write fails, the next check repeats it.
            let _ = self
                .store
                .change_credentials(*id, Change::enforce_ldap_entry(entry))
                .await;
        }
        verdict(account, Some(credential))
    }
}
