//! Logs in as the entry that searches, without locking it out.
//!
//! Each login of a user needs this one. With a wrong password, Active Directory would lock the
//! entry within seconds, and it would stay locked after the password is corrected.

use cassmail_mail::{Clock, Secret};
use cassmail_service::LdapResult;
use ldap3::Ldap;
use tokio::sync::Mutex;

use crate::results::{failed, is_counted_by_windows, lost, succeeded};

/// The pause after the first refusal: a new password may not have reached each server yet.
const FIRST_PAUSE_SECONDS: u64 = 60;

/// Later tries are at full hours, so that all nodes leave the same gap: by default, Active
/// Directory forgets wrong passwords 30 minutes after the last one from anywhere.
const HOUR_SECONDS: u64 = 3600;

/// The entry as which cassmail searches one server.
pub struct ServiceLogin {
    dn: String,
    read_password: Box<dyn Fn() -> Result<Secret, String> + Send + Sync>,
    /// Locked during the bind, unless the password was accepted last time.
    last: Mutex<Option<(Secret, Verdict)>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Accepted,
    /// With the time of the next try, in seconds since 1970.
    Wrong(u64),
}

impl ServiceLogin {
    /// The password is read for each connection, so that a new one needs no restart.
    pub fn new(
        dn: String,
        read_password: impl Fn() -> Result<Secret, String> + Send + Sync + 'static,
    ) -> Self {
        Self {
            dn,
            read_password: Box::new(read_password),
            last: Mutex::default(),
        }
    }

    pub(crate) async fn bind(&self, ldap: &mut Ldap, clock: &dyn Clock) -> LdapResult<()> {
        let last = self.last.lock().await;
        let (password, now) = (
            (self.read_password)().map_err(failed)?,
            clock.wall().as_secs(),
        );
        let known = last.as_ref().filter(|it| it.0 == password).map(|it| it.1);
        let next_try = match known {
            Some(Verdict::Wrong(at)) if now < at => {
                return Err(failed(format!(
                    "bind_dn or password_file is wrong; to avoid a lockout, the next try is after \
                     a new password in that file, a restart, or {} seconds",
                    at - now
                )));
            }
            Some(Verdict::Wrong(_)) => (now + HOUR_SECONDS / 2).next_multiple_of(HOUR_SECONDS),
            Some(Verdict::Accepted) | None => now + FIRST_PAUSE_SECONDS,
        };
        let held = (known != Some(Verdict::Accepted)).then_some(last);
        let reply = ldap
            .simple_bind(&self.dn, password.expose())
            .await
            .map_err(lost)?;
        let result = succeeded("the login with bind_dn and password_file", &reply);
        let verdict = match result {
            Ok(()) => Verdict::Accepted,
            Err(_) if is_counted_by_windows(&reply) => Verdict::Wrong(next_try),
            Err(_) => return result,
        };
        let mut last = match held {
            Some(last) => last,
            None => self.last.lock().await,
        };
        *last = Some((password, verdict));
        result
    }
}
