//! Limits of accounts and clients: how much mail a mailbox may hold and for how long, how much a
//! source or an account may send, and how many sessions an account may have.
//!
//! Read first: `quota`.

pub(crate) mod account_policy;
pub(crate) mod quota;
pub(crate) mod rate_limits;
pub(crate) mod retention;
pub(crate) mod session_count;
pub(crate) mod trash;
