//! Decides when a segment with removed mail is rewritten: as late as the week allows, since more
//! of its mail may be removed until then, but not all segments at once.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::UnixTime;

use crate::decode::{Decoder, put_varint};
use crate::disk::SegmentNumber;

/// How long a segment may wait. The seventh day is left for the work itself.
const MAX_WAIT: Duration = Duration::from_hours(6 * 24);

/// The time over which the work is spread if all segments have the same deadline.
const MAX_SPREAD: Duration = Duration::from_hours(5 * 24);

/// The longest time between two segments with the same deadline.
const MAX_SPACING: Duration = Duration::from_hours(1);

/// Times are rounded down to this, so that an idle store rarely writes its schedule.
const PRECISION_SECONDS: u64 = 3600;

/// Since when segments have had dead bytes. Only surveys update the schedule, so it adds no cost to
/// removals.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Schedule {
    /// At this time, only the listed segments had dead bytes.
    surveyed_at: UnixTime,
    dirty_since: BTreeMap<SegmentNumber, UnixTime>,
}

impl Schedule {
    /// The schedule after a survey. Without a previous one, the week begins now.
    pub(super) fn updated(
        previous: Option<&Self>,
        dirty: impl Iterator<Item = SegmentNumber>,
        now: UnixTime,
    ) -> Self {
        let surveyed_at =
            UnixTime::from_secs(now.as_secs() / PRECISION_SECONDS * PRECISION_SECONDS);
        let since = |segment| {
            let Some(previous) = previous else {
                return surveyed_at;
            };
            let since = previous
                .dirty_since
                .get(&segment)
                .unwrap_or(&previous.surveyed_at);
            // If the clock was set back, the segment keeps its age.
            since.before(previous.surveyed_at.since(surveyed_at))
        };

        Self {
            surveyed_at,
            dirty_since: dirty.map(|segment| (segment, since(segment))).collect(),
        }
    }

    /// The segments to rewrite now, the most urgent first. The others can follow at even intervals
    /// and still meet their deadlines.
    pub(super) fn due(&self, all_segments: usize, now: UnixTime) -> Vec<SegmentNumber> {
        let all_segments = u32::try_from(all_segments).unwrap_or(u32::MAX);
        let spacing = MAX_SPACING.min(MAX_SPREAD / all_segments.max(1));

        let mut queue: Vec<_> = self
            .dirty_since
            .iter()
            .map(|(&segment, since)| (since.after(MAX_WAIT), segment))
            .collect();
        queue.sort_unstable();

        let mut start = UnixTime::from_micros(u64::MAX);
        while let Some(&(deadline, _)) = queue.last() {
            start = deadline.min(start.before(spacing));
            if start <= now {
                break;
            }
            queue.pop();
        }
        queue.into_iter().map(|(_, segment)| segment).collect()
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut row = Vec::new();
        put_varint(&mut row, self.surveyed_at.as_micros());
        for (segment, since) in &self.dirty_since {
            put_varint(&mut row, segment.0);
            put_varint(&mut row, since.as_micros());
        }
        row
    }

    /// None if the row is empty or damaged.
    pub(super) fn decode(row: &[u8]) -> Option<Self> {
        let mut decoder = Decoder(row);
        let surveyed_at = UnixTime::from_micros(decoder.varint()?);
        let mut dirty_since = BTreeMap::new();
        while !decoder.is_empty() {
            let segment = SegmentNumber(decoder.varint()?);
            dirty_since.insert(segment, UnixTime::from_micros(decoder.varint()?));
        }
        Some(Self {
            surveyed_at,
            dirty_since,
        })
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::Random;

    use super::*;

    /// Lets a month pass in hours. All segments are dirty at first, and get so again at random.
    /// Returns the most segments that were due in one hour.
    fn run_month(seed: u64, segments: usize, has_clock_jumps: bool) -> usize {
        let mut random = Random::new(seed);
        let mut dirty_hours: BTreeMap<_, _> = (0..)
            .map(|number| (SegmentNumber(number), 0))
            .take(segments)
            .collect();
        let mut now = UnixTime::from_secs(1_800_000_000 + seed * 101);
        let mut row = Vec::new();
        let mut busiest = 0;

        for hour in 0..30 * 24 {
            let schedule = Schedule::updated(
                Schedule::decode(&row).as_ref(),
                dirty_hours.keys().copied(),
                now,
            );
            row = schedule.encode();
            let due = schedule.due(segments, now);
            busiest = busiest.max(due.len());

            dirty_hours.retain(|segment, _| !due.contains(segment));
            assert!(
                dirty_hours.values().all(|since| hour - since < 7 * 24),
                "seed {seed}"
            );
            if dirty_hours.len() < segments && random.once_in(2) {
                dirty_hours.insert(SegmentNumber(10_000 + hour), hour);
            }

            let jump = Duration::from_hours(random.between(1, 5000) as u64);
            now = match random.between(0, 100) {
                0 if has_clock_jumps => now.after(jump),
                1..=3 if has_clock_jumps => now.before(jump),
                _ => now.after(Duration::from_hours(1)),
            };
        }
        busiest
    }

    #[test]
    fn no_segment_waits_for_a_week_whatever_the_clock_does() {
        for seed in 0..20 {
            run_month(seed, 20, true);
        }
    }

    #[test]
    fn segments_with_one_deadline_are_spread_over_days() {
        assert_eq!(run_month(1, 50, false), 1);
        assert_eq!(run_month(2, 360, false), 3);
    }
}
