//! The IMAP protocol without I/O: commands, responses, the session.
//!
//! A [`Session`] is a [`ProtocolSession`](cassmail_wire::ProtocolSession): it takes bytes, answers
//! and time, and returns steps. It supports IMAP4rev1 (RFC 3501) with the extensions in
//! `capability.rs`. Everything that it needs from outside is a [`Question`].
//!
//! | question | file |
//! |---|---|
//! | where does a command end, and what becomes of a refused literal? | `input.rs` |
//! | what is the grammar of a command? | `command/` |
//! | what does a command do? | the table in `verbs/mod.rs` |
//! | how does a long command take little memory? | `job.rs` |
//! | which message has which number, and when may a client learn of a removal? | `selected.rs` |
//! | how are ENVELOPE and BODYSTRUCTURE written? | `response/structure.rs` |
//!
//! Not in this crate, on purpose: sockets, clocks, logs, stores; `\Recent`, CONDSTORE and QRESYNC,
//! which need one counter for all nodes.
//!
//! Read first: [`Question`] and [`Answer`], `job.rs`, then [`Session`].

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
mod command;
mod input;
mod job;
mod limits;
mod note;
mod options;
mod question;
mod response;
mod selected;
mod session;
mod tally;
mod verbs;

pub use limits::Limits;
pub use note::Note;
pub use options::Options;
pub use question::{
    Answer, Appended, CopiedPortion, FolderChange, FolderLimit, LoginRefusal, MAX_SUMMARIES,
    Question, QuotaResource, QuotaState, ReadRefusal, Refusal, UidPair, Upload,
};
pub use response::connection_refused;
pub use session::Session;
pub use tally::Tally;
