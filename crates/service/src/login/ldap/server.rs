//! The interface to one LDAP server, which `cassmail-ldap` implements.

use std::fmt::Debug;

use cassmail_mail::{Address, Secret};
use futures_util::future::BoxFuture;

/// The reason of a refusal that may count toward locking the user out.
pub const WRONG_PASSWORD: &str = "wrong password";

/// The entry of a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapUser {
    /// The DN, made printable for messages.
    pub dn: String,
    /// `objectGUID` or `entryUUID`, in hex; `None` if the server returns neither.
    pub id: Option<String>,
    /// The values of the address attribute, which need not be valid addresses.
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

/// Why a request has failed. No error says whether the password is right.
#[derive(Debug, Clone, thiserror::Error)]
pub enum LdapError {
    /// This server is unreachable or has failed; another server may work.
    #[error("{0}")]
    Server(String),
    /// The server has failed after the password was sent, and may have counted it as wrong.
    #[error("{0}")]
    Unanswered(String),
    /// The entry of a user is unusable or ambiguous; other servers would say the same.
    #[error("{0}")]
    Entry(String),
}

/// The result of a request.
pub type LdapResult<T> = Result<T, LdapError>;

/// A pending request. It has a timeout, and may be dropped at any point.
pub type LdapFuture<'a, T> = BoxFuture<'a, LdapResult<T>>;

/// One server of a directory.
pub trait LdapServer: Debug + Send + Sync {
    /// The server's URL, as it is configured.
    fn url(&self) -> &str;

    /// Finds the user with this address, and checks the password if there is one.
    fn check<'a>(
        &'a self,
        address: &'a Address,
        password: Option<&'a Secret>,
    ) -> LdapFuture<'a, LdapAnswer>;

    /// Lists all users who may log in, or fails; the list is never partial. If such a user shares
    /// an address with other entries, even disabled ones, each of them is listed with it.
    fn users(&self) -> LdapFuture<'_, Vec<LdapUser>>;
}
