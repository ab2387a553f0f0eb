//! What CI runs, in this order:
//!
//! 1. `cargo test`, to its end: the product.
//! 2. The checks of the sources.
//! 3. The simulation, next to the tests on one real node of Cassandra.
//! 4. The tests with real clients or as root, those of the tools, and short fuzzing.
//! 5. With `--full`: other mail servers, the long tests in browsers, the package and the demo, the
//!    released version, six nodes.
//!
//! From step 3 on, builds and tests stop when the [`Budget`] is spent. The rest counts as skipped.

mod budget;
mod clusters;
mod contract;
mod local;
mod process;
mod product;
mod programs;
mod released;
mod runner;
mod tally;

use std::sync::OnceLock;
use std::thread;

use anyhow::{Context as _, Result, bail};
use xtask::command::say;
use xtask::setup::{self, Extent};

use crate::check;
use budget::Budget;
use local::LocalTests;
use programs::Programs;
use runner::TestRunner;
use tally::Tally;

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
    let mut runners = [TestRunner::new(budget), TestRunner::new(budget)];
    let done = run_steps(&mut runners, extent);
    setup::remind(extent);
    if extent == Extent::Ordinary {
        say(
            "not run without --full: six nodes, other mail servers, the package, the demo, mixed \
             versions, the long tests in browsers",
        );
    }
    conclude(&runners, done)
}

fn run_steps([here, there]: &mut [TestRunner; 2], extent: Extent) -> Result<()> {
    thread::scope(|scope| {
        // Packages are fetched while the processors compile.
        let installed = scope.spawn(|| setup::run(extent));
        product::test(here)?;
        installed.join().expect("an installation does not panic")
    })?;
    check::sources()?;
    let Some(first) = Programs::build_first(here)? else {
        return Ok(());
    };
    // Two lanes, since most tests wait more than they compute.
    let local = OnceLock::<LocalTests>::new();
    let all = thread::scope(|scope| {
        let on_cassandra = scope.spawn(|| {
            clusters::on_one_node(there, &first)?;
            local.wait().run_remaining(there)
        });
        let all = simulate(here, &first).and_then(|()| Programs::build_all(here));
        let tests = match &all {
            Ok(Some(programs)) => LocalTests::new(programs, extent),
            _ => LocalTests::default(),
        };
        local.get_or_init(|| tests).run_remaining(here)?;
        on_cassandra.join().expect("a lane does not panic")?;
        all
    })?;
    let Some(all) = all else { return Ok(()) };
    contract::check(&all)?;
    if extent == Extent::Full {
        clusters::with_released_version(here, &all)?;
        clusters::on_six_nodes(here, &all)?;
    }
    Ok(())
}

fn simulate(runner: &mut TestRunner, programs: &Programs) -> Result<()> {
    let mut simulations = programs.tests().iter().filter(|test| test.is_simulation());
    simulations.try_for_each(|program| runner.test(program, &[], |_| ()))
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
