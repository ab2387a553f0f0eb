//! Checks passwords in LDAP or Active Directory. Accounts stay in the store, so receiving mail
//! never depends on it. Nothing that is derived from these passwords leaves the process.

mod directory;
mod history;
mod server;

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Address, Clock, Domain, LruMap, Secret};
use cassmail_telemetry::Metrics;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};

pub(crate) use directory::LdapDirectory;
pub use directory::LdapOptions;
use history::{History, MAX_GUESSES, Question};
pub use server::{
    LdapAnswer, LdapError, LdapFuture, LdapResult, LdapServer, LdapUser, WRONG_PASSWORD,
};

use super::throttle::{Attempt, ThrottleKey, Throttled, ThrottledName};
use super::turns::Turns;
use super::{LoginFailure, LoginOptions};

/// Maximum time that a login waits for others, before its own check begins.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(15);

/// A login whose password is a matter of LDAP.
pub(super) struct LdapLogin<'a> {
    pub(super) attempt: Attempt,
    /// The account's own address, which may differ from what the client has typed.
    pub(super) address: &'a Address,
    pub(super) session_epoch: u64,
    /// None for an app password, which is never sent.
    pub(super) password: Option<&'a Secret>,
}

/// The directories of this node, with what they have answered.
pub(crate) struct Ldap {
    pub(crate) directories: Vec<Arc<LdapDirectory>>,
    key: [u8; 32],
    accounts: Mutex<LruMap<ThrottledName, History>>,
    /// Separate from the accounts, so that made-up names do not displace them.
    unknown_names: Mutex<LruMap<ThrottledName, History>>,
    /// One question at a time for each account: equal ones share an answer, and no guess overtakes
    /// the count.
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
        let mut key = [0; 32];
        if !options.ldap.is_empty() {
            getrandom::fill(&mut key)?;
        }
        // Such a map is sure to keep only half of its capacity.
        let histories = || Mutex::new(LruMap::with_capacity(2 * options.throttle.capacity));
        Ok(Self {
            directories: options
                .ldap
                .iter()
                .map(|one| Arc::new(LdapDirectory::new(one, metrics)))
                .collect(),
            key,
            accounts: histories(),
            unknown_names: histories(),
            turns: Turns::new(1),
            clock,
            metrics: metrics.clone(),
        })
    }

    /// The directory with the passwords of a domain.
    pub(crate) fn directory(&self, domain: &Domain) -> Option<&LdapDirectory> {
        self.directories
            .iter()
            .find(|one| one.has(domain))
            .map(Arc::as_ref)
    }

    /// Whether the directory allows this login, or has within the last five minutes.
    pub(super) async fn check(&self, login: &LdapLogin<'_>) -> Result<(), LoginFailure> {
        let (directory, name) = (self.directory_for(login)?, login.attempt.name);
        let question = self.question(login);
        let recall = || self.with(name, |history| history.recall(question, self.clock.now()));
        if let Some(known) = recall() {
            return known;
        }
        let queued = async {
            (
                self.turns.wait(&name).await,
                directory.permits.acquire().await,
            )
        };
        let _turn = tokio::select! {
            biased;
            turn = queued => turn,
            () = self.clock.sleep(QUEUE_TIMEOUT) => {
                return Err(LoginFailure::Ldap("too many logins wait for LDAP".to_owned()));
            }
        };
        if let Some(known) = recall() {
            return known;
        }
        let asked_at = self.clock.now();
        let before = self.with(name, |history| history.begin(question, asked_at));
        let (answer, last_success) = directory
            .check(login.address, login.password, asked_at)
            .await;
        self.with(name, |history| match answer {
            Ok(LdapAnswer::Found(_)) => {
                history.take_back(before);
                history.accept(question, asked_at);
                Ok(())
            }
            Ok(LdapAnswer::Refused(reason)) => {
                history.refuse(question, reason, asked_at);
                Err(LoginFailure::Wrong(reason))
            }
            Err(LdapError::Unanswered(error)) => {
                history.note_silence(question, last_success, asked_at);
                Err(LoginFailure::Ldap(error))
            }
            Err(LdapError::Server(error) | LdapError::Entry(error)) => {
                history.take_back(before);
                Err(LoginFailure::Ldap(error))
            }
        })
    }

    /// For a name that cannot log in: fails temporarily whenever a wrong password of a user would,
    /// so that replies do not show who has an account. LDAP is not asked.
    pub(super) fn imitate(&self, login: &LdapLogin<'_>) -> Result<(), LoginFailure> {
        let (directory, question) = (self.directory_for(login)?, self.question(login));
        let (mut names, now) = (self.unknown_names.lock(), self.clock.now());
        let history = names.entry(&login.attempt.name);
        match history.recall(question, now) {
            Some(Err(failure @ LoginFailure::TooMany(_))) => Err(failure),
            Some(_) => Ok(()),
            None if directory.is_down() => {
                Err(LoginFailure::Ldap("no LDAP server works".to_owned()))
            }
            None => {
                history.begin(question, now);
                history.refuse(question, WRONG_PASSWORD, now);
                Ok(())
            }
        }
    }

    /// Whether the right password of a name would be accepted although LDAP is down.
    pub(super) fn knows_password(&self, name: ThrottledName) -> bool {
        self.accounts
            .lock()
            .peek(&name)
            .is_some_and(|one| one.knows_password(self.clock.now()))
    }

    /// The accounts for which no passwords of strangers are passed on.
    pub(super) fn blocked(&self) -> Vec<Throttled> {
        let (mut blocked, now) = (Vec::new(), self.clock.now());
        for (name, history) in self.accounts.lock().iter() {
            if let (ThrottledName::Account(id), Some(blocked_for)) =
                (name, history.blocked_for(now))
            {
                blocked.push(Throttled {
                    key: ThrottleKey::Account(*id),
                    used: MAX_GUESSES,
                    limit: MAX_GUESSES,
                    blocked_for,
                });
            }
        }
        blocked
    }

    /// Forgets the refusals of an account; returns whether it had any.
    pub(super) fn unblock(&self, account: AccountId) -> bool {
        self.accounts
            .lock()
            .peek_mut(&ThrottledName::Account(account))
            .is_some_and(History::unblock)
    }

    fn directory_for(&self, login: &LdapLogin<'_>) -> Result<&LdapDirectory, LoginFailure> {
        let domain = login.address.domain();
        self.directory(domain).ok_or_else(|| {
            let reason = format!("the password is in LDAP, but no [[login.ldap]] has {domain}");
            let advice = format!("{reason}; add that or set local passwords, then restart");
            let part = format!("The login of some accounts of {domain}");
            self.metrics.failing_parts.set(&part, Some(advice));
            LoginFailure::Ldap(reason)
        })
    }

    fn question(&self, login: &LdapLogin<'_>) -> Question {
        let account = format!("{} {}\n", login.session_epoch, login.address);
        let digest = Sha256::new_with_prefix(self.key)
            .chain_update(account)
            .chain_update(login.password.map_or("", Secret::expose));
        Question {
            digest: digest.finalize().into(),
            has_password: login.password.is_some(),
            is_from_stranger: login.attempt.is_from_stranger(),
        }
    }

    fn with<T>(&self, name: ThrottledName, step: impl FnOnce(&mut History) -> T) -> T {
        step(self.accounts.lock().entry(&name))
    }
}
