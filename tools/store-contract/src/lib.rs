//! The test suite that every back-end must pass: one test per sentence of the promises in
//! `cassmail-store`, and random histories compared with the memory store.
//!
//! To test a new back-end:
//!
//! 1. Add this crate as a dev-dependency, and write `tests/contract.rs` with a type that creates a
//!    store, reopens it, crashes it, fills it and damages it: a [`Subject`]. It owns everything it
//!    needs (a folder, a keyspace), and cleans up in its `Drop`.
//! 2. Write one line below it:
//!
//!    ```text
//!    cassmail_store_contract::contract_tests!(MyStore);
//!    ```
//!
//!    A store that writes to a disk adds `encrypted_contract_tests!(MyStore);`. One that caches
//!    summaries adds `summary_contract_tests!(MyStore);`.
//!
//! 3. Run `cargo test`. Every test appears as `contract::<sentence>` or `model::<sentence>`; the
//!    doc comment of the function with that name says which promise it is about.
//!
//! There is one macro and one list, so no test can be left out; `cargo xtask ci` compares the
//! numbers of tests. Each test gets a fresh subject on a current-thread runtime of its own with
//! timers and sockets enabled, and all may run at once. No test sleeps: when an operation returns,
//! its promise must be true. The shortest example is `crates/store/tests/memory.rs`.
//!
//! Not in this crate, on purpose: anything that only one engine has (torn files, lost syncs,
//! timeouts of a cluster). Such tests are in the crate of that engine.
//!
//! Read first: [`Subject`], then [`delivery`].

#![expect(clippy::missing_panics_doc, reason = "a test panics in order to fail")]

pub mod accounts;
pub mod addresses;
pub mod adoption;
pub mod audit;
mod back_end;
pub mod changes;
pub mod closing;
pub mod concurrency;
pub mod crash;
pub mod delivery;
mod encrypted;
mod fixture;
pub mod folders;
pub mod item_sets;
pub mod keys;
mod list;
pub mod lookup;
pub mod model;
pub mod queue;
pub mod reading;
pub mod removal;
pub mod renaming;
pub mod retry;
pub mod room;
mod samples;
pub mod seen;
pub mod small_records;
mod subject;
pub mod traces;
pub mod trash;
pub mod usages;

pub use back_end::BackEnd;
pub use encrypted::{Encrypted, key_id, keyring, set_keys};
pub use fixture::Fixture;
#[doc(hidden)]
pub use list::compiled;
pub use subject::Subject;
