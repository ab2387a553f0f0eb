//! Decides which queue entry is sent next, and when a deferred one is tried again.

pub(crate) mod backoff;
pub(crate) mod batch;
pub(crate) mod concurrency;
pub(crate) mod connections;
pub(crate) mod defer;
pub(crate) mod dispatch;
pub(crate) mod fair_queue;
pub(crate) mod new_messages;
pub(crate) mod queue_reader;
pub(crate) mod retry;
pub(crate) mod scheduler;
