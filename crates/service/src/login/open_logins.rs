//! Ends sessions whose login is no longer valid: after a new password, a removed app password, a
//! disabled account or domain, or `session end`.
//!
//! Nodes do not notify each other. Each one reads the accounts of its open sessions again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_mail::{AccountId, Clock, Moment};
use cassmail_store::directory::Credentials;
use cassmail_store::{Store, StoreResult};
use futures_util::task::AtomicWaker;
use futures_util::{StreamExt as _, stream};
use parking_lot::{Mutex, MutexGuard};

/// Time between two checks. Each costs one read for each account with an open session.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// A periodic check leaves younger logins to the next one: most are polls, which end before that.
const MIN_CHECKED_AGE: Duration = Duration::from_secs(1);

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
    /// Set by a check, and cleared when the session has learned of it.
    is_revoked: AtomicBool,
    session: AtomicWaker,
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

    pub(super) fn open(self: &Arc<Self>, account: AccountId, basis: LoginBasis) -> OpenLogin {
        let key = (account, self.next_number.fetch_add(1, Ordering::Relaxed));
        let state = Arc::new(LoginState {
            basis,
            opened_at: self.clock.now(),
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
        self.check_older_than(Duration::ZERO).await;
    }

    /// Revokes the logins that other nodes have made invalid; call it every [`CHECK_INTERVAL`].
    pub(crate) async fn check_periodically(&self) {
        self.check_older_than(MIN_CHECKED_AGE).await;
    }

    async fn check_older_than(&self, min_age: Duration) {
        let now = self.clock.now();
        let mut accounts: Vec<_> = self
            .lock()
            .iter()
            .filter(|(_, login)| now.since(login.opened_at) >= min_age)
            .map(|(&(account, _), _)| account)
            .collect();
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
        let Ok(valid) = self.valid_credentials(account).await else {
            return;
        };
        for login in logins {
            if !valid.as_ref().is_some_and(|valid| login.basis.is_in(valid)) {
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
        let valid = self.valid_credentials(account).await?;
        Ok(valid.is_some_and(|valid| basis.is_in(&valid)))
    }

    fn logins_of(&self, account: AccountId) -> Vec<Arc<LoginState>> {
        let all = self.lock();
        let own = all.range((account, 0)..=(account, u64::MAX));
        own.map(|(_, login)| Arc::clone(login)).collect()
    }

    /// The credentials of an account; none if it may not log in.
    async fn valid_credentials(&self, account: AccountId) -> StoreResult<Option<Credentials>> {
        let Some((profile, credentials)) = self.store.account(account).await? else {
            return Ok(None);
        };
        let may_log_in = profile.allows_logins() && self.directory.is_in_service(&profile).await?;
        Ok(may_log_in.then_some(credentials))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<LoginKey, Arc<LoginState>>> {
        self.logins.lock()
    }
}

impl OpenLogin {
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
