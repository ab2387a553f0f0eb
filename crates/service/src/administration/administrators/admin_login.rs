//! Logins of administrators, by name and password or by API token.
//!
//! Every login reads the current data of the store. Wrong logins are throttled by the same rules as
//! those of users, but counted separately. A token has 256 random bits, so a digest is enough, and
//! it is verified in microseconds. A password costs a hash once and is then remembered as verified.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock, Secret, hex};
use cassmail_store::directory::{AdminName, Administrator, Credentials, Rights, Token, TokenId};
use cassmail_store::{Records as _, Store, StoreError};
use cassmail_telemetry::Limit;
use cassmail_wire::Source;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq as _;

use super::last_logins::LastLogins;
use super::second_factor::CodeVerdict;
use super::{AdminAccountsError, SecondFactorOptions, SecondFactors};
use crate::administration::accounts::ActingUser;
use crate::login::PasswordCache;
use crate::login::password::{PasswordError, Passwords, WaitingClient};
use crate::login::throttle::{AttemptOutcome, LoginThrottle, ThrottleOptions, ThrottledName};

/// A verified login to the admin API, with its permissions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Principal {
    /// The login.
    pub identity: AdminIdentity,
    /// Its permissions.
    pub rights: Rights,
    /// The [`Administrator::password_epoch`] at the login, also of the owner of a token.
    pub password_epoch: Option<u64>,
}

/// The login behind a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdminIdentity {
    /// A process that can open the service's socket or its store.
    Owner,
    /// Any client, on a port that needs no login.
    Anonymous,
    /// An administrator with a name and a password.
    Administrator(AdminName),
    /// The user of an account, for whom the users' page makes calls. It is no login to the API.
    User(ActingUser),
    /// An API token.
    Token {
        /// Its ID.
        id: TokenId,
        /// What the token is for.
        label: String,
        /// The administrator who created it; none for `Owner`.
        owner: Option<AdminName>,
    },
}

/// The current state of an administrator, to check an existing session again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminState {
    /// The administrator with the current permissions.
    pub principal: Principal,
    /// Stands for the current password and second factor.
    pub password: PasswordVersion,
    /// Whether a login needs a code after the password.
    pub has_second_factor: bool,
}

/// Changes whenever the password or the second factor is set, and reveals nothing about them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PasswordVersion([u8; 32]);

/// The credentials of a login attempt.
#[derive(Debug, Clone)]
pub enum AdminLoginAttempt {
    /// A name and a password alone. It is refused if a second factor is set up or required.
    Password {
        /// The name of the administrator.
        name: String,
        /// The password.
        password: Secret,
    },
    /// A name and a password, from a caller who asks for the second factor by itself.
    FirstFactor {
        /// The name of the administrator.
        name: String,
        /// The password.
        password: Secret,
    },
    /// A code, after [`Self::FirstFactor`] has succeeded for this name.
    SecondFactor {
        /// The name of the administrator.
        name: String,
        /// The code of the app, or a recovery code.
        code: Secret,
    },
    /// An API token, as it was shown when it was created.
    Token(Secret),
}

/// Why a login is refused.
#[derive(Debug)]
pub enum AdminLoginFailure {
    /// Wrong credentials. The text gives the reason, which only the operator may see.
    Wrong(&'static str),
    /// Refused without a check, since this limit is reached.
    TooMany(Limit),
    /// The code was not checked: the wait after wrong codes lasts this much longer.
    CodeTooEarly(Duration),
    /// The store failed.
    Store(StoreError),
    /// The password could not be checked.
    Password(PasswordError),
    /// The code could not be checked.
    SecondFactor(AdminAccountsError),
}

/// Verifies logins of administrators.
pub struct AdminLogins {
    store: Arc<dyn Store>,
    passwords: Arc<Passwords>,
    verified: PasswordCache,
    throttle: LoginThrottle,
    clock: Arc<dyn Clock>,
    options: ThrottleOptions,
    second_factors: SecondFactors,
    last_logins: LastLogins,
}

/// At most this many verified passwords are remembered.
const PASSWORD_CACHE_CAPACITY: usize = 1000;

/// The stored data that a login refers to.
enum StoredLogin {
    Administrator(Administrator),
    /// With the administrator who owns it, if there still is one.
    Token(Box<Token>, Option<Administrator>),
}

impl Principal {
    /// A process that can open the service's socket. It has all permissions, since it could read
    /// the store without cassmail as well.
    pub fn owner() -> Self {
        Self {
            identity: AdminIdentity::Owner,
            rights: Rights::all(),
            password_epoch: None,
        }
    }

