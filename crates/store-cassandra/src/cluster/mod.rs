//! The session with Cassandra, and this process as one of the nodes that share the store.
//!
//! Read `session.rs` first: every request goes through it. Then `write.rs`, which repeats changes
//! until they are acknowledged. Below them is `connection.rs`, with the driver in `driver.rs`.

mod availability;
pub(crate) mod backoff;
mod commit_logs;
pub(crate) mod connection;
pub(crate) mod contact;
mod credentials;
pub(crate) mod dead_nodes;
pub(crate) mod driver;
mod expiry;
mod full_disks;
pub(crate) mod heartbeats;
pub(crate) mod in_flight;
pub(crate) mod membership;
pub(crate) mod node_query;
pub(crate) mod profiles;
pub(crate) mod release;
mod request_limit;
pub(crate) mod routing;
pub(crate) mod session;
pub(crate) mod slices;
mod speculation;
pub(crate) mod tls;
pub(crate) mod topology;
mod write;
