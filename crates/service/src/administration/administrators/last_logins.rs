//! Notes the day of the last login of administrators and tokens, with one write a day for each.

use cassmail_mail::{LruMap, UnixTime};
use cassmail_store::Store;
use cassmail_store::directory::LoginRecord;
use cassmail_telemetry::{chain, event};
use parking_lot::Mutex;

use super::AdminIdentity;

const SECONDS_PER_DAY: u64 = 24 * 60 * 60;

/// Number of logins whose day is remembered. Others cost one more write.
const CAPACITY: usize = 10_000;

/// The days that this process has written.
pub(crate) struct LastLogins(Mutex<LruMap<LoginRecord, u64>>);

impl LastLogins {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(LruMap::with_capacity(CAPACITY)))
    }

    /// Notes a successful login. An error does not refuse it: a full disk must not lock out those
    /// who can free it.
    pub(crate) async fn note(&self, store: &dyn Store, login: &AdminIdentity, now: UnixTime) {
        let note = match login {
            AdminIdentity::Administrator(name) => LoginRecord::LastLogin(name.clone()),
            AdminIdentity::Token { id, .. } => LoginRecord::LastUse(id.clone()),
            AdminIdentity::Owner | AdminIdentity::Anonymous | AdminIdentity::User(_) => return,
        };
        let day = now.as_secs() - now.as_secs() % SECONDS_PER_DAY;
        let written = std::mem::replace(self.0.lock().entry(&note), day);
        if written != day
            && let Err(error) = note.put(store, day).await
        {
            tracing::error!(event = event::STORE_OPERATION_FAILED, error = %chain(&error));
        }
    }
}
