//! Refreshes the view of a folder: looks at its head, reads the buckets that may have changed, and
//! numbers new mail, until all mail that the first look has found is shown.
//!
//! One task at a time does this for a folder. It replaces rows, stamps and view together or not at
//! all, so a view is never partial.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cassmail_mail::{FolderKey, MessageId, Moment, Uid, UnixTime};
use cassmail_store::{ErrorKind, StoreError, StoreResult, Timeout};
use tokio::sync::Semaphore;

use super::freshness::{Baseline, CheckTime, MAX_COMMIT_TIME, RECHECK_INTERVAL, Scope};
use super::head::Head;
use super::lane::Lane;
use super::message::{BucketRows, Message};
use super::numbering::{Candidates, ClaimError, ClaimOutcome, ClaimStart, Look, Numbering};
use super::view_cache::SharedFolder;
use crate::cassandra::Core;
use crate::cluster::backoff::Backoff;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CHANGE_TIMEOUT, Deadline};
use crate::error::{Verb, closing, corrupt, unexpected_answer};
use crate::mail::buckets::BucketDirectory;
use crate::replicas::guard::{ReplicasChanged, Setbacks};
use crate::rows::{Micros, bigint, row};
use crate::statements::Cql;

pub(super) const REFRESH: Verb = "list the mail folder";

/// No attempt begins after this time. It is long enough for a node to degrade.
const REFRESH_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// Maximum number of attempts of one refresh, however quick they are.
const MAX_ATTEMPTS: u32 = 500;

/// At most this many claims are under way at once. At the start of a cut, each waits for timeouts,
/// and together they would take the requests that deliveries need.
const MAX_CONCURRENT_CLAIMS: usize = 48;

/// The pauses after attempts that have failed.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(2);

const ROLLED_BACK: &str = "UIDNEXT has fallen, so the keyspace was restored or has lost data; run \
    cassmail store reset-uids";

/// One refresh, while it has its folder's turn.
struct Refresh<'a> {
    core: &'a Arc<Core>,
    folder: &'a SharedFolder,
    baseline: &'a mut Option<Baseline>,
    deadline: Deadline,
    /// The messages that this refresh has to show; none before its first listing. Later mail is
    /// left to the next one, or a refresh of a busy folder would never end.
    awaited: Option<BTreeSet<MessageId>>,
}

/// What a look has found to do.
enum Step {
    Number(Box<Head>, Candidates),
    TakeOver(i64),
}

/// Limits the claims that are under way on a node.
pub(super) struct ClaimPermits(Semaphore);

impl Default for ClaimPermits {
    fn default() -> Self {
        Self(Semaphore::new(MAX_CONCURRENT_CLAIMS))
    }
}

/// The rows that were read for a new baseline.
struct Listing {
    baseline: Baseline,
    rows: BucketRows,
    /// The directory, if all of it was read.
    directory: Option<BucketDirectory>,
}

impl Core {
    /// Implements [`OpenFolder::refresh`](cassmail_store::folders::OpenFolder::refresh).
    pub(super) async fn refresh(self: &Arc<Self>, folder: &SharedFolder) -> StoreResult<()> {
        let deadline = self.session.deadline(REFRESH_TIMEOUT);
        let begun_before = folder.refreshes.load(Ordering::SeqCst);
        let progress = &mut *folder.progress.lock().await;
        if progress.last_success > begun_before {
            // That refresh began after this call, so it has seen all that this one would.
            return Ok(());
        }

        let has_last_failed = progress.last_success < folder.refreshes.load(Ordering::SeqCst);
        if has_last_failed && self.clock().now() > deadline.0 {
            return Err(unexpected_answer(
                REFRESH,
                "earlier attempts have taken all the time",
            ));
        }

        let number = folder.refreshes.fetch_add(1, Ordering::SeqCst) + 1;
        for is_last in [false, true] {
            let refresh = Refresh {
                core: self,
                folder,
                baseline: &mut progress.baseline,
                deadline,
                awaited: None,
            };
            let Err(error) = refresh.run().await else {
                break;
            };

            if is_last || !ReplicasChanged::is_cause_of(&error) {
                return Err(error);
            }
        }
        progress.last_success = number;
        Ok(())
    }

