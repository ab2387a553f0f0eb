//! Checks passwords in LDAP or Active Directory. Accounts stay in the store, so receiving mail
//! never depends on LDAP. No hash or digest of these passwords leaves the process.

mod cache;
mod directory;
pub(crate) mod mismatches;
mod server;

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock, Domain, LruMap, Secret};
use cassmail_telemetry::Metrics;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};

use cache::{ANSWER_TTL, CacheKey, LoginCache, MAX_GUESSES, RefusalReason};
pub(crate) use directory::LdapDirectory;
pub use directory::LdapOptions;
pub use mismatches::OTHER_ENTRY;
pub use server::{
    LdapAnswer, LdapError, LdapFuture, LdapLockout, LdapQuery, LdapResult, LdapServer, LdapUser,
    LdapUserState, WRONG_PASSWORD,
};

use super::throttle::{Attempt, ThrottleKey, Throttled, ThrottledName};
use super::turns::Turns;
use super::{LoginFailure, LoginOptions};

/// Maximum time that a login waits for other logins, before its own check begins.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(15);

/// A login that LDAP has to decide.
pub(super) struct LdapLogin<'a> {
    pub(super) attempt: Attempt,
    /// It has the account's own address, which may differ from what the client has typed, and no
    /// password for an app password, which is never sent.
    pub(super) query: LdapQuery<'a>,
    pub(super) session_epoch: u64,
}

/// The directories of this node, with their cached answers.
pub(crate) struct Ldap {
    pub(crate) directories: Vec<Arc<LdapDirectory>>,
    /// The random key for the digests in the caches.
    digest_key: [u8; 32],
    accounts: Mutex<LruMap<ThrottledName, LoginCache>>,
    /// Separate from the accounts, so that made-up names do not displace them.
    unknown_names: Mutex<LruMap<ThrottledName, LoginCache>>,
    /// One check at a time for each account: equal logins share an answer, and concurrent guesses
    /// cannot exceed the limit.
    turns: Turns<ThrottledName>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
}

impl Ldap {
    pub(crate) fn new(
        options: &LoginOptions,
        clock: Arc<dyn Clock>,
        metrics: &Arc<Metrics>,
    ) -> Result<Self, getrandom::Error> {
        let mut digest_key = [0; 32];
        if !options.ldap.is_empty() {
            getrandom::fill(&mut digest_key)?;
        }

        // An `LruMap` is only guaranteed to keep half of its capacity.
        let new_caches = || Mutex::new(LruMap::with_capacity(2 * options.throttle.capacity));
        Ok(Self {
            directories: options
                .ldap
                .iter()
                .map(|directory| Arc::new(LdapDirectory::new(directory, metrics)))
                .collect(),
            digest_key,
            accounts: new_caches(),
            unknown_names: new_caches(),
            turns: Turns::new(1),
            clock,
            metrics: metrics.clone(),
        })
    }

    /// The directory with the passwords of a domain.
    pub(crate) fn directory(&self, domain: &Domain) -> Option<&LdapDirectory> {
        self.directories
            .iter()
            .find(|directory| directory.has(domain))
            .map(Arc::as_ref)
    }

    /// Succeeds if the directory accepts this login, or has accepted it in the last five minutes.
    /// Returns the ID of the entry if the directory has just named one.
    pub(super) async fn check(
        &self,
        login: &LdapLogin<'_>,
    ) -> Result<Option<String>, LoginFailure> {
        let directory = self.directory_for(login)?;
        let name = login.attempt.name;
        // The rules of the directory may become known while this login waits.
        let key = || self.cache_key(login, directory);

        let lookup = || self.with_cache(name, |cache| cache.lookup(key(), self.clock.now()));
        if let Some(result) = lookup() {
            return result.map(|()| None);
        }

        let wait_for_turn = async {
            (
                self.turns.wait(&name).await,
                directory.permits.acquire().await,
            )
        };
        let _turn = tokio::select! {
            biased;
            turn = wait_for_turn => turn,
            () = self.clock.sleep(QUEUE_TIMEOUT) => {
                return Err(LoginFailure::Ldap("too many logins wait for LDAP".to_owned()));
            }
        };
        // An earlier login in the queue may have filled the cache.
        if let Some(result) = lookup() {
            return result.map(|()| None);
        }

        self.ask(directory, login, key()).await
    }

