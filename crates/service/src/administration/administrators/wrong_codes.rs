//! The wait after wrong codes of an authenticator app (RFC 4226 7.3).
//!
//! Whoever guesses codes has the password. So the count is in the store and is independent of the
//! login throttle, which has exempt networks, forgets, and can be reset by a help desk.

use std::time::Duration;

use cassmail_mail::UnixTime;

/// The first wait begins with this many wrong codes in a row.
const FREE_ATTEMPTS: u8 = 3;

const FIRST_WAIT: Duration = Duration::from_mins(1);

/// Each further wrong code multiplies the wait by this.
const GROWTH: u32 = 4;

const MAX_WAIT: Duration = Duration::from_hours(7 * 24);

/// The wrong codes since the last right one.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct WrongCodes {
    count: u8,
    last_at: UnixTime,
}

impl WrongCodes {
    /// Reads what [`Self::to_note`] has written.
    pub(super) fn from_note(number: u64) -> Self {
        Self {
            count: number.to_le_bytes()[0],
            last_at: UnixTime::from_secs(number >> u8::BITS),
        }
    }

    /// One number, so that count and time are written together.
    pub(super) fn to_note(self) -> u64 {
        (self.last_at.as_secs() << u8::BITS) | u64::from(self.count)
    }

    pub(super) fn and_one_at(self, now: UnixTime) -> Self {
        Self {
            count: self.count.saturating_add(1),
            last_at: now,
        }
    }

    /// How long it takes until the next code is checked; none if it is checked now.
    pub(super) fn wait_at(self, now: UnixTime) -> Option<Duration> {
        let factor = GROWTH.saturating_pow(self.count.checked_sub(FREE_ATTEMPTS)?.into());
        let wait = FIRST_WAIT.saturating_mul(factor).min(MAX_WAIT);
        Some(self.last_at.after(wait).since(now)).filter(|left| !left.is_zero())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_year_has_time_for_61_guesses() {
        let start = UnixTime::from_secs(1_700_000_000);
        let (mut now, mut wrong) = (start, WrongCodes::default());
        let times = (0..1000).map(|_| {
            now = now.after(wrong.wait_at(now).unwrap_or_default());
            wrong = WrongCodes::from_note(wrong.and_one_at(now).to_note());
            now.since(start)
        });
        let year = Duration::from_hours(365 * 24);
        assert_eq!(times.filter(|time| *time < year).count(), 61);
    }
}