    /// Reads all messages of a folder, without the cache.
    pub(super) async fn list_all(&self, verb: Verb, folder: FolderKey) -> StoreResult<Candidates> {
        let directory = self.existing_directory(verb, folder).await?;
        let ids = directory.buckets.iter().map(|bucket| bucket.id);
        let rows = self.read_buckets(verb, folder, ids.collect()).await?;
        self.folders.whole_listings.fetch_add(1, Ordering::Relaxed);

        let buckets = directory.buckets.into_iter();
        Ok(Candidates {
            messages: Message::group(rows).into_values().collect(),
            buckets: buckets.map(|bucket| (bucket.id, bucket)).collect(),
        })
    }

    /// The whole directory. A client would take that of a removed account for removed mail.
    pub(super) async fn existing_directory(
        &self,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<BucketDirectory> {
        let replicas = &self.session.replicas;
        let setbacks = replicas.setbacks();
        let level = replicas.strict_level(ConsistencyProfile::Read);
        let directory = self.directory_at(level, verb, folder).await?;

        if self
            .folder_exists(verb, folder, directory.ownership())
            .await?
        {
            return Ok(directory);
        }
        replicas.check_reads_since(verb, setbacks).await?;
        Err(StoreError::new(ErrorKind::Missing, verb))
    }

    /// Tells removals that the folder has a head, unless its directory says so.
    pub(super) async fn mark_for_imap(
        &self,
        verb: Verb,
        folder: FolderKey,
        directory: &BucketDirectory,
    ) -> StoreResult<()> {
        if directory.imap_since.is_some() {
            return Ok(());
        }
        let mark = row![folder, bigint(self.clock().wall().as_secs()), Micros(1)];
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        let change = vec![(Cql::PutImapSince, mark)];
        self.session.change(verb, deadline, change).await
    }
}

impl<'a> Refresh<'a> {
    async fn run(mut self) -> StoreResult<()> {
        let core = self.core;
        let mut lane = core.lane();
        let mut conflicts = 0;
        let mut failing_since: Option<Moment> = None;
        let mut backoff = Backoff::new(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
        for _ in 0..MAX_ATTEMPTS {
            self.check_may_serve().await?;
            // The claim that has failed in a cut is this node's own, and no conflict.
            if std::mem::replace(&mut lane, core.lane()) != lane {
                conflicts = 0;
            }
            let numbering = self.numbering(lane, conflicts);

            let look = numbering.look(self.deadline).await?;
            let step = match look {
                Look::Stalled(end) => {
                    // Its writer may only be slow, and would take this claim over in turn.
                    conflicts += 1;
                    Step::TakeOver(end)
                }
                Look::Settled(head) => {
                    self.update_view(head.clone(), numbering.setbacks).await?;
                    let Some(candidates) = self.candidates(&head) else {
                        return Ok(());
                    };
                    Step::Number(Box::new(head), candidates)
                }
            };

            let permit = core.folders.claim_permits.0.acquire().await;
            let began_at = core.clock().now();
            let outcome = match step {
                _ if core.lane() != numbering.lane => continue,
                Step::TakeOver(end) => numbering.take_over(end).await,
                Step::Number(head, candidates) => numbering.number(&head, &candidates).await,
            };
            drop(permit);

            match outcome {
                Ok(outcome) => {
                    failing_since = None;
                    conflicts += u32::from(outcome == ClaimOutcome::Lost);
                }
                Err(ClaimError::Unreached(_)) if core.clock().now() < self.deadline.0 => {
                    core.degrade_if_due(*failing_since.get_or_insert(began_at))
                        .await?;
                    core.clock()
                        .sleep(core.session.with_jitter(backoff.next()))
                        .await;
                }
                Err(ClaimError::Unreached(error) | ClaimError::Other(error)) => return Err(error),
            }
        }
        Err(unexpected_answer(REFRESH, "new mail has got no UIDs"))
    }

    async fn check_may_serve(&self) -> StoreResult<()> {
        let session = &self.core.session;
        if !session.in_flight.is_open() {
            return Err(closing(REFRESH));
        }
        if self.core.current_epoch().await? != self.folder.epoch {
            let cause = "the folder has a new UIDVALIDITY";
            return Err(StoreError::caused(ErrorKind::Missing, REFRESH, cause));
        }
        match session.replicas.obstacle() {
            Some(obstacle) => Err(unexpected_answer(REFRESH, obstacle)),
            None => Ok(()),
        }
    }

    fn numbering(&self, lane: Lane, conflicts: u32) -> Numbering<'a> {
        let settled = self.baseline.as_ref().map(|baseline| &baseline.head);
        Numbering {
            core: self.core,
            folder: self.folder.key,
            epoch: self.folder.epoch,
            lane,
            settled_next: settled.filter(|head| head.lane == lane).map(Head::next),
            conflicts,
            setbacks: self.core.session.replicas.setbacks(),
        }
    }

