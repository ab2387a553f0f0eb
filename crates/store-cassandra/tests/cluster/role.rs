//! The role of cassmail in test clusters: it has the same permissions as in production.

use cassmail_store_cassandra::Login;

/// The name of the role, and also its password.
pub(crate) const ROLE: &str = "cassmail";

/// A cluster without logins ignores it.
pub(crate) fn login() -> Login {
    Login {
        user: ROLE.to_owned(),
        password: ROLE.to_owned(),
    }
}