    fn of(one: Administrator) -> Self {
        Self {
            password_epoch: Some(one.password_epoch()),
            identity: AdminIdentity::Administrator(one.name),
            rights: one.rights,
        }
    }

    /// Whether it is this administrator, with a password that was replaced since the login. A
    /// client can hold the body of its request back until then.
    pub(super) fn has_old_password_of(&self, one: &Administrator) -> bool {
        let is_kept = matches!(&self.identity, AdminIdentity::Token { id, .. }
            if one.kept_tokens.contains(&id.to_string()));
        self.name() == Some(&one.name)
            && !is_kept
            && self
                .password_epoch
                .is_some_and(|epoch| epoch != one.password_epoch())
    }

    /// The administrator who logged in or owns the token, if there is one.
    pub fn name(&self) -> Option<&AdminName> {
        match &self.identity {
            AdminIdentity::Owner | AdminIdentity::Anonymous | AdminIdentity::User(_) => None,
            AdminIdentity::Administrator(name) => Some(name),
            AdminIdentity::Token { owner, .. } => owner.as_ref(),
        }
    }
}

impl PasswordVersion {
    /// Each hash has its own salt, so setting the same password again changes the version, too.
    fn of(one: &Administrator) -> Self {
        let key = one.second_factor.as_ref().map_or("", |factor| &factor.key);
        Self(Sha256::digest(format!("{} {key}", one.password_hash)).into())
    }
}

impl fmt::Display for AdminIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Owner => f.write_str("owner"),
            Self::Anonymous => f.write_str("anybody"),
            Self::Administrator(name) => name.fmt(f),
            Self::User(user) => write!(f, "user {}", user.address),
            Self::Token { id, owner, .. } => {
                let owner = owner.as_ref().map_or("owner", AdminName::as_str);
                write!(f, "token {id} of {owner}")
            }
        }
    }
}

impl AdminLogins {
    /// Verifies logins against the administrators and tokens of the store.
    ///
    /// # Errors
    /// The operating system gave no random key for the remembered passwords.
    pub fn new(
        store: Arc<dyn Store>,
        passwords: Arc<Passwords>,
        clock: Arc<dyn Clock>,
        options: ThrottleOptions,
        second_factor: SecondFactorOptions,
    ) -> Result<Self, getrandom::Error> {
        Ok(Self {
            second_factors: SecondFactors::new(store.clone(), clock.clone(), second_factor),
            last_logins: LastLogins::new(),
            store,
            passwords,
            verified: PasswordCache::new(PASSWORD_CACHE_CAPACITY)?,
            throttle: LoginThrottle::new(options)?,
            clock,
            options,
        })
    }

    /// Verifies a login, unless it is throttled. A refusal is delayed, by the same time for all
    /// reasons.
    pub async fn check(
        &self,
        login: &AdminLoginAttempt,
        source: Source,
    ) -> Result<Principal, AdminLoginFailure> {
        let found = self.find(login).await.map_err(AdminLoginFailure::Store)?;
        let throttled_name = self.throttled_name(login, found.as_ref());
        let attempt = match self
            .throttle
            .admit(source, throttled_name, self.clock.now())
        {
            Ok(attempt) => attempt,
            Err(limit) => {
                // A refusal without a check must not be faster than others.
                self.clock.sleep(self.options.first_delay).await;
                return Err(AdminLoginFailure::TooMany(limit));
            }
        };
        let is_partial = matches!(
            (login, &found),
            (AdminLoginAttempt::FirstFactor { .. }, Some(StoredLogin::Administrator(one)))
                if one.second_factor.is_some()
        );
        let verdict = self.verify(login, found, source).await;
        let outcome = match &verdict {
            // The source must not become a known one, which has guesses of its own.
            Ok(_) if is_partial => AttemptOutcome::Unknown,
            Ok(_) => AttemptOutcome::Correct,
            Err(AdminLoginFailure::Wrong(_)) => AttemptOutcome::Wrong(login.fixed_secret()),
            Err(_) => AttemptOutcome::Unknown,
        };
        let delay = self.throttle.finish(attempt, outcome, self.clock.now());
        if !delay.is_zero() {
            let _delayed = self.throttle.delay_answer(source);
            self.clock.sleep(delay).await;
        }
        if let Ok(principal) = &verdict
            && !is_partial
        {
            let now = self.clock.wall();
            self.last_logins
                .note(&*self.store, &principal.identity, now)
                .await;
        }
        verdict
    }

    /// The second factors of administrators.
    pub fn second_factors(&self) -> &SecondFactors {
        &self.second_factors
    }

