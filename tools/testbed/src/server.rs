//! Starts the binary under test, in development mode or with a configuration, on its own ports.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::later::set_ahead;
use crate::ports::{Port, free_offset};
use crate::{
    Cassmail, Configuration, Keyspace, Process, ProgramResult, Readiness, STARTUP, monitoring_page,
    say, settings, supervised, tail,
};

/// The accounts of development mode, all in example.org.
pub const ACCOUNTS: [&str; 5] = ["alice", "bob", "carol", "dave", "erin"];

/// The password of every account of development mode.
pub const PASSWORD: &str = "cassmail-dev";

/// The options of a test server.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    /// Whether POP3 and IMAP accept passwords in clear.
    pub plaintext: bool,
    /// Whether the store is always in memory.
    pub memory: bool,
}

/// A running server; dropping it kills the process and removes its data.
#[derive(Debug)]
pub struct Server {
    /// Declared first, so that the process ends before its folder and keyspace are dropped.
    process: Process,
    setup: Setup,
}

/// What a server keeps from one start to the next.
#[derive(Debug)]
struct Setup {
    cassmail: Cassmail,
    /// The arguments after `serve`.
    arguments: Vec<String>,
    port_offset: u16,
    /// How far the server's clock is ahead.
    clock_ahead: Duration,
    /// Divides the periods for which tests would wait minutes.
    period_divisor: u32,
    folder: TempDir,
    keyspace: Option<Keyspace>,
}

impl Server {
    /// Starts a server and waits until it is ready.
    pub fn start(options: Options) -> Self {
        let keyspace = (!options.memory).then(Keyspace::take).flatten();
        let mut setup = Setup::new(settings::binary(), keyspace);

        let offset = setup.port_offset.to_string();
        let data = setup.folder.path().join("data").display().to_string();
        let mut arguments = vec!["--dev", "--port-offset", &offset];
        match setup.keyspace.as_ref().map(Keyspace::configuration) {
            Some(store) => setup.cassmail.configure(&store).expect("free disk space"),
            None => arguments.extend(["--data", &data]),
        }
        if options.plaintext {
            arguments.push("--dev-plaintext");
        }
        if options.memory {
            arguments.extend(["--store", "memory"]);
        }
        setup.arguments = arguments.into_iter().map(str::to_owned).collect();

        Self::launch(setup)
    }

    /// Starts another server in development mode on the keyspace of this one, in the other data
    /// center if there is one. `None` unless the store under test is Cassandra.
    pub(crate) fn on_same_keyspace(&self) -> Option<Self> {
        let keyspace = self.keyspace()?;
        let far_store = keyspace.configuration_of_the_other();
        let store = far_store.unwrap_or_else(|| keyspace.configuration());

        let mut setup = Setup::new(settings::binary(), None);
        setup.cassmail.configure(&store).expect("free disk space");
        let offset = setup.port_offset.to_string();
        setup.arguments = ["--dev", "--port-offset", &offset]
            .map(str::to_owned)
            .into();
        Some(Self::launch(setup))
    }

    /// Starts a server with a configuration file and without accounts.
    pub fn configured(configuration: &Configuration) -> Self {
        Self::configured_with(configuration, "")
    }

    /// Starts a server with a configuration and additional tables in its file. If there is a
    /// certificate, `[tls]` is the open table at the end of the file.
    pub fn configured_with(configuration: &Configuration, extra_tables: &str) -> Self {
        let keyspace = Keyspace::take();
        let store = keyspace.as_ref().map(Keyspace::configuration);
        let is_new = keyspace.as_ref().is_some_and(|keyspace| keyspace.is_new);

        let mut setup = Setup::new(settings::binary(), keyspace);
        setup.configure(configuration, store, extra_tables);
        if is_new {
            setup.run(&["store", "init"], "").assert_success();
        }

        Self::launch(setup)
    }

    /// Starts a server on existing data. `prepare` copies them into its folder, and returns the
    /// tables that name the store if it is elsewhere.
    pub fn over(
        configuration: &Configuration,
        extra_tables: &str,
        prepare: impl FnOnce(&Path) -> Option<String>,
    ) -> Self {
        let mut setup = Setup::new(settings::binary(), None);
        let store = prepare(setup.folder.path());
        if store.is_none() {
            // The data in the folder count, whichever store is under test.
            setup.arguments = ["--store", "embedded"].map(str::to_owned).into();
        }

        // The embedded store recognizes the data of an earlier version by itself.
        let needs_migration = store.is_some();
        setup.configure(configuration, store, extra_tables);
        if needs_migration {
            setup
                .run(&["store", "migrate", "--yes"], "")
                .assert_success();
        }

        Self::launch(setup)
    }

