//! Running tests one after the other, until the time is over.

use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use xtask::command::{say, show};

use super::budget::Budget;
use super::process::{self, ProgramResult};
use super::programs::TestProgram;
use super::tally::{Tally, failed_test, is_passed_test, is_skip_notice};

/// How long a program with a failed test may continue after the budget is spent: only at its end
/// does it say what went wrong.
const GRACE_PERIOD: Duration = Duration::from_mins(10);

/// Runs one program at a time and says how each ended; several lanes may run side by side.
#[derive(Debug)]
pub(super) struct TestRunner {
    budget: Budget,
    tally: Tally,
    /// One line for each program that failed, with the names of its failed tests.
    failures: Vec<String>,
}

impl TestRunner {
    pub(super) fn new(budget: Budget) -> Self {
        Self {
            budget,
            tally: Tally::default(),
            failures: Vec::new(),
        }
    }

    pub(super) fn tally(&self) -> Tally {
        self.tally
    }

    pub(super) fn failures(&self) -> &[String] {
        &self.failures
    }

    pub(super) fn is_over(&self) -> bool {
        self.budget.is_over()
    }

    /// Runs the tests of a program that the `filters` of the test harness select, in the
    /// environment that `configure` sets.
    ///
    /// # Errors
    /// When it cannot be run; failed tests are counted.
    pub(super) fn test(
        &mut self,
        program: &TestProgram,
        filters: &[&str],
        configure: impl FnOnce(&mut Command),
    ) -> Result<()> {
        if self.is_over() {
            return self.skip(program, filters);
        }
        let mut command = program.command();
        command.args(filters);
        configure(&mut command);
        let (ended, seconds) = self.run(command)?;
        let mut tally = Tally::of(&ended.output);
        // A program that dies says of no test that it failed.
        tally.failed += usize::from(ended.has_failed() && tally.failed == 0);
        self.report(&name_of(program, filters), tally, seconds, &ended.output);
        Ok(())
    }

    /// Counts the tests of a program that the `filters` select as skipped.
    ///
    /// # Errors
    /// When the program cannot list them.
    pub(super) fn skip(&mut self, program: &TestProgram, filters: &[&str]) -> Result<()> {
        let skipped = Tally::skipped(program.names(filters)?.len());
        self.report(&name_of(program, filters), skipped, 0.0, &[]);
        Ok(())
    }

    /// Runs something that is one test as a whole.
    ///
    /// # Errors
    /// When it cannot be run.
    pub(super) fn task(&mut self, command: Command) -> Result<()> {
        let name = show(&command);
        if let Some((ended, seconds)) = self.run_or_skip(command)? {
            self.report(
                &name,
                Tally::one(!ended.has_failed()),
                seconds,
                &ended.output,
            );
        }
        Ok(())
    }

    /// Runs a build or an installation that tests need. None if the time is over first; that counts
    /// as one skipped test, since the tests that are missing cannot be listed.
    ///
    /// # Errors
    /// When it cannot be run.
    pub(super) fn prepare(&mut self, command: Command) -> Result<Option<ProgramResult>> {
        let name = show(&command);
        let ended = self.run_or_skip(command)?;
        if let Some((_, seconds)) = &ended {
            say(&self.heading(&name, *seconds));
        }
        Ok(ended.map(|(ended, _)| ended))
    }

    fn run_or_skip(&mut self, command: Command) -> Result<Option<(ProgramResult, f32)>> {
        let name = show(&command);
        let ended = (!self.is_over()).then(|| self.run(command)).transpose()?;
        let seconds = ended.as_ref().map_or(0.0, |(_, seconds)| *seconds);
        let finished = ended.filter(|(ended, _)| ended.status.is_some());
        if finished.is_none() {
            self.report(&name, Tally::skipped(1), seconds, &[]);
        }
        Ok(finished)
    }

    /// Runs a program to its end, or to that of the time. Also returns its seconds.
    fn run(&self, command: Command) -> Result<(ProgramResult, f32)> {
        let (budget, before) = (self.budget, self.budget.used());
        let ended = process::run(command, |output| {
            budget.is_over() && (budget.is_over_by(GRACE_PERIOD) || Tally::of(output).failed == 0)
        })?;
        Ok((ended, budget.used().saturating_sub(before).as_secs_f32()))
    }

    fn heading(&self, name: &str, seconds: f32) -> String {
        let minutes = self.budget.used().as_secs() / 60;
        format!("[{minutes:2} min] {seconds:4.0} s  {name}")
    }

    /// One line for what went well; where something failed, all but the tests that passed.
    pub(super) fn report(&mut self, name: &str, tally: Tally, seconds: f32, output: &[String]) {
        self.tally += tally;
        if tally.failed > 0 {
            let tests: Vec<_> = output.iter().filter_map(|line| failed_test(line)).collect();
            self.failures.push(format!("{name} {}", tests.join(" ")));
        }
        let mut text = format!("{}: {}", self.heading(name, seconds), tally.line());
        let is_wanted =
            |line: &&String| (tally.failed > 0 && !is_passed_test(line)) || is_skip_notice(line);
        for line in output.iter().filter(is_wanted) {
            text.push_str("\n    ");
            text.push_str(line);
        }
        // In one piece: another lane speaks, too.
        say(&text);
    }
}

fn name_of(program: &TestProgram, filters: &[&str]) -> String {
    [&[&*program.folder, &*program.target], filters]
        .concat()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use xtask::command::command;

    use super::*;

    #[test]
    fn no_build_starts_after_the_time_and_that_counts_as_skipped() {
        let mut runner = TestRunner::new(Budget::of(Duration::ZERO));
        let built = runner.prepare(command("no-such-program", &[])).unwrap();
        assert!(built.is_none());
        assert_eq!(runner.tally(), Tally::skipped(1));
    }

    #[test]
    fn a_build_is_stopped_at_the_end_of_the_time() {
        let mut runner = TestRunner::new(Budget::of(Duration::from_millis(200)));
        let built = runner.prepare(command("sleep", &["600"])).unwrap();
        assert!(built.is_none());
        assert_eq!(runner.tally(), Tally::skipped(1));
    }
}
