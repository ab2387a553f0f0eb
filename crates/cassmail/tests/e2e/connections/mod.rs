//! Connections to the real binary: Unix sockets, proxies, certificates, reloads, and
//! log lines.

mod accounts;
mod administration;
mod client_certificates;
mod first_steps;
mod imap;
mod logs;
mod proxy;
mod public_port;
mod reload;
mod socket;
mod terminal;
