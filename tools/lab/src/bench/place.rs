//! The programs of a benchmark, and its folder, which is removed at the end.

use std::fs::{self, Permissions};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU16, Ordering};

use anyhow::{Context as _, Result};
use serde_json::Value;
use tempfile::TempDir;
use xtask::command::{cargo, output, run, say};

use super::options::Options;

/// How to build the programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Build {
    /// As for users; for measurements.
    Dist,
    /// Without link-time optimization, which takes as long as all the rest.
    Release,
    /// As for tests; for trying a benchmark.
    Debug,
    /// Like `Debug`, but already built.
    Ready,
}

/// Programs and folder of a benchmark.
#[derive(Debug)]
pub(super) struct Place {
    folder: TempDir,
    /// The folder with cargo's output.
    pub(super) target: PathBuf,
    build: Build,
    /// A cassmail that is used instead of the one in `target`.
    cassmail: Option<PathBuf>,
}

impl Place {
    /// Builds server and generator, and creates the folder.
    pub(super) fn prepare(options: &Options) -> Result<Self> {
        let what: &[&str] = match options.build() {
            _ if options.program.is_some() => &["--package", "cassmail-bench"],
            Build::Dist | Build::Release => {
                &["--package", "cassmail", "--package", "cassmail-bench"]
            }
            // A part of the workspace would use other features of its dependencies than the whole,
            // which the tests have built already.
            Build::Debug | Build::Ready => &["--workspace"],
        };
        let mut place = Self::prepare_for(&options.folder, options.build(), what)?;
        place.cassmail.clone_from(&options.program);
        Ok(place)
    }

    /// Creates the folder, and builds nothing.
    pub(super) fn without_programs(options: &Options) -> Result<Self> {
        Self::prepare_for(&options.folder, Build::Ready, &[])
    }

    /// Builds the programs with these arguments for cargo, and prepares a place for them.
    fn prepare_for(parent: &Path, build: Build, what: &[&str]) -> Result<Self> {
        match build {
            Build::Dist => run(cargo(&[&["build", "--profile", "dist"], what].concat()))?,
            Build::Release => run(cargo(&[&["build", "--release"], what].concat()))?,
            Build::Debug => run(cargo(&[&["build"], what].concat()))?,
            Build::Ready => (),
        }
        let metadata = output(cargo(&["metadata", "--format-version", "1", "--no-deps"]))?;
        let metadata: Value = serde_json::from_str(&metadata).context("cargo metadata")?;
        let target = metadata["target_directory"].as_str();
        let target = target.context("cargo has no target folder")?.into();
        Self::create(parent, target, build)
    }

    fn create(parent: &Path, target: PathBuf, build: Build) -> Result<Self> {
        let folder = tempfile::Builder::new()
            .prefix("cassmail-bench-")
            .tempdir_in(parent)
            .with_context(|| format!("cannot make a folder in {}", parent.display()))?;
        let place = Self {
            folder,
            target,
            build,
            cassmail: None,
        };
        // Postfix and Dovecot drop their privileges and still have to reach their files.
        open_to_all(place.path())?;
        Ok(place)
    }

    /// A place beside this one, with the same programs, for servers that need an empty folder.
    pub(super) fn another(&self) -> Result<Self> {
        let parent = self.path().parent().context("the folder has no parent")?;
        let mut place = Self::create(parent, self.target.clone(), self.build)?;
        place.cassmail.clone_from(&self.cassmail);
        Ok(place)
    }

    /// Uses this cassmail from now on.
    pub(super) fn set_cassmail(&mut self, program: &Path) {
        self.cassmail = Some(program.to_owned());
    }

    /// Runs `work` in [another](Self::another) place, which is kept if it fails.
    pub(super) fn in_new_folder<T>(&self, work: impl FnOnce(&Self) -> Result<T>) -> Result<T> {
        let place = self.another()?;
        work(&place).inspect_err(|_| place.keep())
    }

    /// Like [`Self::in_new_folder`], with `count` places.
    pub(super) fn in_new_folders<T>(
        &self,
        count: usize,
        work: impl FnOnce(&[Self]) -> Result<T>,
    ) -> Result<T> {
        let places = (0..count).map(|_| self.another());
        let places = places.collect::<Result<Vec<_>>>()?;
        work(&places).inspect_err(|_| places.into_iter().for_each(Self::keep))
    }

    pub(super) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Creates a folder inside the folder.
    pub(super) fn folder(&self, name: &str) -> Result<PathBuf> {
        let path = self.path().join(name);
        fs::create_dir(&path).with_context(|| format!("cannot make {}", path.display()))?;
        open_to_all(&path)?;
        Ok(path)
    }

    pub(super) fn program(&self, name: &str) -> PathBuf {
        if let ("cassmail", Some(program)) = (name, &self.cassmail) {
            return program.clone();
        }
        let folder = match self.build {
            Build::Dist => "dist",
            Build::Release => "release",
            Build::Debug | Build::Ready => "debug",
        };
        self.target.join(folder).join(name)
    }

    /// Keeps all files, to investigate a failure.
    pub(super) fn keep(self) {
        let path = self.folder.keep();
        say(&format!("everything is kept in {}", path.display()));
    }
}

fn open_to_all(path: &Path) -> Result<()> {
    let opened = fs::set_permissions(path, Permissions::from_mode(0o755));
    opened.with_context(|| format!("cannot open {}", path.display()))
}

/// Free ports on the loopback address.
///
/// All are below 32768. From there on, the system assigns ports to outgoing connections: each
/// server has a hundred of them to a cluster, which could occupy the port of the next server.
pub(super) fn free_ports<const COUNT: usize>() -> Result<[u16; COUNT]> {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let start = u16::try_from(std::process::id() % 200).expect("less than 200") * 100;
    let mut ports = [0; COUNT];
    for port in &mut ports {
        let candidates = std::iter::from_fn(|| Some(NEXT.fetch_add(1, Ordering::Relaxed)));
        let candidates = candidates.take(20_000);
        let mut candidates = candidates.map(|count| 12_000 + (start + count % 20_000) % 20_000);
        let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
        *port = candidates.find(is_free).context("no port is free")?;
    }
    Ok(ports)
}
