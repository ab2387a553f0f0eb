//! The usage of one mailbox, as far as this node knows it: a count, and its own deliveries since.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Moment, UnixTime};
use cassmail_store::{MailboxCount, Usage};
use tokio::sync::Mutex;

use super::ReservedRoom;
use super::rule::{Fullness, QuotaLimits};

/// A message is refused only if this node has counted the mailbox within this time, and the stored
/// count is used no longer than this without reading it again.
const COUNT_TTL: Duration = Duration::from_secs(30);

/// That time for a mailbox that gets one message after the other: other nodes may be filling it.
const BUSY_COUNT_TTL: Duration = Duration::from_secs(1);

/// An older count is ignored: the mailbox may have had no limit meanwhile.
const MAX_COUNT_AGE: Duration = Duration::from_hours(10 * 24);

/// A count from further in the future is ignored: it would hide all later ones.
const MAX_CLOCK_OFFSET: Duration = Duration::from_hours(1);

/// The usage of one mailbox, as far as this node knows it.
#[derive(Debug, Default)]
pub(super) struct UsageEstimate {
    /// The limits at the last call.
    pub(super) limits: QuotaLimits,
    /// The latest count, of this node or another one.
    count: Option<MailboxCount>,
    /// When the listing began, if that count is this node's.
    listed_at: Option<Moment>,
    /// Whether this node has subtracted a removal from that count.
    is_corrected: bool,
    /// The number of this node's counts.
    pub(super) listings: u64,
    stored: Option<StoredCount>,
    /// What this node has delivered since this entry exists.
    delivered: Usage,
    /// The part of it that this node has counted since.
    counted: Usage,
    /// Messages that are being stored.
    under_way: Usage,
    /// Held while the store is asked, by one task at a time.
    pub(super) store_lock: Arc<Mutex<()>>,
}

/// What the store had when it was last read or written.
#[derive(Debug, Clone, Copy)]
struct StoredCount {
    count: Option<MailboxCount>,
    read_at: Moment,
    /// What this node had delivered by then.
    delivered: Usage,
}

/// When a listing began, and what this node had delivered by then.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CountBasis {
    began_at: Moment,
    wall: UnixTime,
    delivered: Usage,
}

/// Whether a stored count is recent enough to be used.
pub(super) fn is_usable(count: &MailboxCount, wall: UnixTime) -> bool {
    wall.since(count.at()) < MAX_COUNT_AGE && count.at().since(wall) < MAX_CLOCK_OFFSET
}

impl CountBasis {
    /// The basis of a listing that begins now. Messages that are being stored may be in it or not.
    pub(super) fn new(estimate: Option<&UsageEstimate>, now: Moment, wall: UnixTime) -> Self {
        Self {
            began_at: now,
            wall,
            delivered: estimate.map_or_default(|it| it.delivered),
        }
    }
}

impl UsageEstimate {
    /// The estimated usage; none without a count.
    pub(super) fn used(&self) -> Option<Usage> {
        let uncounted = self.delivered.minus(self.counted);
        Some(self.count?.usage.plus(uncounted).plus(self.under_way))
    }

    /// Whether the stored count has to be read before a message is judged.
    pub(super) fn needs_read(&self, now: Moment) -> bool {
        self.stored.is_none_or(|stored| {
            let is_busy = stored.delivered != self.delivered;
            now.since(stored.read_at) >= if is_busy { BUSY_COUNT_TTL } else { COUNT_TTL }
        })
    }

    /// Whether the mailbox has to be counted before a message of this size is judged. With a random
    /// number, chance may also decide so.
    pub(super) fn needs_count(&self, octets: u64, random: Option<u32>, now: Moment) -> bool {
        let Some(used) = self.used() else {
            return true;
        };
        if self.limits.judge(used, octets).is_err() {
            return self.listed_at.is_none_or(|at| now.since(at) >= COUNT_TTL);
        }
        let is_chosen = |random| self.limits.counts_by_chance(used, octets, random);
        self.limits.needs_count(self.delivered.minus(self.counted)) || random.is_some_and(is_chosen)
    }

