//! Checks that the profile `dist` optimizes each crate that `release` spares for a shorter build.

use std::fs;

use anyhow::Result;
use toml::{Table, Value};
use xtask::command::root;

/// The crates that the package would have with less than full optimization.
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
    let spared = packages("release").into_iter().flat_map(Table::keys);
    let missing = spared.filter(|name| level_in_dist(name) != Some(&Value::Integer(3)));
    let fault = |name| format!("Cargo.toml: profile.dist.package needs {name}.opt-level = 3");
    Ok(missing.map(fault).collect())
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