    /// Starts another server on the same keyspace, in the other data center; `None` without a
    /// second data center. The new server has to end before this server.
    pub fn beside(&self, configuration: &Configuration, extra_tables: &str) -> Option<Self> {
        let store = self.setup.keyspace.as_ref()?.configuration_of_the_other()?;
        Some(Self::of_binary(
            settings::binary(),
            store,
            configuration,
            extra_tables,
        ))
    }

    /// Starts another server on the same keyspace, in the same data center; `None` unless the store
    /// under test is Cassandra.
    pub fn next_to(&self, configuration: &Configuration, extra_tables: &str) -> Option<Self> {
        let store = self.setup.keyspace.as_ref()?.configuration();
        Some(Self::of_binary(
            settings::binary(),
            store,
            configuration,
            extra_tables,
        ))
    }

    /// Starts a binary, which may be of another version, on the store that these tables name.
    pub fn of_binary(
        binary: PathBuf,
        store: String,
        configuration: &Configuration,
        extra_tables: &str,
    ) -> Self {
        let mut setup = Setup::new(binary, None);
        setup.configure(configuration, Some(store), extra_tables);
        Self::launch(setup)
    }

    fn launch(mut setup: Setup) -> Self {
        let process = setup.serve();
        if let Some(keyspace) = &mut setup.keyspace {
            keyspace.is_new = false;
        }
        Self { process, setup }
    }

    /// Adds the domain here.example, and creates one of its accounts with [`PASSWORD`].
    #[track_caller]
    pub fn add_domain_with(&self, address: &str) {
        self.administer(&["domain", "add", "here.example"], "");
        let account = format!("{address},{PASSWORD}\n");
        self.administer(&["account", "import", "-"], &account);
    }

    /// Runs a command of the binary for a [configured](Server::configured) server.
    #[track_caller]
    pub fn administer(&self, words: &[&str], input: &str) {
        self.answer(words, input);
    }

    /// Runs an administrative command that has to succeed, and returns its output.
    #[track_caller]
    pub fn answer(&self, words: &[&str], input: &str) -> String {
        self.command(words, input).assert_success().text()
    }

    /// Runs an administrative command that may fail.
    #[track_caller]
    pub fn command(&self, words: &[&str], input: &str) -> ProgramResult {
        self.setup.run(words, input)
    }

    /// An administrative command that the caller runs, for example in a terminal.
    pub fn prepared_command(&self, words: &[&str]) -> Command {
        self.setup.cassmail.command(words)
    }

    /// Starts a server that accepts POP3 and IMAP passwords in clear.
    pub fn plain() -> Self {
        Self::start(Options {
            plaintext: true,
            ..Options::default()
        })
    }

    /// The number of a port of this server.
    pub fn port(&self, port: Port) -> u16 {
        port as u16 + self.setup.port_offset
    }

    /// The keyspace that this server has taken for itself and the others of its test.
    pub(crate) fn keyspace(&self) -> Option<&Keyspace> {
        self.setup.keyspace.as_ref()
    }

    /// The value of a metric without labels.
    #[track_caller]
    pub fn metric(&self, name: &str) -> u64 {
        let address = (Ipv4Addr::LOCALHOST, self.port(Port::Admin));
        let (_, page) = monitoring_page(address.into(), "/metrics").expect("the metrics");
        let mut lines = page.lines();
        let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.and_then(|value| value.parse().ok()).expect(name)
    }

    /// The process of the last start.
    pub fn process(&self) -> &Process {
        &self.process
    }

    /// The folder with the server's configuration file and certificate.
    pub fn folder(&self) -> &Path {
        self.setup.folder.path()
    }

    /// The server's log so far.
    pub fn log(&self) -> String {
        self.process.log()
    }

    /// Sends SIGHUP, and waits until the log has a new line with this text.
    #[track_caller]
    pub fn hang_up(&self, words: &str) -> String {
        let log_offset = self.log().len();
        self.process.signal(Signal::HUP);
        self.logged(words, log_offset)
    }

