//! Compares cassmail with Postfix and Dovecot.

use anyhow::Result;
use xtask::command::{cargo, run as run_command};
use xtask::setup;

/// Runs the comparisons for receiving, fetching and sending, and prints each difference.
pub(crate) fn run() -> Result<()> {
    setup::run(setup::Extent::Full)?;
    run_command(cargo(&["build", "--package", "cassmail"]))?;
    let words = [
        "test",
        "--package",
        "cassmail-e2e",
        "--test",
        "servers",
        "compared",
    ];
    let mut command = cargo(&words);
    command.env("CASSMAIL_DIFFERENCES", "1");
    run_command(command)
}
