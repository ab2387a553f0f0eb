//! Logs in as the entry that searches, without locking it out.
//!
//! Each login of a user needs this one. With a wrong password, Active Directory would lock the
//! entry within seconds, and it would stay locked after the password is corrected.

use std::time::Duration;

use cassmail_mail::{Moment, Secret};
use cassmail_service::LdapResult;
use ldap3::Ldap;
use parking_lot::Mutex;

use crate::results::{failed, is_counted_by_windows, lost, succeeded};

/// The pause after the first refusal: a new password may not have reached each server yet.
const FIRST_PAUSE: Duration = Duration::from_mins(1);

/// Later pauses. By default, Active Directory forgets wrong passwords after 30 minutes.
const LONG_PAUSE: Duration = Duration::from_mins(35);

/// The entry as which cassmail searches. All servers of a directory share it.
pub struct ServiceLogin {
    dn: String,
    read_password: Box<dyn Fn() -> Result<Secret, String> + Send + Sync>,
    /// A wrong password, and when it is tried again.
    refused: Mutex<Option<(Secret, Moment)>>,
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
            refused: Mutex::default(),
        }
    }

    pub(crate) async fn bind(&self, ldap: &mut Ldap, now: Moment) -> LdapResult<()> {
        let password = (self.read_password)().map_err(failed)?;
        self.admit(&password, now)?;
        let reply = ldap
            .simple_bind(&self.dn, password.expose())
            .await
            .map_err(lost)?;
        if is_counted_by_windows(&reply) {
            self.refused
                .lock()
                .get_or_insert((password, now.after(FIRST_PAUSE)));
        } else {
            *self.refused.lock() = None;
        }
        succeeded("the login with bind_dn and password_file", &reply)
    }

    /// After a pause, only one connection tries the password.
    fn admit(&self, password: &Secret, now: Moment) -> LdapResult<()> {
        let mut refused = self.refused.lock();
        refused.take_if(|(wrong, _)| wrong != password);
        if let Some((_, next_at)) = &mut *refused {
            if now < *next_at {
                return Err(failed(format!(
                    "bind_dn or password_file is wrong; to avoid a lockout, the next try is after \
                     a new password in that file, a restart, or {} seconds",
                    next_at.since(now).as_secs()
                )));
            }
            *next_at = now.after(LONG_PAUSE);
        }
        Ok(())
    }
}
