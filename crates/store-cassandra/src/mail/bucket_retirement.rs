//! Removes empty buckets from the directory: only this makes a mailbox cheap that is emptied again
//! and again, since a listing reads every bucket there is, tombstones included.
//!
//! A bucket becomes a candidate when a session leaves it behind or empties it, or when a login
//! finds it empty. The next steps are taken in the background, and by the logins of its account. A
//! newer bucket must be listed in every data center: the process that opened it knows, else a read
//! of the directory at ALL shows it and repairs it. From then on no reader of the directory can
//! take the old one for the newest, and a writer that read before puts no row later than
//! [`MAX_WRITE_DELAY`] without listing the bucket again. After [`MIN_SUPERSEDED_TIME`] two reads at
//! ALL, a minute apart, must find no row. If a row still appears, it is hidden, not lost: a scrub
//! lists the bucket again. A bucket that was listed again stays until a scrub takes it out: its row
//! is later than this deletion.
//!
//! [`MAX_WRITE_DELAY`]: crate::mail::buckets::MAX_WRITE_DELAY

use std::collections::BTreeMap;
use std::ops::{Bound, RangeInclusive};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, MessageId, Moment};
use cassmail_store::StoreResult;
use parking_lot::Mutex;

use crate::cassandra::Core;
use crate::cluster::profiles::Profile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::mail::buckets::{BucketDirectory, MAX_WRITE_DELAY};
use crate::rows::{Micros, row};
use crate::statements::Cql;

const RETIRE: Verb = "retire a bucket";

/// A newer bucket must have been listed for this long: [`MAX_WRITE_DELAY`], and a margin for clocks
/// and requests.
const MIN_SUPERSEDED_TIME: Duration = MAX_WRITE_DELAY.saturating_add(Duration::from_mins(10));

/// Time between the two reads that prove a bucket empty.
const SECOND_READ_DELAY: Duration = Duration::from_mins(1);

/// A bucket with mail is read again after twice the time, but not after this age: then its owner
/// leaves mail on the server, and the login that finds it empty makes it a new candidate.
const MAX_CANDIDATE_AGE: Duration = Duration::from_hours(24);

/// At most this many candidates are kept; others can become one with the next login.
const MAX_CANDIDATES: usize = 10_000;

/// At most this many steps are begun at once.
const MAX_CONCURRENT_STEPS: usize = 8;

type BucketKey = (AccountId, MessageId);

/// How far a candidate has come, and when.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RetirementStage {
    /// A task is working on it.
    Busy,
    /// The bucket is empty, as far as one session knows.
    Found,
    /// There is a newer bucket in every data center.
    Superseded { since: Moment, look_at: Moment },
    /// There is a newer bucket in every data center, and no replica had a row of this one.
    Empty { since: Moment, seen_at: Moment },
    /// The bucket was listed again: nothing more is done.
    Relisted,
}

/// The next step for a candidate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RetirementStep {
    FindNewer,
    FindRows { since: Moment },
    Retire { since: Moment },
}

/// A step that the caller has to take and to finish, and the stage before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct DueStep {
    key: BucketKey,
    step: RetirementStep,
    before: RetirementStage,
}

#[derive(Default)]
pub(crate) struct BucketRetirement(Mutex<Candidates>);

#[derive(Default)]
struct Candidates {
    stages: BTreeMap<BucketKey, RetirementStage>,
    /// The last one that was begun in the background: the next ones come behind it, so that those
    /// that fail again and again do not hold up the others.
    last: Option<BucketKey>,
}

/// The range of all keys of an account.
fn keys_of(account: AccountId) -> RangeInclusive<BucketKey> {
    let end = |octet| (account, MessageId::from_key([octet; 16]));
    end(0)..=end(u8::MAX)
}

impl RetirementStage {
    fn superseded(since: Moment) -> Self {
        Self::Superseded {
            since,
            look_at: since.after(MIN_SUPERSEDED_TIME),
        }
    }

    /// The next stage after a row was found; none if the bucket is given up.
    fn occupied(since: Moment, now: Moment) -> Option<Self> {
        let age = now.since(since);
        let look_at = now.after(age);
        (age < MAX_CANDIDATE_AGE).then_some(Self::Superseded { since, look_at })
    }

