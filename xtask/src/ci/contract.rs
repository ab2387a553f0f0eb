//! No second-class store: every back-end passes the same number of contract tests.

use anyhow::{Result, bail};

use super::programs::Programs;

/// The folders and test programs that instantiate the contract.
const BACK_ENDS: [(&str, &str); 3] = [
    ("crates/store", "memory"),
    ("crates/store-embedded", "contract"),
    ("crates/store-cassandra", "cluster"),
];

/// A back-end with fewer tests means that the suite has been cut down.
const MIN_CONTRACT_TESTS: usize = 60;

/// Fails when their numbers differ, or are too small.
pub(super) fn check(programs: &Programs) -> Result<()> {
    let mut counts = Vec::new();
    for (folder, target) in BACK_ENDS {
        let names = programs.test(folder, target)?.names(&["contract::"])?;
        counts.push((folder, names.len()));
    }
    let wanted = counts
        .iter()
        .map(|(_, count)| *count)
        .fold(MIN_CONTRACT_TESTS, usize::max);
    match counts.iter().find(|(_, count)| *count < wanted) {
        Some((folder, count)) => bail!("{folder} has {count} contract tests, expected {wanted}"),
        None => Ok(()),
    }
}
