//! Login attempts, and what follows a successful one.

use cassmail_mail::Secret;

use super::scram::ScramProof;

/// The user name of a login (RFC 4422 2, 3.4.1), and the proof.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginAttempt {
    /// The user name as the client sent it; empty if the token alone names the user.
    pub user: String,
    /// What the handler has to verify.
    pub proof: Proof,
}

/// The proof of a login attempt. Debug output hides secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proof {
    /// The password itself.
    Password(Secret),
    /// A proof that the client knows the password, valid for this exchange only (RFC 5802 3).
    Scram(ScramProof),
    /// A token of an identity provider (RFC 7628 3).
    Token(Secret),
}

impl LoginAttempt {
    /// A login attempt with a password.
    pub fn of_password(user: impl Into<String>, password: impl Into<String>) -> Self {
        Self {
            user: user.into(),
            proof: Proof::Password(Secret::new(password.into())),
        }
    }
}

/// Why a login is refused, as far as the client may know.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LoginRefusal {
    /// Unknown user, wrong password or disabled account; the client cannot tell which: 535 5.7.8,
    /// `-ERR [AUTH]`.
    Wrong,
    /// An internal error, or too many logins at once: 454 4.7.0, `-ERR [SYS/TEMP]`.
    TryLater,
    /// Too many failed logins from this source or for this account: 454 4.7.0, `-ERR [SYS/TEMP]`,
    /// so that no client asks the user for another password.
    TooMany,
    /// The account has too many open sessions: 454 4.7.0, `-ERR [SYS/TEMP]`.
    TooManySessions,
}

/// The result of a successful login, for the client.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LoginSuccess {
    /// For SCRAM: proves to the client that the server has its keys (RFC 5802 3).
    pub server_signature: Option<[u8; 32]>,
}
