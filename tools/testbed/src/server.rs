//! Starts the binary under test, in development mode or with a configuration, on its own ports.

use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use tempfile::TempDir;

use crate::later::set_ahead;
use crate::ports::{Port, free_offset};
use crate::{Configuration, Deadline, Keyspace, Process, ProgramResult, keyspace, run, settings};

/// The accounts of development mode, all in example.org.
pub const ACCOUNTS: [&str; 5] = ["alice", "bob", "carol", "dave", "erin"];

/// The password of every account of development mode.
pub const PASSWORD: &str = "cassmail-dev";

/// The options of a test server.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    /// Whether POP3 accepts passwords in clear.
    pub plaintext: bool,
    /// Whether the store is always in memory.
    pub memory: bool,
}

/// A running server; dropping it kills the process and removes its data.
#[derive(Debug)]
pub struct Server {
    binary: PathBuf,
    arguments: Vec<String>,
    folder: TempDir,
    offset: u16,
    /// How far its clock is ahead.
    ahead: Duration,
    process: Process,
    /// Fields are dropped in their order, so this is released after the process has ended.
    keyspace: Option<Keyspace>,
}

/// The pause between two polls for something that happens soon.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Time limit for a start or a command. On a cluster, the first start creates the tables.
const READY_TIMEOUT: Duration = Duration::from_mins(2);

