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
    /// The command is under way, or has failed so that it may take effect at any time.
    Uncertain,
    /// The reply says that nothing was changed.
    Refused,
    /// The data center of the command has the change.
    Here,
    /// All data centers have the change.
    Everywhere,
}

/// Who has given a command, where and when.
#[derive(Debug, Clone)]
pub(crate) struct Command {
    /// Whether a login changes its own settings. Otherwise the author is an administrator.
    pub(crate) is_by_user: bool,
    pub(crate) data_center: usize,
    /// From the start of the command to its reply, in true time.
    pub(crate) period: RangeInclusive<Duration>,
    /// The times that the node's clock can have shown during the command.
    pub(crate) clock: RangeInclusive<UnixTime>,
    pub(crate) fate: Fate,
}

impl Command {
    pub(crate) fn is_acknowledged(&self) -> bool {
        matches!(self.fate, Fate::Here | Fate::Everywhere)
    }

    /// Whether the node of this command has certainly read the change of `earlier`.
    pub(super) fn has_seen(&self, earlier: &Self) -> bool {
        let is_here = earlier.is_acknowledged() && earlier.data_center == self.data_center;
        (is_here || earlier.fate == Fate::Everywhere) && earlier.period.end() < self.period.start()
    }

    /// Whether neither command is certain to have seen the other.
    pub(super) fn may_be_concurrent_with(&self, other: &Self) -> bool {
        !self.has_seen(other) && !other.has_seen(self)
    }
}

/// A network partition that isolates one data center from all others.
struct Cut {
    data_center: usize,
    period: RangeInclusive<Duration>,
}

/// All cuts of a run.
#[derive(Default)]
pub(crate) struct Cuts(Vec<Cut>);

impl Cuts {
    pub(crate) fn begin(&mut self, data_center: usize, now: Duration) {
        self.0.push(Cut {
            data_center,
            period: now..=Duration::MAX,
        });
    }

    /// Ends the cut of one data center, or of all.
    pub(crate) fn end(&mut self, data_center: Option<usize>, now: Duration) {
        for cut in &mut self.0 {
            if data_center.is_none_or(|number| number == cut.data_center) {
                cut.period = *cut.period.start()..=now.min(*cut.period.end());
            }
        }
    }

    /// Whether a data center was cut off for a whole period.
    pub(crate) fn cover(&self, period: &RangeInclusive<Duration>) -> bool {
        self.0
            .iter()
            .any(|cut| cut.period.start() < period.start() && period.end() < cut.period.end())
    }

    /// The data centers that were cut off from the start of `from` to the end of `to`.
    pub(super) fn during(&self, from: &Command, to: &Command) -> impl Iterator<Item = usize> {
        let start = *from.period.start();
        let end = *to.period.end();
        self.0
            .iter()
            .filter(move |cut| *cut.period.start() < start && end < *cut.period.end())
            .map(|cut| cut.data_center)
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

        // The administrators' changes on which the loser may be based.
        let mut bases = all
            .iter()
            .filter(|command| self.may_have_seen(loser, command) && !command.is_by_user);
        match (winner.is_by_user, loser.is_by_user) {
            (true, _) => false,
            // Rule 4. A user's change has the rank of the change that its node has read.
            (false, true) => bases.all(|basis| self.overrides(winner, basis, all)),
            // Rule 1. A change's timestamp is after its node's clock, and after all that it read.
            (false, false) => bases
                .all(|basis| winner.clock.start().since(*basis.clock.end()) >= CLOCK_RESOLUTION),
        }
    }
}
