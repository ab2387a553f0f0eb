//! Estimates how much more memory this process can use before the kernel refuses it or ends the
//! process.

use std::fs;
use std::path::Path;

use rustix::process::{Resource, getrlimit};

const CONTROL_GROUPS: &str = "/sys/fs/cgroup";

/// The bytes that the machine, the control groups and the limit of the address space leave; `None`
/// if none of them can be read.
pub(super) fn free_memory() -> Option<u64> {
    [of_machine(), of_control_groups(), of_address_space()]
        .into_iter()
        .flatten()
        .min()
}

fn of_machine() -> Option<u64> {
    let figures = fs::read_to_string("/proc/meminfo").ok()?;
    let kib = figure(&figures, "MemAvailable:")? + figure(&figures, "SwapFree:")?;
    Some(kib * 1024)
}

/// The limits of containers and of systemd's `MemoryMax`, in version 2 of control groups.
fn of_control_groups() -> Option<u64> {
    let memberships = fs::read_to_string("/proc/self/cgroup").ok()?;
    let own_group = memberships
        .lines()
        .find_map(|line| line.strip_prefix("0::/"))?;
    Path::new(own_group)
        .ancestors()
        .filter_map(|group| of_control_group(&Path::new(CONTROL_GROUPS).join(group)))
        .min()
}

/// Only anonymous memory counts as used, since the kernel can drop cached files.
fn of_control_group(folder: &Path) -> Option<u64> {
    let read = |name| fs::read_to_string(folder.join(name)).ok();
    let limit: u64 = read("memory.max")?.trim().parse().ok()?;
    let used = figure(&read("memory.stat")?, "anon ")?;
    Some(limit.saturating_sub(used))
}

fn of_address_space() -> Option<u64> {
    let limit = getrlimit(Resource::As).current?;
    let used_kib = figure(&fs::read_to_string("/proc/self/status").ok()?, "VmSize:")?;
    Some(limit.saturating_sub(used_kib * 1024))
}

/// The number after a label at the start of a line.
fn figure(text: &str, label: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(label))?;
    value.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_machine_has_free_memory() {
        assert!(free_memory() > Some(0));
    }

    #[test]
    fn cached_files_do_not_count_against_the_limit_of_a_control_group() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name, text| fs::write(folder.path().join(name), text).unwrap();
        write("memory.stat", "anon_thp 5\nanon 300\nfile 700\n");

        write("memory.max", "1000\n");
        assert_eq!(of_control_group(folder.path()), Some(700));

        write("memory.max", "max\n");
        assert_eq!(of_control_group(folder.path()), None);
    }
}
