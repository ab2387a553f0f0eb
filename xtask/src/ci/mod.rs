//! What CI runs. The core always runs to its end:
//!
//! 1. The checks of the sources, and `cargo test`.
//! 2. The lints on all code, by building it.
//! 3. A few seeds of the simulation, next to the store contract on one real node of Cassandra.
//!
//! The rest ends when the [`Budget`] is spent, and then counts as skipped:
//!
//! 4. The whole simulation, next to the other tests on one node.
//! 5. The tests with real clients or as root, those of the tools, and short fuzzing.
//!
//! `--full` begins, after the build, with six nodes, Cassandra 4.1 and the benchmarks. It also adds
//! other mail servers, the long tests in browsers, the package, the demo, released versions and
//! planted faults. The [`Journal`] lets such a run continue after an interruption.
//!
//! In each step, a test that hangs is a failure: see `watchdog.rs`.

mod budget;
mod clusters;
mod contract;
mod journal;
mod laboratory;
mod local;
mod process;
mod product;
mod programs;
mod released;
mod runner;
mod step;
mod tally;
mod watchdog;

use std::thread;

use anyhow::{Context as _, Result, bail};
use xtask::command::say;
use xtask::setup::{self, Extent};

use crate::check;
use budget::Budget;
use journal::Journal;
use local::LocalTests;
use programs::Programs;
use runner::TestRunner;

/// The folder with the tests that need other programs.
const END_TO_END: &str = "tests/e2e";

/// The package of the binary.
const BINARY: &str = "crates/cassmail";

const SIMULATION: &str = "tools/simulation";

/// Runs all steps, and ends with the number of tests that passed, failed and were skipped.
///
/// # Errors
/// When a check or a test failed. A skipped test is no failure.
pub(crate) fn run(extent: Extent) -> Result<()> {
    let budget = Budget::from_environment(extent)?;
    let journal = match extent {
        Extent::Ordinary => None,
        Extent::Full => Journal::of_this_commit()?,
    };
    let runner = TestRunner::new(budget, journal.as_ref());
    let done = run_steps(&runner, extent);
    setup::remind(extent);
    if extent == Extent::Ordinary {
        say(
            "not run without --full: six nodes, other mail servers, the package, the demo, mixed \
             versions, Cassandra 4.1, the long tests in browsers, benchmarks, planted faults",
        );
    }
    conclude(&runner, done)?;
    let complete = journal.filter(|_| !budget.is_over());
    complete.map_or(Ok(()), Journal::remove)
}

fn run_steps(runner: &TestRunner<'_>, extent: Extent) -> Result<()> {
    check::sources()?;
    thread::scope(|scope| {
        // Packages are fetched while the processors compile.
        let installed = scope.spawn(|| setup::run(extent));
        product::test(runner)?;
        installed.join().expect("an installation does not panic")
    })?;
    let programs = Programs::build(runner)?;
    contract::check(&programs)?;
    clusters::install(runner, extent)?;
    if extent == Extent::Ordinary {
        return run_in_two_lanes(runner, &programs, extent);
    }
    thread::scope(|scope| {
        let planted = scope.spawn(|| laboratory::plant_faults(runner));
        // What ordinary runs leave out is the most likely to fail, and a fix starts a new journal.
        clusters::on_six_nodes(runner, &programs)?;
        clusters::on_version_4_1(runner, &programs)?;
        laboratory::benchmarks(runner)?;
        run_in_two_lanes(runner, &programs, extent)?;
        planted.join().expect("a lane does not panic")
    })
}

/// The tests with at most one node of Cassandra. Most of them wait more than they compute.
fn run_in_two_lanes(runner: &TestRunner<'_>, programs: &Programs, extent: Extent) -> Result<()> {
    let local = LocalTests::new(programs, extent)?;
    thread::scope(|scope| {
        let on_cassandra = scope.spawn(|| {
            clusters::on_one_node(runner, programs)?;
            if extent == Extent::Full {
                clusters::with_released_versions(runner, programs)?;
                clusters::with_encryption(runner, programs)?;
                clusters::with_ldap(runner, programs)?;
            }
            local.run_remaining(runner)
        });
        local.run_remaining(runner)?;
        on_cassandra.join().expect("a lane does not panic")
    })
}

/// Names what failed once more, since a long output may be cut to its end.
fn conclude(runner: &TestRunner<'_>, done: Result<()>) -> Result<()> {
    let tally = runner.tally();
    for failure in runner.failures() {
        say(&format!("failed: {}", failure.trim_end()));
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
