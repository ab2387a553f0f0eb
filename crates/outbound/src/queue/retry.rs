//! The retry schedule: when a deferred entry is tried again, and when it expires and is bounced.

use std::time::Duration;

use cassmail_mail::{LateMail, ReversePath, UnixTime};
use cassmail_store::queue::QueueEntry;

/// The minutes between two attempts; the last number is repeated.
///
/// The first delays are for greylisting, the next for short outages (RFC 5321 4.5.4.1: two attempts
/// in the first hour). The last one keeps the cost of a long outage low.
const RETRY_MINUTES: [u64; 7] = [5, 10, 20, 40, 60, 120, 240];

/// The delay after the first attempt.
pub(crate) const FIRST_RETRY_DELAY: Duration = Duration::from_mins(RETRY_MINUTES[0]);

/// The longest delay: no entry is due later than this from now.
pub(crate) const MAX_RETRY_DELAY: Duration = Duration::from_hours(4);

/// How long a message with a null sender, such as a DSN, is tried: it is of no use later.
const MAX_DSN_LIFETIME: Duration = Duration::from_hours(24);

/// No entry is tried for longer than this after its acceptance: stores remove what has been in a
/// queue for nine days.
const MAX_QUEUE_TIME: Duration = Duration::from_hours(8 * 24);

/// How long entries are tried.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RetryRule {
    /// The time from the acceptance of a message until it is bounced.
    pub(crate) lifetime: Duration,
}

impl RetryRule {
    /// When an entry is bounced if its servers have not accepted it.
    pub(crate) fn expiry(self, entry: &QueueEntry) -> UnixTime {
        let lifetime = match entry.reverse_path {
            ReversePath::Null => self.lifetime.min(MAX_DSN_LIFETIME),
            ReversePath::Mailbox(_) => self.lifetime,
        };
        let last = begun_at(entry).after(MAX_QUEUE_TIME);
        let expiry = released_at(entry).after(lifetime).min(last);
        deadline(entry).map_or(expiry, |deadline| deadline.min(expiry))
    }

    /// When a deferred entry is due again after an attempt that ends now. `random` adds jitter for
    /// entries that failed together; `pause` is how long its servers are paused.
    pub(crate) fn next(
        self,
        entry: &QueueEntry,
        now: UnixTime,
        pause: Duration,
        random: u64,
    ) -> UnixTime {
        let wait = wait(now.since(begun_at(entry)), entry.attempts);
        let due = now.after(with_jitter(wait, pause, random));
        let expiry = self.expiry(entry);
        // The last attempt is made at the end of the lifetime.
        if expiry > now { due.min(expiry) } else { due }
    }

    /// When a deferred entry that was not read is due again, judged by the time of its acceptance.
    /// None if it has to be read, since it may expire before its next attempt.
    pub(crate) fn next_unread(
        self,
        accepted_at: UnixTime,
        now: UnixTime,
        pause: Duration,
        random: u64,
    ) -> Option<UnixTime> {
        let age = now.since(accepted_at);
        let lifetime = self.lifetime.min(MAX_DSN_LIFETIME);
        let is_young = age.saturating_add(MAX_RETRY_DELAY) < lifetime;
        is_young.then(|| now.after(with_jitter(wait(age, u32::MAX), pause, random)))
    }
}

/// The time until the next attempt. `random` adds up to a tenth of the delay, and never shortens
/// it: most servers greylist for five minutes.
fn with_jitter(wait: Duration, pause: Duration, random: u64) -> Duration {
    let tenth = u64::try_from(wait.as_micros() / 10).unwrap_or(u64::MAX);
    let jitter = Duration::from_micros(random % tenth.max(1));
    wait.max(pause).saturating_add(jitter).min(MAX_RETRY_DELAY)
}

/// When the first attempt could be made: senders can hold their messages back (RFC 4865).
pub(crate) fn released_at(entry: &QueueEntry) -> UnixTime {
    let begun_at = begun_at(entry);
    let release_at = entry.options.release_at;
    release_at.map_or(begun_at, |release_at| release_at.max(begun_at))
}

/// Whether the sender's deadline for the delivery has passed (DELIVERBY, RFC 2852).
pub(crate) fn is_late(entry: &QueueEntry, now: UnixTime) -> bool {
    deadline(entry).is_some_and(|deadline| now >= deadline)
}

fn deadline(entry: &QueueEntry) -> Option<UnixTime> {
    let by = entry.options.message.deliver_by?;
    let is_returned = by.late == LateMail::Return;
    is_returned.then(|| begun_at(entry).after(by.left()))
}

/// When a message was accepted. The time in its ID agrees with the store, so a clock that jumps by
/// years makes no message old. If that time was in the future, the first attempt gives the right
/// one.
pub(crate) fn begun_at(entry: &QueueEntry) -> UnixTime {
    let accepted = entry.id.message.minted_at();
    let first = entry.history.first();
    first.map_or(accepted, |first| accepted.min(first.at))
}

/// The delay after an attempt, by the age of the message or by the number of earlier attempts,
/// whichever gives the shorter one. Servers that accept few recipients per transaction need many
/// attempts in a minute, and an entry that had to wait for its first attempt may meet greylisting.
fn wait(age: Duration, attempts: u32) -> Duration {
    let last = RETRY_MINUTES.len() - 1;
    let by_attempts = usize::try_from(attempts).unwrap_or(last).min(last);
    let mut sum = Duration::ZERO;
    let is_over = |minutes: &u64| {
        sum += Duration::from_mins(*minutes);
        age >= sum
    };
    let by_age = RETRY_MINUTES
        .iter()
        .copied()
        .take_while(is_over)
        .count()
        .min(last);
    Duration::from_mins(RETRY_MINUTES[by_attempts.min(by_age)])
}