impl Server {
    /// Starts a server and waits until it is ready.
    ///
    /// # Panics
    ///
    /// With its output, if it does not become ready.
    pub fn start(options: Options) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let offset = free_offset();
        let keyspace = (!options.memory).then(Keyspace::take).flatten();
        let mut arguments: Vec<String> = ["serve", "--dev", "--port-offset"]
            .map(str::to_owned)
            .into();
        arguments.push(offset.to_string());
        match &keyspace {
            Some(keyspace) => {
                let file = folder.path().join("cluster.toml");
                std::fs::write(&file, keyspace.configuration()).expect("free disk space");
                arguments.extend(["--config".into(), file.display().to_string()]);
            }
            None => {
                let data = folder.path().join("data");
                arguments.extend(["--data".into(), data.display().to_string()]);
            }
        }
        if options.plaintext {
            arguments.push("--dev-plaintext".into());
        }
        if options.memory {
            arguments.extend(["--store", "memory"].map(str::to_owned));
        }
        Self::launch(settings::binary(), folder, offset, arguments, keyspace)
    }

    /// Starts a server with a configuration file and without accounts.
    ///
    /// # Panics
    ///
    /// With its output, if it does not become ready.
    pub fn configured(configuration: &Configuration) -> Self {
        Self::configured_with(configuration, "")
    }

    /// Starts a server with a configuration and additional tables in its file. If there is a
    /// certificate, `[tls]` is the open table at the end of the file.
    ///
    /// # Panics
    ///
    /// With its output, if it does not become ready.
    pub fn configured_with(configuration: &Configuration, more: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let offset = free_offset();
        let keyspace = Keyspace::take();
        let store = keyspace.as_ref().map(Keyspace::configuration);
        let file = configuration.write(folder.path(), offset, store, more);
        let file = file.display().to_string();
        if keyspace.as_ref().is_some_and(|keyspace| keyspace.is_new) {
            let mut command = settings::command();
            command.args(["store", "init", "--config", &file]);
            run(&mut command, b"", keyspace::SCHEMA_TIMEOUT).assert_success();
        }
        let arguments = ["serve", "--config", &file].map(str::to_owned);
        Self::launch(
            settings::binary(),
            folder,
            offset,
            arguments.into(),
            keyspace,
        )
    }

    /// Starts a server on existing data. `prepare` copies them into its folder, and returns the
    /// tables that name the store if it is elsewhere.
    ///
    /// # Panics
    ///
    /// With its output, if it does not become ready.
    pub fn over(
        configuration: &Configuration,
        more: &str,
        prepare: impl FnOnce(&Path) -> Option<String>,
    ) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let offset = free_offset();
        let store = prepare(folder.path());
        // The embedded store recognizes the data of an earlier version by itself.
        let is_migrated = store.is_some();
        let file = configuration.write(folder.path(), offset, store, more);
        let file = file.display().to_string();
        if is_migrated {
            let mut migrate = settings::command();
            migrate.args(["store", "migrate", "--yes", "--config", &file]);
            run(&mut migrate, b"", keyspace::SCHEMA_TIMEOUT).assert_success();
        }
        let arguments = ["serve", "--config", &file].map(str::to_owned);
        Self::launch(settings::binary(), folder, offset, arguments.into(), None)
    }

    /// Starts another server on the same keyspace, in the other data center; none if there is none.
    /// It has to end before this one.
    ///
    /// # Panics
    ///
    /// With its output, if it does not become ready.
    pub fn beside(&self, configuration: &Configuration, more: &str) -> Option<Self> {
        let store = self.keyspace.as_ref()?.configuration_of_the_other()?;
        Some(Self::of_binary(
            settings::binary(),
            store,
            configuration,
            more,
        ))
    }

    /// Starts another server on the same keyspace, in the same data center; none if the store under
    /// test is on no cluster.
    ///
    /// # Panics
    ///
    /// With its output, if it does not become ready.
    pub fn next_to(&self, configuration: &Configuration, more: &str) -> Option<Self> {
        let store = self.keyspace.as_ref()?.configuration();
        Some(Self::of_binary(
            settings::binary(),
            store,
            configuration,
            more,
        ))
    }

    /// Starts a binary, which may be of another version, on the store that these tables name.
    ///
    /// # Panics
    ///
    /// With its output, if it does not become ready.
    pub fn of_binary(
        binary: PathBuf,
        store: String,
        configuration: &Configuration,
        more: &str,
    ) -> Self {
        let folder = tempfile::tempdir().expect("there is room for temporary files");
        let offset = free_offset();
        let file = configuration.write(folder.path(), offset, Some(store), more);
        let arguments = ["serve", "--config", &file.display().to_string()].map(str::to_owned);
        Self::launch(binary, folder, offset, arguments.into(), None)
    }

    fn launch(
        binary: PathBuf,
        folder: TempDir,
        offset: u16,
        arguments: Vec<String>,
        keyspace: Option<Keyspace>,
    ) -> Self {
        let ahead = Duration::ZERO;
        let process = launch(&binary, &arguments, folder.path(), ahead);
        let mut server = Self {
            binary,
            arguments,
            folder,
            offset,
            ahead,
            process,
            keyspace,
        };
        server.wait_until_ready();
        if let Some(keyspace) = &mut server.keyspace {
            keyspace.is_new = false;
        }
        server
    }

    /// Runs a command of the binary for a [configured](Server::configured) server.
    ///
    /// # Panics
    ///
    /// If the command fails.
    #[track_caller]
    pub fn administer(&self, words: &[&str], input: &str) {
        self.answer(words, input);
    }

    /// Runs an administrative command that has to succeed, and returns its output.
    ///
    /// # Panics
    ///
    /// If the command fails.
    #[track_caller]
    pub fn answer(&self, words: &[&str], input: &str) -> String {
        let ended = self.command(words, input).assert_success();
        String::from_utf8_lossy(&ended.stdout).into_owned()
    }

    /// Runs an administrative command that may fail.
    ///
    /// # Panics
    ///
    /// If it takes too long.
    #[track_caller]
    pub fn command(&self, words: &[&str], input: &str) -> ProgramResult {
        let mut command = settings::without_settings(Command::new(&self.binary));
        command.args(&self.arguments[1..]).args(words);
        run(&mut command, input.as_bytes(), READY_TIMEOUT)
    }

    /// Starts a server that accepts POP3 passwords in clear.
    pub fn plain() -> Self {
        Self::start(Options {
            plaintext: true,
            ..Options::default()
        })
    }

    /// The number of a port of this server.
    pub fn port(&self, port: Port) -> u16 {
        port as u16 + self.offset
    }

    /// The process ID.
    pub fn id(&self) -> i32 {
        self.process.id()
    }

    /// The folder of its configuration file and its certificate.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The server's log so far.
    pub fn log(&self) -> String {
        text(&self.folder.path().join("stderr"))
    }

    /// Sends SIGHUP, and waits until the log has a new line with this text.
    ///
    /// # Panics
    ///
    /// If there is none within a minute.
    #[track_caller]
    pub fn hang_up(&self, words: &str) -> String {
        let before = self.log().len();
        self.process.hang_up();
        self.logged(words, before)
    }

    /// Waits until the log has a line with this text, behind its first `behind` octets.
    ///
    /// # Panics
    ///
    /// If there is none within a minute.
    #[track_caller]
    pub fn logged(&self, words: &str, behind: usize) -> String {
        let deadline = Deadline::after(Duration::from_mins(1));
        loop {
            let log = self.log();
            let new = log.get(behind..).unwrap_or_default();
            // The last line may be incomplete.
            let mut whole = new
                .split_inclusive('\n')
                .filter(|line| line.ends_with('\n'));
            if let Some(line) = whole.find(|line| line.contains(words)) {
                return line.trim_end().to_owned();
            }
            assert!(!deadline.passed(), "no line with {words} came:\n{new}");
            self.pause(POLL_INTERVAL);
        }
    }

    /// Pauses before the next poll; callers limit their loops.
    ///
    /// # Panics
    ///
    /// If the server has ended.
    #[track_caller]
    pub fn pause(&self, length: Duration) {
        let ended = self.process.wait(length);
        assert!(ended.is_none(), "the server ended: {ended:?}");
    }

    /// The server's standard output so far.
    pub fn stdout(&self) -> String {
        text(&self.folder.path().join("stdout"))
    }

    /// Sends SIGTERM and returns at once.
    pub fn terminate(&self) {
        self.process.terminate();
    }

    /// Waits for the end that [`Server::terminate`] has requested.
    ///
    /// # Panics
    ///
    /// If the server fails, or does not end within a minute.
    pub fn wait_until_ended(&self) {
        let status = self
            .process
            .wait(Duration::from_mins(1))
            .expect("ends within a minute");
        assert!(status.success(), "ended with {status}");
    }

    /// Kills the server, whatever it is doing, and waits until the process has ended.
    ///
    /// # Panics
    ///
    /// If the system does not kill it within a minute.
    pub fn kill(&self) {
        self.process.kill();
        self.process
            .wait(Duration::from_mins(1))
            .expect("killed within a minute");
    }

    /// Starts it again on the same data and ports, after it has ended.
    pub fn start_again(&mut self) {
        self.process = launch(
            &self.binary,
            &self.arguments,
            self.folder.path(),
            self.ahead,
        );
        self.wait_until_ready();
    }

    /// Stops it in an orderly way and starts it again, for a server that will not become ready.
    ///
    /// # Panics
    ///
    /// If the server fails, or does not end within a minute.
    pub fn restart_without_waiting(&mut self) {
        self.terminate();
        self.wait_until_ended();
        self.process = launch(&self.binary, &self.arguments, self.folder(), self.ahead);
    }

    /// Stops it in an orderly way, and starts another binary with its configuration.
    ///
    /// # Panics
    ///
    /// If the server fails, or does not end within a minute.
    pub fn restart_as(&mut self, binary: PathBuf) {
        self.terminate();
        self.wait_until_ended();
        self.binary = binary;
        self.start_again();
    }

    /// Stops it in an orderly way, and starts it again as if this time had passed. Needs
    /// [`faketime`](crate::faketime).
    ///
    /// # Panics
    ///
    /// If the server fails, or does not end within a minute.
    pub fn start_again_after(&mut self, time: Duration) {
        self.terminate();
        self.wait_until_ended();
        self.ahead += time;
        self.start_again();
    }

    /// Resets the peak of its memory, and returns its current memory in KiB.
    ///
    /// # Panics
    ///
    /// If the system does not tell.
    pub fn memory_now(&self) -> u64 {
        std::fs::write(format!("/proc/{}/clear_refs", self.id()), "5").expect("the mark is ours");
        self.memory("VmRSS:")
    }

    /// The peak of its memory since [`Server::memory_now`], in KiB.
    pub fn memory_peak(&self) -> u64 {
        self.memory("VmHWM:")
    }

    fn memory(&self, row: &str) -> u64 {
        let status = text(Path::new(&format!("/proc/{}/status", self.id())));
        let line = status
            .lines()
            .find(|line| line.starts_with(row))
            .expect("an answer of Linux");
        line.split_whitespace()
            .nth(1)
            .and_then(|kib| kib.parse().ok())
            .expect("a number of KiB")
    }

    fn wait_until_ready(&self) {
        let timeout = match &self.keyspace {
            Some(keyspace) if keyspace.is_new => keyspace::SCHEMA_TIMEOUT,
            _ => READY_TIMEOUT,
        };
        let deadline = Deadline::after(timeout);
        while !ready(self.port(Port::Admin)) {
            self.pause(POLL_INTERVAL);
            assert!(
                !deadline.passed(),
                "the server is not ready within {timeout:?}"
            );
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if thread::panicking() {
            let log = text(&self.folder.path().join("stderr"));
            let lines: Vec<&str> = log.lines().rev().take(40).collect();
            let tail: Vec<&str> = lines.into_iter().rev().collect();
            drop(writeln!(
                std::io::stderr(),
                "what the server said last:\n{}",
                tail.join("\n")
            ));
        }
    }
}

fn launch(binary: &Path, arguments: &[String], folder: &Path, ahead: Duration) -> Process {
    let mut command = settings::server_command_of(binary);
    if !ahead.is_zero() {
        set_ahead(&mut command, ahead);
    }
    command
        .args(arguments)
        // A server that is killed does not remove its folder.
        .env("TMPDIR", folder)
        .stdin(Stdio::null())
        .stdout(append(folder.join("stdout")))
        .stderr(append(folder.join("stderr")));
    let is_chosen = arguments.iter().any(|argument| argument == "--store");
    let store = settings::store().filter(|_| !is_chosen);
    let store: Vec<&str> = store.iter().flat_map(|store| ["--store", store]).collect();
    Process::start(&mut command, &store)
}

fn append(path: PathBuf) -> File {
    OpenOptions::new()
        .create(true)
        .append(true)
        .open(path)
        .expect("logs can be written")
}

fn text(path: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned()
}

fn ready(port: u16) -> bool {
    answer(port).is_ok_and(|answer| answer.starts_with(b"HTTP/1.1 200"))
}

fn answer(port: u16) -> std::io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    stream.write_all(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    Ok(answer)
}
