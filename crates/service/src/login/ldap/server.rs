//! What is asked of one LDAP server. `cassmail-ldap` implements it.

use std::fmt::Debug;

use cassmail_mail::{Address, Secret};
use futures_util::future::BoxFuture;

/// The reason of a refusal that may count toward locking the user out.
pub const WRONG_PASSWORD: &str = "wrong password";

/// The entry of a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapUser {
    /// Its DN, for messages.
    pub dn: String,
    /// Hexadecimal digits that stay when its name or address changes, if the server shows any.
    pub id: Option<String>,
    /// Its addresses, as they are written.
    pub addresses: Vec<String>,
}

/// What a server says about a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LdapAnswer {
    /// This entry has the address, and the password if one was given.
    Found(LdapUser),
    /// The user may not log in. Only the operator may see the reason.
    Refused(&'static str),
}

/// Why there is no answer. That says nothing about a password.
#[derive(Debug, Clone, thiserror::Error)]
pub enum LdapError {
    /// The server is of no use now; another one may be.
    #[error("{0}")]
    Server(String),
    /// The same, but the server has got the password, and may have counted it as a wrong one.
    #[error("{0}")]
    Unanswered(String),
    /// Something is wrong with one user, as it would be on each server.
    #[error("{0}")]
    Entry(String),
}

/// The result of a question.
pub type LdapResult<T> = Result<T, LdapError>;

/// A question. It has a timeout, and may be dropped at any point.
pub type LdapFuture<'a, T> = BoxFuture<'a, LdapResult<T>>;

/// One server of a directory.
pub trait LdapServer: Debug + Send + Sync {
    /// Its URL, as it is configured.
    fn url(&self) -> &str;

    /// Finds the user with this address, and checks the password if there is one.
    fn check<'a>(
        &'a self,
        address: &'a Address,
        password: Option<&'a Secret>,
    ) -> LdapFuture<'a, LdapAnswer>;

    /// Each user who may log in. The list is complete. An address of several entries is there for
    /// each, also for a disabled one.
    fn users(&self) -> LdapFuture<'_, Vec<LdapUser>>;
}
