//! Decides from the output of a test program whether it hangs.

use std::time::Duration;

/// Maximum time without the result of a test.
pub(super) const HANG_TIMEOUT: Duration = Duration::from_mins(15);

/// The prefix of a line by which a long test reports progress. The test's name follows.
const PROGRESS_PREFIX: &str = "progress: ";

/// Follows one program. All times are since its start.
#[derive(Debug, Default)]
pub(super) struct Watchdog {
    timeout: Duration,
    lines_read: usize,
    last_progress: Duration,
    /// The running tests that the harness has called slow, which it does after a minute.
    slow_tests: Vec<String>,
}

impl Watchdog {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            ..Self::default()
        }
    }

    /// Reads the new lines of the output so far, and returns whether the program hangs.
    pub(super) fn finds_hang(&mut self, output: &[String], now: Duration) -> bool {
        for line in &output[self.lines_read..] {
            self.read(line, now);
        }
        self.lines_read = output.len();

        now >= self.last_progress + self.timeout
    }

    /// Says which tests of a stopped program have no result.
    ///
    /// With one thread, the harness reports no slow tests, but prints `test a::b ... ` before it
    /// runs the test. The last line then names the test that was running.
    pub(super) fn describe_hang(self, output: &[String]) -> String {
        let unfinished_line = output.last().filter(|line| line.ends_with(" ... "));

        let mut tests = self.slow_tests;
        tests.extend(unfinished_line.and_then(|line| finished_test(line).map(str::to_owned)));

        let minutes = self.timeout.as_secs() / 60;
        tests.insert(0, format!("no result for {minutes} minutes"));
        tests.join(": ")
    }

    fn read(&mut self, line: &str, now: Duration) {
        self.slow_tests.extend(slow_test(line).map(str::to_owned));
        let finished_name = finished_test(line);
        self.slow_tests
            .retain(|test| Some(&**test) != finished_name);

        if finished_name.is_some() || line.starts_with(PROGRESS_PREFIX) {
            self.last_progress = now;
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
fn finished_test(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix("test ")?.split_once(" ... ")?;
    Some(name.trim_end_matches(" - should panic"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: &str = "test a has been running for over 60 seconds";

    /// When and why a program is stopped that prints each line in the given minute.
    fn hang(lines: &[(u64, &str)]) -> (u64, String) {
        let mut watchdog = Watchdog::new(HANG_TIMEOUT);
        let mut output = Vec::new();

        let minute = (0..100).find(|&minute| {
            let new_lines = lines.iter().filter(|(at, _)| *at == minute);
            output.extend(new_lines.map(|(_, line)| (*line).to_owned()));
            watchdog.finds_hang(&output, Duration::from_mins(minute))
        });
        (minute.unwrap(), watchdog.describe_hang(&output))
    }

    #[test]
    fn a_test_that_hangs_is_named() {
        let lines = [(1, SLOW), (10, "test b ... ok"), (20, "other output")];
        assert_eq!(hang(&lines), (25, "no result for 15 minutes: a".to_owned()));
    }

    #[test]
    fn a_slow_test_may_finish_or_show_progress() {
        for (line, description) in [
            ("test a ... ok", "no result for 15 minutes"),
            ("test a - should panic ... ok", "no result for 15 minutes"),
            ("progress: a", "no result for 15 minutes: a"),
        ] {
            assert_eq!(hang(&[(1, SLOW), (9, line)]), (24, description.to_owned()));
        }
    }
}
