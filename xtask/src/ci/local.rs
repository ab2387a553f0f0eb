//! The tests that need no cluster, in the order of their value.

use std::collections::VecDeque;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use xtask::command::{binary, root};

use super::runner::TestRunner;
use super::{END_TO_END, clusters};
use crate::programs::{Programs, TestProgram};

/// The most valuable test programs, by folder and target, in their order: a slow machine may have
/// time for few. Those of the other crates follow, then the other tests of the whole service.
const FIRST: [(&str, &str); 8] = [
    ("crates/service", "service"),
    ("crates/smtp", "transcripts"),
    ("crates/pop3", "transcripts"),
    (END_TO_END, "upgrade"),
    ("crates/store-embedded", "contract"),
    (END_TO_END, "transcripts"),
    ("crates/store-embedded", "cassmail_store_embedded"),
    (END_TO_END, "connections"),
];

/// The tests that have not begun. Several runners may take from them.
#[derive(Debug)]
pub(super) struct LocalTests<'p> {
    waiting: Mutex<VecDeque<Step<'p>>>,
}

#[derive(Debug)]
enum Step<'p> {
    Tests(&'p TestProgram),
    /// With the store that keeps nothing.
    TestsInMemory(&'p TestProgram),
    Fuzzing,
}

impl<'p> LocalTests<'p> {
    /// # Errors
    /// When a test program was not built.
    pub(super) fn new(programs: &'p Programs) -> Result<Self> {
        let mut tests: Vec<&TestProgram> = programs.tests().iter().collect();
        tests.retain(|test| (test.folder.as_str(), test.target.as_str()) != clusters::CONTRACT);
        tests.sort_by_key(|test| rank(&test.folder, &test.target));
        let transcripts = programs.test(END_TO_END, "transcripts")?;
        let last = [Step::Fuzzing, Step::TestsInMemory(transcripts)];
        let steps = tests.into_iter().map(Step::Tests).chain(last);
        Ok(Self {
            waiting: Mutex::new(steps.collect()),
        })
    }

    /// Runs one program after the other, until none waits.
    ///
    /// # Errors
    /// When one cannot be run; failed tests are counted.
    pub(super) fn run_remaining(&self, runner: &mut TestRunner) -> Result<()> {
        while let Some(step) = self.next() {
            match step {
                Step::Tests(program) => runner.test(program, &[], |_| ())?,
                Step::TestsInMemory(program) => runner.test(program, &[], in_memory)?,
                Step::Fuzzing => fuzz(runner)?,
            }
        }
        Ok(())
    }

    fn next(&self) -> Option<Step<'p>> {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.pop_front()
    }
}

/// The place of a test program in the order. It does not depend on which one was built first.
fn rank<'t>(folder: &'t str, target: &'t str) -> (usize, bool, &'t str, &'t str) {
    let place = FIRST.iter().position(|first| *first == (folder, target));
    let place = place.unwrap_or(FIRST.len());
    (place, folder == END_TO_END, folder, target)
}

fn in_memory(tests: &mut Command) {
    tests.env("CASSMAIL_STORE", "memory");
}

fn fuzz(runner: &mut TestRunner) -> Result<()> {
    let mut fuzzing = binary("cassmail-fuzz")?;
    fuzzing.args(["--seconds", "5", "--at-once", "2"]);
    fuzzing.current_dir(root());
    runner.task(fuzzing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_valuable_tests_come_first_and_the_whole_service_last() {
        let order = [
            ("crates/service", "service"),
            (END_TO_END, "upgrade"),
            ("crates/admin", "admin"),
            ("xtask", "xtask"),
            (END_TO_END, "clients"),
        ];
        assert!(order.is_sorted_by_key(|(folder, target)| rank(folder, target)));
    }
}
