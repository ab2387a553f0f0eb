//! Runs programs that expect a whole system of their own.
//!
//! Debian's mail servers cannot be installed beside each other, and have fixed paths; Thunderbird
//! reads its settings from its own folder. `cargo xtask setup` installs each of them with apt into
//! overlay layers above the folders of this system. There it has Debian's defaults and cannot
//! affect anything else; see `xtask/src/setup/layers.rs`. This module mounts such layers for the
//! programs of a test, with a writable layer of the test on top. The programs see only the
//! processes of their enclosure, and end with it.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::settings::without_settings;
use crate::{Deadline, Process, ProgramResult, run};

/// How long a server may take until it listens.
const START_TIMEOUT: Duration = Duration::from_mins(1);

/// Mounts the layers in `$1` and `$2` above the system's folders, and runs the remaining arguments.
/// The shell stays as their parent: a program that changes its user does not die with its parent,
/// but the first process of an enclosure has to.
///
/// Linux refuses a layer that is inside another one. So if the sources are in `/var` or `/usr`, the
/// layer for that folder is copied. So is `/etc/hosts`, which Docker mounts over an empty file.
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
"$@" || exit
"#;

/// Where `cargo xtask setup` puts the layers of a package. Cargo runs tests in the folder of their
/// package.
pub fn layers(package: &str) -> Option<PathBuf> {
    let layers = Path::new("../../target/layers").join(package);
    layers.join("complete").canonicalize().ok()?;
    layers.canonicalize().ok()
}

/// Whether a server listens on a port of the loopback.
pub fn listens(port: u16) -> bool {
    TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
}

/// Overlay folders, which remain when the programs in them have ended.
#[derive(Debug)]
pub struct Enclosure {
    layers: PathBuf,
    own: PathBuf,
}

impl Enclosure {
    /// The layers of a package below those of a test, which are in an empty folder of the test.
    ///
    /// # Panics
    ///
    /// If the disk is full.
    pub fn new(layers: PathBuf, own: PathBuf) -> Self {
        for name in ["usr", "etc", "var", "run", "work"] {
            let folder = own.join(name);
            fs::create_dir_all(&folder).expect("a temporary folder");
            // Users other than root have to pass through them.
            for folder in [&own, &folder] {
                let open = fs::Permissions::from_mode(0o755);
                fs::set_permissions(folder, open).expect("a writable folder");
            }
        }
        Self { layers, own }
    }

    /// The path of a file in the test's layer. It exists once something was written to it.
    pub fn file(&self, path: &str) -> PathBuf {
        self.own.join(path.trim_start_matches('/'))
    }

    /// Replaces the file with this path, before any program runs.
    ///
    /// # Panics
    ///
    /// If the disk is full.
    pub fn write(&self, path: &str, text: &str) {
        let file = self.file(path);
        let folder = file.parent().expect("files are in folders");
        fs::create_dir_all(folder).expect("a temporary folder");
        fs::write(file, text).expect("a temporary folder");
    }

    /// Starts a program whose output goes to `output`. The whole enclosure ends with it.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    pub fn start(&self, words: &[&str], output: &Path) -> EnclosedProgram {
        let file = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(output)
            .expect("a temporary folder");
        let mut command = self.command(words);
        command
            .stdin(Stdio::null())
            .stdout(file.try_clone().expect("files can be shared"))
            .stderr(file);
        EnclosedProgram(Process::start::<&str>(&mut command, &[]))
    }

    /// Starts a server and waits until it listens on this port of the loopback.
    ///
    /// # Panics
    ///
    /// With the server's output, if it ends or does not listen within a minute.
    #[track_caller]
    pub fn serve(&self, words: &[&str], output: &Path, port: u16) -> EnclosedProgram {
        let server = self.start(words, output);
        let deadline = Deadline::after(START_TIMEOUT);
        let said = || String::from_utf8_lossy(&fs::read(output).unwrap_or_default()).into_owned();
        while !listens(port) {
            // Polls, since a server does not notify its parent when it is ready.
            let ended = server.wait(Duration::from_millis(10));
            assert!(ended.is_none(), "{words:?} ended: {ended:?}\n{}", said());
            assert!(!deadline.passed(), "{words:?} does not listen:\n{}", said());
        }
        server
    }

    /// Runs a program to its end in an enclosure of its own.
    ///
    /// # Panics
    ///
    /// If it cannot be started or does not end within `limit`.
    #[track_caller]
    pub fn run(&self, words: &[&str], limit: Duration) -> ProgramResult {
        run(&mut self.command(words), b"", limit)
    }

    fn command(&self, words: &[&str]) -> Command {
        // All processes die with the thread that starts them, even if the tests are killed.
        let mut command = without_settings(Command::new("setpriv"));
        command.args(["--pdeathsig", "KILL", "--", "unshare", "--mount", "--pid"]);
        command.args(["--fork", "--kill-child", "--mount-proc", "--"]);
        command.args(["sh", "-euc", ENTER, "enter"]);
        command.arg(&self.layers).arg(&self.own).args(words);
        command.current_dir("/").env("LC_ALL", "C.UTF-8");
        command
    }
}

/// An enclosure with a running program; dropping it kills all processes there.
#[derive(Debug)]
pub struct EnclosedProgram(Process);

impl EnclosedProgram {
    /// Runs another program in the enclosure, to its end.
    ///
    /// # Panics
    ///
    /// If it cannot be started or does not end within `limit`.
    #[track_caller]
    pub fn run(&self, words: &[&str], limit: Duration) -> ProgramResult {
        let id = self.0.id();
        let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children"));
        let child = children.unwrap_or_default().trim().to_owned();
        let mut command = without_settings(Command::new("nsenter"));
        command.args(["--mount", "--pid", "--target", &child, "--wd=/", "--"]);
        command.args(words).env("LC_ALL", "C.UTF-8");
        run(&mut command, b"", limit)
    }

    /// The exit status of the program, if it ends within `limit`.
    pub fn wait(&self, limit: Duration) -> Option<std::process::ExitStatus> {
        self.0.wait(limit)
    }

    /// Kills all processes of the enclosure, whatever they are doing.
    ///
    /// # Panics
    ///
    /// If the system does not kill them within a minute.
    pub fn kill(&self) {
        self.0.kill();
        let ended = self.0.wait(Duration::from_mins(1));
        ended.expect("killed within a minute");
    }
}
