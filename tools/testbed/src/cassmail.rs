//! Runs the commands of cassmail, and starts its server.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::ports::greets;
use crate::run::try_run;
use crate::{Process, ProgramResult, Wait, monitoring_page, read_log};

/// A binary of cassmail with a folder for its configuration `cassmail.toml` and its `log`.
#[derive(Debug)]
pub struct Cassmail {
    /// The binary, which may be replaced by another version.
    pub program: PathBuf,
    /// The folder for configuration and log. The caller creates and removes it.
    pub folder: PathBuf,
    launcher: fn(&Self) -> Command,
    configuration: Option<PathBuf>,
}

/// What shows that a server has started.
#[derive(Debug, Clone, Copy)]
pub enum Readiness<'a> {
    /// `/readyz` succeeds at this address.
    Monitoring(SocketAddr),
    /// The admin socket with this path accepts connections.
    AdminSocket(&'a Path),
    /// SMTP greets at this port of the loopback. It is polled often enough to time a start.
    Greeting(u16),
}

impl Cassmail {
    /// Time limit for a start, a stop or a command. Creating the tables of a cluster takes minutes.
    pub const TIMEOUT: Duration = Duration::from_mins(10);

    /// `launcher` creates each command for the binary, and so chooses its environment.
    pub fn new(program: PathBuf, folder: &Path, launcher: fn(&Self) -> Command) -> Self {
        Self {
            program,
            folder: folder.to_owned(),
            launcher,
            configuration: None,
        }
    }

    /// Writes the configuration, which all commands get from now on.
    pub fn configure(&mut self, text: &str) -> Result<()> {
        let file = self.configuration.insert(self.folder.join("cassmail.toml"));
        Ok(fs::write(file, text)?)
    }

    /// A command with these arguments.
    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = (self.launcher)(self);
        if let Some(file) = &self.configuration {
            command.arg("--config").arg(file);
        }
        command.args(words);
        command
    }

    /// Runs a command to its end, whatever its exit code.
    pub fn run(&self, words: &[&str], input: &str) -> Result<ProgramResult> {
        try_run(&mut self.command(words), input.as_bytes(), Self::TIMEOUT)
    }

    /// Runs a command that has to succeed.
    pub fn administer(&self, words: &[&str], input: &str) -> Result<()> {
        let ProgramResult { status, stderr, .. } = self.run(words, input)?;
        let words = words.join(" ");
        ensure!(status.success(), "cassmail {words}: {status}\n{stderr}");
        Ok(())
    }

    /// Starts a [`command`](Self::command) without waiting. Its stderr is appended to the log.
    pub fn spawn(&self, command: &mut Command) -> Result<Process> {
        let [stdout, log] = ["stdout", "log"].map(|name| self.folder.join(name));
        Process::start_with(command, Stdio::null(), &stdout, &log)
    }

    /// Starts a `serve` command, and waits until the server is ready.
    pub fn serve(&self, command: &mut Command, readiness: Readiness<'_>) -> Result<Process> {
        let interval = match readiness {
            Readiness::Greeting(_) => Duration::from_micros(500),
            _ => Duration::from_millis(10),
        };
        let wait = Wait::up_to(Self::TIMEOUT).every(interval);

        let process = self.spawn(command)?;
        process.wait_until(wait, || match readiness {
            Readiness::Monitoring(address) => {
                matches!(monitoring_page(address, "/readyz"), Ok((200, _)))
            }
            Readiness::AdminSocket(path) => UnixStream::connect(path).is_ok(),
            Readiness::Greeting(port) => greets(port),
        })?;
        Ok(process)
    }

    /// The standard output of the server so far.
    pub fn stdout(&self) -> String {
        read_log(&self.folder.join("stdout"))
    }
}
