//! Libraries for the tests that are no packages of Debian: POP3 and IMAP clients, Apache James,
//! and axe-core, which checks that web pages are accessible.
//!
//! Each is fetched by the package manager of its language, in the version that stands here, into a
//! folder under `target/libraries`. Where a program has to be compiled with it, that is done there,
//! too: its source stands with the tests.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};

use super::Extent;
use crate::command::{command, root, say};

/// Where the sources of the programs are.
const SOURCES: &str = "tests/e2e/tests";

/// A library, and how it gets into the current folder.
struct Library {
    name: &'static str,
    /// The files below `SOURCES` that its installation needs.
    sources: &'static [&'static str],
    /// The smallest run whose tests use it.
    extent: Extent,
    install: &'static str,
}

const LIBRARIES: [Library; 7] = [
    Library {
        name: "axe-core",
        sources: &[],
        extent: Extent::Ordinary,
        install: "npm install --silent axe-core@4.14.2",
    },
    Library {
        name: "node-pop3",
        sources: &[],
        extent: Extent::Ordinary,
        install: "npm install --silent node-pop3@0.15.5",
    },
    Library {
        name: "go-pop3",
        sources: &["clients/fetchers/libraries/fetch.go"],
        extent: Extent::Ordinary,
        install: "go mod init fetch
            go get github.com/knadh/go-pop3@v1.0.2
            go build fetch.go",
    },
    Library {
        name: "imapflow",
        sources: &["clients/imap/libraries/application.mjs"],
        extent: Extent::Ordinary,
        install: "npm install --silent imapflow@2.16.4",
    },
    Library {
        name: "go-imap",
        sources: &["clients/imap/libraries/application.go"],
        extent: Extent::Ordinary,
        install: "go mod init application
            go get github.com/emersion/go-imap/v2/imapclient@v2.0.0-beta.9
            go build application.go",
    },
    Library {
        name: "jakarta-mail",
        sources: &[
            "clients/fetchers/libraries/Fetch.java",
            "clients/imap/libraries/Application.java",
        ],
        extent: Extent::Ordinary,
        install: "copy() { mvn -q -B dependency:copy -DoutputDirectory=. -Dartifact=$1; }
            copy org.eclipse.angus:jakarta.mail:2.0.5
            copy jakarta.activation:jakarta.activation-api:2.1.4
            copy org.eclipse.angus:angus-activation:2.0.3
            javac -cp '*' Fetch.java Application.java",
    },
    Library {
        name: "james",
        sources: &["package/cluster/james/pom.xml"],
        extent: Extent::Full,
        install: "mvn -q -B dependency:copy-dependencies -DoutputDirectory=jars
            # For Debian's Python, which runs it on the machine of the test.
            python3 -m pip --python /usr/bin/python3 install --quiet --target python cqlsh==6.2.2",
    },
];

/// The libraries that are not there, or not as they are wanted now.
pub(crate) fn missing(extent: Extent) -> Vec<&'static str> {
    let is_needed = |library: &&Library| library.extent == extent || extent == Extent::Full;
    let is_missing = |library: &&Library| {
        let complete = fs::read_to_string(library.complete()).ok();
        complete.is_none() || complete != library.recipe().ok()
    };
    let missing = LIBRARIES.iter().filter(is_needed).filter(is_missing);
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
    for source in library.sources {
        let source = root().join(SOURCES).join(source);
        fs::copy(&source, folder.join(source.file_name().unwrap_or_default()))?;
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
        let mut recipe = format!("{}\n", self.install);
        for source in self.sources {
            recipe += &fs::read_to_string(root().join(SOURCES).join(source))?;
        }
        Ok(recipe)
    }
}