    /// Takes what a read of the store has found, unless a later one is known.
    pub(super) fn observe(&mut self, count: Option<MailboxCount>, read_at: Moment) {
        let before = self.stored;
        if before.is_some_and(|before| before.read_at >= read_at) {
            return;
        }
        self.set_stored(count, read_at);
        let is_news = before.is_none_or(|before| before.count != count);
        let Some(stored) = count.filter(|_| is_news) else {
            return;
        };
        match &mut self.count {
            Some(own) if own.at > stored.at || own.usage == stored.usage => {
                if before.is_none() && self.limits.are_as_good_as_reached(own.usage) {
                    own.full_since = stored.full_since.or(own.full_since);
                }
            }
            // It may include deliveries of this node, which then count twice until a listing.
            _ => (self.count, self.listed_at, self.is_corrected) = (Some(stored), None, false),
        }
    }

    /// Registers what the store has now.
    pub(super) fn set_stored(&mut self, count: Option<MailboxCount>, read_at: Moment) {
        self.stored = Some(StoredCount {
            count,
            read_at,
            delivered: self.delivered,
        });
    }

    /// Takes the usage that a listing has shown, unless a later listing was faster.
    pub(super) fn count(&mut self, basis: CountBasis, usage: Usage) {
        if self.listed_at.is_some_and(|at| at > basis.began_at) {
            return;
        }
        let before = self.count.or(self.stored.and_then(|stored| stored.count));
        let full_since = before.and_then(|before| before.full_since);
        self.count = Some(MailboxCount {
            usage,
            at: basis.wall.as_micros(),
            full_since: full_since.filter(|_| self.limits.are_as_good_as_reached(usage)),
        });
        self.listed_at = Some(basis.began_at);
        self.listings += 1;
        self.counted = basis.delivered;
    }

    /// Takes what a removal has left of a listing. A later count has mail that the listing lacks,
    /// and perhaps the removed messages, so then neither is right.
    pub(super) fn count_rest(&mut self, basis: CountBasis, rest: Usage) {
        let is_outdated = match self.listed_at {
            Some(at) => at > basis.began_at,
            None => self.count.is_none_or(|count| count.at() > basis.wall),
        };
        if is_outdated {
            self.invalidate();
        } else {
            self.count(basis, rest);
        }
    }

    /// Subtracts messages that the count may include or not, so it no longer justifies a refusal.
    pub(super) fn subtract(&mut self, removed: Usage) {
        let Some(count) = &mut self.count else {
            return;
        };
        count.usage = count
            .usage
            .plus(self.delivered.minus(self.counted))
            .minus(removed);
        if !self.limits.are_as_good_as_reached(count.usage) {
            count.full_since = None;
        }

        self.counted = self.delivered;
        self.listed_at = None;
        self.is_corrected = true;
    }

    /// An unknown number of messages was removed.
    pub(super) fn invalidate(&mut self) {
        (self.count, self.listed_at) = (None, None);
    }

    /// The count of this node, if it would tell others more than the stored one.
    pub(super) fn unsaved(&self) -> Option<MailboxCount> {
        let is_own = self.listed_at.is_some() || self.is_corrected;
        let own = self.count.filter(|_| is_own)?;
        let Some(stored) = self.stored.and_then(|stored| stored.count) else {
            return Some(own);
        };
        let is_news = self.limits.is_outdated(stored.usage, own.usage)
            || own.full_since != stored.full_since
            || own.at().since(stored.at()) >= MAX_COUNT_AGE / 2;
        (is_news && own.at >= stored.at).then_some(own)
    }

    /// Whether this entry must not be dropped.
    pub(super) fn is_busy(&self) -> bool {
        self.unsaved().is_some()
            || self.under_way != Usage::default()
            || Arc::strong_count(&self.store_lock) > 1
    }

    /// A message is refused because the mailbox is full; returns since when it is full.
    pub(super) fn refused(&mut self, used: Usage, at: u64) -> u64 {
        match &mut self.count {
            Some(count) if self.limits.are_as_good_as_reached(used) => {
                *count.full_since.get_or_insert(at)
            }
            _ => at,
        }
    }

    /// Whether mail was refused since the mailbox last had room.
    pub(super) fn has_refused(&self) -> bool {
        self.count.is_some_and(|count| count.full_since.is_some())
    }

    pub(super) fn fullness(&self) -> Fullness {
        self.limits.fullness(self.used().unwrap_or_default())
    }
}

impl ReservedRoom for UsageEstimate {
    fn reserve(&mut self, one: Usage) {
        self.under_way = self.under_way.plus(one);
    }

    fn confirm(&mut self, one: Usage) {
        self.under_way = self.under_way.minus(one);
        self.delivered = self.delivered.plus(one);
    }

