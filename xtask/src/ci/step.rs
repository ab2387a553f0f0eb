//! One run of a test program, or of a program that is one test as a whole.

use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use xtask::command::show;

use super::programs::TestProgram;

/// Arguments of the test harness that select tests.
pub(super) type Filters = &'static [&'static str];

/// What is run, reported and recorded as one.
#[derive(Debug)]
pub(super) struct Step {
    /// Unique in a run of CI, since the journal finds the step by it.
    pub(super) name: String,
    pub(super) command: Command,
    /// Whether it prints a result for each test. Otherwise its exit code is its one result.
    pub(super) has_harness: bool,
    /// The number of tests that count as skipped if it does not run.
    pub(super) test_count: usize,
    /// Whether it also runs when the budget is spent.
    pub(super) is_core: bool,
    /// How much longer than other steps it may show no progress.
    pub(super) extra_time: Duration,
}

impl Step {
    /// The tests of a program that the filters select.
    ///
    /// # Errors
    /// The program cannot list them.
    pub(super) fn tests(program: &TestProgram, filters: Filters) -> Result<Self> {
        let mut command = program.command();
        command.args(filters);
        Ok(Self {
            name: [&[&*program.folder, &*program.target], filters]
                .concat()
                .join(" "),
            command,
            has_harness: true,
            test_count: program.names(filters)?.len(),
            is_core: false,
            extra_time: Duration::ZERO,
        })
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

    /// Makes the step a part of the core.
    pub(super) fn in_core(mut self) -> Self {
        self.is_core = true;
        self
    }

    /// Gives the step time for an optimized build of its own, or for a very long test.
    pub(super) fn with_extra_time(mut self) -> Self {
        self.extra_time = Duration::from_hours(1);
        self
    }

    /// Sets the step's environment, and adds a description of that to its name.
    pub(super) fn with(mut self, description: &str, configure: impl FnOnce(&mut Command)) -> Self {
        self.name = format!("{} ({description})", self.name);
        configure(&mut self.command);
        self
    }
}
