//! Decides from the output of a test program when it is stopped, and whether that is a failure.
//!
//! The end of the budget must not hide a hang. So a program is stopped for the budget only when it
//! has just shown progress, and no test is left that was already slow when the budget ended.

use std::time::Duration;

use super::tally::failed_test;

/// Maximum time without the result of a test. The longest test waits for ten minutes.
pub(super) const HANG_TIMEOUT: Duration = Duration::from_mins(15);

/// How a test with many cases says that it does not hang; its name follows.
const PROGRESS: &str = "progress: ";

/// Why a program is stopped.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// Its remaining tests count as skipped.
    BudgetSpent,
    /// It has failed. These tests have no result.
    Hang(Vec<String>),
}

/// Follows one program. All times are since its start.
#[derive(Debug, Default)]
pub(super) struct Watchdog {
    timeout: Duration,
    lines_read: usize,
    last_progress: Duration,
    /// The running tests that the harness has called slow, which it does after a minute.
    slow_tests: Vec<String>,
    /// When the budget ended, and the slow tests of that time that have shown no progress since.
    overtime: Option<(Duration, Vec<String>)>,
    /// Whether a test has failed. Only at its end does the program say why.
    has_failure: bool,
}

impl Watchdog {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            ..Self::default()
        }
    }

    /// Reads the new lines of the output so far. None while the program may continue.
    pub(super) fn check(
        &mut self,
        output: &[String],
        now: Duration,
        is_budget_spent: bool,
    ) -> Option<Stop> {
        for line in &output[self.lines_read..] {
            self.read(line, now);
        }
        self.lines_read = output.len();
        if now >= self.last_progress + self.timeout {
            return Some(Stop::Hang(self.slow_tests.clone()));
        }
        if !is_budget_spent {
            return None;
        }
        let (since, awaited) = self
            .overtime
            .get_or_insert_with(|| (now, self.slow_tests.clone()));
        let is_late = now >= *since + self.timeout;
        if !awaited.is_empty() {
            return is_late.then(|| Stop::Hang(awaited.clone()));
        }
        (is_late || self.last_progress > *since && !self.has_failure).then_some(Stop::BudgetSpent)
    }

    fn read(&mut self, line: &str, now: Duration) {
        self.has_failure |= failed_test(line).is_some();
        self.slow_tests.extend(slow_test(line).map(str::to_owned));
        let finished = finished_test(line);
        self.slow_tests.retain(|test| Some(&**test) != finished);
        if let Some(name) = finished.or_else(|| line.strip_prefix(PROGRESS)) {
            self.last_progress = now;
            if let Some((_, awaited)) = &mut self.overtime {
                awaited.retain(|test| test != name);
            }
        }
    }
}

/// The name in `test a::b has been running for over 60 seconds`.
fn slow_test(line: &str) -> Option<&str> {
    Some(
        line.strip_prefix("test ")?
            .split_once(" has been running for over ")?
            .0,
    )
}

/// The name in `test a::b ... ok`. With one thread the harness calls no test slow, but prints the
/// beginning of this line before the test; then it is the last line of a program that was stopped.
pub(super) fn finished_test(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix("test ")?.split_once(" ... ")?;
    Some(name.trim_end_matches(" - should panic"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: &str = "test a has been running for over 60 seconds";

    /// The minute in which a program is stopped that prints these lines in these minutes.
    fn stop(lines: &[(u64, &str)], budget: u64) -> (u64, Stop) {
        let (mut watchdog, mut output) = (Watchdog::new(HANG_TIMEOUT), Vec::new());
        let stopped = (0..100).find_map(|minute| {
            let printed = lines.iter().filter(|(at, _)| *at == minute);
            output.extend(printed.map(|(_, line)| (*line).to_owned()));
            let stop = watchdog.check(&output, Duration::from_mins(minute), minute >= budget);
            Some((minute, stop?))
        });
        stopped.unwrap()
    }

    #[test]
    fn a_test_that_hangs_is_named_whenever_the_budget_ends() {
        let lines = [(1, SLOW), (10, "test b ... ok"), (20, "other output")];
        for budget in 1..100 {
            let hang = Stop::Hang(vec!["a".to_owned()]);
            assert_eq!(stop(&lines, budget), (25.min(budget + 15), hang));
        }
    }

    #[test]
    fn after_the_budget_a_slow_test_may_finish_or_show_progress() {
        for line in [
            "test a ... ok",
            "test a - should panic ... ok",
            "progress: a",
        ] {
            let lines = [(1, SLOW), (6, "test b ... ok"), (9, line)];
            assert_eq!(stop(&lines, 5), (9, Stop::BudgetSpent), "{line}");
        }
    }

    #[test]
    fn after_the_budget_a_program_with_a_failure_gets_time_to_explain_it() {
        let lines = [(1, "test a ... FAILED"), (10, "test b ... ok")];
        assert_eq!(stop(&lines, 5), (20, Stop::BudgetSpent));
    }
}
