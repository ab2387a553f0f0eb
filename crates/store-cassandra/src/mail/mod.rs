//! Receives, lists, reads and removes messages.
//!
//! Read `delivery.rs` first: its top has the order of the durable steps. Then `maildrops.rs`, which
//! implements the trait `Maildrops`, and `buckets.rs`: a mailbox is divided into partitions.

pub(crate) mod bodies;
mod body_writer;
pub(crate) mod bucket_retirement;
pub(crate) mod bucket_rotation;
pub(crate) mod buckets;
pub(crate) mod current_key;
pub(crate) mod deferral;
pub(crate) mod delivery;
pub(crate) mod envelope;
pub(crate) mod first_use;
pub(crate) mod frames;
mod inline_copies;
pub(crate) mod listing;
pub(crate) mod location_cache;
pub(crate) mod maildrops;
pub(crate) mod message_lock;
pub(crate) mod removal;
pub(crate) mod row_time;
pub(crate) mod row_writing;
mod spool;
pub(crate) mod spool_mark;
pub(crate) mod spool_sweep;
pub(crate) mod trash;
pub(crate) mod trash_row;
