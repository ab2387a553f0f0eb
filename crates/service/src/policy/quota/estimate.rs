//! The usage of one mailbox, as far as this node knows it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::{CountingNode, MailboxCount, Usage, UsageRecords};
use tokio::sync::Mutex;

use super::ReservedRoom;
use super::rule::{Fullness, QuotaLimits};

/// A message is refused only if this node has counted the mailbox within this time.
const MAX_COUNT_AGE_TO_REFUSE: Duration = Duration::from_mins(1);

/// Near a limit, the mailbox is counted again after this time.
const RECOUNT_INTERVAL: Duration = Duration::from_mins(10);

/// The usage of one mailbox, as far as this node knows it.
#[derive(Debug, Default)]
pub(super) struct UsageEstimate {
    /// The limits at the last call.
    pub(super) limits: QuotaLimits,
    /// The records that were last read from the store, with the counts made here since; none before
    /// that. This node's own record in it is ignored.
    records: Option<UsageRecords>,
    read_at: Moment,
    /// When this node last counted.
    counted_at: Option<Moment>,
    /// What this node has delivered; before the records are read, only since this entry exists.
    delivered: Usage,
    /// The part of it that the store has as a record.
    recorded: Usage,
    /// The part of it that existed when the records were last read.
    delivered_when_read: Usage,
    /// Messages that are being stored.
    under_way: Usage,
    /// The count was made here and is not in the store yet.
    has_unsaved_count: bool,
    /// A count that waits until the records are read, and what this node had delivered when it
    /// began.
    waiting: Option<(MailboxCount, Usage)>,
    /// The count that the store has, as far as is known.
    kept: Option<MailboxCount>,
    /// The count comes from a listing of this node, not from the record of another one.
    is_own_count: bool,
    /// Since when this node refuses mail for the full mailbox, in microseconds since 1970.
    refused_since: Option<u64>,
    /// Messages may have been removed that are still in the count.
    is_invalid: bool,
    /// Held while the store is asked, by one task at a time.
    pub(super) exchange_lock: Arc<Mutex<()>>,
}

/// What has to be done before a message is judged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Needs {
    /// Nothing; this is the usage.
    Nothing(Usage),
    /// The records have to be read, after this node's own record is written.
    Records,
    /// The mailbox has to be counted.
    Count,
}

/// What had been delivered when a count began.
#[derive(Debug, Clone, Default)]
pub(crate) struct CountBasis {
    /// By other nodes; none if it was not known.
    others: Option<BTreeMap<CountingNode, Usage>>,
    own: Usage,
}

/// What this node still has to write to the store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Unsaved {
    pub(super) delivered: Option<Usage>,
    pub(super) counted: Option<MailboxCount>,
}

impl UsageEstimate {
    /// The estimated usage; none if the mailbox was never counted.
    pub(super) fn used(&self, own: CountingNode) -> Option<Usage> {
        let Some(records) = &self.records else {
            let (counted, delivered) = self.waiting.as_ref()?;
            let since = self.delivered.minus(*delivered);
            return Some(counted.usage.plus(since).plus(self.under_way));
        };
        Some(estimate(records, own, self.delivered)?.plus(self.under_way))
    }

    /// The usage that is certain: what this node has counted, and what it has delivered since; none
    /// if it has not counted.
    fn certain(&self, own: CountingNode) -> Option<Usage> {
        let counted = self.records.as_ref()?.counted.as_ref()?;
        let seen = counted.seen.get(&own).copied().unwrap_or_default();
        let delivered = self.delivered.minus(seen).plus(self.under_way);
        self.is_own_count.then(|| counted.usage.plus(delivered))
    }

    /// The estimated usage, if it is fresh enough to be used without asking the store.
    pub(super) fn used_now(
        &self,
        own: CountingNode,
        now: Moment,
        cache_ttl: Duration,
    ) -> Option<Usage> {
        let is_fresh =
            now.since(self.read_at) < cache_ttl || self.has_unsaved_count || self.records.is_none();
        self.used(own).filter(|_| is_fresh && !self.is_invalid)
    }

    /// Replaces the stored record of this node by what it has delivered by now.
    pub(super) fn correct(&self, records: &mut UsageRecords, own: CountingNode) {
        if self.records.is_some() {
            records.delivered.insert(own, self.delivered);
        }
    }

