//! Derives the size of the window from the latency of writes.
//!
//! The target is the latency of an empty link plus a short queue. In each round trip the window is
//! multiplied by target / latency, and a constant is added. The constant gives nodes that share a
//! link equal windows, although they know nothing of each other.

use std::time::Duration;

use cassmail_mail::Moment;

const KIB: f64 = 1024.0;

/// Bytes in flight while nothing is known of the link: 1 MB of mail needs one round trip, and a
/// link of 5 Mbit/s carries them within Cassandra's time limit.
const INITIAL_SIZE: f64 = 1024.0 * KIB;
/// The smallest window admits one chunk.
const MIN_SIZE: f64 = 64.0 * KIB;
/// The largest window limits the memory for chunks. It fills 1 Gbit/s at 130 ms.
const MAX_SIZE: f64 = 16.0 * 1024.0 * KIB;
/// Bytes that are added in each round trip.
const INCREMENT: f64 = 16.0 * KIB;

/// How long writes may queue on the link; small mail may have to wait behind them.
const TARGET_DELAY: Duration = Duration::from_millis(250);
/// The highest target, well below Cassandra's two seconds.
const MAX_TARGET: Duration = Duration::from_millis(1200);

/// After this long without use, a large window and the base latency are out of date.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the base latency stays valid under load, when new samples may include our own queue.
const BASE_TTL: Duration = Duration::from_mins(1);

/// After this many local writes in a row, the link limits nothing. Fewer may all be for one range
/// of the ring, while other writes still use the link.
const MIN_LOCAL_WRITES: u8 = 32;

/// The time constant of the average load.
const LOAD_PERIOD: Duration = Duration::from_secs(30);

/// How an attempt to write has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteOutcome {
    /// Acknowledged by all data centers, or by a majority of three or more.
    Acknowledged,
    /// Acknowledged by the local data center alone, so the latency says nothing about the link.
    Local,
    /// A read that heals: up to three round trips, and perhaps fewer bytes than the sample says.
    Healed,
    TimedOut,
}

/// What an attempt to write shows about the link.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WriteSample {
    pub(crate) bytes: usize,
    /// Bytes in the window when the write was sent.
    pub(crate) in_flight: usize,
    pub(crate) latency: Duration,
    pub(crate) outcome: WriteOutcome,
}

/// The lowest recent latency: an estimate for the empty link.
#[derive(Clone, Copy)]
struct BaseLatency {
    latency: Duration,
    measured_at: Moment,
}

pub(super) struct Congestion {
    /// The size of the window, in bytes.
    size: f64,
    /// Consecutive writes that have not waited for the link. They leave `size` unchanged, for when
    /// the link is back.
    pub(super) local_writes: u8,
    /// When at least the initial size was last in flight.
    used_at: Moment,
    base: Option<BaseLatency>,
    /// The average latency of writes that have waited for the link.
    latency: Option<Duration>,
    /// Acknowledged bytes a second, as of `load_at`.
    load: f64,
    load_at: Moment,
}

impl Default for Congestion {
    fn default() -> Self {
        Self {
            size: INITIAL_SIZE,
            local_writes: 0,
            used_at: Moment::default(),
            base: None,
            latency: None,
            load: 0.0,
            load_at: Moment::default(),
        }
    }
}

impl Congestion {
    /// Whether another write may start while this many bytes are in flight.
    pub(super) fn has_room(&self, in_flight: usize) -> bool {
        let is_cut = self.local_writes >= MIN_LOCAL_WRITES;
        let size = if is_cut { INITIAL_SIZE } else { self.size };
        float(in_flight) < size
    }

    pub(super) fn latency(&self) -> Option<Duration> {
        self.latency.filter(|_| self.local_writes == 0)
    }

    /// The bytes a second that were acknowledged recently.
    pub(super) fn load(&self, now: Moment) -> f64 {
        self.load * (-now.since(self.load_at).div_duration_f64(LOAD_PERIOD)).exp()
    }

    /// Forgets a large window that was not used: others may have filled the link meanwhile.
    pub(super) fn expire(&mut self, now: Moment) {
        if now.since(self.used_at) > IDLE_TIMEOUT {
            self.size = self.size.min(INITIAL_SIZE);
        }
    }

    pub(super) fn observe(&mut self, sample: WriteSample, now: Moment) {
        if let WriteOutcome::Acknowledged | WriteOutcome::Local = sample.outcome {
            self.load = self.load(now) + float(sample.bytes) / LOAD_PERIOD.as_secs_f64();
            self.load_at = now;
        }

        if sample.outcome == WriteOutcome::Local {
            self.local_writes = self.local_writes.saturating_add(1);
            return;
        }

        self.local_writes = 0;
        if float(sample.in_flight) >= INITIAL_SIZE {
            self.used_at = now;
        }
        if sample.outcome != WriteOutcome::Healed {
            self.update_latencies(sample, now);
        }
        self.resize(sample);
    }

