//! A machine for a test: an enclosure with a network of its own, in which all ports are free.

use std::fs;
use std::path::PathBuf;

use crate::enclosure::first_child;
use crate::{EnclosedProgram, Enclosure, ProgramResult, STARTUP};

/// Keeps the network open, and says which process has it.
const BEGIN: &str = "ip link set lo up
    echo $$ > /run/home.new
    mv /run/home.new /run/home
    exec sleep infinity";

/// Runs what is typed in the network of the machine. Authorities are those in its own folders.
const TYPED: &str = r#"
unset SSL_CERT_FILE SSL_CERT_DIR
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
exec nsenter --net --target "$(cat /run/home)" -- sh -euc "$1"
"#;

/// Types answers into a terminal.
const TERMINAL: &str = include_str!("terminal.py");

/// A running machine, which ends when this value is dropped.
#[derive(Debug)]
pub struct Machine {
    home: EnclosedProgram,
}

impl Machine {
    /// Starts it with the programs and files of the enclosure.
    pub fn start(enclosure: &Enclosure) -> Self {
        let home = enclosure.start(&["unshare", "--net", "--", "sh", "-euc", BEGIN]);
        let has_network = || enclosure.file("/run/home").exists();
        let started = home.process.wait_until(STARTUP, has_network);
        started.expect("the machine starts");
        Self { home }
    }

    /// Runs lines of a shell as root. The first that fails ends them.
    #[track_caller]
    pub fn run(&self, lines: &str) -> ProgramResult {
        self.home.run(&["sh", "-euc", TYPED, "sh", lines])
    }

    /// Runs lines that have to succeed; returns what they print.
    #[track_caller]
    pub fn typed(&self, lines: &str) -> String {
        String::from_utf8(self.run(lines).assert_success().stdout).expect("text")
    }

    /// Types a line into a terminal, and the answers to its questions. Its standard output is what
    /// the terminal shows.
    #[track_caller]
    pub fn run_in_terminal(&self, folder: &str, line: &str, answers: &[&str]) -> ProgramResult {
        fs::write(self.file("/run/terminal.py"), TERMINAL).expect("free disk space");
        let words = [&[line], answers].concat();
        let quoted = words.iter().map(|word| word.replace('\'', r"'\''"));
        let quoted: Vec<_> = quoted.map(|word| format!("'{word}'")).collect();
        let quoted = quoted.join(" ");
        self.run(&format!(
            "cd {folder}\nexec python3 /run/terminal.py {quoted}"
        ))
    }

    /// The file of its network namespace.
    pub(crate) fn network(&self) -> PathBuf {
        let shell = first_child(self.home.process.id());
        format!("/proc/{}/ns/net", first_child(shell)).into()
    }

    /// What the machine has as this file.
    pub fn file(&self, path: &str) -> PathBuf {
        self.home.enclosure.file(path)
    }
}
