//! Limits the processor time of processes with control groups, version 1 or 2: see cgroups(7).
//!
//! Only groups that were created here are changed or removed.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use xtask::command::say;

use crate::cassandra::{Attempt, wait};

/// The period of the limit, in microseconds. With the usual 100 ms, a group that has used its quota
/// would stand still for 75 ms, longer than a request takes.
const PERIOD_MICROS: u32 = 20_000;

/// The processor time of a limited group in each period, in microseconds.
const QUOTA_MICROS: u32 = PERIOD_MICROS / 4;

/// The processors that a limited group may use.
pub(super) const PROCESSORS: f64 = QUOTA_MICROS as f64 / PERIOD_MICROS as f64;

/// A group cannot be removed until the last thread of its killed processes has ended.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Version {
    V1,
    V2,
}

/// The place for new groups.
#[derive(Debug)]
pub(super) struct Hierarchy {
    version: Version,
    parent: PathBuf,
    /// A file that names the groups of this run, so that the next run can remove them after a kill.
    record: PathBuf,
}

/// A group with the cpu controller. Dropping it removes it; end its processes first.
#[derive(Debug)]
pub(super) struct ControlGroup {
    version: Version,
    path: PathBuf,
}

/// The counters of a limited group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Throttling {
    /// Periods in which the group had work.
    pub(super) periods: u32,
    /// Periods in which it used up its quota.
    pub(super) throttled: u32,
}

impl Hierarchy {
    /// Finds the cpu controller, tries to create a group, and removes the groups in `record`, which
    /// an interrupted run has left.
    pub(super) fn find(record: PathBuf) -> Result<Self> {
        let mounts = fs::read_to_string("/proc/self/mountinfo")?;
        let groups = fs::read_to_string("/proc/self/cgroup")?;
        let found = parent_of_groups(&mounts, &groups);
        let (version, parent) = found.context(
            "no control group offers the cpu controller; with version 2, add +cpu to \
             /sys/fs/cgroup/cgroup.subtree_control",
        )?;
        for left in fs::read_to_string(&record).unwrap_or_default().lines() {
            // Usually it was removed in order.
            drop(fs::remove_dir(left));
        }
        fs::write(&record, "")?;
        let hierarchy = Self {
            version,
            parent,
            record,
        };
        hierarchy.create(0)?.limit()?;
        Ok(hierarchy)
    }

    /// Creates a group without a limit. Fails if it exists.
    pub(super) fn create(&self, number: usize) -> Result<ControlGroup> {
        let name = format!("cassmail-scale-{}-{number}", std::process::id());
        let path = self.parent.join(name);
        fs::create_dir(&path)
            .with_context(|| format!("cannot create {}, which needs root", path.display()))?;
        let version = self.version;
        let group = ControlGroup { version, path };
        let recorded = fs::read_to_string(&self.record)?;
        fs::write(
            &self.record,
            format!("{recorded}{}\n", group.path.display()),
        )?;
        Ok(group)
    }
}

/// The group below which new ones go: that of this process, so that its limits still apply. With
/// version 2, the nearest one above it that gives the cpu controller to its children.
fn parent_of_groups(mounts: &str, groups: &str) -> Option<(Version, PathBuf)> {
    if let Some(own) = own_group(Version::V1, mounts, groups) {
        return Some((Version::V1, own));
    }
    let offers_cpu = |group: &&Path| {
        let offered = fs::read_to_string(group.join("cgroup.subtree_control"));
        offered.is_ok_and(|it| it.split_whitespace().any(|name| name == "cpu"))
    };
    let own = own_group(Version::V2, mounts, groups)?;
    Some((Version::V2, own.ancestors().find(offers_cpu)?.to_owned()))
}

/// The folder of this process's group, from its `mountinfo` and `cgroup` in proc(5).
fn own_group(version: Version, mounts: &str, groups: &str) -> Option<PathBuf> {
    let has_cpu = |list: &str| list.split(',').any(|name| name == "cpu");
    let (root, point) = mounts.lines().find_map(|line| {
        let (mount, file_system) = line.split_once(" - ")?;
        let is_wanted = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup", _, options] => version == Version::V1 && has_cpu(options),
            ["cgroup2", ..] => version == Version::V2,
            _ => false,
        };
        let mut fields = mount.split(' ').skip(3);
        is_wanted.then_some((fields.next()?, fields.next()?))
    })?;
    let group = groups.lines().find_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let is_wanted = match version {
            Version::V1 => has_cpu(controllers),
            Version::V2 => controllers.is_empty(),
        };
        is_wanted.then_some(group)
    })?;
    Some(Path::new(point).join(Path::new(group).strip_prefix(root).ok()?))
}

impl ControlGroup {
    /// Moves a process with all its threads into the group.
    pub(super) fn add(&self, process: u32) -> Result<()> {
        self.set("cgroup.procs", &process.to_string())
    }

    /// Limits the group to [`PROCESSORS`].
    pub(super) fn limit(&self) -> Result<()> {
        match self.version {
            Version::V1 => {
                self.set("cpu.cfs_period_us", &PERIOD_MICROS.to_string())?;
                self.set("cpu.cfs_quota_us", &QUOTA_MICROS.to_string())
            }
            Version::V2 => self.set("cpu.max", &format!("{QUOTA_MICROS} {PERIOD_MICROS}")),
        }
    }

