//! Records the day of the last login of each account.
//!
//! A login only notes its account in memory. The first logins of a day are saved together, so no
//! session waits for the store, and a poll costs no request.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock};
use cassmail_store::sets::{
    LoginDay, last_login, logins_recorded_since, put_last_logins, put_logins_recorded_since,
};
use cassmail_store::{Store, StoreResult};
use cassmail_telemetry::{chain, event};
use parking_lot::Mutex;

/// How often logins are saved. Other nodes see a login only then, and a crash loses the unsaved.
const SAVE_INTERVAL: Duration = Duration::from_mins(10);

/// Maximum number of accounts remembered for a day, at 17 bytes each. Beyond it, some are saved
/// more than once a day.
const MAX_REMEMBERED_ACCOUNTS: usize = 3_600_000;

/// The last logins of accounts.
pub struct LastLogins {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    noted: Mutex<NotedLogins>,
}

#[derive(Default)]
struct NotedLogins {
    today: LoginDay,
    /// The accounts that have logged in here today.
    accounts: HashSet<AccountId>,
    unsaved: BTreeMap<AccountId, LoginDay>,
    /// Whether the store is known to have the day since which logins are recorded.
    has_start: bool,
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
    pub(crate) fn note(&self, account: AccountId) {
        let today = LoginDay::of(self.clock.wall());
        let mut noted = self.noted.lock();
        if noted.today != today || noted.accounts.len() >= MAX_REMEMBERED_ACCOUNTS {
            noted.today = today;
            noted.accounts.clear();
        }
        if noted.accounts.insert(account) {
            noted.unsaved.insert(account, today);
        }
    }

    /// The day of the last login of an account.
    pub(crate) async fn of(&self, account: AccountId) -> StoreResult<Option<LoginDay>> {
        let unsaved = self.noted.lock().unsaved.get(&account).copied();
        Ok(last_login(&*self.store, account).await?.max(unsaved))
    }

    /// The day since which logins are recorded. Nothing is known of earlier ones.
    pub(crate) async fn recorded_since(&self) -> StoreResult<LoginDay> {
        let since = logins_recorded_since(&*self.store).await?;
        Ok(since.unwrap_or_else(|| LoginDay::of(self.clock.wall())))
    }

    /// Forgets a removed account. No account gets its ID again, so an error does no harm.
    pub(crate) async fn forget(&self, account: AccountId) {
        self.noted.lock().unsaved.remove(&account);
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
        let unsaved = self.noted.lock().unsaved.clone();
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
        noted
            .unsaved
            .retain(|account, day| unsaved.get(account) != Some(day));
        Ok(())
    }
}
