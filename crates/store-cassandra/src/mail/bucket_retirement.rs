//! Retires buckets: removes empty ones from the directory of their mailbox. A listing reads every
//! bucket there is, tombstones included, so only this keeps a mailbox cheap that is often emptied.
//!
//! # Why no mail is lost
//!
//! A row in a retired bucket would be listed by nobody. So no writer may put one there unnoticed:
//!
//! 1. A bucket is *superseded* when a newer one is listed by a quorum in every data center, which
//!    the mark `everywhere` proves. A writer that reads the directory after that chooses a newer
//!    bucket. That stays so: the newer one is retired only when it is superseded itself.
//! 2. A writer that has read the directory before puts its row within [`MAX_WRITE_DELAY`], or lists
//!    the bucket again before it answers. That listing has a later timestamp than the deletion
//!    here, so it wins in any order, and only a scrub retires such a bucket.
//! 3. A node waits [`MIN_SUPERSEDED_TIME`] from the moment at which it has seen the mark. Then each
//!    acknowledged row is on some replica, or its bucket was listed again.
//! 4. Two reads at ALL, a minute apart, must find no row. Only then is the bucket deleted.
//!
//! Each node measures the wait itself, on its monotonic clock. The age of the newer bucket cannot
//! replace that: wall clocks can be wrong, and a bucket that was opened during a cut is hours old
//! when it reaches the other data center. Nothing is stored before the deletion, and all nodes
//! write the same one. So any number of nodes may retire a bucket, also those of older versions,
//! whose writers keep the same rules. If a row still appears, a scrub lists its bucket again.
//!
//! # Which node does it
//!
//! The node whose session leaves a bucket or empties it makes it a candidate. A login that only
//! finds it empty does so after [`STANDBY_DELAY`]; by then the bucket is normally gone. A candidate
//! may be forgotten at any time, such as by a restart: the next login on any node finds it again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{FolderKey, MessageId, Moment, UnixTime};
use cassmail_store::StoreResult;
use futures_util::future::join_all;
use parking_lot::Mutex;

use crate::cassandra::Core;
use crate::cluster::membership::BEAT_INTERVAL;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::mail::buckets::{Bucket, MAX_WRITE_DELAY};
use crate::rows::{Micros, octets, row};
use crate::statements::Cql;

const RETIRE: Verb = "retire a bucket";

/// A bucket must have been superseded for this long: [`MAX_WRITE_DELAY`], and a margin for clocks
/// and requests.
const MIN_SUPERSEDED_TIME: Duration = MAX_WRITE_DELAY.saturating_add(Duration::from_mins(10));

/// Time between the two reads that prove a bucket empty.
const SECOND_READ_DELAY: Duration = Duration::from_mins(1);

/// A login leaves an empty bucket to other nodes until the next bucket is this old, by the wall
/// clock. That only saves requests; the safety of a retirement does not depend on it.
const STANDBY_DELAY: Duration = MIN_SUPERSEDED_TIME.saturating_add(Duration::from_mins(5));

/// Maximum number of candidates, some 150 bytes each. Each stays for 41 minutes, so this is enough
/// for 40 buckets a second, which are 2,500 removed messages.
const MAX_CANDIDATES: usize = 100_000;

/// At most this many steps run at once.
const MAX_CONCURRENT_STEPS: usize = 16;

/// Failed steps are repeated at most at this rate: while a data center is away, all steps fail.
const MAX_RETRIES_PER_SECOND: u64 = 20;

/// A bucket that may be retired.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    folder: FolderKey,
    bucket: MessageId,
}

/// The steps of a retirement, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RetirementStep {
    /// Reads the directory, to see whether the bucket is superseded.
    FindNewer,
    /// Looks for rows on all replicas, unless another node has retired the bucket meanwhile.
    FindRows,
    /// Looks for rows again, and deletes the bucket from the directory.
    Retire,
}

/// The candidates of this process.
#[derive(Default)]
pub(crate) struct BucketRetirement(Mutex<Candidates>);

#[derive(Default)]
struct Candidates {
    /// All candidates, including those whose step is running.
    known: BTreeSet<Candidate>,
    /// The next step of each candidate, by the time at which it is due.
    schedule: BTreeMap<(Moment, Candidate), RetirementStep>,
}

impl RetirementStep {
    /// The time that has to pass between the end of the previous step and this one.
    fn delay(self) -> Duration {
        match self {
            Self::FindNewer => Duration::ZERO,
            Self::FindRows => MIN_SUPERSEDED_TIME,
            Self::Retire => SECOND_READ_DELAY,
        }
    }
}

impl BucketRetirement {
    /// Adds a candidate with its first step, unless it is known or there is no room.
    fn add(&self, candidate: Candidate, step: RetirementStep, now: Moment) {
        let candidates = &mut *self.0.lock();
        if candidates.known.len() < MAX_CANDIDATES && candidates.known.insert(candidate) {
            let due_at = now.after(step.delay());
            candidates.schedule.insert((due_at, candidate), step);
        }
    }

