//! A Debian machine for a test: folders over the system's own, in which dpkg can install what it
//! likes, and a network in which all ports are free.

use std::fs::{self, File};
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{Enclosure, Machine, installed, layers, run, set_mode, settings};
use tempfile::TempDir;

/// The time limit for building the package.
const BUILD_TIMEOUT: Duration = Duration::from_mins(3);

/// Does what systemctl does, where systemd does not run.
const SYSTEMCTL: &str = include_str!("systemctl.sh");

/// The user who types the manual needs no password, and sudo does not look up the name of the
/// machine.
const SUDOERS: &str = "Defaults !fqdn\nann ALL=(ALL:ALL) NOPASSWD: ALL\n";

/// The clock is synchronized, as on most machines.
const TIMEDATECTL: &str = "#!/bin/sh\necho yes\n";

/// Ends with its test.
pub(crate) struct DebianMachine {
    machine: Machine,
    _folder: TempDir,
}

impl Deref for DebianMachine {
    type Target = Machine;

    fn deref(&self) -> &Machine {
        &self.machine
    }
}

impl DebianMachine {
    /// With nothing but what this system has; none if this user may not install packages.
    pub(crate) fn new() -> Option<Self> {
        Self::with_layers(None)
    }

    /// With a package that `cargo xtask setup` has installed; none if it has not.
    pub(crate) fn with_program(package: &str) -> Option<Self> {
        let layers = layers(package);
        if layers.is_none() {
            skip(&format!("{package} is not installed"));
            return None;
        }
        Self::with_layers(layers)
    }

    fn with_layers(layers: Option<PathBuf>) -> Option<Self> {
        if !rustix::process::geteuid().is_root() {
            skip("only root can install packages");
            return None;
        }
        if !installed("sudo") {
            skip("sudo is not installed");
            return None;
        }
        let folder = tempfile::tempdir().expect("a temporary folder");
        let nothing = folder.path().join("nothing");
        for name in ["usr", "etc", "var"] {
            fs::create_dir_all(nothing.join(name)).expect("a temporary folder");
        }
        let enclosure = Enclosure::new(layers.unwrap_or(nothing), folder.path().join("own"));
        for (name, text) in [("systemctl", SYSTEMCTL), ("timedatectl", TIMEDATECTL)] {
            // Not in /usr/local, where apt does not look.
            let path = format!("/usr/bin/{name}");
            enclosure.write(&path, text);
            set_mode(enclosure.file(&path), 0o755);
        }
        enclosure.write("/etc/sudoers.d/manual", SUDOERS);
        // The presence of this folder means that systemd runs.
        fs::create_dir_all(enclosure.file("/run/systemd/system")).expect("a temporary folder");
        // Look-ups fail at once.
        enclosure.write("/etc/resolv.conf", "nameserver 127.0.0.1\n");

        let machine = Machine::start(&enclosure);
        // Containers forbid packages to start services, and the index of manuals takes seconds.
        machine.typed("rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update");
        Some(Self {
            machine,
            _folder: folder,
        })
    }

    /// Installs the package of the program under test.
    #[track_caller]
    pub(crate) fn install(&self) -> String {
        self.typed(&format!("dpkg --install {} 2>&1", package().display()))
    }
}

/// Lines of a shell that wait until a program listens on this port, and fail after a minute. They
/// belong behind the lines that start it: what a shell has just put in the background ends with it.
pub(crate) fn until_listening(port: u16) -> String {
    format!(
        "\nfor try in $(seq 600); do
            ss --listening --tcp --numeric --no-header | grep -q ':{port} ' && break
            [ $try != 600 ] || {{ echo 'nothing listens on port {port}' >&2; exit 1; }}
            sleep 0.1
        done\n"
    )
}

/// The package `cassmail-sendmail`, which is built with [`package`].
pub(crate) fn sendmail_package() -> PathBuf {
    let name = package().file_name().expect("a file").to_string_lossy();
    package().with_file_name(name.replacen("cassmail", "cassmail-sendmail", 1))
}

/// The package with the program under test, which the first test builds.
pub(crate) fn package() -> &'static Path {
    static PACKAGE: OnceLock<(PathBuf, File)> = OnceLock::new();
    let (package, _lock) = PACKAGE.get_or_init(|| {
        let (folder, lock) = lock_build_folder();
        let mut build = Command::new(settings::xtask());
        build.args(["package", "--quick", "--program"]);
        build.arg(settings::binary()).arg("--to").arg(&folder);
        let built = run(&mut build, b"", BUILD_TIMEOUT).assert_success();
        let said = String::from_utf8(built.stdout).expect("text");
        (said.lines().last().expect("it names the file").into(), lock)
    });
    package
}

/// A folder that no other run of these tests uses while the file is open. CI has two at once.
fn lock_build_folder() -> (PathBuf, File) {
    const MAX_RUNS: usize = 16;

    for number in 0..MAX_RUNS {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("package-{number}"));
        let lock = File::create(folder.with_extension("lock")).expect("a temporary folder");
        if lock.try_lock().is_ok() {
            return (folder, lock);
        }
    }
    panic!("these tests run {MAX_RUNS} times already");
}
