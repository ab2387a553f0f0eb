//! Runs other programs. Each has a time limit and ends before the test does.

use std::ffi::OsStr;
use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Condvar, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};

/// The result of a program.
#[derive(Debug)]
pub struct ProgramResult {
    /// The exit status.
    pub status: ExitStatus,
    /// The standard output.
    pub stdout: Vec<u8>,
    /// The standard error, as text.
    pub stderr: String,
}

impl ProgramResult {
    /// Returns the result if the program succeeded.
    ///
    /// # Panics
    ///
    /// With the output of the program, if it failed.
    #[track_caller]
    #[expect(
        clippy::return_self_not_must_use,
        reason = "often all that counts is that it succeeded"
    )]
    pub fn assert_success(self) -> Self {
        let stdout = String::from_utf8_lossy(&self.stdout);
        assert!(
            self.status.success(),
            "{}\n{stdout}\n{}",
            self.status,
            self.stderr
        );
        self
    }
}

/// Runs a program to its end, with `input` as its standard input.
///
/// # Panics
///
/// If it cannot be started, or takes longer than `limit`; then it is killed.
#[track_caller]
pub fn run(command: &mut Command, input: &[u8], limit: Duration) -> ProgramResult {
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = start(command);
    let writer = feed(&mut child, input.to_vec());
    let stdout = drain(child.stdout.take().expect("standard output is a pipe"));
    let stderr = drain(child.stderr.take().expect("standard error is a pipe"));
    let process = Process::new(child);
    let status = process.wait(limit);
    let status = status.unwrap_or_else(|| panic!("no end within {limit:?}: {command:?}"));
    writer.join().expect("writers do not panic");
    let stdout = stdout.join().expect("readers do not panic");
    let stderr = stderr.join().expect("readers do not panic");
    ProgramResult {
        status,
        stdout,
        stderr: String::from_utf8_lossy(&stderr).into_owned(),
    }
}

/// The command line of getmail, with a guard against a race in it; the script says which.
pub const GETMAIL: [&str; 3] = ["/usr/bin/python3", "-c", include_str!("getmail.py")];

/// Whether the shell finds a program.
pub fn installed(program: &str) -> bool {
    let ask = Command::new("sh")
        .arg("-c")
        .arg(format!("command -v {program}"))
        .output();
    ask.is_ok_and(|found| found.status.success())
}

#[track_caller]
fn start(command: &mut Command) -> Child {
    let child = command.process_group(0).spawn();
    child.unwrap_or_else(|error| panic!("{}: {error}", command.get_program().display()))
}

fn feed(child: &mut Child, input: Vec<u8>) -> JoinHandle<()> {
    let mut stdin = child.stdin.take().expect("standard input is a pipe");
    // The exit code shows whether a program has read its whole input.
    thread::spawn(move || drop(stdin.write_all(&input)))
}

fn drain(mut from: impl Read + Send + 'static) -> JoinHandle<Vec<u8>> {
    thread::spawn(move || {
        let mut all = Vec::new();
        drop(from.read_to_end(&mut all));
        all
    })
}

/// A running program. When it ends, all processes that it has started are killed; dropping this
/// value kills all of them.
#[derive(Debug)]
pub struct Process {
    group: Pid,
    end: Arc<ProgramEnd>,
}

/// The exit status, once the program has ended and its process ID may be used again.
#[derive(Debug, Default)]
struct ProgramEnd {
    status: Mutex<Option<ExitStatus>>,
    came: Condvar,
}

impl Process {
    /// Starts a program whose output goes where `command` says.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[track_caller]
    pub fn start<S: AsRef<OsStr>>(command: &mut Command, arguments: &[S]) -> Self {
        Self::new(start(command.args(arguments)))
    }

    fn new(child: Child) -> Self {
        let group = Pid::from_child(&child);
        let end = Arc::new(ProgramEnd::default());
        let watched = Arc::clone(&end);
        thread::spawn(move || reap(child, group, &watched));
        Self { group, end }
    }

    /// The process ID.
    pub fn id(&self) -> i32 {
        self.group.as_raw_nonzero().get()
    }

    /// The exit status, if the program ends within `limit`.
    ///
    /// # Panics
    ///
    /// If the thread that waits for the end has panicked.
    pub fn wait(&self, limit: Duration) -> Option<ExitStatus> {
        let status = self.end.status.lock().expect(NOT_POISONED);
        let waited = self
            .end
            .came
            .wait_timeout_while(status, limit, |status| status.is_none());
        *waited.expect(NOT_POISONED).0
    }

    /// Asks it to end (SIGTERM).
    pub fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    /// Asks it to reload its configuration (SIGHUP).
    pub fn hang_up(&self) {
        self.signal(Signal::HUP);
    }

    /// Ends it at once (SIGKILL).
    pub fn kill(&self) {
        self.signal(Signal::KILL);
    }

    fn signal(&self, signal: Signal) {
        let status = self.end.status.lock().expect(NOT_POISONED);
        if status.is_none() {
            let _ = kill_process_group(self.group, signal);
        }
    }
}

const NOT_POISONED: &str = "no thread panics while it holds the lock";

/// Waits for the end, kills the processes that the program has left, and only then releases its
/// process ID.
fn reap(mut child: Child, group: Pid, end: &ProgramEnd) {
    let how = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    while waitid(WaitId::Pid(group), how).is_err_and(|error| error == Errno::INTR) {}
    let mut status = end.status.lock().expect(NOT_POISONED);
    let _ = kill_process_group(group, Signal::KILL);
    *status = child.wait().ok();
    end.came.notify_all();
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_gets_its_input_and_gives_its_output() {
        let ended =
            run(&mut Command::new("cat"), b"octets", Duration::from_secs(10)).assert_success();
        assert_eq!(ended.stdout, b"octets");
    }

    #[test]
    fn child_processes_end_with_their_program() {
        let mut command = Command::new("sh");
        command.stdout(Stdio::piped());
        let mut child = start(command.args(["-c", "sleep 1000 & sleep 1000"]));
        let mut stdout = child.stdout.take().unwrap();
        drop(Process::new(child));
        let mut nothing = Vec::new();
        // The pipe ends when the last process that has it open has ended.
        stdout.read_to_end(&mut nothing).unwrap();
        assert_eq!(nothing, b"");
    }

    #[test]
    fn background_processes_of_a_program_are_killed() {
        let mut command = Command::new("sh");
        // The pipe would stay open as long as the second program has it.
        let left = "sleep 1000 & exit 3";
        let ended = run(command.args(["-c", left]), b"", Duration::from_secs(10));
        assert_eq!(ended.status.code(), Some(3));
    }

    #[test]
    #[should_panic(expected = "no end within")]
    fn a_program_that_does_not_end_in_time_is_a_failure() {
        run(
            Command::new("sleep").arg("1000"),
            b"",
            Duration::from_millis(50),
        );
    }
}
