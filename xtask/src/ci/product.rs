//! Runs `cargo test` as a user types it.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::programs::linting_cargo;
use super::runner::TestRunner;
use super::step::Step;

/// Builds and tests the product.
///
/// # Errors
/// When it does not compile, or a test fails or hangs.
pub(super) fn test(runner: &TestRunner) -> Result<()> {
    // Apart from the tests, since a long build is no hang.
    let built = runner.prepare(linting_cargo(&["test", "--no-run"]), Duration::MAX)?;
    built.check("the product does not compile")?;
    let tally = runner.run(Step {
        has_harness: true,
        ..Step::task(linting_cargo(&["test"]))
    })?;
    ensure!(tally.failed == 0, "cargo test failed");
    Ok(())
}
