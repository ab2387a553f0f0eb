//! Binds as the service account (`bind_dn`), without locking it out.
//!
//! Each check of a user begins with this bind. With a mistyped password, Active Directory would
//! lock the service account within seconds, and keep it locked after the password is corrected.

use std::time::{Duration, SystemTime};

use cassmail_mail::{Clock, Moment, Secret};
use cassmail_service::LdapResult;
use ldap3::Ldap;
use tokio::sync::Mutex;

use crate::results::{check_success, connection_lost, failed, is_counted_by_windows};

/// The service account with which cassmail searches one server.
pub struct ServiceLogin {
    dn: String,
    read_password: Box<dyn Fn() -> Result<SavedPassword, String> + Send + Sync>,
    /// Stays locked during a bind with any password but the accepted one, so that concurrent logins
    /// do not all send a wrong password.
    known: Mutex<KnownPasswords>,
}

/// The content of `password_file`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedPassword {
    /// The password.
    pub secret: Secret,
    /// When the file was written. By saving it again, an administrator asks for another try.
    pub saved_at: Option<SystemTime>,
}

#[derive(Default)]
struct KnownPasswords {
    /// The last accepted password; binds with it are never delayed. They cause no lockout: Active
    /// Directory counts neither the two previous passwords nor binds as an entry that has moved.
    accepted: Option<Secret>,
    refused: Option<RefusedPassword>,
}

/// A password that Active Directory has refused, and counted toward a lockout.
struct RefusedPassword {
    password: SavedPassword,
    retry_at: Moment,
}

impl ServiceLogin {
    /// The password is read for each connection, so that a new one needs no restart.
    pub fn new(
        dn: String,
        read_password: impl Fn() -> Result<SavedPassword, String> + Send + Sync + 'static,
    ) -> Self {
        Self {
            dn,
            read_password: Box::new(read_password),
            known: Mutex::default(),
        }
    }

    /// Binds with the saved password. Fails without a request if that was refused recently.
    pub(crate) async fn bind(&self, ldap: &mut Ldap, clock: &dyn Clock) -> LdapResult<()> {
        let mut known = self.known.lock().await;
        let password = (self.read_password)().map_err(failed)?;

        if let Some(refusal) = &mut known.refused
            && refusal.password == password
        {
            if clock.now() < refusal.retry_at {
                return Err(failed(format!(
                    "bind_dn or password_file is wrong; to avoid a lockout, the next try is when \
                     that file is saved again, or in {} minutes",
                    refusal.retry_at.since(clock.now()).as_secs().div_ceil(60)
                )));
            }
            // The server may count this try even if it does not answer.
            refusal.retry_at = next_try(clock);
        }

        // For the accepted password, this releases the lock.
        let is_unproven = known.accepted.as_ref() != Some(&password.secret);
        let guard = is_unproven.then_some(known);

        let reply = ldap
            .simple_bind(&self.dn, password.secret.expose())
            .await
            .map_err(connection_lost)?;
        let result = check_success("the login with bind_dn and password_file", &reply);

        if let Some(mut known) = guard {
            if result.is_ok() {
                known.accepted = Some(password.secret.clone());
            }
            let retry_at = next_try(clock);
            known.refused =
                is_counted_by_windows(&reply).then_some(RefusedPassword { password, retry_at });
        }
        result
    }
}

/// The first top of the hour that is at least 30 minutes away. All nodes retry then, which leaves a
/// common gap: by default, Active Directory resets its count 30 minutes after the last wrong
/// password from any client.
fn next_try(clock: &dyn Clock) -> Moment {
    const HOUR: u64 = 3600;
    let now = clock.wall().as_secs();
    let pause = (now + HOUR / 2).next_multiple_of(HOUR) - now;
    clock.now().after(Duration::from_secs(pause))
}
