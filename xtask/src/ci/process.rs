//! Runs a program until it ends or has to be stopped, and collects what it prints.

use std::io::{BufRead as _, BufReader, PipeReader};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitStatus};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Pid, Signal, kill_process_group};
use xtask::command::{say, show};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A program that prints more between two polls has to wait.
const MAX_UNREAD_LINES: usize = 10_000;

/// Maximum wait for the last output of a program. A child that has left its process group could
/// keep the pipe open permanently.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

/// How a program ended.
#[derive(Debug)]
pub(super) struct ProgramResult {
    /// None if it was stopped.
    pub(super) status: Option<ExitStatus>,
    /// The lines of its standard output and standard error.
    pub(super) output: Vec<String>,
    pub(super) duration: Duration,
}

impl ProgramResult {
    pub(super) fn has_failed(&self) -> bool {
        self.status.is_some_and(|status| !status.success())
    }

    pub(super) fn has_succeeded(&self) -> bool {
        self.status.is_some_and(|status| status.success())
    }

    /// Unless the program has succeeded, prints its output and returns this error.
    pub(super) fn check(&self, error: &str) -> Result<()> {
        if !self.has_succeeded() {
            say(&self.output.join("\n"));
            bail!("{error}");
        }
        Ok(())
    }
}

/// Runs a program. `must_stop` is called regularly with the output and the time so far; when it
/// returns true, the program is killed with all its children.
///
/// # Errors
/// When the program cannot be started.
#[expect(clippy::disallowed_methods, reason = "programs run in real time")]
pub(super) fn run(
    mut command: Command,
    mut must_stop: impl FnMut(&[String], Duration) -> bool,
) -> Result<ProgramResult> {
    let (reader, writer) = std::io::pipe()?;
    command
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .process_group(0);
    let child = command.spawn();
    let mut child = child.with_context(|| format!("failed to start {}", show(&command)))?;
    // The command owns the writing ends of the pipe, which keep the reader from finishing.
    drop(command);
    let lines = lines_of(reader);
    let (started, mut output) = (Instant::now(), Vec::new());
    let status = loop {
        output.extend(lines.try_iter().take(MAX_UNREAD_LINES));
        let status = child.try_wait()?;
        if status.is_some() || must_stop(&output, started.elapsed()) {
            break status;
        }
        thread::sleep(POLL_INTERVAL);
    };
    // Also after a normal end: a child that is left over would keep the pipe open.
    let _ = kill_process_group(Pid::from_child(&child), Signal::KILL);
    child.wait()?;
    let duration = started.elapsed();
    let time_left = || (duration + DRAIN_TIMEOUT).checked_sub(started.elapsed());
    output.extend(std::iter::from_fn(|| lines.recv_timeout(time_left()?).ok()));
    Ok(ProgramResult {
        status,
        output,
        duration,
    })
}

fn lines_of(reader: PipeReader) -> Receiver<String> {
    let (sender, lines) = mpsc::sync_channel(MAX_UNREAD_LINES);
    thread::spawn(move || {
        let mut lines = BufReader::new(reader).split(b'\n').map_while(Result::ok);
        lines.try_for_each(|line| {
            sender
                .send(String::from_utf8_lossy(&line).into_owned())
                .ok()
        })
    });
    lines
}

#[cfg(test)]
mod tests {
    use xtask::command::command;

    use super::*;

    #[test]
    fn both_outputs_and_the_status_are_collected() {
        let script = command("sh", &["-c", "echo one; echo two >&2; exit 3"]);
        let ended = run(script, |_, _| false).unwrap();
        assert_eq!(ended.output, ["one", "two"]);
        assert!(ended.has_failed());
    }

    #[test]
    fn a_program_is_stopped_with_its_children() {
        let script = command("sh", &["-c", "sleep 600 & echo started; wait"]);
        let ended = run(script, |output, _| !output.is_empty()).unwrap();
        assert_eq!(ended.output, ["started"]);
        assert_eq!(ended.status, None);
    }
}
