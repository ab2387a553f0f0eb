//! Records the steps of `ci --full` that have passed, so that the next run on the same commit
//! continues after them.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use xtask::command::{command, output, root, say};
use xtask::setup::is_ci;

use super::tally::Tally;

/// Finds the journal's file for the current sources; `None` if they have uncommitted changes.
type Locate = fn() -> Result<Option<PathBuf>>;

/// A file with a line of JSON for each step.
#[derive(Debug)]
pub(super) struct Journal {
    path: PathBuf,
    locate: Locate,
    earlier_results: HashMap<String, Tally>,
}

impl Journal {
    /// The journal of the commit that is checked out; `None` if files differ from it.
    pub(super) fn of_this_commit() -> Result<Option<Self>> {
        Self::open(file_of_this_commit)
    }

    pub(super) fn open(locate: Locate) -> Result<Option<Self>> {
        let Some(path) = locate()? else {
            say("some changes are not committed, so a later run cannot continue this one");
            return Ok(None);
        };

        // A step whose line is missing or incomplete runs again.
        let text = fs::read_to_string(&path).unwrap_or_default();
        let earlier_results: HashMap<_, _> = text
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok())
            .collect();
        if !earlier_results.is_empty() {
            say(&format!(
                "continuing an earlier run; to start again, remove {}",
                path.display()
            ));
        }

        Ok(Some(Self {
            path,
            locate,
            earlier_results,
        }))
    }

    /// The result of a step, if it has passed in an earlier run.
    pub(super) fn get(&self, step: &str) -> Option<Tally> {
        self.earlier_results.get(step).copied()
    }

    /// Records a step that has run to its end and passed, unless the sources have changed.
    pub(super) fn record(&self, step: &str, tally: Tally) -> Result<()> {
        // Outside of CI, a test is skipped if its program is missing; the next run may find it.
        let is_complete = tally.skipped == 0 || is_ci();
        if !is_complete || (self.locate)()?.as_ref() != Some(&self.path) {
            return Ok(());
        }

        let line = serde_json::to_string(&(step, tally))? + "\n";
        File::options()
            .create(true)
            .append(true)
            .open(&self.path)
            .and_then(|mut file| file.write_all(line.as_bytes()))
            .with_context(|| format!("failed to write {}", self.path.display()))
    }

    /// Removes the journal after a complete run, so that the next run tests everything again.
    pub(super) fn remove(self) -> Result<()> {
        if self.path.exists() {
            fs::remove_file(&self.path)?;
        }
        Ok(())
    }
}

fn file_of_this_commit() -> Result<Option<PathBuf>> {
    if !output(command("git", &["status", "--porcelain"]))?.is_empty() {
        return Ok(None);
    }

    let commit = output(command("git", &["rev-parse", "HEAD"]))?;
    let folder = root().join("target/ci");
    fs::create_dir_all(&folder)?;
    Ok(Some(folder.join(commit.trim())))
}
