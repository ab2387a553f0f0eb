//! Tries the commands of `cargo lab` that are rarely run by hand, so that they keep working.

use std::fs;

use anyhow::Result;
use xtask::command::{binary, command, root};

use super::SIMULATION;
use super::runner::TestRunner;
use super::step::Step;

/// The benchmarks of the embedded store that compile nothing.
const BENCHMARKS: [&str; 5] = ["embedded", "outbound", "moving", "hostile", "soak"];

/// Runs one command at a time, since each takes all processors.
pub(super) fn benchmarks(runner: &TestRunner<'_>) -> Result<()> {
    let bench = |name| lab(&["bench", name, "--quick", "--built"]);
    for name in BENCHMARKS {
        runner.run(bench(name)?)?;
    }
    for name in ["crash", "mailboxes"] {
        runner.run(bench(name)?.with_extra_time())?;
    }
    Ok(())
}

/// Runs the simulation with each planted fault, at the lowest priority: it uses virtual time, so
/// delays do no harm. Each fault is its own step, so an interruption loses only that fault's run.
pub(super) fn plant_faults(runner: &TestRunner<'_>) -> Result<()> {
    for patch in fs::read_dir(root().join(SIMULATION).join("planted"))? {
        let mut simulation = command("nice", &["-n", "19"]);
        simulation.arg(binary("lab")?.get_program());
        simulation
            .args(["simulate", "--planted"])
            .args(patch?.path().file_stem());
        // Incremental compilation pays here: each fault changes only a few lines.
        simulation.env("CARGO_INCREMENTAL", "1");

        runner.run(Step::task(simulation).in_background())?;
    }
    Ok(())
}

fn lab(words: &[&str]) -> Result<Step> {
    let mut command = binary("lab")?;
    command.args(words);
    Ok(Step::task(command))
}
