//! Which changes of one setting may stay, by the rules of `docs/manual/durability.md`.
//!
//! The checker does not know what a node has read. So a change is ruled out only if another one
//! takes precedence however the messages between the nodes have travelled.

use std::ops::RangeInclusive;
use std::time::Duration;

use cassmail_mail::UnixTime;

/// Clocks decide only between changes that are at least this far apart.
const CLOCK_RESOLUTION: Duration = Duration::from_secs(1);

/// What has become of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It is under way, or has failed so that it may take effect at any time.
    Uncertain,
    /// The reply says that nothing was changed.
    Refused,
    /// Its own data center has the change.
    Here,
    /// All data centers have the change.
    Everywhere,
}

/// Who has given a command, where and when.
#[derive(Debug, Clone)]
pub(crate) struct Command {
    /// Whether it is about the login that gives it; otherwise an administrator does.
    pub(crate) is_by_user: bool,
    pub(crate) data_center: usize,
    /// From its beginning to its reply, in true time.
    pub(crate) period: RangeInclusive<Duration>,
    /// What the clock of its node can have shown in that period.
    pub(crate) clock: RangeInclusive<UnixTime>,
    pub(crate) fate: Fate,
}

impl Command {
    pub(crate) fn is_acknowledged(&self) -> bool {
        matches!(self.fate, Fate::Here | Fate::Everywhere)
    }

    /// Whether its node has certainly read the change of `earlier`.
    pub(super) fn has_seen(&self, earlier: &Self) -> bool {
        let is_here = earlier.is_acknowledged() && earlier.data_center == self.data_center;
        (is_here || earlier.fate == Fate::Everywhere) && earlier.period.end() < self.period.start()
    }
}

/// When which data center was cut off from all others.
#[derive(Default)]
pub(crate) struct Cuts(Vec<(usize, RangeInclusive<Duration>)>);

impl Cuts {
    pub(crate) fn begin(&mut self, data_center: usize, now: Duration) {
        self.0.push((data_center, now..=Duration::MAX));
    }

    /// Ends the cut of one data center, or of all.
    pub(crate) fn end(&mut self, data_center: Option<usize>, now: Duration) {
        for (cut_off, period) in &mut self.0 {
            if data_center.is_none_or(|it| it == *cut_off) {
                *period = *period.start()..=now.min(*period.end());
            }
        }
    }

    /// The data centers that were cut off for all the time from one command to the end of another.
    pub(super) fn during(&self, from: &Command, to: &Command) -> impl Iterator<Item = usize> {
        let (start, end) = (*from.period.start(), *to.period.end());
        let cuts = self.0.iter();
        cuts.filter(move |(_, cut)| *cut.start() < start && end < *cut.end())
            .map(|(data_center, _)| *data_center)
    }

    /// Whether the node of `reader` can have read the change of `other`.
    pub(super) fn may_have_seen(&self, reader: &Command, other: &Command) -> bool {
        let separates = |cut_off| (reader.data_center == cut_off) != (other.data_center == cut_off);
        other.period.start() <= reader.period.end() && !self.during(other, reader).any(separates)
    }

    /// Whether `winner` takes precedence over `loser`, among `all` changes of their setting.
    pub(super) fn overrides(&self, winner: &Command, loser: &Command, all: &[&Command]) -> bool {
        if !winner.is_acknowledged() {
            return false;
        }
        if winner.has_seen(loser) {
            return true;
        }
        let all_seen = all.iter().filter(|it| self.may_have_seen(loser, it));
        let mut seen = all_seen.filter(|it| !it.is_by_user);
        match (winner.is_by_user, loser.is_by_user) {
            (true, _) => false,
            // Rule 4. A user's change takes the place of what its node has read.
            (false, true) => seen.all(|basis| self.overrides(winner, basis, all)),
            // Rule 1. A change is later than its clock, and than all that its node has read.
            (false, false) => {
                seen.all(|it| winner.clock.start().since(*it.clock.end()) >= CLOCK_RESOLUTION)
            }
        }
    }
}
