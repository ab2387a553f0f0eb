//! What CI runs, and nothing else: the most valuable first, until its time is over.

mod budget;
mod clusters;
mod contract;
mod local;
mod runner;
mod tally;

use std::thread;

use anyhow::{Context as _, Result, bail};
use xtask::command::say;
use xtask::setup;

use crate::check;
use crate::programs::{Lints, Programs};
use budget::Budget;
use clusters::ClientTests;
use local::LocalTests;
use runner::TestRunner;
use tally::Tally;

/// The folder with the tests of the whole service.
const END_TO_END: &str = "tests/e2e";

/// Checks, one build of everything, and all tests: those on clusters beside the others, since both
/// wait a lot; then the remaining ones two at a time. Ends with the number of tests that passed,
/// failed, and were left out.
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
    let local = LocalTests::new(&programs)?;
    let (on_clusters, on_this_machine) = thread::scope(|scope| {
        let on_clusters = scope.spawn(|| {
            clusters::run(&mut there, &programs, ClientTests::OfTheStore)?;
            local.run_remaining(&mut there)
        });
        let on_this_machine = local.run_remaining(&mut here);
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
    let done = clusters::run(&mut runner, &programs, ClientTests::All)
        .and_then(|()| clusters::disturb(&mut runner, &programs));
    conclude(&[runner], done)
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
