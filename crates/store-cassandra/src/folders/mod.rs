//! Folders, UIDs and flags for IMAP, on all nodes and on both sides of a cut.
//!
//! | question | file |
//! |---|---|
//! | why does a UID never name two messages? | `numbering.rs`; read it first |
//! | what does a node do when a data center is away? | `lane.rs` |
//! | why are UIDs skipped after a loss or a restore? | `gap.rs` |
//! | when does a folder exist? | `ownership.rs` |
//! | what is stored for a folder, and for a message? | `head.rs`, `message.rs`, `flag_cells.rs` |
//! | when does UIDVALIDITY change? | `epoch.rs` |
//! | what does a refresh do? | `refresh.rs`, `folder_rows.rs` |
//! | why does it not read the whole folder? | `freshness.rs`, `view_cache.rs` |
//! | how do other nodes learn of a change? | `changes.rs`, `hints.rs` |
//! | how does an undelete learn of an EXPUNGE? | `removal_notices.rs` |
//! | why does a list of subjects read no bodies? | `summaries.rs` |
//! | how do UIDs move between stores? | `uid_lists.rs` |

mod changes;
pub(crate) mod epoch;
mod flag_cells;
mod folder_rows;
mod freshness;
mod gap;
mod head;
mod hints;
mod lane;
pub(crate) mod message;
mod numbering;
pub(crate) mod ownership;
mod refresh;
mod removal_notices;
mod summaries;
mod uid_lists;
mod view_cache;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use cassmail_mail::{
    AccountId, Attributes, FlagChange, FolderKey, FolderView, MessageId, Uid, UnixTime,
};
use cassmail_store::folders::{
    AccountHints, ChangeSignal, MailFolders, OpenFolder, RemovalNotices, SummaryCache, UidEpoch,
};
use cassmail_store::{ErrorKind, StoreError, StoreFuture, StoreResult, Timeout};

use self::changes::{CHANGE_FLAGS, RENUMBER};
use self::epoch::{BEGIN, Epochs, READ_EPOCH, RESET};
use self::freshness::RECHECK_INTERVAL;
use self::hints::Hints;
use self::lane::Degradation;
use self::ownership::CREATE;
use self::refresh::{ClaimPermits, REFRESH};
use self::view_cache::{SharedFolder, ViewCache};
use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::error::Verb;
use crate::mail::listing::MessageLocation;
use crate::rows::bigint;

/// After a failed refresh, waiting sessions try again after about this time.
const RETRY_WAKE_DELAY: Duration = Duration::from_secs(30);

/// What a process keeps in memory for IMAP.
pub(crate) struct FolderState {
    epochs: Epochs,
    degradation: Degradation,
    claim_permits: ClaimPermits,
    views: ViewCache,
    hints: Hints,
    /// A sum that changes with each healing, as it was when the views were last told of one.
    seen_healings: AtomicI64,
    whole_listings: AtomicU64,
}

impl FolderState {
    /// `cache_size` is the memory for the views of closed folders, in bytes.
    pub(crate) fn new(cache_size: u64) -> Self {
        Self {
            epochs: Epochs::default(),
            degradation: Degradation::default(),
            claim_permits: ClaimPermits::default(),
            views: ViewCache::with_capacity(cache_size),
            hints: Hints::default(),
            seen_healings: AtomicI64::new(0),
            whole_listings: AtomicU64::new(0),
        }
    }

    pub(crate) fn whole_listings(&self) -> u64 {
        self.whole_listings.load(Ordering::Relaxed)
    }

    /// Drops the view of a folder of a removed account.
    pub(crate) fn forget(&self, folder: FolderKey) {
        self.views.forget(folder);
    }

    pub(crate) fn is_open(&self, folder: FolderKey) -> bool {
        self.views.get_open(folder).is_some()
    }

    /// Where a message of an open folder was at its last refresh; none if no session has it open.
    pub(crate) fn locations(
        &self,
        folder: FolderKey,
        id: MessageId,
    ) -> Option<Vec<MessageLocation>> {
        Some(self.views.get_open(folder)?.locations(id))
    }

    /// Whether this node has changed a bucket of an open folder since its last refresh.
    pub(crate) fn is_stale(&self, folder: FolderKey, bucket: MessageId) -> bool {
        let open = self.views.get_open(folder);
        open.is_some_and(|open| open.staleness.lock().buckets.contains(&bucket))
    }

    /// Makes the next refresh read a bucket in which a message has turned out to be gone.
    pub(crate) fn note_missing(&self, folder: FolderKey, id: MessageId) {
        let locations = self.locations(folder, id).unwrap_or_default();
        if !locations.is_empty() {
            let buckets = locations.iter().map(|location| location.bucket);
            self.views.note_change(folder, buckets);
        }
    }
}

impl Cassandra {
    /// Gives all folders a new UIDVALIDITY, as is needed after a restore from snapshots. It needs
    /// all data centers. Running nodes follow within seconds, and end their IMAP sessions.
    pub async fn reset_uids(&self) -> StoreResult<()> {
        let _guard = self.core.session.enter(RESET)?;
        self.core.reset_uids().await
    }
}

