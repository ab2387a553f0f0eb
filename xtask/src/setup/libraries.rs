//! Libraries for the tests that are no packages of Debian: POP3 clients, and axe-core, which checks
//! that web pages are accessible.
//!
//! Each is fetched by the package manager of its language, in the version that stands here, into a
//! folder under `target/libraries`. Where a program has to be compiled with it, that is done there,
//! too: its source stands with the tests.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};

use crate::command::{command, root, say};

/// Where the sources of the programs are.
const SOURCES: &str = "tests/e2e/tests/clients/fetchers/libraries";

/// A library, and how it gets into the current folder.
struct Library {
    name: &'static str,
    /// The program that is compiled with it: a file in `SOURCES`.
    program: Option<&'static str>,
    install: &'static str,
}

const LIBRARIES: [Library; 4] = [
    Library {
        name: "axe-core",
        program: None,
        install: "npm install --silent axe-core@4.14.1",
    },
    Library {
        name: "node-pop3",
        program: None,
        install: "npm install --silent node-pop3@0.9.1",
    },
    Library {
        name: "go-pop3",
        program: Some("fetch.go"),
        install: "go mod init fetch
            go get github.com/knadh/go-pop3@v1.0.2
            go build fetch.go",
    },
    Library {
        name: "jakarta-mail",
        program: Some("Fetch.java"),
        install: "copy() { mvn -q -B dependency:copy -DoutputDirectory=. -Dartifact=$1; }
            copy org.eclipse.angus:jakarta.mail:2.0.5
            copy jakarta.activation:jakarta.activation-api:2.1.4
            javac -cp '*' Fetch.java",
    },
];

/// The libraries that are not there, or not as they are wanted now.
pub(crate) fn missing() -> Vec<&'static str> {
    let is_missing = |library: &&Library| {
        let complete = fs::read_to_string(library.complete()).ok();
        complete.is_none() || complete != library.recipe().ok()
    };
    let missing = LIBRARIES.iter().filter(is_missing);
    missing.map(|library| library.name).collect()
}

/// Installs one, again if what is there is not complete.
pub(crate) fn install(name: &str) -> Result<()> {
    let library = LIBRARIES.iter().find(|library| library.name == name);
    let library = library.with_context(|| format!("no library {name}"))?;
    let folder = library.folder();
    if folder.exists() {
        fs::remove_dir_all(&folder).with_context(|| format!("{} stays", folder.display()))?;
    }
    fs::create_dir_all(&folder)?;
    if let Some(program) = library.program {
        fs::copy(root().join(SOURCES).join(program), folder.join(program))?;
    }
    say(&format!("installing {name} in {}", folder.display()));
    let mut shell = command("sh", &["-euc", library.install]);
    let ended = shell.current_dir(&folder).output()?;
    if !ended.status.success() {
        let (said, errors) = (ended.stdout, ended.stderr);
        let said = [said, errors].concat();
        bail!(
            "{name} was not installed: {}",
            String::from_utf8_lossy(&said)
        );
    }
    fs::write(library.complete(), library.recipe()?)?;
    Ok(())
}

impl Library {
    fn folder(&self) -> PathBuf {
        root().join("target/libraries").join(self.name)
    }

    /// Written last, with the recipe.
    fn complete(&self) -> PathBuf {
        self.folder().join("complete")
    }

    /// All that it is made of: when that changes, it is made again.
    fn recipe(&self) -> Result<String> {
        let program = self
            .program
            .map(|program| root().join(SOURCES).join(program));
        let program = program.map(fs::read_to_string).transpose()?;
        Ok(format!("{}\n{}", self.install, program.unwrap_or_default()))
    }
}
