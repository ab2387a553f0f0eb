//! Repeats the measurements of a release, and writes their tables into the documents.
//!
//! The documents are also the record of what is done: each table names its commit, and is current
//! until the product changes. So a run continues after an interruption, and after a commit of the
//! tables.

mod documents;
mod measurements;

use std::path::Path;

use anyhow::{Result, ensure};
use clap::Args;
use xtask::command::{self, binary, command, output, root, say};

use documents::Documents;
use measurements::{MEASUREMENTS, Measurement};

/// The files that the program is built from, as pathspecs of git.
const PRODUCT_PATHS: [&str; 6] = [
    "crates",
    ":(exclude,glob)crates/*/tests/**",
    "Cargo.toml",
    "Cargo.lock",
    ".cargo",
    "rust-toolchain.toml",
];

/// Measure the figures of a release, and write them into docs/engineering.
///
/// Needs root, 16 GB of memory, and some hours on an idle machine. A table is left as it is if the
/// product has not changed since it was measured, so an interrupted run continues.
#[derive(Args)]
pub(crate) struct Arguments {
    /// By default all.
    #[arg(value_parser = MEASUREMENTS.map(|measurement| measurement.name))]
    names: Vec<String>,
}

impl Arguments {
    fn selects(&self, measurement: &Measurement) -> bool {
        self.names.is_empty() || self.names.iter().any(|name| name == measurement.name)
    }
}

/// Makes the selected measurements that are out of date. A failure does not stop the later ones.
pub(crate) fn run(arguments: &Arguments) -> Result<()> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "run this as root: it starts Postfix and Dovecot, and limits the CPU of processes"
    );

    let mut failures = Vec::new();
    for measurement in &MEASUREMENTS {
        if arguments.selects(measurement) && !update(measurement)? {
            failures.push(measurement.name);
        }
    }
    ensure!(
        failures.is_empty(),
        "these measurements failed: {}",
        failures.join(", ")
    );

    say("now compare the README, and the text around each table, with the new figures");
    Ok(())
}

/// Makes a measurement unless its tables are current. Returns false if it has failed.
fn update(measurement: &Measurement) -> Result<bool> {
    let repository = root();
    let product = committed_product(&repository)?;
    let documents = Documents::read(&repository)?;

    let is_current = |section: &&str| {
        documents.commit_of(section).is_some_and(|commit| {
            last_change(&repository, commit).is_ok_and(|measured| measured == product)
        })
    };
    if measurement.sections.iter().all(is_current) {
        say(&format!("{}: up to date", measurement.name));
        return Ok(true);
    }

    // Some benchmarks continue from this file, which therefore belongs to one state of the product.
    let folder = repository.join("target/measurements").join(&product);
    std::fs::create_dir_all(&folder)?;
    let mut bench = binary("lab")?;
    bench
        .args(measurement.arguments())
        .arg("--json")
        .arg(folder.join(format!("{}.json", measurement.name)));

    if let Err(error) = command::run(bench) {
        say(&format!("error: {error:#}"));
        // A benchmark writes its table before it judges it. That table must not count as current.
        documents.restore(measurement.sections)?;
        return Ok(false);
    }
    Ok(true)
}

/// The last commit that changed the product. Fails if the product has uncommitted changes.
fn committed_product(repository: &Path) -> Result<String> {
    let changes = git_on_product(repository, &["status", "--porcelain"])?;
    ensure!(
        changes.is_empty(),
        "each table names its commit, so commit these changes first:\n{changes}"
    );
    last_change(repository, "HEAD")
}

/// The last commit that changed the product, up to `commit`.
fn last_change(repository: &Path, commit: &str) -> Result<String> {
    git_on_product(repository, &["log", "-1", "--format=%H", commit])
}

fn git_on_product(repository: &Path, words: &[&str]) -> Result<String> {
    let mut git = command("git", words);
    git.current_dir(repository).arg("--").args(PRODUCT_PATHS);
    Ok(output(git)?.trim_end().to_owned())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn git(repository: &Path, line: &str) {
        let mut git = command(
            "git",
            &["-c", "user.name=test", "-c", "user.email=test@example.org"],
        );
        git.current_dir(repository)
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .args(line.split(' '));
        output(git).unwrap();
    }

    /// Commits a new file, and returns the state of the product.
    fn commit(repository: &Path, file: &str) -> String {
        let path = repository.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "text").unwrap();
        git(repository, "add .");
        git(repository, "commit --message change");
        committed_product(repository).unwrap()
    }

    #[test]
    fn only_a_change_of_the_product_outdates_a_measurement() {
        let folder = tempfile::tempdir().unwrap();
        let repository = folder.path();
        git(repository, "init --quiet");

        let measured = commit(repository, "crates/mail/src/lib.rs");
        assert_eq!(commit(repository, "docs/page.md"), measured);
        assert_eq!(
            commit(repository, "crates/mail/tests/new/main.rs"),
            measured
        );
        assert_ne!(commit(repository, "Cargo.lock"), measured);

        fs::write(repository.join("Cargo.lock"), "uncommitted").unwrap();
        assert!(committed_product(repository).is_err());
    }
}
