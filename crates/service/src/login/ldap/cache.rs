//! Caches the answers of LDAP for one login name, and decides whether LDAP is asked again.
//!
//! A directory locks a person out of all its services after a few wrong passwords, so neither a
//! stranger nor a phone with an old password may cause many binds. A *stranger* is a client in a
//! public network that is no known source of the account; its passwords are *guesses*.

use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_telemetry::Limit;

use super::server::WRONG_PASSWORD;
use crate::login::LoginFailure;

/// How long an accepted login is cached, from the time of the request.
const ANSWER_TTL: Duration = Duration::from_mins(5);

/// Maximum number of wrong guesses that are sent to LDAP until their count is reset.
pub(super) const MAX_GUESSES: u32 = 3;

/// The count of guesses is reset this long after the last guess, as in Active Directory. A rate
/// limit would not do: even slow guesses would add up to a lockout there.
const GUESS_TTL: Duration = Duration::from_mins(30);

/// The first pause before a refused password is sent again. With [`PAUSE_GROWTH`], the third pause
/// is longer than [`GUESS_TTL`].
const MIN_PAUSE: Duration = Duration::from_mins(1);
const MAX_PAUSE: Duration = Duration::from_hours(1);
const PAUSE_GROWTH: u32 = 6;

/// Maximum number of cached refusals for one login name.
const MAX_REFUSALS: usize = 8;

/// Identifies the credentials of a login, and says which limits apply to it.
#[derive(Clone, Copy)]
pub(super) struct CacheKey {
    /// A keyed digest of the address, the session epoch and the password.
    pub(super) digest: [u8; 32],
    /// False for an app password: LDAP is then only asked whether the user may log in.
    pub(super) has_password: bool,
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
    at: Moment,
}

struct Refusal {
    digest: [u8; 32],
    /// `None` if the server has received the password, but has not answered.
    reason: Option<&'static str>,
    at: Moment,
    /// How long after `at` the same login is not sent again.
    pause: Duration,
}

impl LoginCache {
    /// The cached result of a login; `None` if LDAP has to be asked.
    pub(super) fn lookup(&self, key: CacheKey, now: Moment) -> Option<Result<(), LoginFailure>> {
        let refusal = self.last_refusal(key);

        // The last accepted password is not limited like a guess, wherever its owner is now.
        if let Some(login) = self.last_accepted(key)
            && login.digest == key.digest
        {
            if login.is_fresh(now) {
                return Some(Ok(()));
            }
            // After an outage, retry at once. Only a long pause applies, which means that the
            // password seems to have become wrong: see `note_unanswered`.
            return refusal
                .filter(|refusal| refusal.has_long_pause() && refusal.is_paused(now))
                .map(|refusal| Err(refusal.failure()));
        }

        let guesses = if key.is_guess() {
            self.guesses.at(now)
        } else {
            0
        };
        match refusal {
            Some(refusal) => {
                // A password that was wrong before must leave the last guess for a new password.
                let has_no_guess_left =
                    refusal.reason == Some(WRONG_PASSWORD) && guesses + 1 >= MAX_GUESSES;
                (refusal.is_paused(now) || has_no_guess_left).then(|| Err(refusal.failure()))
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

    pub(super) fn accept(&mut self, key: CacheKey, asked_at: Moment) {
        self.refusals.retain(|refusal| refusal.digest != key.digest);
        *self.last_accepted_mut(key) = Some(AcceptedLogin {
            digest: key.digest,
            at: asked_at,
        });
    }

    pub(super) fn refuse(&mut self, key: CacheKey, reason: &'static str, at: Moment) {
        self.last_accepted_mut(key)
            .take_if(|login| login.digest == key.digest);
        self.pause(key, Some(reason), reason == WRONG_PASSWORD, at);
    }

    /// Records a bind without an answer. A domain controller may be slow only for wrong passwords,
    /// which it passes to another controller. So the password is paused like a wrong one if the
    /// server has accepted another password (at `last_success`) since the previous try.
    pub(super) fn note_unanswered(&mut self, key: CacheKey, last_success: Moment, at: Moment) {
        let seems_wrong = self
            .last_refusal(key)
            .is_some_and(|refusal| refusal.at < last_success || refusal.has_long_pause());
        self.pause(key, None, seems_wrong, at);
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

    fn last_refusal(&self, key: CacheKey) -> Option<&Refusal> {
        self.refusals
            .iter()
            .find(|refusal| refusal.digest == key.digest)
    }

    /// Records a refusal. Its pause grows each time that the same login fails.
    fn pause(
        &mut self,
        key: CacheKey,
        reason: Option<&'static str>,
        may_lock_out: bool,
        at: Moment,
    ) {
        let digest = key.digest;
        let previous = self
            .refusals
            .extract_if(.., |refusal| refusal.digest == digest)
            .next();

        // A user who is enabled again must not wait for an hour.
        let max_pause = if may_lock_out { MAX_PAUSE } else { ANSWER_TTL };
        let pause = previous.map_or(MIN_PAUSE, |previous| {
            max_pause.min(previous.pause * PAUSE_GROWTH)
        });

        if self.refusals.len() >= MAX_REFUSALS {
            self.refusals.remove(0);
        }
        self.refusals.push(Refusal {
            digest,
            reason,
            at,
            pause,
        });
    }

    /// Whether the right password would be accepted from the cache.
    pub(super) fn knows_password(&self, now: Moment) -> bool {
        self.password_login.is_some_and(|login| login.is_fresh(now))
    }

    /// For how long strangers are refused; none if they are not.
    pub(super) fn blocked_for(&self, now: Moment) -> Option<Duration> {
        (self.guesses.at(now) >= MAX_GUESSES).then(|| self.guesses.resets_at.since(now))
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
        now.since(self.at) < ANSWER_TTL
    }
}

impl Refusal {
    fn is_paused(&self, now: Moment) -> bool {
        now.since(self.at) < self.pause
    }

    /// Only a password that may cause a lockout is paused for longer than [`ANSWER_TTL`].
    fn has_long_pause(&self) -> bool {
        self.pause > ANSWER_TTL
    }

    fn failure(&self) -> LoginFailure {
        match self.reason {
            Some(reason) => LoginFailure::Wrong(reason),
            None => LoginFailure::Ldap("LDAP has just failed to check this password".to_owned()),
        }
    }
}

impl CacheKey {
    fn is_guess(self) -> bool {
        self.has_password && self.is_from_stranger
    }
}
