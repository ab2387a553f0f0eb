//! Virtual time for tests in one runtime: it jumps ahead whenever all tasks wait.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use cassmail_mail::{Clock, Moment, UnixTime};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The true time at the start of a test: December 2026.
const START_TIME: Duration = Duration::from_secs(1_798_000_007);

/// A task that yields runs again after all others that are ready. After this many turns, all
/// that could run without time passing has run.
const MAX_YIELDS: usize = 4;

/// The true time, and a wall clock that may be ahead of it.
#[derive(Clone)]
pub(crate) struct VirtualClock {
    timers: Arc<Mutex<Timers>>,
    ahead: Duration,
}

#[derive(Default)]
struct Timers {
    elapsed: Duration,
    /// By the time at which they end, then in the order in which they began.
    sleepers: BTreeMap<(Duration, u64), oneshot::Sender<()>>,
    sleeps: u64,
}

impl VirtualClock {
    /// Time passes from now on, as long as the clock and the current runtime exist.
    pub(crate) fn start() -> Self {
        let clock = Self {
            timers: Arc::default(),
            ahead: Duration::ZERO,
        };
        tokio::spawn(Self::run(Arc::downgrade(&clock.timers)));
        clock
    }

    /// A clock with the same timers, whose wall time is ahead by `ahead`.
    pub(crate) fn ahead(&self, ahead: Duration) -> Self {
        let timers = Arc::clone(&self.timers);
        Self { timers, ahead }
    }

    /// Lets time pass as if all machines were suspended, which costs nothing.
    pub(crate) fn skip(&self, duration: Duration) {
        self.timers.lock().elapsed += duration;
    }

    async fn run(timers: Weak<Mutex<Timers>>) {
        loop {
            for _ in 0..MAX_YIELDS {
                tokio::task::yield_now().await;
            }
            let Some(timers) = timers.upgrade() else {
                return;
            };
            let mut timers = timers.lock();
            while let Some(((end, _), sleeper)) = timers.sleepers.pop_first() {
                if sleeper.send(()).is_ok() {
                    timers.elapsed = timers.elapsed.max(end);
                    break;
                }
            }
        }
    }
}

impl Clock for VirtualClock {
    fn wall(&self) -> UnixTime {
        let now = START_TIME + self.now().0 + self.ahead;
        UnixTime::from_micros(u64::try_from(now.as_micros()).expect("a time that fits"))
    }

    fn now(&self) -> Moment {
        Moment(self.timers.lock().elapsed)
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (sleeper, woken) = oneshot::channel();
            {
                let mut timers = self.timers.lock();
                timers.sleeps += 1;
                let key = (timers.elapsed.saturating_add(duration), timers.sleeps);
                timers.sleepers.insert(key, sleeper);
            }
            woken.await.expect("the clock outlives its sleepers");
        })
    }
}
