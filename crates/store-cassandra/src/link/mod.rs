//! Slows senders down to what the link to the other data centers carries.
//!
//! Cassandra gives a write two seconds. With more bytes in flight than the link carries in that
//! time, writes time out although they arrive, and are repeated, hinted and healed. So all bodies
//! of a node pass one window (`window.rs`), whose size follows the latency of its writes
//! (`congestion.rs`). How long a message waits for it is in `transfer.rs`. Writes without a body,
//! such as removals and heartbeats, never wait.

pub(crate) mod congestion;
pub(crate) mod transfer;
pub(crate) mod window;