    fn release(&mut self, one: Usage) {
        self.under_way = self.under_way.minus(one);
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::Random;

    use super::*;

    const LIMIT: u64 = 1000;

    fn messages(messages: u64) -> Usage {
        Usage {
            messages,
            octets: 0,
        }
    }

    fn stored(usage: u64, at: u64) -> MailboxCount {
        MailboxCount {
            usage: messages(usage),
            at,
            full_since: None,
        }
    }

    fn at(second: u64) -> Moment {
        Moment(Duration::from_secs(second))
    }

    /// A node that has just read a count.
    fn reader_of(count: MailboxCount) -> UsageEstimate {
        let mut estimate = UsageEstimate::default();
        estimate.limits.messages = Some(LIMIT);
        estimate.observe(Some(count), at(0));
        estimate
    }

    fn list(estimate: &mut UsageEstimate, second: u64, usage: u64) {
        let basis = CountBasis::new(Some(estimate), at(second), UnixTime::from_micros(second));
        estimate.count(basis, messages(usage));
    }

    /// Fills a mailbox through nodes that have never seen it; returns its messages and listings.
    fn fill_through_new_nodes(seed: u64) -> (u64, u64) {
        let (mut random, mut count, mut listings) = (Random::new(seed), stored(0, 0), 0);
        for there in 0..10 * LIMIT {
            let mut node = reader_of(count);
            let random = u32::try_from(random.next_u64() >> 32).ok();
            if node.needs_count(1, random, at(0)) {
                list(&mut node, there, there);
                count = node.unsaved().unwrap_or(count);
                listings += 1;
            }
            if node.limits.judge(node.used().unwrap(), 1).is_err() {
                return (there, listings);
            }
        }
        panic!("the mailbox is never full");
    }

    #[test]
    fn a_limit_holds_with_any_number_of_nodes_and_few_listings() {
        let fillings: Vec<_> = (0..300).map(fill_through_new_nodes).collect();
        let exceeded = fillings.iter().filter(|&&(there, _)| there > LIMIT).count();
        assert!(exceeded <= 12, "{exceeded} of 300");
        for (there, listings) in fillings {
            assert!((LIMIT..LIMIT * 3 / 2).contains(&there), "{there}");
            assert!(listings < 90, "{listings}");
        }
    }

    #[test]
    fn a_count_is_saved_if_it_differs_by_an_eighth_of_the_room() {
        for (usage, is_saved) in [(200, false), (280, false), (290, true), (0, true)] {
            let mut estimate = reader_of(stored(200, 0));
            list(&mut estimate, 1, usage);
            assert_eq!(estimate.unsaved().is_some(), is_saved, "{usage}");
        }
    }

    #[test]
    fn the_count_of_another_node_refuses_nothing_without_a_listing() {
        let mut estimate = reader_of(stored(LIMIT, 0));
        assert!(estimate.needs_count(1, None, at(0)));
        list(&mut estimate, 1, LIMIT);
        assert!(!estimate.needs_count(1, Some(0), at(30)) && estimate.needs_count(1, None, at(31)));
    }

    #[test]
    fn the_stored_count_is_read_again_sooner_after_a_delivery() {
        let mut estimate = reader_of(stored(0, 0));
        assert!(!estimate.needs_read(at(29)) && estimate.needs_read(at(30)));
        estimate.confirm(messages(1));
        // A look-up that is cached shows its count again.
        estimate.observe(Some(stored(0, 0)), at(0));
        assert!(!estimate.needs_read(at(0)) && estimate.needs_read(at(1)));
    }

    #[test]
    fn a_removal_from_an_older_listing_replaces_no_newer_count() {
        for is_own in [true, false] {
            let mut estimate = reader_of(stored(0, 0));
            let session = CountBasis::new(Some(&estimate), at(1), UnixTime::from_micros(1));
            estimate.count(session, messages(100));
            if is_own {
                list(&mut estimate, 2, 900);
            } else {
                estimate.observe(Some(stored(900, 2)), at(2));
            }
            estimate.count_rest(session, messages(0));
            assert_eq!((estimate.used(), estimate.unsaved()), (None, None));
        }
    }

    #[test]
    fn a_slow_listing_leaves_the_count_of_a_later_one() {
        let mut estimate = reader_of(stored(0, 0));
        let slow = CountBasis::new(Some(&estimate), at(1), UnixTime::from_micros(1));
        list(&mut estimate, 2, LIMIT);
        estimate.count(slow, messages(LIMIT - 1));
        assert_eq!(estimate.used(), Some(messages(LIMIT)));
    }
}
