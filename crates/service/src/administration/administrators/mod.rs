//! Manages administrators and API tokens. No login can create or change one with more permissions
//! than its own.

pub(super) mod admin_login;
mod audit_log;
mod last_logins;
mod second_factor;
mod wrong_codes;

pub use admin_login::{
    AdminIdentity, AdminLoginAttempt, AdminLoginFailure, AdminLogins, AdminState, PasswordVersion,
    Principal,
};
pub use audit_log::{AuditFilter, AuditLog, AuditedChange};
pub use second_factor::{SecondFactorKey, SecondFactorOptions, SecondFactors, UnreadableSecret};

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, Secret, UnixTime, hex};
use cassmail_store::directory::{
    AdminName, Administrator, Author, Change, LoginRecord, Rights, Token, TokenId,
};
use cassmail_store::{ErrorKind, Feature, Records as _, SealingError, Store, StoreError};

use self::admin_login::{token_digest, token_text};
use crate::login::password::{PasswordError, Passwords};

/// Creates, changes and removes administrators and tokens.
#[derive(Clone)]
pub struct AdminAccounts {
    store: Arc<dyn Store>,
    passwords: Arc<Passwords>,
    clock: Arc<dyn Clock>,
}

/// A new token.
#[derive(Debug)]
pub struct NewToken {
    /// Its ID.
    pub id: TokenId,
    /// The complete token; it cannot be shown again.
    pub text: Secret,
    /// When it expires.
    pub expires_at: UnixTime,
}

