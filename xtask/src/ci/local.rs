//! The tests that need no cluster and are not part of `cargo test`.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use xtask::command::{binary, root};
use xtask::setup::Extent;

use super::programs::{Programs, TestProgram};
use super::runner::TestRunner;
use super::step::Step;
use super::{BINARY, END_TO_END, SIMULATION};

/// The test programs of `tests/e2e` with the demo, the package and its image, other mail servers,
/// Thunderbird and systemd.
const ONLY_IN_FULL: [&str; 4] = ["demo", "package", "servers", "systemd"];

/// The test that runs hundreds of seeds. The other tests of its program are in the core.
const MANY_SEEDS: &str = "the_kept_and_the_fixed_seeds";

/// Arguments of the test harness that select tests.
type Filters = &'static [&'static str];

/// Tests that `cargo test` ignores, since they need root or other programs, or take long.
const IGNORED: Filters = &["--ignored"];

/// Steps that one lane runs, one after the other.
type Batch = Vec<Step>;

/// The tests that have not begun. Several lanes may take from them.
#[derive(Debug)]
pub(super) struct LocalTests {
    waiting: Mutex<VecDeque<Batch>>,
}

impl LocalTests {
    /// The simulation and the product come first, since a slow machine may have time for few.
    ///
    /// # Errors
    /// When a program is missing, or cannot list its tests.
    pub(super) fn new(programs: &Programs, extent: Extent) -> Result<Self> {
        let seeds = programs.test(SIMULATION, "seeds")?;
        let few_seeds = Step::tests(seeds, &["--skip", MANY_SEEDS])?.in_core();
        let mut batches = vec![vec![few_seeds]];

        let mut tests: Vec<_> = programs.tests().iter().collect();
        tests.sort_by_key(|&test| (test.folder != SIMULATION, &test.folder, &test.target));
        for test in tests {
            if let Some(filters) = remaining_tests(test, extent) {
                batches.push(vec![Step::tests(test, filters)?]);
            }
        }

        if extent == Extent::Full {
            batches.push(cluster_procedures(programs)?);
            let long_browser_tests = Step::tests(programs.test(END_TO_END, "clients")?, IGNORED)?;
            batches.push(vec![long_browser_tests]);
        }

        let transcripts = Step::tests(programs.test(BINARY, "e2e")?, &["transcripts::"])?;
        batches.push(vec![transcripts.with("in memory", |tests| {
            tests.env("CASSMAIL_STORE", "memory");
        })]);
        batches.push(vec![fuzzing()?]);

        batches.retain(|batch| batch.iter().any(|step| step.test_count > 0));
        Ok(Self {
            waiting: Mutex::new(batches.into()),
        })
    }

    /// Runs one program after the other, until none waits.
    ///
    /// # Errors
    /// When one cannot be run; failed tests are counted.
    pub(super) fn run_remaining(&self, runner: &TestRunner<'_>) -> Result<()> {
        while let Some(batch) = self.next() {
            for step in batch {
                runner.run(step)?;
            }
        }
        Ok(())
    }

    fn next(&self) -> Option<Batch> {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.pop_front()
    }
}

/// Selects what remains to be run of a test program after the core; none if nothing does.
fn remaining_tests(test: &TestProgram, extent: Extent) -> Option<Filters> {
    match (&*test.folder, &*test.target) {
        _ if test.needs_cluster => None,
        (SIMULATION, "seeds") => Some(&[MANY_SEEDS]),
        (END_TO_END, target) if ONLY_IN_FULL.contains(&target) && extent != Extent::Full => None,
        (END_TO_END, "package") => Some(&["--skip", "cluster::"]),
        // The ignored tests of a library are the child processes of its other tests.
        (folder, _) if folder.starts_with("crates/") => test.is_integration_test.then_some(IGNORED),
        _ => Some(&[]),
    }
}

/// The manual's procedures for a cluster. They take hours together, so an interruption must not
/// repeat them all. Each starts its own cluster, so they must not run in two lanes.
fn cluster_procedures(programs: &Programs) -> Result<Batch> {
    let package = programs.test(END_TO_END, "package")?;
    let steps = Step::each_test(package, &["cluster::"])?;
    // A restore starts a JVM for each table of each node.
    Ok(steps.into_iter().map(Step::with_extra_time).collect())
}

fn fuzzing() -> Result<Step> {
    let mut fuzzing = binary("cassmail-fuzz")?;
    fuzzing.args(["--seconds", "5", "--at-once", "2"]);
    fuzzing.current_dir(root());
    Ok(Step::task(fuzzing))
}
