//! Runs steps, reports how each ended, and sums up the results.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::process::Command;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use xtask::command::{say, show};

use super::failure_log::{Failure, FailureLog};
use super::process::{self, ProgramResult};
use super::step::Step;
use super::tally::{Tally, failed_test, is_passed_test, is_skip_notice};
use super::watchdog::{HANG_TIMEOUT, Watchdog};

/// The number of steps whose time the summary repeats.
const SLOWEST_STEP_COUNT: usize = 10;

/// Runs the steps of CI. Several lanes may use it side by side.
#[derive(Debug)]
pub(super) struct TestRunner {
    began_at: Instant,
    hang_timeout: Duration,
    failure_log: FailureLog,
    /// What has failed in earlier runs on the same sources.
    earlier_failures: BTreeSet<Failure>,
    results: Mutex<Vec<StepResult>>,
}

#[derive(Debug)]
struct StepResult {
    name: String,
    tally: Tally,
    duration: Duration,
    failure: Option<Failure>,
}

impl TestRunner {
    /// # Errors
    /// When the log cannot be read.
    #[expect(clippy::disallowed_methods, reason = "programs run in real time")]
    pub(super) fn new(failure_log: FailureLog) -> Result<Self> {
        Ok(Self {
            began_at: Instant::now(),
            hang_timeout: HANG_TIMEOUT,
            earlier_failures: failure_log.read()?,
            failure_log,
            results: Mutex::default(),
        })
    }

    /// The time since the start of CI.
    pub(super) fn elapsed(&self) -> Duration {
        self.began_at.elapsed()
    }

    pub(super) fn tally(&self) -> Tally {
        let mut sum = Tally::default();
        for result in self.results().iter() {
            sum += result.tally;
        }
        sum
    }

    /// Runs a step under a watchdog, and returns its result.
    ///
    /// # Errors
    /// When it cannot be started; failed tests are counted.
    pub(super) fn run(&self, step: Step) -> Result<Tally> {
        let mut watchdog = Watchdog::new(self.hang_timeout + step.extra_time);
        let ended = process::run(step.command, |output, now| watchdog.finds_hang(output, now))?;

        let mut tally = if step.has_harness {
            Tally::of(&ended.output)
        } else {
            Tally::one(ended.has_succeeded())
        };
        // A program that dies or hangs says of no test that it failed.
        if !ended.has_succeeded() && tally.failed == 0 {
            tally.failed = 1;
            tally.skipped = tally.skipped.saturating_sub(1);
        }

        let failure = (tally.failed > 0).then(|| Failure {
            step: step.name.clone(),
            details: failure_details(&ended, watchdog),
        });
        if let Some(failure) = &failure {
            self.failure_log.append(failure)?;
        }

        self.report(&step.name, tally, &ended);
        self.results().push(StepResult {
            name: step.name,
            tally,
            duration: ended.duration,
            failure,
        });
        Ok(tally)
    }

    /// Runs a build or an installation, and stops it after `timeout`.
    ///
    /// # Errors
    /// When it cannot be started.
    pub(super) fn prepare(&self, command: Command, timeout: Duration) -> Result<ProgramResult> {
        let name = show(&command);
        let ended = process::run(command, |_, elapsed| elapsed >= timeout)?;
        say(&self.heading(&name, ended.duration));
        Ok(ended)
    }

    /// The last lines of a run. They repeat each failure: a long output may be cut to its end.
    pub(super) fn summary(&self) -> String {
        let tally = self.tally();
        let mut results = self.results();
        results.sort_by_key(|result| Reverse(result.duration));

        let mut lines = vec!["the slowest steps:".to_owned()];
        for result in results.iter().take(SLOWEST_STEP_COUNT) {
            lines.push(format!(
                "{:8} s  {}",
                result.duration.as_secs(),
                result.name
            ));
        }

        if tally.skipped > 0 {
            lines.push("left out: the tests that were skipped above".to_owned());
        }

        let failures: Vec<_> = results.iter().flat_map(|result| &result.failure).collect();
        for failure in &self.earlier_failures {
            if !failures.contains(&failure) {
                lines.push(format!(
                    "failed in an earlier run on these sources: {failure}"
                ));
            }
        }
        lines.extend(failures.iter().map(|failure| format!("failed: {failure}")));

        lines.push(tally.line());
        lines.join("\n")
    }

    fn heading(&self, name: &str, duration: Duration) -> String {
        let minutes = self.elapsed().as_secs() / 60;
        format!("[{minutes:2} min] {:4} s  {name}", duration.as_secs())
    }

    /// One line for what went well; where something failed, all but the tests that passed.
    fn report(&self, name: &str, tally: Tally, ended: &ProgramResult) {
        let mut text = format!("{}: {}", self.heading(name, ended.duration), tally.line());
        let is_wanted =
            |line: &&String| (tally.failed > 0 && !is_passed_test(line)) || is_skip_notice(line);
        for line in ended.output.iter().filter(is_wanted) {
            text.push_str("\n    ");
            text.push_str(line);
        }

        // In one piece: another lane speaks, too.
        say(&text);
    }

    fn results(&self) -> MutexGuard<'_, Vec<StepResult>> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Names the tests that have failed, and those that hang.
fn failure_details(ended: &ProgramResult, watchdog: Watchdog) -> String {
    let failed_tests = ended.output.iter().filter_map(|line| failed_test(line));
    let mut details: Vec<_> = failed_tests.map(str::to_owned).collect();
    if ended.status.is_none() {
        details.push(watchdog.describe_hang(&ended.output));
    }
    details.join(" ")
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;
    use xtask::command::command;

    use super::*;

    fn runner(folder: &TempDir) -> TestRunner {
        TestRunner::new(FailureLog::at(folder.path().join("failures"))).unwrap()
    }

    fn program(script: &str) -> Step {
        Step {
            name: "program".to_owned(),
            has_harness: true,
            ..Step::task(command("sh", &["-c", script]))
        }
    }

    #[test]
    fn a_test_program_that_hangs_has_failed() {
        let folder = TempDir::new().unwrap();
        let runner = TestRunner {
            hang_timeout: Duration::ZERO,
            ..runner(&folder)
        };

        assert_eq!(runner.run(program("sleep 600")).unwrap(), Tally::one(false));
        let summary = runner.summary();
        assert!(
            summary.contains("failed: program no result for 0 minutes"),
            "{summary}"
        );
    }

    #[test]
    fn a_test_that_fails_once_and_then_passes_is_named_in_the_last_lines() {
        let folder = TempDir::new().unwrap();
        let last_lines = |script| {
            let runner = runner(&folder);
            runner.run(program(script)).unwrap();
            let summary = runner.summary();
            summary
                .lines()
                .skip(2)
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };

        assert_eq!(
            last_lines("echo 'test a::b ... FAILED'; exit 101"),
            ["failed: program a::b", "0 passed, 1 failed, 0 skipped"]
        );
        for _run in 0..2 {
            assert_eq!(
                last_lines("echo 'test a::b ... ok'"),
                [
                    "failed in an earlier run on these sources: program a::b",
                    "1 passed, 0 failed, 0 skipped"
                ]
            );
        }
    }
}
