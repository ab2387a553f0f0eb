//! The login throttle: delays and then blocks logins after wrong passwords, by source network and
//! by account, without locking out the owner.
//!
//! Every attempt is counted before its password is checked, so that parallel attempts cannot bypass
//! the limits. If the password was correct, the count is taken back. Three rules protect the owner:
//!
//! * The same wrong password for an account counts once: a phone with an old password is no attack.
//! * A known source, which has logged in to the account before, has a limit of its own for this
//!   account. Other clients cannot use it up.
//! * Unknown names are treated like accounts, so that limits do not reveal which accounts exist.
//!
//! The answer to a wrong password is delayed, the longer the closer the client is to its limit. At
//! the limit, attempts are refused without a check until a part of the limit has recovered. This
//! refusal is a temporary one, so that the client does not discard its password.
//!
//! All tables are bounded and exist only in this process. The caller passes the time.

use std::net::IpAddr;
use std::time::Duration;

use cassmail_mail::{AccountId, LruMap, Moment, Secret};
use cassmail_telemetry::Limit;
use cassmail_wire::{Rate, Source, TokenBucket};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

/// Limits and delays of the login throttle.
#[derive(Debug, Clone, Copy)]
pub struct ThrottleOptions {
    /// Wrong passwords per source. A known source has as many again for each account that knows it.
    pub per_source: Rate,
    /// Wrong passwords per account, from all unknown sources together.
    pub per_account: Rate,
    /// Delay of the answer to the first wrong password.
    pub first_delay: Duration,
    /// Delay of the answer to the last wrong password before the limit.
    pub max_delay: Duration,
    /// At most this many delayed answers per source at once.
    pub delayed_answers: u32,
    /// How long known sources and wrong passwords are remembered.
    pub ttl: Duration,
    /// At most this many sources, accounts, unknown names and known sources are remembered, each.
    pub capacity: usize,
}

impl Default for ThrottleOptions {
    fn default() -> Self {
        Self {
            per_source: Rate::per_hour(100),
            per_account: Rate::per_hour(100),
            first_delay: Duration::from_secs(1),
            max_delay: Duration::from_secs(10),
            delayed_answers: 20,
            ttl: Duration::from_hours(30 * 24),
            capacity: 100_000,
        }
    }
}

/// The account or unknown name that an attempt is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ThrottledName {
    Account(AccountId),
    /// A name without an account, as a keyed digest.
    Unknown(Fingerprint),
}

/// A digest with a key of this process, so that its input cannot be guessed.
type Fingerprint = [u8; 16];

/// How an attempt ended.
#[derive(Debug, Clone, Copy)]
pub(crate) enum AttemptOutcome<'a> {
    /// The credentials are correct.
    Correct,
    /// They are wrong; with the password, if the mechanism reveals it.
    Wrong(Option<&'a Secret>),
    /// The account has nothing to compare the credentials with. The attempt is no guess, but is
    /// delayed like one.
    Unverifiable,
    /// Unknown, because the server failed to check them.
    Unknown,
}

/// An attempt that is allowed and already counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "tell how it ended"]
pub(crate) struct Attempt {
    source: Source,
    pub(super) name: ThrottledName,
    relation: Relation,
}

impl Attempt {
    /// Whether it is from an unknown source in the internet. Known sources are forgotten at a
    /// restart, after which the owner's office must not become a stranger.
    pub(super) fn is_from_stranger(self) -> bool {
        // The network of `::1` is `::`.
        let network = self.source.network;
        self.relation == Relation::UnknownSource
            && !cassmail_dns::is_private(network)
            && !network.is_unspecified()
    }
}

/// Whether an account knows a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Relation {
    UnknownSource,
    /// A known source: it has logged in to the account before.
    KnownSource,
    /// No limit applies to it.
    Exempt,
}

/// A source or account with wrong passwords.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Throttled {
    pub(crate) key: ThrottleKey,
    /// Wrong passwords that count now.
    pub(crate) used: u32,
    /// The limit.
    pub(crate) limit: u32,
    /// The time until a login is checked again.
    pub(crate) blocked_for: Duration,
}

