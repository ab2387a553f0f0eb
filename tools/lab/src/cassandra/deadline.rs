//! Waits with a time limit.

use std::fmt::Display;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use cassmail_testbed::Wait;

/// Measures the time since its start.
pub(super) struct Stopwatch(Instant);

impl Stopwatch {
    #[expect(
        clippy::disallowed_methods,
        reason = "real processes are waited for, no clock that a test could turn"
    )]
    pub(super) fn start() -> Self {
        Self(Instant::now())
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }

    /// The time in seconds with one decimal, for output.
    pub(super) fn shown(&self) -> String {
        format!("{:.1} s", self.elapsed().as_secs_f64())
    }
}

/// The result of one attempt.
pub(crate) enum Attempt {
    Done,
    /// Not yet, with the reason.
    NotYet(String),
}

impl Attempt {
    /// Takes an error as a reason to try again.
    pub(crate) fn of<T>(result: Result<T, impl Display>) -> Self {
        result.map_or_else(|error| Self::NotYet(format!("{error:#}")), |_| Self::Done)
    }

    pub(crate) fn done_if(is_done: bool, reason: impl Display) -> Self {
        Self::of(is_done.then_some(()).ok_or(reason))
    }
}

/// Repeats `attempt` until it is done, as [`wait_with`] does, ten times a second.
pub(crate) fn wait(
    what: &str,
    limit: Duration,
    attempt: impl FnMut() -> Result<Attempt>,
) -> Result<()> {
    wait_with(what, Wait::up_to(limit), attempt)
}

/// Repeats `attempt` until it is done. Fails at once with its error, or at the time limit with the
/// reason of the last attempt.
pub(crate) fn wait_with(
    what: &str,
    wait: Wait,
    mut attempt: impl FnMut() -> Result<Attempt>,
) -> Result<()> {
    let watch = Stopwatch::start();
    let waited = wait.until_ok(|| match attempt() {
        Ok(Attempt::NotYet(reason)) => Err(reason),
        result => Ok(result.map(drop)),
    });
    let seconds = watch.elapsed().as_secs();
    waited.unwrap_or_else(|reason| bail!("{what}: not within {seconds} s; {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_names_the_missing_condition() {
        let attempt = || Ok(Attempt::NotYet("node 2 is silent".to_owned()));
        let error = wait("ring", Duration::ZERO, attempt)
            .unwrap_err()
            .to_string();
        assert_eq!(error, "ring: not within 0 s; node 2 is silent");
    }

    #[test]
    fn an_error_ends_a_wait_at_once() {
        let attempt = || bail!("node 1 ended");
        let error = wait("ring", Duration::from_hours(1), attempt).unwrap_err();
        assert_eq!(error.to_string(), "node 1 ended");
    }
}
