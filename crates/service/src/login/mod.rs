//! Logins of users: checks passwords, SCRAM proofs and OAuth tokens.
//!
//! A password is compared with the app passwords of the account, which costs next to nothing, and
//! then with its SCRAM keys or its password hash. A SCRAM proof is verified with the stored keys of
//! both, which costs two hashes each; a token with the keys of its issuer. All refusals take the
//! same time and read the same. Accounts whose password is in LDAP take the way of `by_ldap`.
//!
//! Sessions log in through [`SessionLogin`].

pub(crate) mod app_password;
mod by_ldap;
mod hash_pool;
pub(crate) mod last_logins;
pub(crate) mod ldap;
pub(crate) mod login_delay;
mod login_services;
mod name_lookup;
pub(crate) mod oauth;
pub(crate) mod open_logins;
pub(crate) mod password;
mod password_cache;
pub(crate) mod salt;
mod session_login;
pub(crate) mod throttle;
mod turns;
mod upgrades;

use std::collections::HashSet;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::{Directory, Prefetch};
use cassmail_mail::{AccountId, Address, Clock, Domain, LocalPart, Moment, Secret};
use cassmail_outbound::scram_nonce;
use cassmail_pop3::client::ServerUrl;
use cassmail_store::directory::{AccountState, LoginService, Quota, Retention};
use cassmail_store::{MailboxCount, MailboxView, Store, StoreError};
use cassmail_telemetry::Limit;
use cassmail_wire::Source;
use cassmail_wire::sasl::scram::{ScramKeys, ScramProof, ScramStart};
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess, Proof};

use crate::old_server::{OldMailboxes, OldServerError};
use last_logins::LastLogins;
use ldap::{Ldap, LdapOptions};
pub use login_services::login_services;
use login_services::{asks_old_server, other_service_reason};
use name_lookup::FoundAccount;
pub use name_lookup::NameLookup;
use oauth::OAuthTokens;
use open_logins::{LoginBasis, OpenLogin, OpenLogins};
use password::{PasswordError, Passwords, WaitingClient, is_ambiguous_match};
pub(crate) use password_cache::PasswordCache;
pub use session_login::SessionLogin;
use throttle::{
    AttemptOutcome, LoginThrottle, ThrottleKey, ThrottleOptions, Throttled, ThrottledName,
};
use upgrades::{CredentialUpgrades, OutdatedCredentials};

/// A login that takes longer reads the credentials again.
const MAX_CREDENTIALS_AGE: Duration = Duration::from_secs(1);

/// What the operator reads about [`LoginFailure::NoScramKeys`].
pub(crate) const NO_SCRAM_KEYS: &str = "the client chose SCRAM, for which the account has no keys; \
                                        set login.announce_scram = false";

/// Options of logins.
#[derive(Debug, Clone)]
pub struct LoginOptions {
    /// The domain of users who give only their local part.
    pub default_domain: Option<Domain>,
    /// Options of the login throttle.
    pub throttle: ThrottleOptions,
    /// At most this many verified passwords are remembered.
    pub password_cache_capacity: usize,
    /// Verifies tokens; none if no tokens are accepted.
    pub tokens: Option<Arc<OAuthTokens>>,
    /// The directories that have the passwords of some domains.
    pub ldap: Vec<LdapOptions>,
}

/// An account that has logged in.
#[derive(Debug, Clone)]
pub struct LoggedIn {
    /// Its ID.
    pub id: AccountId,
    /// Its address.
    pub address: Address,
    /// Its own retention rule, where it differs from that of its domain.
    pub retention: Retention,
    /// Its own quota, where it differs from that of its domain.
    pub quota: Quota,
    /// Whether its mailbox is still imported from another server.
    pub awaits_import: bool,
    /// Whether the old server of its domain has accepted its password before.
    pub has_old_mailbox: bool,
    /// The name of the app password that was used, if it was one.
    pub app_password: Option<String>,
    /// Whether its password is in LDAP, and so must go to no other server.
    pub(crate) uses_ldap: bool,
    /// The last count of its mailbox, if the login has read one.
    pub(crate) count: Option<MailboxCount>,
    /// What the login has read of its mailbox.
    pub(crate) view: MailboxView,
    basis: LoginBasis,
}