/// What the wrong passwords are counted for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ThrottleKey {
    Source(IpAddr),
    Account(AccountId),
    /// A known source of this account, which has its own limit for it.
    KnownSource(IpAddr, AccountId),
}

/// Counts wrong passwords and refuses logins at the limits.
#[derive(Debug)]
pub(crate) struct LoginThrottle {
    options: ThrottleOptions,
    key: [u8; 32],
    tables: Mutex<ThrottleTables>,
}

#[derive(Debug)]
struct ThrottleTables {
    sources: LruMap<Source, SourceCount>,
    accounts: LruMap<AccountId, NameCount>,
    /// Separate from the accounts, so that made-up names do not displace accounts.
    unknown_names: LruMap<Fingerprint, NameCount>,
    known_sources: LruMap<(Source, AccountId), KnownSource>,
}

#[derive(Debug, Default)]
struct SourceCount {
    used: TokenBucket,
    delayed_answers: u32,
}

/// The attempts for one name.
#[derive(Debug, Default)]
struct NameCount {
    used: TokenBucket,
    /// Wrong passwords and when they came last; the latest at the end.
    wrong: Vec<(Fingerprint, Moment)>,
}

#[derive(Debug, Default)]
struct KnownSource {
    used: TokenBucket,
    logged_in: Moment,
}

/// Wrong passwords that are remembered for each name, so that an owner's devices count once.
const MAX_KNOWN_WRONG_PASSWORDS: usize = 16;

impl LoginThrottle {
    /// Creates an empty login throttle.
    ///
    /// # Errors
    /// The operating system gave no randomness for the key of the fingerprints.
    pub(crate) fn new(options: ThrottleOptions) -> Result<Self, getrandom::Error> {
        let mut key = [0; 32];
        getrandom::fill(&mut key)?;
        let capacity = options.capacity;
        Ok(Self {
            options,
            key,
            tables: Mutex::new(ThrottleTables {
                sources: LruMap::with_capacity(capacity),
                accounts: LruMap::with_capacity(capacity),
                unknown_names: LruMap::with_capacity(capacity),
                known_sources: LruMap::with_capacity(capacity),
            }),
        })
    }

    /// The key of a name without an account.
    pub(crate) fn unknown_name(&self, name: &str) -> ThrottledName {
        ThrottledName::Unknown(self.fingerprint(&[name.to_lowercase().as_bytes()]))
    }

    /// Counts an attempt, or says which limit forbids it.
    pub(crate) fn admit(
        &self,
        source: Source,
        name: ThrottledName,
        now: Moment,
    ) -> Result<Attempt, Limit> {
        let ThrottleOptions {
            per_source,
            per_account,
            delayed_answers,
            ..
        } = &self.options;
        self.with(|tables| {
            let relation = self.relation(tables, source, name, now);
            let attempt = Attempt {
                source,
                name,
                relation,
            };

            match relation {
                Relation::Exempt => return Ok(attempt),
                Relation::KnownSource => {
                    let used = tables
                        .known_source(&attempt)
                        .map(|known_source| &mut known_source.used);
                    if !used.is_some_and(|used| used.spend(per_source, now)) {
                        return Err(Limit::GuessesPerSource);
                    }
                }
                Relation::UnknownSource => {
                    let source_count = tables.sources.entry(&source);
                    let has_room = source_count.used.has_room(per_source, now);
                    if !has_room || source_count.delayed_answers >= *delayed_answers {
                        return Err(Limit::GuessesPerSource);
                    }
                    if !tables.name_count(name).used.spend(per_account, now) {
                        return Err(Limit::GuessesPerAccount);
                    }
                    tables.sources.entry(&source).used.spend(per_source, now);
                }
            }
            Ok(attempt)
        })
    }

