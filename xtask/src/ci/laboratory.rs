//! Tries the commands of `cargo lab` that are rarely run by hand, so that they keep working.

use std::fs;

use anyhow::Result;
use xtask::command::{binary, root};

use super::SIMULATION;
use super::programs::Programs;
use super::step::Step;

/// The benchmarks of the embedded store that compile nothing.
const BENCHMARKS: [&str; 5] = ["embedded", "outbound", "moving", "hostile", "soak"];

/// A short run of each benchmark of the embedded store. Each takes all processors.
pub(super) fn benchmarks(programs: &Programs) -> Result<Vec<Step>> {
    let bench = |name| lab(&["bench", name, "--quick", "--built"]);

    let mut steps = vec![Step::tests(
        programs.test("tools/lab", "lab")?,
        &["--ignored"],
    )?];
    for name in BENCHMARKS {
        steps.push(bench(name)?);
    }
    steps.push(lab(&[
        "bench",
        "imap-soak",
        "embedded",
        "--quick",
        "--built",
    ])?);
    for name in ["crash", "imap", "mailboxes"] {
        steps.push(bench(name)?.with_extra_time());
    }
    Ok(steps)
}

/// The simulation with each planted fault. They share one build folder.
pub(super) fn planted_faults() -> Result<Vec<Step>> {
    let mut steps = Vec::new();
    for patch in fs::read_dir(root().join(SIMULATION).join("planted"))? {
        let mut simulation = binary("lab")?;
        simulation
            .args(["simulate", "--planted"])
            .args(patch?.path().file_stem());
        // Incremental compilation pays here: each fault changes only a few lines.
        simulation.env("CARGO_INCREMENTAL", "1");

        steps.push(Step::task(simulation).with_extra_time());
    }
    steps.sort_by(|first, second| first.name.cmp(&second.name));
    Ok(steps)
}

fn lab(words: &[&str]) -> Result<Step> {
    let mut command = binary("lab")?;
    command.args(words);
    Ok(Step::task(command))
}
