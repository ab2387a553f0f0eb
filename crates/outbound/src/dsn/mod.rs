//! Makes and sends delivery status notifications (DSN): bounces, delay warnings, success notices.
//!
//! Read first: `Outbound::send_dsn` in `sending.rs`. `message.rs` writes the text, and `bounce.rs`
//! decides who learns of a permanent failure.

pub(crate) mod bounce;
pub(crate) mod message;
pub(crate) mod sending;