    /// The current state of an administrator; none if the name does not exist.
    ///
    /// # Errors
    /// The store failed.
    pub async fn admin_state(&self, name: &AdminName) -> Result<Option<AdminState>, StoreError> {
        let found = self.store.get_record::<Administrator>(name).await?;
        Ok(found.map(|one| AdminState {
            password: PasswordVersion::of(&one),
            has_second_factor: one.second_factor.is_some(),
            principal: Principal::of(one),
        }))
    }

    /// Whether anybody can log in by name; none if the store fails.
    pub async fn has_administrators(&self) -> Option<bool> {
        let all = self.store.list_records::<Administrator>().await;
        all.ok().map(|all| !all.is_empty())
    }

    /// The login throttle of administrators.
    pub(crate) fn throttle(&self) -> &LoginThrottle {
        &self.throttle
    }

    async fn find(&self, login: &AdminLoginAttempt) -> Result<Option<StoredLogin>, StoreError> {
        match login {
            AdminLoginAttempt::Password { name, .. }
            | AdminLoginAttempt::FirstFactor { name, .. }
            | AdminLoginAttempt::SecondFactor { name, .. } => {
                let Ok(name) = name.parse() else {
                    return Ok(None);
                };
                let found = self.store.get_record::<Administrator>(&name).await?;
                Ok(found.map(StoredLogin::Administrator))
            }
            AdminLoginAttempt::Token(text) => {
                let Some((id, _)) = read_token(text.expose()) else {
                    return Ok(None);
                };
                let Some(token) = self.store.get_record::<Token>(&id).await? else {
                    return Ok(None);
                };
                let owner = match &token.owner {
                    None => None,
                    Some(name) => self.store.get_record(name).await?,
                };
                Ok(Some(StoredLogin::Token(Box::new(token), owner)))
            }
        }
    }

    fn throttled_name(
        &self,
        login: &AdminLoginAttempt,
        found: Option<&StoredLogin>,
    ) -> ThrottledName {
        match (found, login) {
            (Some(StoredLogin::Administrator(one)), _) => {
                name_of("administrator", one.name.as_str())
            }
            (Some(StoredLogin::Token(token, _)), _) => name_of("token", token.id.as_str()),
            (
                None,
                AdminLoginAttempt::Password { name, .. }
                | AdminLoginAttempt::FirstFactor { name, .. }
                | AdminLoginAttempt::SecondFactor { name, .. },
            ) => self.throttle.unknown_name(name),
            (None, AdminLoginAttempt::Token(_)) => self.throttle.unknown_name("token"),
        }
    }

    async fn verify(
        &self,
        login: &AdminLoginAttempt,
        found: Option<StoredLogin>,
        source: Source,
    ) -> Result<Principal, AdminLoginFailure> {
        match (login, found) {
            (AdminLoginAttempt::Token(text), Some(StoredLogin::Token(token, owner))) => {
                self.verify_token(text, *token, owner)
            }
            (AdminLoginAttempt::Password { .. }, Some(StoredLogin::Administrator(one)))
                if one.second_factor.is_some() || self.second_factors.is_required() =>
            {
                // It takes as long as for an unknown name, and tells nothing about the password.
                let _ = self.verify_password(login.secret(), None, source).await;
                Err(AdminLoginFailure::Wrong(
                    "a second factor is needed, so the API accepts only tokens",
                ))
            }
            (
                AdminLoginAttempt::Password { password, .. }
                | AdminLoginAttempt::FirstFactor { password, .. },
                Some(StoredLogin::Administrator(one)),
            ) => self.verify_password(password, Some(one), source).await,
            (
                AdminLoginAttempt::Password { password, .. }
                | AdminLoginAttempt::FirstFactor { password, .. },
                _,
            ) => self.verify_password(password, None, source).await,
            (
                AdminLoginAttempt::SecondFactor { code, .. },
                Some(StoredLogin::Administrator(one)),
            ) => self.verify_code(code, one).await,
            (AdminLoginAttempt::SecondFactor { .. }, _) => {
                Err(AdminLoginFailure::Wrong("no such administrator"))
            }
            (AdminLoginAttempt::Token(_), _) => Err(AdminLoginFailure::Wrong("no such token")),
        }
    }

    async fn verify_code(
        &self,
        code: &Secret,
        one: Administrator,
    ) -> Result<Principal, AdminLoginFailure> {
        let redeemed = self.second_factors.redeem(&one.name, code.expose()).await;
        match redeemed.map_err(AdminLoginFailure::SecondFactor)? {
            CodeVerdict::Right => Ok(Principal::of(one)),
            CodeVerdict::Wrong => Err(AdminLoginFailure::Wrong("wrong or used code")),
            CodeVerdict::TooEarly(wait) => Err(AdminLoginFailure::CodeTooEarly(wait)),
        }
    }

