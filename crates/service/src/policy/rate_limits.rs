//! Rate limits of messages and recipients: by source, and by account after a login. The caller
//! passes the time; the tables are bounded.

use cassmail_mail::{AccountId, Address, LruMap, Moment};
use cassmail_store::directory::{Bound, SendingLimits};
use cassmail_store::sets::SenderPattern;
use cassmail_telemetry::Limit;
use cassmail_wire::{Rate, Source, TokenBucket};
use parking_lot::Mutex;

/// Messages that one return address passes on in a day. Everyone who gets forwarded mail knows
/// such an address, and could use it to reach its owner through this server.
const MAX_RETURNS_PER_DAY: u32 = 100;

/// Rate limits of messages and recipients.
#[derive(Debug, Clone, Copy)]
pub struct RateOptions {
    /// Messages of a source that has not logged in.
    pub messages_per_source: Rate,
    /// Recipients that such a source names, accepted or not.
    pub recipients_per_source: Rate,
    /// Messages of an account.
    pub messages_per_account: Rate,
    /// Recipients that an account names.
    pub recipients_per_account: Rate,
    /// Recipients at other servers of an account's messages that are accepted.
    pub remote_recipients_per_account: Rate,
    /// Recipients at other servers to which aliases forward the messages of a source.
    pub forwards_per_source: Rate,
    /// How many sources and accounts are remembered, each.
    pub capacity: usize,
}

impl Default for RateOptions {
    fn default() -> Self {
        Self {
            messages_per_source: Rate::per_minute(600),
            recipients_per_source: Rate::per_minute(6000),
            messages_per_account: Rate::per_hour(1000),
            recipients_per_account: Rate::per_hour(5000),
            remote_recipients_per_account: Rate::per_day(500),
            forwards_per_source: Rate::per_day(10_000),
            capacity: 100_000,
        }
    }
}

/// The source or account whose messages are counted.
#[derive(Debug, Clone)]
pub(crate) enum MailSource {
    /// A source that has not logged in.
    Source(Source),
    /// An account that has logged in.
    Account(SendingAccount),
    /// A source to which no limit applies.
    Exempt,
}

/// An account whose messages are counted.
#[derive(Debug, Clone)]
pub(crate) struct SendingAccount {
    address: Address,
    /// What is set for the account or its domain.
    limits: SendingLimits,
    /// Whether it sends from a network to which the limits of the configuration do not apply.
    is_exempt: bool,
}

impl MailSource {
    pub(crate) fn new(source: Source, user: Option<&Address>) -> Self {
        match user {
            Some(user) => Self::Account(SendingAccount {
                address: user.clone(),
                limits: SendingLimits::default(),
                is_exempt: source.is_exempt(),
            }),
            None if source.is_exempt() => Self::Exempt,
            None => Self::Source(source),
        }
    }

    /// Replaces the configured limits of an account.
    pub(crate) fn with_limits(mut self, limits: SendingLimits) -> Self {
        if let Self::Account(account) = &mut self {
            account.limits = limits;
        }
        self
    }
}

impl SendingAccount {
    /// The rate that applies to the account with these limits; none if it has no limit.
    fn rate(&self, limits: SendingLimits, counted: Counted, configured: Rate) -> Option<Rate> {
        let own = match counted {
            Counted::Messages => limits.messages,
            Counted::Recipients => limits.recipients,
            Counted::RemoteRecipients => limits.remote_recipients,
        };
        match own {
            None => (!self.is_exempt).then_some(configured),
            Some(Bound::None) => None,
            Some(Bound::At(number)) => Some(Rate {
                limit: u32::try_from(number.get()).unwrap_or(u32::MAX),
                ..configured
            }),
        }
    }
}

/// What a rate limit counts.
#[derive(Debug, Clone, Copy)]
enum Counted {
    Messages,
    Recipients,
    RemoteRecipients,
}

