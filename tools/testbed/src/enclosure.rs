//! Runs programs that expect a whole system of their own.
//!
//! Debian's mail servers cannot be installed beside each other, and have fixed paths; Thunderbird
//! reads its settings from its own folder. `cargo xtask setup` installs each of them with apt into
//! overlay layers above the folders of this system. There it has Debian's defaults and cannot
//! affect anything else; see `xtask/src/setup/layers.rs`. This module mounts such layers for the
//! programs of a test, with a writable layer of the test on top. The programs see only the
//! processes of their enclosure, and end with it.

use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::settings::without_settings;
use crate::{Machine, Process, ProgramResult, create_folder, run, supervised};

/// The time limit of each command. The longest loads snapshots into Cassandra.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(12);

/// Mounts the layers in `$1` and `$2` above the system's folders, and runs the remaining arguments.
/// The shell stays as their parent: a program that changes its user does not die with its parent,
/// but the first process of an enclosure has to.
///
/// Linux refuses a layer that is inside another one. So if the sources are in `/var` or `/usr`, the
/// layer for that folder is copied. So is `/etc/hosts`, which Docker mounts over an empty file.
///
/// Process IDs repeat in each enclosure, so each has its own shared memory: libfaketime leaves
/// files there that are named after an ID, and can end a later process with the same one.
const ENTER: &str = r#"
layers=$1 own=$2
shift 2
[ -e "$own/etc/hosts" ] || install -D -m 644 /etc/hosts "$own/etc/hosts"
for folder in usr etc var; do
    mkdir -p "$own/$folder" "$own/work/$folder"
    layer=$layers/$folder
    case $layer in "/$folder/"*)
        layer=$own/copy-of-$folder
        [ -d "$layer" ] || cp -a "$layers/$folder" "$layer"
    esac
    mount -t overlay overlay -o "lowerdir=$layer:/$folder" \
        -o "upperdir=$own/$folder,workdir=$own/work/$folder" "/$folder"
done
mkdir -p "$own/run"
mount --bind "$own/run" /run
mount -t tmpfs tmpfs /dev/shm
"$@" || exit
"#;

/// Where `cargo xtask setup` puts the layers of a package. Cargo runs tests in the folder of their
/// package.
pub fn layers(package: &str) -> Option<PathBuf> {
    if_complete(&Path::new("../../target/layers").join(package))
}

/// The folder into which `cargo xtask setup` has put a library that Debian does not have.
pub fn library(name: &str) -> Option<PathBuf> {
    if_complete(&Path::new("../../target/libraries").join(name))
}

fn if_complete(folder: &Path) -> Option<PathBuf> {
    folder.join("complete").canonicalize().ok()?;
    folder.canonicalize().ok()
}

/// Overlay folders, which remain when the programs in them have ended.
#[derive(Debug, Clone)]
pub struct Enclosure {
    layers: PathBuf,
    own: PathBuf,
    /// The network namespace of its programs, unless it is that of the test.
    network: Option<PathBuf>,
}

impl Enclosure {
    /// The layers of a package below those of a test, which are in an empty folder of the test.
    pub fn new(layers: PathBuf, own: PathBuf) -> Self {
        // Users other than root have to pass through the folders.
        for name in ["", "usr", "etc", "var", "run", "work"] {
            create_folder(&own.join(name), 0o755);
        }
        Self {
            layers,
            own,
            network: None,
        }
    }

    /// From now on, its programs are in the network of this machine.
    pub fn connect_to(&mut self, machine: &Machine) {
        self.network = Some(machine.network());
    }

    /// The path of a file in the test's layer. It exists once something was written to it.
    pub fn file(&self, path: &str) -> PathBuf {
        self.own.join(path.trim_start_matches('/'))
    }

    /// Replaces the file with this path, before any program runs.
    pub fn write(&self, path: &str, text: &str) {
        let file = self.file(path);
        let folder = file.parent().expect("files are in folders");
        fs::create_dir_all(folder).expect("a temporary folder");
        fs::write(file, text).expect("a temporary folder");
    }

    /// Starts a program. The whole enclosure ends with it.
    pub(crate) fn start(&self, words: &[&str]) -> EnclosedProgram {
        let process = Process::start(&mut self.command(words), &self.own.join("output"));
        EnclosedProgram {
            process: process.expect("the program starts"),
            enclosure: self.clone(),
        }
    }

    /// Starts a server, and waits until it listens on this port of the loopback.
    #[track_caller]
    pub fn serve(&self, words: &[&str], port: u16) -> EnclosedProgram {
        let server = self.start(words);
        server.process.wait_for_port(port).expect(words[0]);
        server
    }

    /// Runs a program to its end in an enclosure of its own.
    #[track_caller]
    pub fn run(&self, words: &[&str]) -> ProgramResult {
        run(&mut self.command(words), b"", COMMAND_TIMEOUT)
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = supervised("unshare");
        if let Some(network) = &self.network {
            command = supervised("nsenter");
            command
                .arg(format!("--net={}", network.display()))
                .arg("unshare");
        }
        command.args(["--mount", "--pid"]);
        command.args(["--fork", "--kill-child", "--mount-proc", "--"]);
        command.args(["sh", "-euc", ENTER, "enter"]);
        command.arg(&self.layers).arg(&self.own).args(words);
        command.current_dir("/").env("LC_ALL", "C.UTF-8");
        command
    }
}

/// An enclosure with a running program; dropping it kills all processes there.
#[derive(Debug)]
pub struct EnclosedProgram {
    /// The process with which the whole enclosure ends. Its log has the output of the program.
    pub process: Process,
    /// The files of the program.
    pub enclosure: Enclosure,
}

impl EnclosedProgram {
    /// Runs another program in the enclosure, to its end.
    #[track_caller]
    pub fn run(&self, words: &[&str]) -> ProgramResult {
        let child = first_child(self.process.id());
        let mut command = without_settings(Command::new("nsenter"));
        command.args(["--mount", "--pid", "--target", &child, "--wd=/", "--"]);
        command.args(words).env("LC_ALL", "C.UTF-8");
        run(&mut command, b"", COMMAND_TIMEOUT)
    }
}

/// The ID of the oldest child of a process; empty if it has none.
pub(crate) fn first_child(id: impl Display) -> String {
    let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children"));
    let children = children.unwrap_or_default();
    children.split(' ').next().unwrap_or_default().to_owned()
}