    fn verify_token(
        &self,
        text: &Secret,
        token: Token,
        owner: Option<Administrator>,
    ) -> Result<Principal, AdminLoginFailure> {
        let wrong = |why| Err(AdminLoginFailure::Wrong(why));
        let secret = read_token(text.expose()).map_or("", |(_, secret)| secret);
        let digest = token_digest(secret);
        if !bool::from(digest.as_bytes().ct_eq(token.sha_256.as_bytes())) {
            return wrong("wrong token");
        }
        if token.expires_at.is_some_and(|end| end <= self.clock.wall()) {
            return wrong("the token has expired");
        }
        let password_epoch = owner.as_ref().map(Administrator::password_epoch);
        let rights = match (&token.owner, owner.filter(|owner| token.is_owned_by(owner))) {
            (None, _) => token.rights,
            (Some(_), Some(owner)) => token.rights.and(&owner.rights),
            (Some(_), None) => return wrong("the token is of a former owner or password"),
        };
        Ok(Principal {
            identity: AdminIdentity::Token {
                id: token.id,
                label: token.label,
                owner: token.owner,
            },
            rights,
            password_epoch,
        })
    }

    async fn verify_password(
        &self,
        password: &Secret,
        found: Option<Administrator>,
        source: Source,
    ) -> Result<Principal, AdminLoginFailure> {
        let client = WaitingClient::new(source, &self.clock);
        let hash = found.as_ref().map(|one| one.password_hash.as_str());
        let digest = hash.map(|hash| self.verified.digest(password.expose(), hash));
        let is_known = digest.is_some_and(|digest| self.verified.contains(&digest));
        if !is_known {
            let credentials = hash.map(Credentials::of_hash);
            let verified = self
                .passwords
                .verify(&client, password.clone(), credentials.as_ref());
            if !verified.await.map_err(AdminLoginFailure::Password)? {
                return Err(AdminLoginFailure::Wrong("wrong name or password"));
            }
            if let Some(digest) = digest {
                self.verified.remember(digest);
            }
        }
        let one = found.ok_or(AdminLoginFailure::Wrong("no such administrator"))?;
        Ok(Principal::of(one))
    }
}

impl AdminLoginAttempt {
    /// The claimed name or the ID of the token, for the operator.
    pub fn name(&self) -> String {
        match self {
            Self::Password { name, .. }
            | Self::FirstFactor { name, .. }
            | Self::SecondFactor { name, .. } => name.chars().take(64).collect(),
            Self::Token(text) => match read_token(text.expose()) {
                Some((id, _)) => format!("token {id}"),
                None => "a token".to_owned(),
            },
        }
    }

    fn secret(&self) -> &Secret {
        match self {
            Self::Password { password, .. } | Self::FirstFactor { password, .. } => password,
            Self::SecondFactor { code: text, .. } | Self::Token(text) => text,
        }
    }

    /// The secret, if a repetition of it is no new guess. A wrong code may be right a step later.
    fn fixed_secret(&self) -> Option<&Secret> {
        (!matches!(self, Self::SecondFactor { .. })).then(|| self.secret())
    }
}

/// The prefix of every token, so that programs that search files for secrets find it.
const TOKEN: &str = "cassmail_";

/// The text of a token.
pub(super) fn token_text(id: &TokenId, secret: &str) -> Secret {
    Secret::new(format!("{TOKEN}{id}_{secret}"))
}

fn read_token(text: &str) -> Option<(TokenId, &str)> {
    let (id, secret) = text.strip_prefix(TOKEN)?.split_once('_')?;
    Some((id.parse().ok()?, secret))
}

/// The digest that is stored in place of a token's secret.
pub(super) fn token_digest(secret: &str) -> String {
    hex(&Sha256::digest(secret.as_bytes()))
}

/// Maps an administrator or a token to an account ID, by which the login throttle counts.
fn name_of(kind: &str, name: &str) -> ThrottledName {
    ThrottledName::Account(id_of(kind, name))
}

/// The account ID that stands for an administrator in the login throttle.
pub(crate) fn id_of_administrator(name: &AdminName) -> AccountId {
    id_of("administrator", name.as_str())
}

fn id_of(kind: &str, name: &str) -> AccountId {
    let digest: [u8; 32] = Sha256::digest(format!("{kind} {name}")).into();
    let mut key = [0; 16];
    key.copy_from_slice(&digest[..16]);
    AccountId::from_key(key)
}
