//! The clock of the process. In the server, only the cache of `cassmail-dns` also reads the system
//! time.

use std::future::{Future, poll_fn};
use std::num::NonZeroU32;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cassmail_mail::{Clock, ManualClock, Moment, Sleep, UnixTime};
use rustix::time::{ClockId, clock_gettime};

/// The wall time at which a manual clock begins, in microseconds since 1970.
const MANUAL_CLOCKS_BEGIN: u64 = 1_000_000_000_000_000;

/// Tells the time and waits for moments. Clones are the same clock.
#[derive(Debug, Clone)]
pub struct ProcessClock {
    source: TimeSource,
    /// See [`Clock::period`].
    period_divisor: NonZeroU32,
}

#[derive(Debug, Clone)]
enum TimeSource {
    System,
    Manual(ManualClock),
}

impl ProcessClock {
    /// The clock of the operating system. Its moments continue while the machine is suspended,
    /// since peers do not wait for that.
    pub fn system() -> Self {
        Self {
            source: TimeSource::System,
            period_divisor: NonZeroU32::MIN,
        }
    }

    /// The clock of a server. In a debug build, a test may divide its [periods](Clock::period) by
    /// the number in `TEST_PERIOD_DIVISOR`.
    #[expect(
        clippy::disallowed_methods,
        reason = "a variable of tests, not a setting"
    )]
    pub fn of_server() -> Self {
        let divisor = std::env::var("TEST_PERIOD_DIVISOR").ok();
        let divisor = divisor.filter(|_| cfg!(debug_assertions));
        Self {
            source: TimeSource::System,
            period_divisor: divisor
                .and_then(|number| number.parse().ok())
                .unwrap_or(NonZeroU32::MIN),
        }
    }

    /// A clock for tests that moves only when [`ManualClock::advance`] is called.
    pub fn manual() -> (Self, ManualClock) {
        let manual = ManualClock::starting_at(UnixTime::from_micros(MANUAL_CLOCKS_BEGIN));
        let clock = Self {
            source: TimeSource::Manual(manual.clone()),
            ..Self::system()
        };
        (clock, manual)
    }

    /// The current moment.
    pub fn now(&self) -> Moment {
        match &self.source {
            TimeSource::System => Moment(read_system(STEADY)),
            TimeSource::Manual(clock) => clock.now(),
        }
    }

    /// The time of day, in microseconds since 1970. It may jump; durations come from
    /// [`ProcessClock::now`].
    pub fn wall_micros(&self) -> u64 {
        match &self.source {
            TimeSource::System => micros(time_of_day()),
            TimeSource::Manual(clock) => clock.wall().as_micros(),
        }
    }

    /// Waits until the moment has come. Cancel safe.
    pub async fn wait_until(&self, moment: Moment) {
        let mut timer = Timer::new(self.clone());
        poll_fn(|cx| timer.poll(cx, moment)).await;
    }

    /// Sleeps until about the moment. It may wake a little early, so the caller checks the clock
    /// again.
    async fn doze_until(self, moment: Moment) {
        match self.source {
            TimeSource::System => tokio::time::sleep(moment.since(self.now())).await,
            TimeSource::Manual(clock) => clock.sleep(moment.since(clock.now())).await,
        }
    }
}

impl Clock for ProcessClock {
    fn now(&self) -> Moment {
        self.now()
    }

    fn wall(&self) -> UnixTime {
        UnixTime::from_micros(self.wall_micros())
    }

    fn sleep(&self, duration: Duration) -> Sleep<'_> {
        Box::pin(self.wait_until(self.now().after(duration)))
    }

    fn period(&self, real: Duration) -> Duration {
        real / self.period_divisor.get()
    }
}

/// Wakes a task when a deadline has passed. Made for deadlines that move with each input and are
/// hardly ever reached: when the deadline moves, the timer stays set, and the deadline is checked
/// again when the timer fires. So an input costs no timer operation.
pub(crate) struct Timer {
    clock: ProcessClock,
    set: Option<SetTimer>,
}

struct SetTimer {
    fires_at: Moment,
    sleep: Pin<Box<dyn Future<Output = ()> + Send>>,
}

