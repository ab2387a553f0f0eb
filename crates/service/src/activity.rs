//! Notes when clients were last served, so that long work can leave them room.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cassmail_mail::Moment;

/// Clients count as being served for this long after an event in a session.
const ACTIVITY_TTL: Duration = Duration::from_secs(1);

/// Until when clients count as being served, in microseconds of the steady time.
#[derive(Debug, Default)]
pub(crate) struct Activity(AtomicU64);

impl Activity {
    /// Notes an event in a session.
    pub(crate) fn note(&self, now: Moment) {
        self.0
            .store(micros(now.after(ACTIVITY_TTL)), Ordering::Relaxed);
    }

    /// How long a step that began then has to rest now: as long as it took, if clients are being
    /// served, so that it leaves them half of the time. Many virtual machines have a share of the
    /// processors for each tenth of a second. When it is used up, everything on them has to wait.
    pub(crate) fn rest(&self, begun_at: Moment, now: Moment) -> Duration {
        if micros(now) < self.0.load(Ordering::Relaxed) {
            now.since(begun_at)
        } else {
            Duration::ZERO
        }
    }
}

fn micros(moment: Moment) -> u64 {
    u64::try_from(moment.0.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_rests_only_while_clients_are_served() {
        let at = |millis| Moment(Duration::from_millis(millis));
        let activity = Activity::default();
        assert_eq!(activity.rest(at(10), at(15)), Duration::ZERO);
        activity.note(at(12));
        assert_eq!(activity.rest(at(10), at(15)), Duration::from_millis(5));
        assert_eq!(activity.rest(at(1007), at(1011)), Duration::from_millis(4));
        assert_eq!(activity.rest(at(1007), at(1012)), Duration::ZERO);
    }
}