    fn step(self, now: Moment) -> Option<RetirementStep> {
        match self {
            Self::Found => Some(RetirementStep::FindNewer),
            Self::Superseded { since, look_at } if now >= look_at => {
                Some(RetirementStep::FindRows { since })
            }
            Self::Empty { since, seen_at } if now.since(seen_at) >= SECOND_READ_DELAY => {
                Some(RetirementStep::Retire { since })
            }
            _ => None,
        }
    }
}

impl Candidates {
    /// Takes the steps that are due of some candidates, in the order of their keys.
    fn begin(
        &mut self,
        keys: (Bound<BucketKey>, Bound<BucketKey>),
        now: Moment,
        max_steps: usize,
    ) -> impl Iterator<Item = DueStep> {
        let due = self
            .stages
            .range_mut(keys)
            .filter_map(move |(&key, stage)| {
                let step = stage.step(now)?;
                let before = std::mem::replace(stage, RetirementStage::Busy);
                Some(DueStep { key, step, before })
            });
        due.take(max_steps)
    }
}

impl BucketRetirement {
    /// Adds a bucket that was found empty.
    fn propose(&self, key: BucketKey) {
        self.with(|candidates| {
            let is_full = candidates.stages.len() >= MAX_CANDIDATES;
            match candidates.stages.get_mut(&key) {
                Some(stage) => {
                    if let RetirementStage::Superseded { since, .. } = *stage {
                        *stage = RetirementStage::superseded(since);
                    }
                }
                None if is_full => {}
                None => drop(candidates.stages.insert(key, RetirementStage::Found)),
            }
        });
    }

    /// Notes that a newer bucket is listed in every data center.
    fn supersede(&self, key: BucketKey, now: Moment) {
        self.with(|candidates| {
            if candidates.stages.len() < MAX_CANDIDATES {
                let stage = candidates.stages.entry(key);
                stage.or_insert(RetirementStage::superseded(now));
            }
        });
    }

    /// Takes the steps of an account that are due; the caller has to finish them.
    fn begin(&self, account: AccountId, now: Moment, max_steps: usize) -> Vec<DueStep> {
        let (first, last) = keys_of(account).into_inner();
        let keys = (Bound::Included(first), Bound::Included(last));
        self.with(|candidates| candidates.begin(keys, now, max_steps).collect())
    }

    /// Takes the steps that are due for any account, in turns; the caller has to finish them.
    fn begin_next(&self, now: Moment, max_steps: usize) -> Vec<DueStep> {
        self.with(|candidates| {
            let last = candidates.last;
            let behind = last.map_or(Bound::Unbounded, Bound::Excluded);
            let behind = (behind, Bound::Unbounded);
            let mut due: Vec<_> = candidates.begin(behind, now, max_steps).collect();
            if let Some(last) = last {
                let rest = max_steps - due.len();
                let before = (Bound::Unbounded, Bound::Included(last));
                due.extend(candidates.begin(before, now, rest));
            }
            candidates.last = due.last().map(|due| due.key);
            due
        })
    }

    fn finish_step(&self, key: BucketKey, stage: Option<RetirementStage>) {
        self.with(|candidates| match stage {
            Some(stage) => candidates.stages.insert(key, stage),
            None => candidates.stages.remove(&key),
        });
    }

    /// Forgets the buckets of an account that are no longer listed.
    fn keep_only(&self, account: AccountId, listed: &[MessageId]) {
        self.with(|candidates| {
            let known = candidates.stages.range(keys_of(account));
            let gone = known.filter(|((_, bucket), _)| listed.binary_search(bucket).is_err());
            for key in gone.map(|(&key, _)| key).collect::<Vec<_>>() {
                candidates.stages.remove(&key);
            }
        });
    }

    fn with<T>(&self, step: impl FnOnce(&mut Candidates) -> T) -> T {
        step(&mut self.0.lock())
    }
}

impl Core {
    /// Call it when a login has found these buckets listed, in their order, and some of them empty:
    /// all but the newest may leave the directory.
    pub(crate) fn consider(
        self: &Arc<Self>,
        account: AccountId,
        listed: &[MessageId],
        is_empty: impl Fn(MessageId) -> bool,
    ) {
        let Some((_, older)) = listed.split_last() else {
            return;
        };
        if older.is_empty() {
            return;
        }
        self.retirement.keep_only(account, listed);
        for &bucket in older.iter().filter(|&&bucket| is_empty(bucket)) {
            self.retirement.propose((account, bucket));
        }
        self.retire(Some(account));
    }

