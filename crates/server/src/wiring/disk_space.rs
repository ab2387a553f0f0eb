//! Measures the disk of the embedded store.

use std::path::Path;

/// The bytes of a file system, as `df` counts them: blocks that are reserved for root are neither
/// used nor free.
#[derive(Debug, Clone, Copy)]
pub(super) struct DiskSpace {
    used: u64,
    pub(super) free: u64,
}

impl DiskSpace {
    /// `None` if the file system of this folder does not tell.
    pub(super) fn of(folder: &Path) -> Option<Self> {
        let disk = rustix::fs::statvfs(folder).ok()?;
        let used_blocks = disk.f_blocks.saturating_sub(disk.f_bfree);
        Some(Self {
            used: used_blocks.saturating_mul(disk.f_frsize),
            free: disk.f_bavail.saturating_mul(disk.f_frsize),
        })
    }

    /// The used share of the space above `low_water`, rounded down.
    pub(super) fn used_percent(self, low_water: u64) -> u64 {
        let usable = self
            .used
            .saturating_add(self.free.saturating_sub(low_water));
        self.used
            .saturating_mul(100)
            .checked_div(usable)
            .unwrap_or(100)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_full_when_only_the_low_water_mark_is_free() {
        for (used, free, percent) in [(0, 120, 0), (70, 50, 70), (100, 20, 100), (0, 5, 100)] {
            assert_eq!(DiskSpace { used, free }.used_percent(20), percent);
        }
    }
}
