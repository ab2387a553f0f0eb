//! Copies everything from one store to another, between memory and the embedded store. Copies to
//! Cassandra are in `tests/cluster`.
//!
//! Read first: [`sample_store`], the data that is copied.

mod between;
mod contents;
mod folders;
mod history;
mod imap_inbox;
mod interrupted;
mod passes;
mod sample_store;
mod uids;
