//! Retention: removes old mail automatically, by age, number and size.
//!
//! The rule of an account is its own, else that of its domain, else that of the configuration, for
//! age, number and octets each. Whatever the rule says, no mail is removed before it is as old as
//! the configured shortest time, which EXPIRE announces (RFC 2449 6.7). So the limits of number and
//! octets only remove mail that is older. This also holds if the clock is wrong: see
//! `trusted_clock`.

mod lease;
mod rule;
mod timeline;
mod trusted_clock;
mod worker;

pub use rule::{Days, RetentionLimits, RetentionMode, RetentionOptions, RetentionRule};
pub use timeline::{ClockDoubt, Today};
pub use trusted_clock::{ClockCheck, TrustedClock};
pub use worker::{DueMessages, PassProgress, PassReport, ProposedRule, RetentionWorker};
