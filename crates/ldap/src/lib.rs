//! Asks LDAP servers and Active Directory for users, and checks their passwords there.
//!
//! Each question has a connection of its own, so none stays bound as a user. Referrals are never
//! followed: passwords go only to the configured servers.
//!
//! Not here, on purpose: which server is asked, caches and limits (`login/ldap` of the service).
//!
//! Read first: [`LdapClient`].

mod client;
mod connection;
mod framing;
mod results;
mod users;

pub use client::{LdapClient, ServiceLogin};
pub use connection::{LdapUrl, Transport};
pub use users::UserSearch;
