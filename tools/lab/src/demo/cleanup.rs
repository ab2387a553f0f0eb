//! Removes the processes and files of the demo, however it ends.
//!
//! A process that is killed cannot clean up, so the demo never does it itself. A second process,
//! the cleaner, waits for the end of a pipe, which the kernel closes when the demo ends. The
//! cassmail nodes need no cleaner: the kernel kills them with their parent.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Signal, set_parent_process_death_signal};
use xtask::command::root;

use crate::cassandra::{self, Attempt, wait};

/// The command with which this program starts itself as the cleaner.
pub(super) const CLEAN: &str = "clean";

/// The command with which this program starts another one that ends with the demo.
pub(super) const EXEC: &str = "exec";

/// This program. Not by its path: cargo may have replaced the file since it started.
const ITSELF: &str = "/proc/self/exe";

/// The start of the name of the temporary folder.
const FOLDER_PREFIX: &str = "cassmail-demo-";

/// Time limit for a cleanup: killed processes may need a moment to release their files.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The running cleaner. Dropping it cleans up.
pub(super) struct Cleaner {
    process: Child,
    log: PathBuf,
    folder: PathBuf,
}

impl Cleaner {
    /// Reserves a net, creates a temporary folder, and starts the cleaner of both.
    pub(super) fn start(net: u8) -> Result<Self> {
        let log = root().join(format!("target/cassandra/demo-{net}.log"));
        let locked_log = reserve(net, &log)?;
        let folder = tempfile::Builder::new().prefix(FOLDER_PREFIX).tempdir()?;
        let process = Command::new(ITSELF)
            .args(["demo", CLEAN, &net.to_string()])
            .arg(folder.path())
            .stdin(Stdio::piped())
            .stderr(locked_log.try_clone()?)
            .stdout(locked_log)
            // Ctrl-C goes to the process group of the demo.
            .process_group(0)
            .spawn()
            .context("failed to start the cleaner")?;
        Ok(Self {
            process,
            log,
            folder: folder.keep(),
        })
    }

    /// The temporary folder. It is not in the checkout, since the path of a socket has to be short.
    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Cleans up, and waits until that is done.
    pub(super) fn finish(mut self) -> Result<()> {
        // Waiting closes the pipe.
        let status = self.process.wait()?;
        let log = self.log.display();
        ensure!(status.success(), "the cleanup failed; see {log}");
        Ok(())
    }
}

impl Drop for Cleaner {
    fn drop(&mut self) {
        // The error that ends the demo matters more than one of the cleanup.
        drop(self.process.wait());
    }
}

/// Opens and locks the log of the cleaner, which holds the lock until it has ended. Fails if the
/// net has a cluster, since the cleaner would remove it.
fn reserve(net: u8, log: &Path) -> Result<File> {
    fs::create_dir_all(log.parent().context("the log has no folder")?)?;
    let file = File::options().create(true).append(true).open(log);
    let file = file.with_context(|| format!("failed to open {}", log.display()))?;
    let locked = wait("the lock", CLEANUP_TIMEOUT, || match file.try_lock() {
        Ok(()) => Ok(Attempt::Done),
        Err(TryLockError::WouldBlock) => Ok(Attempt::NotYet("it is held".to_owned())),
        Err(TryLockError::Error(error)) => Err(error.into()),
    });
    locked.with_context(|| format!("a demo runs on net {net}; quit it, or take another --net"))?;
    ensure!(
        cassandra::nodes(net).is_err(),
        "net {net} has a cluster already; take another --net, or remove it: \
         cargo lab cassandra wipe --net {net}"
    );
    file.set_len(0)?;
    Ok(file)
}

/// Runs as the cleaner: waits for the end of the input, then removes the cluster and the folder.
pub(super) fn clean(net: u8, folder: &Path) -> Result<()> {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    ensure!(name.starts_with(FOLDER_PREFIX), "not the folder of a demo");
    io::copy(&mut io::stdin(), &mut io::sink())?;
    let wiped = retry(|| cassandra::run(&["wipe", "--net", &net.to_string()]));
    retry(|| Ok(fs::remove_dir_all(folder)?)).and(wiped)
}

/// Repeats a step that fails while a dying process still holds a lock or writes a file.
fn retry(step: impl Fn() -> Result<()>) -> Result<()> {
    wait("the cleanup", CLEANUP_TIMEOUT, || Ok(Attempt::of(step())))
}

/// A command whose process the kernel kills when the calling thread ends.
pub(super) fn command(program: &Path) -> Command {
    let mut command = Command::new(ITSELF);
    let parent = std::process::id().to_string();
    command.args(["demo", EXEC, &parent]).arg(program);
    command
}

/// Continues as `program`, which is killed when `parent` ends. A child has to ask for that itself,
/// and doing so between fork and exec would need unsafe code.
pub(super) fn exec(parent: u32, program: &str, arguments: &[String]) -> Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let is_orphan = std::os::unix::process::parent_id() != parent;
    ensure!(!is_orphan, "the demo has ended");
    let error = Command::new(program).args(arguments).exec();
    Err(error).with_context(|| format!("failed to start {program}"))
}
