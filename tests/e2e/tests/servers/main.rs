//! Programs of Debian that want a machine of their own: mail servers that send, that are compared
//! with, or from which mailboxes move, LDAP servers, and Thunderbird.
//!
//! Each runs in an enclosure, over layers that `cargo xtask setup` installs. If one is not
//! installed, its tests are skipped with a message, as in `tests/clients`.

mod client_certificates;
mod compared;
mod dane;
#[path = "../clients/endpoint.rs"]
#[expect(dead_code, reason = "mbsync is the only client of that kind here")]
mod endpoint;
mod folders;
mod inbound;
mod knot;
mod ldap;
#[path = "../clients/imap/mbsync.rs"]
#[expect(dead_code, reason = "only the tests of clients change its folders")]
mod mbsync;
mod moving;
mod namespace;
mod next_servers;
mod own_domain;
mod policy;
mod relays;
mod skip;
mod thunderbird;
