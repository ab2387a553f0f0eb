//! Runs commands until they end, and services until the test stops them.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread::sleep;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

/// Conditions are polled at most this number of times, with this pause: 30 seconds in all.
const MAX_POLLS: usize = 3000;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The binary, without the environment of the tests.
pub(crate) fn cassmail(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cassmail"));
    command.env_clear().args(arguments);
    command
}

/// The result of a command.
#[derive(Debug)]
pub(crate) struct CommandResult {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Runs a command to its end, with this on its standard input.
pub(crate) fn run_with(command: &mut Command, input: &[u8]) -> CommandResult {
    let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = piped.stderr(Stdio::piped()).spawn().unwrap();
    // A command that refuses its arguments does not read its input.
    let _ = child.stdin.take().unwrap().write_all(input);
    let result = child.wait_with_output().unwrap();
    CommandResult {
        code: result.status.code(),
        stdout: String::from_utf8(result.stdout).unwrap(),
        stderr: String::from_utf8(result.stderr).unwrap(),
    }
}

/// Runs the binary to its end.
pub(crate) fn run(arguments: &[&str]) -> CommandResult {
    run_with(&mut cassmail(arguments), b"")
}

impl CommandResult {
    /// The output of a command that succeeded.
    #[track_caller]
    pub(crate) fn done(&self) -> &str {
        assert_eq!(self.code, Some(0), "{self:?}");
        &self.stdout
    }

    /// The one line on standard error of a command that failed with this code and printed no data.
    #[track_caller]
    pub(crate) fn error(&self, code: i32) -> &str {
        assert_eq!(self.code, Some(code), "{self:?}");
        assert_eq!(self.stdout, "", "data are for those who asked and got them");
        let lines = self.stderr.lines();
        let errors: Vec<_> = lines
            .filter_map(|line| line.strip_prefix("error: "))
            .collect();
        let [error] = errors.as_slice() else {
            panic!("one line says what is wrong: {self:?}");
        };
        assert!(!self.stderr.contains("panicked"), "{self:?}");
        error
    }
}

/// A folder with the configuration of a service, which may be running.
pub(crate) struct ServerFolder {
    pub(crate) folder: TempDir,
    process: Option<ServerProcess>,
}

impl ServerFolder {
    /// A folder with this configuration, which already has `data_dir`.
    pub(crate) fn configured(more: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        let text = format!("data_dir = '{}'\n{more}", data.display());
        std::fs::write(folder.path().join("cassmail.toml"), text).unwrap();
        Self {
            folder,
            process: None,
        }
    }

    /// Creates a configuration with these additional settings, and starts its server.
    pub(crate) fn running(more: &str) -> Self {
        let mut server = Self::configured(more);
        server.start();
        server
    }

    /// Starts the service.
    pub(crate) fn start(&mut self) {
        let mut serve = self.command(&["serve"]);
        let socket = self.path("data/admin.sock");
        self.process = Some(ServerProcess::start(&mut serve, &self.path("log"), &socket));
    }

    /// A path in the folder.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A command with this configuration.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = cassmail(arguments);
        command.arg("--config").arg(self.path("cassmail.toml"));
        command
    }

    /// Runs one.
    pub(crate) fn run(&self, arguments: &[&str]) -> CommandResult {
        run_with(&mut self.command(arguments), b"")
    }

    /// Runs one with this on its standard input.
    pub(crate) fn run_with(&self, arguments: &[&str], input: &str) -> CommandResult {
        run_with(&mut self.command(arguments), input.as_bytes())
    }

    /// The log of the service, once it contains this text.
    pub(crate) fn log_with(&mut self, said: &str) -> String {
        let process = self.process.as_mut().unwrap();
        process.wait_for(|log| log.contains(said));
        process.log()
    }

    /// Stops the service as systemd does; returns its exit code and its log.
    pub(crate) fn stop(&mut self) -> (Option<i32>, String) {
        self.process.take().unwrap().stop()
    }
}

/// A service that runs until the test ends.
pub(crate) struct ServerProcess {
    child: Child,
    log: PathBuf,
}

impl ServerProcess {
    /// Starts a service and waits until its admin socket answers.
    pub(crate) fn start(command: &mut Command, log: &Path, socket: &Path) -> Self {
        let mut process = Self::begin(command, log);
        process.wait_for(|_| UnixStream::connect(socket).is_ok());
        process
    }

    /// Starts a service without waiting.
    pub(crate) fn begin(command: &mut Command, log: &Path) -> Self {
        Self::begin_with(command, Stdio::null(), log)
    }

    /// Starts a server without waiting, with `input` as its standard input.
    pub(crate) fn begin_with(command: &mut Command, input: Stdio, log: &Path) -> Self {
        let file = std::fs::File::create(log).unwrap();
        let printed = file.try_clone().unwrap();
        command.stdin(input).stdout(printed).stderr(file);
        let child = command.spawn().unwrap();
        let log = log.to_owned();
        Self { child, log }
    }

    /// The log and the output so far.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Waits until a condition is met, which gets the log.
    pub(crate) fn wait_for(&mut self, condition: impl FnMut(&str) -> bool) {
        let result = self.ended_or(condition);
        assert!(result.is_none(), "ended with {result:?}: {}", self.log());
    }

    /// Waits until a condition is met, which gets the log. Returns the exit status if the server
    /// ends first.
    pub(crate) fn ended_or(
        &mut self,
        mut condition: impl FnMut(&str) -> bool,
    ) -> Option<ExitStatus> {
        for _ in 0..MAX_POLLS {
            if condition(&self.log()) {
                return None;
            }
            let result = self.child.try_wait().unwrap();
            if result.is_some() {
                return result;
            }
            sleep(POLL_INTERVAL);
        }
        panic!("the time limit has passed: {}", self.log());
    }

    /// The ID of its process.
    pub(crate) fn id(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// Sends a signal, unless the process has ended.
    pub(crate) fn signal(&mut self, signal: Signal) {
        if self.child.try_wait().unwrap().is_none() {
            kill_process(self.id(), signal).unwrap();
        }
    }

    /// Stops it with SIGTERM; returns its exit code and its log.
    pub(crate) fn stop(mut self) -> (Option<i32>, String) {
        let id = Pid::from_child(&self.child);
        kill_process(id, Signal::TERM).unwrap();
        let code = self.child.wait().unwrap().code();
        (code, self.log())
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        // Its process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends lines to a server and returns all its answers; the last line has to end the session.
pub(crate) fn talk(address: SocketAddr, lines: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream
        .set_read_timeout(Some(Duration::from_secs(30)))
        .unwrap();
    stream.write_all(lines.as_bytes()).unwrap();
    let mut answers = String::new();
    stream.read_to_string(&mut answers).unwrap();
    answers
}

/// The ID of a user who does not run the tests.
pub(crate) const OTHER_USER: u32 = 65534;

/// Whether the tests run as root, for whom file permissions do not apply.
pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}
