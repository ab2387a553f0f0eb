//! Makes one delivery attempt: connects, sends, and records the results.

pub(crate) mod finish;
pub(crate) mod handler;
pub(crate) mod loopback;
pub(crate) mod message_text;
pub(crate) mod open_attempt;
pub(crate) mod outcome;
pub(crate) mod tasks;
pub(crate) mod verdict;