    /// Takes the step that has been due for longest. The caller has to call
    /// [`BucketRetirement::advance`] or [`BucketRetirement::retry`] after it.
    fn take_due(&self, now: Moment) -> Option<(Candidate, RetirementStep)> {
        let candidates = &mut *self.0.lock();
        let first = candidates.schedule.first_entry()?;
        let (due_at, candidate) = *first.key();
        (due_at <= now).then(|| (candidate, first.remove()))
    }

    /// Schedules the next step of a candidate; without one, forgets the candidate.
    fn advance(&self, candidate: Candidate, next: Option<RetirementStep>, now: Moment) {
        let candidates = &mut *self.0.lock();
        if let Some(step) = next {
            let due_at = now.after(step.delay());
            candidates.schedule.insert((due_at, candidate), step);
        } else {
            candidates.known.remove(&candidate);
        }
    }

    /// Schedules a failed step again: the later, the more candidates there are.
    fn retry(&self, candidate: Candidate, step: RetirementStep, now: Moment) {
        let candidates = &mut *self.0.lock();
        let delay = Duration::from_secs(octets(candidates.known.len()) / MAX_RETRIES_PER_SECOND);
        let due_at = now.after(delay.max(BEAT_INTERVAL));
        candidates.schedule.insert((due_at, candidate), step);
    }
}

/// The buckets of a directory that are superseded and were not listed again, each with the bucket
/// after it.
fn retirable(buckets: &[Bucket]) -> impl Iterator<Item = (MessageId, MessageId)> {
    let superseded = buckets.iter().rposition(|bucket| bucket.everywhere);
    let pairs = buckets.iter().zip(buckets.iter().skip(1));
    pairs
        .take(superseded.unwrap_or_default())
        .filter(|(bucket, _)| bucket.listed_at <= Micros::of(bucket.id))
        .map(|(bucket, next)| (bucket.id, next.id))
}

fn is_retirable(buckets: &[Bucket], bucket: MessageId) -> bool {
    retirable(buckets).any(|(superseded, _)| superseded == bucket)
}

/// Whether a bucket was opened within [`STANDBY_DELAY`]. A time far in the future comes from a
/// wrong clock, and is not recent.
fn is_recent(bucket: MessageId, now: UnixTime) -> bool {
    let opened_at = bucket.minted_at();
    now.since(opened_at).max(opened_at.since(now)) < STANDBY_DELAY
}

impl Core {
    /// Call it when a login has read a directory and its buckets: the empty ones that no other node
    /// has retired in time become candidates.
    pub(crate) fn consider(
        &self,
        folder: FolderKey,
        buckets: &[Bucket],
        is_empty: impl Fn(MessageId) -> bool,
    ) {
        let wall = self.clock().wall();
        for (bucket, next) in retirable(buckets) {
            if is_empty(bucket) && !is_recent(next, wall) {
                self.add_candidate(folder, bucket, RetirementStep::FindRows);
            }
        }
    }

    /// Call it when a session has emptied these buckets, as far as it knows, and there is a newer
    /// one.
    pub(crate) fn consider_emptied(
        &self,
        folder: FolderKey,
        buckets: impl Iterator<Item = MessageId>,
    ) {
        for bucket in buckets {
            self.add_candidate(folder, bucket, RetirementStep::FindNewer);
        }
    }

    /// Call it when a session has left a bucket; `buckets` are those of the directory afterwards.
    pub(crate) fn consider_left(&self, folder: FolderKey, bucket: MessageId, buckets: &[Bucket]) {
        if is_retirable(buckets, bucket) {
            self.add_candidate(folder, bucket, RetirementStep::FindRows);
        }
    }

    fn add_candidate(&self, folder: FolderKey, bucket: MessageId, step: RetirementStep) {
        let candidate = Candidate { folder, bucket };
        self.retirement.add(candidate, step, self.clock().now());
    }

    /// Starts the task that retires buckets while the store is open.
    pub(crate) fn start_retirement(self: &Arc<Self>) {
        self.repeat(|core| async move {
            core.retire_due_buckets().await;
            Ok(BEAT_INTERVAL)
        });
    }

    /// Takes all steps that are due now.
    pub(crate) async fn retire_due_buckets(&self) {
        let now = self.clock().now();
        join_all([now; MAX_CONCURRENT_STEPS].map(|now| self.take_due_steps(now))).await;
    }

    async fn take_due_steps(&self, due_by: Moment) {
        while self.session.in_flight.is_open()
            && let Some((candidate, step)) = self.retirement.take_due(due_by)
        {
            let taken = self.take_step(candidate, step).await;
            let now = self.clock().now();
            match taken {
                Ok(next) => self.retirement.advance(candidate, next, now),
                Err(error) => {
                    tracing::debug!(?error, "could not retire a bucket, will try again");
                    self.retirement.retry(candidate, step, now);
                }
            }
        }
    }

