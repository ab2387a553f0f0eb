//! Gives UIDs on equal nodes, without a leader and without a transaction.
//!
//! A node writes a *claim* on the next UIDs, and then reads the claims of the others. Rivals write
//! before they read, so at most one of them sees no other, and wins. Each step is at the *level* of
//! its lane: a quorum in every data center, or a local one for provisional UIDs.
//!
//! | step | what it does | without it |
//! |---|---|---|
//! | **look** | two local reads show one UIDNEXT and no open claim | a shown UID is replaced |
//! | **claim** | writes the claim, and its messages again | a UID arrives before its message |
//! | **read back** | sees the claim open and without a rival | one UID names two messages |
//! | **write** | stores the UIDs in the rows | |
//! | **publish** | then raises UIDNEXT, which closes the claim | a UID appears below UIDNEXT |
//! | **fence** | keeps others from showing the UIDs of stalled claims | a shown UID is replaced |
//! | **take over** | gives their messages higher UIDs, which win over late writes | mail is stuck |
//!
//! Provisional claims never close for a healthy node, so it takes them over, too. Only progress
//! depends on time. `docs/engineering/cluster-design.md` has an example.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cassmail_mail::{FolderKey, MessageId, Moment};
use cassmail_store::folders::UidEpoch;
use cassmail_store::{StoreError, StoreResult, Timeout};
use futures_util::{StreamExt, TryStreamExt, stream};
use xxhash_rust::xxh3::Xxh3;

use super::gap::Gap;
use super::head::{Claim, Head, slot_of};
use super::lane::{Lane, MAX_DATA_CENTERS};
use super::message::{Message, Mutations};
use crate::cassandra::Core;
use crate::cluster::backoff::Backoff;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CqlChange, Deadline};
use crate::error::{Verb, Verdict, unexpected_answer, verdict_of};
use crate::heal::breaker::Fallback;
use crate::mail::buckets::Bucket;
use crate::replicas::guard::Setbacks;
use crate::rows::{Micros, row};
use crate::statements::Cql;

pub(super) const NUMBER: Verb = "give UIDs";

/// The highest UIDNEXT. Thunderbird would never notice the removal of a message above it.
pub(super) const MAX_UID_NEXT: i64 = i32::MAX as i64;

/// Maximum number of new messages in a claim, so that it ends before others take it for stalled.
const MAX_CLAIM_SIZE: usize = 10_000;

/// A claim is fenced when it has stayed open this long, and longer for each of its UIDs. The whole
/// time doubles with each conflict.
const FENCE_DELAY: Duration = Duration::from_millis(600);
const FENCE_DELAY_PER_UID: Duration = Duration::from_micros(500);
const MAX_DOUBLINGS: u32 = 3;

/// The time of the newest message of a claim that has none.
const NO_MESSAGE: Micros = Micros(0);

/// The pauses between two reads of a head with an open claim.
const MIN_POLL_DELAY: Duration = Duration::from_millis(10);
const MAX_POLL_DELAY: Duration = Duration::from_millis(250);

/// A look gets this many reads, however late it is: a large numbering may have taken all the time.
const MIN_READS: u32 = 2;

/// Time limit of one write with its repetitions.
const WRITE_TIMEOUT: Timeout = Timeout(Duration::from_secs(8));

/// At most this many mutations of one step are sent at once.
const MAX_CONCURRENT_WRITES: usize = 4;

/// One attempt to show a folder, and to number what has no UID.
pub(super) struct Numbering<'a> {
    pub(super) core: &'a Core,
    pub(super) folder: FolderKey,
    pub(super) epoch: UidEpoch,
    pub(super) lane: Lane,
    /// The UIDNEXT that an earlier look in this lane has settled.
    pub(super) settled_next: Option<i64>,
    /// How many attempts before this one have lost, or have taken over another node's claim.
    pub(super) conflicts: u32,
    /// What was known of the replicas before the first read of this attempt.
    pub(super) setbacks: Setbacks,
}

