//! Time limits of tests.

use std::time::{Duration, Instant};

/// A moment by which something must have happened.
#[derive(Debug, Clone, Copy)]
pub struct Deadline(Instant);

impl Deadline {
    /// The moment after `limit` from now.
    #[expect(
        clippy::disallowed_methods,
        reason = "tests wait for real processes in real time"
    )]
    pub fn after(limit: Duration) -> Self {
        Self(Instant::now() + limit)
    }

    /// The time that is left; zero once the moment has passed.
    #[expect(
        clippy::disallowed_methods,
        reason = "tests wait for real processes in real time"
    )]
    pub fn left(self) -> Duration {
        self.0.saturating_duration_since(Instant::now())
    }

    /// Whether the moment has passed.
    pub fn passed(self) -> bool {
        self.left().is_zero()
    }
}
