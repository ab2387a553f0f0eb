//! The tests that need no cluster and are not part of `cargo test`.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use xtask::command::{binary, root};
use xtask::setup::Extent;

use super::programs::{Programs, TestProgram};
use super::runner::TestRunner;
use super::{BINARY, END_TO_END};

/// The test programs of `tests/e2e` with the demo, the package and its image, other mail servers,
/// Thunderbird and systemd.
const ONLY_IN_FULL: [&str; 4] = ["demo", "package", "servers", "systemd"];

/// The tests that have not begun. Several runners may take from them.
#[derive(Debug, Default)]
pub(super) struct LocalTests {
    waiting: Mutex<VecDeque<Step>>,
}

#[derive(Debug)]
enum Step {
    /// Tests that `cargo test` ignores, since they need root or other programs, or take long.
    Ignored(TestProgram),
    All(TestProgram),
    /// The transcripts, with the store that keeps nothing.
    TranscriptsInMemory(TestProgram),
    Fuzzing,
}

impl LocalTests {
    /// The tests of the product come first, since a slow machine may have time for few.
    pub(super) fn new(programs: &Programs, extent: Extent) -> Self {
        let mut tests = programs.tests().to_vec();
        tests.retain(|test| !test.needs_cluster && !test.is_simulation());
        tests.sort_by(|a, b| (&a.folder, &a.target).cmp(&(&b.folder, &b.target)));
        let steps = tests.into_iter().filter_map(|test| step(test, extent));
        let in_memory = programs.test(BINARY, "e2e").ok().cloned();
        // The long tests in a browser.
        let clients = programs.test(END_TO_END, "clients").ok().cloned();
        let steps = steps.chain(
            clients
                .filter(|_| extent == Extent::Full)
                .map(Step::Ignored),
        );
        let steps = steps.chain(in_memory.map(Step::TranscriptsInMemory));
        Self {
            waiting: Mutex::new(steps.chain([Step::Fuzzing]).collect()),
        }
    }

    /// Runs one program after the other, until none waits.
    ///
    /// # Errors
    /// When one cannot be run; failed tests are counted.
    pub(super) fn run_remaining(&self, runner: &mut TestRunner) -> Result<()> {
        const IGNORED: &[&str] = &["--ignored"];
        while let Some(step) = self.next() {
            match step {
                Step::Ignored(program) if program.names(IGNORED)?.is_empty() => {}
                Step::Ignored(program) => runner.test(&program, IGNORED, |_| ())?,
                Step::All(program) => runner.test(&program, &[], |_| ())?,
                Step::TranscriptsInMemory(program) => {
                    runner.test(&program, &["transcripts::"], |tests| {
                        tests.env("CASSMAIL_STORE", "memory");
                    })?;
                }
                Step::Fuzzing => fuzz(runner)?,
            }
        }
        Ok(())
    }

    fn next(&self) -> Option<Step> {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.pop_front()
    }
}

/// What remains to be run of a test program after `cargo test`.
fn step(test: TestProgram, extent: Extent) -> Option<Step> {
    if test.folder.starts_with("crates/") {
        // The ignored tests of a library are the child processes of its other tests.
        return test.is_integration_test.then_some(Step::Ignored(test));
    }
    let is_long = test.folder == END_TO_END && ONLY_IN_FULL.contains(&test.target.as_str());
    (extent == Extent::Full || !is_long).then_some(Step::All(test))
}

fn fuzz(runner: &mut TestRunner) -> Result<()> {
    let mut fuzzing = binary("cassmail-fuzz")?;
    fuzzing.args(["--seconds", "5", "--at-once", "2"]);
    fuzzing.current_dir(root());
    runner.task(fuzzing)
}
