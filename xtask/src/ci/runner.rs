//! Runs steps, reports how each ended, and sums up the results.

use std::process::Command;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;
use xtask::command::{say, show};

use super::budget::Budget;
use super::journal::Journal;
use super::process::{self, ProgramResult};
use super::step::Step;
use super::tally::{Tally, failed_test, is_passed_test, is_skip_notice};
use super::watchdog::{HANG_TIMEOUT, Stop, Watchdog, finished_test};

/// Runs the steps of CI. Several lanes may use it side by side.
#[derive(Debug)]
pub(super) struct TestRunner<'a> {
    budget: Budget,
    hang_timeout: Duration,
    journal: Option<&'a Journal>,
    results: Mutex<Results>,
}

#[derive(Debug, Default)]
struct Results {
    tally: Tally,
    /// One line for each program that failed, with the names of its failed tests.
    failures: Vec<String>,
}

impl<'a> TestRunner<'a> {
    pub(super) fn new(budget: Budget, journal: Option<&'a Journal>) -> Self {
        Self {
            budget,
            hang_timeout: HANG_TIMEOUT,
            journal,
            results: Mutex::default(),
        }
    }

    pub(super) fn tally(&self) -> Tally {
        self.results().tally
    }

    pub(super) fn failures(&self) -> Vec<String> {
        self.results().failures.clone()
    }

    /// Whether [`Self::run`] would start the step now, so that what it needs has to be prepared.
    pub(super) fn would_run(&self, step: &Step) -> bool {
        self.earlier_result(step).is_none() && (step.is_core || !self.budget.is_over())
    }

    /// Runs a step, unless it has passed earlier or has to be skipped. Returns its result.
    ///
    /// # Errors
    /// When it cannot be started; failed tests are counted.
    pub(super) fn run(&self, step: Step) -> Result<Tally> {
        if !self.would_run(&step) {
            let (name, tally) = match self.earlier_result(&step) {
                Some(tally) => (step.name + ", in an earlier run", tally),
                None => (step.name, Tally::skipped(step.test_count)),
            };
            self.report(&name, tally, Duration::ZERO, &[]);
            return Ok(tally);
        }
        let (ended, hang) = self.watch(
            step.command,
            step.is_core,
            self.hang_timeout + step.extra_time,
        )?;
        let mut tally = if step.has_harness {
            Tally::of(&ended.output)
        } else {
            Tally::one(ended.has_succeeded())
        };
        // A program that dies or hangs says of no test that it failed.
        if (ended.has_failed() || hang.is_some()) && tally.failed == 0 {
            tally.failed = 1;
            tally.skipped = tally.skipped.saturating_sub(1);
        }
        let title = hang.map_or_else(
            || step.name.clone(),
            |hang| format!("{}: {hang}", step.name),
        );
        self.report(&title, tally, ended.duration, &ended.output);
        if let Some(journal) = self.journal.filter(|_| ended.has_succeeded()) {
            journal.record(&step.name, tally)?;
        }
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

    fn earlier_result(&self, step: &Step) -> Option<Tally> {
        self.journal?.get(&step.name)
    }

    /// Runs a program under a watchdog. If it hangs, also returns a text that names the tests.
    fn watch(
        &self,
        command: Command,
        is_core: bool,
        timeout: Duration,
    ) -> Result<(ProgramResult, Option<String>)> {
        let (mut watchdog, mut stop) = (Watchdog::new(timeout), None);
        let ended = process::run(command, |output, elapsed| {
            stop = watchdog.check(output, elapsed, !is_core && self.budget.is_over());
            stop.is_some()
        })?;
        let Some(Stop::Hang(mut tests)) = stop else {
            return Ok((ended, None));
        };
        let unfinished = ended.output.last().filter(|line| line.ends_with(" ... "));
        tests.extend(
            unfinished
                .and_then(|line| finished_test(line))
                .map(str::to_owned),
        );
        let minutes = timeout.as_secs() / 60;
        tests.insert(0, format!("no result for {minutes} minutes"));
        Ok((ended, Some(tests.join(": "))))
    }

    fn heading(&self, name: &str, duration: Duration) -> String {
        let minutes = self.budget.used().as_secs() / 60;
        format!("[{minutes:2} min] {:4} s  {name}", duration.as_secs())
    }

    /// One line for what went well; where something failed, all but the tests that passed.
    fn report(&self, name: &str, tally: Tally, duration: Duration, output: &[String]) {
        let mut results = self.results();
        results.tally += tally;
        if tally.failed > 0 {
            let tests: Vec<_> = output.iter().filter_map(|line| failed_test(line)).collect();
            results.failures.push(format!("{name} {}", tests.join(" ")));
        }
        let mut text = format!("{}: {}", self.heading(name, duration), tally.line());
        let is_wanted =
            |line: &&String| (tally.failed > 0 && !is_passed_test(line)) || is_skip_notice(line);
        for line in output.iter().filter(is_wanted) {
            text.push_str("\n    ");
            text.push_str(line);
        }
        // In one piece: another lane speaks, too.
        say(&text);
    }

    fn results(&self) -> MutexGuard<'_, Results> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use xtask::command::command;

    use super::*;

    fn task(name: &str, script: &str) -> Step {
        Step {
            name: name.to_owned(),
            ..Step::task(command("sh", &["-c", script]))
        }
    }

    #[test]
    fn only_the_core_runs_after_the_budget() {
        let runner = TestRunner::new(Budget::of(Duration::ZERO), None);
        runner.run(task("rest", "false")).unwrap();
        runner.run(task("core", "true").in_core()).unwrap();
        assert_eq!(runner.tally().line(), "1 passed, 0 failed, 1 skipped");
    }

    #[test]
    fn a_test_program_that_hangs_has_failed() {
        let runner = TestRunner {
            hang_timeout: Duration::ZERO,
            ..TestRunner::new(Budget::of(Duration::MAX), None)
        };
        let step = Step {
            has_harness: true,
            ..task("endless", "sleep 600")
        };
        assert_eq!(runner.run(step).unwrap(), Tally::one(false));
        assert_eq!(runner.failures(), ["endless: no result for 0 minutes "]);
    }

    #[test]
    fn a_second_run_repeats_only_what_has_failed_or_was_skipped() {
        let open = || {
            let locate = || {
                let name = format!("cassmail-ci-journal-{}", std::process::id());
                Ok(Some(std::env::temp_dir().join(name)))
            };
            Journal::open(locate).unwrap()
        };
        let run = |budget, scripts: [&str; 3]| {
            let journal = open();
            let runner = TestRunner::new(Budget::of(budget), journal.as_ref());
            runner.run(task("a", scripts[0]).in_core()).unwrap();
            runner.run(task("b", scripts[1]).in_core()).unwrap();
            runner.run(task("c", scripts[2])).unwrap();
            runner.tally().line()
        };
        let first = run(Duration::ZERO, ["true", "false", "true"]);
        assert_eq!(first, "1 passed, 1 failed, 1 skipped");
        let second = run(Duration::MAX, ["false", "true", "true"]);
        assert_eq!(second, "3 passed, 0 failed, 0 skipped");
        open().unwrap().remove().unwrap();
        assert_eq!(
            run(Duration::MAX, ["false"; 3]),
            "0 passed, 3 failed, 0 skipped"
        );
    }
}
