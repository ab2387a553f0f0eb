//! Answers the questions of IMAP sessions: from the store's mail folders, and through the logins,
//! quotas and removals of `cassmail-service`.
//!
//! | question | file |
//! |---|---|
//! | which function answers a question? | `handler.rs` |
//! | what happens at the first IMAP login? | `service.rs` |
//! | what is done before an OK to STORE or EXPUNGE? | `mailbox/changes.rs` |
//! | what is done before an OK to APPEND? | `mailbox/upload.rs` |
//! | what does a COPY or a MOVE leave if it fails? | `mailbox/copy.rs` |
//! | what if a message cannot be read? | `mailbox/reading.rs`, `mailbox/refused.rs` |
//! | why does a long search delay nobody else? | `mailbox/search.rs` |
//! | how many messages and keywords may a folder have? | `limits.rs` |
//!
//! Not in this crate, on purpose: the protocol (`cassmail-imap`), sockets, storage engines. No
//! message is kept in memory as a whole.
//!
//! Read first: [`ImapHandler`], then `mailbox/mod.rs`.

mod accounts;
mod events;
mod handler;
mod limits;
mod mailbox;
mod service;

pub use handler::ImapHandler;
pub use service::{ImapOptions, ImapService, SpareSpace};
