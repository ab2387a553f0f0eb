//! Decides which queue entry is sent next, and when a deferred one is retried.
//!
//! Read first: `scheduler.rs`, which decides without I/O, and `dispatch.rs`, which carries its
//! decisions out. `queue_reader.rs` loads due entries from the store, `defer.rs` defers mail for
//! paused servers, and `retry.rs` has the retry schedule and the lifetime of a message.

pub(crate) mod batch;
pub(crate) mod batch_reader;
pub(crate) mod concurrency;
pub(crate) mod connections;
pub(crate) mod defer;
pub(crate) mod dispatch;
pub(crate) mod fair_queue;
pub(crate) mod hint;
pub(crate) mod new_messages;
pub(crate) mod queue_reader;
pub(crate) mod retry;
pub(crate) mod scheduler;
pub(crate) mod task;

/// The number of entries that one request to the store lists.
pub(crate) const PAGE_SIZE: usize = 1000;
