//! Measures the time that is proven to have passed, even if the clock of the machine is wrong.
//!
//! While the service runs, the steady clock measures how much time passes. How long it was off is
//! known only from the wall clock, which may be wrong. So each jump ahead of the wall clock is
//! remembered. Mail from before a jump counts as younger by the length of the jump, until it is old
//! enough without.

use std::time::Duration;

use cassmail_mail::UnixTime;
use serde::{Deserialize, Serialize};

/// A wall clock that is behind the proven time by more than this is wrong. Less is drift.
const MAX_DRIFT: Duration = Duration::from_hours(1);

/// A smaller difference between the clocks, in microseconds, is no jump: reading them takes time.
const MIN_JUMP_MICROS: u64 = 1_000_000;

/// Jumps within the minimum age divided by this are kept as one, which bounds their number.
const JUMP_INTERVALS_PER_MIN_AGE: u32 = 64;

/// The time by the wall clock, and what of it is not proven. All times are in microseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Timeline {
    time: u64,
    /// The oldest first.
    jumps: Vec<Jump>,
}

/// The wall clock went ahead, but the steady clock did not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Jump {
    to: u64,
    by: u64,
}

/// How far a wall clock is trusted.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClockTrust {
    /// No mail that is younger is removed.
    pub(super) min_age: Duration,
    /// Jumps are remembered for this long, which is at least `min_age`.
    pub(super) memory: Duration,
    /// How far the clock may be ahead; any time if no mail is removed.
    pub(super) farthest: Option<Duration>,
}

/// Why a wall clock is not trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockDoubt {
    /// The clock is further ahead of the last known time than the service is usually off.
    Ahead,
    /// The clock is behind a time that has passed already.
    Behind,
}

/// The current time, for the age of mail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Today {
    /// By the wall clock.
    pub time: UnixTime,
    /// The time without the jumps that are not proven. Messages are at least as old as this says.
    pub proven: UnixTime,
}

impl Timeline {
    /// Begins at a time that is known to have passed.
    pub(super) fn since(known: UnixTime) -> Self {
        Self {
            time: known.as_micros(),
            jumps: Vec::new(),
        }
    }

    /// Begins with a wall clock that cannot be compared with anything: all of it is a jump.
    pub(super) fn unproven(clock: UnixTime) -> Self {
        let time = clock.as_micros();
        let jumps = vec![Jump { to: time, by: time }];
        Self { time, jumps }
    }

    pub(super) fn time(&self) -> UnixTime {
        UnixTime::from_micros(self.time)
    }

    /// Adds time that the steady clock has measured.
    pub(super) fn pass(&mut self, time: Duration) {
        self.time = self.time.saturating_add(micros(time));
    }

    /// Why this wall clock is not trusted, if it is not.
    pub(super) fn doubt(&self, clock: UnixTime, trust: &ClockTrust) -> Option<ClockDoubt> {
        let proven = self.proven(trust);
        // After an unproven beginning, only the time since then is proven.
        let is_anything_known = proven.since(UnixTime::default()) > trust.min_age;
        let is_far = trust
            .farthest
            .is_some_and(|farthest| clock.since(self.time()) > farthest);
        if is_far && is_anything_known {
            return Some(ClockDoubt::Ahead);
        }
        (proven.since(clock) > MAX_DRIFT).then_some(ClockDoubt::Behind)
    }

    /// Takes the time from the wall clock.
    pub(super) fn follow(&mut self, clock: UnixTime, trust: &ClockTrust) {
        let clock = clock.as_micros();
        if clock.abs_diff(self.time) < MIN_JUMP_MICROS {
            return;
        }
        match clock.checked_sub(self.time) {
            Some(ahead) => self.jump(clock, ahead, trust),
            None => self.take_back(clock, self.time.saturating_sub(clock)),
        }
        self.time = clock;
        let (forgotten, _) = self.look_back(trust.memory);
        self.jumps.drain(..forgotten);
    }

    pub(super) fn today(&self, trust: &ClockTrust) -> Today {
        Today {
            time: self.time(),
            proven: self.proven(trust),
        }
    }

    /// The time that has passed since the wall clock showed `then`, without its later jumps.
    pub(super) fn proven_since(&self, then: UnixTime, trust: &ClockTrust) -> Duration {
        let mut start = then.as_micros();
        for jump in self.jumps.iter().filter(|jump| jump.to > then.as_micros()) {
            let is_unproven_beginning = jump.to.saturating_sub(jump.by) < micros(trust.memory);
            start = if is_unproven_beginning {
                jump.to
            } else {
                start.saturating_add(jump.by)
            };
        }
        self.time().since(UnixTime::from_micros(start))
    }

    fn proven(&self, trust: &ClockTrust) -> UnixTime {
        let (_, proven) = self.look_back(trust.min_age);
        UnixTime::from_micros(proven)
    }

    /// How many jumps do not matter any more, and the time without the others. A jump does not
    /// matter when `age` has passed since, measured without later jumps.
    fn look_back(&self, age: Duration) -> (usize, u64) {
        let mut proven = self.time;
        for (index, jump) in self.jumps.iter().enumerate().rev() {
            if proven.saturating_sub(jump.to) >= micros(age) {
                return (index.saturating_add(1), proven);
            }
            proven = proven.saturating_sub(jump.by);
        }
        (0, proven)
    }

