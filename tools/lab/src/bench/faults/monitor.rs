//! Measures from outside how long a data center acknowledged no mail.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::super::clock;
use super::super::cluster::Nodes;

const ACKNOWLEDGED: &str = "cassmail_messages_total{outcome=\"ok\"}";

/// How often the servers are asked.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Watches the servers of one data center until the result is requested.
pub(super) struct CenterMonitor {
    is_over: Arc<AtomicBool>,
    watcher: JoinHandle<Duration>,
}

impl CenterMonitor {
    /// Begins to watch the servers with these numbers.
    pub(super) fn begin(nodes: Arc<Nodes>, numbers: Range<usize>) -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let told = Arc::clone(&is_over);
        let watcher = thread::spawn(move || max_gap(&nodes, &numbers, &told));
        Self { is_over, watcher }
    }

    /// The longest time in which no server acknowledged a message.
    pub(super) fn max_gap(self) -> Duration {
        self.is_over.store(true, Ordering::Relaxed);
        self.watcher.join().unwrap_or(Duration::MAX)
    }
}

fn max_gap(nodes: &Nodes, numbers: &Range<usize>, is_over: &AtomicBool) -> Duration {
    let mut seen = vec![0.0; numbers.len()];
    let mut since = clock::now();
    let mut max_gap = Duration::ZERO;
    loop {
        let mut has_moved = false;
        for (seen, number) in seen.iter_mut().zip(numbers.clone()) {
            // A server that is down acknowledges nothing; one that was restarted counts from zero.
            let count: f64 = nodes.metric(number, ACKNOWLEDGED).unwrap_or(0.0);
            has_moved |= count > 0.0 && (count - *seen).abs() > 0.5;
            *seen = count;
        }
        let now = clock::now();
        if has_moved {
            since = now;
        }
        max_gap = max_gap.max(now.duration_since(since));
        if is_over.load(Ordering::Relaxed) {
            return max_gap;
        }
        thread::sleep(POLL_INTERVAL);
    }
}
