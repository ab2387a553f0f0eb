//! The service as systemd runs it: restrictions of the file system, signals, a second service, and
//! starts that fail.
//!
//! No systemd is needed: `restrictions.rs` applies the settings of `deploy/cassmail.service` to the
//! folders, and refuses settings that it does not know.

mod backup;
mod closed;
mod file;
mod machine;
mod restrictions;
mod start;
