//! Limits how many events are allowed per time. They may all come at once. The caller tells the
//! time.

use std::time::Duration;

use cassmail_mail::Moment;

/// At most `limit` events per `within`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    /// The number of events.
    pub limit: u32,
    /// The time for them.
    pub within: Duration,
}

impl Rate {
    /// At most `limit` events per minute.
    pub const fn per_minute(limit: u32) -> Self {
        Self {
            limit,
            within: Duration::from_mins(1),
        }
    }

    /// At most `limit` events per hour.
    pub const fn per_hour(limit: u32) -> Self {
        Self {
            limit,
            within: Duration::from_hours(1),
        }
    }

    /// At most `limit` events per day.
    pub const fn per_day(limit: u32) -> Self {
        Self {
            limit,
            within: Duration::from_hours(24),
        }
    }

    /// The time per event at an even pace.
    fn step(&self) -> Duration {
        self.within.checked_div(self.limit).unwrap_or(Duration::MAX)
    }
}

/// Counts the used events of a [`Rate`]: none at first. They become free again at the pace of the
/// rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TokenBucket {
    /// When all used events would have occurred at an even pace; in the future if they came faster.
    on_schedule: Moment,
}

impl TokenBucket {
    /// Uses one event, if the rate allows it.
    pub fn spend(&mut self, rate: &Rate, now: Moment) -> bool {
        self.spend_all(1, rate, now)
    }

    /// Uses `count` events, if the rate allows all of them.
    pub fn spend_all(&mut self, count: u32, rate: &Rate, now: Moment) -> bool {
        let steps = rate.step().saturating_mul(count);
        let schedule = self.on_schedule.max(now).after(steps);
        let is_allowed = schedule.since(now) <= rate.within;
        if is_allowed {
            self.on_schedule = schedule;
        }
        is_allowed
    }

    /// Whether one more event is allowed.
    pub fn has_room(&self, rate: &Rate, now: Moment) -> bool {
        self.clone().spend(rate, now)
    }

    /// The time until one more event is allowed.
    pub fn time_until_room(&self, rate: &Rate, now: Moment) -> Duration {
        let schedule = self.on_schedule.max(now).after(rate.step());
        schedule.since(now).saturating_sub(rate.within)
    }

    /// Returns one event that did not happen.
    pub fn give_back(&mut self, rate: &Rate) {
        self.give_back_all(1, rate);
    }

    /// Returns `count` events that did not happen.
    pub fn give_back_all(&mut self, count: u32, rate: &Rate) {
        let steps = rate.step().saturating_mul(count);
        self.on_schedule = Moment(self.on_schedule.0.saturating_sub(steps));
    }

    /// How many events are in use now, rounded up.
    pub fn count(&self, rate: &Rate, now: Moment) -> u32 {
        let ahead = self.on_schedule.since(now).as_nanos();
        let step = rate.step().as_nanos().max(1);
        u32::try_from(ahead.div_ceil(step)).unwrap_or(u32::MAX)
    }

    /// Whether no event is in use.
    pub fn is_nothing(&self, now: Moment) -> bool {
        self.on_schedule <= now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Moment = Moment(Duration::from_secs(1000));

    #[test]
    fn a_rate_allows_a_burst_and_then_its_pace() {
        let rate = Rate::per_minute(3);
        let mut used = TokenBucket::default();
        for count in 0..3 {
            assert_eq!(used.count(&rate, START), count);
            assert!(used.spend(&rate, START));
        }
        assert!(!used.spend(&rate, START));
        let later = START.after(Duration::from_secs(20));
        assert!(used.has_room(&rate, later));
        assert!(used.spend(&rate, later));
        assert!(!used.has_room(&rate, later));
        assert_eq!(used.count(&rate, later), 3);
        assert!(used.is_nothing(later.after(Duration::from_mins(1))));
    }

    #[test]
    fn an_event_that_is_given_back_can_be_used_again() {
        let rate = Rate::per_hour(2);
        let mut used = TokenBucket::default();
        assert!(used.spend(&rate, START) && used.spend(&rate, START));
        used.give_back(&rate);
        assert_eq!(used.count(&rate, START), 1);
        assert!(used.spend(&rate, START));
        assert!(!used.spend(&rate, START));
    }

    #[test]
    fn several_events_are_allowed_together_or_not_at_all() {
        let rate = Rate::per_day(500);
        let mut used = TokenBucket::default();
        assert!(used.spend_all(499, &rate, START));
        assert!(!used.spend_all(2, &rate, START));
        assert!(used.spend(&rate, START));
        used.give_back_all(499, &rate);
        assert_eq!(used.count(&rate, START), 1);
    }

    #[test]
    fn a_rate_of_none_allows_none() {
        let mut used = TokenBucket::default();
        assert!(!used.spend(&Rate::per_minute(0), START));
        used.give_back(&Rate::per_minute(0));
        assert_eq!(used, TokenBucket::default());
    }
}
