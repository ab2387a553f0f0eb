//! Measures the CPU time of processes and their descendants in nanoseconds. The usual counters have
//! ticks of 10 ms, which is more than most commands take.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

/// The time for which a server has to be quiet, so that the end of its work is counted.
const QUIET_TIME: Duration = Duration::from_millis(3);

/// A server that is never quiet, such as Cassandra, is measured after this many attempts.
const MAX_QUIET_CHECKS: u32 = 10;

/// A running measurement. A thread that ends before the measurement does is not counted.
#[derive(Debug)]
pub(super) struct CpuMeter {
    processes: Vec<u32>,
    at_start: ThreadTimes,
}

/// The nanoseconds of each thread so far, by its folder in /proc.
type ThreadTimes = HashMap<PathBuf, u64>;

impl CpuMeter {
    pub(super) fn start(processes: &[u32]) -> Self {
        Self {
            processes: processes.to_owned(),
            at_start: times_when_quiet(processes),
        }
    }

    pub(super) fn finish(self) -> Duration {
        let since_start = |(thread, time): (PathBuf, u64)| {
            time.saturating_sub(self.at_start.get(&thread).copied().unwrap_or(0))
        };
        let at_end = times_when_quiet(&self.processes);
        Duration::from_nanos(at_end.into_iter().map(since_start).sum())
    }
}

fn times_when_quiet(processes: &[u32]) -> ThreadTimes {
    let mut times = thread_times(processes);
    for _ in 0..MAX_QUIET_CHECKS {
        thread::sleep(QUIET_TIME);
        let earlier = std::mem::replace(&mut times, thread_times(processes));
        if earlier == times {
            break;
        }
    }
    times
}

/// The first field of `schedstat` is the time on a processor; see sched-stats.rst of Linux.
fn thread_times(processes: &[u32]) -> ThreadTimes {
    let mut times = ThreadTimes::new();
    for process in with_descendants(processes) {
        let threads = fs::read_dir(format!("/proc/{process}/task"));
        for thread in threads.into_iter().flatten().flatten() {
            let folder = thread.path();
            if let Some(time) = first_number(&folder.join("schedstat")) {
                times.insert(folder, time);
            }
        }
    }
    times
}

fn with_descendants(processes: &[u32]) -> Vec<u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let all = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let mut others: Vec<(u32, u32)> = all
        .filter_map(|process| Some((process, parent_of(process)?)))
        .collect();

    let mut family = processes.to_owned();
    while let Some(child) = others
        .iter()
        .position(|(_, parent)| family.contains(parent))
    {
        family.push(others.swap_remove(child).0);
    }
    family
}

/// proc_pid_stat(5). The name before the state and the parent may have any character.
fn parent_of(process: u32) -> Option<u32> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let (_, fields) = stat.rsplit_once(") ")?;
    fields.split(' ').nth(1)?.parse().ok()
}

fn first_number(file: &Path) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    text.split(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use cassmail_testbed::Process;

    use super::*;

    #[test]
    fn the_threads_of_a_child_are_counted() {
        let child = Process::spawn(Command::new("sleep").arg("60")).unwrap();

        let times = thread_times(&[std::process::id()]);

        let folder = format!("/proc/{0}/task/{0}", child.id());
        assert!(times.contains_key(Path::new(&folder)), "{times:?}");
    }
}
