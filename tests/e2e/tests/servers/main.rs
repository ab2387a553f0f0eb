//! Programs of Debian that want a machine of their own: mail servers that send, that are compared
//! with, or from which mailboxes move, LDAP servers, and Thunderbird.
//!
//! Each runs in an enclosure, over layers that `cargo xtask setup` installs. If one is not
//! installed, its tests are skipped with a message, as in `tests/clients`.

mod client_certificates;
mod compared;
mod dane;
mod inbound;
mod knot;
mod ldap;
mod moving;
mod namespace;
mod next_servers;
mod own_domain;
mod policy;
mod relays;
mod skip;
mod thunderbird;