/// The result of a look at the head.
pub(super) enum Look {
    /// Each UID below the head's UIDNEXT may be shown, if its row is read from now on.
    Settled(Head),
    /// Claims have stayed open for too long. The highest one ends at this UID.
    Stalled(i64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClaimOutcome {
    Published,
    Lost,
}

/// Why an attempt has ended without an outcome.
#[derive(Debug)]
pub(super) enum ClaimError {
    /// A request to all data centers has found too few replicas, or has timed out.
    Unreached(StoreError),
    Other(StoreError),
}

impl From<StoreError> for ClaimError {
    fn from(error: StoreError) -> Self {
        Self::Other(error)
    }
}

impl From<ClaimError> for StoreError {
    fn from(error: ClaimError) -> Self {
        let (ClaimError::Unreached(error) | ClaimError::Other(error)) = error;
        error
    }
}

type ClaimResult<T> = Result<T, ClaimError>;

/// Some messages in the order of their IDs, and the buckets of their folder.
pub(super) struct Candidates {
    pub(super) messages: Vec<Message>,
    pub(super) buckets: BTreeMap<MessageId, Bucket>,
}

/// What a claim has to cover, before its messages are chosen.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClaimStart {
    first: i64,
    /// Each message with this UID or a higher one needs a new UID.
    base: i64,
    /// So does each message without a UID up to this time: a stalled node may yet write one for it.
    newest: Micros,
}

impl ClaimStart {
    /// The start of a claim on a settled head.
    pub(super) fn at(head: &Head) -> Self {
        Self {
            first: head.next(),
            base: head.next(),
            newest: NO_MESSAGE,
        }
    }

    /// Chooses all messages that the claim has to cover, and the oldest others without a UID.
    pub(super) fn choose<'a>(
        self,
        head: &Head,
        all: impl Iterator<Item = &'a Message>,
    ) -> Vec<Message> {
        let mut chosen = Vec::new();
        for message in all {
            let is_chosen = match message.uid(head) {
                Some(uid) => uid >= self.base,
                None => Micros::of(message.id()) <= self.newest || chosen.len() < MAX_CLAIM_SIZE,
            };
            if is_chosen {
                chosen.push(message.clone());
            }
        }
        chosen
    }
}