impl MailFolders for Cassandra {
    fn begin_uids(&self, now: UnixTime) -> StoreFuture<'_, UidEpoch> {
        self.core
            .carry_out(BEGIN, move |core| async move { core.begin_uids(now).await })
    }

    fn has_served_imap(&self) -> StoreFuture<'_, bool> {
        Box::pin(async {
            let _guard = self.core.session.enter(READ_EPOCH)?;
            Ok(self
                .core
                .read_epoch(ConsistencyProfile::Read)
                .await?
                .is_some())
        })
    }

    fn create_folder(&self, account: AccountId, folder: FolderKey) -> StoreFuture<'_, ()> {
        self.core.carry_out(CREATE, move |core| async move {
            core.create_folder(account, folder).await
        })
    }

    fn open_folder(&self, folder: FolderKey) -> StoreFuture<'_, Box<dyn OpenFolder>> {
        Box::pin(async move {
            let core = &self.core;
            let _guard = core.session.enter_limited(REFRESH)?;
            let epoch = core.current_epoch().await?;

            // After a restart, all clients return at once. Their checks must not stay together.
            let now = core.clock().now();
            let half = RECHECK_INTERVAL / 2;
            let wake_at = now.after(half + core.session.random_part_of(half));
            let (folder, signal) = core.folders.views.open(folder, epoch, now, wake_at);
            let open = SessionFolder {
                core: Arc::clone(core),
                folder,
                signal,
            };
            core.listen_for_hints();

            open.refresh().await?;
            Ok(Box::new(open) as Box<dyn OpenFolder>)
        })
    }

    fn change_flags(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        change: FlagChange,
        timeout: Timeout,
    ) -> StoreFuture<'_, ()> {
        self.core.carry_out(CHANGE_FLAGS, move |core| async move {
            let deadline = core.session.deadline(timeout);
            core.change_flags(folder, ids, &change, deadline).await
        })
    }

    fn renumber(&self, folder: FolderKey, ids: Vec<MessageId>) -> StoreFuture<'_, ()> {
        self.core.carry_out(RENUMBER, move |core| async move {
            core.renumber(folder, ids).await
        })
    }

    fn attributes(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Attributes> {
        const VERB: Verb = "read the flags of a message";
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(VERB)?;
            let found = self.core.find(VERB, folder, id).await?;
            let locations = Vec::from_iter(found.map(|listed| listed.location));

            let level = ConsistencyProfile::Read;
            let rows = self
                .core
                .read_located(level, VERB, folder, &locations)
                .await?;
            let row = rows.into_values().flatten().next();
            row.map(|row| row.attributes())
                .ok_or_else(|| StoreError::new(ErrorKind::Missing, VERB))
        })
    }

    fn summary_cache(&self) -> &dyn SummaryCache {
        self
    }

    fn removal_notices(&self) -> Option<&dyn RemovalNotices> {
        Some(self)
    }

    fn take_account_hints(&self) -> Option<Box<dyn AccountHints>> {
        Some(self.core.take_account_hints())
    }
}

impl Core {
    /// Healing brings rows without new stamps. Each node counts its healings in its heartbeats,
    /// and a scrub stores when it has healed.
    async fn expire_views_after_healing(&self) -> StoreResult<()> {
        let of_others = self.membership.of_others(|others| {
            let counts = others.all().map(|last| last.healings);
            counts.fold(0, i64::wrapping_add)
        });
        let of_scrub = self.session.healed_by_scrub_since().await?;
        let healings = of_others
            .wrapping_add(self.session.breaker.healings())
            .wrapping_add(of_scrub.map_or(0, bigint));

        if self.folders.seen_healings.swap(healings, Ordering::Relaxed) != healings {
            let spread = |time| self.session.random_part_of(time);
            self.folders.views.expire_soon(self.clock().now(), spread);
        }
        Ok(())
    }
}

/// A folder as one session has it open.
struct SessionFolder {
    core: Arc<Core>,
    folder: Arc<SharedFolder>,
    signal: Arc<ChangeSignal>,
}

impl OpenFolder for SessionFolder {
    fn refresh(&self) -> StoreFuture<'_, Arc<FolderView>> {
        Box::pin(async {
            self.signal.clear();

            // A numbering that is dropped half way would hold up all nodes until it is fenced.
            let folder = Arc::clone(&self.folder);
            let work = move |core: Arc<Core>| async move { core.refresh(&folder).await };
            let refreshed = self.core.carry_out(REFRESH, work).await;

            // The signal is spent, and no other hint may come.
            if refreshed.is_err() {
                let delay = self.core.session.with_jitter(RETRY_WAKE_DELAY);
                let wake_at = self.core.clock().now().after(delay);
                self.core.folders.views.wake_by(self.folder.key, wake_at);
            }
            refreshed.map(|()| self.latest())
        })
    }

    fn refresh_messages<'a>(&'a self, uids: &'a [Uid]) -> StoreFuture<'a, Arc<FolderView>> {
        let view = self.latest();
        let messages = uids.iter().filter_map(|&uid| view.get(uid));
        let locations = messages.flat_map(|message| self.folder.locations(message.entry.id));
        let buckets: Vec<_> = locations.map(|location| location.bucket).collect();

        self.folder.staleness.lock().buckets.extend(buckets);
        self.refresh()
    }

    fn latest(&self) -> Arc<FolderView> {
        self.folder.latest()
    }

    fn epoch(&self) -> UidEpoch {
        self.folder.epoch
    }

    fn poll_changed(&self, cx: &Context<'_>) -> Poll<()> {
        self.signal.poll(cx)
    }
}

impl Drop for SessionFolder {
    fn drop(&mut self) {
        self.core.folders.views.close(&self.folder);
    }
}