    /// What has to be done before a message of this size is judged.
    pub(super) fn needs(
        &self,
        own: CountingNode,
        octets: u64,
        now: Moment,
        cache_ttl: Duration,
    ) -> Needs {
        let taken = self.delivered.minus(self.delivered_when_read);
        let is_old = self.records.is_none() || now.since(self.read_at) >= cache_ttl;
        if is_old || self.limits.needs_exchange(taken) {
            return Needs::Records;
        }
        self.needs_count(own, octets, now)
    }

    /// What has to be done before a message of this size is judged, when the records are fresh.
    pub(super) fn needs_count(&self, own: CountingNode, octets: u64, now: Moment) -> Needs {
        let Some(used) = self.used(own).filter(|_| !self.is_invalid) else {
            return Needs::Count;
        };
        let is_older_than = |age| self.counted_at.is_none_or(|at| now.since(at) >= age);
        let would_refuse = self.limits.judge(used, octets).is_err();
        let certain = self.certain(own);
        let is_certain = certain.is_some_and(|used| self.limits.judge(used, octets).is_err());
        let is_due = would_refuse && (!is_certain || is_older_than(MAX_COUNT_AGE_TO_REFUSE))
            || self.limits.are_near(used) && is_older_than(RECOUNT_INTERVAL);
        if is_due {
            Needs::Count
        } else {
            Needs::Nothing(used)
        }
    }

    /// The basis of a count that begins now. Messages that are being stored may be in it or not.
    pub(super) fn basis(&self, own: CountingNode) -> CountBasis {
        let others = self.records.as_ref().map(|records| {
            let mut others = records.delivered.clone();
            others.remove(&own);
            others
        });
        CountBasis {
            others,
            own: self.delivered,
        }
    }

    /// Takes a count that was made on this basis; `at` is the time of day in microseconds.
    pub(super) fn count(
        &mut self,
        own: CountingNode,
        basis: CountBasis,
        usage: Usage,
        at: u64,
        now: Moment,
    ) {
        let is_as_good_as_full = self.limits.are_as_good_as_reached(usage);
        let before = self
            .records
            .as_ref()
            .and_then(|records| records.counted.as_ref());
        let before = before.and_then(|before| before.full_since);
        let full_since = before.or(self.refused_since);
        if !is_as_good_as_full {
            self.refused_since = None;
        }
        let mut counted = MailboxCount {
            usage,
            at,
            full_since: full_since.filter(|_| is_as_good_as_full),
            seen: BTreeMap::new(),
        };
        self.is_invalid = false;
        self.counted_at = Some(now);
        let (Some(others), Some(records)) = (basis.others, self.records.as_mut()) else {
            self.waiting = Some((counted, basis.own));
            return;
        };
        let before = estimate(records, own, basis.own);
        let stored = records.counted.as_ref().and_then(|count| count.full_since);
        let is_news = before != Some(usage) || stored != counted.full_since;
        counted.seen = others;
        counted.seen.insert(own, basis.own);
        records.counted = Some(counted);
        self.is_own_count = true;
        // Other nodes do not need a count that their records already give.
        self.has_unsaved_count |= is_news;
    }

    /// Merges the records that were read; `asked` is what this node had recorded when the read
    /// began.
    pub(super) fn merge(
        &mut self,
        own: CountingNode,
        mut read: UsageRecords,
        asked: Usage,
        now: Moment,
    ) {
        let of_own = read.delivered.remove(&own).unwrap_or_default();
        if self.records.is_none() {
            // What this node had delivered before a restart, or before its entry was dropped
            // here.
            self.delivered = self.delivered.plus(of_own);
            self.delivered_when_read = self.delivered_when_read.plus(of_own);
            self.recorded = of_own;
            self.kept.clone_from(&read.counted);
            if let Some((mut counted, delivered)) = self.waiting.take() {
                counted.seen.clone_from(&read.delivered);
                counted.seen.insert(own, delivered.plus(of_own));
                let before = estimate(&read, own, delivered.plus(of_own));
                // If the records were right, there is nothing to write.
                if before != Some(counted.usage) || counted.full_since.is_some() {
                    let known_since = read.counted.as_ref().and_then(|count| count.full_since);
                    let is_full = self.limits.are_as_good_as_reached(counted.usage);
                    let known_since = known_since.filter(|_| is_full);
                    counted.full_since = known_since.or(counted.full_since);
                    read.counted = Some(counted);
                    self.is_own_count = true;
                    self.has_unsaved_count = true;
                }
            }
        } else {
            self.delivered_when_read = asked;
            let ours = self.records.take().and_then(|records| records.counted);
            let is_unchanged = read.counted == self.kept;
            self.kept.clone_from(&read.counted);
            if self.has_unsaved_count || is_unchanged && self.is_own_count {
                // The count made here is newer than that of the store.
                read.counted = ours;
            } else {
                self.is_own_count = false;
            }
        }
        self.records = Some(read);
        self.read_at = now;
    }