    /// The messages for the next claim, if this refresh still has to wait for any.
    fn candidates(&mut self, head: &Head) -> Option<Candidates> {
        let rows = self.folder.rows.lock();
        let ids = || rows.unnumbered().map(Message::id);
        let awaited = self.awaited.get_or_insert_with(|| ids().collect());
        awaited.retain(|&id| rows.is_unnumbered(id));
        if awaited.is_empty() {
            return None;
        }

        let buckets = self.baseline.as_ref()?.buckets.iter();
        Some(Candidates {
            messages: ClaimStart::at(head).choose(head, rows.unnumbered()),
            buckets: buckets.map(|(&id, known)| (id, known.bucket)).collect(),
        })
    }

    /// Brings the view to the state of a settled head.
    async fn update_view(&mut self, head: Head, setbacks: Setbacks) -> StoreResult<()> {
        let folder = self.folder;
        let uid_next = u32::try_from(head.next()).ok().and_then(Uid::new);
        let uid_next = uid_next.filter(|&next| next >= folder.latest().uid_next());
        let Some(uid_next) = uid_next else {
            self.check_absence(setbacks).await?;
            return Err(corrupt(REFRESH, ROLLED_BACK));
        };

        let now = self.core.clock().now();
        let (scope, stale) = folder.staleness.lock().take(now);
        let listing = self.list(head, scope, &stale, setbacks).await;
        let listing =
            listing.inspect_err(|_| folder.staleness.lock().restore(scope, stale, now))?;

        let duplicates = self.apply(listing, uid_next);
        if duplicates.is_empty() {
            return Ok(());
        }
        self.core.renumber(folder.key, duplicates).await
    }

    /// Returns the messages that share a UID.
    fn apply(&mut self, listing: Listing, uid_next: Uid) -> Vec<MessageId> {
        let folder = self.folder;
        let mut rows = folder.rows.lock();
        let mut change = rows.update(listing.rows, &listing.baseline.head, &folder.latest());
        let duplicates = std::mem::take(&mut change.duplicates);

        let view = &mut *folder.view.lock();
        if !change.is_empty() || uid_next != view.uid_next() {
            change.apply(Arc::make_mut(view), uid_next);
        }
        let validity = folder
            .epoch
            .validity_of(folder.key, listing.baseline.head.chosen_validity);
        if validity != view.validity() {
            Arc::make_mut(view).set_validity(validity);
        }
        *self.baseline = Some(listing.baseline);

        if let Some(directory) = listing.directory {
            let is_empty = |bucket| rows.is_empty_bucket(bucket);
            self.core.consider(folder.key, &directory.buckets, is_empty);
        }
        duplicates
    }

