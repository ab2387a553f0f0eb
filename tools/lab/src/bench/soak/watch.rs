//! Watches a server under load: its memory, the journal of its index, and its merges.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use cassmail_testbed::usage::{cpu_of_threads, resident};

/// How often memory and journal are measured.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// The thread that merges tables of the index.
const MERGER: &str = "fjall:worker";

/// The peak values of a server, in octets, and the CPU time of its merges.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PeakValues {
    pub(super) memory: u64,
    pub(super) journal: u64,
    pub(super) merging: Duration,
}

/// The peak values until `is_over` is set or the process has ended.
pub(super) fn watch(process: u32, index: &Path, is_over: &AtomicBool) -> PeakValues {
    let merged = || cpu_of_threads(process, MERGER).ok();
    let before = merged().unwrap_or_default();
    let mut seen = PeakValues::default();
    while !is_over.load(Ordering::Relaxed) {
        seen.memory = resident(process).unwrap_or_default().max(seen.memory);
        seen.journal = journals(index).max(seen.journal);
        if let Some(now) = merged() {
            // The threads of a process that was killed have no times any more.
            seen.merging = now.saturating_sub(before).max(seen.merging);
        }
        thread::sleep(SAMPLE_INTERVAL);
    }
    seen
}

/// The disk space that the journals use. Their length only says how much they may use.
fn journals(index: &Path) -> u64 {
    let files = fs::read_dir(index).into_iter().flatten().flatten();
    let journals = files.filter(|file| file.path().extension().is_some_and(|it| it == "jnl"));
    // A journal that was just removed uses none.
    let taken = journals.filter_map(|file| Some(file.metadata().ok()?.blocks() * 512));
    taken.sum()
}
