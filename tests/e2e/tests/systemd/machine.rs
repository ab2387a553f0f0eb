//! A machine for a test: its own folders in place of the system's, and a service that sees only
//! what its unit allows.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{Process, ProgramResult, create_folder, run, settings, supervised};
use tempfile::TempDir;

use crate::file::Unit;
use crate::restrictions::{PRIVATE, script};

/// The time limit of each command, and of the stop of a service.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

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
            create_folder(&own.path().join(folder), 0o755);
        }
        for folder in ["tmp", "var/tmp"] {
            create_folder(&own.path().join(folder), 0o1777);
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
            .args(FOLDERS);
        let keeper = Process::start(&mut command, &said).expect("unshare starts");
        keeper
            .wait_for_log("ready\n")
            .expect("the folders are mounted");
        Some(Self { own, keeper })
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
            create_folder(&private.join(folder), 0o1777);
        }
        let log = self.file("log");
        fs::write(&log, "").expect("free disk space");
        let mut command = self.command();
        command
            .args(["unshare", "--mount", "--propagation", "private", "--"])
            .args(["sh", "-euc", &script(unit), "unit"])
            .args(unit.words("ExecStart"))
            .process_group(0);
        let process = Process::start(&mut command, &log).expect("nsenter starts");
        process.wait_for_log("service.started").expect("it starts");
        RunningUnit { process, private }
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
        self.process.succeed(COMMAND_TIMEOUT).expect("it stops");
        fs::remove_dir_all(self.private).expect("they are there");
    }
}

/// A mount namespace in which a test may mount folders.
fn enter() -> Command {
    let mut command = supervised("unshare");
    if !is_root() {
        command.args(["--user", "--map-root-user"]);
    }
    command.args(["--mount", "--propagation", "private", "--"]);
    command
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}
