//! Runs the tests of CI, in [`parts`] that each take about half an hour at most.
//!
//! A part is a fixed list of steps. All of them run, and a test that hangs is a failure: see
//! `watchdog.rs`. The last lines name what has failed, also in earlier runs on the same sources.

mod clusters;
mod contract;
mod coverage;
mod failure_log;
mod laboratory;
mod local;
pub(crate) mod parts;
mod plan;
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
use failure_log::FailureLog;
use parts::Part;
use programs::Programs;
use runner::TestRunner;

/// The folder with the tests that need other programs.
const END_TO_END: &str = "tests/e2e";

/// The package of the binary.
const BINARY: &str = "crates/cassmail";

const SIMULATION: &str = "tools/simulation";

/// Runs these parts, and ends with the number of tests that passed, failed and were skipped.
///
/// # Errors
/// When a check or a test failed, or a step could not be run.
pub(crate) fn run(parts: &[Part]) -> Result<()> {
    let runner = TestRunner::new(FailureLog::of_these_sources()?)?;
    let extent = parts.iter().map(|part| part.extent()).max();
    let extent = extent.unwrap_or(Extent::Ordinary);

    let done = run_parts(&runner, parts, extent);

    setup::remind(extent);
    say(&runner.summary());
    done.context("not all tests could be run")?;
    match runner.tally().failed {
        0 => Ok(()),
        failed => bail!("{failed} tests failed"),
    }
}

fn run_parts(runner: &TestRunner, parts: &[Part], extent: Extent) -> Result<()> {
    let has_ordinary_part = parts.contains(&Part::Ordinary);
    if has_ordinary_part {
        check::sources()?;
    }

    let programs = thread::scope(|scope| {
        // Packages are fetched while the processors compile.
        let installation = scope.spawn(|| setup::run(extent));
        if has_ordinary_part {
            product::test(runner)?;
        }
        let programs = Programs::build(runner)?;

        let installed = installation.join().expect("an installation does not panic");
        installed.map(|()| programs)
    })?;
    contract::check(&programs)?;
    coverage::check(&programs)?;

    for part in parts {
        let began_at = runner.elapsed();
        part.prepare(runner)?;
        part.plan(&programs)?.run(runner)?;

        let minutes = runner.elapsed().saturating_sub(began_at).as_secs() / 60;
        say(&format!("the part {} has taken {minutes} min", part.name()));
    }
    Ok(())
}
