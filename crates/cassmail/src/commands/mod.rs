//! The commands that are not `serve`.

mod account_export;
pub(crate) mod administrators;
mod api;
mod backup_rotation;
pub(crate) mod cluster;
pub(crate) mod config;
mod confirm;
pub(crate) mod copy;
pub(crate) mod directory;
pub(crate) mod dns;
pub(crate) mod help;
mod import;
pub(crate) mod mailbox;
pub(crate) mod message;
mod password;
pub(crate) mod queue;
pub(crate) mod quota;
pub(crate) mod relay;
pub(crate) mod retention;
mod salvage;
pub(crate) mod scrub;
pub(crate) mod sendmail;
pub(crate) mod server;
pub(crate) mod setup;
pub(crate) mod store;
