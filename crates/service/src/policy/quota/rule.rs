//! Quota limits, and whether a message fits into them.

use std::time::Duration;

use cassmail_smtp::server::NoRoom;
use cassmail_store::Usage;
use cassmail_store::directory::{Bound, Quota};

/// A mailbox is counted this often, on average, while the room of its last count is used up. That
/// none of these counts happens has a chance of e^-8, one in 3000.
const COUNTS_PER_ROOM: u64 = 8;

/// How much mail an account may have; none: no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuotaLimits {
    /// Messages.
    pub messages: Option<u64>,
    /// Octets of messages, as their owner retrieves them.
    pub octets: Option<u64>,
}

/// How near a maildrop is to its limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fullness {
    /// There is room.
    Ample,
    /// Nine tenths of a limit are used, which the operator should know.
    Nearly,
    /// A limit is reached, or so nearly that mail was refused.
    Full,
}

impl Fullness {
    /// Its name in answers of the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ample => "ample",
            Self::Nearly => "nearly_full",
            Self::Full => "full",
        }
    }
}

impl QuotaLimits {
    /// These limits, except for those that `quota` sets.
    #[must_use]
    pub fn under(self, quota: Quota) -> Self {
        let limit = |above: Option<u64>, own: Option<Bound>| match own {
            None => above,
            Some(Bound::None) => None,
            Some(Bound::At(number)) => Some(number.get()),
        };
        Self {
            messages: limit(self.messages, quota.messages),
            octets: limit(self.octets, quota.octets),
        }
    }

    /// Whether there is none.
    pub fn are_none(self) -> bool {
        self == Self::default()
    }

    /// How near a maildrop is to these limits.
    pub fn fullness(self, used: Usage) -> Fullness {
        let is_at = |part: u64, whole: u64| {
            self.each(used)
                .any(|(used, max)| used.saturating_mul(whole) >= max.saturating_mul(part))
        };
        if is_at(1, 1) {
            Fullness::Full
        } else if is_at(9, 10) {
            Fullness::Nearly
        } else {
            Fullness::Ample
        }
    }

    /// The used share of the fullest limit, rounded down.
    pub(super) fn used_percent(self, used: Usage) -> u64 {
        self.each(used)
            .filter_map(|(used, max)| used.saturating_mul(100).checked_div(max))
            .max()
            .unwrap_or(0)
    }

    /// Whether 19 twentieths of a limit are used, which counts as being full for long: the last
    /// octets of a large limit are seldom used up.
    pub(super) fn are_as_good_as_reached(self, used: Usage) -> bool {
        self.each(used)
            .any(|(used, max)| used.saturating_mul(20) >= max.saturating_mul(19))
    }

    /// Whether this is a twentieth of a limit. After that amount a node counts again.
    pub(super) fn needs_count(self, taken: Usage) -> bool {
        self.each(taken)
            .any(|(taken, max)| taken > 0 && taken.saturating_mul(20) >= max)
    }

    /// Whether a random number decides to count before a message of this size. The chance is
    /// [`COUNTS_PER_ROOM`] times the part of the room that the message takes.
    pub(super) fn counts_by_chance(self, used: Usage, octets: u64, random: u32) -> bool {
        let sizes = self.each(Usage::of_one(octets));
        self.each(used).zip(sizes).any(|((used, max), (size, _))| {
            let room = u128::from(max.saturating_sub(used));
            let share = u128::from(size) * u128::from(COUNTS_PER_ROOM);
            u128::from(random) * room < share << u32::BITS
        })
    }

    /// Whether a stored usage is too far from the true one, for the room that is left.
    pub(super) fn is_outdated(self, stored: Usage, used: Usage) -> bool {
        let mut both = self.each(stored).zip(self.each(used));
        both.any(|((stored, _), (used, max))| {
            stored.abs_diff(used).saturating_mul(COUNTS_PER_ROOM) > max.saturating_sub(used)
        })
    }

    /// Whether a message fits; one of unknown size counts as one octet.
    pub(super) fn judge(self, used: Usage, octets: u64) -> Result<(), NoRoom> {
        if self.octets.is_some_and(|max| octets > max) {
            return Err(NoRoom::MessageTooLarge);
        }
        let with_it = used.plus(Usage::of_one(octets.max(1)));
        if self.each(with_it).any(|(used, max)| used > max) {
            return Err(NoRoom::Full);
        }
        Ok(())
    }

    fn each(self, used: Usage) -> impl Iterator<Item = (u64, u64)> {
        let messages = self.messages.map(|max| (used.messages, max));
        let octets = self.octets.map(|max| (used.octets, max));
        messages.into_iter().chain(octets)
    }
}

/// When mail for a full mailbox is rejected permanently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FullForLong {
    /// Never: servers try for days, and then inform the sender.
    Never,
    /// When it has been full for this long.
    After(Duration),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn used(messages: u64, octets: u64) -> Usage {
        Usage { messages, octets }
    }

    const BOTH: QuotaLimits = QuotaLimits {
        messages: Some(10),
        octets: Some(1000),
    };

    #[test]
    fn the_nearest_rule_counts_for_each_limit() {
        let quota = Quota {
            messages: Some(Bound::None),
            octets: Some(Bound::from(5)),
        };
        let limits = BOTH.under(quota);
        assert_eq!((limits.messages, limits.octets), (None, Some(5)));
        assert_eq!(BOTH.under(Quota::default()), BOTH);
    }

    #[test]
    fn a_message_fits_up_to_the_exact_limits() {
        assert_eq!(BOTH.judge(used(9, 900), 100), Ok(()));
        assert_eq!(BOTH.judge(used(9, 901), 100), Err(NoRoom::Full));
        assert_eq!(BOTH.judge(used(10, 0), 1), Err(NoRoom::Full));
        assert_eq!(BOTH.judge(used(0, 1000), 0), Err(NoRoom::Full));
        assert_eq!(BOTH.judge(used(0, 0), 1001), Err(NoRoom::MessageTooLarge));
        let none = QuotaLimits::default();
        assert_eq!(none.judge(used(u64::MAX, u64::MAX), u64::MAX), Ok(()));
    }

    #[test]
    fn the_fullest_limit_decides_the_fullness() {
        assert_eq!(BOTH.fullness(used(8, 899)), Fullness::Ample);
        assert_eq!(BOTH.fullness(used(9, 0)), Fullness::Nearly);
        assert_eq!(BOTH.fullness(used(0, 900)), Fullness::Nearly);
        assert_eq!(BOTH.fullness(used(10, 0)), Fullness::Full);
        let none = QuotaLimits::default();
        assert_eq!(none.fullness(used(5, 5)), Fullness::Ample);
    }

    #[test]
    fn a_mailbox_is_counted_after_a_twentieth_of_a_limit() {
        assert!(BOTH.needs_count(used(1, 1)));
        assert!(!BOTH.needs_count(used(0, 0)));
        let large = QuotaLimits {
            messages: Some(1000),
            octets: None,
        };
        assert!(!large.needs_count(used(49, 1 << 40)));
        assert!(large.needs_count(used(50, 0)));
    }
}
