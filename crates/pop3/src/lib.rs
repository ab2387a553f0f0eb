//! The POP3 protocol without I/O: commands, replies, the session.
//!
//! A [`Session`] is a [`ProtocolSession`](cassmail_wire::ProtocolSession): it takes bytes, answers
//! and time, and returns steps. It supports RFC 1939 with its optional commands, CAPA and response
//! codes (RFC 2449, RFC 3206), STLS (RFC 2595), AUTH with PLAIN and LOGIN (RFC 5034), UTF8 and LANG
//! (RFC 6856).
//!
//! Everything that it needs from outside is a [`Question`]; there is no other interface. QUIT is
//! the only verb that removes messages, and its +OK needs the receipt of a store. A connection that
//! ends in another way cannot remove anything.
//!
//! [`client`] has the other side: it reads a maildrop on another server, to import its mail.
//!
//! Not in this crate, on purpose: sockets, clocks, logs, stores; APOP, which needs the passwords
//! themselves in the store; unsolicited replies, so an idle session ends without one.
//!
//! Read first: [`Question`] and [`Answer`], [`Session`], `state.rs` with the diagram, and the table
//! of verbs in `verbs/mod.rs`.

#![cfg_attr(
    not(test),
    deny(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::panic,
        clippy::indexing_slicing,
        clippy::arithmetic_side_effects
    )
)]

mod capability;
pub mod client;
mod command;
mod limits;
mod listing;
mod maildrop;
mod note;
mod options;
mod question;
mod reply;
mod retrieval;
mod session;
mod state;
mod tally;
mod texts;
mod top;
mod verbs;

pub use limits::Limits;
pub use note::Note;
pub use options::Options;
pub use question::{
    Answer, BodyRefusal, Contents, LoginRefusal, MaildropRefusal, MessageForm, Question,
    RemoveRefusal,
};
pub use reply::connection_refused;
pub use session::Session;
pub use tally::Tally;
pub use texts::Language;
