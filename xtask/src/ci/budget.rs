//! The time that CI may take.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result};
use xtask::setup::Extent;

/// Minutes after the start of CI in which tests outside of the core may run; then they are skipped.
/// Machines differ in speed, and CI has an end everywhere.
const MINUTES_VARIABLE: &str = "CI_MINUTES";

/// When CI started, in seconds since 1970. `.ci/run` says it: building this program counts, too.
const STARTED_VARIABLE: &str = "CI_STARTED";

/// For the ordinary run. `--full` has no limit by default.
const DEFAULT_BUDGET: Duration = Duration::from_hours(1);

/// A moment after which only the core runs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    started: SystemTime,
    length: Duration,
}

impl Budget {
    /// As the environment says.
    ///
    /// # Errors
    /// When it says something that is no number.
    pub(super) fn from_environment(extent: Extent) -> Result<Self> {
        let started =
            number(STARTED_VARIABLE)?.map(|started| UNIX_EPOCH + Duration::from_secs(started));
        let default = match extent {
            Extent::Ordinary => DEFAULT_BUDGET,
            Extent::Full => Duration::MAX,
        };
        Ok(Self {
            started: started.unwrap_or_else(now),
            length: number(MINUTES_VARIABLE)?.map_or(default, Duration::from_mins),
        })
    }

    /// A budget that starts now.
    #[cfg(test)]
    pub(super) fn of(length: Duration) -> Self {
        Self {
            started: now(),
            length,
        }
    }

    /// Since the start of CI.
    pub(super) fn used(self) -> Duration {
        now().duration_since(self.started).unwrap_or_default()
    }

    pub(super) fn is_over(self) -> bool {
        self.used() >= self.length
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the start is told by another process, in the time of the wall clock"
)]
fn now() -> SystemTime {
    SystemTime::now()
}

#[expect(
    clippy::disallowed_methods,
    reason = "CI services set variables, and no file of settings"
)]
fn number(name: &str) -> Result<Option<u64>> {
    let value = std::env::var(name).ok().filter(|value| !value.is_empty());
    let number = value.map(|value| value.parse());
    number
        .transpose()
        .with_context(|| format!("{name} is no number"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_programs_reduce_the_remaining_time() {
        let budget = Budget {
            started: now() - Duration::from_mins(10),
            length: Duration::from_mins(9),
        };
        assert!(budget.is_over());
        assert!(budget.used() >= Duration::from_mins(10));
    }

    #[test]
    fn without_a_budget_there_is_no_limit() {
        assert!(!Budget::of(Duration::MAX).is_over());
    }
}
