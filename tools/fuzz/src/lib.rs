//! Fuzz tests for every parser and every protocol session.
//!
//! A [`Target`] is a plain function over bytes that panics when something that must always hold
//! does not. Two drivers call the same functions: the one of this crate, on stable Rust, which
//! mutates seeds at random (`cargo lab fuzz`, ten seconds each in CI), and libFuzzer, which is
//! guided by coverage (`cargo lab fuzz guided`, in the workspace `fuzz/`).
//!
//! Every finding becomes a transcript or a test next to the code before it is fixed.
//!
//! Not in this crate, on purpose: anything that is shipped; access to private parts of crates, so
//! that every target uses the code as its callers do.
//!
//! Read first: [`Target`], `targets/mod.rs`, `driver.rs`.

mod corpus;
mod driver;
mod mutation;
mod pieces;
mod targets;

pub use corpus::seeds;
pub use driver::{Finding, HANG_TIMEOUT, OnHang, Plan, TargetReport, fault, run, run_all};
pub use targets::{TARGETS, Target, find};