impl RateOptions {
    fn of_source(&self, counted: Counted) -> (Rate, Limit) {
        match counted {
            Counted::Messages => (self.messages_per_source, Limit::MessagesPerSource),
            Counted::Recipients => (self.recipients_per_source, Limit::RecipientsPerSource),
            Counted::RemoteRecipients => (self.forwards_per_source, Limit::ForwardsPerSource),
        }
    }

    fn of_account(&self, counted: Counted) -> (Rate, Limit) {
        match counted {
            Counted::Messages => (self.messages_per_account, Limit::MessagesPerAccount),
            Counted::Recipients => (self.recipients_per_account, Limit::RecipientsPerAccount),
            Counted::RemoteRecipients => (
                self.remote_recipients_per_account,
                Limit::RemoteRecipientsPerAccount,
            ),
        }
    }
}

/// Counts messages and recipients.
#[derive(Debug)]
pub(crate) struct RateLimits {
    options: RateOptions,
    tables: Mutex<RateTables>,
}

#[derive(Debug)]
struct RateTables {
    sources: LruMap<Source, RateBuckets>,
    accounts: LruMap<Address, RateBuckets>,
    /// By the original sender.
    return_addresses: LruMap<Address, TokenBucket>,
    vacation_replies: LruMap<AccountId, TokenBucket>,
}

#[derive(Debug, Default)]
struct RateBuckets {
    /// The limits of an account at its last MAIL. They also apply to its older transactions.
    limits: SendingLimits,
    messages: TokenBucket,
    recipients: TokenBucket,
    remote_recipients: TokenBucket,
}

impl RateBuckets {
    fn of(&mut self, counted: Counted) -> &mut TokenBucket {
        match counted {
            Counted::Messages => &mut self.messages,
            Counted::Recipients => &mut self.recipients,
            Counted::RemoteRecipients => &mut self.remote_recipients,
        }
    }
}

impl RateLimits {
    pub(crate) fn new(options: RateOptions) -> Self {
        Self {
            options,
            tables: Mutex::new(RateTables {
                sources: LruMap::with_capacity(options.capacity),
                accounts: LruMap::with_capacity(options.capacity),
                return_addresses: LruMap::with_capacity(options.capacity),
                vacation_replies: LruMap::with_capacity(options.capacity),
            }),
        }
    }

    /// Counts a message, or says which limit forbids it.
    pub(crate) fn message(&self, mail_source: &MailSource, now: Moment) -> Result<(), Limit> {
        if let MailSource::Account(account) = mail_source {
            self.update_limits(account, now);
        }
        self.count(mail_source, Counted::Messages, |used, rate| {
            used.spend(rate, now)
        })
    }

    /// Applies changed limits of an account to what it has used. A bucket holds a time, not a
    /// number, so a raised limit would otherwise not help at once.
    fn update_limits(&self, account: &SendingAccount, now: Moment) {
        let mut tables = self.tables.lock();
        let buckets = tables.accounts.entry(&account.address);
        let old_limits = std::mem::replace(&mut buckets.limits, account.limits);
        if old_limits == account.limits {
            return;
        }
        for counted in [
            Counted::Messages,
            Counted::Recipients,
            Counted::RemoteRecipients,
        ] {
            let (configured, _) = self.options.of_account(counted);
            let bucket = buckets.of(counted);
            let old = account
                .rate(old_limits, counted, configured)
                .unwrap_or(configured);
            let used = std::mem::take(bucket).count(&old, now);
            if let Some(new) = account.rate(account.limits, counted, configured) {
                bucket.spend_all(used.min(new.limit), &new, now);
            }
        }
    }

    /// Counts a recipient, or says which limit forbids it.
    pub(crate) fn recipient(&self, mail_source: &MailSource, now: Moment) -> Result<(), Limit> {
        self.count(mail_source, Counted::Recipients, |used, rate| {
            used.spend(rate, now)
        })
    }

    /// Whether a message may be sent to `count` recipients at other servers.
    ///
    /// They count with [`RateLimits::remote_recipients`] when the message is complete: a user who
    /// corrects a message and sends it again must not reach the limit of a whole day.
    pub(crate) fn allows_remote(
        &self,
        mail_source: &MailSource,
        count: usize,
        now: Moment,
    ) -> Result<(), Limit> {
        self.count(mail_source, Counted::RemoteRecipients, |used, rate| {
            let mut trial = *used;
            trial.spend_all(to_u32(count), rate, now)
        })
    }

