//! A clock that tests can turn forward.

use std::future::Future;
use std::pin::Pin;
use std::time::{Duration, Instant, SystemTime};

use cassmail_mail::{Clock, Moment, UnixTime};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The real time, and how far it was turned forward; the wall clock may be turned further.
pub(crate) struct OffsetClock {
    start: Instant,
    both: Mutex<Duration>,
    wall: Mutex<Duration>,
    changed: Notify,
}

impl Default for OffsetClock {
    #[expect(clippy::disallowed_methods, reason = "this is the clock")]
    fn default() -> Self {
        Self {
            start: Instant::now(),
            both: Mutex::default(),
            wall: Mutex::default(),
            changed: Notify::new(),
        }
    }
}

impl OffsetClock {
    pub(crate) fn advance(&self, by: Duration) {
        *self.both.lock() += by;
        self.changed.notify_waiters();
    }

    /// Turns only the wall clock.
    pub(crate) fn advance_wall(&self, by: Duration) {
        *self.wall.lock() += by;
    }

    /// The real time since the start, as if the clock had not been turned.
    pub(crate) fn real(&self) -> Duration {
        self.start.elapsed()
    }

    fn turned(&self) -> Duration {
        *self.both.lock()
    }
}

impl Clock for OffsetClock {
    #[expect(clippy::disallowed_methods, reason = "this is the clock")]
    fn wall(&self) -> UnixTime {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let wall = *self.wall.lock();
        let since = since.expect("after 1970") + self.turned() + wall;
        UnixTime::from_micros(u64::try_from(since.as_micros()).expect("fits"))
    }

    fn now(&self) -> Moment {
        Moment(self.start.elapsed() + self.turned())
    }

    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async move {
            let end = self.now().after(duration);
            loop {
                let turned = self.changed.notified();
                let left = end.since(self.now());
                if left.is_zero() {
                    return;
                }
                // Thousands of tasks sleep at once, so none wakes up only to check the time.
                let _ = tokio::time::timeout(left, turned).await;
            }
        })
    }
}