    /// Call it when a session has emptied these buckets, as far as it knows, and there is a newer
    /// one.
    pub(crate) fn consider_emptied(
        &self,
        account: AccountId,
        buckets: impl Iterator<Item = MessageId>,
    ) {
        for bucket in buckets {
            self.retirement.propose((account, bucket));
        }
    }

    /// Call it when a bucket was left: it is superseded if `newest` has a newer one that is
    /// everywhere.
    pub(crate) fn supersede(
        &self,
        account: AccountId,
        bucket: MessageId,
        newest: &BucketDirectory,
    ) {
        let is_superseded = newest
            .buckets
            .last()
            .is_some_and(|newest| newest.id > bucket && newest.everywhere);
        if is_superseded {
            let now = self.clock().now();
            self.retirement.supersede((account, bucket), now);
        }
    }

    /// Starts the steps that are due, of one account or of all.
    pub(crate) fn retire(self: &Arc<Self>, account: Option<AccountId>) {
        let now = self.clock().now();
        let due = match account {
            Some(account) => self.retirement.begin(account, now, MAX_CONCURRENT_STEPS),
            None => self.retirement.begin_next(now, MAX_CONCURRENT_STEPS),
        };
        for due in due {
            self.in_background(move |core| async move {
                let done = core.take_step(due).await;
                let after = match &done {
                    Ok(after) => *after,
                    Err(_) => Some(due.before),
                };
                core.retirement.finish_step(due.key, after);
                done.map(drop)
            });
        }
    }

    /// Takes a step and returns the next stage; without one the candidate is forgotten.
    async fn take_step(&self, due: DueStep) -> StoreResult<Option<RetirementStage>> {
        let (account, bucket) = due.key;
        let now = self.clock().now();
        let since = match due.step {
            RetirementStep::FindNewer => {
                let directory = self.directory_at(Profile::Proof, RETIRE, account).await?;
                return Ok(directory.stage_of(bucket, now));
            }
            RetirementStep::FindRows { since } | RetirementStep::Retire { since } => since,
        };
        if self.has_row(account, bucket).await? {
            return Ok(RetirementStage::occupied(since, now));
        }
        if let RetirementStep::FindRows { since } = due.step {
            let seen_at = now;
            return Ok(Some(RetirementStage::Empty { since, seen_at }));
        }
        let at = Micros::of(bucket).plus(1);
        let change = vec![(Cql::DropBucket, row![at, account, bucket])];
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        let session = &self.session;
        let left = session.change_or_fall_back(Fallback::Refused, RETIRE, deadline, change);
        left.await?;
        Ok(None)
    }
}

