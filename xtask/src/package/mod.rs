//! `cargo xtask package`: builds the Debian package, one that makes it the system's `sendmail`, and
//! one with the debug data.
//!
//! The package consists of the program, what the program says about itself (manual pages and
//! completions), and the files in `deploy`. It needs the tools of dpkg and binutils.

mod contents;
mod control;
mod linked;
mod sendmail;
mod tree;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use xtask::command::{cargo, command, output, root, run as run_command, say};

use control::Release;
use linked::Linked;
use tree::Tree;

/// What the command line says.
#[derive(Debug, Default)]
struct Options {
    /// A program that is built already.
    program: Option<PathBuf>,
    /// Where the packages are written.
    folder: Option<PathBuf>,
    /// For tests: little compression, and no debug data.
    is_quick: bool,
}

/// Builds the packages.
///
/// # Errors
/// When the program does not compile, or a tool is missing.
pub(crate) fn run(arguments: &[&str]) -> Result<()> {
    let options = Options::parse(arguments)?;
    let program = match options.program {
        Some(program) => program,
        None => build()?,
    };
    let folder = options
        .folder
        .unwrap_or_else(|| root().join("target/package"));
    let release = Release::of_this_commit()?;
    let linked = Linked::of(&program)?;

    let mut links = Tree::create(&folder.join("cassmail-sendmail"))?;
    sendmail::add(&mut links, &release)?;
    links.add(
        "DEBIAN/control",
        0o644,
        &release.control_of_sendmail(links.size()),
    )?;
    pack(
        &links,
        &release,
        "cassmail-sendmail",
        &folder,
        options.is_quick,
    )?;

    let mut tree = Tree::create(&folder.join("cassmail"))?;
    contents::add(&mut tree, &program, &release)?;
    tree.add(
        "DEBIAN/control",
        0o644,
        &release.control(&linked, tree.size()),
    )?;
    pack(&tree, &release, "cassmail", &folder, options.is_quick)?;
    if options.is_quick {
        return Ok(());
    }
    let mut debug = Tree::create(&folder.join("cassmail-dbgsym"))?;
    linked::add_debug_data(&mut debug, &program)?;
    debug.add(
        "usr/share/doc/cassmail-dbgsym/copyright",
        0o644,
        &contents::copyright()?,
    )?;
    debug.add(
        "DEBIAN/control",
        0o644,
        &release.control_of_debug_data(debug.size()),
    )?;
    pack(&debug, &release, "cassmail-dbgsym", &folder, false)
}

impl Options {
    fn parse(arguments: &[&str]) -> Result<Self> {
        let mut options = Self::default();
        let mut arguments = arguments.iter();
        while let Some(argument) = arguments.next() {
            let mut path = || {
                let value = arguments.next();
                let value = value.with_context(|| format!("{argument} needs a path"))?;
                // Programs that are called here have other working directories.
                anyhow::Ok(Some(std::path::absolute(value)?))
            };
            match *argument {
                "--program" => options.program = path()?,
                "--to" => options.folder = path()?,
                "--quick" => options.is_quick = true,
                _ => bail!("unknown argument: {argument}"),
            }
        }
        Ok(options)
    }
}

/// Builds the program as it is installed, with the profile `dist`.
fn build() -> Result<PathBuf> {
    let mut build = cargo(&["build", "--profile", "dist", "--locked"]);
    let commit = output(command("git", &["rev-parse", "HEAD"]))?;
    // `GET /v1/version` has it.
    build.env("CASSMAIL_COMMIT", commit.trim());
    run_command(build)?;
    // This program is in the folder of another profile.
    let itself = std::env::current_exe().context("cannot find this program")?;
    let target = itself.parent().and_then(Path::parent);
    Ok(target.context("no target folder")?.join("dist/cassmail"))
}

fn pack(tree: &Tree, release: &Release, name: &str, folder: &Path, is_quick: bool) -> Result<()> {
    let file = folder.join(release.file_name(name));
    let compression: &[&str] = if is_quick { &["-Zgzip", "-z1"] } else { &[] };
    let mut pack = command("dpkg-deb", &["--root-owner-group"]);
    pack.args(compression)
        .arg("--build")
        .arg(tree.root())
        .arg(&file);
    // Nothing in the package is newer than its commit, so the same commit gives the same package.
    pack.env("SOURCE_DATE_EPOCH", &release.seconds);
    output(pack)?;
    fs::remove_dir_all(tree.root())?;
    say(&format!("{}", file.display()));
    Ok(())
}
