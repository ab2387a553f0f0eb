//! Ends sessions whose login is no longer valid: after a new password, a removed app password, a
//! disabled account or domain, or `session end`.
//!
//! Each node reads the accounts of its open sessions again and again. That would be too much for
//! phones that wait in IDLE all day. So if the store has hints of changed accounts, an IMAP login
//! is checked after a hint, before a command, and every few minutes in case a hint is lost.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_mail::{AccountId, Clock, Domain, Moment};
use cassmail_store::directory::{Credentials, LoginService, Profile};
use cassmail_store::folders::{AccountHints, MailFolders};
use cassmail_store::{Store, StoreResult};
use futures_util::task::AtomicWaker;
use futures_util::{StreamExt as _, stream};
use parking_lot::{Mutex, MutexGuard};

use super::LoggedIn;

/// Time between two checks. Each costs one read for each account with an open session.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// A periodic check leaves younger logins to the next one: most are polls, which end before that.
const MIN_CHECKED_AGE: Duration = Duration::from_secs(1);

/// Maximum time between two checks of a login that relies on hints. Each has a time of its own,
/// from half of this on.
const MAX_UNCHECKED_TIME: Duration = Duration::from_mins(10);

/// Maximum number of accounts that a check reads at once.
const MAX_CONCURRENT_READS: usize = 16;

/// The credentials on which a login rests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LoginBasis {
    pub(super) session_epoch: u64,
    /// Identifies the app password that was used: a later one may have the same name.
    app_password_created_at: Option<u64>,
}

impl LoginBasis {
    pub(super) fn new(credentials: &Credentials, app_password: Option<&str>) -> Self {
        let mut apps = credentials.app_passwords.iter();
        let used = apps.find(|app| Some(app.name.as_str()) == app_password);
        Self {
            session_epoch: credentials.session_epoch,
            app_password_created_at: used.map(|app| app.created_at),
        }
    }

    fn is_in(self, credentials: &Credentials) -> bool {
        let mut apps = credentials.app_passwords.iter();
        self.session_epoch == credentials.session_epoch
            && self
                .app_password_created_at
                .is_none_or(|used| apps.any(|app| app.created_at == used))
    }
}

/// The logins of all open sessions of this process.
pub(crate) struct OpenLogins {
    store: Arc<dyn Store>,
    directory: Directory,
    clock: Arc<dyn Clock>,
    logins: Mutex<BTreeMap<LoginKey, Arc<LoginState>>>,
    next_number: AtomicU64,
}

/// The account, and a number that tells its sessions apart.
type LoginKey = (AccountId, u64);

struct LoginState {
    basis: LoginBasis,
    opened_at: Moment,
    service: LoginService,
    last_check: Mutex<LastCheck>,
    /// Set by a check, and cleared when the session has learned of it.
    is_revoked: AtomicBool,
    session: AtomicWaker,
}

struct LastCheck {
    /// When the last check began, or the login.
    at: Moment,
    /// The domain of the account, if that check has succeeded and no hint has come since.
    confirmed_in: Option<Domain>,
}

/// The login of one session, which is checked until this is dropped.
pub(super) struct OpenLogin {
    all: Arc<OpenLogins>,
    key: LoginKey,
    state: Arc<LoginState>,
}

impl OpenLogins {
    pub(crate) fn new(store: Arc<dyn Store>, directory: Directory, clock: Arc<dyn Clock>) -> Self {
        Self {
            store,
            directory,
            clock,
            logins: Mutex::default(),
            next_number: AtomicU64::new(0),
        }
    }

    pub(super) fn open(self: &Arc<Self>, user: &LoggedIn, service: LoginService) -> OpenLogin {
        let key = (user.id, self.next_number.fetch_add(1, Ordering::Relaxed));
        let now = self.clock.now();
        let state = Arc::new(LoginState {
            basis: user.basis,
            opened_at: now,
            service,
            last_check: Mutex::new(LastCheck {
                at: now,
                confirmed_in: None,
            }),
            is_revoked: AtomicBool::new(false),
            session: AtomicWaker::new(),
        });
        self.lock().insert(key, Arc::clone(&state));
        OpenLogin {
            all: Arc::clone(self),
            key,
            state,
        }
    }

    /// Revokes all logins that are no longer valid.
    pub(crate) async fn check_all(&self) {
        let accounts = self.lock().keys().map(|&(account, _)| account).collect();
        self.check_each(accounts).await;
    }