    /// Reads the directory, and the buckets that may differ from the cached ones.
    async fn list(
        &self,
        head: Head,
        scope: Scope,
        stale: &BTreeSet<MessageId>,
        setbacks: Setbacks,
    ) -> StoreResult<Listing> {
        let core = self.core;
        let key = self.folder.key;
        let time = CheckTime {
            now: core.clock().now(),
            wall: core.clock().wall(),
            closing_time: core.current_buckets.ttl + MAX_COMMIT_TIME,
        };
        let usable = |old: &&Baseline| scope != Scope::All && old.is_comparable_with(&head);
        let old = self.baseline.as_ref().filter(usable);
        let has_new_uids = old.is_some_and(|old| old.head.next() != head.next());

        let start = old.and_then(|old| old.directory_start(&head, scope, stale));
        let (start, directory) = self.read_directory(start).await?;

        let (baseline, mut wanted) = if let Some(old) = old {
            old.advance(head, (start, &directory.buckets), scope, time)
        } else {
            self.begin_whole_listing(&directory).await?;
            let ids = directory.buckets.iter().map(|bucket| bucket.id);
            (Baseline::new(head, &directory.buckets, time), ids.collect())
        };
        wanted.extend(stale);
        wanted.retain(|bucket| baseline.buckets.contains_key(bucket));

        let mut rows = core
            .read_buckets(REFRESH, key, Vec::from_iter(wanted))
            .await?;
        let known = self.baseline.iter().flat_map(|old| old.buckets.keys());
        let retired = known.filter(|bucket| !baseline.buckets.contains_key(bucket));
        rows.extend(retired.map(|&bucket| (bucket, Vec::new())));

        let validity = baseline.head.chosen_validity;
        let is_continued = old.is_some_and(|old| old.head.chosen_validity == validity);
        if !is_continued || self.folder.rows.lock().loses_messages_by(&rows) {
            self.check_absence(setbacks).await?;
        } else if has_new_uids {
            // A message that is missed now would later appear below UIDNEXT.
            let replicas = &core.session.replicas;
            replicas.check_reads_since(REFRESH, setbacks).await?;
        }
        Ok(Listing {
            baseline,
            rows,
            directory: start.is_none().then_some(directory),
        })
    }

    /// Reads the directory from a bucket on. If that finds nothing, it reads all, and returns no
    /// start: a slice without a row does not say whether the account exists.
    async fn read_directory(
        &self,
        start: Option<MessageId>,
    ) -> StoreResult<(Option<MessageId>, BucketDirectory)> {
        let core = self.core;
        let key = self.folder.key;
        if let Some(first) = start {
            let end = core.directory_from(REFRESH, key, first).await?;

            // Any other folder would need a request for that, which is made before mail is dropped.
            let exists =
                !key.is_inbox() || core.folder_exists(REFRESH, key, end.ownership()).await?;
            if exists && !end.buckets.is_empty() {
                return Ok((start, end));
            }
        }
        Ok((None, core.existing_directory(REFRESH, key).await?))
    }

    /// Fails if rows may be absent for another cause than the removal of their mail: replicas were
    /// empty, or the account has been removed since its directory was read.
    async fn check_absence(&self, setbacks: Setbacks) -> StoreResult<()> {
        let key = self.folder.key;
        let ownership = self.core.static_cells(REFRESH, key).await?.ownership();
        let exists = self.core.folder_exists(REFRESH, key, ownership).await?;

        let replicas = &self.core.session.replicas;
        replicas.check_reads_since(REFRESH, setbacks).await?;
        if exists {
            Ok(())
        } else {
            Err(StoreError::new(ErrorKind::Missing, REFRESH))
        }
    }

    /// Asks removals for stamps from now on, if no node has done so.
    ///
    /// A POP3 session that has listed the folder before that does not know of it. So a view lasts
    /// no longer than the folder has had stamps.
    async fn begin_whole_listing(&self, directory: &BucketDirectory) -> StoreResult<()> {
        let core = self.core;
        let key = self.folder.key;
        let wall = core.clock().wall();
        core.mark_for_imap(REFRESH, key, directory).await?;

        let since = directory.imap_since.map(i64::unsigned_abs);
        let age = since.map_or(Duration::ZERO, |since| {
            wall.since(UnixTime::from_secs(since))
        });
        let expires_at = core.clock().now().after(age.max(RECHECK_INTERVAL));
        let staleness = &mut *self.folder.staleness.lock();
        staleness.expires_at = staleness.expires_at.min(expires_at);

        core.spread_buckets(key, directory);
        core.folders.whole_listings.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}
