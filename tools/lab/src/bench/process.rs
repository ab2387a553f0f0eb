//! Starts, watches and ends programs, each by its process ID and with a time limit.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

use super::clock;

/// How often a process is checked for its end.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A child process. Dropping it kills it.
#[derive(Debug)]
pub(super) struct Process {
    name: String,
    child: Child,
}

impl Process {
    /// Starts a program; its output and errors are appended to a file.
    pub(super) fn start(name: &str, command: Command, output: &Path) -> Result<Self> {
        Self::start_apart(name, command, output, output)
    }

    /// Starts a program; its output and errors are appended to two files.
    pub(super) fn start_apart(
        name: &str,
        mut command: Command,
        output: &Path,
        complaints: &Path,
    ) -> Result<Self> {
        command.stdin(Stdio::null());
        command
            .stdout(append_to(output)?)
            .stderr(append_to(complaints)?);
        Self::spawn(name, command)
    }

    /// Starts a program whose errors and progress stay visible.
    pub(super) fn start_in_sight(name: &str, mut command: Command) -> Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::null());
        Self::spawn(name, command)
    }

    fn spawn(name: &str, mut command: Command) -> Result<Self> {
        let child = command.spawn();
        let child = child.with_context(|| format!("failed to start {name}"))?;
        let name = name.to_owned();
        Ok(Self { name, child })
    }

    pub(super) fn id(&self) -> u32 {
        self.child.id()
    }

    /// The exit status; none while the process runs.
    pub(super) fn ended(&mut self) -> Result<Option<ExitStatus>> {
        let ended = self.child.try_wait();
        ended.with_context(|| format!("failed to ask for {}", self.name))
    }

    /// Waits for its end, and kills it at the time limit.
    pub(super) fn wait(&mut self, timeout: Duration) -> Result<ExitStatus> {
        let given_up = clock::now() + timeout;
        loop {
            if let Some(status) = self.ended()? {
                return Ok(status);
            }
            if clock::now() >= given_up {
                self.kill()?;
                bail!("{} did not end within {timeout:?}", self.name);
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Asks it to end (SIGTERM).
    pub(super) fn terminate(&mut self) -> Result<()> {
        if self.ended()?.is_none() {
            let pid = i32::try_from(self.id()).ok().and_then(Pid::from_raw);
            let pid = pid.with_context(|| format!("{} has no process id", self.name))?;
            kill_process(pid, Signal::TERM).with_context(|| format!("cannot end {}", self.name))?;
        }
        Ok(())
    }

    /// Kills it (SIGKILL), and waits until it is dead.
    pub(super) fn kill(&mut self) -> Result<()> {
        let killed = self.child.kill().and_then(|()| self.child.wait());
        killed.with_context(|| format!("failed to kill {}", self.name))?;
        Ok(())
    }

    /// The resident memory of the process, in bytes.
    pub(super) fn resident(&self) -> Result<u64> {
        self.status("VmRSS:")
    }

    /// The peak resident memory of the process since `forget_peak`, in bytes.
    pub(super) fn peak(&self) -> Result<u64> {
        self.status("VmHWM:")
    }

    /// Resets its peak memory to the current value. proc(5), clear_refs.
    pub(super) fn forget_peak(&self) -> Result<()> {
        fs::write(format!("/proc/{}/clear_refs", self.id()), "5")
            .with_context(|| format!("cannot set the high-water mark of {}", self.name))
    }

    /// The CPU time that it has used so far.
    pub(super) fn cpu(&self) -> Result<Duration> {
        cpu_of(self.id())
    }

    fn status(&self, field: &str) -> Result<u64> {
        memory_of(self.id(), field).with_context(|| format!("cannot see {}", self.name))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have ended long ago. Another error cannot be reported here.
        let _: Result<()> = self.kill();
    }
}

/// The resident memory of a process, in octets.
pub(super) fn resident(process: u32) -> Result<u64> {
    memory_of(process, "VmRSS:")
}

fn memory_of(process: u32, field: &str) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let kibibytes = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<u64>().ok());
    let kibibytes = kibibytes.with_context(|| format!("process {process} has no {field}"))?;
    Ok(kibibytes * 1024)
}

