//! One run of a test program, or of a program that is one test as a whole.

use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use xtask::command::show;

use super::programs::TestProgram;

/// The unit that CI runs, reports and records in its journal.
#[derive(Debug)]
pub(super) struct Step {
    /// The step's key in the journal, so it must be unique in a run of CI.
    pub(super) name: String,
    pub(super) command: Command,
    /// Whether the program prints a result for each test. Otherwise its exit code is the result.
    pub(super) has_harness: bool,
    /// The number of tests that count as skipped if the step does not run.
    pub(super) test_count: usize,
    /// Whether the step also runs when the time budget is spent.
    pub(super) is_core: bool,
    /// Added to the time for which the step may show no progress.
    pub(super) extra_time: Duration,
}

impl Step {
    /// The tests of a program that the filters select.
    ///
    /// # Errors
    /// The program cannot list its tests.
    pub(super) fn tests(program: &TestProgram, filters: &[&str]) -> Result<Self> {
        let name = [&[&*program.folder, &*program.target], filters]
            .concat()
            .join(" ");
        let mut command = program.command();
        command.args(filters);

        Ok(Self {
            name,
            command,
            has_harness: true,
            test_count: program.names(filters)?.len(),
            is_core: false,
            extra_time: Duration::ZERO,
        })
    }

    /// A step for each test that the filters select, so that the journal records each of them.
    ///
    /// # Errors
    /// The program cannot list its tests.
    pub(super) fn each_test(program: &TestProgram, filters: &[&str]) -> Result<Vec<Self>> {
        let names = program.names(filters)?;
        names
            .iter()
            .map(|name| Self::tests(program, &["--exact", name]))
            .collect()
    }

    /// A program whose exit code is the result.
    pub(super) fn task(command: Command) -> Self {
        Self {
            name: show(&command),
            command,
            has_harness: false,
            test_count: 1,
            is_core: false,
            extra_time: Duration::ZERO,
        }
    }

    /// Makes the step a part of the core, which also runs when the time budget is spent.
    pub(super) fn in_core(mut self) -> Self {
        self.is_core = true;
        self
    }

    /// Gives the step time for an optimized build of its own, or for a very long test.
    pub(super) fn with_extra_time(mut self) -> Self {
        self.extra_time = Duration::from_hours(1);
        self
    }

    /// Gives a step of the lowest priority the time to wait until all others have ended.
    pub(super) fn in_background(mut self) -> Self {
        self.extra_time = Duration::from_hours(6);
        self
    }

    /// Sets the step's environment, and adds `description` to the step's name.
    pub(super) fn with(mut self, description: &str, configure: impl FnOnce(&mut Command)) -> Self {
        self.name = format!("{} ({description})", self.name);
        configure(&mut self.command);
        self
    }
}
