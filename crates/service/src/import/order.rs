//! Chooses the times of imported messages. A mailbox is listed by time, and mail programs need the
//! order of the old server.

use std::time::Duration;

use cassmail_mail::UnixTime;

/// The times of the messages of a mailbox, in its old order.
#[derive(Debug)]
pub struct ImportOrder {
    /// None for those that are not placed.
    times: Vec<Option<UnixTime>>,
    /// For each message, the time of the next one that was there at the beginning.
    following: Vec<Option<UnixTime>>,
    /// The messages before this one are behind `last`.
    at: usize,
    last: Option<UnixTime>,
    now: UnixTime,
}

/// The distance between two messages whose times say nothing about their order. It leaves room for
/// others between them.
const SPACING_MICROS: u64 = 1000;

impl ImportOrder {
    /// Begins with the times of the messages that are here already; `now` is the time of day.
    pub fn new(times: Vec<Option<UnixTime>>, now: UnixTime) -> Self {
        let mut following = vec![None; times.len()];
        let mut next = None;
        for (following, time) in following.iter_mut().zip(&times).rev() {
            *following = next;
            next = time.or(next);
        }
        Self {
            times,
            following,
            at: 0,
            last: None,
            now,
        }
    }

    /// The time for the message at this place, which was received at `received_at`. If that
    /// contradicts the order or lies in the future, the message is moved between its neighbours.
    /// Call it in the order of the mailbox: then the same mailbox gets the same times again.
    pub fn place(&mut self, place: usize, received_at: Option<UnixTime>) -> UnixTime {
        let before = self.last_before(place);
        let after = self.following.get(place).copied().flatten();
        let received_at = received_at.filter(|time| *time <= self.now);
        let first = before.map_or(UnixTime::default(), |before| {
            later_by(before, SPACING_MICROS)
        });
        let time = match (received_at, after) {
            (Some(received_at), _) => received_at.max(first),
            (None, _) if before.is_some() => first,
            (None, Some(after)) => after,
            (None, None) => self.yesterday(),
        };
        let time = match after {
            Some(after) if time >= after => between(before, after),
            _ => time,
        };
        if let Some(placed) = self.times.get_mut(place) {
            *placed = Some(time);
        }
        time
    }

    /// A time for the first messages if they have none: an hour before today, which is enough for
    /// all that follow. It is the same all day, so that two runs at the same time store each
    /// message only once.
    fn yesterday(&self) -> UnixTime {
        const HOUR: u64 = 3_600_000_000;
        let now = self.now.as_micros();
        UnixTime::from_micros((now - now % (24 * HOUR)).saturating_sub(HOUR))
    }

    /// The latest time of all messages before this place.
    fn last_before(&mut self, place: usize) -> Option<UnixTime> {
        let passed = self.times.get(self.at..place).unwrap_or_default();
        self.last = passed.iter().copied().flatten().max().max(self.last);
        self.at = self.at.max(place);
        self.last
    }
}

fn later_by(time: UnixTime, micros: u64) -> UnixTime {
    UnixTime::from_micros(time.as_micros().saturating_add(micros))
}

/// A time in front of `after`, in the middle if there is a message before.
fn between(before: Option<UnixTime>, after: UnixTime) -> UnixTime {
    match before {
        Some(before) => later_by(before, micros(after.since(before)) / 2),
        None => UnixTime::from_micros(after.as_micros().saturating_sub(SPACING_MICROS)),
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 9_000_000;

    /// The times of messages that were received at these times, none of which is here yet.
    fn placed(received: &[Option<u64>]) -> Vec<u64> {
        let mut order = ImportOrder::new(vec![None; received.len()], at(NOW));
        let received = received.iter().enumerate();
        let placed = received.map(|(place, time)| order.place(place, time.map(at)));
        placed.map(UnixTime::as_micros).collect()
    }

    fn at(micros: u64) -> UnixTime {
        UnixTime::from_micros(micros)
    }

    #[test]
    fn messages_keep_their_times_if_these_have_the_order_of_the_mailbox() {
        let received = [1_000_000, 1_002_000, 5_000_000];
        assert_eq!(placed(&received.map(Some)), received);
    }

    #[test]
    fn a_time_that_contradicts_the_order_is_moved_behind_the_message_before() {
        let received = [
            Some(5_000_000),
            Some(1_000_000),
            None,
            Some(NOW + 1),
            Some(5_500_000),
        ];
        let expected = [5_000_000, 5_001_000, 5_002_000, 5_003_000, 5_500_000];
        assert_eq!(placed(&received), expected);
    }

    #[test]
    fn messages_without_a_time_have_the_same_one_all_day() {
        let placed = |now: u64, length| {
            let mut order = ImportOrder::new(vec![None; length], at(now * 3_600_000_000));
            [0, 1].map(|place| order.place(place, None).as_micros())
        };
        let expected = [23 * 3_600_000_000, 23 * 3_600_000_000 + 1000];
        assert_eq!(placed(24, 2), expected);
        assert_eq!(placed(47, 3), expected);
    }

    #[test]
    fn a_message_between_others_stays_between_them() {
        let times = [None, Some(at(5000)), None, None, Some(at(6000)), None];
        let mut order = ImportOrder::new(times.to_vec(), at(NOW));
        let received = at(7000);
        let placed = [0, 2, 3, 5].map(|place| order.place(place, Some(received)).as_micros());
        assert_eq!(placed, [4000, 5500, 5750, 7000]);
    }

    /// After an interruption the times of the messages that are here lead to the same ones.
    #[test]
    fn a_second_run_continues_with_the_same_times() {
        let received = [
            Some(4_000_000),
            Some(3_000_000),
            Some(2_000_000),
            Some(8_000_000),
        ];
        let all = placed(&received);
        for here in 0..received.len() {
            let times = (0..received.len()).map(|place| (place < here).then(|| at(all[place])));
            let mut order = ImportOrder::new(times.collect(), at(NOW));
            for place in here..received.len() {
                let time = order.place(place, received[place].map(at));
                assert_eq!(time.as_micros(), all[place]);
            }
        }
    }
}