    /// What has to be written; nothing before the records are read.
    pub(super) fn unsaved(&self) -> Unsaved {
        let Some(records) = &self.records else {
            return Unsaved::default();
        };
        Unsaved {
            delivered: (self.delivered != self.recorded).then_some(self.delivered),
            counted: records.counted.clone().filter(|_| self.has_unsaved_count),
        }
    }

    /// Registers that `unsaved` has been written.
    pub(super) fn written(&mut self, unsaved: &Unsaved) {
        if let Some(delivered) = unsaved.delivered {
            self.recorded = delivered;
        }
        let now_counted = self
            .records
            .as_ref()
            .and_then(|records| records.counted.as_ref());
        if unsaved.counted.is_some() {
            self.has_unsaved_count &= unsaved.counted.as_ref() != now_counted;
            self.kept.clone_from(&unsaved.counted);
        }
    }

    /// Whether this node knows something that is missing in the store.
    pub(super) fn has_unsaved(&self) -> bool {
        self.delivered != self.recorded || self.has_unsaved_count || self.waiting.is_some()
    }

    /// Whether this entry must not be dropped.
    pub(super) fn is_busy(&self) -> bool {
        self.has_unsaved()
            || self.under_way != Usage::default()
            || Arc::strong_count(&self.exchange_lock) > 1
    }

    /// What other nodes can read of this node's deliveries.
    pub(super) fn recorded(&self) -> Usage {
        self.recorded
    }

    pub(super) fn is_read(&self) -> bool {
        self.records.is_some()
    }

    /// A message is refused because the mailbox is full; returns since when it is full.
    pub(super) fn refused(&mut self, used: Usage, at: u64) -> u64 {
        if !self.limits.are_as_good_as_reached(used) {
            return at;
        }
        let refused_since = *self.refused_since.get_or_insert(at);
        self.full_since().unwrap_or(at).min(refused_since)
    }

    /// Since when the mailbox has been practically full, by the last count.
    fn full_since(&self) -> Option<u64> {
        let counted = self.records.as_ref()?.counted.as_ref()?;
        counted.full_since
    }

    pub(super) fn fullness(&self, own: CountingNode) -> Fullness {
        let used = self.used(own).unwrap_or_default();
        self.limits.fullness(used)
    }

