//! Tests the simulation itself: it has to find each fault that a patch plants in the product.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use xtask::command::{command, output, root, say};

use super::Build;
use super::patch::Patch;

/// The seeds within which each fault has to be found.
const SEEDS: &str = "0..200";

/// Tries the patches whose names begin with one of `names`; without names, all.
pub(super) fn run(names: &[String], build: Build) -> Result<()> {
    let mut patches = Patch::all()?;
    patches
        .retain(|patch| names.is_empty() || names.iter().any(|name| patch.name.starts_with(name)));
    ensure!(!patches.is_empty(), "no patch has such a name");
    let tree = root().join("target/planted");
    let mut missed = Vec::new();
    for patch in &patches {
        // CI takes a program without such lines for one that hangs.
        say(&format!("progress: {}", patch.name));
        copy_sources(&tree, &patch.changed_files(&root())?)?;
        let mut program = build.program_of(&tree)?;
        let printed = program.args(["--seeds", SEEDS, "--first"]).output()?.stdout;
        let printed = String::from_utf8_lossy(&printed);
        match printed.lines().find(|line| line.starts_with("seed ")) {
            Some(finding) => say(&format!("{}: found by {finding}", patch.name)),
            None => {
                say(&format!(
                    "{}: NOT FOUND; {}",
                    patch.name,
                    printed.trim_end()
                ));
                missed.push(patch.name.as_str());
            }
        }
    }
    if !missed.is_empty() {
        bail!("the seeds {SEEDS} do not find {}", missed.join(", "));
    }
    Ok(())
}

/// Copies the sources to `tree`, with `changes`. Files that are equal there keep their times, so
/// that cargo compiles only what has changed.
fn copy_sources(tree: &Path, changes: &BTreeMap<PathBuf, String>) -> Result<()> {
    let list = [
        "ls-files",
        "-z",
        "--cached",
        "--others",
        "--exclude-standard",
    ];
    let files = output(command("git", &list))?;
    for file in files.split('\0').map(Path::new) {
        let (source, copy) = (root().join(file), tree.join(file));
        let wanted = match changes.get(file) {
            Some(text) => text.clone().into_bytes(),
            None if source.is_file() => fs::read(source)?,
            None => continue,
        };
        if !fs::read(&copy).is_ok_and(|found| found == wanted) {
            fs::create_dir_all(copy.parent().unwrap_or(tree))?;
            fs::write(copy, wanted)?;
        }
    }
    Ok(())
}
