//! Runs a program to its end, and collects what it prints.

use std::io::{Read, Write};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::process::{Process, spawn_child};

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
    /// The standard output, as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.stdout).into_owned()
    }

    /// Returns the result if the program succeeded.
    #[track_caller]
    #[expect(
        clippy::return_self_not_must_use,
        reason = "often all that counts is that it succeeded"
    )]
    pub fn assert_success(self) -> Self {
        assert!(
            self.status.success(),
            "{}\n{}\n{}",
            self.status,
            self.text(),
            self.stderr
        );
        self
    }
}

/// Runs a program to its end, with `input` as its standard input. Panics if it cannot be started,
/// or takes longer than `limit`; then it is killed.
#[track_caller]
pub fn run(command: &mut Command, input: &[u8], limit: Duration) -> ProgramResult {
    try_run(command, input, limit).expect("the program runs")
}

pub(crate) fn try_run(
    command: &mut Command,
    input: &[u8],
    limit: Duration,
) -> Result<ProgramResult> {
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = spawn_child(command.stdin(Stdio::piped()).process_group(0))?;

    let writer = feed(&mut child, input.to_vec());
    let stdout_reader = drain(child.stdout.take().expect("standard output is a pipe"));
    let stderr_reader = drain(child.stderr.take().expect("standard error is a pipe"));

    let status = Process::watch(child, command)
        .wait(limit)
        .with_context(|| format!("no end within {limit:?}: {command:?}"))?;

    writer.join().expect("writers do not panic");
    let stdout = stdout_reader.join().expect("readers do not panic");
    let stderr = stderr_reader.join().expect("readers do not panic");
    Ok(ProgramResult {
        status,
        stdout,
        stderr: String::from_utf8_lossy(&stderr).into_owned(),
    })
}

/// The command line of getmail, with a workaround for a race that `getmail.py` describes.
pub const GETMAIL: [&str; 3] = ["/usr/bin/python3", "-c", include_str!("getmail.py")];

/// Whether the shell finds a program.
pub fn installed(program: &str) -> bool {
    Command::new("sh")
        .arg("-c")
        .arg(format!("command -v {program}"))
        .output()
        .is_ok_and(|output| output.status.success())
}

fn feed(child: &mut Child, input: Vec<u8>) -> JoinHandle<()> {
    let mut stdin = child.stdin.take().expect("standard input is a pipe");
    // The exit code shows whether a program has read its whole input.
    thread::spawn(move || drop(stdin.write_all(&input)))
}

fn drain(mut pipe: impl Read + Send + 'static) -> JoinHandle<Vec<u8>> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        drop(pipe.read_to_end(&mut bytes));
        bytes
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_gets_its_input_and_gives_its_output() {
        let result =
            run(&mut Command::new("cat"), b"octets", Duration::from_secs(10)).assert_success();
        assert_eq!(result.stdout, b"octets");
    }

    #[test]
    fn background_processes_of_a_program_are_killed() {
        let mut command = Command::new("sh");
        // If `sleep` survived, it would keep the pipes open, and `run` would not return.
        let script = "sleep 1000 & exit 3";
        let result = run(command.args(["-c", script]), b"", Duration::from_secs(10));
        assert_eq!(result.status.code(), Some(3));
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