    /// An unknown number of messages was removed.
    pub(super) fn invalidate(&mut self) {
        self.is_invalid = true;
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

/// The usage by the records, with `delivered` for this node; none without a count.
fn estimate(records: &UsageRecords, own: CountingNode, delivered: Usage) -> Option<Usage> {
    let counted = records.counted.as_ref()?;
    let seen = |node| counted.seen.get(node).copied().unwrap_or_default();
    let others = records.delivered.iter().filter(|(node, _)| **node != own);
    let since = others.map(|(node, delivered)| delivered.minus(seen(node)));
    let of_own = delivered.minus(seen(&own));
    Some(since.fold(counted.usage.plus(of_own), Usage::plus))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: CountingNode = CountingNode(1);
    const OTHER: CountingNode = CountingNode(2);
    const CACHE_TTL: Duration = Duration::from_secs(30);

    fn usage(messages: u64) -> Usage {
        Usage {
            messages,
            octets: messages * 10,
        }
    }

    fn at(seconds: u64) -> Moment {
        Moment::default().after(Duration::from_secs(seconds))
    }

    fn records(counted: Option<u64>, delivered: &[(CountingNode, u64)]) -> UsageRecords {
        UsageRecords {
            counted: counted.map(|messages| MailboxCount {
                usage: usage(messages),
                ..MailboxCount::default()
            }),
            delivered: delivered
                .iter()
                .map(|(node, n)| (*node, usage(*n)))
                .collect(),
        }
    }

    fn limited(max: u64) -> UsageEstimate {
        UsageEstimate {
            limits: QuotaLimits {
                messages: Some(max),
                octets: None,
            },
            ..UsageEstimate::default()
        }
    }

    /// An entry whose records were read, with this count and a limit of 100.
    fn read(counted: u64, delivered: &[(CountingNode, u64)]) -> UsageEstimate {
        let mut estimate = limited(100);
        estimate.merge(
            OWN,
            records(Some(counted), delivered),
            Usage::default(),
            at(100),
        );
        estimate
    }

    fn bring(estimate: &mut UsageEstimate, messages: u64) {
        for _ in 0..messages {
            estimate.reserve(usage(1));
            estimate.confirm(usage(1));
        }
    }

    #[test]
    fn records_are_read_again_after_their_time_or_a_twentieth_of_the_limit() {
        let mut estimate = limited(100);
        assert_eq!(estimate.needs(OWN, 0, at(100), CACHE_TTL), Needs::Records);
        estimate = read(10, &[(OTHER, 5)]);
        let needs =
            |estimate: &UsageEstimate, seconds| estimate.needs(OWN, 0, at(seconds), CACHE_TTL);
        assert_eq!(needs(&estimate, 129), Needs::Nothing(usage(15)));
        assert_eq!(needs(&estimate, 130), Needs::Records);
        bring(&mut estimate, 4);
        assert_eq!(needs(&estimate, 129), Needs::Nothing(usage(19)));
        bring(&mut estimate, 1);
        assert_eq!(needs(&estimate, 129), Needs::Records, "a twentieth");
    }

    #[test]
    fn the_mailbox_is_counted_near_the_limit_and_before_a_refusal() {
        let estimate = read(79, &[]);
        assert_eq!(
            estimate.needs_count(OWN, 0, at(100)),
            Needs::Nothing(usage(79))
        );
        let mut estimate = read(80, &[]);
        assert_eq!(estimate.needs_count(OWN, 0, at(100)), Needs::Count);
        estimate.count(OWN, estimate.basis(OWN), usage(80), 0, at(100));
        assert_eq!(
            estimate.needs_count(OWN, 0, at(699)),
            Needs::Nothing(usage(80))
        );
        assert_eq!(estimate.needs_count(OWN, 0, at(700)), Needs::Count);
        estimate.count(OWN, estimate.basis(OWN), usage(100), 0, at(700));
        assert_eq!(
            estimate.needs_count(OWN, 0, at(759)),
            Needs::Nothing(usage(100))
        );
        assert_eq!(estimate.needs_count(OWN, 0, at(760)), Needs::Count);
        assert_eq!(limited(100).needs_count(OWN, 0, at(0)), Needs::Count);
    }

    #[test]
    fn deliveries_during_a_count_are_added_to_it() {
        let mut estimate = read(10, &[(OTHER, 5)]);
        bring(&mut estimate, 2);
        let basis = estimate.basis(OWN);
        bring(&mut estimate, 3);
        estimate.count(OWN, basis, usage(20), 7, at(101));
        assert_eq!(estimate.used(OWN), Some(usage(23)));
        let unsaved = estimate.unsaved();
        assert_eq!(unsaved.delivered, Some(usage(5)));
        let seen = [(OWN, usage(2)), (OTHER, usage(5))].into();
        assert_eq!(unsaved.counted.as_ref().unwrap().seen, seen);
        estimate.written(&unsaved);
        assert!(!estimate.has_unsaved());
    }

    #[test]
    fn a_count_that_confirms_the_notes_is_not_written() {
        let mut estimate = read(10, &[(OTHER, 5)]);
        bring(&mut estimate, 2);
        estimate.written(&estimate.unsaved());
        estimate.count(OWN, estimate.basis(OWN), usage(17), 7, at(101));
        assert!(!estimate.has_unsaved());
        estimate.count(OWN, estimate.basis(OWN), usage(16), 7, at(102));
        assert!(estimate.has_unsaved());
    }

    #[test]
    fn a_count_is_written_only_after_the_notes_were_read() {
        let mut estimate = limited(100);
        bring(&mut estimate, 1);
        estimate.count(OWN, estimate.basis(OWN), usage(30), 7, at(100));
        assert_eq!(estimate.used(OWN), Some(usage(30)), "as good as any");
        assert_eq!(
            estimate.unsaved(),
            Unsaved::default(),
            "nothing is overwritten unseen"
        );
        let before = records(Some(3), &[(OWN, 4), (OTHER, 5)]);
        estimate.merge(OWN, before, Usage::default(), at(101));
        assert_eq!(estimate.used(OWN), Some(usage(30)));
        let unsaved = estimate.unsaved();
        assert_eq!(
            unsaved.delivered,
            Some(usage(5)),
            "with what an earlier life delivered"
        );
        let seen = [(OWN, usage(5)), (OTHER, usage(5))].into();
        assert_eq!(unsaved.counted.unwrap().seen, seen);
    }

    #[test]
    fn the_count_of_another_node_is_used_but_refuses_no_mail() {
        let mut estimate = read(10, &[]);
        estimate.count(OWN, estimate.basis(OWN), usage(100), 7, at(101));
        let refuses = Needs::Nothing(usage(100));
        assert_eq!(estimate.needs_count(OWN, 0, at(102)), refuses);
        let unsaved = estimate.unsaved();
        estimate.written(&unsaved);
        let mut stored = records(None, &[(OTHER, 1)]);
        stored.counted.clone_from(&unsaved.counted);
        estimate.merge(OWN, stored, Usage::default(), at(103));
        let more = Needs::Nothing(usage(101));
        assert_eq!(estimate.needs_count(OWN, 0, at(103)), more, "it is ours");
        estimate.merge(OWN, records(Some(100), &[]), Usage::default(), at(104));
        assert_eq!(estimate.needs_count(OWN, 0, at(104)), Needs::Count);
        assert_eq!(estimate.used(OWN), Some(usage(100)));
    }

    #[test]
    fn deliveries_of_other_nodes_cause_a_count_and_no_refusal() {
        let mut estimate = read(10, &[]);
        estimate.count(OWN, estimate.basis(OWN), usage(90), 7, at(101));
        estimate.written(&estimate.unsaved());
        let mut stored = records(None, &[(OTHER, 10)]);
        stored.counted.clone_from(&estimate.kept);
        estimate.merge(OWN, stored, Usage::default(), at(102));
        assert_eq!(estimate.used(OWN), Some(usage(100)));
        assert_eq!(estimate.needs_count(OWN, 0, at(102)), Needs::Count);
    }

    #[test]
    fn reserved_room_counts_until_it_is_released() {
        let mut estimate = read(10, &[]);
        estimate.reserve(usage(1));
        estimate.reserve(usage(1));
        assert_eq!(estimate.used(OWN), Some(usage(12)));
        assert!(estimate.is_busy() && !estimate.has_unsaved());
        estimate.release(usage(1));
        estimate.confirm(usage(1));
        assert_eq!(estimate.used(OWN), Some(usage(11)));
        assert!(estimate.has_unsaved());
    }

    #[test]
    fn an_invalid_estimate_causes_a_count() {
        let mut estimate = read(10, &[]);
        estimate.invalidate();
        assert_eq!(estimate.needs(OWN, 0, at(101), CACHE_TTL), Needs::Count);
        assert_eq!(estimate.used_now(OWN, at(101), CACHE_TTL), None);
        estimate.count(OWN, estimate.basis(OWN), usage(10), 7, at(101));
        assert_eq!(
            estimate.needs(OWN, 0, at(101), CACHE_TTL),
            Needs::Nothing(usage(10))
        );
    }

    #[test]
    fn the_estimate_remembers_since_when_mail_is_refused() {
        let mut estimate = read(10, &[]);
        estimate.count(OWN, estimate.basis(OWN), usage(100), 7, at(101));
        assert_eq!(estimate.full_since(), None, "no mail was refused");
        assert_eq!(estimate.refused(usage(100), 8), 8);
        assert_eq!(estimate.refused(usage(100), 9), 8);
        estimate.count(OWN, estimate.basis(OWN), usage(99), 10, at(102));
        assert_eq!(estimate.full_since(), Some(8));
        estimate.count(OWN, estimate.basis(OWN), usage(94), 11, at(103));
        assert_eq!(estimate.full_since(), None);
        estimate.count(OWN, estimate.basis(OWN), usage(96), 12, at(104));
        assert_eq!(estimate.full_since(), None);
        // A message that is too large for the remaining room does not make the mailbox full.
        assert_eq!(estimate.refused(usage(50), 13), 13);
        assert_eq!(estimate.refused(usage(50), 14), 14);
    }
}
