//! A machine for a test: an enclosure with a network of its own, in which all ports are free.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use crate::{Deadline, EnclosedProgram, Enclosure, ProgramResult};

/// The time limit of each command. The longest loads snapshots into Cassandra.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(12);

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
    enclosure: Enclosure,
}

impl Machine {
    /// Starts it with the programs and files of the enclosure.
    ///
    /// # Panics
    ///
    /// With its output, if it does not start within minutes.
    pub fn start(enclosure: Enclosure) -> Self {
        let output = enclosure.file("/run/output");
        let words = ["unshare", "--net", "--", "sh", "-euc", BEGIN];
        let home = enclosure.start(&words, &output);
        let deadline = Deadline::after(COMMAND_TIMEOUT);
        while !enclosure.file("/run/home").exists() {
            // Polls, since a program does not notify its parent when it is ready.
            let ended = home.wait(Duration::from_millis(10));
            let said = || fs::read_to_string(&output).unwrap_or_default();
            assert!(ended.is_none(), "{ended:?}\n{}", said());
            assert!(!deadline.passed(), "{}", said());
        }
        Self { home, enclosure }
    }

    /// Runs lines of a shell as root. The first that fails ends them.
    ///
    /// # Panics
    ///
    /// If they take longer than minutes.
    #[track_caller]
    pub fn run(&self, lines: &str) -> ProgramResult {
        self.home
            .run(&["sh", "-euc", TYPED, "sh", lines], COMMAND_TIMEOUT)
    }

    /// Runs lines that have to succeed; returns what they print.
    ///
    /// # Panics
    ///
    /// If they fail.
    #[track_caller]
    pub fn typed(&self, lines: &str) -> String {
        String::from_utf8(self.run(lines).assert_success().stdout).expect("text")
    }

    /// Types a line into a terminal, and the answers to its questions. Its standard output is what
    /// the terminal shows.
    ///
    /// # Panics
    ///
    /// If they fail.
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

    /// What the machine has as this file.
    pub fn file(&self, path: &str) -> PathBuf {
        self.enclosure.file(path)
    }
}
