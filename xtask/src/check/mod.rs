//! Checks that need no test run.

mod alerts;
mod dependencies;
mod features;
mod layers;
mod links;
mod metadata;
mod pitfalls;
mod profiles;
mod receipts;
mod schema_tables;
mod sources;

use anyhow::{Result, bail};
use xtask::command::{cargo, run as run_command, say};

use crate::docs;

/// The selections of targets that together cover all code: `--all-targets` leaves out the test
/// programs with `test = false`.
pub(crate) const ALL_TARGETS: [&[&str]; 2] = [&["--all-targets"], &["--test", "*"]];

/// Runs all checks: those of the sources, and the lints.
pub(crate) fn run() -> Result<()> {
    sources()?;
    for targets in ALL_TARGETS {
        let mut clippy = cargo(&["clippy", "--quiet", "--workspace"]);
        clippy.args(targets).args(["--", "--deny", "warnings"]);
        run_command(clippy)?;
    }
    Ok(())
}

/// Checks that need no compiler: format, the project's own rules, and the table of RFCs. The other
/// generated documents are compared by tests.
pub(crate) fn sources() -> Result<()> {
    run_command(cargo(&["fmt", "--all", "--check"]))?;
    let mut faults = sources::faults()?;
    faults.extend(receipts::faults()?);
    let metadata = metadata::read()?;
    faults.extend(layers::faults(&metadata)?);
    faults.extend(dependencies::faults(&metadata));
    faults.extend(features::faults()?);
    faults.extend(profiles::faults()?);
    faults.extend(links::faults()?);
    faults.extend(pitfalls::faults()?);
    faults.extend(alerts::faults()?);
    faults.extend(schema_tables::faults()?);
    if faults.is_empty() {
        say("the sources follow the rules of the project");
        return docs::check_coverage();
    }
    for fault in &faults {
        say(fault);
    }
    bail!("{} rules of the project are broken", faults.len())
}
