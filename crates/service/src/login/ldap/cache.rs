//! Caches the answers of LDAP for one login name, and decides whether LDAP is asked again.
//!
//! A directory locks a person out of all its services after a few wrong passwords, so neither a
//! stranger nor a phone with an old password may cause many binds. A *stranger* is a client in a
//! public network that is no known source of the account; its passwords are *guesses*.

use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_telemetry::Limit;

use super::mismatches::OTHER_ENTRY;
use super::server::WRONG_PASSWORD;
use crate::login::LoginFailure;

/// How long an accepted login is cached, from the time of the request.
pub(super) const ANSWER_TTL: Duration = Duration::from_mins(5);

/// Maximum number of wrong guesses that are sent to LDAP until their count is reset.
pub(super) const MAX_GUESSES: u32 = 3;

/// The count of guesses is reset this long after the last guess, as in Active Directory. A rate
/// limit would not do: even slow guesses would add up to a lockout there.
pub(super) const GUESS_TTL: Duration = Duration::from_mins(30);

/// The reason for a password that is not sent again yet.
const PAUSED_PASSWORD: &str = "wrong password, as LDAP said recently; see cassmail ban list";

/// Maximum number of cached refusals for one login name.
const MAX_REFUSALS: usize = 8;

/// Identifies the credentials of a login, and says which limits apply to it.
#[derive(Clone, Copy)]
pub(super) struct CacheKey {
    /// A keyed digest of the address, the entry, the session epoch and the password.
    pub(super) digest: [u8; 32],
    /// False for an app password: LDAP is then only asked whether the user may log in.
    pub(super) has_password: bool,
    /// False also if the directory does not limit strangers.
    pub(super) is_from_stranger: bool,
}

/// The recent answers of LDAP for one login name.
#[derive(Default)]
pub(super) struct LoginCache {
    /// The last accepted login with the LDAP password.
    password_login: Option<AcceptedLogin>,
    /// The last accepted login with an app password.
    app_login: Option<AcceptedLogin>,
    /// Oldest first.
    refusals: Vec<Refusal>,
    guesses: GuessCount,
}

/// The number of recent guesses that LDAP may have counted toward a lockout.
#[derive(Clone, Copy, Default)]
pub(super) struct GuessCount {
    count: u32,
    resets_at: Moment,
}

#[derive(Clone, Copy)]
struct AcceptedLogin {
    digest: [u8; 32],
    expires_at: Moment,
}

struct Refusal {
    digest: [u8; 32],
    reason: RefusalReason,
    /// Until then the same login is not sent again.
    until: Moment,
}

/// Why a login has failed in LDAP.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RefusalReason {
    /// The directory has refused it, with this text.
    Refused(&'static str),
    /// Servers have received the password, but none has answered.
    Unanswered,
    /// The account belongs to another entry.
    OtherEntry,
}

/// The limits of one directory.
#[derive(Clone, Copy)]
pub(super) struct GuessRules {
    /// Whether strangers have only [`MAX_GUESSES`].
    pub(super) limits_strangers: bool,
    /// How long a refused login is not sent again.
    pub(super) pause: Duration,
    /// How long a password is not sent again that may have counted toward a lockout.
    pub(super) pause_of_wrong_password: Duration,
}

impl LoginCache {
    /// The cached result of a login; `None` if LDAP has to be asked.
    pub(super) fn lookup(&self, key: CacheKey, now: Moment) -> Option<Result<(), LoginFailure>> {
        // The last accepted password is not limited like a guess, wherever its owner is now, and
        // works at once after an outage. If it was changed, Active Directory does not count it.
        if let Some(login) = self.last_accepted(key)
            && login.digest == key.digest
        {
            return login.is_fresh(now).then_some(Ok(()));
        }

        let guesses = if key.is_guess() {
            self.guesses.at(now)
        } else {
            0
        };
        let cached_refusal = self
            .refusals
            .iter()
            .find(|refusal| refusal.digest == key.digest);

        match cached_refusal {
            Some(refusal) => {
                // A password that was wrong before must leave the last guess for a new password.
                let has_no_guess_left = refusal.reason == RefusalReason::Refused(WRONG_PASSWORD)
                    && guesses + 1 >= MAX_GUESSES;
                (now < refusal.until || has_no_guess_left).then(|| Err(refusal.failure()))
            }
            None if guesses >= MAX_GUESSES => {
                Some(Err(LoginFailure::TooMany(Limit::GuessesPerAccount)))
            }
            None => None,
        }
    }

