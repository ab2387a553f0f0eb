//! Protects the reputation of this server: holds senders, pauses providers, suppresses dead
//! addresses.
//!
//! Read first: `stops.rs`, which applies all three. `sender_watch.rs` and `unknown_recipients.rs`
//! count the rejections that lead to them.

pub(crate) mod sender_watch;
pub(crate) mod stops;
pub(crate) mod suppression;
pub(crate) mod unknown_recipients;
