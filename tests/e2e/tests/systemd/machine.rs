//! A machine for a test: its own folders in place of the system's, and a service that sees only
//! what its unit allows.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{Deadline, Process, ProgramResult, run, settings};
use tempfile::TempDir;

use crate::file::Unit;
use crate::restrictions::{PRIVATE, script};

/// The time limit of each command, and of the start of a service.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

/// The pause between two polls for something that happens soon.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The folders that the machine replaces. The one with the test's own files is hidden last.
const FOLDERS: [&str; 8] = [
    "etc",
    "home",
    "run",
    "srv",
    "usr/local",
    "var/lib",
    "var/tmp",
    "tmp",
];

/// Mounts the folders in `$1` over the system's, with the binary `$2`, and waits.
const MACHINE: &str = r#"
own=$1 binary=$2
mount --bind "$own/usr/local" /usr/local
mount --bind "$binary" /usr/local/bin/cassmail
shift 2
for folder in "$@"; do
    [ "$folder" = usr/local ] || mount --bind "$own/$folder" "/$folder"
done
echo ready
exec sleep infinity
"#;

/// The test machine. Dropping it ends all its processes.
pub(crate) struct TestMachine {
    own: TempDir,
    /// Keeps the folders mounted as long as it runs.
    keeper: Process,
}

/// A service as systemd starts it.
pub(crate) struct RunningUnit {
    process: Process,
    log: PathBuf,
    /// Removed with the service.
    private: PathBuf,
}

impl TestMachine {
    /// A machine with this configuration; none if tests may not mount anything.
    pub(crate) fn with(configuration: &str) -> Option<Self> {
        let may = run(enter().arg("true"), b"", COMMAND_TIMEOUT);
        if !may.status.success() {
            skip(&format!("no namespace of its own: {}", may.stderr.trim()));
            return None;
        }
        let own = tempfile::tempdir().expect("a temporary folder");
        for folder in FOLDERS.iter().chain(&["etc/cassmail", "usr/local/bin"]) {
            make(&own.path().join(folder), 0o755);
        }
        for folder in ["tmp", "var/tmp"] {
            make(&own.path().join(folder), 0o1777);
        }
        for file in ["etc/passwd", "etc/group", "etc/manpath.config"] {
            // Not every system has all of them.
            let _ = fs::copy(Path::new("/").join(file), own.path().join(file));
        }
        fs::write(own.path().join("usr/local/bin/cassmail"), "").expect("free disk space");
        let configured = own.path().join("etc/cassmail/cassmail.toml");
        fs::write(configured, configuration).expect("free disk space");
        let said = own.path().join("said");
        let binary = settings::binary().canonicalize().expect("it is there");
        let mut command = enter();
        command
            .args(["sh", "-euc", MACHINE, "machine"])
            .args([own.path(), &binary])
            .stdin(Stdio::null())
            .stdout(fs::File::create(&said).expect("free disk space"));
        let keeper = Process::start(&mut command, &FOLDERS);
        let machine = Self { own, keeper };
        wait_for(&machine.keeper, || text(&said).contains("ready"));
        Some(machine)
    }

    /// The path of one of its files for the test.
    pub(crate) fn file(&self, path: &str) -> PathBuf {
        self.own.path().join(path.trim_start_matches('/'))
    }

    /// Runs a command of the operator.
    #[track_caller]
    pub(crate) fn run(&self, typed: &str, input: &str) -> ProgramResult {
        let mut command = self.command();
        command.args(["sh", "-c", typed]);
        run(&mut command, input.as_bytes(), COMMAND_TIMEOUT)
    }

    /// Starts the service with the restrictions of its unit, and waits until it is ready.
    pub(crate) fn start(&self, unit: &Unit) -> RunningUnit {
        let private = self.file(PRIVATE);
        for folder in ["tmp", "var-tmp"] {
            make(&private.join(folder), 0o1777);
        }
        let log = self.file("log");
        let file = fs::File::create(&log).expect("free disk space");
        let mut command = self.command();
        command
            .args(["unshare", "--mount", "--propagation", "private", "--"])
            .args(["sh", "-euc", &script(unit), "unit"])
            .stdin(Stdio::null())
            .stdout(file.try_clone().expect("files can be shared"))
            .stderr(file);
        let process = Process::start(&mut command, &unit.words("ExecStart"));
        wait_for(&process, || text(&log).contains("service.started"));
        RunningUnit {
            process,
            log,
            private,
        }
    }

    /// A command that sees the machine's folders.
    fn command(&self) -> Command {
        let target = self.keeper.id().to_string();
        let mut command = settings::without_settings(Command::new("nsenter"));
        command.args(["--target", &target, "--mount", "--wd=/"]);
        if !is_root() {
            command.args(["--user", "--preserve-credentials"]);
        }
        command.arg("--");
        command
    }
}

impl RunningUnit {
    /// Stops it like `systemctl stop`, and removes its private folders.
    pub(crate) fn stop(self) {
        self.process.terminate();
        let ended = self.process.wait(COMMAND_TIMEOUT).expect("it ends in time");
        assert!(ended.success(), "{ended}\n{}", text(&self.log));
        fs::remove_dir_all(self.private).expect("they are there");
    }
}

/// A mount namespace in which a test may mount folders.
fn enter() -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "--", "unshare"]);
    if !is_root() {
        command.args(["--user", "--map-root-user"]);
    }
    command.args(["--mount", "--propagation", "private", "--"]);
    command
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

fn make(folder: &Path, mode: u32) {
    fs::create_dir_all(folder).expect("a temporary folder");
    fs::set_permissions(folder, fs::Permissions::from_mode(mode)).expect("a writable folder");
}

fn text(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

#[track_caller]
fn wait_for(process: &Process, is_so: impl Fn() -> bool) {
    let deadline = Deadline::after(COMMAND_TIMEOUT);
    while !is_so() {
        let ended = process.wait(POLL_INTERVAL);
        assert!(ended.is_none(), "it ended: {ended:?}");
        assert!(!deadline.passed(), "it does not get ready");
    }
}