    /// Asks the directory, and caches its answer.
    async fn ask(
        &self,
        directory: &LdapDirectory,
        login: &LdapLogin<'_>,
        key: CacheKey,
    ) -> Result<Option<String>, LoginFailure> {
        let LdapLogin { attempt, query, .. } = *login;
        let asked_at = self.clock.now();
        let previous_guesses =
            self.with_cache(attempt.name, |cache| cache.count_guess(key, asked_at));
        let answer = directory.check(query).await;

        let now = self.clock.now();
        let rules = directory.rules();
        self.with_cache(attempt.name, |cache| match answer {
            Ok(LdapAnswer::OtherEntry) => {
                cache.restore_guesses(previous_guesses);
                cache.refuse(key, RefusalReason::OtherEntry, rules, now);
                directory.mismatches.report(query.address, now);
                Err(LoginFailure::Ldap(OTHER_ENTRY.to_owned()))
            }
            Ok(LdapAnswer::Found(user)) => {
                cache.restore_guesses(previous_guesses);
                cache.accept(key, asked_at.after(self.clock.period(ANSWER_TTL)));
                directory.mismatches.forget(query.address);
                Ok(user.id)
            }
            Ok(LdapAnswer::Refused(reason) | LdapAnswer::Inactive(_, reason)) => {
                cache.refuse(key, RefusalReason::Refused(reason), rules, now);
                Err(LoginFailure::Wrong(reason))
            }
            Err(LdapError::Unanswered(error)) => {
                cache.refuse(key, RefusalReason::Unanswered, rules, now);
                Err(LoginFailure::Ldap(error))
            }
            Err(LdapError::Server(error) | LdapError::Entry(error)) => {
                cache.restore_guesses(previous_guesses);
                Err(LoginFailure::Ldap(error))
            }
        })
    }

    /// Imitates [`Self::check`] for a name that cannot log in, without asking LDAP. Fails
    /// temporarily whenever a user's wrong password would, so that replies do not reveal who has an
    /// account.
    pub(super) fn imitate(&self, login: &LdapLogin<'_>) -> Result<(), LoginFailure> {
        let directory = self.directory_for(login)?;
        let key = self.cache_key(login, directory);

        let mut names = self.unknown_names.lock();
        let now = self.clock.now();
        let cache = names.entry(&login.attempt.name);
        match cache.lookup(key, now) {
            Some(Err(failure @ LoginFailure::TooMany(_))) => Err(failure),
            Some(_) => Ok(()),
            None if directory.is_down() => {
                Err(LoginFailure::Ldap("no LDAP server works".to_owned()))
            }
            None => {
                cache.count_guess(key, now);
                cache.refuse(
                    key,
                    RefusalReason::Refused(WRONG_PASSWORD),
                    directory.rules(),
                    now,
                );
                Ok(())
            }
        }
    }

    /// Whether the right password of a name would be accepted although LDAP is down.
    pub(super) fn knows_password(&self, name: ThrottledName) -> bool {
        self.accounts
            .lock()
            .peek(&name)
            .is_some_and(|cache| cache.knows_password(self.clock.now()))
    }

    /// The accounts that have reached the limit for guesses of strangers, or have a paused login.
    pub(super) fn throttled(&self) -> Vec<Throttled> {
        let now = self.clock.now();
        let mut throttled = Vec::new();
        for (name, cache) in self.accounts.lock().iter() {
            let (used, blocked_for) = cache.guesses(now);
            if let ThrottledName::Account(id) = name
                && (used >= MAX_GUESSES || cache.paused_for(now).is_some())
            {
                throttled.push(Throttled {
                    key: ThrottleKey::Account(*id),
                    used,
                    limit: MAX_GUESSES,
                    blocked_for,
                });
            }
        }
        throttled
    }

    /// For how long a refused login of an account is still not sent again.
    pub(super) fn paused_for(&self, account: AccountId) -> Option<Duration> {
        self.accounts
            .lock()
            .peek(&ThrottledName::Account(account))?
            .paused_for(self.clock.now())
    }

    /// Forgets the refusals of an account; returns whether it had any.
    pub(super) fn unblock(&self, account: AccountId) -> bool {
        self.accounts
            .lock()
            .peek_mut(&ThrottledName::Account(account))
            .is_some_and(LoginCache::unblock)
    }

    /// The directory for a login. If none is configured, the status reports that, too.
    fn directory_for(&self, login: &LdapLogin<'_>) -> Result<&LdapDirectory, LoginFailure> {
        let domain = login.query.address.domain();
        self.directory(domain).ok_or_else(|| {
            let reason = format!("the password is in LDAP, but no [[login.ldap]] has {domain}");
            let advice = format!("{reason}; add that or set local passwords, then restart");
            let part = format!("The login of some accounts of {domain}");
            self.metrics.failing_parts.set(&part, Some(advice));
            LoginFailure::Ldap(reason)
        })
    }

    fn cache_key(&self, login: &LdapLogin<'_>, directory: &LdapDirectory) -> CacheKey {
        let account = format!(
            "{} {:?} {}\n",
            login.session_epoch, login.query.entry, login.query.address
        );
        let digest = Sha256::new_with_prefix(self.digest_key)
            .chain_update(account)
            .chain_update(login.query.password.map_or("", Secret::expose));
        CacheKey {
            digest: digest.finalize().into(),
            has_password: login.query.password.is_some(),
            is_from_stranger: login.attempt.is_from_stranger()
                && directory.rules().limits_strangers,
        }
    }

    fn with_cache<T>(&self, name: ThrottledName, step: impl FnOnce(&mut LoginCache) -> T) -> T {
        step(self.accounts.lock().entry(&name))
    }
}
