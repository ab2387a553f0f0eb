//! Checks that the profile `dist` fully optimizes each crate for which `release` lowers the
//! optimization to build faster.

use std::fs;

use anyhow::Result;
use toml::{Table, Value};
use xtask::command::root;

/// A message for each crate that `dist` would build with less than full optimization.
pub(super) fn faults() -> Result<Vec<String>> {
    faults_in(&fs::read_to_string(root().join("Cargo.toml"))?)
}

fn faults_in(manifest: &str) -> Result<Vec<String>> {
    let manifest: Table = manifest.parse()?;
    let packages = |profile: &str| {
        manifest
            .get("profile")?
            .get(profile)?
            .get("package")?
            .as_table()
    };
    let level_in_dist = |name: &str| packages("dist")?.get(name)?.get("opt-level");

    Ok(packages("release")
        .into_iter()
        .flat_map(Table::keys)
        .filter(|name| level_in_dist(name) != Some(&Value::Integer(3)))
        .map(|name| format!("Cargo.toml: profile.dist.package needs {name}.opt-level = 3"))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crate_that_dist_does_not_optimize_again_is_named() {
        let manifest = "[profile.release.package]\na.opt-level = 0\nb.opt-level = 1\n\
                        [profile.dist.package]\na.opt-level = 3\n";
        let expected = ["Cargo.toml: profile.dist.package needs b.opt-level = 3"];
        assert_eq!(faults_in(manifest).unwrap(), expected);
    }
}
