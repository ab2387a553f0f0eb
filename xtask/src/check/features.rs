//! Checks that `tools/features` turns on all features with which the workspace uses dependencies.

use std::collections::BTreeSet;

use anyhow::Result;
use xtask::command::{cargo, output};

/// Dependencies that have other features in that crate, in `cargo test` or in `cargo run` than in
/// the workspace. They would be compiled twice.
pub(super) fn faults() -> Result<Vec<String>> {
    let whole = dependencies(&["--workspace"])?;
    let mut parts = dependencies(&["--package", "cassmail-features"])?;
    parts.extend(dependencies(&[])?);
    parts.extend(dependencies(&["--edges", "no-dev"])?);
    Ok(parts.difference(&whole).map(|line| fault(line)).collect())
}

fn fault(line: &str) -> String {
    let name = line.split(' ').next().unwrap_or_default();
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