    /// Takes a step and returns the next one; none if the bucket is retired, or has to stay.
    async fn take_step(
        &self,
        candidate: Candidate,
        step: RetirementStep,
    ) -> StoreResult<Option<RetirementStep>> {
        let Candidate { folder, bucket } = candidate;
        match step {
            RetirementStep::FindNewer => {
                let is_superseded = self.may_retire(candidate).await?;
                Ok(is_superseded.then_some(RetirementStep::FindRows))
            }
            RetirementStep::FindRows => {
                let is_empty =
                    self.may_retire(candidate).await? && !self.has_row(folder, bucket).await?;
                Ok(is_empty.then_some(RetirementStep::Retire))
            }
            RetirementStep::Retire => {
                if !self.has_row(folder, bucket).await? {
                    self.delete_bucket(candidate).await?;
                }
                Ok(None)
            }
        }
    }

    /// Whether the directory still lists the bucket, and shows that it is superseded.
    async fn may_retire(&self, Candidate { folder, bucket }: Candidate) -> StoreResult<bool> {
        let directory = self.directory(RETIRE, folder).await?;
        Ok(is_retirable(&directory.buckets, bucket))
    }

    async fn delete_bucket(&self, Candidate { folder, bucket }: Candidate) -> StoreResult<()> {
        self.session.replicas.check_complete(RETIRE)?;
        let at = Micros::of(bucket).plus(1);
        let change = vec![(Cql::DropBucket, row![at, folder, bucket])];
        let session = &self.session;
        let deadline = session.deadline(CHANGE_TIMEOUT);
        let deleted = session.change_or_fall_back(Fallback::Refused, RETIRE, deadline, change);
        deleted.await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::RetirementStep::{FindNewer, FindRows, Retire};
    use super::*;

    fn at(minutes: u64) -> Moment {
        Moment(Duration::from_mins(minutes))
    }

    fn time(minutes: u64) -> UnixTime {
        UnixTime::from_micros(minutes * 60_000_000)
    }

    /// A bucket that was opened at this minute.
    fn bucket(minutes: u64) -> MessageId {
        MessageId::bound_at(time(minutes))
    }

    fn candidate(n: u64) -> Candidate {
        Candidate {
            folder: FolderKey::from_key([1; 16]),
            bucket: bucket(n),
        }
    }

    #[test]
    fn a_candidate_waits_forty_minutes_and_then_one_however_often_it_is_added() {
        let retirement = BucketRetirement::default();
        let candidate = candidate(1);
        let due = |minutes| {
            retirement.add(candidate, FindNewer, at(minutes));
            retirement.take_due(at(minutes)).map(|(_, step)| step)
        };
        assert_eq!(due(0), Some(FindNewer));
        assert_eq!(due(1), None, "its step is running");
        retirement.advance(candidate, Some(FindRows), at(2));
        assert_eq!([due(41), due(42)], [None, Some(FindRows)]);
        retirement.advance(candidate, Some(Retire), at(43));
        assert_eq!([due(43), due(44)], [None, Some(Retire)]);
        retirement.advance(candidate, None, at(44));
        assert_eq!(due(45), Some(FindNewer), "it was forgotten");
    }

    #[test]
    fn the_most_candidates_are_retried_slowly_if_all_of_them_fail() {
        let retirement = BucketRetirement::default();
        for n in 0..=octets(MAX_CANDIDATES) {
            retirement.add(candidate(n), FindNewer, at(0));
        }
        let fail_all = |now| {
            let due = std::iter::from_fn(|| retirement.take_due(now));
            due.map(|(candidate, step)| retirement.retry(candidate, step, now))
                .count()
        };
        let tried = [0, 83, 84].map(|minutes| fail_all(at(minutes)));
        assert_eq!(tried, [MAX_CANDIDATES, 0, MAX_CANDIDATES]);
    }

    #[test]
    fn a_bucket_needs_a_newer_one_that_is_everywhere_and_stays_if_it_was_listed_again() {
        let listed = |(n, everywhere, later)| Bucket {
            id: bucket(n),
            everywhere,
            listed_at: Micros::of(bucket(n)).plus(later),
        };
        let buckets = [
            (1, true, 0),
            (2, true, 2),
            (3, false, 0),
            (4, true, 0),
            (5, false, 0),
        ];
        let buckets = buckets.map(listed);
        let found: Vec<_> = retirable(&buckets).collect();
        assert_eq!(found, [(bucket(1), bucket(2)), (bucket(3), bucket(4))]);
        for buckets in [&buckets[3..], &buckets[4..], &[]] {
            assert_eq!(retirable(buckets).count(), 0);
        }
    }

    #[test]
    fn a_bucket_from_the_far_future_is_not_recent() {
        let recent = [55, 56, 144, 145].map(|minutes| is_recent(bucket(minutes), time(100)));
        assert_eq!(recent, [false, true, true, false]);
    }
}
