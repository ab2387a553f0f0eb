//! The second factor of administrators: time-based codes (RFC 6238) and recovery codes.
//!
//! A set-up stores nothing until a code has proved that the app has the key.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, Secret, hex};
use cassmail_store::directory::{AdminName, Administrator, Author, LoginRecord, SecondFactor};
use cassmail_store::{ErrorKind, Feature, Records as _, Store, StoreSecret, seal, unseal};
use subtle::ConstantTimeEq as _;
use tokio::sync::Mutex;
use totp_rs::Builder;

use super::admin_login::token_digest;
use super::wrong_codes::WrongCodes;
use super::{AdminAccountsError, Principal};

/// Bytes of a key, as RFC 4226 4 recommends.
const KEY_LENGTH: usize = 20;

/// Recovery codes of one set-up.
const RECOVERY_CODE_COUNT: usize = 10;

/// Random bytes of a recovery code: too many to find the code from its digest.
const RECOVERY_CODE_LENGTH: usize = 10;

/// The settings for second factors.
#[derive(Debug, Clone, Copy)]
pub struct SecondFactorOptions {
    /// Whether an administrator without one can only set it up.
    pub is_required: bool,
    /// Encrypts the keys in the store, if it is configured.
    pub secret: Result<Option<StoreSecret>, UnreadableSecret>,
}

/// The secret for keys is configured, but cannot be used.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("store.secret_file cannot be read; fix the file and restart the server")]
pub struct UnreadableSecret;

/// The key that an authenticator app gets.
pub struct SecondFactorKey([u8; KEY_LENGTH]);

/// Sets up and verifies second factors.
pub struct SecondFactors {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    options: SecondFactorOptions,
    /// Held from reading to writing, so that parallel requests cannot share a code or an attempt.
    turn: Mutex<()>,
}

/// What became of a code.
pub(crate) enum CodeVerdict {
    Right,
    /// It is wrong or was used before.
    Wrong,
    /// It was not checked: the wait after wrong codes lasts this much longer.
    TooEarly(Duration),
}

type FactorResult<T> = Result<T, AdminAccountsError>;

impl Default for SecondFactorOptions {
    fn default() -> Self {
        Self {
            is_required: false,
            secret: Ok(None),
        }
    }
}

impl SecondFactorKey {
    /// A new random key.
    pub fn draw() -> FactorResult<Self> {
        let mut key = [0; KEY_LENGTH];
        getrandom::fill(&mut key)?;
        Ok(Self(key))
    }

    /// Reads what [`Self::to_base32`] has written.
    pub fn from_base32(text: &str) -> FactorResult<Self> {
        let secret = totp_rs::Secret::try_from_base32(text).ok();
        let key = secret.and_then(|secret| secret.as_bytes().try_into().ok());
        key.map(Self).ok_or(AdminAccountsError::BadKey)
    }

    /// The key as it is typed into an app.
    pub fn to_base32(&self) -> String {
        totp_rs::Secret::new_stack(self.0).to_base32()
    }

    /// The time step of a code, if that is the present one, the one before, or the one after. All
    /// apps have SHA-1, six digits and steps of 30 seconds, which are the builder's defaults.
    fn step_of(&self, code: &str, seconds: u64) -> Option<u64> {
        let builder = Builder::new().with_secret(totp_rs::Secret::new_stack(self.0));
        builder.with_skew(1).build().ok()?.check(code, seconds)
    }
}

impl SecondFactors {
    pub(crate) fn new(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        options: SecondFactorOptions,
    ) -> Self {
        Self {
            store,
            clock,
            options,
            turn: Mutex::default(),
        }
    }

    /// Whether every administrator has to have one.
    pub fn is_required(&self) -> bool {
        self.options.is_required
    }

    /// Refuses a set-up that [`Self::confirm`] would refuse with any code.
    pub async fn check_set_up(&self, name: &AdminName) -> FactorResult<Administrator> {
        // An older node would accept the password alone, and drop the factor from the record.
        if !self
            .store
            .all_nodes_know(Feature::CapsAndSecondFactors)
            .await?
        {
            return Err(AdminAccountsError::OlderNodes);
        }
        self.options.secret?;
        match self.store.get_record::<Administrator>(name).await? {
            None => Err(AdminAccountsError::NoSuchAdministrator(name.clone())),
            Some(one) if one.second_factor.is_some() => Err(AdminAccountsError::HasSecondFactor),
            Some(one) => Ok(one),
        }
    }

    /// Stores the key if the code fits it, and returns the recovery codes.
    pub async fn confirm(
        &self,
        by: &Principal,
        name: &AdminName,
        key: &SecondFactorKey,
        code: &str,
    ) -> FactorResult<Vec<Secret>> {
        let _turn = self.turn.lock().await;
        self.check_set_up(name).await?;
        let step = key.step_of(&plain(code), self.clock.wall().as_secs());
        let step = step.ok_or(AdminAccountsError::WrongCode)?;
        let codes = (0..RECOVERY_CODE_COUNT).map(|_| draw_recovery_code());
        let codes = codes.collect::<Result<Vec<_>, _>>()?;
        let digests = codes.iter().map(|code| token_digest(&plain(code.expose())));
        let store = &*self.store;
        LoginRecord::LastStep(name.clone()).put(store, step).await?;
        let used = LoginRecord::UsedRecoveryCodes(name.clone());
        used.remove(store).await?;
        let change = Administrator::SECOND_FACTOR.set(Some(SecondFactor {
            key: seal(self.options.secret?.as_ref(), &key_name(name), &key.0)?,
            recovery_codes: digests.collect(),
        }));
        let by = by.clone();
        let change = change
            .by(Author::User)
            .only_if(move |one| one.second_factor.is_none() && !by.has_old_password_of(one));
        match store.change_record(name, change).await {
            Ok(()) => Ok(codes),
            Err(error) => Err(match error.kind() {
                ErrorKind::Missing => AdminAccountsError::NoSuchAdministrator(name.clone()),
                ErrorKind::Conflict => AdminAccountsError::HasSecondFactor,
                _ => error.into(),
            }),
        }
    }

