//! Reads the files of the project.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use crate::command::{command, output, root};

/// A source file of the project.
pub struct Source {
    /// The path of the file, relative to the root.
    pub path: PathBuf,
    /// The content of the file.
    pub text: String,
}

/// Every file with this extension that git tracks.
pub fn tracked(ending: &str) -> Result<Vec<Source>> {
    let listed = output(command("git", &["ls-files", "-co", "--exclude-standard"]))?;
    let wanted = |path: &&str| {
        Path::new(path)
            .extension()
            .is_some_and(|found| found == ending)
    };
    let paths = listed
        .lines()
        .filter(wanted)
        .filter(|path| root().join(path).exists());
    paths.map(read).collect()
}

fn read(path: &str) -> Result<Source> {
    let text = fs::read_to_string(root().join(path));
    let text = text.with_context(|| format!("failed to read {path}"))?;
    Ok(Source {
        path: path.into(),
        text,
    })
}