    /// Waits for a log line with this text, and returns it. The search begins at byte `offset`.
    #[track_caller]
    pub fn logged(&self, words: &str, offset: usize) -> String {
        STARTUP.until_some(words, || {
            let log = self.log();
            let mut lines = log.get(offset..)?.split_inclusive('\n');
            // The last line may be incomplete.
            let line = lines.find(|line| line.ends_with('\n') && line.contains(words))?;
            Some(line.trim_end().to_owned())
        })
    }

    /// The server's standard output so far.
    pub fn stdout(&self) -> String {
        self.setup.cassmail.stdout()
    }

    /// Sends SIGTERM and returns at once.
    pub fn terminate(&self) {
        self.process.terminate();
    }

    /// Waits for the end that [`Server::terminate`] has requested.
    pub fn wait_until_ended(&self) {
        self.process
            .succeed(Duration::from_mins(1))
            .expect("an orderly end");
    }

    /// Kills the server, whatever it is doing, and waits until the process has ended.
    pub fn kill(&self) {
        self.process.kill();
    }

    /// Starts the server again on the same data and ports, after it has ended.
    pub fn start_again(&mut self) {
        self.process = self.setup.serve();
    }

    /// Restarts the server in an orderly way, and does not wait until it is ready.
    pub fn restart_without_waiting(&mut self) {
        self.terminate();
        self.wait_until_ended();
        self.process = self
            .setup
            .cassmail
            .spawn(&mut self.setup.serve_command())
            .expect("the server starts");
    }

    /// Stops the server in an orderly way, and starts another binary with its configuration.
    pub fn restart_as(&mut self, binary: PathBuf) {
        self.terminate();
        self.wait_until_ended();
        self.setup.cassmail.program = binary;
        self.start_again();
    }

    /// Stops the server in an orderly way, and starts it again as if this time had passed. Needs
    /// [`faketime`](crate::faketime).
    pub fn start_again_after(&mut self, time: Duration) {
        self.terminate();
        self.wait_until_ended();
        self.setup.clock_ahead += time;
        self.start_again();
    }

    /// Restarts the server with the periods of `Clock::period` divided. That needs a debug build.
    pub fn shorten_periods(&mut self, divisor: u32) {
        self.setup.period_divisor = divisor;
        self.start_again_after(Duration::ZERO);
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if thread::panicking() {
            let tail = tail(&self.folder().join("log"));
            say(&format!("what the server said last:\n{tail}"));
        }
    }
}

impl Setup {
    fn new(binary: PathBuf, keyspace: Option<Keyspace>) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        Self {
            cassmail: Cassmail::new(binary, folder.path(), |cassmail| {
                supervised(&cassmail.program)
            }),
            arguments: Vec::new(),
            port_offset: free_offset(),
            clock_ahead: Duration::ZERO,
            period_divisor: 1,
            folder,
            keyspace,
        }
    }

    fn configure(
        &mut self,
        configuration: &Configuration,
        store: Option<String>,
        extra_tables: &str,
    ) {
        let text = configuration.prepare(self.folder.path(), self.port_offset, store, extra_tables);
        self.cassmail.configure(&text).expect("free disk space");
    }

    #[track_caller]
    fn run(&self, words: &[&str], input: &str) -> ProgramResult {
        self.cassmail.run(words, input).expect("the command ends")
    }

    fn serve(&self) -> Process {
        let address = (Ipv4Addr::LOCALHOST, Port::Admin as u16 + self.port_offset);
        let readiness = Readiness::Monitoring(address.into());
        self.cassmail
            .serve(&mut self.serve_command(), readiness)
            .expect("the server becomes ready")
    }

    fn serve_command(&self) -> Command {
        let mut command = self.cassmail.command(&["serve"]);
        command.args(&self.arguments);

        // A server that is killed does not remove its folder.
        command.env("TMPDIR", self.folder.path());
        command.env("TEST_PERIOD_DIVISOR", self.period_divisor.to_string());
        if !self.clock_ahead.is_zero() {
            set_ahead(&mut command, self.clock_ahead);
        }

        let has_store_argument = self.arguments.iter().any(|argument| argument == "--store");
        if let Some(store) = settings::store().filter(|_| !has_store_argument) {
            command.args(["--store", &store]);
        }
        command
    }
}
