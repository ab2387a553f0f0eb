//! Starts this test binary as another process: to lock a store, to be killed, to run without
//! rights.

use std::env::{current_exe, var_os};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

use cassmail_store_embedded::Embedded;

use crate::test_store::chain;
use crate::{kill, options};

const PART: &str = "CASSMAIL_TEST_PART";
const FOLDER: &str = "CASSMAIL_TEST_FOLDER";

/// Another process with a part to play; killed when this is dropped.
pub(crate) struct ChildProcess {
    child: Child,
    lines: io::Lines<BufReader<ChildStdout>>,
}

impl ChildProcess {
    /// Starts the binary again. `prepare` changes the command first.
    pub(crate) fn start(part: &str, folder: &Path, prepare: impl FnOnce(&mut Command)) -> Self {
        let mut command = Command::new(current_exe().expect("this binary"));
        command
            .args(["--exact", "child::runs_as_child_process", "--nocapture"])
            .env(PART, part)
            .env(FOLDER, folder)
            .stdout(Stdio::piped());
        prepare(&mut command);
        let mut child = command.spawn().expect("another process");
        let stdout = child.stdout.take().expect("its output");
        Self {
            child,
            lines: BufReader::new(stdout).lines(),
        }
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// The next line that it says, without the output of the test harness; none when it has ended.
    pub(crate) fn next(&mut self) -> Option<String> {
        self.lines
            .by_ref()
            .map(|line| line.expect("a line"))
            .find_map(|line| line.strip_prefix(SAYS).map(str::to_owned))
    }

    /// Kills it with SIGKILL; returns the lines that it said before.
    pub(crate) fn kill(mut self) -> Vec<String> {
        self.child.kill().expect("it is alive");
        let rest = std::iter::from_fn(|| self.next()).collect();
        self.child.wait().expect("an end");
        rest
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

const SAYS: &str = "says: ";

/// Prints a line for the parent process, in one write.
pub(crate) fn say(line: &str) {
    let line = format!("{SAYS}{line}\n");
    let mut out = io::stdout().lock();
    out.write_all(line.as_bytes()).expect("an open output");
    out.flush().expect("an open output");
}

/// Does nothing, unless this process was started by [`ChildProcess::start`].
#[test]
fn runs_as_child_process() {
    let Some((part, folder)) = var_os(PART).zip(var_os(FOLDER)) else {
        return;
    };
    // The harness has printed text without a newline.
    say("");
    let folder = PathBuf::from(folder);
    match part.to_str() {
        Some("open") => match Embedded::open(&options(&folder)) {
            Ok(_store) => {
                say("it is open");
                std::thread::park();
            }
            Err(error) => say(&chain(&error)),
        },
        Some("deliver") => kill::deliver_until_killed(&folder),
        other => panic!("{other:?} is no part"),
    }
}
