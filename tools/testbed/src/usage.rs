//! Reads the memory and the CPU time of processes from `/proc`.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::Process;

impl Process {
    /// The resident memory of the process, in bytes.
    pub fn resident(&self) -> Result<u64> {
        memory_of(self.id(), "VmRSS:")
    }

    /// The peak resident memory of the process since `forget_peak`, in bytes.
    pub fn peak(&self) -> Result<u64> {
        memory_of(self.id(), "VmHWM:")
    }

    /// Resets the process's peak memory to the current value. proc(5), clear_refs.
    pub fn forget_peak(&self) -> Result<()> {
        fs::write(format!("/proc/{}/clear_refs", self.id()), "5")
            .with_context(|| format!("cannot set the high-water mark of process {}", self.id()))
    }

    /// The CPU time that the process has used so far.
    pub fn cpu(&self) -> Result<Duration> {
        cpu_of(self.id())
    }
}

/// The resident memory of a process, in bytes.
pub fn resident(process: u32) -> Result<u64> {
    memory_of(process, "VmRSS:")
}

fn memory_of(process: u32, field: &str) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let kibibytes = status
        .lines()
        .find_map(|line| line.strip_prefix(field))
        .and_then(|value| value.trim().strip_suffix(" kB")?.parse::<u64>().ok())
        .with_context(|| format!("process {process} has no {field}"))?;
    Ok(kibibytes * 1024)
}

/// The CPU time that the threads with this name have used so far.
pub fn cpu_of_threads(process: u32, name: &str) -> Result<Duration> {
    let mut total = Duration::ZERO;
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        // A thread that has just ended is left out.
        let Ok(stat) = fs::read_to_string(thread?.path().join("stat")) else {
            continue;
        };
        if stat.contains(&format!("({name})")) {
            total += cpu_in(&stat).unwrap_or_default();
        }
    }
    Ok(total)
}

/// The CPU time that any process has used so far. proc(5), stat.
pub fn cpu_of(process: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))
        .with_context(|| format!("cannot see process {process}"))?;
    cpu_in(&stat).with_context(|| format!("process {process} has no CPU time"))
}

/// The CPU time of all programs that this process has started and waited for.
pub fn cpu_of_children() -> Result<Duration> {
    const CUTIME: usize = 16;

    let stat = fs::read_to_string("/proc/self/stat")?;
    times_at(&stat, CUTIME).context("this process has no CPU time")
}

fn cpu_in(stat: &str) -> Option<Duration> {
    const UTIME: usize = 14;

    times_at(stat, UTIME)
}

/// The user time in the field with this number, plus the system time in the next. /proc counts
/// hundredths of a second.
fn times_at(stat: &str, field: usize) -> Option<Duration> {
    const MILLISECONDS_PER_TICK: u64 = 10;

    // The second field is a name, which may have spaces and brackets.
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_ascii_whitespace().skip(field - 3);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;

    Some(Duration::from_millis(
        (user + system) * MILLISECONDS_PER_TICK,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_found_behind_a_name_with_spaces() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194304 1 0 0 0 150 50 9 9 20 0 1 0 5";
        assert_eq!(cpu_in(stat), Some(Duration::from_secs(2)));
        assert_eq!(cpu_in("7 (a) S"), None);
    }
}
