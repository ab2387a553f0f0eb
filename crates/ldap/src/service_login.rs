//! Logs in as the entry that searches, without locking it out.
//!
//! Each login of a user needs this one. With a mistyped password, Active Directory would lock the
//! entry within seconds, and it would stay locked after the password is corrected.

use std::time::{Duration, SystemTime};

use cassmail_mail::{Clock, Moment, Secret};
use cassmail_service::LdapResult;
use ldap3::Ldap;
use tokio::sync::Mutex;

use crate::results::{failed, is_counted_by_windows, lost, succeeded};

/// The pause after the first refusal: the directory may be about to get the new password.
const FIRST_PAUSE: Duration = Duration::from_mins(2);

/// The entry as which cassmail searches one server.
pub struct ServiceLogin {
    dn: String,
    read_password: Box<dyn Fn() -> Result<SavedPassword, String> + Send + Sync>,
    /// Locked during the bind, unless the password has been accepted.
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
    /// It never has to wait: Active Directory does not count the two passwords before the current
    /// one, nor binds as an entry that has been moved.
    accepted: Option<Secret>,
    /// With the time of the next try.
    refused: Option<(SavedPassword, Moment)>,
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

    pub(crate) async fn bind(&self, ldap: &mut Ldap, clock: &dyn Clock) -> LdapResult<()> {
        let mut known = self.known.lock().await;
        let password = (self.read_password)().map_err(failed)?;
        if let Some((_, due)) = known.refused.as_mut().filter(|it| it.0 == password) {
            if clock.now() < *due {
                return Err(failed(format!(
                    "bind_dn or password_file is wrong; to avoid a lockout, the next try is when \
                     that file is saved again, or in {} minutes",
                    due.since(clock.now()).as_secs().div_ceil(60)
                )));
            }
            // The server may count this try although no answer comes.
            *due = next_try(clock);
        }
        let held = (known.accepted.as_ref() != Some(&password.secret)).then_some(known);
        let reply = ldap.simple_bind(&self.dn, password.secret.expose()).await;
        let reply = reply.map_err(lost)?;
        let result = succeeded("the login with bind_dn and password_file", &reply);
        if let Some(mut known) = held {
            if result.is_ok() {
                known.accepted = Some(password.secret.clone());
            }
            let due = match &known.refused {
                Some((last, _)) if last.secret == password.secret => next_try(clock),
                _ => clock.now().after(FIRST_PAUSE),
            };
            known.refused = is_counted_by_windows(&reply).then_some((password, due));
        }
        result
    }
}

/// A full hour, so that all nodes leave the same gap: by default, Active Directory forgets wrong
/// passwords 30 minutes after the last one from anywhere.
fn next_try(clock: &dyn Clock) -> Moment {
    const HOUR: u64 = 3600;
    let now = clock.wall().as_secs();
    let pause = (now + HOUR / 2).next_multiple_of(HOUR) - now;
    clock.now().after(Duration::from_secs(pause))
}
