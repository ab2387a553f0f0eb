//! Runs the programs of a benchmark, and measures what they need.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use cassmail_testbed::{Process, Wait};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::clock;

/// How often the CPU time and memory of a measured program are read.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(5);

/// Starts a program whose errors and progress stay visible.
pub(super) fn start_in_sight(mut command: Command) -> Result<Process> {
    Process::spawn(command.stdin(Stdio::null()).stdout(Stdio::null()))
}

/// Lets this process open as many connections as the system allows.
pub(super) fn raise_open_files() -> Result<()> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let raised = Rlimit {
        current: maximum,
        maximum,
    };
    setrlimit(Resource::Nofile, raised).context("cannot raise the limit of open files")
}

/// Sets how late the timers of all threads may expire; later threads inherit it. Needs root.
/// `proc_pid_timerslack_ns(5)`.
pub(super) fn set_timer_slack(process: u32, slack: Duration) -> Result<()> {
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        let thread = thread?;
        // The file is not in the thread's folder below `task`.
        let folder = Path::new("/proc").join(thread.file_name());
        let written = fs::write(folder.join("timerslack_ns"), slack.as_nanos().to_string());
        // A thread that has just ended is left out.
        if thread.path().exists() {
            written.with_context(|| format!("cannot set the timer slack of process {process}"))?;
        }
    }
    Ok(())
}

/// Starts processes that inherit a timer slack. In the main thread, this needs no root.
pub(super) fn with_timer_slack<T>(slack: Duration, start: impl FnOnce() -> Result<T>) -> Result<T> {
    let set = |slack: Duration| {
        fs::write("/proc/self/timerslack_ns", slack.as_nanos().to_string())
            .context("cannot set the timer slack")
    };

    set(slack)?;
    let started = start();
    // Zero restores the default.
    set(Duration::ZERO)?;
    started
}

/// Runs a program to its end; fails at the time limit or if the program fails.
pub(super) fn complete(
    name: &str,
    mut command: Command,
    output: &Path,
    timeout: Duration,
) -> Result<()> {
    let process = Process::start(&mut command, output)?;
    process.succeed(timeout).context(name.to_owned())
}

/// What a program needed from its start to its end.
#[derive(Debug, Clone, Copy)]
pub(super) struct ProgramCost {
    pub(super) took: Duration,
    pub(super) cpu: Duration,
    /// The peak resident memory of the process, in bytes.
    pub(super) peak: u64,
}

/// Runs a program like [`complete`], and measures what it needs.
pub(super) fn complete_measured(
    name: &str,
    mut command: Command,
    output: &Path,
    timeout: Duration,
) -> Result<ProgramCost> {
    let begin = clock::now();
    let process = Process::start(&mut command, output)?;
    let (mut cpu, mut peak) = (Duration::ZERO, 0);
    let has_ended = Wait::up_to(timeout).every(SAMPLE_INTERVAL).is_met(|| {
        // A process that has ended has no figures, so the last ones count.
        cpu = process.cpu().unwrap_or(cpu);
        peak = process.peak().unwrap_or(peak);
        process.has_ended()
    });
    let took = clock::now().duration_since(begin);
    ensure!(has_ended, "{name} did not end within {timeout:?}");
    process.succeed(timeout).context(name.to_owned())?;
    Ok(ProgramCost { took, cpu, peak })
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use super::{complete, complete_measured};

    #[test]
    fn an_error_contains_the_last_output_of_the_program() {
        let folder = tempfile::tempdir().unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", "echo out of luck >&2; exit 3"]);
        let output = folder.path().join("output");
        let error = complete("it", shell, &output, Duration::from_mins(1)).unwrap_err();
        assert!(format!("{error:#}").contains("out of luck"), "{error:#}");
    }

    #[test]
    fn the_cost_of_a_program_is_measured_until_its_end() {
        let folder = tempfile::tempdir().unwrap();
        let mut sleep = Command::new("sleep");
        sleep.arg("0.05");
        let output = folder.path().join("output");
        let cost = complete_measured("sleep", sleep, &output, Duration::from_mins(1)).unwrap();
        assert!(cost.took >= Duration::from_millis(50), "{cost:?}");
        assert!(cost.peak > 0, "{cost:?}");
    }
}
