//! All commands except `serve`. Their arguments and help texts are in `cli/`.
//!
//! Most commands are clients of the admin API. Read first: `connect.rs`, which finds the running
//! server or opens the store; `api.rs`, which makes the calls; and `relay.rs` as a short example.

mod account_export;
pub(crate) mod administrators;
mod api;
mod backup_rotation;
pub(crate) mod cluster;
pub(crate) mod config;
mod config_files;
mod confirm;
pub(crate) mod connect;
pub(crate) mod copy;
pub(crate) mod directory;
pub(crate) mod dns;
pub(crate) mod encryption;
pub(crate) mod help;
mod import;
pub(crate) mod inbound;
pub(crate) mod ldap;
mod local_store;
pub(crate) mod mailbox;
pub(crate) mod message;
pub(crate) mod monitoring;
mod output;
pub(crate) mod owner_process;
mod password;
pub(crate) mod queue;
pub(crate) mod quota;
pub(crate) mod relay;
mod reset_uids;
pub(crate) mod retention;
mod salvage;
pub(crate) mod scrub;
pub(crate) mod sendmail;
pub(crate) mod server;
pub(crate) mod setup;
mod sizes;
pub(crate) mod status;
pub(crate) mod store;
pub(crate) mod trash;
