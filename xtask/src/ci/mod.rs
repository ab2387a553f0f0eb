//! What CI runs, and nothing else: the most valuable first, until its time is over.

mod budget;
mod clusters;
mod contract;
mod runner;
mod tally;

use std::process::Command;
use std::thread;

use anyhow::{Context as _, Result, bail};
use xtask::command::{binary, root, say};
use xtask::setup;

use crate::check;
use crate::programs::{Lints, Programs, TestProgram};
use budget::Budget;
use clusters::ClientTests;
use runner::TestRunner;
use tally::Tally;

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

/// The folder with the tests of the whole service.
const END_TO_END: &str = "tests/e2e";

/// Checks, one build of everything, and all tests: those on clusters beside the others, since both
/// wait a lot. Ends with the number of tests that passed, failed, and were left out.
///
/// # Errors
/// When a check or a test failed. What was left out is no failure.
pub(crate) fn run() -> Result<()> {
    let budget = Budget::from_environment()?;
    check::sources()?;
    let programs = thread::scope(|scope| {
        // Packages are fetched while the processors compile.
        let installed = scope.spawn(setup::run);
        let programs = Programs::build(Lints::Denied)?;
        installed.join().expect("an installation does not panic")?;
        anyhow::Ok(programs)
    })?;
    contract::check(&programs)?;
    let (mut here, mut there) = (TestRunner::new(budget), TestRunner::new(budget));
    let (on_clusters, on_this_machine) = thread::scope(|scope| {
        let on_clusters =
            scope.spawn(|| clusters::run(&mut there, &programs, ClientTests::OfTheStore));
        let on_this_machine = run_here(&mut here, &programs);
        let on_clusters = on_clusters.join().expect("a lane does not panic");
        (on_clusters, on_this_machine)
    });
    setup::remind();
    let done = on_this_machine.and(on_clusters);
    conclude(&[here, there], done)
}

/// The tests on clusters alone, for as long as they take.
///
/// # Errors
/// When one failed.
pub(crate) fn test_clusters() -> Result<()> {
    let programs = Programs::build(Lints::Off)?;
    let mut runner = TestRunner::new(Budget::unlimited());
    let done = clusters::run(&mut runner, &programs, ClientTests::All);
    conclude(&[runner], done)
}

fn run_here(runner: &mut TestRunner, programs: &Programs) -> Result<()> {
    let mut tests: Vec<&TestProgram> = programs.tests().iter().collect();
    tests.retain(|test| (test.folder.as_str(), test.target.as_str()) != clusters::CONTRACT);
    tests.sort_by_key(|test| rank(&test.folder, &test.target));
    for test in tests {
        runner.test(test, &[], |_| ())?;
    }
    let mut fuzzing = binary("cassmail-fuzz")?;
    fuzzing.args(["--seconds", "5", "--at-once", "2"]);
    fuzzing.current_dir(root());
    runner.task(fuzzing)?;
    // With the store that keeps nothing, too.
    let transcripts = programs.test(END_TO_END, "transcripts")?;
    runner.test(transcripts, &[], in_memory)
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

/// Names what failed once more, since a long output may be cut to its end.
fn conclude(runners: &[TestRunner], done: Result<()>) -> Result<()> {
    let mut tally = Tally::default();
    for runner in runners {
        tally += runner.tally();
        for failure in runner.failures() {
            say(&format!("failed: {}", failure.trim_end()));
        }
    }
    if tally.skipped > 0 {
        say("left out: the tests that were skipped above");
    }
    say(&tally.line());
    done.context("not all tests could be run")?;
    if tally.failed > 0 {
        bail!("{} tests failed", tally.failed);
    }
    Ok(())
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
