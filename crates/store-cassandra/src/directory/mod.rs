//! Stores addresses, accounts, small records and the audit log.
//!
//! Read `accounts.rs` first: its top says when an account exists.

pub(crate) mod account_rows;
pub(crate) mod accounts;
pub(crate) mod address_mark;
mod adoption;
mod audit;
mod domain_version;
pub(crate) mod lookup;
pub(crate) mod name_lists;
pub(crate) mod record_cells;
mod record_writes;
mod small_records;
pub(crate) mod target_index;
pub(crate) mod target_walk;
