//! Checks that `tools/features` turns on all features with which the workspace uses dependencies.

use std::collections::BTreeSet;

use anyhow::Result;
use xtask::command::{cargo, output};

/// Dependencies that have other features in `cargo run`, `cargo test` or `cargo test -p CRATE` than
/// in the workspace. They would be compiled twice, with all crates above them.
pub(super) fn faults() -> Result<Vec<String>> {
    let whole = dependencies(&["--workspace"])?;

    let mut parts = dependencies(&[])?;
    parts.extend(dependencies(&["--edges", "no-dev"])?);
    // The pure crates do not use `tools/features`; they build in seconds.
    for line in dependencies(&[
        "--workspace",
        "--invert",
        "cassmail-features",
        "--depth",
        "1",
    ])? {
        parts.extend(dependencies(&["--package", package_name(&line)])?);
    }

    Ok(parts.difference(&whole).map(|line| fault(line)).collect())
}

fn package_name(line: &str) -> &str {
    line.split(' ').next().unwrap_or_default()
}

fn fault(line: &str) -> String {
    let name = package_name(line);
    format!(
        "tools/features: the workspace does not use {line}; add what turns on its features, which \
         is shown by: cargo tree --workspace --edges features --invert {name}"
    )
}

/// Names, versions and features, as `cargo tree` shows them.
fn dependencies(of: &[&str]) -> Result<BTreeSet<String>> {
    let form = ["--prefix", "none", "--format", "{p} {f}"];
    let lines = output(cargo(&[&["tree", "--locked"], &form[..], of].concat()))?;
    let lines = lines.lines().map(|line| line.trim_end_matches(" (*)"));
    Ok(lines.map(str::to_owned).collect())
}
