//! The checks of incoming mail, on a small internet of real programs: knot behind unbound, dkimpy,
//! Postfix, rspamd with ClamAV, and Thunderbird. Each test has a network of its own.

mod crash;
mod detours;
mod dns_faults;
mod filter;
mod forgery;
mod memory;
mod names;
mod postfix;
mod rspamd;
pub(crate) mod scene;
