//! The interface to the time, and a clock for tests. The real clock is in `cassmail-net`.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;

use crate::time::{Moment, UnixTime};

/// The future of [`Clock::sleep`].
pub type Sleep<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// The source of all time. It is passed in, so that tests and the simulation can control it.
pub trait Clock: Send + Sync {
    /// The monotonic time, for durations and deadlines. It continues while the machine is
    /// suspended.
    fn now(&self) -> Moment;

    /// The time of day. It may jump.
    fn wall(&self) -> UnixTime;

    /// Resolves after `duration`.
    fn sleep(&self, duration: Duration) -> Sleep<'_>;

    /// The length of a period of minutes that tests of the whole program have to wait for. Only
    /// their clock shortens it. Timeouts are never passed here, since peers keep their speed.
    fn period(&self, real: Duration) -> Duration {
        real
    }
}

/// A clock for tests that moves only when [`ManualClock::advance`] is called. Clones are the same
/// clock.
#[derive(Debug, Clone)]
pub struct ManualClock {
    start: UnixTime,
    state: Arc<Mutex<ManualState>>,
}

#[derive(Debug, Default)]
struct ManualState {
    now: Moment,
    sleepers: Vec<Waker>,
}

impl ManualClock {
    /// A clock whose time of day is `start`.
    pub fn starting_at(start: UnixTime) -> Self {
        let state = Arc::default();
        Self { start, state }
    }

    /// Moves the clock forward, and wakes the tasks that sleep.
    pub fn advance(&self, by: Duration) {
        let mut state = self.state.lock();
        state.now = state.now.after(by);
        let sleepers = std::mem::take(&mut state.sleepers);
        drop(state);
        sleepers.into_iter().for_each(Waker::wake);
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Moment {
        self.state.lock().now
    }

    fn wall(&self) -> UnixTime {
        let passed = u64::try_from(self.now().0.as_micros()).unwrap_or(u64::MAX);
        UnixTime::from_micros(self.start.as_micros().saturating_add(passed))
    }

    fn sleep(&self, duration: Duration) -> Sleep<'_> {
        let end = self.now().after(duration);
        Box::pin(poll_fn(move |context| {
            let mut state = self.state.lock();
            if state.now >= end {
                return Poll::Ready(());
            }
            state.sleepers.push(context.waker().clone());
            Poll::Pending
        }))
    }
}

#[cfg(test)]
mod tests {
    use std::task::Context;

    use super::*;

    #[test]
    fn a_sleep_ends_when_the_manual_clock_has_reached_its_end() {
        let (clock, second) = (
            ManualClock::starting_at(UnixTime::from_micros(7)),
            Duration::from_secs(1),
        );
        let mut sleep = clock.sleep(2 * second);
        let mut context = Context::from_waker(Waker::noop());
        for is_ready in [false, true] {
            clock.clone().advance(second);
            assert_eq!(sleep.as_mut().poll(&mut context).is_ready(), is_ready);
        }
        assert_eq!(clock.wall(), UnixTime::from_micros(2_000_007));
    }
}
