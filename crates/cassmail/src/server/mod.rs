//! The running service: `cassmail serve`.
//!
//! Read `serve.rs` from top to bottom: it has the whole start-up and the whole shutdown.

mod acceptors;
mod admin_ports;
mod app_context;
mod dev;
mod domain_advice;
mod http;
mod listeners;
mod old_servers;
mod pickup;
mod process_control;
mod reload;
pub(crate) mod serve;
pub(crate) mod signals;