    pub(super) fn lift_limit(&self) -> Result<()> {
        match self.version {
            Version::V1 => self.set("cpu.cfs_quota_us", "-1"),
            Version::V2 => self.set("cpu.max", "max"),
        }
    }

    pub(super) fn throttling(&self) -> Result<Throttling> {
        let file = self.path.join("cpu.stat");
        let counters = throttling_in(&fs::read_to_string(&file)?);
        counters.with_context(|| format!("{} has no count of periods", file.display()))
    }

    fn set(&self, file: &str, value: &str) -> Result<()> {
        let file = self.path.join(file);
        let written = fs::write(&file, value);
        written.with_context(|| format!("cannot write {value} to {}", file.display()))
    }
}

impl Drop for ControlGroup {
    fn drop(&mut self) {
        let what = format!("the removal of {}", self.path.display());
        let remove = || Ok(Attempt::of(fs::remove_dir(&self.path)));
        if let Err(error) = wait(&what, REMOVAL_TIMEOUT, remove) {
            say(&format!("{error:#}"));
        }
    }
}

fn throttling_in(stat: &str) -> Option<Throttling> {
    let counter = |name: &str| {
        let mut counters = stat.lines().filter_map(|line| line.split_once(' '));
        counters.find(|(found, _)| *found == name)?.1.parse().ok()
    };
    Some(Throttling {
        periods: counter("nr_periods")?,
        throttled: counter("nr_throttled")?,
    })
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::bench::process::start_in_sight;

    #[test]
    fn version_1_is_used_if_it_has_the_cpu_controller() {
        let mounts = "\
            38 36 0:34 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset\n\
            37 36 0:33 /box /sys/fs/cgroup/cpu,cpuacct rw shared:9 - cgroup cgroup rw,cpu,cpuacct\n\
            46 36 0:42 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n";
        let groups = "3:cpuset:/other\n1:cpu,cpuacct:/box/work\n0::/\n";
        let expected = (Version::V1, "/sys/fs/cgroup/cpu,cpuacct/work".into());
        assert_eq!(parent_of_groups(mounts, groups), Some(expected));
    }

    #[test]
    fn version_2_needs_a_group_that_gives_the_cpu_controller_to_its_children() {
        let root = tempfile::tempdir().unwrap();
        let mounts = format!(
            "46 36 0:42 / {} rw - cgroup2 none rw",
            root.path().display()
        );
        let parent = || parent_of_groups(&mounts, "0::/user/session\n");
        let offer = |group: &str, controllers: &str| {
            let group = root.path().join(group);
            fs::create_dir_all(&group).unwrap();
            fs::write(group.join("cgroup.subtree_control"), controllers).unwrap();
        };
        offer("user/session", "\n");
        offer("user", "cpuset memory\n");
        assert_eq!(parent(), None);
        offer("user", "cpuset cpu memory\n");
        assert_eq!(parent(), Some((Version::V2, root.path().join("user"))));
    }

    #[test]
    fn both_versions_get_a_quarter_of_a_processor() {
        for (version, file, limited, lifted) in [
            (Version::V1, "cpu.cfs_quota_us", "5000", "-1"),
            (Version::V2, "cpu.max", "5000 20000", "max"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().to_owned();
            let read = || fs::read_to_string(folder.path().join(file)).unwrap();
            let group = ControlGroup { version, path };
            group.limit().unwrap();
            assert_eq!(read(), limited);
            group.lift_limit().unwrap();
            assert_eq!(read(), lifted);
            // Unlike a real group, a folder with files cannot be removed.
            for file in fs::read_dir(folder.path()).unwrap() {
                fs::remove_file(file.unwrap().path()).unwrap();
            }
            drop(group);
            assert!(!folder.path().exists());
        }
    }

    #[test]
    #[ignore = "needs root and the cpu controller"]
    fn a_busy_process_is_throttled_and_its_group_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let hierarchy = Hierarchy::find(folder.path().join("groups")).unwrap();
        let group = hierarchy.create(1).unwrap();
        group.limit().unwrap();
        let busy = start_in_sight(Command::new("yes")).unwrap();
        group.add(busy.id()).unwrap();
        let is_throttled = || {
            Ok(match group.throttling()?.throttled {
                0 => Attempt::NotYet("not throttled".to_owned()),
                _ => Attempt::Done,
            })
        };
        wait("throttling", Duration::from_mins(1), is_throttled).unwrap();
        let path = group.path.clone();
        drop((busy, group));
        assert!(!path.exists());
    }

    #[test]
    fn periods_are_found_among_other_counters() {
        let stat = "usage_usec 7\nnr_periods 50\nnr_throttled 49\nthrottled_usec 9\n";
        let counters = throttling_in(stat).unwrap();
        assert_eq!((counters.periods, counters.throttled), (50, 49));
        assert_eq!(throttling_in("usage_usec 7\n"), None);
    }
}
