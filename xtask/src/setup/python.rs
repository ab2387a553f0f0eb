//! Installs programs of PyPI for the tests in `target/python`, apart from the system's own Python.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result};

use crate::command::{command, root, run, say};

/// An IMAP library, and programs that read the description of the HTTP API and the manifests for
/// Kubernetes.
const PACKAGES: [&str; 4] = [
    "imapclient==5.0.0",
    "kubernetes-validate==1.37.0",
    "openapi-spec-validator==0.9.0",
    "openapi-python-client==0.29.1",
];

/// The packages, if they are not all there in these versions.
pub(crate) fn missing() -> &'static [&'static str] {
    let there = fs::read_to_string(folder().join("complete"));
    if there.is_ok_and(|there| there == PACKAGES.join("\n")) {
        &[]
    } else {
        &PACKAGES
    }
}

/// Installs them again, from the beginning.
pub(crate) fn install() -> Result<()> {
    let folder = folder();
    if folder.exists() {
        fs::remove_dir_all(&folder).with_context(|| format!("{} stays", folder.display()))?;
    }
    let own = folder.display().to_string();
    say(&format!(
        "installing {} in {own}, for the tests alone",
        PACKAGES.join(", ")
    ));
    // Nothing that the system's own packages want matters in this folder.
    let quiet = [
        "--quiet",
        "--no-warn-conflicts",
        "--root-user-action=ignore",
    ];
    let words = [&["-m", "pip", "install", "--target", &own], &quiet[..]].concat();
    run(command("python3", &[words, PACKAGES.to_vec()].concat()))?;
    fs::write(folder.join("complete"), PACKAGES.join("\n"))?;
    Ok(())
}

fn folder() -> PathBuf {
    root().join("target/python")
}
