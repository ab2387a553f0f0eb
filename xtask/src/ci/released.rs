//! Builds the binaries of released versions from the history, for tests next to today's.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use xtask::command::{cargo, command, root, run as run_command};

use super::runner::TestRunner;

/// The commits of the last two releases, 0.4.0 and 0.5.0, from which a rolling upgrade is tested.
pub(super) const COMMITS: [&str; 2] = ["4371a68d", "92266123"];

/// Where the binary of a commit is after [`build_all`].
pub(super) fn binary(commit: &str) -> PathBuf {
    root().join("target/released").join(commit).join("cassmail")
}

/// Builds the binaries that are missing.
///
/// # Errors
/// A commit is missing in the clone, or its build fails.
pub(super) fn build_all(runner: &TestRunner) -> Result<()> {
    COMMITS.iter().try_for_each(|commit| build(runner, commit))
}

fn build(runner: &TestRunner, commit: &str) -> Result<()> {
    let binary = binary(commit);
    if binary.is_file() {
        return Ok(());
    }
    let sources = binary.with_file_name("sources");
    unpack(commit, &sources)?;
    // A folder of its own: in ours, the build would replace today's binary.
    let mut build = cargo(&[
        "build",
        "--locked",
        "--bin",
        "cassmail",
        "--target-dir",
        "target",
    ]);
    build.current_dir(&sources);
    let built = runner.prepare(build, Duration::MAX)?;
    built.check(&format!("the released version {commit} does not compile"))?;
    let moved = fs::rename(sources.join("target/debug/cassmail"), &binary);
    moved.with_context(|| format!("failed to create {}", binary.display()))?;
    fs::remove_dir_all(&sources)?;
    Ok(())
}

/// Writes the files of a commit into a folder.
fn unpack(commit: &str, folder: &Path) -> Result<()> {
    let mut look_up = command("git", &["cat-file", "-e", &format!("{commit}^{{commit}}")]);
    ensure!(
        look_up.stderr(Stdio::null()).status()?.success(),
        "the released commit {commit} is missing; to get the history: git fetch --unshallow"
    );
    fs::create_dir_all(folder)?;
    let archive = folder.join("sources.tar");
    let mut pack = command("git", &["archive", commit, "--output"]);
    pack.arg(&archive);
    run_command(pack)?;
    let mut extract = command("tar", &["--extract", "--no-same-owner", "--file"]);
    extract.arg(&archive).current_dir(folder);
    run_command(extract)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_commit_is_reported_with_the_command_that_fetches_it() {
        let error = unpack(&"1".repeat(40), &root().join("target/never-created")).unwrap_err();
        assert!(
            error.to_string().ends_with("git fetch --unshallow"),
            "{error}"
        );
    }
}