    /// Revokes the logins that other nodes have made invalid; call it every [`CHECK_INTERVAL`].
    pub(crate) async fn check_periodically(&self) {
        let logins = Vec::from_iter(self.lock().clone());
        let has_imap = logins
            .iter()
            .any(|(_, login)| login.service == LoginService::Imap);
        let folders = has_imap.then(|| self.store.folders());
        let hints = folders.and_then(MailFolders::take_account_hints);

        let mut accounts = Vec::new();
        for (key, login) in logins {
            if self.is_due(key, &login, hints.as_deref()).await {
                accounts.push(key.0);
            }
        }
        self.check_each(accounts).await;
    }

    async fn is_due(
        &self,
        (account, number): LoginKey,
        login: &LoginState,
        hints: Option<&dyn AccountHints>,
    ) -> bool {
        let now = self.clock.now();
        let (checked_at, domain) = {
            let last_check = &mut *login.last_check.lock();
            let relies_on_hints = login.service == LoginService::Imap;
            if !relies_on_hints || hints.is_none_or(|hints| hints.may_have_changed(account)) {
                last_check.confirmed_in = None;
            }
            (last_check.at, last_check.confirmed_in.clone())
        };

        let Some(domain) = domain else {
            return now.since(login.opened_at) >= MIN_CHECKED_AGE;
        };
        let lead = Duration::from_secs(number % (MAX_UNCHECKED_TIME / 2).as_secs());
        // A node knows all domains, so this takes no read.
        now.since(checked_at) + lead >= MAX_UNCHECKED_TIME
            || self.directory.is_disabled(&domain).await.unwrap_or(true)
    }

    /// `accounts` must be sorted.
    async fn check_each(&self, mut accounts: Vec<AccountId>) {
        accounts.dedup();
        let checks = stream::iter(accounts);
        checks
            .for_each_concurrent(MAX_CONCURRENT_READS, |account| self.check(account))
            .await;
    }

    /// Revokes the logins of an account that are no longer valid. If the store fails, they stay
    /// until the next check.
    pub(crate) async fn check(&self, account: AccountId) {
        // Before the read: a later login may rest on newer credentials.
        let logins = self.logins_of(account);
        if logins.is_empty() {
            return;
        }
        let at = self.clock.now();
        let read = self.valid_account(account).await;

        let valid = read.as_ref().ok().and_then(Option::as_ref);
        for login in logins {
            let valid = valid.filter(|(_, credentials)| login.basis.is_in(credentials));
            let confirmed_in = valid.map(|(profile, _)| profile.address.domain().clone());
            *login.last_check.lock() = LastCheck { at, confirmed_in };
            if read.is_ok() && valid.is_none() {
                login.is_revoked.store(true, Ordering::Release);
                login.session.wake();
            }
        }
    }

    /// Whether a login that has no session yet is still valid.
    pub(super) async fn is_valid(
        &self,
        account: AccountId,
        basis: LoginBasis,
    ) -> StoreResult<bool> {
        let valid = self.valid_account(account).await?;
        Ok(valid.is_some_and(|(_, credentials)| basis.is_in(&credentials)))
    }

    fn logins_of(&self, account: AccountId) -> Vec<Arc<LoginState>> {
        let all = self.lock();
        let own = all.range((account, 0)..=(account, u64::MAX));
        own.map(|(_, login)| Arc::clone(login)).collect()
    }

    /// Reads an account; none if it may not log in.
    async fn valid_account(
        &self,
        account: AccountId,
    ) -> StoreResult<Option<(Profile, Credentials)>> {
        let Some((profile, credentials)) = self.store.account(account).await? else {
            return Ok(None);
        };
        let may_log_in = profile.allows_logins() && self.directory.is_in_service(&profile).await?;
        Ok(may_log_in.then_some((profile, credentials)))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<LoginKey, Arc<LoginState>>> {
        self.logins.lock()
    }
}

impl OpenLogin {
    /// Checks the login if the last check is older than [`CHECK_INTERVAL`], and returns false if
    /// that has revoked it.
    pub(super) async fn is_still_valid(&self) -> bool {
        let checked_at = self.state.last_check.lock().at;
        if self.all.clock.now().since(checked_at) <= CHECK_INTERVAL {
            return true;
        }

        let (account, _) = self.key;
        Box::pin(self.all.check(account)).await;
        !self.state.is_revoked.load(Ordering::Acquire)
    }

    /// Ready once after each check that has found the login revoked.
    pub(super) fn poll_revoked(&self, cx: &Context<'_>) -> Poll<()> {
        self.state.session.register(cx.waker());
        if self.state.is_revoked.swap(false, Ordering::Acquire) {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

impl Drop for OpenLogin {
    fn drop(&mut self) {
        self.all.lock().remove(&self.key);
    }
}
