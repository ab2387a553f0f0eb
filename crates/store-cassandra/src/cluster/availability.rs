//! Detects that Cassandra does not answer in this data center.
//!
//! The rule: it does not when requests that need only this data center have failed for five
//! seconds, the last of them at the end of that time, and none has succeeded in between. A single
//! failure does not count, nor does a time without requests; the beats of `membership.rs` make sure
//! that there are requests. On an idle node all of them may be for one partition without a quorum,
//! so the node also reads random partitions while requests fail.

use std::time::Duration;

use cassmail_mail::Moment;
use parking_lot::Mutex;

/// Requests have to fail for this long before Cassandra counts as silent.
const MIN_OUTAGE_DURATION: Duration = Duration::from_secs(5);

/// While requests fail, the time before each read of a random partition.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Availability {
    failing: Mutex<Option<Failing>>,
}

/// Requests fail, and none has succeeded since.
#[derive(Clone, Copy)]
struct Failing {
    since: Moment,
    last: Moment,
    probed_at: Moment,
    /// The password or certificate that was refused most recently.
    refusal: Option<&'static str>,
}

impl Failing {
    fn is_long(self) -> bool {
        self.last.since(self.since) >= MIN_OUTAGE_DURATION
    }
}

impl Availability {
    /// A quorum of this data center has answered.
    pub(crate) fn answered(&self) {
        let before = self.with(Option::take);
        if before.is_some_and(Failing::is_long) {
            tracing::info!(event = crate::REACH, "Cassandra responding again");
        }
    }

    /// A request that needs a quorum of this data center has failed.
    pub(crate) fn failed(&self, now: Moment, refusal: Option<&'static str>) {
        let (before, after) = self.with(|failing| {
            let before = *failing;
            let after = Failing {
                since: before.map_or(now, |before| before.since),
                last: now,
                probed_at: before.map_or(now, |before| before.probed_at),
                refusal: refusal.or(before.and_then(|before| before.refusal)),
            };
            *failing = Some(after);
            (before, after)
        });
        if after.is_long() && !before.is_some_and(Failing::is_long) {
            tracing::error!(
                event = crate::REACH,
                "Cassandra not responding in this data center, no mail can be stored or read"
            );
        }
    }

    /// Whether the caller has to read a random partition now.
    pub(crate) fn begin_probe(&self, now: Moment) -> bool {
        self.with(|failing| match failing {
            Some(failing) if now.since(failing.probed_at) >= PROBE_INTERVAL => {
                failing.probed_at = now;
                true
            }
            _ => false,
        })
    }

    /// Why requests fail, for people.
    pub(crate) fn cause(&self, needs_all_replicas: bool) -> &'static str {
        match self.with(|failing| (*failing)?.refusal) {
            Some(refusal) => refusal,
            None if needs_all_replicas => {
                "a replica is missing, and all are needed until they are confirmed"
            }
            None => "Cassandra does not respond in this data center",
        }
    }

    pub(crate) fn is_silent(&self) -> bool {
        self.with(|failing| failing.is_some_and(Failing::is_long))
    }

    fn with<T>(&self, step: impl FnOnce(&mut Option<Failing>) -> T) -> T {
        step(&mut self.failing.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment(Duration::from_secs(seconds))
    }

    #[test]
    fn cassandra_is_silent_after_five_seconds_of_failures_until_a_success() {
        let availability = Availability::default();
        for (now, is_silent) in [(100, false), (104, false), (105, true), (110, true)] {
            availability.failed(at(now), None);
            assert_eq!(availability.is_silent(), is_silent, "{now}");
        }
        availability.answered();
        assert!(!availability.is_silent());
    }

    #[test]
    fn a_success_in_between_restarts_the_five_seconds() {
        let availability = Availability::default();
        availability.failed(at(100), None);
        availability.answered();
        availability.failed(at(106), None);
        assert!(!availability.is_silent());
    }
}
