//! One run of a test program, or of a program that is one test as a whole.

use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use xtask::command::show;

use super::coverage::TestId;
use super::programs::TestProgram;

/// The unit that CI runs and reports.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) name: String,
    pub(super) command: Command,
    /// Whether the program prints a result for each test. Otherwise its exit code is the result.
    pub(super) has_harness: bool,
    /// The tests that the harness will run.
    pub(super) tests: Vec<TestId>,
    /// Added to the time for which the step may show no progress.
    pub(super) extra_time: Duration,
}

impl Step {
    /// The tests of a program that the filters select.
    ///
    /// # Errors
    /// The program cannot list its tests.
    pub(super) fn tests(program: &TestProgram, filters: &[&str]) -> Result<Self> {
        let name = [&[&*program.name()], filters].concat().join(" ");
        let mut command = program.command();
        command.args(filters);

        Ok(Self {
            name,
            command,
            has_harness: true,
            tests: program.selected(filters)?,
            extra_time: Duration::ZERO,
        })
    }

    /// A step for each test that the filters select.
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
            tests: Vec::new(),
            extra_time: Duration::ZERO,
        }
    }

    /// Gives the step time for an optimized build of its own, or for a very long test.
    pub(super) fn with_extra_time(mut self) -> Self {
        self.extra_time = Duration::from_hours(1);
        self
    }

    /// Sets the step's environment, and adds `description` to the step's name.
    pub(super) fn with(mut self, description: &str, configure: impl FnOnce(&mut Command)) -> Self {
        self.name = format!("{} ({description})", self.name);
        configure(&mut self.command);
        self
    }
}
