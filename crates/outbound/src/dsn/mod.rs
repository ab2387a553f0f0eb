//! Tells senders what has become of their mail: delivery status notifications (DSN, bounces).

pub(crate) mod report;
pub(crate) mod reporting;
pub(crate) mod undeliverable;
