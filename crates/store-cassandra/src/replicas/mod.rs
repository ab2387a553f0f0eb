//! Gives the right answer or a temporary error while replicas may lack data.
//!
//! After `ALTER KEYSPACE`, new replicas answer at once, but get the old rows only from a repair. A
//! quorum of them says "no such row", and what follows cannot be undone: a bounce, a short listing,
//! a record that is created over the real one.
//!
//! So the keyspace records the replication that is known to be complete (`stored.rs`), and each
//! process compares it with the actual one (`record.rs`). Where a quorum may miss a row, it reads
//! all replicas (`guard.rs`). After the repair, the operator raises the record (`confirm.rs`).

pub(crate) mod confirm;
pub(crate) mod guard;
pub(crate) mod record;
pub(crate) mod stored;
