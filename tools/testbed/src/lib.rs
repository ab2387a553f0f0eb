//! Starts cassmail and other programs, for the end-to-end tests and for `lab`.
//!
//! | job | here |
//! |---|---|
//! | start, watch and end a program | [`Process`], [`run()`]; with its own system, [`Enclosure`] |
//! | run cassmail | [`Cassmail`]; with ports, folder and store for a test, [`Server`] |
//! | run other servers | [`Postfix`], [`Dovecot`], [`Pebble`], [`serve_smtp`], [`NameServer`] |
//! | run LDAP servers | [`Slapd`], [`Samba`] |
//! | talk to a server | [`Conversation`], [`Maildrop`], [`ImapClient`], [`http_request`] |
//! | wait | [`Wait`] |
//! | send unusual messages and compare them | [`Message`], [`delivery`] |
//! | damage stored mail | [`StoredByte`] |
//!
//! This crate uses no crate of the product. Its users test the binary, and what they expect is
//! written down a second time, on purpose. For the same reason it has its own small and strict SMTP
//! sender and readers for POP3 and IMAP, with which clients are compared.
//!
//! A function that returns no `Result` panics if it fails or reaches its time limit.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a test fails")]

pub mod delivery;
pub mod settings;
mod terminal;
pub mod usage;

mod authority;
mod cassmail;
mod cluster;
mod configuration;
mod corpus;
mod damage;
mod dovecot;
mod enclosure;
mod files;
mod http;
mod imap;
mod instance;
mod keyspace;
mod later;
mod machine;
mod mail_stream;
mod manual;
mod name_server;
mod pebble;
mod pop3;
mod ports;
mod postfix;
mod process;
mod receiver;
mod run;
mod samba;
mod server;
mod server_pair;
mod slapd;
mod smtp;
mod smtp_server;
mod wait;
mod wire;

pub use authority::{Authority, Device, DeviceClient};
pub use cassmail::{Cassmail, Readiness};
pub use cluster::ClusterFault;
pub use configuration::{Configuration, write_certificate};
pub use corpus::{Message, generated, large, letter, refused, written};
pub use damage::{StoredByte, deliver_to_bob, last_line, message_about};
pub use dovecot::Dovecot;
pub use enclosure::{EnclosedProgram, Enclosure, layers, library};
pub use files::{create_folder, read_log, set_mode, tail};
pub use http::{ask, ask_with, http_request, monitoring_page};
pub use imap::{FetchedItems, ImapClient, ImapConnection, ImapValue, Responses, fetched_items};
pub use instance::Instance;
pub use keyspace::Keyspace;
pub use later::faketime;
pub use machine::Machine;
pub use mail_stream::MailStream;
pub use manual::{ManualStep, is_alike, manual_section, manual_steps};
pub use name_server::{NameServer, Record, serve_names};
pub use pebble::Pebble;
pub use pop3::Maildrop;
pub use ports::{Port, free_address, free_offset, free_port, listens};
pub use postfix::Postfix;
pub use process::{Process, STARTUP, supervised};
pub use receiver::MailReceiver;
pub use run::{GETMAIL, ProgramResult, installed, run};
pub use samba::Samba;
pub use server::{ACCOUNTS, Options, PASSWORD, Server};
pub use server_pair::ServerPair;
pub use slapd::Slapd;
pub use smtp::{Conversation, stuffed};
pub use smtp_server::{SmtpEvent, field_value, serve_smtp};
pub use terminal::run_in_terminal;
pub use wait::Wait;
pub use wire::{Wire, without_verification};

/// Prints a line directly, since the test runner shows no output of passed tests.
pub fn say(line: &str) {
    use std::io::Write as _;
    drop(writeln!(std::io::stderr(), "{line}"));
}