#[cfg(test)]
mod tests {
    use cassmail_mail::RemoteReply;
    use cassmail_store::queue::AttemptRecord;

    use super::*;
    use crate::testing::{ACCEPTED_AT, entry};

    const RULE: RetryRule = RetryRule {
        lifetime: Duration::from_hours(120),
    };

    /// The attempts of an entry that always fails, in minutes after its acceptance.
    fn attempts(entry: &mut QueueEntry, random: u64) -> Vec<u64> {
        let begun = begun_at(entry);
        let mut now = begun;
        let mut minutes = Vec::new();
        while now < RULE.expiry(entry) {
            minutes.push(now.since(begun).as_secs() / 60);
            now = RULE.next(entry, now, Duration::ZERO, random);
            entry.attempts += 1;
        }
        minutes
    }

    /// RFC 5321 4.5.4.1.
    #[test]
    fn attempts_are_frequent_at_first_and_then_every_four_hours() {
        let minutes = attempts(&mut entry("a@far.example"), 0);
        assert_eq!(minutes[..7], [0, 5, 15, 35, 75, 135, 255]);
        assert!((30..=40).contains(&minutes.len()), "{}", minutes.len());
        for random in [0, u64::MAX] {
            let minutes = attempts(&mut entry("a@far.example"), random);
            assert!((30..=40).contains(&minutes.len()), "{}", minutes.len());
            assert!(minutes.windows(2).all(|two| two[1] - two[0] <= 240));
        }
    }

    #[test]
    fn many_attempts_in_the_first_minute_do_not_delay_the_next_one() {
        let mut entry = entry("a@far.example");
        entry.attempts = 99;
        let now = begun_at(&entry).after(Duration::from_secs(50));
        let due = RULE.next(&entry, now, Duration::ZERO, 0);
        assert_eq!(due.since(now), Duration::from_mins(5));
    }

    #[test]
    fn the_first_refusal_of_an_old_entry_may_be_greylisting() {
        let entry = entry("a@far.example");
        let now = begun_at(&entry).after(Duration::from_hours(3));
        let due = RULE.next(&entry, now, Duration::ZERO, 0);
        assert_eq!(due.since(now), Duration::from_mins(5));
    }

    #[test]
    fn an_entry_is_not_due_before_its_servers_want_mail_again() {
        let entry = entry("a@far.example");
        let now = begun_at(&entry);
        let due = RULE.next(&entry, now, Duration::from_mins(30), 7);
        assert!(due.since(now) >= Duration::from_mins(30));
    }

    #[test]
    fn an_entry_that_is_not_read_is_due_at_the_same_time_until_it_is_old() {
        let mut entry = entry("a@far.example");
        let accepted = begun_at(&entry);
        for hours in [0, 1, 3, 19] {
            entry.attempts = 99;
            let now = accepted.after(Duration::from_hours(hours));
            let pause = Duration::from_mins(20);
            let due = RULE.next_unread(accepted, now, pause, 77);
            assert_eq!(due, Some(RULE.next(&entry, now, pause, 77)), "{hours}");
        }
        let now = accepted.after(Duration::from_hours(20));
        assert_eq!(RULE.next_unread(accepted, now, Duration::ZERO, 0), None);
    }

    #[test]
    fn a_report_is_given_up_after_a_day() {
        let mut dsn = entry("a@far.example");
        dsn.reverse_path = ReversePath::Null;
        let lifetime = RULE.expiry(&dsn).since(begun_at(&dsn));
        assert_eq!(lifetime, Duration::from_hours(24));
    }

    /// RFC 2852.
    #[test]
    fn a_message_with_a_deadline_is_returned_then_and_not_delivered() {
        let mut entry = entry("a@far.example");
        let at = |minutes| ACCEPTED_AT.after(Duration::from_mins(minutes));
        for (by, expiry) in [
            ("3600;R", at(60)),
            ("3600;N", at(120 * 60)),
            ("999999999;R", at(120 * 60)),
        ] {
            entry.options.message.deliver_by = by.parse().ok();
            assert_eq!(RULE.expiry(&entry), expiry, "{by}");
            assert_eq!(is_late(&entry, at(60)), by == "3600;R", "{by}");
            assert!(!is_late(&entry, at(59)));
        }
    }

    /// RFC 4865.
    #[test]
    fn the_lifetime_of_a_message_that_was_held_back_begins_with_its_release() {
        let mut entry = entry("a@far.example");
        let at = |hours| ACCEPTED_AT.after(Duration::from_hours(hours));
        entry.options.release_at = Some(at(48));
        assert_eq!(RULE.expiry(&entry), at(48 + 120));
        let longer = RetryRule {
            lifetime: Duration::from_hours(168),
        };
        assert_eq!(longer.expiry(&entry), at(192));
    }

    #[test]
    fn a_message_from_a_wrong_future_is_as_old_as_its_first_attempt() {
        let mut entry = entry("a@far.example");
        let right = UnixTime::from_micros(1_000_000);
        entry.history.push(AttemptRecord {
            at: right,
            server: String::new(),
            reply: RemoteReply::new(450, None, ""),
        });
        assert_eq!(begun_at(&entry), right);
    }
}
