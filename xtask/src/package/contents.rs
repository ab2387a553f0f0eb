//! The files of the package.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use xtask::command::{command, output, root};

use super::control::Release;
use super::linked;
use super::tree::Tree;

/// The completion scripts, where the shells look for them.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "usr/share/bash-completion/completions/cassmail"),
    ("zsh", "usr/share/zsh/vendor-completions/_cassmail"),
    ("fish", "usr/share/fish/vendor_completions.d/cassmail.fish"),
];

/// certbot calls it with each new certificate.
const HOOK: &str = "etc/letsencrypt/renewal-hooks/deploy/cassmail";

const UNITS: &str = "usr/lib/systemd/system";

/// The filter has no effect without a jail that names it.
const FAIL2BAN_FILTER: &str = "etc/fail2ban/filter.d/cassmail.conf";

/// Files of `deploy` that are installed as they are, each with its place.
const COPIES: [(&str, &str); 6] = [
    (
        "cassmail-scrub.timer",
        "usr/lib/systemd/system/cassmail-scrub.timer",
    ),
    (
        "cassmail-backup.timer",
        "usr/lib/systemd/system/cassmail-backup.timer",
    ),
    ("fail2ban/filter.conf", FAIL2BAN_FILTER),
    (
        "fail2ban/jail.conf",
        "usr/share/cassmail/fail2ban-jail.conf",
    ),
    ("grafana.json", "usr/share/cassmail/grafana.json"),
    (
        "prometheus-rules.yaml",
        "usr/share/cassmail/prometheus-rules.yaml",
    ),
];

const DOCUMENTS: &str = "usr/share/doc/cassmail";

/// The parts of `docs` to which messages of the program refer.
const MANUALS: [&str; 2] = ["manual", "reference"];

/// Adds everything but the control file.
pub(super) fn add(tree: &mut Tree, program: &Path, release: &Release) -> Result<()> {
    let installed = tree.place("usr/bin/cassmail")?;
    linked::strip(program, &installed)?;
    tree.added(&installed, 0o755)?;
    for (shell, path) in COMPLETIONS {
        let mut script = Command::new(program);
        script.args(["completions", shell]);
        tree.add(path, 0o644, &output(script)?)?;
    }
    for name in [
        "cassmail.service",
        "cassmail-backup.service",
        "cassmail-scrub.service",
    ] {
        tree.add(&format!("{UNITS}/{name}"), 0o644, &unit(name)?)?;
    }
    for (name, place) in COPIES {
        tree.add(place, 0o644, &read(&format!("deploy/{name}"))?)?;
    }
    // Administrators copy these to the machines of Cassandra.
    for file in fs::read_dir(root().join("deploy/cassandra"))? {
        let name = file?.file_name().to_string_lossy().into_owned();
        let text = read(&format!("deploy/cassandra/{name}"))?;
        let mode = if text.starts_with("#!") { 0o755 } else { 0o644 };
        tree.add(&format!("usr/share/cassmail/cassandra/{name}"), mode, &text)?;
    }
    tree.add(HOOK, 0o755, &read("deploy/certbot-hook")?)?;
    let conffiles = format!("/{FAIL2BAN_FILTER}\n/{HOOK}\n");
    tree.add("DEBIAN/conffiles", 0o644, &conffiles)?;
    for script in ["postinst", "prerm", "postrm"] {
        let text = read(&format!("deploy/debian/{script}"))?;
        tree.add(&format!("DEBIAN/{script}"), 0o755, &text)?;
    }
    add_documents(tree, release)?;
    add_manual_pages(tree, program)
}

/// The licence, as Debian wants it.
pub(super) fn copyright() -> Result<String> {
    read("deploy/debian/copyright")
}

/// A unit of `deploy`, which is for a program that was installed by hand.
fn unit(name: &str) -> Result<String> {
    let unit = read(&format!("deploy/{name}"))?;
    let by_hand = "=/usr/local/bin/";
    ensure!(unit.contains(by_hand), "the unit starts another program");
    Ok(unit.replace(by_hand, "=/usr/bin/"))
}

/// Adds the copyright and the changelog, which Debian requires of each package.
pub(super) fn add_notices(tree: &mut Tree, package: &str, release: &Release) -> Result<()> {
    tree.add(
        &format!("usr/share/doc/{package}/copyright"),
        0o644,
        &copyright()?,
    )?;
    let changelog = tree.place(&format!("usr/share/doc/{package}/changelog"))?;
    fs::write(&changelog, release.changelog())?;
    compress(tree, &[changelog])
}

fn add_documents(tree: &mut Tree, release: &Release) -> Result<()> {
    add_notices(tree, "cassmail", release)?;
    let changes = tree.place(&format!("{DOCUMENTS}/CHANGELOG.md"))?;
    fs::write(&changes, read("CHANGELOG.md")?)?;
    compress(tree, &[changes])?;
    for manual in MANUALS {
        for page in files(&root().join("docs").join(manual))? {
            let name = page.file_name().context("a file has a name")?;
            let place = format!("{DOCUMENTS}/{manual}/{}", name.display());
            tree.add(&place, 0o644, &fs::read_to_string(&page)?)?;
        }
    }
    Ok(())
}

fn add_manual_pages(tree: &mut Tree, program: &Path) -> Result<()> {
    // With the final slash, this is a folder that exists.
    let folder = tree.place("usr/share/man/man1/")?;
    let mut write = Command::new(program);
    write.args(["man", "--all"]).arg(&folder);
    output(write)?;
    compress(tree, &files(&folder)?)
}

/// Replaces files by compressed ones, which do not contain the time.
fn compress(tree: &mut Tree, files: &[PathBuf]) -> Result<()> {
    let mut gzip = command("gzip", &["-9", "--no-name"]);
    gzip.args(files);
    output(gzip)?;
    for file in files {
        let mut name = file.clone().into_os_string();
        name.push(".gz");
        tree.added(Path::new(&name), 0o644)?;
    }
    Ok(())
}

/// The files in a folder.
fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder).with_context(|| format!("no {}", folder.display()))?;
    let paths = entries.map(|entry| Ok(entry?.path()));
    paths.collect()
}

pub(super) fn read(path: &str) -> Result<String> {
    fs::read_to_string(root().join(path)).with_context(|| format!("failed to read {path}"))
}
