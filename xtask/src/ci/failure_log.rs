//! Remembers what has failed on the same sources, so that a later run names a flaky test.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use xtask::command::{command, output, root};

/// A file with a line for each failure on one state of the sources.
#[derive(Debug)]
pub(super) struct FailureLog {
    path: PathBuf,
}

/// A step that has failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Failure {
    pub(super) step: String,
    /// The names of the tests that have failed, or what else is known.
    pub(super) details: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("{} {}", self.step, self.details).trim_end())
    }
}

impl FailureLog {
    /// The log of the sources as they are now, including changes that are not committed.
    pub(super) fn of_these_sources() -> Result<Self> {
        let folder = root().join("target/ci");
        let objects = folder.join("objects");
        fs::create_dir_all(&objects)?;

        // With an index and objects of its own, git leaves the repository alone.
        let git = |words| {
            let mut git = command("git", words);
            git.env("GIT_INDEX_FILE", folder.join("index"))
                .env("GIT_OBJECT_DIRECTORY", &objects);
            output(git)
        };
        git(&["add", "--all"])?;
        let tree = git(&["write-tree"])?;

        Ok(Self::at(folder.join(format!("failures-{}", tree.trim()))))
    }

    pub(super) fn at(path: PathBuf) -> Self {
        Self { path }
    }

    /// All failures so far.
    pub(super) fn read(&self) -> Result<BTreeSet<Failure>> {
        let text = match fs::read_to_string(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            text => text?,
        };
        text.lines()
            .map(serde_json::from_str)
            .collect::<Result<_, _>>()
            .with_context(|| format!("failed to read {}", self.path.display()))
    }

    pub(super) fn append(&self, failure: &Failure) -> Result<()> {
        let line = serde_json::to_string(failure)? + "\n";
        File::options()
            .create(true)
            .append(true)
            .open(&self.path)
            .and_then(|mut file| file.write_all(line.as_bytes()))
            .with_context(|| format!("failed to write {}", self.path.display()))
    }
}
