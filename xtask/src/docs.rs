//! Generates documents from the code, so that they stay up to date.
//!
//! Most of them come from crates of the product. This program does not depend on those, so that it
//! builds in seconds. The tests that compare these documents write them, too.

use std::fs;

use anyhow::{Context as _, Result, bail};
use xtask::command::{cargo, root, run, say};

use crate::rfc;

/// The document that needs no crate of the product.
const COVERAGE: &str = "docs/engineering/rfc-coverage.md";

/// A part of the names of the tests that compare the other documents.
const TESTS: &str = "in_the_documentation_";

/// Where these tests are.
const PLACES: [&[&str]; 2] = [
    &[
        "--package",
        "cassmail-config",
        "--package",
        "cassmail-telemetry",
        "--lib",
    ],
    &["--test", "admin", "--bin", "cassmail"],
];

/// Writes all generated documents.
pub(crate) fn write() -> Result<()> {
    write_coverage()?;
    for place in PLACES {
        let mut command = cargo(&[&["test"], place, &[TESTS]].concat());
        command.env("CASSMAIL_BLESS", "1");
        run(command)?;
    }
    say("all generated documents are written");
    Ok(())
}

/// Writes only the RFC coverage, which needs no compiler.
pub(crate) fn write_coverage() -> Result<()> {
    let text = rfc::coverage()?;
    fs::write(root().join(COVERAGE), text).with_context(|| format!("failed to write {COVERAGE}"))
}

/// Fails if a document is not up to date.
pub(crate) fn check() -> Result<()> {
    check_coverage()?;
    for place in PLACES {
        run(cargo(&[&["test"], place, &[TESTS]].concat()))?;
    }
    say("generated documents are up to date");
    Ok(())
}

/// Fails if the table of RFC coverage is not up to date. This check needs no compiler.
pub(crate) fn check_coverage() -> Result<()> {
    let found = fs::read_to_string(root().join(COVERAGE)).unwrap_or_default();
    if found != rfc::coverage()? {
        bail!("{COVERAGE} is not up to date; to update it: cargo xtask docs --quick");
    }
    Ok(())
}
