//! Retention rules: which messages may stay, and which are due.

use std::num::NonZeroU32;
use std::time::Duration;

use cassmail_mail::{MaildropEntry, MessageId, UnixTime};
use cassmail_store::directory::{Bound, Retention};

use super::timeline::Today;

/// Whole days, at least one: EXPIRE 0 means something else (RFC 2449 6.7).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Days(pub NonZeroU32);

/// Whether old mail is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetentionMode {
    /// Retention removes nothing.
    Off,
    /// Retention removes nothing, but logs what is due.
    Observe,
    /// Retention removes what is due.
    Remove,
}

/// Options of retention.
#[derive(Debug, Clone)]
pub struct RetentionOptions {
    /// Whether old mail is removed.
    pub mode: RetentionMode,
    /// No mail that is younger is removed, whatever the rules say.
    pub min_age: Days,
    /// The rule where neither domain nor account has one.
    pub standard: RetentionLimits,
    /// The time from the end of a pass to the next one.
    pub pass_interval: Duration,
    /// At most this many accounts are checked per second.
    pub accounts_per_second: u32,
}

/// How much mail may stay in a mailbox.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RetentionLimits {
    /// Mail of this age is due.
    pub age: Option<Days>,
    /// At most this many messages may stay.
    pub messages: Option<u64>,
    /// At most this many octets may stay.
    pub octets: Option<u64>,
}

/// The rule of an account, with the minimum age, which applies to all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetentionRule {
    limits: RetentionLimits,
    min_age: Days,
}

impl Days {
    pub(super) fn duration(self) -> Duration {
        Duration::from_secs(u64::from(self.0.get()) * 24 * 60 * 60)
    }
}

impl RetentionLimits {
    /// These limits, except for those that `retention` sets.
    fn under(self, retention: Retention) -> Self {
        let number = |above: Option<u64>, own: Option<Bound>| match own {
            None => above,
            Some(Bound::None) => None,
            Some(Bound::At(number)) => Some(number.get()),
        };
        Self {
            age: match retention.days {
                None => self.age,
                Some(Bound::None) => None,
                // More days than fit are cut to the maximum, which is as good as for ever.
                Some(Bound::At(days)) => Some(Days(days.try_into().unwrap_or(NonZeroU32::MAX))),
            },
            messages: number(self.messages, retention.messages),
            octets: number(self.octets, retention.octets),
        }
    }

    fn are_none(self) -> bool {
        self == Self::default()
    }
}

impl RetentionOptions {
    /// The rule of an account.
    pub fn of(&self, domain: Retention, account: Retention) -> RetentionRule {
        let mut limits = self.standard.under(domain).under(account);
        limits.age = limits.age.map(|age| age.max(self.min_age));
        RetentionRule {
            limits,
            min_age: self.min_age,
        }
    }

    /// The days that EXPIRE announces before login: the lowest number that any account may have.
    pub fn min_expire_days(&self) -> Option<NonZeroU32> {
        (self.mode == RetentionMode::Remove).then_some(self.min_age.0)
    }

    /// The days that EXPIRE announces to an account.
    pub fn days_of(&self, domain: Retention, account: Retention) -> Option<NonZeroU32> {
        let rule = self.of(domain, account);
        self.min_expire_days().and_then(|_| rule.kept_for())
    }
}

impl RetentionRule {
    /// The limits that apply.
    pub fn limits(&self) -> RetentionLimits {
        self.limits
    }

    /// All mail stays for at least this many days; none: for ever.
    pub fn kept_for(&self) -> Option<NonZeroU32> {
        let is_counted = self.limits.messages.is_some() || self.limits.octets.is_some();
        if is_counted {
            return Some(self.min_age.0);
        }
        self.limits.age.map(|age| age.0)
    }

    /// Whether all mail stays for ever.
    pub fn keeps_all(&self) -> bool {
        self.limits.are_none()
    }

    /// Whether a message of this time may be due already, depending on what else is there.
    pub fn may_remove(&self, received_at: UnixTime, now: UnixTime) -> bool {
        let age = now.since(received_at);
        let is_counted = self.limits.messages.is_some() || self.limits.octets.is_some();
        let is_too_old = |days: Days| age >= days.duration();
        self.limits.age.is_some_and(is_too_old) || (is_counted && is_too_old(self.min_age))
    }