    /// Counts the recipients at other servers of a message that is about to be stored.
    pub(crate) fn remote_recipients(
        &self,
        mail_source: &MailSource,
        count: usize,
        now: Moment,
    ) -> Result<(), Limit> {
        self.count(mail_source, Counted::RemoteRecipients, |used, rate| {
            used.spend_all(to_u32(count), rate, now)
        })
    }

    /// Returns them, since the message was not stored.
    pub(crate) fn give_back_remote(&self, mail_source: &MailSource, count: usize) {
        let _ = self.count(mail_source, Counted::RemoteRecipients, |used, rate| {
            used.give_back_all(to_u32(count), rate);
            true
        });
    }

    /// Returns messages and recipients that were counted, but not stored.
    pub(crate) fn give_back(&self, mail_source: &MailSource, messages: usize, recipients: usize) {
        let counts = [
            (Counted::Messages, messages),
            (Counted::Recipients, recipients),
        ];
        for (counted, count) in counts {
            let _ = self.count(mail_source, counted, |used, rate| {
                used.give_back_all(to_u32(count), rate);
                true
            });
        }
    }

    /// Counts a vacation reply; false if the account has sent too many.
    pub(crate) fn vacation_reply(&self, account: AccountId, now: Moment) -> bool {
        const REPLIES: Rate = Rate::per_day(200);
        self.tables
            .lock()
            .vacation_replies
            .entry(&account)
            .spend(&REPLIES, now)
    }

    /// Counts a message that a return address passes on to this original sender.
    pub(crate) fn returned_message(&self, original: &Address, now: Moment) -> Result<(), Limit> {
        let mut tables = self.tables.lock();
        // The signature of a return address does not depend on case.
        let key = SenderPattern::spelling(original);
        let used = tables.return_addresses.entry(&key);
        let is_allowed = used.spend(&Rate::per_day(MAX_RETURNS_PER_DAY), now);
        is_allowed
            .then_some(())
            .ok_or(Limit::MessagesPerReturnAddress)
    }

    /// Applies `is_allowed` to the bucket and the rate of a source or an account, if it has a
    /// limit.
    fn count(
        &self,
        mail_source: &MailSource,
        counted: Counted,
        is_allowed: impl FnOnce(&mut TokenBucket, &Rate) -> bool,
    ) -> Result<(), Limit> {
        let mut tables = self.tables.lock();
        let (buckets, (rate, limit)) = match mail_source {
            MailSource::Exempt => return Ok(()),
            MailSource::Source(source) => (
                tables.sources.entry(source),
                self.options.of_source(counted),
            ),
            MailSource::Account(account) => {
                let (configured, limit) = self.options.of_account(counted);
                let buckets = tables.accounts.entry(&account.address);
                let Some(rate) = account.rate(buckets.limits, counted, configured) else {
                    return Ok(());
                };
                (buckets, (rate, limit))
            }
        };
        is_allowed(buckets.of(counted), &rate)
            .then_some(())
            .ok_or(limit)
    }
}

