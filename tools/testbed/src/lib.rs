//! The common parts of the end-to-end tests: the real binary, unusual messages, and processes that
//! end.
//!
//! The tests in `tests/clients` start `cassmail serve --dev` on free ports, let real clients send
//! or fetch messages, and compare octets. The clients, and what each is known to change, are in the
//! tests.
//!
//! The tests that need no other program are in `crates/cassmail/tests/e2e`.
//!
//! The tests use no crate of cassmail except the reader of transcripts and the cases for sending.
//! They test the binary, and what they expect is written down a second time, on purpose. For the
//! same reason this crate has its own small and strict SMTP sender and POP3 reader, with which
//! clients are compared.
//!
//! There are no sleeps and no retries, and no test trusts the exit code of a client where it can
//! compare octets.
//!
//! Read [`Message`] and [`Server`] first, then [`delivery`].

pub mod delivery;
pub mod settings;

mod configuration;
mod corpus;
mod deadline;
mod enclosure;
mod http;
mod keyspace;
mod later;
mod machine;
mod manual;
mod name_server;
mod pebble;
mod pop3;
mod ports;
mod process;
mod receiver;
mod server;
mod smtp;
mod wire;

pub use configuration::{Configuration, write_certificate};
pub use corpus::{Message, generated, large, letter, refused, written};
pub use deadline::Deadline;
pub use enclosure::{EnclosedProgram, Enclosure, layers, listens};
pub use http::{ask, ask_with};
pub use keyspace::Keyspace;
pub use later::faketime;
pub use machine::Machine;
pub use manual::{ManualStep, is_alike, manual_section, manual_steps};
pub use name_server::{NameServer, Record, serve_names};
pub use pebble::Pebble;
pub use pop3::Maildrop;
pub use ports::{Port, free_address, free_offset, free_port};
pub use process::{GETMAIL, Process, ProgramResult, installed, run};
pub use receiver::MailReceiver;
pub use server::{ACCOUNTS, Options, PASSWORD, Server};
pub use smtp::{Conversation, stuffed};
pub use wire::{Wire, without_verification};
