//! Tries the commands of `cargo lab` that are rarely run by hand, so that they keep working.

use std::fs;

use anyhow::Result;
use xtask::command::{binary, command, root};

use super::SIMULATION;
use super::runner::TestRunner;
use super::step::Step;

/// The benchmarks of the embedded store that compile nothing.
const BENCHMARKS: [&str; 6] = [
    "embedded",
    "outbound",
    "moving",
    "hostile",
    "administration",
    "soak",
];

/// Runs one command at a time, since each takes all processors.
pub(super) fn benchmarks(runner: &TestRunner<'_>) -> Result<()> {
    let bench = |name| lab(&["bench", name, "--quick", "--built"]);
    for name in BENCHMARKS {
        runner.run(bench(name)?)?;
    }
    runner.run(bench("crash")?.with_extra_time())?;
    Ok(())
}

/// Plants the faults, in the processor time that other tests leave: simulated time does not mind.
/// Each is a step, so that an interruption costs only one.
pub(super) fn plant_faults(runner: &TestRunner<'_>) -> Result<()> {
    for patch in fs::read_dir(root().join(SIMULATION).join("planted"))? {
        let mut planting = command("nice", &["-n", "19"]);
        planting.arg(binary("lab")?.get_program());
        planting
            .args(["simulate", "--planted"])
            .args(patch?.path().file_stem());
        // Unlike the other builds, this one is repeated with a few changed lines.
        planting.env_remove("CARGO_INCREMENTAL");
        runner.run(Step::task(planting).with_extra_time())?;
    }
    Ok(())
}

fn lab(words: &[&str]) -> Result<Step> {
    let mut command = binary("lab")?;
    command.args(words);
    Ok(Step::task(command))
}
