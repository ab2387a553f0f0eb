//! Counts the bytes of bodies in flight, and lets writes wait for their turn.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Moment;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::link::congestion::{Congestion, WriteSample};

/// The place of a write in the queue; the lowest goes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Turn {
    /// Small mail waits only for other small mail, since enough of it can fill the link, too.
    Small,
    /// One of the first chunks of a message.
    Start,
    /// A later chunk of a message that began at this moment.
    Chunk(Moment),
}

#[derive(Default)]
pub(crate) struct Window(Mutex<State>);

#[derive(Default)]
struct State {
    congestion: Congestion,
    in_flight: usize,
    /// The bytes of small mail among those in flight.
    small_in_flight: usize,
    /// By turn, then by arrival.
    waiters: BTreeMap<(Turn, u64), Waiter>,
    arrivals: u64,
    /// The end of the last period that background work has reserved.
    reserved_until: Moment,
}

struct Waiter {
    bytes: usize,
    /// When the wait began, backdated by the message's earlier waits; `None` for background work.
    since: Option<Moment>,
    grant: oneshot::Sender<WindowPermit>,
}

/// Bytes that count as in flight until this is dropped.
pub(crate) struct WindowPermit {
    window: Arc<Window>,
    turn: Turn,
    bytes: usize,
}

impl Window {
    /// Joins the queue. To leave it, drop the receiver. `waited` is how long a sender has waited
    /// for this message already.
    pub(super) fn request(
        self: &Arc<Self>,
        turn: Turn,
        bytes: usize,
        waited: Option<Duration>,
        now: Moment,
    ) -> oneshot::Receiver<WindowPermit> {
        let (grant, receiver) = oneshot::channel();
        self.update(|state| {
            if state.in_flight == state.small_in_flight {
                state.congestion.expire(now);
            }

            state.arrivals += 1;
            let since = waited.map(|waited| Moment(now.0.saturating_sub(waited)));
            let waiter = Waiter {
                bytes,
                since,
                grant,
            };
            state.waiters.insert((turn, state.arrivals), waiter);
        });
        receiver
    }

    /// Reserves the next free period for background work, and returns when it begins.
    pub(super) fn reserve(&self, duration: Duration, now: Moment) -> Moment {
        let mut state = self.0.lock();
        let begins_at = state.reserved_until.max(now);
        state.reserved_until = begins_at.after(duration);
        begins_at
    }

    pub(crate) fn observe(self: &Arc<Self>, sample: WriteSample, now: Moment) {
        self.update(|state| state.congestion.observe(sample, now));
    }

    /// Restores the window's size after a cut, when writes wait for the link again.
    pub(crate) fn resume_link(self: &Arc<Self>) {
        self.update(|state| state.congestion.local_writes = 0);
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.0.lock().in_flight
    }

    /// The bytes a second that were written recently.
    pub(crate) fn load(&self, now: Moment) -> f64 {
        self.0.lock().congestion.load(now)
    }

    /// The backlog plus the latency of a write; `None` while writes do not wait for the link.
    pub(crate) fn wait(&self, now: Moment) -> Option<Duration> {
        let latency = self.0.lock().congestion.latency()?;
        Some(latency + self.backlog(now))
    }

    /// The longest time that a message in the queue has waited.
    pub(crate) fn backlog(&self, now: Moment) -> Duration {
        let state = self.0.lock();
        let oldest = state
            .waiters
            .values()
            .filter(|waiter| !waiter.grant.is_closed())
            .filter_map(|waiter| waiter.since)
            .min();
        now.since(oldest.unwrap_or(now))
    }

    /// Changes the state, and admits the waiters for which there is room then.
    fn update(self: &Arc<Self>, change: impl FnOnce(&mut State)) {
        let mut state = self.0.lock();
        change(&mut state);
        let admitted: Vec<_> = std::iter::from_fn(|| state.admit()).collect();

        // Unlock first: if a waiter has just left, its permit is dropped below and takes the lock.
        drop(state);
        for (turn, Waiter { bytes, grant, .. }) in admitted {
            let window = Arc::clone(self);
            let _ = grant.send(WindowPermit {
                window,
                turn,
                bytes,
            });
        }
    }
}

impl State {
    /// Takes the first waiter out of the queue, if the window has room for it.
    fn admit(&mut self) -> Option<(Turn, Waiter)> {
        while self.waiters.first_entry()?.get().grant.is_closed() {
            self.waiters.pop_first();
        }

        let next = self.waiters.first_entry()?;
        let (turn, _arrival) = *next.key();
        let bytes = next.get().bytes;
        match turn {
            Turn::Small if self.congestion.has_room(self.small_in_flight) => {
                self.small_in_flight += bytes;
            }
            Turn::Start | Turn::Chunk(_) if self.congestion.has_room(self.in_flight) => {}
            _ => return None,
        }

        self.in_flight += bytes;
        Some((turn, next.remove()))
    }
}

impl Drop for WindowPermit {
    fn drop(&mut self) {
        self.window.update(|state| {
            state.in_flight -= self.bytes;
            if self.turn == Turn::Small {
                state.small_in_flight -= self.bytes;
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_mail_passes_chunks_which_go_in_turn_and_may_leave() {
        let window = Arc::new(Window::default());
        let request = |turn| window.request(turn, 1 << 20, None, Moment::default());
        let [mut first, mut late, gone, mut early] =
            [0, 3, 1, 2].map(|at| request(Turn::Chunk(Moment(Duration::from_secs(at)))));
        let [mut small, mut second_small] = [Turn::Small; 2].map(request);

        let running = [first.try_recv().unwrap(), small.try_recv().unwrap()];
        assert!(second_small.try_recv().is_err() && early.try_recv().is_err());

        drop((gone, running));
        for next in [&mut second_small, &mut early] {
            assert!(late.try_recv().is_err());
            assert!(next.try_recv().is_ok());
        }
        assert_eq!(window.in_flight(), 1 << 20);

        drop(late);
        assert_eq!(window.in_flight(), 0);
    }
}