fn to_u32(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cassmail_wire::Standing;

    use super::*;

    const START: Moment = Moment(Duration::from_secs(1000));

    fn rates() -> RateLimits {
        RateLimits::new(RateOptions {
            messages_per_source: Rate::per_minute(2),
            recipients_per_source: Rate::per_minute(3),
            messages_per_account: Rate::per_hour(1),
            recipients_per_account: Rate::per_hour(2),
            remote_recipients_per_account: Rate::per_day(4),
            forwards_per_source: Rate::per_day(1000),
            capacity: 10,
        })
    }

    fn source(last: u8) -> Source {
        Source::of([192, 0, 2, last].into())
    }

    #[test]
    fn each_source_has_its_own_message_limit() {
        let rates = rates();
        let mail_source = MailSource::new(source(1), None);
        assert!(rates.message(&mail_source, START).is_ok());
        assert!(rates.message(&mail_source, START).is_ok());
        let refused = rates.message(&mail_source, START);
        assert_eq!(refused, Err(Limit::MessagesPerSource));
        assert!(
            rates
                .message(&MailSource::new(source(2), None), START)
                .is_ok()
        );
        let later = START.after(Duration::from_secs(30));
        assert!(rates.message(&mail_source, later).is_ok());
    }

    #[test]
    fn recipients_have_their_own_limit() {
        let rates = rates();
        let mail_source = MailSource::new(source(1), None);
        for _ in 0..3 {
            assert!(rates.recipient(&mail_source, START).is_ok());
        }
        let refused = rates.recipient(&mail_source, START);
        assert_eq!(refused, Err(Limit::RecipientsPerSource));
        assert!(rates.message(&mail_source, START).is_ok());
    }

    #[test]
    fn the_limit_of_an_account_holds_for_all_sources() {
        let rates = rates();
        let bob = "bob@here.example".parse().unwrap();
        assert!(
            rates
                .message(&MailSource::new(source(1), Some(&bob)), START)
                .is_ok()
        );
        let elsewhere = MailSource::new(source(2), Some(&bob));
        let refused = rates.message(&elsewhere, START);
        assert_eq!(refused, Err(Limit::MessagesPerAccount));
        for _ in 0..2 {
            assert!(rates.recipient(&elsewhere, START).is_ok());
        }
        let refused = rates.recipient(&elsewhere, START);
        assert_eq!(refused, Err(Limit::RecipientsPerAccount));
    }

    #[test]
    fn recipients_at_other_servers_count_when_their_message_is_stored() {
        let rates = rates();
        let bob = "bob@here.example".parse().unwrap();
        let bob = MailSource::new(source(1), Some(&bob));
        let refused = Err(Limit::RemoteRecipientsPerAccount);
        for _ in 0..3 {
            assert!(rates.allows_remote(&bob, 4, START).is_ok());
        }
        assert_eq!(rates.allows_remote(&bob, 5, START), refused);
        assert!(rates.remote_recipients(&bob, 3, START).is_ok());
        assert_eq!(rates.remote_recipients(&bob, 2, START), refused);
        rates.give_back_remote(&bob, 3);
        assert!(rates.remote_recipients(&bob, 4, START).is_ok());
        assert_eq!(rates.allows_remote(&bob, 1, START), refused);
        let later = START.after(Duration::from_hours(6));
        assert!(rates.allows_remote(&bob, 1, later).is_ok());
    }

    #[test]
    fn an_open_transaction_does_not_escape_a_lowered_limit() {
        let rates = rates();
        let bob = "bob@here.example".parse().unwrap();
        let with_limit = |limit: u64| {
            MailSource::new(source(1), Some(&bob)).with_limits(SendingLimits {
                messages: Some(Bound::from(limit)),
                recipients: Some(Bound::from(limit)),
                remote_recipients: None,
            })
        };
        let (before, after) = (with_limit(100), with_limit(2));
        assert!(rates.message(&before, START).is_ok());
        let (mut messages, mut recipients) = (0, 0);
        for _ in 0..10 {
            messages += u32::from(rates.message(&after, START).is_ok());
            recipients += u32::from(rates.recipient(&before, START).is_ok());
        }
        assert_eq!((messages, recipients), (1, 2));
    }

    #[test]
    fn an_exempt_network_has_no_rate_limit() {
        let rates = rates();
        let exempt = Source {
            standing: Standing::Exempt,
            ..source(1)
        };
        let bob = "bob@here.example".parse().unwrap();
        for _ in 0..100 {
            assert!(rates.message(&MailSource::new(exempt, None), START).is_ok());
            let bob = MailSource::new(exempt, Some(&bob));
            assert!(rates.recipient(&bob, START).is_ok());
            assert!(rates.remote_recipients(&bob, 9, START).is_ok());
        }
    }
}