    /// Records how an attempt ended. Returns the delay of its answer, which is zero unless the
    /// client is told that the password was wrong.
    pub(crate) fn finish(
        &self,
        attempt: Attempt,
        outcome: AttemptOutcome<'_>,
        now: Moment,
    ) -> Duration {
        match outcome {
            AttemptOutcome::Unknown => self.with(|tables| self.give_back(tables, &attempt)),
            AttemptOutcome::Correct => self.with(|tables| {
                self.give_back(tables, &attempt);
                remember_source(tables, &attempt, now);
            }),
            AttemptOutcome::Unverifiable => {
                return self.with(|tables| {
                    let delay = self.delay(tables, &attempt, now);
                    self.give_back(tables, &attempt);
                    delay
                });
            }
            AttemptOutcome::Wrong(password) => {
                let fingerprint = password.map(|password| self.fingerprint_for(&attempt, password));
                return self.with(|tables| {
                    if fingerprint.is_some_and(|fingerprint| {
                        self.is_known_wrong(tables, &attempt, fingerprint, now)
                    }) {
                        self.give_back(tables, &attempt);
                    }
                    self.delay(tables, &attempt, now)
                });
            }
        }
        Duration::ZERO
    }

    /// Counts a delayed answer until the guard is dropped.
    pub(crate) fn delay_answer(&self, source: Source) -> DelayedAnswer<'_> {
        self.with(|tables| {
            let source_count = tables.sources.entry(&source);
            source_count.delayed_answers = source_count.delayed_answers.saturating_add(1);
        });
        DelayedAnswer {
            throttle: self,
            source,
        }
    }

    /// All sources and accounts with wrong passwords, in no order.
    pub(crate) fn throttled(&self, now: Moment) -> Vec<Throttled> {
        let ThrottleOptions {
            per_source,
            per_account,
            ..
        } = &self.options;
        self.with(|tables| {
            let sources = tables
                .sources
                .iter()
                .map(|(source, source_count)| Throttled {
                    key: ThrottleKey::Source(source.network),
                    used: source_count.used.count(per_source, now),
                    blocked_for: source_count.used.time_until_room(per_source, now),
                    limit: per_source.limit,
                });
            let accounts = tables
                .accounts
                .iter()
                .map(|(account, name_count)| Throttled {
                    key: ThrottleKey::Account(*account),
                    used: name_count.used.count(per_account, now),
                    blocked_for: name_count.used.time_until_room(per_account, now),
                    limit: per_account.limit,
                });
            let known_sources =
                tables
                    .known_sources
                    .iter()
                    .map(|((source, account), known_source)| Throttled {
                        key: ThrottleKey::KnownSource(source.network, *account),
                        used: known_source.used.count(per_source, now),
                        blocked_for: known_source.used.time_until_room(per_source, now),
                        limit: per_source.limit,
                    });

            let all = sources.chain(accounts).chain(known_sources);
            all.filter(|throttled| throttled.used > 0).collect()
        })
    }

    /// Resets the count of a source or account; returns whether there was one.
    pub(crate) fn unblock(&self, key: ThrottleKey, now: Moment) -> bool {
        self.with(|tables| {
            let mut was_blocked = false;
            let mut reset = |used: &mut TokenBucket| {
                was_blocked |= !used.is_nothing(now);
                *used = TokenBucket::default();
            };

            match key {
                ThrottleKey::Source(network) => {
                    let of_source = |source: &Source| source.network == network;
                    let sources = tables.sources.iter_mut();
                    let sources = sources.filter(|(source, _)| of_source(source));
                    sources.for_each(|(_, source_count)| reset(&mut source_count.used));
                    let known_sources = tables.known_sources.iter_mut();
                    let known_sources = known_sources.filter(|((source, _), _)| of_source(source));
                    known_sources.for_each(|(_, known_source)| reset(&mut known_source.used));
                }
                ThrottleKey::Account(account) | ThrottleKey::KnownSource(_, account) => {
                    if let Some(name_count) = tables.accounts.peek_mut(&account) {
                        reset(&mut name_count.used);
                    }
                    let known_sources = tables.known_sources.iter_mut();
                    let known_sources = known_sources.filter(|((_, of), _)| *of == account);
                    known_sources.for_each(|(_, known_source)| reset(&mut known_source.used));
                }
            }
            was_blocked
        })
    }

    fn relation(
        &self,
        tables: &ThrottleTables,
        source: Source,
        name: ThrottledName,
        now: Moment,
    ) -> Relation {
        if source.is_exempt() {
            return Relation::Exempt;
        }
        let known_source = match name {
            ThrottledName::Account(account) => tables.known_sources.peek(&(source, account)),
            ThrottledName::Unknown(_) => None,
        };
        let is_fresh =
            |known_source: &KnownSource| now.since(known_source.logged_in) < self.options.ttl;
        if known_source.is_some_and(is_fresh) {
            Relation::KnownSource
        } else {
            Relation::UnknownSource
        }
    }

    fn give_back(&self, tables: &mut ThrottleTables, attempt: &Attempt) {
        match attempt.relation {
            Relation::Exempt => {}
            Relation::KnownSource => {
                if let Some(known_source) = tables.known_source(attempt) {
                    known_source.used.give_back(&self.options.per_source);
                }
            }
            Relation::UnknownSource => {
                let source = tables.sources.entry(&attempt.source);
                source.used.give_back(&self.options.per_source);
                let name_count = tables.name_count(attempt.name);
                name_count.used.give_back(&self.options.per_account);
            }
        }
    }

    fn is_known_wrong(
        &self,
        tables: &mut ThrottleTables,
        attempt: &Attempt,
        fingerprint: Fingerprint,
        now: Moment,
    ) -> bool {
        let wrong = &mut tables.name_count(attempt.name).wrong;
        wrong.retain(|(_, then)| now.since(*then) < self.options.ttl);
        let known = wrong.iter().position(|(known, _)| *known == fingerprint);
        if let Some(place) = known {
            wrong.remove(place);
        } else if wrong.len() >= MAX_KNOWN_WRONG_PASSWORDS {
            wrong.remove(0);
        }
        wrong.push((fingerprint, now));
        known.is_some()
    }

    /// The delay of the answer. It grows with the used share of the limit that is closest.
    fn delay(&self, tables: &mut ThrottleTables, attempt: &Attempt, now: Moment) -> Duration {
        let ThrottleOptions {
            per_source,
            per_account,
            first_delay,
            max_delay,
            ..
        } = &self.options;
        let share = match attempt.relation {
            Relation::Exempt => 0.0,
            Relation::KnownSource => tables.known_source(attempt).map_or(0.0, |known_source| {
                share(&known_source.used, per_source, now)
            }),
            Relation::UnknownSource => {
                let of_source = share(&tables.sources.entry(&attempt.source).used, per_source, now);
                of_source.max(share(
                    &tables.name_count(attempt.name).used,
                    per_account,
                    now,
                ))
            }
        };

        let growth = max_delay.saturating_sub(*first_delay);
        first_delay.saturating_add(growth.mul_f64(share))
    }

    /// The digest includes the account, so it does not show whether two users have the same
    /// password.
    fn fingerprint_for(&self, attempt: &Attempt, password: &Secret) -> Fingerprint {
        let password = password.expose().as_bytes();
        match attempt.name {
            ThrottledName::Account(account) => {
                self.fingerprint(&[b"account", &account.to_key(), password])
            }
            ThrottledName::Unknown(name) => self.fingerprint(&[b"unknown", &name, password]),
        }
    }

    fn fingerprint(&self, parts: &[&[u8]]) -> Fingerprint {
        let mut hash = Sha256::new();
        hash.update(self.key);
        for part in parts {
            hash.update(part.len().to_le_bytes());
            hash.update(part);
        }
        let digest: [u8; 32] = hash.finalize().into();
        let mut kept = Fingerprint::default();
        kept.copy_from_slice(&digest[..16]);
        kept
    }

    /// The tables are consistent after each step, so they can be used after a panic elsewhere.
    fn with<T>(&self, step: impl FnOnce(&mut ThrottleTables) -> T) -> T {
        step(&mut self.tables.lock())
    }
}

