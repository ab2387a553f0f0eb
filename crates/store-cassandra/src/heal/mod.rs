//! Lets mail go on while a data center is away, and brings it what it has missed afterwards.
//!
//! Read `breaker.rs` first.

pub(crate) mod breaker;
mod heal_queue;
mod healing;
mod probe;