impl BucketDirectory {
    /// The stage of a bucket by a directory that all replicas have; none if it has left or is the
    /// newest.
    fn stage_of(&self, bucket: MessageId, now: Moment) -> Option<RetirementStage> {
        let (_, older) = self.buckets.split_last()?;
        let listed = older.iter().find(|listed| listed.id == bucket)?;
        if listed.listed_at > Micros::of(bucket) {
            return Some(RetirementStage::Relisted);
        }
        Some(RetirementStage::superseded(now))
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{IdMinter, NodeId, UnixTime};

    use super::*;
    use crate::mail::buckets::Bucket;

    fn account(n: u64) -> AccountId {
        AccountId::of(&"alice@example.org".parse().unwrap(), n)
    }

    fn bucket(n: u64) -> MessageId {
        let minter = IdMinter::new(NodeId::from_random(1));
        minter.mint(UnixTime::from_micros(n))
    }

    fn key() -> BucketKey {
        (account(1), bucket(1))
    }

    fn at(minutes: u64) -> Moment {
        Moment(Duration::from_mins(minutes))
    }

    fn begin(retirement: &BucketRetirement, minutes: u64) -> Option<RetirementStep> {
        let due = retirement.begin(key().0, at(minutes), MAX_CONCURRENT_STEPS);
        due.first().map(|due| due.step)
    }

    #[test]
    fn a_bucket_is_retired_forty_minutes_after_a_newer_one_and_two_empty_reads() {
        let (retirement, since) = (BucketRetirement::default(), at(0));
        assert_eq!(begin(&retirement, 0), None);
        retirement.propose(key());
        assert_eq!(begin(&retirement, 0), Some(RetirementStep::FindNewer));
        assert_eq!(begin(&retirement, 0), None, "a task is working on it");
        retirement.finish_step(key(), Some(RetirementStage::superseded(since)));
        assert_eq!(begin(&retirement, 39), None);
        assert_eq!(
            begin(&retirement, 40),
            Some(RetirementStep::FindRows { since })
        );
        let seen_at = at(40);
        retirement.finish_step(key(), Some(RetirementStage::Empty { since, seen_at }));
        assert_eq!(begin(&retirement, 40), None);
        assert_eq!(
            begin(&retirement, 41),
            Some(RetirementStep::Retire { since })
        );
        retirement.finish_step(key(), None);
        assert_eq!(begin(&retirement, 1000), None);
    }

    #[test]
    fn a_bucket_with_mail_is_read_again_after_twice_the_time_or_when_it_is_found_empty() {
        let (retirement, since) = (BucketRetirement::default(), at(0));
        retirement.supersede(key(), since);
        assert_eq!(
            begin(&retirement, 40),
            Some(RetirementStep::FindRows { since })
        );
        retirement.finish_step(key(), RetirementStage::occupied(since, at(40)));
        assert_eq!(begin(&retirement, 79), None);
        assert_eq!(
            begin(&retirement, 80),
            Some(RetirementStep::FindRows { since })
        );
        retirement.finish_step(key(), RetirementStage::occupied(since, at(80)));
        assert_eq!(begin(&retirement, 90), None);
        retirement.propose(key());
        assert_eq!(
            begin(&retirement, 90),
            Some(RetirementStep::FindRows { since })
        );
        assert_eq!(
            RetirementStage::occupied(since, Moment(MAX_CANDIDATE_AGE)),
            None
        );
    }

    #[test]
    fn a_bucket_waits_for_a_newer_one_and_stays_if_it_was_listed_again() {
        let listed = |n: u64, later: i64| Bucket {
            id: bucket(n),
            everywhere: true,
            listed_at: Micros::of(bucket(n)).plus(later),
        };
        let directory = |buckets| BucketDirectory::of(buckets, at(0));
        let found = directory(vec![listed(1, 0), listed(2, 2), listed(3, 0)]);
        let stage = |n| found.stage_of(bucket(n), at(7));
        assert_eq!(stage(1), Some(RetirementStage::superseded(at(7))));
        assert_eq!(stage(2), Some(RetirementStage::Relisted));
        assert_eq!(stage(3), None, "it is the newest");
        assert_eq!(stage(4), None, "it has left");
        let (retirement, key) = (BucketRetirement::default(), (account(1), bucket(2)));
        retirement.finish_step(key, Some(RetirementStage::Relisted));
        retirement.propose(key);
        assert_eq!(begin(&retirement, 1000), None);
        retirement.keep_only(key.0, &[bucket(3)]);
        retirement.propose(key);
        assert_eq!(begin(&retirement, 1000), Some(RetirementStep::FindNewer));
    }

    #[test]
    fn candidates_that_keep_failing_do_not_hold_up_the_others() {
        let retirement = BucketRetirement::default();
        for n in 0..10 {
            retirement.propose((account(n), bucket(n)));
        }
        let mut begun = Vec::new();
        for _ in 0..5 {
            for due in retirement.begin_next(at(0), 4) {
                begun.push(due.key);
                retirement.finish_step(due.key, Some(due.before));
            }
        }
        begun.sort_unstable();
        let each = begun.chunk_by(|one, next| one == next).map(<[_]>::len);
        assert_eq!(each.collect::<Vec<_>>(), [2; 10]);
    }

    #[test]
    fn only_the_buckets_of_an_account_are_forgotten_with_its_directory() {
        let retirement = BucketRetirement::default();
        for n in 1..=3 {
            for of in 1..=3 {
                retirement.supersede((account(of), bucket(n)), at(0));
            }
        }
        retirement.keep_only(account(2), &[bucket(2), bucket(3)]);
        let left = |of| retirement.begin(account(of), at(40), 10).len();
        assert_eq!([1, 2, 3].map(left), [3, 2, 3]);
    }
}
