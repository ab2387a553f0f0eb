//! Tries the commands of `cargo lab` that are rarely run by hand, so that they keep working.

use anyhow::Result;
use xtask::command::binary;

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
pub(super) fn run(runner: &TestRunner<'_>) -> Result<()> {
    let bench = |name| lab(&["bench", name, "--quick", "--built"]);
    for name in BENCHMARKS {
        runner.run(bench(name)?)?;
    }
    runner.run(bench("crash")?.compiling())?;
    runner.run(lab(&["simulate", "--planted"])?.compiling())?;
    Ok(())
}

fn lab(words: &[&str]) -> Result<Step> {
    let mut command = binary("lab")?;
    command.args(words);
    Ok(Step::task(command))
}