    /// Counts a login if it is a guess, and returns the previous count. Call this before the bind:
    /// the client may hang up before the answer.
    pub(super) fn count_guess(&mut self, key: CacheKey, now: Moment) -> GuessCount {
        let previous = self.guesses;
        if key.is_guess() {
            self.guesses = GuessCount {
                count: previous.at(now) + 1,
                resets_at: now.after(GUESS_TTL),
            };
        }
        previous
    }

    /// Undoes [`Self::count_guess`], for a password that LDAP has not refused.
    pub(super) fn restore_guesses(&mut self, previous: GuessCount) {
        self.guesses = previous;
    }

    pub(super) fn accept(&mut self, key: CacheKey, expires_at: Moment) {
        self.refusals.retain(|refusal| refusal.digest != key.digest);
        *self.last_accepted_mut(key) = Some(AcceptedLogin {
            digest: key.digest,
            expires_at,
        });
    }

    pub(super) fn refuse(
        &mut self,
        key: CacheKey,
        reason: RefusalReason,
        rules: GuessRules,
        now: Moment,
    ) {
        if reason != RefusalReason::Unanswered {
            self.last_accepted_mut(key)
                .take_if(|login| login.digest == key.digest);
        }

        // A domain controller may be slow only for wrong passwords, which it passes to another.
        let pause = match reason {
            RefusalReason::Refused(WRONG_PASSWORD) | RefusalReason::Unanswered => {
                rules.pause_of_wrong_password
            }
            RefusalReason::Refused(_) | RefusalReason::OtherEntry => rules.pause,
        };

        self.refusals.retain(|refusal| refusal.digest != key.digest);
        if self.refusals.len() >= MAX_REFUSALS {
            self.refusals.remove(0);
        }
        self.refusals.push(Refusal {
            digest: key.digest,
            reason,
            until: now.after(pause),
        });
    }

    fn last_accepted(&self, key: CacheKey) -> Option<AcceptedLogin> {
        if key.has_password {
            self.password_login
        } else {
            self.app_login
        }
    }

    fn last_accepted_mut(&mut self, key: CacheKey) -> &mut Option<AcceptedLogin> {
        if key.has_password {
            &mut self.password_login
        } else {
            &mut self.app_login
        }
    }

    /// Whether the right password would be accepted from the cache.
    pub(super) fn knows_password(&self, now: Moment) -> bool {
        self.password_login.is_some_and(|login| login.is_fresh(now))
    }

    /// The guesses that count now, and for how long they do.
    pub(super) fn guesses(&self, now: Moment) -> (u32, Duration) {
        (self.guesses.at(now), self.guesses.resets_at.since(now))
    }

    /// For how long some refused login is still not sent again.
    pub(super) fn paused_for(&self, now: Moment) -> Option<Duration> {
        let until = self.refusals.iter().map(|refusal| refusal.until).max()?;
        (now < until).then(|| until.since(now))
    }

    /// Forgets refusals and guesses; returns whether there were any.
    pub(super) fn unblock(&mut self) -> bool {
        let guesses = std::mem::take(&mut self.guesses);
        let refusals = std::mem::take(&mut self.refusals);
        guesses.count > 0 || !refusals.is_empty()
    }
}

impl GuessCount {
    fn at(self, now: Moment) -> u32 {
        if now < self.resets_at { self.count } else { 0 }
    }
}

impl AcceptedLogin {
    fn is_fresh(&self, now: Moment) -> bool {
        now < self.expires_at
    }
}

impl Refusal {
    fn failure(&self) -> LoginFailure {
        match self.reason {
            RefusalReason::Refused(WRONG_PASSWORD) => LoginFailure::Wrong(PAUSED_PASSWORD),
            RefusalReason::Refused(reason) => LoginFailure::Wrong(reason),
            RefusalReason::Unanswered => {
                LoginFailure::Ldap("LDAP has recently failed to check this password".to_owned())
            }
            RefusalReason::OtherEntry => LoginFailure::Ldap(OTHER_ENTRY.to_owned()),
        }
    }
}

impl CacheKey {
    fn is_guess(self) -> bool {
        self.has_password && self.is_from_stranger
    }
}
