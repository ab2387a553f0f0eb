//! Protects the reputation of this server: holds senders, and suppresses dead addresses.

pub(crate) mod sender_watch;
pub(crate) mod stops;
pub(crate) mod suppression;