    fn jump(&mut self, to: u64, by: u64, trust: &ClockTrust) {
        let part = micros(trust.min_age / JUMP_INTERVALS_PER_MIN_AGE).max(1);
        match self.jumps.last_mut() {
            Some(last) if last.to / part == to / part => {
                last.to = to;
                last.by = last.by.saturating_add(by);
            }
            _ => self.jumps.push(Jump { to, by }),
        }
    }

    /// The clock was set back: that much of the last jumps did not happen.
    fn take_back(&mut self, to: u64, mut by: u64) {
        for jump in self.jumps.iter_mut().rev() {
            let undone = jump.by.min(by);
            jump.by = jump.by.saturating_sub(undone);
            jump.to = jump.to.min(to);
            by = by.saturating_sub(undone);
        }
        self.jumps.retain(|jump| jump.by > 0);
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_hours(24);
    const MONTH: Duration = Duration::from_hours(24 * 30);
    const YEAR: Duration = Duration::from_hours(24 * 365);

    const CLOCK_TRUST: ClockTrust = ClockTrust {
        min_age: MONTH,
        memory: MONTH,
        farthest: Some(MONTH),
    };

    /// The start time of all tests, plus `after`.
    fn at(after: Duration) -> UnixTime {
        UnixTime::from_micros(1_700_000_000_000_000 + micros(after))
    }

    fn doubt(timeline: &Timeline, clock: UnixTime) -> Option<ClockDoubt> {
        timeline.doubt(clock, &CLOCK_TRUST)
    }

    #[test]
    fn time_off_is_proven_when_the_shortest_time_has_passed_since() {
        let mut timeline = Timeline::since(at(Duration::ZERO));
        assert_eq!(doubt(&timeline, at(5 * DAY)), None);
        timeline.follow(at(5 * DAY), &CLOCK_TRUST);
        assert_eq!(timeline.time(), at(5 * DAY));
        assert_eq!(timeline.proven(&CLOCK_TRUST), at(Duration::ZERO));
        timeline.pass(29 * DAY);
        assert_eq!(timeline.proven(&CLOCK_TRUST), at(29 * DAY));
        timeline.pass(DAY);
        assert_eq!(timeline.proven(&CLOCK_TRUST), at(MONTH + 5 * DAY));
    }

    #[test]
    fn a_clock_that_is_far_ahead_or_behind_is_doubted() {
        let timeline = Timeline::since(at(YEAR + DAY));
        assert_eq!(doubt(&timeline, at(YEAR + MONTH + DAY)), None);
        let far = at(YEAR + MONTH + 2 * DAY);
        assert_eq!(doubt(&timeline, far), Some(ClockDoubt::Ahead));
        let any = ClockTrust {
            farthest: None,
            ..CLOCK_TRUST
        };
        assert_eq!(timeline.doubt(far, &any), None);
        assert_eq!(doubt(&timeline, at(YEAR + 23 * MAX_DRIFT)), None);
        assert_eq!(doubt(&timeline, at(YEAR)), Some(ClockDoubt::Behind));
    }

    #[test]
    fn a_jump_that_is_taken_back_did_not_happen() {
        let mut timeline = Timeline::since(at(Duration::ZERO));
        timeline.follow(at(6 * DAY), &CLOCK_TRUST);
        timeline.pass(DAY);
        // Five of the six days were wrong.
        assert_eq!(doubt(&timeline, at(2 * DAY)), None);
        timeline.follow(at(2 * DAY), &CLOCK_TRUST);
        assert_eq!(timeline.time(), at(2 * DAY));
        assert_eq!(timeline.proven(&CLOCK_TRUST), at(DAY));
    }

    #[test]
    fn a_first_clock_may_be_corrected_in_both_directions() {
        for right in [Duration::ZERO, 20 * YEAR] {
            let mut timeline = Timeline::unproven(at(10 * YEAR));
            timeline.pass(DAY);
            assert_eq!(doubt(&timeline, at(right)), None);
            timeline.follow(at(right), &CLOCK_TRUST);
            assert_eq!(timeline.time(), at(right));
            assert_eq!(timeline.proven(&CLOCK_TRUST).as_micros(), micros(DAY));
            timeline.pass(MONTH);
            assert_eq!(timeline.proven(&CLOCK_TRUST), at(right + MONTH));
        }
    }

    #[test]
    fn the_number_of_remembered_jumps_is_limited() {
        let mut timeline = Timeline::since(at(Duration::ZERO));
        let hour = Duration::from_hours(1);
        // The service runs for an hour and is off for an hour.
        for start in 1..=2000 {
            timeline.pass(hour);
            timeline.follow(at(start * 2 * hour), &CLOCK_TRUST);
        }
        assert!(timeline.jumps.len() <= 2 * JUMP_INTERVALS_PER_MIN_AGE as usize + 2);
        assert_eq!(timeline.time(), at(4000 * hour));
    }
}
