//! Signals at every moment of the start, and starts that fail.
//!
//! A test can hold a start in its middle: the file with the folder's format is a pipe, so opening
//! the store waits until the test writes into it.

use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{Cassmail, Process, ProgramResult, STARTUP, run, settings};
use rustix::fs::{CWD, FileType, Mode, OFlags, mknodat};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

/// The time limit of a command, and of each wait for the service.
const STEP_TIMEOUT: Duration = Duration::from_mins(2);

/// A folder with a configuration, and a store with the account bob.
struct ServiceFolder {
    cassmail: Cassmail,
    folder: TempDir,
}

impl ServiceFolder {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut cassmail =
            Cassmail::new(settings::binary(), folder.path(), |_| settings::command());
        let configuration = format!(
            "hostname = \"mx.here.example\"\ndata_dir = \"{}\"\n\
             [login]\nmemory = \"8 KiB\"\niterations = 1\nscram = false\n\
             [store.embedded]\nsegment_size = \"16 MiB\"\nlow_water = \"64 MiB\"\n\
             [[listener]]\nname = \"lmtp\"\nrole = \"lmtp\"\naddresses = []\nsocket = \"{}\"\n",
            folder.path().join("data").display(),
            folder.path().join("lmtp.sock").display()
        );
        cassmail.configure(&configuration).expect("free disk space");
        let service_folder = Self { cassmail, folder };
        service_folder
            .run(&["domain", "add", "here.example"], "")
            .assert_success();
        let bob = ["account", "add", "bob@here.example", "--password-stdin"];
        service_folder.run(&bob, "open sesame\n").assert_success();
        service_folder
    }

    fn serve(&self) -> Command {
        self.cassmail.command(&["serve"])
    }

    fn run(&self, words: &[&str], input: &str) -> ProgramResult {
        self.cassmail.run(words, input).expect("it ends")
    }

    /// The store is intact after all signals.
    #[track_caller]
    fn assert_whole(&self) {
        let accounts = self.run(&["account", "list"], "").assert_success();
        assert_eq!(accounts.stdout, b"bob@here.example\n");
        self.run(&["store", "check"], "").assert_success();
    }

    /// Starts the service and holds the opening of its store.
    fn start_held(&self, mut command: Command) -> (Process, HeldOpening) {
        let file = self.folder.path().join("data/FORMAT");
        let text = fs::read(&file).expect("it is a store");
        fs::remove_file(&file).expect("a writable file");
        mknodat(CWD, &file, FileType::Fifo, Mode::RUSR | Mode::WUSR, 0).expect("free disk space");
        let service = self.cassmail.spawn(command.process_group(0));
        let service = service.expect("the service starts");
        let mut open = OpenOptions::new();
        let nonblocking = i32::try_from(OFlags::NONBLOCK.bits()).expect("flags are small");
        open.write(true).custom_flags(nonblocking);
        // The pipe can be opened once the service reads from it.
        let pipe = STARTUP.until_some("the opening", || open.open(&file).ok());
        fs::remove_file(&file).expect("a writable file");
        fs::write(&file, &text).expect("free disk space");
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

#[test]
fn a_reload_during_the_start_takes_effect_when_the_server_is_ready() {
    let service_folder = ServiceFolder::new();
    let (service, held) = service_folder.start_held(service_folder.serve());
    service.signal(Signal::HUP);
    held.let_go();
    service.wait_for_log("service.reloaded").expect("a reload");
    service.terminate();
    service.succeed(STEP_TIMEOUT).expect("an orderly end");
    service_folder.assert_whole();
}

#[test]
fn a_stop_during_the_start_ends_it_at_once() {
    let service_folder = ServiceFolder::new();
    let (service, _held) = service_folder.start_held(service_folder.serve());
    service.terminate();
    service.succeed(STEP_TIMEOUT).expect("an orderly end");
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
    let serve = service_folder.serve();
    let mut command = settings::without_settings(Command::new("unshare"));
    command
        .args(enter)
        .arg(serve.get_program())
        .args(serve.get_args());
    let (service, _held) = service_folder.start_held(command);
    let outside = service.id();
    let children = fs::read_to_string(format!("/proc/{outside}/task/{outside}/children"));
    let first = children.expect("an answer of Linux").trim().parse().ok();
    let first = first.and_then(Pid::from_raw).expect("it has one child");
    kill_process(first, Signal::TERM).expect("it runs");
    service.succeed(STEP_TIMEOUT).expect("an orderly end");
    service_folder.assert_whole();
}
