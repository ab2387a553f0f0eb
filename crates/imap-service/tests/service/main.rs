//! Tests IMAP with real sessions, the real handler and a store, but without sockets. The syntax of
//! commands and responses is tested by the transcripts of `cassmail-imap`.

mod connection;
mod events;
mod faults;
mod folders;
mod idle;
mod import;
mod import_folders;
mod keywords;
mod log;
mod logins;
mod model;
mod node;
mod pop3;
mod portions;
mod quota;
mod reading;
mod reply;
mod restored;
#[path = "../../../service/tests/service/scram_client.rs"]
mod scram_client;
mod search;
mod summaries;
mod trash;
mod unreadable;
mod uploads;
