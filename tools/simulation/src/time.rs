//! Virtual time: the timers of all processes in one queue, and the clock that each process sees.

use std::collections::BTreeMap;
use std::collections::btree_map::OccupiedEntry;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use cassmail_mail::{Clock, Moment, UnixTime};
use parking_lot::Mutex;

use crate::process::ProcessId;

/// The true time of a run. It stands still while a process works, and jumps to the next timer.
pub(crate) struct Timeline {
    /// The time of day at the start of the run.
    epoch: UnixTime,
    state: Mutex<TimelineState>,
}

#[derive(Default)]
struct TimelineState {
    now: Duration,
    timers: BTreeMap<TimerKey, (ProcessId, Waker)>,
    created_timers: u64,
}

/// When a timer fires, and a serial number that orders timers of the same moment.
type TimerKey = (Duration, u64);

impl Timeline {
    pub(crate) fn new(epoch: UnixTime) -> Self {
        let state = Mutex::default();
        Self { epoch, state }
    }

    /// The time since the start of the run.
    pub(crate) fn now(&self) -> Duration {
        self.state.lock().now
    }

    /// The true time of day.
    pub(crate) fn wall(&self) -> UnixTime {
        let since_start = u64::try_from(self.now().as_micros()).unwrap_or_default();
        UnixTime::from_micros(self.epoch.as_micros() + since_start)
    }

    /// Fires the next timer that is due by `limit`, and returns its process. If there is none, the
    /// time advances to `limit`.
    pub(crate) fn fire_next(&self, limit: Duration) -> Option<ProcessId> {
        let mut state = self.state.lock();
        let due = state.timers.first_entry().filter(|it| it.key().0 <= limit);
        let Some(((at, _), (process, waker))) = due.map(OccupiedEntry::remove_entry) else {
            state.now = state.now.max(limit);
            return None;
        };
        state.now = state.now.max(at);
        drop(state);
        waker.wake();
        Some(process)
    }

    /// Lets time pass in which no process runs. Timers of that time fire late.
    pub(crate) fn skip(&self, duration: Duration) {
        self.state.lock().now += duration;
    }
}

/// How far the wall clock of a machine is ahead of the true time, in microseconds.
pub(crate) type ClockOffset = Arc<AtomicI64>;

/// The clock of one process, for its store and its services.
pub(crate) struct SimulatedClock {
    timeline: Arc<Timeline>,
    process: ProcessId,
    started_at: Duration,
    offset: ClockOffset,
}

impl SimulatedClock {
    pub(crate) fn new(timeline: Arc<Timeline>, process: ProcessId, offset: ClockOffset) -> Self {
        Self {
            started_at: timeline.now(),
            timeline,
            process,
            offset,
        }
    }

    /// Resolves after `duration`, but at least a microsecond, so that a loop cannot stop the time.
    pub(crate) fn after(&self, duration: Duration) -> Sleep<'_> {
        let mut state = self.timeline.state.lock();
        state.created_timers += 1;
        let end = state
            .now
            .saturating_add(duration.max(Duration::from_micros(1)));
        Sleep {
            clock: self,
            key: (end, state.created_timers),
        }
    }
}

/// The future of [`SimulatedClock::after`].
pub(crate) struct Sleep<'a> {
    clock: &'a SimulatedClock,
    key: TimerKey,
}

impl Future for Sleep<'_> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut state = self.clock.timeline.state.lock();
        if state.now >= self.key.0 {
            return Poll::Ready(());
        }
        let timer = (self.clock.process, context.waker().clone());
        state.timers.insert(self.key, timer);
        Poll::Pending
    }
}

impl Drop for Sleep<'_> {
    fn drop(&mut self) {
        // The waker is dropped after the lock is released: it may own a task with other timers.
        let _timer = self.clock.timeline.state.lock().timers.remove(&self.key);
    }
}

impl Clock for SimulatedClock {
    fn now(&self) -> Moment {
        Moment(self.timeline.now().saturating_sub(self.started_at))
    }

    fn wall(&self) -> UnixTime {
        let offset = self.offset.load(Ordering::Relaxed);
        let true_time = self.timeline.wall().as_micros();
        UnixTime::from_micros(true_time.saturating_add_signed(offset))
    }

    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(self.after(duration))
    }
}