/// Why a change was refused. Each text says what was expected and how to fix it.
#[derive(Debug, thiserror::Error)]
pub enum AdminAccountsError {
    /// The administrator does not exist or has more permissions than the caller.
    #[error("administrator {0} does not exist, or you have no access")]
    NoSuchAdministrator(AdminName),
    /// The name is in use.
    #[error("administrator {0} exists already; nothing was changed")]
    AdministratorExists(AdminName),
    /// The token does not exist or has more permissions than the caller.
    #[error("token {0} does not exist, or you have no access")]
    NoSuchToken(TokenId),
    /// More permissions than the caller has.
    #[error("cannot grant permissions that you do not have")]
    BeyondRights,
    /// No permissions at all.
    #[error("expected at least one permission (scope)")]
    NoScope,
    /// A password that is too short, too long or has control characters.
    #[error(
        "expected a password of at least {0} characters and at most 1024 bytes, without control \
         characters"
    )]
    BadPassword(usize),
    /// A label that is empty, too long or has control characters.
    #[error("expected a label of 1 to 64 characters, without control characters")]
    BadLabel,
    /// Only administrators have passwords.
    #[error("tokens and local commands have no password; log in as an administrator")]
    NoPassword,
    /// The administrator has a second factor already.
    #[error("you have a second factor already; remove it first")]
    HasSecondFactor,
    /// The text is no key of a second factor.
    #[error("expected the key of 32 letters and digits that was shown for the set-up")]
    BadKey,
    /// The code does not fit the key.
    #[error("wrong code; enter the six digits that the app shows now, and check its clock")]
    WrongCode,
    /// A node of an older version may use the store.
    #[error(
        "nothing was changed, since an older version of cassmail would ignore a second factor: \
         upgrade all nodes, then: cassmail store migrate --finish"
    )]
    OlderNodes,
    /// The key of a second factor cannot be encrypted or decrypted.
    #[error("the key of the second factor cannot be used: {0}")]
    Sealing(#[from] SealingError),
    /// The secret for keys cannot be read.
    #[error(transparent)]
    Secret(#[from] UnreadableSecret),
    /// The maximum number of tokens exists already.
    #[error("there are {MAX_TOKENS} tokens already, the maximum; revoke some first")]
    TooManyTokens,
    /// The system gave no random number.
    #[error("failed to generate a token: {0}")]
    Randomness(#[from] getrandom::Error),
    /// The password could not be hashed.
    #[error(transparent)]
    Password(#[from] PasswordError),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Fewest characters of an administrator's password, whatever accounts may have.
const MIN_PASSWORD_LENGTH: usize = 10;

/// The maximum number of tokens. A list reads all of them.
const MAX_TOKENS: usize = 10_000;

type AdminAccountsResult<T> = Result<T, AdminAccountsError>;

impl AdminAccounts {
    /// Manages the administrators and tokens of this store.
    pub fn new(store: Arc<dyn Store>, passwords: Arc<Passwords>, clock: Arc<dyn Clock>) -> Self {
        Self {
            store,
            passwords,
            clock,
        }
    }

    /// The administrators that the caller may see, in the order of their names.
    pub async fn administrators(&self, by: &Principal) -> AdminAccountsResult<Vec<Administrator>> {
        let mut all = self.store.list_records::<Administrator>().await?;
        all.retain(|one| may_change(by, one));
        Ok(all)
    }

    /// One administrator.
    pub async fn administrator(
        &self,
        by: &Principal,
        name: &AdminName,
    ) -> AdminAccountsResult<Administrator> {
        let found = self.store.get_record::<Administrator>(name).await?;
        found
            .filter(|one| may_change(by, one))
            .ok_or_else(|| AdminAccountsError::NoSuchAdministrator(name.clone()))
    }

    /// Creates an administrator.
    pub async fn add(
        &self,
        by: &Principal,
        name: AdminName,
        password: Secret,
        rights: Rights,
    ) -> AdminAccountsResult<()> {
        check_rights(by, &rights)?;
        self.check_password(&password)?;
        if self
            .store
            .get_record::<Administrator>(&name)
            .await?
            .is_some()
        {
            return Err(AdminAccountsError::AdministratorExists(name));
        }
        let made = Administrator {
            name,
            password_hash: self.passwords.hash(password).await?,
            rights,
            created_at: self.clock.wall(),
            second_factor: None,
            used_recovery_codes: Vec::new(),
            kept_tokens: Vec::new(),
        };
        Ok(self.store.put_record(&made).await?)
    }

    /// Changes the permissions of an administrator.
    pub async fn set_rights(
        &self,
        by: &Principal,
        name: &AdminName,
        rights: Rights,
    ) -> AdminAccountsResult<()> {
        check_rights(by, &rights)?;
        let seen = self.administrator(by, name).await?.rights;
        self.change(by, name, Change::set_rights(&seen, &rights))
            .await
    }

    /// Changes the domains of an administrator. `rights` has the present role with the new domains.
    pub async fn set_domains(
        &self,
        by: &Principal,
        name: &AdminName,
        rights: Rights,
    ) -> AdminAccountsResult<()> {
        check_rights(by, &rights)?;
        let seen = self.administrator(by, name).await?.rights;
        self.change(by, name, Change::set_domains(&seen, &rights))
            .await
    }

    /// Changes an administrator, if the caller may. What they change of themselves loses against
    /// the changes of others: their password may be stolen, or their permissions withdrawn.
    async fn change(
        &self,
        by: &Principal,
        name: &AdminName,
        change: Change<Administrator>,
    ) -> AdminAccountsResult<()> {
        let author = if by.name() == Some(name) {
            Author::User
        } else {
            Author::Administrator
        };
        let by = by.clone();
        let change = change
            .by(author)
            .only_if(move |one| may_change(&by, one) && !by.has_old_password_of(one));
        self.store
            .change_record(name, change)
            .await
            .map_err(|error| match error.kind() {
                ErrorKind::Missing | ErrorKind::Conflict => {
                    AdminAccountsError::NoSuchAdministrator(name.clone())
                }
                _ => error.into(),
            })
    }

    /// Changes an administrator's password. Tokens and a second factor that this node does not
    /// see are void: the old password may be stolen.
    pub async fn set_password(
        &self,
        by: &Principal,
        name: &AdminName,
        password: Secret,
    ) -> AdminAccountsResult<()> {
        self.check_password(&password)?;
        let hash = self.passwords.hash(password).await?;
        let seen = self.administrator(by, name).await?;
        let mut tokens = self.store.list_records::<Token>().await?;
        tokens.retain(|token| token.is_owned_by(&seen));
        let kept: Vec<_> = tokens.iter().map(|token| token.id.to_string()).collect();
        let mut change = Change::set_password_hash(&hash, &kept);
        if seen.second_factor.is_none() {
            change = change.and(Administrator::SECOND_FACTOR.set(None));
        }
        self.change(by, name, change).await?;
        self.end_wait_for_code(name).await
    }

    async fn end_wait_for_code(&self, name: &AdminName) -> AdminAccountsResult<()> {
        let note = LoginRecord::WrongCodes(name.clone());
        Ok(note.remove(&*self.store).await?)
    }

    /// Removes an administrator's second factor; it is no error if there is none.
    pub async fn remove_second_factor(
        &self,
        by: &Principal,
        name: &AdminName,
    ) -> AdminAccountsResult<()> {
        let has_one = self.administrator(by, name).await?.second_factor.is_some();
        // Another data center may have one. But a record that is written whole can undo a removal.
        if has_one || self.store.all_nodes_know(Feature::SettingChanges).await? {
            self.change(by, name, Administrator::SECOND_FACTOR.set(None))
                .await?;
        }
        self.end_wait_for_code(name).await
    }

    /// The start of the day of a login's last use, in seconds since 1970; none if it is not known.
    pub async fn last_day(&self, note: &LoginRecord) -> Option<u64> {
        // A missing figure must not make a list fail.
        note.get(&*self.store).await.ok().flatten()
    }

    /// A note that stays grants nothing, so errors are ignored.
    async fn forget(&self, note: LoginRecord) {
        let _ = note.remove(&*self.store).await;
    }

    fn check_password(&self, password: &Secret) -> AdminAccountsResult<()> {
        let min_length = self.passwords.min_length().max(MIN_PASSWORD_LENGTH);
        let text = password.expose();
        let is_carried = text.len() <= 1024 && !text.contains(char::is_control);
        if is_carried && text.chars().count() >= min_length {
            Ok(())
        } else {
            Err(AdminAccountsError::BadPassword(min_length))
        }
    }

    /// Changes the caller's own password.
    pub async fn set_own_password(
        &self,
        by: &Principal,
        password: Secret,
    ) -> AdminAccountsResult<()> {
        let AdminIdentity::Administrator(name) = &by.identity else {
            return Err(AdminAccountsError::NoPassword);
        };
        self.set_password(by, name, password).await
    }

    /// Removes an administrator and their tokens.
    pub async fn remove(&self, by: &Principal, name: &AdminName) -> AdminAccountsResult<()> {
        self.administrator(by, name).await?;
        // First, since a later administrator of the same name would own those of older versions.
        for token in self.store.list_records::<Token>().await? {
            if token.owner.as_ref() == Some(name) {
                self.store.remove_record::<Token>(&token.id).await?;
                self.forget(LoginRecord::LastUse(token.id)).await;
            }
        }
        self.store.remove_record::<Administrator>(name).await?;
        self.forget(LoginRecord::LastLogin(name.clone())).await;
        self.forget(LoginRecord::LastStep(name.clone())).await;
        self.forget(LoginRecord::WrongCodes(name.clone())).await;
        self.forget(LoginRecord::UsedRecoveryCodes(name.clone()))
            .await;
        Ok(())
    }

    /// The tokens that the caller may see, in the order of their IDs.
    pub async fn tokens(&self, by: &Principal) -> AdminAccountsResult<Vec<Token>> {
        let mut all = self.store.list_records::<Token>().await?;
        let owners = self.store.list_records::<Administrator>().await?;
        // The removal of an administrator cannot revoke what the other side of a cut has created.
        let is_valid = |token: &Token| {
            token.owner.as_ref().is_none_or(|name| {
                let owner = owners.binary_search_by_key(&name, |one| &one.name);
                owner.is_ok_and(|place| token.is_owned_by(&owners[place]))
            })
        };
        all.retain(|token| may_revoke(by, token) && is_valid(token));
        Ok(all)
    }

    /// One token.
    pub async fn token(&self, by: &Principal, id: &TokenId) -> AdminAccountsResult<Token> {
        let found = self.store.get_record::<Token>(id).await?;
        found
            .filter(|token| may_revoke(by, token))
            .ok_or_else(|| AdminAccountsError::NoSuchToken(id.clone()))
    }

    /// Creates a token that the caller owns.
    pub async fn add_token(
        &self,
        by: &Principal,
        label: &str,
        rights: Rights,
        lasts: Duration,
    ) -> AdminAccountsResult<NewToken> {
        check_rights(by, &rights)?;
        let fits = (1..=64).contains(&label.chars().count()) && !label.contains(char::is_control);
        if !fits {
            return Err(AdminAccountsError::BadLabel);
        }
        let all = self.tokens(&Principal::owner()).await?;
        if all.len() >= MAX_TOKENS {
            return Err(AdminAccountsError::TooManyTokens);
        }
        let owner = match by.name() {
            Some(name) => Some(self.administrator(&Principal::owner(), name).await?),
            None => None,
        };
        if let Some(one) = owner.as_ref().filter(|one| by.has_old_password_of(one)) {
            return Err(AdminAccountsError::NoSuchAdministrator(one.name.clone()));
        }
        // On a store of its own, an older version can come back and change the password.
        let is_shared = self.store.address_ttl().is_some();
        let has_epoch = is_shared && self.store.all_nodes_know(Feature::SettingChanges).await?;
        let id = draw_id()?;
        let secret = draw_secret()?;
        let created_at = self.clock.wall();
        let lasts = u64::try_from(lasts.as_micros()).unwrap_or(u64::MAX);
        let expires_at = UnixTime::from_micros(created_at.as_micros().saturating_add(lasts));
        let token = Token {
            id: id.clone(),
            label: label.to_owned(),
            sha_256: token_digest(&secret),
            rights,
            owner: by.name().cloned(),
            owner_created_at: owner.as_ref().map(|owner| owner.created_at),
            password_epoch: owner
                .filter(|_| has_epoch)
                .map(|owner| owner.password_epoch()),
            created_by: creators(by, &all),
            created_at,
            expires_at: Some(expires_at),
        };
        self.store.put_record(&token).await?;
        Ok(NewToken {
            text: token_text(&id, &secret),
            id,
            expires_at,
        })
    }

    /// Revokes a token; it stops working at once.
    pub async fn revoke(&self, by: &Principal, id: &TokenId) -> AdminAccountsResult<()> {
        self.token(by, id).await?;
        self.store.remove_record::<Token>(id).await?;
        self.forget(LoginRecord::LastUse(id.clone())).await;
        Ok(())
    }
}

/// The token of a login and those of its creators that still exist. So a token cannot hide where it
/// comes from by revoking one in between.
fn creators(by: &Principal, all: &[Token]) -> Vec<TokenId> {
    let AdminIdentity::Token { id, .. } = &by.identity else {
        return Vec::new();
    };
    let find = |id: &TokenId| all.iter().find(|token| token.id == *id);
    let earlier = find(id).into_iter().flat_map(|own| &own.created_by);
    std::iter::once(id)
        .chain(earlier.filter(|id| find(id).is_some()))
        .cloned()
        .collect()
}

fn draw_id() -> Result<TokenId, getrandom::Error> {
    let mut random = [0; 16];
    getrandom::fill(&mut random)?;
    Ok(TokenId::of(random))
}

/// 256 random bits, in hexadecimal.
///
/// # Errors
/// The system gives no random numbers.
pub fn draw_secret() -> Result<String, getrandom::Error> {
    let mut random = [0; 32];
    getrandom::fill(&mut random)?;
    Ok(hex(&random))
}

/// Callers who could change an administrator with more permissions could gain those permissions.
fn may_change(by: &Principal, one: &Administrator) -> bool {
    one.rights.are_within(&by.rights)
}

fn may_revoke(by: &Principal, token: &Token) -> bool {
    let is_own = by.name().is_some() && token.owner.as_ref() == by.name();
    is_own || token.rights.are_within(&by.rights)
}

fn check_rights(by: &Principal, rights: &Rights) -> AdminAccountsResult<()> {
    if rights.scopes.is_empty() {
        return Err(AdminAccountsError::NoScope);
    }
    if rights.are_within(&by.rights) {
        Ok(())
    } else {
        Err(AdminAccountsError::BeyondRights)
    }
}