impl Timer {
    pub(crate) fn new(clock: ProcessClock) -> Self {
        Self { clock, set: None }
    }

    /// Ready when the deadline has passed. A deadline that has passed already needs no timer: those
    /// of the system would fire a millisecond later.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>, deadline: Moment) -> Poll<()> {
        loop {
            let set = match self.set.take_if(|set| set.fires_at <= deadline) {
                Some(set) => set,
                None if self.clock.now() >= deadline => return Poll::Ready(()),
                None => SetTimer {
                    fires_at: deadline,
                    sleep: Box::pin(self.clock.clone().doze_until(deadline)),
                },
            };
            ready!(self.set.insert(set).sleep.as_mut().poll(cx));
            self.set = None;
        }
    }

    /// Runs `future` until the deadline; none if it was not ready by then.
    pub(crate) async fn within<T>(
        &mut self,
        deadline: Moment,
        future: impl Future<Output = T>,
    ) -> Option<T> {
        let mut future = std::pin::pin!(future);
        poll_fn(|cx| match future.as_mut().poll(cx) {
            Poll::Ready(value) => Poll::Ready(Some(value)),
            Poll::Pending => self.poll(cx, deadline).map(|()| None),
        })
        .await
    }
}

/// Includes the time that the machine was suspended, if the system has such a clock.
#[cfg(target_os = "linux")]
const STEADY: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const STEADY: ClockId = ClockId::Monotonic;

/// Asks the C library, so that tests can set the time of a whole process with libfaketime.
#[expect(clippy::disallowed_methods, reason = "this is the clock")]
fn time_of_day() -> Duration {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.unwrap_or_default()
}

fn read_system(clock: ClockId) -> Duration {
    let time = clock_gettime(clock);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    let nanos = u32::try_from(time.tv_nsec).unwrap_or(0);
    Duration::new(seconds, nanos)
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_mins(1);

    async fn is_ready(timer: &mut Timer, deadline: Moment) -> bool {
        poll_fn(|cx| Poll::Ready(timer.poll(cx, deadline).is_ready())).await
    }

    #[tokio::test]
    async fn a_timer_follows_a_deadline_that_moves() {
        let (clock, manual) = ProcessClock::manual();
        let mut timer = Timer::new(clock.clone());
        let soon = clock.now().after(MINUTE);
        assert!(!is_ready(&mut timer, soon).await);
        let later = soon.after(MINUTE);
        manual.advance(MINUTE);
        assert!(!is_ready(&mut timer, later).await);
        manual.advance(MINUTE);
        assert!(is_ready(&mut timer, later).await);

        let far = clock.now().after(10 * MINUTE);
        assert!(!is_ready(&mut timer, far).await);
        let near = clock.now().after(MINUTE);
        assert!(!is_ready(&mut timer, near).await);
        manual.advance(MINUTE);
        assert!(is_ready(&mut timer, near).await);
    }

    #[tokio::test]
    async fn a_deadline_that_has_passed_needs_no_timer() {
        let clock = ProcessClock::system();
        let mut timer = Timer::new(clock.clone());
        assert!(is_ready(&mut timer, clock.now()).await);
        assert!(!is_ready(&mut timer, clock.now().after(MINUTE)).await);
        assert!(is_ready(&mut timer, clock.now()).await);
    }

    #[tokio::test]
    async fn advancing_a_manual_clock_wakes_waiting_tasks() {
        let (clock, manual) = ProcessClock::manual();
        let moment = clock.now().after(MINUTE);
        let waiting = tokio::spawn({
            let clock = clock.clone();
            async move { clock.wait_until(moment).await }
        });
        let before = clock.wall_micros();
        manual.advance(MINUTE);
        waiting.await.unwrap();
        assert_eq!(clock.wall_micros() - before, 60_000_000);
    }

    #[tokio::test]
    async fn the_system_clock_advances_and_wakes_waiting_tasks() {
        let clock = ProcessClock::system();
        let before = clock.now();
        let deadline = before.after(Duration::from_millis(1));
        clock.wait_until(deadline).await;
        assert!(clock.now() >= deadline);
        assert!(clock.wall_micros() > MANUAL_CLOCKS_BEGIN);
    }
}