    /// How many recovery codes an administrator has not used yet.
    pub async fn recovery_codes_left(&self, one: &Administrator) -> FactorResult<usize> {
        if one.second_factor.is_none() {
            return Ok(0);
        }
        let note = LoginRecord::UsedRecoveryCodes(one.name.clone());
        let used = note.get(&*self.store).await?.unwrap_or(0);
        Ok(unused_codes(one, used).count())
    }

    /// Uses up a code of the app or a recovery code.
    pub(super) async fn redeem(&self, name: &AdminName, code: &str) -> FactorResult<CodeVerdict> {
        let _turn = self.turn.lock().await;
        let Some(one) = self.store.get_record::<Administrator>(name).await? else {
            return Ok(CodeVerdict::Wrong);
        };
        let Some(factor) = &one.second_factor else {
            return Ok(CodeVerdict::Wrong);
        };
        let code = plain(code);
        if code.len() != 2 * RECOVERY_CODE_LENGTH {
            return self.redeem_timed(name, factor, &code).await;
        }
        // Recovery codes cannot be guessed, so they need no wait, and guesses lock nobody out.
        let digest = token_digest(&code);
        let is_it = |stored: &String| bool::from(stored.as_bytes().ct_eq(digest.as_bytes()));
        let note = LoginRecord::UsedRecoveryCodes(name.clone());
        let used = note.get(&*self.store).await?.unwrap_or(0);
        let Some((bit, _)) = unused_codes(&one, used).find(|(_, stored)| is_it(stored)) else {
            return Ok(CodeVerdict::Wrong);
        };
        note.put(&*self.store, used | bit).await?;
        // Until then the record would be written whole, and could undo its removal.
        if self.store.all_nodes_know(Feature::SettingChanges).await? {
            let change = Administrator::USED_RECOVERY_CODES.add([&digest]);
            self.store.change_record(name, change).await?;
        }
        self.accept(name).await
    }

    async fn redeem_timed(
        &self,
        name: &AdminName,
        factor: &SecondFactor,
        code: &str,
    ) -> FactorResult<CodeVerdict> {
        let key = unseal(self.options.secret?.as_ref(), &key_name(name), &factor.key)?;
        let key = SecondFactorKey(key.try_into().map_err(|_| AdminAccountsError::BadKey)?);
        let (store, now) = (&*self.store, self.clock.wall());
        let note = LoginRecord::WrongCodes(name.clone());
        let wrong = note.get(store).await?.map(WrongCodes::from_note);
        let wrong = wrong.unwrap_or_default();
        if let Some(wait) = wrong.wait_at(now) {
            return Ok(CodeVerdict::TooEarly(wait));
        }
        // Counted before the check, so that no failed or cancelled write gives a free guess.
        note.put(store, wrong.and_one_at(now).to_note()).await?;
        let Some(step) = key.step_of(code, now.as_secs()) else {
            return Ok(CodeVerdict::Wrong);
        };
        // RFC 6238 5.2: a code is accepted once.
        let note = LoginRecord::LastStep(name.clone());
        if note.get(store).await?.is_some_and(|last| step <= last) {
            return Ok(CodeVerdict::Wrong);
        }
        note.put(store, step).await?;
        self.accept(name).await
    }

    async fn accept(&self, name: &AdminName) -> FactorResult<CodeVerdict> {
        let note = LoginRecord::WrongCodes(name.clone());
        note.remove(&*self.store).await?;
        Ok(CodeVerdict::Right)
    }
}

/// The digests of the recovery codes that neither the record nor a bit of `used` marks as used,
/// each with its bit.
fn unused_codes(one: &Administrator, used: u64) -> impl Iterator<Item = (u64, &String)> {
    let bits = (0..u64::BITS).map(|place| 1_u64 << place);
    bits.zip(
        one.second_factor
            .iter()
            .flat_map(|factor| &factor.recovery_codes),
    )
    .filter(move |(bit, code)| used & bit == 0 && !one.used_recovery_codes.contains(code))
}

/// The name to which the encryption of a key is bound.
fn key_name(name: &AdminName) -> String {
    format!("second-factor/{name}")
}

/// A code without the spaces and hyphens that make it readable.
fn plain(code: &str) -> String {
    code.replace([' ', '-'], "").to_ascii_lowercase()
}

fn draw_recovery_code() -> Result<Secret, getrandom::Error> {
    let mut random = [0; RECOVERY_CODE_LENGTH];
    getrandom::fill(&mut random)?;
    let groups: Vec<_> = random.chunks(2).map(hex).collect();
    Ok(Secret::new(groups.join("-")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 6238 appendix B, the last six digits.
    #[test]
    fn a_code_of_the_rfc_is_accepted_one_step_before_and_after_its_time() {
        let key = SecondFactorKey(*b"12345678901234567890");
        let at = |seconds: u64| key.step_of("005924", seconds);
        let time = 1_234_567_890;
        assert_eq!([time - 30, time, time + 59].map(at), [Some(time / 30); 3]);
        assert_eq!([time - 31, time + 60].map(at), [None; 2]);
    }
}
