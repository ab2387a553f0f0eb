//! Real clients, and connections that break, with the real binary in development mode.
//!
//! A client that is not installed is skipped, and the test says so. In CI that is a failure.
//! See `cassmail_testbed::settings` for all variables.

mod acme;
mod browser;
mod centers;
mod client_certificates;
mod commands;
mod crash;
mod cut;
mod description;
mod endpoint;
mod fetchers;
mod greylisting;
mod hellos;
mod imap;
mod limits;
mod logins;
mod maildrop;
mod manual;
mod mechanisms;
mod multidrop;
mod openssl;
mod programs;
mod queue;
mod refusals;
mod senders;
mod skip;
mod trash;
mod unreadable;
