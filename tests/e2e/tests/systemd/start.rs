//! Signals at every moment of the start, and starts that fail.
//!
//! A test can hold a start in its middle: the file with the folder's format is a pipe, so opening
//! the store waits until the test writes into it.

use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{Deadline, Process, ProgramResult, run, settings};
use rustix::fs::{CWD, FileType, Mode, OFlags, mknodat};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

/// The time limit of a command, and of each wait for the service.
const STEP_TIMEOUT: Duration = Duration::from_mins(2);

/// The pause between two polls.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A folder with a configuration, and a store with the account bob.
struct ServiceFolder(TempDir);

/// A service that may still be starting.
struct StartingService {
    process: Process,
    log: PathBuf,
}

impl ServiceFolder {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let service_folder = Self(folder);
        let configuration = format!(
            "hostname = \"mx.here.example\"\ndata_dir = \"{}\"\n\
             [login]\nmemory = \"8 KiB\"\niterations = 1\nscram = false\n\
             [store.embedded]\nsegment_size = \"16 MiB\"\nlow_water = \"64 MiB\"\n\
             [[listener]]\nname = \"lmtp\"\nrole = \"lmtp\"\naddresses = []\nsocket = \"{}\"\n",
            service_folder.path("data").display(),
            service_folder.path("lmtp.sock").display()
        );
        fs::write(service_folder.path("cassmail.toml"), configuration).expect("free disk space");
        service_folder
            .run(&["domain", "add", "here.example"], "")
            .assert_success();
        let bob = ["account", "add", "bob@here.example", "--password-stdin"];
        service_folder.run(&bob, "open sesame\n").assert_success();
        service_folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = settings::command();
        command.arg("--config").arg(self.path("cassmail.toml"));
        command.args(words);
        command
    }

    fn run(&self, words: &[&str], input: &str) -> ProgramResult {
        run(&mut self.command(words), input.as_bytes(), STEP_TIMEOUT)
    }

    /// The store is intact after all signals.
    #[track_caller]
    fn assert_whole(&self) {
        let accounts = self.run(&["account", "list"], "").assert_success();
        assert_eq!(accounts.stdout, b"bob@here.example\n");
        self.run(&["store", "check"], "").assert_success();
    }

    fn start_as(&self, mut command: Command) -> StartingService {
        let log = self.path("log");
        let file = File::create(&log).expect("free disk space");
        command
            .stdin(Stdio::null())
            .stdout(file.try_clone().expect("files can be shared"))
            .stderr(file);
        let process = Process::start::<&str>(&mut command, &[]);
        StartingService { process, log }
    }

    /// Starts the service and holds the opening of its store.
    fn start_held(&self, command: Command) -> (StartingService, HeldOpening) {
        let service_folder = self.path("data/FORMAT");
        let text = fs::read(&service_folder).expect("it is a store");
        fs::remove_file(&service_folder).expect("a writable file");
        mknodat(
            CWD,
            &service_folder,
            FileType::Fifo,
            Mode::RUSR | Mode::WUSR,
            0,
        )
        .expect("free disk space");
        let service = self.start_as(command);
        let mut open = OpenOptions::new();
        let nonblocking = i32::try_from(OFlags::NONBLOCK.bits()).expect("flags are small");
        open.write(true).custom_flags(nonblocking);
        let mut pipe = None;
        // The pipe can be opened once the service reads from it.
        service.wait_for(|_| {
            pipe = open.open(&service_folder).ok();
            pipe.is_some()
        });
        fs::remove_file(&service_folder).expect("a writable file");
        fs::write(&service_folder, &text).expect("free disk space");
        let pipe = pipe.expect("the service reads");
        (service, HeldOpening { pipe, text })
    }
}

/// A service that waits for the rest of a file.
struct HeldOpening {
    pipe: File,
    text: Vec<u8>,
}

impl HeldOpening {
    fn let_go(mut self) {
        self.pipe.write_all(&self.text).expect("the service reads");
    }
}

impl StartingService {
    fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    #[track_caller]
    fn wait_for(&self, mut is_so: impl FnMut(&str) -> bool) {
        let deadline = Deadline::after(STEP_TIMEOUT);
        while !is_so(&self.log()) {
            let ended = self.process.wait(POLL_INTERVAL);
            assert!(ended.is_none(), "it ended: {ended:?}\n{}", self.log());
            assert!(
                !deadline.passed(),
                "the time limit has passed:\n{}",
                self.log()
            );
        }
    }

    #[track_caller]
    fn assert_ends(&self) {
        let ended = self.process.wait(STEP_TIMEOUT);
        let ended = ended.unwrap_or_else(|| panic!("it does not end:\n{}", self.log()));
        assert!(ended.success(), "{ended}\n{}", self.log());
    }
}

#[test]
fn a_reload_during_the_start_takes_effect_when_the_server_is_ready() {
    let service_folder = ServiceFolder::new();
    let (service, held) = service_folder.start_held(service_folder.command(&["serve"]));
    service.process.hang_up();
    held.let_go();
    service.wait_for(|log| log.contains("service.reloaded"));
    service.process.terminate();
    service.assert_ends();
    service_folder.assert_whole();
}

#[test]
fn a_stop_during_the_start_ends_it_at_once() {
    let service_folder = ServiceFolder::new();
    let (service, _held) = service_folder.start_held(service_folder.command(&["serve"]));
    service.process.terminate();
    service.assert_ends();
    let log = service.log();
    assert!(log.contains("stopped while opening the store"), "{log}");
    assert!(!log.contains("service.started"), "{log}");
    service_folder.assert_whole();
}

/// The first process of a container gets only the signals that it handles.
#[test]
fn the_first_process_of_a_container_can_be_stopped_during_its_start() {
    let mut enter = vec!["--pid", "--fork", "--kill-child", "--"];
    if !rustix::process::geteuid().is_root() {
        enter.splice(0..0, ["--user", "--map-root-user"]);
    }
    let may = run(
        Command::new("unshare").args(&enter).arg("true"),
        b"",
        STEP_TIMEOUT,
    );
    if !may.status.success() {
        skip(&format!("no namespace of its own: {}", may.stderr.trim()));
        return;
    }
    let service_folder = ServiceFolder::new();
    let serve = service_folder.command(&["serve"]);
    let mut command = settings::without_settings(Command::new("unshare"));
    command
        .args(enter)
        .arg(serve.get_program())
        .args(serve.get_args());
    let (service, _held) = service_folder.start_held(command);
    let outside = service.process.id();
    let children = fs::read_to_string(format!("/proc/{outside}/task/{outside}/children"));
    let first = children.expect("an answer of Linux").trim().parse().ok();
    let first = first.and_then(Pid::from_raw).expect("it has one child");
    kill_process(first, Signal::TERM).expect("it runs");
    service.assert_ends();
    service_folder.assert_whole();
}
