//! Finds out who gets the mail for an address: accounts, aliases, forwards and the postmaster.
//!
//! [`Directory::resolve`] answers for RCPT, for routing and for DSNs; [`Directory::account`] for
//! logins. Both read the records of a store through a [`LookupCache`];
//! `domain_table.rs` keeps the domains in memory.
//!
//! Not here, on purpose: changes to domains, accounts and aliases, passwords, and the decision
//! whether a message is accepted. They are in `cassmail-service`.
//!
//! Read first: [`Directory::resolve`] and its [`Resolution`]; `directory/expansion.rs` follows
//! aliases, forwards and deputies.

mod directory;
mod domain_table;
mod local_user;
mod lookup_cache;
mod receiver;

pub use directory::{
    Destinations, Directory, DirectoryOptions, LocalPartCase, Prefetch, Resolution, is_role,
    postmaster_of,
};
pub use domain_table::DOMAIN_CHECK_INTERVAL;
pub use local_user::{is_local_user, local_user_id};
pub use lookup_cache::{CacheGeneration, CacheTtl, LookupCache};
pub use receiver::Receiver;