impl ThrottleTables {
    fn name_count(&mut self, name: ThrottledName) -> &mut NameCount {
        match name {
            ThrottledName::Account(account) => self.accounts.entry(&account),
            ThrottledName::Unknown(name) => self.unknown_names.entry(&name),
        }
    }

    fn known_source(&mut self, attempt: &Attempt) -> Option<&mut KnownSource> {
        match attempt.name {
            ThrottledName::Account(account) => {
                self.known_sources.peek_mut(&(attempt.source, account))
            }
            ThrottledName::Unknown(_) => None,
        }
    }
}

/// Makes the source a known one of the account. Its count is not reset: otherwise a device that
/// logs in every minute would make room for an attacker in the same network.
fn remember_source(tables: &mut ThrottleTables, attempt: &Attempt, now: Moment) {
    if let ThrottledName::Account(account) = attempt.name
        && !attempt.source.is_exempt()
    {
        tables
            .known_sources
            .entry(&(attempt.source, account))
            .logged_in = now;
    }
}

fn share(used: &TokenBucket, rate: &Rate, now: Moment) -> f64 {
    // The count includes the current attempt, which must not add to its own delay.
    let before = used.count(rate, now).saturating_sub(1);
    f64::from(before) / f64::from(rate.limit.saturating_sub(1).max(1))
}

