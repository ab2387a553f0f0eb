//! Computes when bytes arrive over a link with a delay and a rate.

use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use clap::Args;
use serde::{Deserialize, Serialize};

/// Maximum number of bytes that are forwarded at once.
pub(super) const MAX_PIECE_SIZE: usize = 64 << 10;

/// The bytes that 1 Mbit/s carries in 4 ms. That is the turn of a connection: short enough that the
/// others hardly wait, and long enough that the link is not idle when a thread wakes up late.
const PIECE_SIZE_PER_MBIT: usize = 500;

/// The delay and the rate between the data centers. The default has neither.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Args, Serialize, Deserialize)]
pub(crate) struct Shape {
    /// The time of a round trip.
    #[arg(long = "delay", value_name = "MS", default_value_t = 0)]
    pub(crate) round_trip_ms: u32,
    /// Mbit/s in each direction, for all connections together; by default no limit.
    #[arg(long = "rate", value_name = "MBIT")]
    pub(crate) megabits: Option<NonZeroU32>,
}

/// The shape of the link, and its traffic.
#[derive(Debug, Default)]
pub(super) struct Shaper {
    pub(super) shape: Shape,
    /// Bytes since the start, in both directions.
    pub(super) bytes: u64,
    /// When each direction has sent all pieces that it was given.
    idle_at: [Option<Instant>; 2],
}

/// When a piece crosses the link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Slot {
    /// When the first byte is sent. A connection reads no more until then, so busy connections
    /// take turns, and the sender feels backpressure.
    pub(super) departure: Instant,
    /// When the last byte reaches the other end.
    pub(super) arrival: Instant,
}

impl Shape {
    /// A rate of 0 means no limit.
    pub(crate) const fn new(round_trip_ms: u32, megabits: u32) -> Self {
        Self {
            round_trip_ms,
            megabits: NonZeroU32::new(megabits),
        }
    }

    pub(super) fn piece_size(self) -> usize {
        let of_rate = |rate: NonZeroU32| PIECE_SIZE_PER_MBIT.saturating_mul(rate.get() as usize);
        self.megabits
            .map_or(usize::MAX, of_rate)
            .min(MAX_PIECE_SIZE)
    }
}

impl std::fmt::Display for Shape {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{} ms for a round trip", self.round_trip_ms)?;
        self.megabits
            .map_or(Ok(()), |rate| write!(out, ", {rate} Mbit/s"))
    }
}

impl Shaper {
    /// Queues a piece in direction 0 or 1, after the pieces of all connections that came before.
    pub(super) fn reserve(&mut self, direction: usize, bytes: u64, now: Instant) -> Slot {
        self.bytes += bytes;

        let at_rate = |rate: NonZeroU32| Duration::from_micros(8 * bytes) / rate.get();
        let departure = self.idle_at[direction].map_or(now, |idle| idle.max(now));
        let sent_at = departure + self.shape.megabits.map_or(Duration::ZERO, at_rate);
        self.idle_at[direction] = Some(sent_at);

        let arrival = sent_at + Duration::from_millis(self.shape.round_trip_ms.into()) / 2;
        Slot { departure, arrival }
    }
}

#[expect(clippy::disallowed_methods, reason = "real processes are delayed")]
pub(super) fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Departure and arrival in ms, for pieces of 10 kB with a direction and a time.
    fn slots(shape: Shape, pieces: [(usize, u64); 3]) -> [[u128; 2]; 3] {
        let mut shaper = Shaper {
            shape,
            ..Shaper::default()
        };
        let start = now();

        pieces.map(|(direction, ms)| {
            let slot = shaper.reserve(direction, 10_000, start + Duration::from_millis(ms));
            [slot.departure, slot.arrival].map(|time| (time - start).as_millis())
        })
    }

    #[test]
    fn a_delay_alone_does_not_limit_the_throughput() {
        assert_eq!(slots(Shape::new(200, 0), [(0, 0); 3]), [[0, 100]; 3]);
    }

    #[test]
    fn only_pieces_of_one_direction_share_the_rate() {
        let slots = slots(Shape::new(30, 20), [(0, 0), (0, 0), (1, 0)]);
        assert_eq!(slots, [[0, 19], [4, 23], [0, 19]]);
    }

    #[test]
    fn an_idle_link_saves_nothing_for_later() {
        let slots = slots(Shape::new(0, 20), [(0, 0), (0, 100), (0, 100)]);
        assert_eq!(slots, [[0, 4], [100, 104], [104, 108]]);
    }
}
