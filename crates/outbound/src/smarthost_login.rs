//! How this server logs in at a smarthost.

use std::fmt;
use std::sync::Arc;

use cassmail_mail::{Secret, hex};
use cassmail_smtp::client::Login;
use cassmail_wire::sasl::Credentials;

/// The credentials for a smarthost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SmarthostLogin {
    /// A password.
    Password(Credentials),
    /// An access token (OAuth 2) that another program renews.
    Token {
        /// The user name.
        user: String,
        /// Reads the token.
        token: TokenSource,
    },
}

/// Reads the token for each login, so that a renewed one is used immediately.
#[derive(Clone)]
pub struct TokenSource(Arc<dyn Fn() -> Result<Secret, String> + Send + Sync>);

impl SmarthostLogin {
    /// The user name.
    pub(crate) fn user(&self) -> &str {
        match self {
            Self::Password(credentials) => &credentials.user,
            Self::Token { user, .. } => user,
        }
    }

    /// The login for one connection, or why there is none.
    pub(crate) fn begin(&self) -> Result<Login, String> {
        Ok(match self {
            Self::Password(credentials) => Login::Password {
                credentials: credentials.clone(),
                nonce: scram_nonce()
                    .map_err(|error| format!("no random numbers for the login: {error}"))?,
            },
            Self::Token { user, token } => Login::Token {
                user: user.clone(),
                token: (token.0)()?,
            },
        })
    }
}

impl TokenSource {
    /// Reads tokens with this function, which returns the token or why it cannot be read.
    pub fn new(read: impl Fn() -> Result<Secret, String> + Send + Sync + 'static) -> Self {
        Self(Arc::new(read))
    }
}

impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenSource")
    }
}

impl PartialEq for TokenSource {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for TokenSource {}

/// One side's part of a SCRAM nonce: 144 random bits, in hexadecimal.
pub fn scram_nonce() -> Result<String, getrandom::Error> {
    let mut random = [0; 18];
    getrandom::fill(&mut random)?;
    Ok(hex(&random))
}
