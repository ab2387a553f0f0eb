//! Remembers when the faults of a run excuse what, so that the checker need not believe a server
//! that calls itself degraded, or accept every temporary error.

use std::ops::RangeInclusive;
use std::time::Duration;

/// After this time, all nodes of Cassandra and of cassmail have noticed that a fault has ended.
const DETECTION_TIME: Duration = Duration::from_secs(50);

/// The promise: after this time without faults, all that was delayed or stuck is under way again.
pub(crate) const MAX_RECOVERY_TIME: Duration = Duration::from_mins(3);

/// What a fault excuses. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Excuse {
    /// A change may reach some mailboxes or data centers only after its acknowledgement.
    Delay,
    /// Mail may be deferred. Logins and changes of settings still work.
    Deferral,
    /// Anything may fail with a temporary error.
    Failure,
}

/// The periods of the faults so far.
#[derive(Default)]
pub(crate) struct Outages(Vec<(Excuse, RangeInclusive<Duration>)>);

impl Outages {
    pub(crate) fn add(&mut self, excuse: Excuse, period: RangeInclusive<Duration>) {
        self.0.push((excuse, period));
    }

    /// All machines are suspended for a time that does not count for the faults under way.
    pub(crate) fn suspended(&mut self, now: Duration, lasting: Duration) {
        let postpone = |time: &Duration| if *time > now { *time + lasting } else { *time };
        for (_, period) in &mut self.0 {
            *period = postpone(period.start())..=postpone(period.end());
        }
        self.add(Excuse::Failure, now..=now + lasting);
    }

    /// All faults end now.
    pub(crate) fn end(&mut self, now: Duration) {
        for (_, period) in &mut self.0 {
            *period = now.min(*period.start())..=now.min(*period.end());
        }
    }

    /// Whether an operation in this period has this excuse.
    pub(crate) fn allow(&self, excuse: Excuse, operation: RangeInclusive<Duration>) -> bool {
        let aftermath = match excuse {
            Excuse::Delay => MAX_RECOVERY_TIME,
            Excuse::Deferral | Excuse::Failure => DETECTION_TIME,
        };
        self.0.iter().any(|(given, period)| {
            *given >= excuse
                && period.start() <= operation.end()
                && *operation.start() <= *period.end() + aftermath
        })
    }
}
