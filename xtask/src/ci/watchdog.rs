//! Decides from the output of a test program when it is stopped, and whether that is a failure.
//!
//! The end of the budget must not hide a hang. So a program is stopped for the budget only when it
//! has just shown progress, and no test is left that was already slow when the budget ended.

use std::time::Duration;

use super::tally::failed_test;

/// Maximum time without the result of a test. The longest test waits for ten minutes.
pub(super) const HANG_TIMEOUT: Duration = Duration::from_mins(15);

/// The prefix of a line by which a long test reports progress. The test's name follows.
const PROGRESS_PREFIX: &str = "progress: ";

/// Why a program is stopped.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// The program's remaining tests count as skipped.
    BudgetSpent,
    /// The program hangs, which is a failure. These tests have no result.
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
    /// `None` until the budget is spent.
    overtime: Option<Overtime>,
    /// Whether a test has failed. The harness prints the reason only when the program ends.
    has_failure: bool,
}

/// The time after the end of the budget.
#[derive(Debug)]
struct Overtime {
    start: Duration,
    /// The tests that were slow at `start`, and have shown no progress since.
    stalled_tests: Vec<String>,
}

impl Watchdog {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            ..Self::default()
        }
    }

    /// Reads the new lines of the output so far. Returns `None` while the program may continue.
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

        let overtime = self.overtime.get_or_insert_with(|| Overtime {
            start: now,
            stalled_tests: self.slow_tests.clone(),
        });
        let has_timed_out = now >= overtime.start + self.timeout;
        if !overtime.stalled_tests.is_empty() {
            return has_timed_out.then(|| Stop::Hang(overtime.stalled_tests.clone()));
        }

        let has_progressed = self.last_progress > overtime.start;
        (has_timed_out || (has_progressed && !self.has_failure)).then_some(Stop::BudgetSpent)
    }

    fn read(&mut self, line: &str, now: Duration) {
        self.has_failure |= failed_test(line).is_some();

        self.slow_tests.extend(slow_test(line).map(str::to_owned));
        let finished_name = finished_test(line);
        self.slow_tests
            .retain(|test| Some(&**test) != finished_name);

        if let Some(name) = finished_name.or_else(|| line.strip_prefix(PROGRESS_PREFIX)) {
            self.last_progress = now;
            if let Some(overtime) = &mut self.overtime {
                overtime.stalled_tests.retain(|test| test != name);
            }
        }
    }
}

/// The name in `test a::b has been running for over 60 seconds`.
fn slow_test(line: &str) -> Option<&str> {
    let (name, _) = line
        .strip_prefix("test ")?
        .split_once(" has been running for over ")?;
    Some(name)
}

/// The name in `test a::b ... ok`.
///
/// With one thread, the harness reports no slow tests, but prints `test a::b ... ` before it runs
/// the test. The last line of a stopped program then names the test that was running.
pub(super) fn finished_test(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix("test ")?.split_once(" ... ")?;
    Some(name.trim_end_matches(" - should panic"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: &str = "test a has been running for over 60 seconds";

    /// When and why a program is stopped that prints each line in the given minute.
    fn stop(lines: &[(u64, &str)], budget: u64) -> (u64, Stop) {
        let mut watchdog = Watchdog::new(HANG_TIMEOUT);
        let mut output = Vec::new();

        (0..100)
            .find_map(|minute| {
                let new_lines = lines.iter().filter(|(at, _)| *at == minute);
                output.extend(new_lines.map(|(_, line)| (*line).to_owned()));
                let stop =
                    watchdog.check(&output, Duration::from_mins(minute), minute >= budget)?;
                Some((minute, stop))
            })
            .unwrap()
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