impl Numbering<'_> {
    /// Reads the head until two reads in a row have the same UIDNEXT and no open claim.
    ///
    /// The first read repairs UIDNEXT into a quorum. So either the second one sees a fence, or the
    /// writer of the fence sees this UIDNEXT, and leaves the UIDs below it alone.
    pub(super) async fn look(&self, deadline: Deadline) -> StoreResult<Look> {
        let clock = self.core.clock();
        let mut previous_next = self.settled_next;
        let mut open_since: Option<(i64, Moment)> = None;
        let doubling = 1 << self.conflicts.min(MAX_DOUBLINGS);
        let extra_delay = self.core.session.random_part_of(FENCE_DELAY);
        let mut backoff = Backoff::new(MIN_POLL_DELAY, MAX_POLL_DELAY);
        for reads in 0.. {
            if reads >= MIN_READS && clock.now() > deadline.0 {
                break;
            }
            let head = self.read_head(ConsistencyProfile::Read).await?;
            let next = head.next();

            let Some(end) = head.open_claims.iter().map(|claim| claim.end).max() else {
                if previous_next.replace(next) == Some(next) {
                    return Ok(Look::Settled(head));
                }
                continue;
            };
            previous_next = self.settled_next;

            open_since.take_if(|(next_then, _)| *next_then != next);
            let (_, since) = *open_since.get_or_insert((next, clock.now()));
            if clock.now().since(since) >= (fence_delay(&head) + extra_delay) * doubling {
                return Ok(Look::Stalled(end));
            }
            clock.sleep(backoff.next()).await;
        }
        Err(unexpected_answer(NUMBER, "another node is giving UIDs"))
    }

    /// Numbers the messages that [`ClaimStart::choose`] has chosen for a settled head.
    pub(super) async fn number(
        &self,
        head: &Head,
        candidates: &Candidates,
    ) -> ClaimResult<ClaimOutcome> {
        self.claim(head, ClaimStart::at(head), candidates).await
    }

    /// Replaces the UIDs of all open claims, of which the highest ends at `end`.
    pub(super) async fn take_over(&self, end: i64) -> ClaimResult<ClaimOutcome> {
        let fence = Claim {
            first: end,
            end,
            base: end,
            lane: self.lane.key(),
            hash: 0,
            newest: NO_MESSAGE,
        };
        self.write(vec![vec![fence.put(self.folder)]]).await?;

        // Nobody has shown a UID of the claims that are still open now, except across a cut.
        let head = self.read_back().await?;
        if head.next() > end {
            return Ok(ClaimOutcome::Lost);
        }

        // Empty replicas hide UIDNEXT. A claim on that head would replace all UIDs, also if it is
        // only taken over later.
        let replicas = &self.core.session.replicas;
        replicas.check_reads_since(NUMBER, self.setbacks).await?;

        // Late writes in a provisional lane do not concern the final one.
        let claims = head.open_claims.iter();
        let in_use = claims.filter(|claim| self.lane.uses(claim.lane));
        let start = ClaimStart {
            first: end,
            base: head.base(),
            newest: in_use
                .map(|claim| claim.newest)
                .fold(NO_MESSAGE, Micros::max),
        };

        // A cached view may lack messages for which a stalled node is about to write UIDs.
        let mut candidates = self.core.list_all(NUMBER, self.folder).await?;
        candidates.messages = start.choose(&head, candidates.messages.iter());
        self.claim(&head, start, &candidates).await
    }

    /// Claims UIDs, and gives them to the messages if the claim wins.
    async fn claim(
        &self,
        head: &Head,
        start: ClaimStart,
        candidates: &Candidates,
    ) -> ClaimResult<ClaimOutcome> {
        let messages = &candidates.messages;
        let replicas = &self.core.session.replicas;
        let covered_losses = head.covered_losses(self.epoch);
        replicas.adopt_losses(covered_losses);
        let gap = Gap {
            epoch: self.epoch,
            losses: replicas.losses(),
            covered_losses,
            may_be_restored: self.may_be_restored(head),
        };
        let gap_end = gap.end(head.final_next(), self.core.clock().wall());
        let (claim, uids) = self.choose_uids(start, gap_end, messages)?;

        self.write_claim(claim, candidates).await?;

        let head = self.read_back().await?;
        if !has_won(claim, &head) {
            return Ok(ClaimOutcome::Lost);
        }

        // Empty replicas may have hidden a rival.
        replicas.check_reads_since(NUMBER, self.setbacks).await?;
        // The claim may have succeeded only because the data center that held it up was removed.
        if self.lane == Lane::Final && replicas.losses() != gap.losses {
            return Ok(ClaimOutcome::Lost);
        }

        let skipped_for = (gap.has_new_losses() && self.lane == Lane::Final).then_some(gap.losses);
        self.publish(claim, messages, uids, skipped_for).await?;
        Ok(ClaimOutcome::Published)
    }

    /// Whether UIDNEXT may be that of a snapshot.
    fn may_be_restored(&self, head: &Head) -> bool {
        let first_of_epoch = self.epoch.lowest_new_uid(self.epoch.begins_at());
        let is_of_earlier_epoch = head.final_next() < first_of_epoch.get().into();

        // A restored data center misses the new epoch if it is cut off. Its nodes cannot tell that
        // from a start in an ordinary cut.
        let may_miss_epoch =
            self.lane != Lane::Final && !self.core.was_read_from_all_centers(self.epoch);
        is_of_earlier_epoch || may_miss_epoch
    }

    pub(super) async fn write_claim(
        &self,
        claim: Claim,
        candidates: &Candidates,
    ) -> ClaimResult<()> {
        self.write(self.claim_mutations(claim, candidates)).await
    }

    /// Writes the UIDs of a claim that has won, and then raises UIDNEXT. `losses` are those for
    /// which the claim has left a gap.
    pub(super) async fn publish(
        &self,
        claim: Claim,
        messages: &[Message],
        uids: Vec<i64>,
        losses: Option<usize>,
    ) -> ClaimResult<()> {
        let mut puts = Mutations::default();
        for (message, uid) in messages.iter().zip(uids) {
            for row in &message.rows {
                puts.add(
                    row.location(),
                    vec![row.put_uid(self.folder, self.lane, uid)],
                );
            }
        }
        self.write(puts.into_changes()).await?;

        let mut publication = claim.publish(self.folder);
        let record_gap = |losses| claim.record_gap(self.folder, self.epoch, losses);
        publication.extend(losses.map(record_gap));
        self.write(vec![publication]).await
    }

    /// Nodes that see the same messages choose the same claim, so both win.
    fn choose_uids(
        &self,
        start: ClaimStart,
        gap_end: i64,
        messages: &[Message],
    ) -> StoreResult<(Claim, Vec<i64>)> {
        // After a restore, rows may be newer than the head.
        let stored = messages
            .iter()
            .filter_map(|message| message.highest_stored_uid(self.lane));
        let above_stored = stored.map(|uid| uid.saturating_add(1));
        let lowest = above_stored
            .fold(start.first.max(gap_end), i64::max)
            .min(MAX_UID_NEXT);
        let uids: Vec<_> = self.lane.uids_from(lowest).take(messages.len()).collect();

        // A claim without messages still uses one UID, so that it closes its fence.
        let end = uids.last().unwrap_or(&lowest) + 1;
        if end > MAX_UID_NEXT {
            return Err(unexpected_answer(NUMBER, "the folder has used all UIDs"));
        }

        let mut hash = Xxh3::new();
        for (message, uid) in messages.iter().zip(&uids) {
            hash.update(&message.id().to_key());
            hash.update(&uid.to_be_bytes());
        }
        let times = messages.iter().map(|message| Micros::of(message.id()));
        let claim = Claim {
            first: start.first,
            end,
            base: start.base,
            lane: self.lane.key(),
            hash: hash.digest().cast_signed(),
            newest: times.fold(start.newest, Micros::max),
        };
        Ok((claim, uids))
    }

    /// The claim with its stamps, and what other data centers may lack of its messages.
    ///
    /// The stamps do not wait for the publication, which can miss a data center for good if its
    /// writer dies. A later one would then raise UIDNEXT there without them.
    fn claim_mutations(&self, claim: Claim, candidates: &Candidates) -> Vec<CqlChange> {
        let folder = self.folder;
        let rows = || candidates.messages.iter().flat_map(|message| &message.rows);
        let buckets: BTreeSet<_> = rows().map(|row| row.location().bucket).collect();
        let slots: BTreeSet<_> = buckets.iter().copied().map(slot_of).collect();

        let mut of_head = vec![claim.put(folder)];
        of_head.extend(slots.into_iter().map(|slot| claim.stamp(folder, slot)));

        // The read of the rows has repaired them into a local quorum.
        if !self.needs_other_centers() {
            return vec![of_head];
        }

        let listed = buckets.iter().filter_map(|id| candidates.buckets.get(id));
        for bucket in listed.filter(|bucket| !bucket.everywhere) {
            let row = row![folder, bucket.id, false, bucket.listed_at];
            of_head.push((Cql::PutBucket, row));
        }
        let mut rewrites = Mutations::default();
        for row in rows() {
            rewrites.add(row.location(), row.rewrite(folder));
        }

        let mut mutations = vec![of_head];
        mutations.extend(rewrites.into_changes());
        mutations
    }

    /// Reads the head at the level of the lane: a local read would miss a degraded rival in another
    /// data center. Where there is none, it is the better one, since at `EACH_QUORUM` Cassandra
    /// asks no other replica if one hangs.
    async fn read_back(&self) -> ClaimResult<Head> {
        let level = if self.needs_other_centers() {
            ConsistencyProfile::Heal
        } else {
            ConsistencyProfile::Read
        };
        self.read_head(level)
            .await
            .map_err(|error| self.classify(error))
    }

    fn classify(&self, error: StoreError) -> ClaimError {
        let is_unanswered = matches!(
            verdict_of(&error),
            Some(Verdict::TooFew | Verdict::Late | Verdict::Uncertain)
        );
        if is_unanswered && self.needs_other_centers() {
            ClaimError::Unreached(error)
        } else {
            ClaimError::Other(error)
        }
    }

    fn needs_other_centers(&self) -> bool {
        self.lane == Lane::Final && self.core.session.has_other_centers()
    }

    async fn read_head(&self, level: ConsistencyProfile) -> StoreResult<Head> {
        let known = self.settled_next.unwrap_or(0);
        let read = self
            .core
            .read_head(level, NUMBER, self.folder, self.lane, known);
        read.await
    }

    /// Returns when all mutations are acknowledged at the level of the lane. Provisional ones that
    /// miss a data center are healed like mail.
    async fn write(&self, mutations: Vec<CqlChange>) -> ClaimResult<()> {
        let session = &self.core.session;
        let fallback = match self.lane {
            Lane::Final => Fallback::Refused,
            Lane::Provisional(_) => Fallback::Allowed,
        };

        let mut writes = Vec::with_capacity(mutations.len());
        for mutation in mutations {
            writes.push(async move {
                let deadline = session.deadline(WRITE_TIMEOUT);
                let written = session.change_or_fall_back(fallback, NUMBER, deadline, mutation);
                written.await.map(drop)
            });
        }
        let writes = stream::iter(writes).buffer_unordered(MAX_CONCURRENT_WRITES);
        writes
            .try_collect()
            .await
            .map_err(|error| self.classify(error))
    }
}

/// Whether a claim is still open, and no other open claim ends above its first UID. A closed claim
/// has lost even without a rival: that may have published, and deleted its own claim.
fn has_won(claim: Claim, head: &Head) -> bool {
    let is_open = head.open_claims.iter().any(|open| open.is_same_as(&claim));
    let is_rival = |other: &Claim| !other.is_same_as(&claim) && other.end > claim.first;
    is_open && !head.open_claims.iter().any(is_rival)
}

/// How long the writers of the open claims may need.
fn fence_delay(head: &Head) -> Duration {
    let unfinished = head
        .open_claims
        .iter()
        .filter(|claim| !head.is_published(claim));
    let spans = unfinished.filter_map(|claim| usize::try_from(claim.end - claim.first).ok());

    // A wider claim has a gap, and hardly ever many messages.
    let max_span = MAX_CLAIM_SIZE * (usize::from(MAX_DATA_CENTERS) + 1);
    let size = spans.filter(|&span| span <= max_span).max().unwrap_or(0);
    FENCE_DELAY + FENCE_DELAY_PER_UID * u32::try_from(size.min(MAX_CLAIM_SIZE)).unwrap_or(0)
}
