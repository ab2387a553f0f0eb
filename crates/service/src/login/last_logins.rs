//! Records the day of the last login of each account, and whether it uses IMAP.
//!
//! A login only notes its account in memory. The first logins of a day are saved together, so no
//! session waits for the store, and a poll costs no request.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock};
use cassmail_store::directory::LoginService;
use cassmail_store::sets::{
    LoginDay, last_imap_login, last_login, logins_recorded_since, put_last_imap_logins,
    put_last_logins, put_logins_recorded_since,
};
use cassmail_store::{Store, StoreResult};
use cassmail_telemetry::{chain, event};
use parking_lot::Mutex;

/// How often logins are saved. Other nodes see a login only then, and a crash loses the unsaved.
const SAVE_INTERVAL: Duration = Duration::from_mins(10);

/// Maximum number of accounts remembered for a day, at 17 bytes each. Beyond it, some are saved
/// more than once a day.
const MAX_REMEMBERED_ACCOUNTS: usize = 3_600_000;

/// An account uses IMAP for this many days after a login by IMAP. One look at the webmail must not
/// hide a folder's mail from a POP3 user for ever.
const IMAP_USE_DAYS: u64 = 90;

/// The last logins of accounts.
pub struct LastLogins {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    noted: Mutex<NotedLogins>,
}

#[derive(Default)]
struct NotedLogins {
    by_any_service: NotedDays,
    by_imap: NotedDays,
    /// Whether the store is known to have the day since which logins are recorded.
    has_start: bool,
}

#[derive(Default)]
struct NotedDays {
    today: LoginDay,
    /// The accounts that have logged in here today.
    accounts: HashSet<AccountId>,
    unsaved: BTreeMap<AccountId, LoginDay>,
}

impl NotedDays {
    fn note(&mut self, account: AccountId, today: LoginDay) {
        if self.today != today || self.accounts.len() >= MAX_REMEMBERED_ACCOUNTS {
            self.today = today;
            self.accounts.clear();
        }
        if self.accounts.insert(account) {
            self.unsaved.insert(account, today);
        }
    }

    fn forget_saved(&mut self, saved: &BTreeMap<AccountId, LoginDay>) {
        self.unsaved
            .retain(|account, day| saved.get(account) != Some(day));
    }
}

impl LastLogins {
    pub(crate) fn new(store: Arc<dyn Store>, clock: Arc<dyn Clock>) -> Self {
        Self {
            store,
            clock,
            noted: Mutex::default(),
        }
    }

    /// Notes a successful login.
    pub(crate) fn note(&self, account: AccountId, service: Option<LoginService>) {
        let today = LoginDay::of(self.clock.wall());
        let mut noted = self.noted.lock();
        noted.by_any_service.note(account, today);
        if service == Some(LoginService::Imap) {
            noted.by_imap.note(account, today);
        }
    }

    /// The day of the last login of an account.
    pub(crate) async fn of(&self, account: AccountId) -> StoreResult<Option<LoginDay>> {
        let unsaved = self
            .noted
            .lock()
            .by_any_service
            .unsaved
            .get(&account)
            .copied();
        Ok(last_login(&*self.store, account).await?.max(unsaved))
    }

    /// Whether the owner of an account sees its folders.
    pub(crate) async fn uses_imap(&self, account: AccountId) -> StoreResult<bool> {
        if self.noted.lock().by_imap.unsaved.contains_key(&account) {
            return Ok(true);
        }
        let LoginDay(today) = LoginDay::of(self.clock.wall());
        let last = last_imap_login(&*self.store, account).await?;
        Ok(last.is_some_and(|LoginDay(day)| today.saturating_sub(day) <= IMAP_USE_DAYS))
    }

    /// The day since which logins are recorded. Nothing is known of earlier ones.
    pub(crate) async fn recorded_since(&self) -> StoreResult<LoginDay> {
        let since = logins_recorded_since(&*self.store).await?;
        Ok(since.unwrap_or_else(|| LoginDay::of(self.clock.wall())))
    }

    /// Forgets a removed account. No account gets its ID again, so an error does no harm.
    pub(crate) async fn forget(&self, account: AccountId) {
        {
            let mut noted = self.noted.lock();
            noted.by_any_service.unsaved.remove(&account);
            noted.by_imap.unsaved.remove(&account);
        }
        let _ = put_last_logins(&*self.store, vec![(account, None)]).await;
    }

    /// Saves logins periodically, until it is dropped; call [`LastLogins::save`] afterwards.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            self.clock.sleep(SAVE_INTERVAL).await;
            self.save().await;
        }
    }

    /// Saves the logins that the store does not have. After an error, the next call tries again.
    pub async fn save(&self) {
        if let Err(error) = self.try_save().await {
            tracing::warn!(event = event::STORE_OPERATION_FAILED, error = %chain(&error));
        }
    }

    async fn try_save(&self) -> StoreResult<()> {
        let by_imap = self.noted.lock().by_imap.unsaved.clone();
        put_last_imap_logins(&*self.store, by_imap.clone().into_iter().collect()).await?;
        self.noted.lock().by_imap.forget_saved(&by_imap);

        let unsaved = self.noted.lock().by_any_service.unsaved.clone();
        let Some(&first) = unsaved.values().min() else {
            return Ok(());
        };
        let has_start = self.noted.lock().has_start;
        if !has_start && logins_recorded_since(&*self.store).await?.is_none() {
            put_logins_recorded_since(&*self.store, first).await?;
        }

        let logins = unsaved.iter().map(|(account, day)| (*account, Some(*day)));
        put_last_logins(&*self.store, logins.collect()).await?;
        let mut noted = self.noted.lock();
        noted.has_start = true;
        noted.by_any_service.forget_saved(&unsaved);
        Ok(())
    }
}