    /// Moves the window toward the size at which writes have the target latency.
    fn resize(&mut self, sample: WriteSample) {
        let base = self.base.map_or(Duration::ZERO, |base| base.latency);
        let target = (base + TARGET_DELAY).min(MAX_TARGET);
        let factor = match sample.outcome {
            WriteOutcome::TimedOut => 0.0,
            WriteOutcome::Healed => (target + base * 2)
                .div_duration_f64(sample.latency)
                .min(1.0),
            _ => target.div_duration_f64(sample.latency),
        };

        // A round trip acknowledges one window, so each write makes its share of the change.
        let growth_per_byte = factor.min(2.0) - 1.0 + INCREMENT / self.size;
        let new_size = self.size + float(sample.bytes) * growth_per_byte;
        let limit = match sample.outcome {
            WriteOutcome::Healed => INITIAL_SIZE,
            // Grows only to what the measured rate carries within the target.
            _ => float(sample.in_flight) * factor + INCREMENT,
        };
        self.size = new_size.min(limit.max(self.size)).clamp(MIN_SIZE, MAX_SIZE);
    }

    fn update_latencies(&mut self, sample: WriteSample, now: Moment) {
        let latency = sample.latency;
        self.latency = Some((self.latency.unwrap_or(latency) * 3 + latency) / 4);

        let ttl = match sample.in_flight {
            0 => IDLE_TIMEOUT,
            _ => BASE_TTL,
        };
        let is_outdated =
            |base: BaseLatency| latency <= base.latency || now.since(base.measured_at) > ttl;
        if sample.outcome == WriteOutcome::Acknowledged && self.base.is_none_or(is_outdated) {
            self.base = Some(BaseLatency {
                latency,
                measured_at: now,
            });
        }
    }
}

fn float(bytes: usize) -> f64 {
    u32::try_from(bytes).unwrap_or(u32::MAX).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITE_SIZE: usize = 16 * 1024;

    /// Sends a full window with this latency.
    fn round_trip(node: &mut Congestion, latency: Duration, outcome: WriteOutcome) {
        let writes = (0..2000)
            .take_while(|n| node.has_room(n * WRITE_SIZE))
            .count();
        let sample = WriteSample {
            bytes: WRITE_SIZE,
            in_flight: writes * WRITE_SIZE,
            latency,
            outcome,
        };
        (0..writes).for_each(|_| node.observe(sample, Moment::default()));
    }

    #[test]
    fn two_nodes_fill_a_link_with_equal_windows_and_a_short_queue() {
        for (rate, millis) in [(1e6, 1), (2.5e6, 30), (2.5e6, 600), (12e6, 100)] {
            let distance = Duration::from_millis(millis);
            let mut nodes = [MIN_SIZE, MAX_SIZE].map(|size| Congestion {
                size,
                base: Some(BaseLatency {
                    latency: distance,
                    measured_at: Moment::default(),
                }),
                ..Congestion::default()
            });

            let mut latency = distance;
            for _ in 0..500 {
                latency = Duration::from_secs_f64((nodes[0].size + nodes[1].size) / rate);
                for node in &mut nodes {
                    round_trip(node, latency.max(distance), WriteOutcome::Acknowledged);
                }
            }

            let expected = distance..distance + TARGET_DELAY * 3 / 2;
            assert!(expected.contains(&latency), "{rate} {latency:?}");
            assert!(nodes[1].size < nodes[0].size * 1.5, "{rate}");
        }
    }

    #[test]
    fn a_large_window_does_not_outlast_a_pause_a_cut_or_timeouts() {
        let grown_node = || {
            let mut node = Congestion::default();
            (0..5).for_each(|_| round_trip(&mut node, Duration::ZERO, WriteOutcome::Acknowledged));
            assert!(node.size >= MAX_SIZE);
            node
        };
        let mut nodes = [grown_node(), grown_node(), grown_node()];

        nodes[0].expire(Moment(IDLE_TIMEOUT * 2));
        round_trip(&mut nodes[1], Duration::ZERO, WriteOutcome::Local);
        round_trip(
            &mut nodes[2],
            Duration::from_secs(2),
            WriteOutcome::TimedOut,
        );

        assert!(nodes.iter().all(|node| !node.has_room(1 << 20)));
    }
}