/// The CPU time that the threads with this name have used so far.
pub(super) fn cpu_of_threads(process: u32, name: &str) -> Result<Duration> {
    let mut used = Duration::ZERO;
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        // A thread that has just ended is left out.
        let Ok(stat) = fs::read_to_string(thread?.path().join("stat")) else {
            continue;
        };
        if stat.contains(&format!("({name})")) {
            used += cpu_in(&stat).unwrap_or_default();
        }
    }
    Ok(used)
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

/// The CPU time that any process has used so far. proc(5), stat.
pub(super) fn cpu_of(process: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"));
    let stat = stat.with_context(|| format!("cannot see process {process}"))?;
    cpu_in(&stat).with_context(|| format!("process {process} has no CPU time"))
}

/// User and system time; /proc counts hundredths of a second.
fn cpu_in(stat: &str) -> Option<Duration> {
    const MILLISECONDS_PER_TICK: u64 = 10;
    // The second field is a name, which may have spaces and brackets; utime is the 14th.
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_ascii_whitespace().skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    Some(Duration::from_millis(
        (user + system) * MILLISECONDS_PER_TICK,
    ))
}

fn append_to(path: &Path) -> Result<File> {
    let opened = File::options().create(true).append(true).open(path);
    opened.with_context(|| format!("failed to open {}", path.display()))
}

/// Runs a program to its end; fails at the time limit or if the program fails.
pub(super) fn complete(
    name: &str,
    command: Command,
    output: &Path,
    timeout: Duration,
) -> Result<()> {
    let status = Process::start(name, command, output)?.wait(timeout)?;
    expect_success(name, status, output)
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
    command: Command,
    output: &Path,
    timeout: Duration,
) -> Result<ProgramCost> {
    let begin = clock::now();
    let mut process = Process::start(name, command, output)?;
    let (mut cpu, mut peak) = (Duration::ZERO, 0);
    let status = loop {
        // At its end a process has no memory any more, so the figures before count.
        cpu = process.cpu().unwrap_or(cpu);
        peak = process.peak().unwrap_or(peak);
        if let Some(status) = process.ended()? {
            break status;
        }
        if clock::now().duration_since(begin) >= timeout {
            process.kill()?;
            bail!("{name} did not end within {timeout:?}");
        }
        thread::sleep(POLL_INTERVAL);
    };
    let took = clock::now().duration_since(begin);
    expect_success(name, status, output)?;
    Ok(ProgramCost { took, cpu, peak })
}

fn expect_success(name: &str, status: ExitStatus, output: &Path) -> Result<()> {
    if !status.success() {
        let said = fs::read_to_string(output).unwrap_or_default();
        let last: Vec<&str> = said.lines().rev().take(5).collect();
        let last: Vec<&str> = last.into_iter().rev().collect();
        bail!("{name} ended with {status}: {}", last.join("; "));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use super::{Process, complete, complete_measured, cpu_in};

    #[test]
    fn cpu_time_is_found_behind_a_name_with_spaces() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194304 1 0 0 0 150 50 9 9 20 0 1 0 5";
        assert_eq!(cpu_in(stat), Some(Duration::from_secs(2)));
        assert_eq!(cpu_in("7 (a) S"), None);
    }

    #[test]
    fn a_process_that_does_not_end_in_time_is_killed() {
        let mut sleep = Command::new("sleep");
        sleep.arg("60");
        let mut sleep = Process::start_in_sight("sleep", sleep).unwrap();
        assert!(sleep.resident().unwrap() > 0);
        assert!(sleep.wait(Duration::from_millis(20)).is_err());
        assert!(sleep.ended().unwrap().is_some());
    }

    #[test]
    fn an_error_contains_the_last_output_of_the_program() {
        let folder = tempfile::tempdir().unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", "echo out of luck >&2; exit 3"]);
        let output = folder.path().join("output");
        let error = complete("it", shell, &output, Duration::from_mins(1)).unwrap_err();
        assert!(error.to_string().contains("out of luck"), "{error}");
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
