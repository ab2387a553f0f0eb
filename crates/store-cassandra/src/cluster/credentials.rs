//! Rereads the password file for each new connection; `tls.rs` does the same for certificates.
//!
//! Open connections never log in again. If the password were read only at startup, a change would
//! break logins much later, when Cassandra restarts.

use std::fmt::Display;

use async_trait::async_trait;
use parking_lot::Mutex;
use scylla::authentication::{
    AuthError, AuthenticatorProvider, AuthenticatorSession, PlainTextAuthenticator,
};

use crate::options::{Options, PasswordSource};

/// The credentials that were last read successfully.
#[derive(Debug)]
pub(super) struct LastGood<T>(Mutex<T>);

impl<T: Clone> LastGood<T> {
    pub(super) fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    /// Stores and returns the value that was read. After an error, returns the previous value: the
    /// file may be half written.
    pub(super) fn update(&self, read: Result<T, impl Display>) -> T {
        match read {
            Ok(value) => *self.0.lock() = value,
            Err(error) => tracing::warn!(
                event = crate::REACH,
                %error,
                "credentials for Cassandra not readable, using the previous ones"
            ),
        }
        self.get()
    }

    pub(super) fn get(&self) -> T {
        self.0.lock().clone()
    }
}

pub(super) struct PasswordLogin {
    user: String,
    password: LastGood<String>,
    source: Option<PasswordSource>,
}

impl PasswordLogin {
    pub(super) fn of(options: &Options) -> Option<Self> {
        let login = options.login.clone()?;
        Some(Self {
            user: login.user,
            password: LastGood::new(login.password),
            source: options.password_source.clone(),
        })
    }
}

#[async_trait]
impl AuthenticatorProvider for PasswordLogin {
    async fn start_authentication_session(
        &self,
        name: &str,
    ) -> Result<(Option<Vec<u8>>, Box<dyn AuthenticatorSession>), AuthError> {
        let password = match &self.source {
            Some(read) => self.password.update(read()),
            None => self.password.get(),
        };
        let plain = PlainTextAuthenticator::new(self.user.clone(), password);
        plain.start_authentication_session(name).await
    }
}
