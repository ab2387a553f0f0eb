//! Gives the right answer or a temporary error while replicas may lack data.
//!
//! After `ALTER KEYSPACE`, new replicas answer at once, but get the old rows only from a repair. So
//! do nodes that were started empty. A quorum of them says "no such row", and what follows cannot
//! be undone: a bounce, a short listing, a record that is created over the real one.
//!
//! So the keyspace records the replication and the nodes that are known to be complete
//! (`record.rs`, `stored.rs`), and each process compares them with the actual ones (`view.rs`).
//! Some rows that every complete node has show the empty ones (`canaries.rs`, `canary_check.rs`).
//! Where a quorum may miss a row, the process reads all replicas (`guard.rs`), and tells the
//! operator (`incomplete.rs`), who raises the record after a repair (`confirm.rs`).
//!
//! Missing knowledge costs reads at more replicas. While all nodes answer, mail stops only if data
//! are known to be gone.

pub(crate) mod canaries;
mod canary_check;
pub(crate) mod confirm;
pub(crate) mod coordinators;
pub(crate) mod guard;
pub(crate) mod incomplete;
pub(crate) mod record;
pub(crate) mod stored;
pub(crate) mod survey;
pub(crate) mod view;
