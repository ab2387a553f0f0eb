//! Runs commands until they end, and services until the test stops them.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use cassmail_testbed::{Cassmail, Process, Readiness};
use tempfile::TempDir;

const BINARY: &str = env!("CARGO_BIN_EXE_cassmail");

/// Time limit for the end of a server.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// The binary, without the environment of the tests.
pub(crate) fn cassmail(arguments: &[&str]) -> Command {
    let mut command = Command::new(BINARY);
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
    let result = cassmail_testbed::run(command, input, Cassmail::TIMEOUT);
    CommandResult {
        code: result.status.code(),
        stdout: String::from_utf8(result.stdout).unwrap(),
        stderr: result.stderr,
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
    /// Fields are dropped in their order, so it ends before its folder is removed.
    process: Option<Process>,
    pub(crate) cassmail: Cassmail,
    pub(crate) folder: TempDir,
}

impl ServerFolder {
    /// A folder with this configuration, which already has `data_dir`.
    pub(crate) fn configured(more: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        let text = format!("data_dir = '{}'\n{more}", data.display());
        let mut cassmail = Cassmail::new(BINARY.into(), folder.path(), |_| cassmail(&[]));
        cassmail.configure(&text).unwrap();
        Self {
            process: None,
            cassmail,
            folder,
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
        self.process = Some(self.serve(&mut self.command(&["serve"]), "data"));
    }

    /// Starts a server with an empty log, and waits for its admin socket in the folder `run_dir`.
    pub(crate) fn serve(&self, command: &mut Command, run_dir: &str) -> Process {
        std::fs::write(self.path("log"), "").unwrap();
        let socket = self.path(run_dir).join("admin.sock");
        let readiness = Readiness::AdminSocket(&socket);
        self.cassmail.serve(command, readiness).unwrap()
    }

    /// A path in the folder.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A command with this configuration.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        self.cassmail.command(arguments)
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
        let process = self.process.as_ref().unwrap();
        process.wait_for_log(said).unwrap();
        process.log()
    }

    /// Stops the service as systemd does; returns its exit code and its log.
    pub(crate) fn stop(&mut self) -> (Option<i32>, String) {
        let process = self.process.take().unwrap();
        (stop(&process), process.log())
    }
}

/// Waits for the end of a server.
#[track_caller]
pub(crate) fn exit_status(process: &Process) -> ExitStatus {
    process.finish(STOP_TIMEOUT).unwrap()
}

/// Stops a server as systemd does; returns its exit code.
#[track_caller]
pub(crate) fn stop(process: &Process) -> Option<i32> {
    process.terminate();
    process.finish(Cassmail::TIMEOUT).unwrap().code()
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
