//! Sets of messages, such as `2,4:7,9:*` (RFC 3501 9).

use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use super::parser::{Parsed, Parser};

/// What the numbers of a command or of its responses mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Numbering {
    /// Positions in the selected folder, from 1 on.
    Sequence,
    Uids,
}

/// A set as the client wrote it. It takes memory for its ranges, not for their numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SequenceSet {
    pub(crate) numbering: Numbering,
    /// The two ends of each range, in any order. None is `*`.
    ranges: Vec<[Option<NonZeroU32>; 2]>,
}

impl SequenceSet {
    /// The ranges in ascending order and without overlaps. `last` is the number of the last
    /// message, or zero if there is none; then a range with `*` has no numbers.
    pub(crate) fn ranges(&self, last: u32) -> Vec<RangeInclusive<u32>> {
        let with_numbers = |ends: &[Option<NonZeroU32>; 2]| {
            let [one, other] = ends.map(|end| end.or(NonZeroU32::new(last)));
            let [one, other] = [one?.get(), other?.get()];
            // In `9:*`, the client means nothing after the last message that it knows.
            let end = if ends.contains(&None) {
                last
            } else {
                one.max(other)
            };
            Some(one.min(other)..=end)
        };
        let mut ranges: Vec<_> = self.ranges.iter().filter_map(with_numbers).collect();

        ranges.sort_unstable_by_key(|range| *range.start());
        ranges.dedup_by(|later, earlier| {
            let is_joined = *later.start() <= earlier.end().saturating_add(1);
            if is_joined {
                *earlier = *earlier.start()..=*earlier.end().max(later.end());
            }
            is_joined
        });
        ranges
    }

    /// Whether each range includes at least one of the numbers from 1 to `last`.
    pub(crate) fn is_within(&self, last: u32) -> bool {
        let exists = |end: &Option<NonZeroU32>| end.map_or(1, NonZeroU32::get) <= last;
        self.ranges.iter().all(|ends| ends.iter().any(exists))
    }
}

impl Parser<'_> {
    pub(super) fn sequence_set(&mut self, numbering: Numbering) -> Parsed<SequenceSet> {
        let mut ranges = Vec::new();
        loop {
            let first = self.range_end()?;
            let second = self.skip(b':').then(|| self.range_end());
            ranges.push([first, second.unwrap_or(Ok(first))?]);

            if !self.skip(b',') {
                return Ok(SequenceSet { numbering, ranges });
            }
        }
    }

    fn range_end(&mut self) -> Parsed<Option<NonZeroU32>> {
        if self.skip(b'*') {
            return Ok(None);
        }
        self.number("* or a number from 1 to 4294967295").map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(text: &str) -> Parsed<SequenceSet> {
        Parser::new(text.as_bytes()).sequence_set(Numbering::Uids)
    }

    #[test]
    fn ranges_have_no_direction_and_are_joined() {
        let set = set("9:*,4:2,3,5,20:4294967295").unwrap();
        assert_eq!(set.ranges(7), [2..=5, 7..=7, 20..=u32::MAX]);
        assert_eq!(set.ranges(0), [2..=5, 20..=u32::MAX]);
    }

    #[test]
    fn zero_and_numbers_above_32_bits_are_refused() {
        for text in ["0", "1:0", "4294967298", "1,", ":2", ""] {
            assert!(set(text).is_err(), "{text}");
        }
    }
}