/// Counts a delayed answer until it is dropped.
#[derive(Debug)]
pub(crate) struct DelayedAnswer<'a> {
    throttle: &'a LoginThrottle,
    source: Source,
}

impl Drop for DelayedAnswer<'_> {
    fn drop(&mut self) {
        self.throttle.with(|tables| {
            if let Some(source_count) = tables.sources.peek_mut(&self.source) {
                source_count.delayed_answers = source_count.delayed_answers.saturating_sub(1);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Moment = Moment(Duration::from_secs(1000));
    const HOUR: Duration = Duration::from_hours(1);

    /// Allows three wrong passwords per source, and five per account.
    fn throttle() -> LoginThrottle {
        LoginThrottle::new(ThrottleOptions {
            per_source: Rate::per_hour(3),
            per_account: Rate::per_hour(5),
            delayed_answers: 2,
            ..ThrottleOptions::default()
        })
        .unwrap()
    }

    fn source(last: u8) -> Source {
        Source::of([192, 0, 2, last].into())
    }

    fn bob() -> ThrottledName {
        ThrottledName::Account(AccountId::from_key([1; 16]))
    }

    fn carol() -> ThrottledName {
        ThrottledName::Account(AccountId::from_key([2; 16]))
    }

    /// Tries a wrong password; returns the delay, or the limit.
    fn wrong(
        throttle: &LoginThrottle,
        from: u8,
        name: ThrottledName,
        password: &str,
        now: Moment,
    ) -> Result<Duration, Limit> {
        let attempt = throttle.admit(source(from), name, now)?;
        let password = Secret::new(password.to_owned());
        Ok(throttle.finish(attempt, AttemptOutcome::Wrong(Some(&password)), now))
    }

    fn log_in(
        throttle: &LoginThrottle,
        from: u8,
        name: ThrottledName,
        now: Moment,
    ) -> Result<(), Limit> {
        let attempt = throttle.admit(source(from), name, now)?;
        throttle.finish(attempt, AttemptOutcome::Correct, now);
        Ok(())
    }

    #[test]
    fn a_source_at_its_limit_is_refused_until_the_limit_recovers() {
        let throttle = throttle();
        for (name, password) in [(bob(), "a"), (carol(), "b"), (bob(), "c")] {
            assert!(wrong(&throttle, 1, name, password, START).is_ok());
        }
        let refused = wrong(&throttle, 1, carol(), "d", START);
        assert_eq!(refused, Err(Limit::GuessesPerSource));
        assert!(wrong(&throttle, 2, carol(), "d", START).is_ok());
        let later = START.after(HOUR / 3);
        assert!(wrong(&throttle, 1, carol(), "e", later).is_ok());
        let again = wrong(&throttle, 1, carol(), "f", later);
        assert_eq!(again, Err(Limit::GuessesPerSource));
    }

    #[test]
    fn wrong_passwords_of_many_sources_count_for_the_account() {
        let throttle = throttle();
        for from in 1..=5 {
            assert!(wrong(&throttle, from, bob(), &from.to_string(), START).is_ok());
        }
        let sixth = wrong(&throttle, 6, bob(), "6", START);
        assert_eq!(sixth, Err(Limit::GuessesPerAccount));
        assert!(wrong(&throttle, 6, carol(), "6", START).is_ok());
    }

    #[test]
    fn a_known_source_can_log_in_while_the_account_is_blocked() {
        let throttle = throttle();
        log_in(&throttle, 9, bob(), START).unwrap();
        for from in 1..=6 {
            let _ = wrong(&throttle, from, bob(), &from.to_string(), START);
        }
        assert_eq!(log_in(&throttle, 9, bob(), START), Ok(()));
        assert_eq!(
            log_in(&throttle, 8, bob(), START),
            Err(Limit::GuessesPerAccount)
        );
    }

    #[test]
    fn a_known_source_can_log_in_while_its_address_is_blocked() {
        let throttle = throttle();
        log_in(&throttle, 9, bob(), START).unwrap();
        for password in ["a", "b", "c", "d"] {
            let _ = wrong(&throttle, 9, carol(), password, START);
        }
        assert_eq!(
            log_in(&throttle, 9, carol(), START),
            Err(Limit::GuessesPerSource)
        );
        assert_eq!(log_in(&throttle, 9, bob(), START), Ok(()));
    }

    #[test]
    fn a_known_source_has_a_limit_of_its_own() {
        let throttle = throttle();
        log_in(&throttle, 9, bob(), START).unwrap();
        for password in ["a", "b", "c"] {
            assert!(wrong(&throttle, 9, bob(), password, START).is_ok());
        }
        let refused = wrong(&throttle, 9, bob(), "d", START);
        assert_eq!(refused, Err(Limit::GuessesPerSource));
        // Other sources are not affected.
        assert_eq!(log_in(&throttle, 8, bob(), START), Ok(()));
    }

    #[test]
    fn a_known_source_is_forgotten_after_the_configured_time() {
        let throttle = throttle();
        log_in(&throttle, 9, bob(), START).unwrap();
        let later = START.after(ThrottleOptions::default().ttl);
        for from in 1..=5 {
            let _ = wrong(&throttle, from, bob(), &from.to_string(), later);
        }
        assert_eq!(
            log_in(&throttle, 9, bob(), later),
            Err(Limit::GuessesPerAccount)
        );
    }

    #[test]
    fn the_same_wrong_password_counts_once() {
        let throttle = throttle();
        for _ in 0..100 {
            assert!(wrong(&throttle, 1, bob(), "old", START).is_ok());
        }
        // For another account it is another guess.
        assert!(wrong(&throttle, 1, carol(), "old", START).is_ok());
        assert!(wrong(&throttle, 1, carol(), "older", START).is_ok());
        let refused = wrong(&throttle, 1, carol(), "oldest", START);
        assert_eq!(refused, Err(Limit::GuessesPerSource));
    }

    #[test]
    fn without_the_password_every_failed_login_counts() {
        let throttle = throttle();
        let mut allowed = 0;
        while let Ok(attempt) = throttle.admit(source(1), bob(), START) {
            throttle.finish(attempt, AttemptOutcome::Wrong(None), START);
            allowed += 1;
        }
        assert_eq!(allowed, 3);
    }

    #[test]
    fn correct_passwords_and_server_errors_do_not_count() {
        let throttle = throttle();
        for _ in 0..10 {
            log_in(&throttle, 1, bob(), START).unwrap();
            let attempt = throttle.admit(source(2), bob(), START).unwrap();
            throttle.finish(attempt, AttemptOutcome::Unknown, START);
        }
    }

    #[test]
    fn parallel_attempts_cannot_exceed_the_limit() {
        let throttle = throttle();
        let begun: Vec<_> = (0..10)
            .map_while(|_| throttle.admit(source(1), bob(), START).ok())
            .collect();
        assert_eq!(begun.len(), 3);
    }

    #[test]
    fn the_delay_grows_with_each_wrong_password() {
        let throttle = throttle();
        let seconds: Vec<_> = ["a", "b", "c"]
            .map(|password| {
                wrong(&throttle, 1, bob(), password, START)
                    .unwrap()
                    .as_secs_f64()
            })
            .into();
        assert_eq!(seconds, [1.0, 5.5, 10.0]);
    }

    #[test]
    fn an_unknown_name_is_throttled_like_an_account() {
        let known = throttle();
        let unknown = throttle();
        let ghost = unknown.unknown_name("Ghost@here.example");
        assert_eq!(ghost, unknown.unknown_name("ghost@here.example"));
        for from in [1, 1, 1, 1, 2, 3, 4, 4, 5] {
            for password in ["a", "a", "b"] {
                let told = wrong(&known, from, bob(), password, START);
                assert_eq!(wrong(&unknown, from, ghost, password, START), told);
            }
        }
    }

    #[test]
    fn the_number_of_delayed_answers_of_a_source_is_limited() {
        let throttle = throttle();
        let delayed_answers = [
            throttle.delay_answer(source(1)),
            throttle.delay_answer(source(1)),
        ];
        let refused = throttle.admit(source(1), bob(), START);
        assert_eq!(refused, Err(Limit::GuessesPerSource));
        drop(delayed_answers);
        assert_eq!(log_in(&throttle, 1, bob(), START), Ok(()));
    }

    #[test]
    fn an_exempt_network_has_no_login_limit() {
        let throttle = throttle();
        let exempt = Source {
            standing: cassmail_wire::Standing::Exempt,
            ..source(1)
        };
        for _ in 0..100 {
            let attempt = throttle.admit(exempt, bob(), START).unwrap();
            let delay = throttle.finish(attempt, AttemptOutcome::Wrong(None), START);
            assert_eq!(delay, Duration::from_secs(1));
        }
        assert_eq!(log_in(&throttle, 2, bob(), START), Ok(()));
    }

    #[test]
    fn unknown_names_do_not_displace_accounts() {
        let throttle = LoginThrottle::new(ThrottleOptions {
            per_account: Rate::per_hour(1),
            capacity: 10,
            ..ThrottleOptions::default()
        })
        .unwrap();
        wrong(&throttle, 1, bob(), "a", START).unwrap();
        for number in 0..100 {
            let unknown_name = throttle.unknown_name(&number.to_string());
            let _ = wrong(&throttle, 2, unknown_name, "a", START);
        }
        let refused = wrong(&throttle, 3, bob(), "b", START);
        assert_eq!(refused, Err(Limit::GuessesPerAccount));
    }

    #[test]
    fn a_throttled_login_is_listed_and_can_be_unblocked() {
        let throttle = throttle();
        let wrong = |text: &str| {
            let secret = Secret::new(text.to_owned());
            let attempt = throttle.admit(source(1), bob(), START)?;
            throttle.finish(attempt, AttemptOutcome::Wrong(Some(&secret)), START);
            Ok::<_, Limit>(())
        };
        for text in ["a", "b", "c"] {
            wrong(text).unwrap();
        }
        assert!(wrong("d").is_err());

        let mut throttled = throttle.throttled(START);
        throttled.sort_by_key(|entry| entry.limit);
        let of = |key, limit| Throttled {
            key,
            used: 3,
            limit,
            blocked_for: if limit == 3 { HOUR / 3 } else { Duration::ZERO },
        };
        let here = ThrottleKey::Source([192, 0, 2, 1].into());
        let account = ThrottleKey::Account(AccountId::from_key([1; 16]));
        assert_eq!(throttled, [of(here, 3), of(account, 5)]);

        assert!(throttle.unblock(here, START));
        assert!(!throttle.unblock(here, START));
        wrong("d").unwrap();
        assert!(throttle.unblock(account, START));
        assert!(!throttle.unblock(ThrottleKey::Account(AccountId::from_key([9; 16])), START));
        assert!(throttle.throttled(START.after(HOUR * 2)).is_empty());
    }

    #[test]
    fn a_throttled_known_source_is_listed_with_its_account() {
        let throttle = throttle();
        let attempt = throttle.admit(source(1), bob(), START).unwrap();
        throttle.finish(attempt, AttemptOutcome::Correct, START);
        let secret = Secret::new("wrong".to_owned());
        let attempt = throttle.admit(source(1), bob(), START).unwrap();
        throttle.finish(attempt, AttemptOutcome::Wrong(Some(&secret)), START);
        let here = [192, 0, 2, 1].into();
        let account = AccountId::from_key([1; 16]);
        let listed = Throttled {
            key: ThrottleKey::KnownSource(here, account),
            used: 1,
            limit: 3,
            blocked_for: Duration::ZERO,
        };
        assert_eq!(throttle.throttled(START), [listed]);
        assert!(throttle.unblock(ThrottleKey::Source(here), START));
        assert_eq!(throttle.throttled(START), []);
    }
}
