//! The links between data centers: their distance, and the writes that queue on them.

use std::collections::BTreeMap;
use std::time::Duration;

use super::time::Moment;

/// Cassandra sends larger messages on a connection of their own.
const MAX_SMALL_MESSAGE_SIZE: u32 = 64 * 1024;

/// The delay and the rate between any two data centers, on top of the network's own latency.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Link {
    /// The time that is added for a request and its answer.
    pub round_trip: Duration,
    /// Bytes a second in each direction; `None` is unlimited.
    pub rate: Option<u32>,
}

/// Until when the two connections of one direction are busy.
#[derive(Clone, Copy)]
struct Backlog {
    small: Moment,
    large: Moment,
}

/// One direction of a link, by the numbers of its data centers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Direction {
    pub(super) from: usize,
    pub(super) to: usize,
}

/// The backlog of each direction of each link.
#[derive(Default)]
pub(super) struct LinkQueues(BTreeMap<Direction, Backlog>);

impl LinkQueues {
    /// How long it takes until a write is sent; `None` if it expires in the queue.
    pub(super) fn send(
        &mut self,
        direction: Direction,
        bytes: u32,
        rate: u32,
        lifetime: std::ops::Range<Moment>,
    ) -> Option<Duration> {
        let now = lifetime.start;
        let idle = Backlog {
            small: now,
            large: now,
        };
        let backlog = self.0.entry(direction).or_insert(idle);

        let is_small = bytes <= MAX_SMALL_MESSAGE_SIZE;
        let begins_at = now.max(if is_small {
            backlog.small
        } else {
            backlog.large
        });
        if !lifetime.contains(&begins_at) {
            return None;
        }

        // A small message overtakes the large ones, and delays them by the time that it takes.
        let duration = Duration::from_secs(bytes.into()) / rate;
        backlog.large = backlog.large.max(now) + duration;
        if is_small {
            backlog.small = begins_at + duration;
        }
        Some(begins_at + duration - now)
    }
}