impl LoggedIn {
    /// The session epoch of the credentials that were checked.
    pub(crate) fn session_epoch(&self) -> u64 {
        self.basis.session_epoch
    }
}

/// Why a login is refused.
#[derive(Debug)]
pub enum LoginFailure {
    /// Wrong credentials. The text gives the reason, which only the operator may see.
    Wrong(&'static str),
    /// A SCRAM proof for an account that has no keys. The client hears the same as for a wrong one.
    NoScramKeys,
    /// Refused without a check, since this limit is reached.
    TooMany(Limit),
    /// The old server of the domain, which alone knows the password, could not check it.
    OldServer(OldServerError),
    /// The password is in LDAP, which could not check it.
    Ldap(String),
    /// Too many logins wait for the check of their password.
    Overloaded,
    /// The store failed, the password could not be checked, or there was no random number.
    Fault(Box<dyn Error + Send + Sync>),
}

impl LoginFailure {
    fn fault(error: impl Error + Send + Sync + 'static) -> Self {
        Self::Fault(Box::new(error))
    }
}

/// Verifies logins.
pub struct Logins {
    store: Arc<dyn Store>,
    directory: Directory,
    passwords: Arc<Passwords>,
    verified: PasswordCache,
    upgrades: CredentialUpgrades,
    throttle: LoginThrottle,
    old_mailboxes: Arc<OldMailboxes>,
    ldap: Arc<Ldap>,
    sessions: Arc<OpenLogins>,
    login_days: Arc<LastLogins>,
    clock: Arc<dyn Clock>,
    options: LoginOptions,
}

/// A stored hash that cannot be verified, with the account that has it.
#[derive(Debug, thiserror::Error)]
#[error("failed to check the password of {0}; set a new one if this persists")]
struct UnreadablePassword(Address, #[source] PasswordError);

/// The credentials that were correct.
enum MatchedCredential {
    /// The account's own password, or a token.
    Own,
    /// The account's own password, which was not known here.
    OwnOnOldServer,
    AppPassword(String),
    Scram {
        app_password: Option<String>,
        signature: [u8; 32],
    },
}

/// The parts that [`Logins`] shares with other services.
pub(crate) struct LoginParts {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) directory: Directory,
    pub(crate) passwords: Arc<Passwords>,
    pub(crate) old_mailboxes: Arc<OldMailboxes>,
    pub(crate) ldap: Arc<Ldap>,
    pub(crate) open_logins: Arc<OpenLogins>,
    pub(crate) last_logins: Arc<LastLogins>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Logins {
    /// Verifies logins against the store's credentials.
    ///
    /// # Errors
    /// The operating system gave no random key for the remembered passwords.
    pub(crate) fn new(parts: LoginParts, options: LoginOptions) -> Result<Self, getrandom::Error> {
        let verified = PasswordCache::new(options.password_cache_capacity)?;
        let throttle = LoginThrottle::new(options.throttle)?;

        Ok(Self {
            upgrades: CredentialUpgrades::new(parts.store.clone(), parts.passwords.clone()),
            login_days: parts.last_logins,
            store: parts.store,
            directory: parts.directory,
            passwords: parts.passwords,
            verified,
            throttle,
            old_mailboxes: parts.old_mailboxes,
            ldap: parts.ldap,
            sessions: parts.open_logins,
            clock: parts.clock,
            options,
        })
    }

    /// The start of a SCRAM exchange for a user of this name. It does not reveal whether the user
    /// exists: an unknown name has a salt as well, which is the same each time. An alias has the
    /// salt of its account, since the keys were created with it.
    ///
    /// The lookup is for [`Self::check_with`].
    pub async fn start_scram(
        &self,
        user: &str,
    ) -> Result<(ScramStart, Box<NameLookup>), LoginFailure> {
        // Unlike a refusal, this reply is not delayed, so it must not be faster for any name.
        let lookup = self
            .find_named(user, Prefetch::Nothing)
            .await
            .map_err(LoginFailure::fault)?;

        let name = match &lookup.address {
            Some(address) => self.directory.canonical(address).to_string(),
            None => user.to_owned(),
        };
        let credentials = lookup.found.as_ref().map(|found| &found.credentials);
        let begin = self.passwords.scram_parameters(&name, credentials);
        let nonce = scram_nonce().map_err(LoginFailure::fault)?;
        let start = ScramStart {
            nonce,
            salt: begin.salt,
            iterations: begin.iterations,
        };
        Ok((start, Box::new(lookup)))
    }

    /// Verifies a login, unless it is throttled. A refusal is delayed, to the same time after the
    /// beginning for all reasons: the duration does not show what was computed, which depends on
    /// the scheme of the stored hash.
    pub async fn check(
        &self,
        login: LoginAttempt,
        service: LoginService,
        source: Source,
    ) -> Result<(LoggedIn, LoginSuccess), LoginFailure> {
        self.check_with(None, login, service, source).await
    }

    /// As [`Self::check`], with the lookup of [`Self::start_scram`] if the session has one.
    pub async fn check_with(
        &self,
        earlier: Option<Box<NameLookup>>,
        login: LoginAttempt,
        service: LoginService,
        source: Source,
    ) -> Result<(LoggedIn, LoginSuccess), LoginFailure> {
        // An exchange that was cancelled says nothing about the next login.
        let earlier = earlier.filter(|_| matches!(login.proof, Proof::Scram(_)));
        self.check_for(earlier, login, Some(service), source).await
    }

    /// As [`Self::check`], but only the account's own password is right: no app password, and none
    /// that only an old server knows.
    pub(crate) async fn check_own_password(
        &self,
        user: &str,
        password: &str,
        source: Source,
    ) -> Result<LoggedIn, LoginFailure> {
        let login = LoginAttempt::of_password(user, password);
        Ok(self.check_for(None, login, None, source).await?.0)
    }

    /// Without a service, no app password is valid.
    async fn check_for(
        &self,
        earlier: Option<Box<NameLookup>>,
        login: LoginAttempt,
        service: Option<LoginService>,
        source: Source,
    ) -> Result<(LoggedIn, LoginSuccess), LoginFailure> {
        let begun_at = self.clock.now();
        let token_owner = self.token_owner(&login).await;
        let token_owner = token_owner.map_err(LoginFailure::fault)?;
        let user = match &token_owner {
            Some(Ok(owner)) => owner,
            Some(Err(_)) | None => &login.user,
        };

        let NameLookup {
            address,
            found,
            read_at,
            ..
        } = match earlier {
            Some(lookup) if self.is_reusable(&lookup, user) => *lookup,
            _ => self
                .find_named(user, Prefetch::Account)
                .await
                .map_err(LoginFailure::fault)?,
        };

        let name = match (&found, &address) {
            (Some(found), _) => ThrottledName::Account(found.id),
            (None, Some(address)) => self.throttle.unknown_name(&address.to_string()),
            (None, None) => self.throttle.unknown_name(user),
        };
        let attempt = match self.throttle.admit(source, name, self.clock.now()) {
            Ok(attempt) => attempt,
            Err(limit) => {
                // A refusal without a check must not be faster than others.
                self.sleep_until(begun_at.after(self.options.throttle.first_delay))
                    .await;
                return Err(LoginFailure::TooMany(limit));
            }
        };

        let proved_keys = found
            .as_ref()
            .and_then(|found| self.invalid_scram_keys(found, &login.proof, service));
        let verdict = match token_owner {
            Some(Err(reason)) => Err(LoginFailure::Wrong(reason)),
            Some(Ok(_)) => {
                let found = found.filter(|found| self.is_at(found, address.as_ref()));
                verdict(found, Some(MatchedCredential::Own))
            }
            None => match self.ldap_address(address.as_ref(), found.as_ref()) {
                Some(own) => {
                    Box::pin(self.verify_by_ldap(attempt, &own, &login.proof, found, service)).await
                }
                None => {
                    let client = WaitingClient::new(source, &self.clock);
                    self.verify(&client, &login, found, service).await
                }
            },
        };
        let verdict = self.unless_revoked(verdict, read_at).await;
        if let Ok((user, _)) = &verdict {
            self.login_days.note(user.id, service);
        }

        let outcome = match &verdict {
            Ok(_) => AttemptOutcome::Correct,
            Err(LoginFailure::NoScramKeys) => AttemptOutcome::Unverifiable,
            Err(failure) if self.is_guess(name, failure) => {
                AttemptOutcome::Wrong(secret_of(&login.proof).or(proved_keys.as_ref()))
            }
            Err(_) => AttemptOutcome::Unknown,
        };
        let delay = self.throttle.finish(attempt, outcome, self.clock.now());
        if !delay.is_zero() {
            let _delayed = self.throttle.delay_answer(source);
            self.sleep_until(begun_at.after(delay)).await;
        }
        verdict
    }

    /// Whether a failed check counts for the throttle.
    fn is_guess(&self, name: ThrottledName, failure: &LoginFailure) -> bool {
        match failure {
            // A guess that has reached an old server counts, whatever that has answered. So does
            // one that LDAP has not seen, if the right password would have been recognized here.
            LoginFailure::Wrong(_) | LoginFailure::OldServer(_) | LoginFailure::TooMany(_) => true,
            LoginFailure::Ldap(_) => self.ldap.knows_password(name),
            LoginFailure::NoScramKeys | LoginFailure::Overloaded | LoginFailure::Fault(_) => false,
        }
    }

    /// Checks the domain of a login, and its account once more if the login has had to wait.
    async fn unless_revoked(
        &self,
        verdict: Result<(LoggedIn, LoginSuccess), LoginFailure>,
        read_at: Moment,
    ) -> Result<(LoggedIn, LoginSuccess), LoginFailure> {
        let (user, success) = verdict?;
        let is_disabled = self.directory.is_disabled(user.address.domain()).await;
        if is_disabled.map_err(LoginFailure::fault)? {
            return Err(LoginFailure::Wrong("domain is disabled"));
        }
        if self.clock.now().since(read_at) >= MAX_CREDENTIALS_AGE {
            let is_valid = self.sessions.is_valid(user.id, user.basis).await;
            if !is_valid.map_err(LoginFailure::fault)? {
                return Err(LoginFailure::Wrong("revoked during the login"));
            }
        }
        Ok((user, success))
    }

    /// Watches the login of a session, so that the session ends when the login is revoked.
    fn open(&self, user: &LoggedIn, service: LoginService) -> OpenLogin {
        self.sessions.open(user, service)
    }

    /// Ends the sessions whose login another node has revoked. The server does that periodically.
    pub async fn check_open_logins(&self) {
        self.sessions.check_periodically().await;
    }

    async fn sleep_until(&self, moment: Moment) {
        self.clock.sleep(moment.since(self.clock.now())).await;
    }

    /// Waits until all credentials are upgraded for which a login has begun that.
    pub async fn finish_upgrades(&self) {
        self.upgrades.finish().await;
    }

    /// Identifies the password that a SCRAM proof was made with, if it is a former one, or an app
    /// password of another service. The same wrong password must count once, but a proof looks
    /// different each time.
    fn invalid_scram_keys(
        &self,
        found: &FoundAccount,
        proof: &Proof,
        service: Option<LoginService>,
    ) -> Option<Secret> {
        let Proof::Scram(scram_proof) = proof else {
            return None;
        };

        if let Some(app) = app_password::of_other_service(&found.credentials, proof, service) {
            return app.scram_sha_256.clone().map(Secret::new);
        }

        let now = self.clock.wall().as_micros();
        let kept_for = self.options.throttle.ttl.as_micros();
        let mut known = found.credentials.former.iter().filter(|former| {
            let age = now.saturating_sub(former.ended_at);
            u128::from(age) < kept_for
        });
        let known = known.find(|former| {
            let keys: Result<ScramKeys, _> = former.scram_sha_256.parse();
            keys.is_ok_and(|keys| keys.verify(scram_proof).is_some())
        });
        known.map(|former| Secret::new(former.scram_sha_256.clone()))
    }

    /// The record of the last logins of accounts.
    pub fn last_logins(&self) -> &Arc<LastLogins> {
        &self.login_days
    }

    /// All sources and accounts with wrong passwords, in no order.
    pub(crate) fn throttled(&self) -> Vec<Throttled> {
        let (mut all, paused): (Vec<_>, Vec<_>) = self
            .ldap
            .throttled()
            .into_iter()
            .partition(|account| account.used >= account.limit);
        all.extend(self.throttle.throttled(self.clock.now()));
        all.extend(paused);

        let mut seen = HashSet::new();
        all.retain(|throttled| seen.insert(throttled.key));
        all
    }

    /// For how long LDAP is not asked again about a login of an account that it has refused.
    pub(crate) fn ldap_pause(&self, key: ThrottleKey) -> Option<Duration> {
        match key {
            ThrottleKey::Account(id) => self.ldap.paused_for(id),
            ThrottleKey::Source(_) | ThrottleKey::KnownSource(..) => None,
        }
    }

    /// Forgets the wrong passwords of a source or an account; returns whether it had any.
    pub(crate) fn unblock(&self, key: ThrottleKey) -> bool {
        let in_ldap = matches!(key, ThrottleKey::Account(id) if self.ldap.unblock(id));
        self.throttle.unblock(key, self.clock.now()) || in_ldap
    }

    /// For a login with a token: the user that the token names (RFC 7628 3.2.1), or why it is not
    /// accepted. A user name next to the token has to mean the same account.
    async fn token_owner(
        &self,
        login: &LoginAttempt,
    ) -> Result<Option<Result<String, &'static str>>, StoreError> {
        let Proof::Token(token) = &login.proof else {
            return Ok(None);
        };
        let Some(tokens) = &self.options.tokens else {
            return Ok(Some(Err("OAuth tokens are not configured")));
        };
        let owner = match tokens.owner(token, self.clock.wall()) {
            Ok(owner) => owner,
            Err(reason) => return Ok(Some(Err(reason))),
        };

        let is_same = login.user.is_empty() || self.is_same_account(&login.user, &owner).await?;
        Ok(Some(
            is_same
                .then_some(owner)
                .ok_or("the token belongs to another account"),
        ))
    }

    /// Whether two names mean one account, which need not exist. One of them may be an alias.
    async fn is_same_account(&self, first: &str, second: &str) -> Result<bool, StoreError> {
        let Some((first, second)) = self.address_of(first).zip(self.address_of(second)) else {
            return Ok(false);
        };
        if self.directory.canonical(&first) == self.directory.canonical(&second) {
            return Ok(true);
        }

        let account = self.directory.account(&first).await?;
        Ok(account.is_some() && account == self.directory.account(&second).await?)
    }

    /// Whether an account has this very address. A token proves an address and no password, so it
    /// does not open the mailbox to which an alias delivers.
    fn is_at(&self, found: &FoundAccount, address: Option<&Address>) -> bool {
        let own = self.directory.canonical(&found.profile.address);
        address.is_some_and(|address| self.directory.canonical(address) == own)
    }

    async fn verify(
        &self,
        client: &WaitingClient,
        login: &LoginAttempt,
        found: Option<FoundAccount>,
        service: Option<LoginService>,
    ) -> Result<(LoggedIn, LoginSuccess), LoginFailure> {
        let matched = match &login.proof {
            Proof::Password(password) => {
                self.match_password(client, password, found.as_ref(), service)
                    .await?
            }
            Proof::Scram(proof) => match_scram(found.as_ref(), proof, service),
            Proof::Token(_) => None,
        };

        if matched.is_none()
            && let Some(FoundAccount { credentials, .. }) = &found
        {
            // This counts like any wrong password, so that a thief learns nothing from the reply.
            if app_password::of_other_service(credentials, &login.proof, service).is_some() {
                return Err(LoginFailure::Wrong(other_service_reason(service)));
            }
            // App passwords may have keys all the same, but they are too long to be guessed.
            if matches!(login.proof, Proof::Scram(_)) && credentials.scram_sha_256.is_none() {
                return Err(LoginFailure::NoScramKeys);
            }
        }
        verdict(found, matched)
    }

    async fn match_password(
        &self,
        client: &WaitingClient,
        password: &Secret,
        found: Option<&FoundAccount>,
        service: Option<LoginService>,
    ) -> Result<Option<MatchedCredential>, LoginFailure> {
        let matching =
            found.and_then(|found| app_password::matching(&found.credentials, password, service?));
        if let Some(name) = matching {
            return Ok(Some(MatchedCredential::AppPassword(name)));
        }
        if let Some(found) = found.filter(|_| service.is_some_and(asks_old_server))
            && let Some(server) = self.old_server(found).await?
        {
            return self.match_on_old_server(password, found, server).await;
        }
        self.match_own_password(client, password.clone(), found)
            .await
    }

    /// The old server that knows the password of an account, if none is known here. An account that
    /// does not move has none: there, its name may belong to someone else.
    async fn old_server(&self, found: &FoundAccount) -> Result<Option<ServerUrl>, LoginFailure> {
        let profile = &found.profile;
        let is_asked = profile.allows_logins()
            && (profile.awaits_import || profile.has_old_mailbox)
            && !found.credentials.has_password();
        if !is_asked {
            return Ok(None);
        }
        let server = self.old_mailboxes.server_of(&found.profile.address);
        server.await.map_err(LoginFailure::fault)
    }

    /// Checks the password by a login on the old server. If it is right, it is stored here.
    async fn match_on_old_server(
        &self,
        password: &Secret,
        found: &FoundAccount,
        server: ServerUrl,
    ) -> Result<Option<MatchedCredential>, LoginFailure> {
        let account = (found.id, &found.profile.address);
        let checked = self.old_mailboxes.log_in(account, server, password.clone());
        if !checked.await.map_err(LoginFailure::OldServer)? {
            return Ok(None);
        }
        let outdated = self.outdated(found, password.clone());
        self.upgrades.complete(outdated).await;
        Ok(Some(MatchedCredential::OwnOnOldServer))
    }

    /// Compares with the account's own password. If it matches, this is remembered, and outdated
    /// credentials are upgraded in the background.
    async fn match_own_password(
        &self,
        client: &WaitingClient,
        password: Secret,
        found: Option<&FoundAccount>,
    ) -> Result<Option<MatchedCredential>, LoginFailure> {
        let Some(found) = found else {
            // As slow as with an account.
            let verified = self.passwords.verify_user(client, password, None).await;
            return verified
                .map(|_| None)
                .map_err(|error| unverified(None, error));
        };

        let hash = &found.credentials.password_hash;
        let digest = self.verified.digest(password.expose(), hash);
        if !self.verified.contains(&digest) {
            let account = Some((found.profile.address.domain(), &found.credentials));
            let verified = self
                .passwords
                .verify_user(client, password.clone(), account);
            if !verified
                .await
                .map_err(|error| unverified(Some(found), error))?
            {
                return Ok(None);
            }
            self.verified.remember(digest);
        }

        if self.passwords.can_upgrade(&found.credentials) && !is_ambiguous_match(hash, &password) {
            self.upgrades.begin(self.outdated(found, password));
        }
        Ok(Some(MatchedCredential::Own))
    }

    fn outdated(&self, found: &FoundAccount, password: Secret) -> OutdatedCredentials {
        OutdatedCredentials {
            account: found.id,
            name: self.directory.canonical(&found.profile.address),
            credentials: found.credentials.clone(),
            password,
        }
    }

    fn address_of(&self, user: &str) -> Option<Address> {
        let with_domain = || self.in_default_domain(user.parse().ok()?);
        user.parse().ok().or_else(with_domain)
    }

    /// The address that a name without a domain means.
    pub(crate) fn in_default_domain(&self, name: LocalPart) -> Option<Address> {
        let domain = self.options.default_domain.clone()?;
        Some(Address::new(name, domain))
    }
}

/// The log names the account whose hash cannot be read: only its administrator can help.
fn unverified(found: Option<&FoundAccount>, error: PasswordError) -> LoginFailure {
    match (&error, found) {
        (PasswordError::Overloaded, _) => LoginFailure::Overloaded,
        (PasswordError::Stored(_) | PasswordError::OutOfMemory(_), Some(found)) => {
            LoginFailure::fault(UnreadablePassword(found.profile.address.clone(), error))
        }
        _ => LoginFailure::fault(error),
    }
}

/// The secret that the client sent; none for SCRAM, where each proof differs.
fn secret_of(proof: &Proof) -> Option<&Secret> {
    match proof {
        Proof::Password(secret) | Proof::Token(secret) => Some(secret),
        Proof::Scram(_) => None,
    }
}

/// The result of a login, once it is known whether the credentials are correct.
fn verdict(
    found: Option<FoundAccount>,
    matched: Option<MatchedCredential>,
) -> Result<(LoggedIn, LoginSuccess), LoginFailure> {
    let wrong = |reason| Err(LoginFailure::Wrong(reason));
    let Some(FoundAccount {
        id,
        profile,
        credentials,
        count,
        view,
    }) = found
    else {
        return wrong("no such account");
    };

    // The import has begun with the login on the old server.
    let is_first_login = matches!(matched, Some(MatchedCredential::OwnOnOldServer));
    let (app_password, server_signature) = match matched {
        None => return wrong("wrong password"),
        Some(MatchedCredential::Own | MatchedCredential::OwnOnOldServer) => (None, None),
        Some(MatchedCredential::AppPassword(name)) => (Some(name), None),
        Some(MatchedCredential::Scram {
            app_password,
            signature,
        }) => (app_password, Some(signature)),
    };

    if profile.state == AccountState::Disabled {
        return wrong("account is disabled");
    }
    if profile.logins_disabled {
        return wrong("logins of the account are off");
    }

    let logged_in = LoggedIn {
        basis: LoginBasis::new(&credentials, app_password.as_deref()),
        uses_ldap: credentials.uses_ldap(),
        id,
        address: profile.address,
        retention: profile.retention,
        quota: profile.quota,
        awaits_import: profile.awaits_import || is_first_login,
        has_old_mailbox: profile.has_old_mailbox,
        app_password,
        count,
        view,
    };
    Ok((logged_in, LoginSuccess { server_signature }))
}

/// Tries the keys of all passwords that are valid for the service: the client does not say which it
/// has. For an unknown user there are keys to try as well.
fn match_scram(
    found: Option<&FoundAccount>,
    proof: &ScramProof,
    service: Option<LoginService>,
) -> Option<MatchedCredential> {
    let Some(FoundAccount { credentials, .. }) = found else {
        let _ = ScramKeys::decoy(&[], 0).verify(proof);
        return None;
    };

    let own = (None, credentials.scram_sha_256.as_deref());
    let of_apps = credentials.app_passwords.iter();
    let of_apps =
        of_apps.filter(|app| service.is_some_and(|service| app.services.contains(service)));
    let of_apps = of_apps.map(|app| (Some(&app.name), app.scram_sha_256.as_deref()));

    std::iter::once(own)
        .chain(of_apps)
        .find_map(|(name, keys)| {
            let keys: ScramKeys = keys?.parse().ok()?;
            Some(MatchedCredential::Scram {
                signature: keys.verify(proof)?,
                app_password: name.cloned(),
            })
        })
}