    /// The messages of a mailbox that are due; `entries` has the order of arrival. First those that
    /// are too old, then the oldest of the rest, as long as the other limits are exceeded. No
    /// message is due before the shortest time is proven to have passed.
    pub fn due(&self, entries: &[MaildropEntry], today: Today) -> Vec<MessageId> {
        let is_older = |entry: &MaildropEntry, days: Days, now: UnixTime| {
            let age = now.since(entry.id.minted_at());
            age >= days.duration()
        };
        let mut messages = entries.len() as u64;
        let sizes = entries.iter().map(|entry| entry.size);
        let mut octets = sizes.fold(0_u64, u64::saturating_add);
        let mut due = Vec::new();
        for entry in entries {
            if !is_older(entry, self.min_age, today.proven) {
                continue;
            }
            let age = self.limits.age;
            let is_too_old = age.is_some_and(|age| is_older(entry, age, today.time));
            let too_many = self.limits.messages.is_some_and(|max| messages > max);
            let too_much = self.limits.octets.is_some_and(|max| octets > max);
            if is_too_old || too_many || too_much {
                messages -= 1;
                octets = octets.saturating_sub(entry.size);
                due.push(entry.id);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{IdMinter, NodeId};

    use super::*;

    const DAY: u64 = 24 * 60 * 60 * 1_000_000;

    fn days(count: u32) -> Days {
        Days(NonZeroU32::new(count).unwrap())
    }

    fn options(standard: RetentionLimits) -> RetentionOptions {
        RetentionOptions {
            mode: RetentionMode::Remove,
            min_age: days(7),
            standard,
            pass_interval: Duration::from_secs(1),
            accounts_per_second: 1,
        }
    }

    fn rule(limits: RetentionLimits) -> RetentionRule {
        options(limits).of(Retention::default(), Retention::default())
    }

    const NONE: [u64; 0] = [];

    const NOW: u64 = 1000 * DAY;

    fn today(now: u64) -> Today {
        let time = UnixTime::from_micros(now);
        Today { time, proven: time }
    }

    /// Messages of these ages in days, each of ten octets; the oldest come first.
    fn maildrop(ages: &[u64]) -> Vec<MaildropEntry> {
        let minter = IdMinter::new(NodeId::from_random(1));
        let entry = |age: &u64| MaildropEntry {
            id: minter.mint(UnixTime::from_micros(NOW - age * DAY)),
            size: 10,
            surrogate_size: None,
            imported_uidl: None,
        };
        ages.iter().map(entry).collect()
    }

    /// The ages of what is due.
    fn due(limits: RetentionLimits, ages: &[u64]) -> Vec<u64> {
        let entries = maildrop(ages);
        let due = rule(limits).due(&entries, today(NOW));
        let position = |id| entries.iter().position(|entry| entry.id == id).unwrap();
        due.into_iter().map(|id| ages[position(id)]).collect()
    }

    #[test]
    fn without_limits_nothing_is_ever_due() {
        assert!(rule(RetentionLimits::default()).keeps_all());
        assert_eq!(rule(RetentionLimits::default()).kept_for(), None);
        assert_eq!(due(RetentionLimits::default(), &[999, 500, 1]), NONE);
    }

    #[test]
    fn mail_is_due_when_it_is_as_old_as_the_limit() {
        let limits = RetentionLimits {
            age: Some(days(30)),
            ..RetentionLimits::default()
        };
        assert_eq!(rule(limits).kept_for().unwrap().get(), 30);
        assert_eq!(due(limits, &[31, 30, 29, 1]), [31, 30]);
    }

    #[test]
    fn of_too_many_the_oldest_are_due_but_never_before_the_shortest_time() {
        let limits = RetentionLimits {
            messages: Some(2),
            ..RetentionLimits::default()
        };
        assert_eq!(rule(limits).kept_for().unwrap().get(), 7);
        assert_eq!(due(limits, &[50, 40, 30, 20]), [50, 40]);
        assert_eq!(due(limits, &[50, 6, 5, 4, 3]), [50]);
        assert_eq!(due(limits, &[7, 6, 5]), [7]);
        assert_eq!(due(limits, &[50, 40]), NONE);
    }

    #[test]
    fn of_too_much_the_oldest_are_due() {
        let limits = RetentionLimits {
            octets: Some(25),
            ..RetentionLimits::default()
        };
        assert_eq!(due(limits, &[50, 40, 30]), [50]);
        assert_eq!(due(limits, &[50, 40]), NONE);
        let nothing = RetentionLimits {
            octets: Some(1),
            ..RetentionLimits::default()
        };
        assert_eq!(due(nothing, &[50, 40, 6]), [50, 40]);
    }

    #[test]
    fn messages_that_are_too_old_do_not_count_for_other_limits() {
        let limits = RetentionLimits {
            age: Some(days(30)),
            messages: Some(2),
            octets: None,
        };
        assert_eq!(due(limits, &[50, 40, 20, 10]), [50, 40]);
        assert_eq!(due(limits, &[50, 20, 10, 9]), [50, 20]);
    }

    #[test]
    fn no_age_is_below_the_shortest_time() {
        let limits = RetentionLimits {
            age: Some(days(1)),
            ..RetentionLimits::default()
        };
        assert_eq!(rule(limits).kept_for().unwrap().get(), 7);
        assert_eq!(due(limits, &[8, 7, 6]), [8, 7]);
    }

    #[test]
    fn mail_of_a_clock_that_is_ahead_is_not_old() {
        let limits = RetentionLimits {
            age: Some(days(7)),
            messages: Some(1),
            octets: Some(1),
        };
        let entries = maildrop(&[1, 0]);
        let before = today(NOW - 500 * DAY);
        assert_eq!(rule(limits).due(&entries, before), []);
    }

    #[test]
    fn nothing_is_due_before_the_shortest_time_is_proven_to_have_passed() {
        let limits = RetentionLimits {
            age: Some(days(30)),
            messages: Some(1),
            octets: Some(1),
        };
        let entries = maildrop(&[60, 40, 2]);
        // The clock went ahead by 50 days.
        let today = Today {
            proven: UnixTime::from_micros(NOW - 50 * DAY),
            ..today(NOW)
        };
        assert_eq!(rule(limits).due(&entries, today), [entries[0].id]);
    }

    #[test]
    fn the_nearest_rule_counts_for_each_limit() {
        let standard = RetentionLimits {
            age: Some(days(30)),
            messages: Some(100),
            octets: None,
        };
        let domain = Retention {
            days: Some(Bound::from(60)),
            octets: Some(Bound::from(5)),
            messages: None,
        };
        let account = Retention {
            days: Some(Bound::None),
            octets: None,
            messages: Some(Bound::from(9)),
        };
        let limits = |domain, account| options(standard).of(domain, account).limits();
        let neither = Retention::default();
        assert_eq!(limits(neither, neither), standard);
        let of_domain = RetentionLimits {
            age: Some(days(60)),
            messages: Some(100),
            octets: Some(5),
        };
        assert_eq!(limits(domain, neither), of_domain);
        let of_both = RetentionLimits {
            age: None,
            messages: Some(9),
            octets: Some(5),
        };
        assert_eq!(limits(domain, account), of_both);
    }

    #[test]
    fn expire_is_announced_only_where_mail_is_removed() {
        let mut options = options(RetentionLimits {
            age: Some(days(30)),
            ..RetentionLimits::default()
        });
        let neither = Retention::default();
        let forever = Retention {
            days: Some(Bound::None),
            ..neither
        };
        assert_eq!(options.min_expire_days().map(NonZeroU32::get), Some(7));
        let own = options.days_of(neither, neither);
        assert_eq!(own.map(NonZeroU32::get), Some(30));
        assert_eq!(options.days_of(neither, forever), None);
        for mode in [RetentionMode::Off, RetentionMode::Observe] {
            options.mode = mode;
            assert_eq!(options.min_expire_days(), None);
            assert_eq!(options.days_of(neither, neither), None);
        }
    }
}
