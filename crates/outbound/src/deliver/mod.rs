//! Makes one delivery attempt: connects, sends, tries the next MX, and records the results.
//!
//! Read first: `tasks.rs`, which begins an attempt, and `handler.rs`, which answers the SMTP client
//! session. `verdict.rs` judges each refusal, `open_attempt.rs` chooses the next host, `outcome.rs`
//! decides what is deferred or bounced, and `finish.rs` makes that durable.

pub(crate) mod finish;
mod flow;
pub(crate) mod handler;
pub(crate) mod loopback;
pub(crate) mod message_text;
pub(crate) mod notices;
pub(crate) mod open_attempt;
pub(crate) mod outcome;
pub(crate) mod tasks;
pub(crate) mod unsigned_text;
pub(crate) mod verdict;
