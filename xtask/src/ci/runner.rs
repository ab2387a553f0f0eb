//! Running tests one after the other, until the time is over.

use std::io::{BufRead as _, BufReader, PipeReader};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context as _, Result};
use rustix::process::{Pid, Signal, kill_process_group};
use xtask::command::{say, show};

use super::budget::Budget;
use super::tally::{Tally, failed_test, is_passed_test};
use crate::programs::TestProgram;

/// How often the end of a program and of the time are looked for.
const STEP: Duration = Duration::from_millis(100);

/// How long a program with a failed test may go on after the time: only at its end does it say what
/// went wrong.
const GRACE: Duration = Duration::from_mins(10);

/// Runs one program at a time and says how each ended; several lanes may run side by side.
#[derive(Debug)]
pub(super) struct TestRunner {
    budget: Budget,
    tally: Tally,
    /// One line for each program that failed, with the names of its failed tests.
    failures: Vec<String>,
}

/// How a program ended.
#[derive(Debug)]
struct ProgramResult {
    /// None when it was stopped, because the time was over.
    status: Option<ExitStatus>,
    output: Vec<String>,
}

impl TestRunner {
    pub(super) fn new(budget: Budget) -> Self {
        Self {
            budget,
            tally: Tally::default(),
            failures: Vec::new(),
        }
    }

    pub(super) fn tally(&self) -> Tally {
        self.tally
    }

    pub(super) fn failures(&self) -> &[String] {
        &self.failures
    }

    pub(super) fn is_over(&self) -> bool {
        self.budget.is_over()
    }

    /// Runs the tests of a program, or those with one of `parts` in their names, in the environment
    /// that `prepare` makes.
    ///
    /// # Errors
    /// When it cannot be run; failed tests are counted.
    pub(super) fn test(
        &mut self,
        program: &TestProgram,
        parts: &[&str],
        prepare: impl FnOnce(&mut Command),
    ) -> Result<()> {
        if self.is_over() {
            return self.skip(program, parts);
        }
        let mut command = program.command();
        command.args(parts);
        prepare(&mut command);
        let ended = run(command, self.budget)?;
        let mut tally = Tally::of(&ended.output);
        // A program that dies says of no test that it failed.
        let has_died = ended.status.is_some_and(|status| !status.success()) && tally.failed == 0;
        tally.failed += usize::from(has_died);
        self.report(&name_of(program), tally, &ended.output);
        Ok(())
    }

    /// Counts the same tests as skipped.
    ///
    /// # Errors
    /// When the program cannot list them.
    pub(super) fn skip(&mut self, program: &TestProgram, parts: &[&str]) -> Result<()> {
        let names = program.names(parts)?;
        self.report(&name_of(program), Tally::skipped(names.len()), &[]);
        Ok(())
    }

    /// Runs something that is one test as a whole.
    ///
    /// # Errors
    /// When it cannot be run.
    pub(super) fn task(&mut self, command: Command) -> Result<()> {
        let name = show(&command);
        if self.is_over() {
            self.report(&name, Tally::skipped(1), &[]);
            return Ok(());
        }
        let ended = run(command, self.budget)?;
        let tally = match ended.status {
            Some(status) => Tally::one(status.success()),
            None => Tally::skipped(1),
        };
        self.report(&name, tally, &ended.output);
        Ok(())
    }

    /// One line for what went well; where something failed, all but the tests that passed.
    fn report(&mut self, name: &str, tally: Tally, output: &[String]) {
        self.tally += tally;
        if tally.failed > 0 {
            let tests: Vec<_> = output.iter().filter_map(|line| failed_test(line)).collect();
            self.failures.push(format!("{name} {}", tests.join(" ")));
        }
        let minutes = self.budget.used().as_secs() / 60;
        let mut text = format!("[{minutes:2} min] {name}: {}", tally.line());
        let is_wanted = |line: &&String| {
            (tally.failed > 0 && !is_passed_test(line)) || line.starts_with("skipped: ")
        };
        for line in output.iter().filter(is_wanted) {
            text.push_str("\n    ");
            text.push_str(line);
        }
        // In one piece: another lane speaks, too.
        say(&text);
    }
}

fn name_of(program: &TestProgram) -> String {
    format!("{} {}", program.folder, program.target)
}

/// Runs a program to its end, or to that of the time.
fn run(mut command: Command, budget: Budget) -> Result<ProgramResult> {
    let (reader, writer) = std::io::pipe()?;
    command
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .process_group(0);
    let child = command.spawn();
    let child = child.with_context(|| format!("failed to start {}", show(&command)))?;
    // It has the ends of the pipe for writing; without them the reader finds its end.
    drop(command);
    let output = Arc::new(Mutex::new(Vec::new()));
    let reading = read(reader, Arc::clone(&output));
    let status = wait(child, budget, &output)?;
    reading.join().expect("readers do not panic");
    let mut output = output.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(ProgramResult {
        status,
        output: std::mem::take(&mut *output),
    })
}

fn read(reader: PipeReader, output: Arc<Mutex<Vec<String>>>) -> JoinHandle<()> {
    thread::spawn(move || {
        for line in BufReader::new(reader).split(b'\n').map_while(Result::ok) {
            let line = String::from_utf8_lossy(&line).into_owned();
            let mut output = output.lock().unwrap_or_else(PoisonError::into_inner);
            output.push(line);
        }
    })
}

fn wait(
    mut child: Child,
    budget: Budget,
    output: &Mutex<Vec<String>>,
) -> Result<Option<ExitStatus>> {
    let group = Pid::from_child(&child);
    loop {
        if let Some(status) = child.try_wait()? {
            // Whatever it left behind would hold the pipe.
            let _ = kill_process_group(group, Signal::KILL);
            return Ok(Some(status));
        }
        let has_failed = || {
            let output = output.lock().unwrap_or_else(PoisonError::into_inner);
            Tally::of(&output).failed > 0
        };
        if budget.is_over() && (budget.is_over_by(GRACE) || !has_failed()) {
            let _ = kill_process_group(group, Signal::KILL);
            child.wait()?;
            return Ok(None);
        }
        thread::sleep(STEP);
    }
}
