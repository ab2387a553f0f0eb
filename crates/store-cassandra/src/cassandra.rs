//! The store itself: open, health, figures, close.

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Address, Clock, IdMinter, MessageId, NodeId, UnixTime};
use cassmail_store::encryption::{Keyring, MailEncryption};
use cassmail_store::folders::MailFolders;
use cassmail_store::queue::Queue;
use cassmail_store::{Feature, Health, Store, StoreError, StoreFuture, StoreResult};
use parking_lot::Mutex;

use crate::Options;
use crate::cluster::connection::Connection;
use crate::cluster::driver::Driver;
use crate::cluster::heartbeats::KnownNode;
use crate::cluster::membership::{BEAT_INTERVAL, Membership};
use crate::cluster::session::{CHANGE_TIMEOUT, CqlSession};
use crate::directory::lookup::CopyPermits;
use crate::error::{OpenError, Verb};
use crate::folders::FolderState;
use crate::mail::bodies::BodyPins;
use crate::mail::bucket_retirement::BucketRetirement;
use crate::mail::bucket_rotation::BucketRotation;
use crate::mail::buckets::CurrentBuckets;
use crate::mail::current_key::CurrentKeyCache;
use crate::mail::deferral::Deferral;
use crate::mail::first_use::FirstUse;
use crate::mail::location_cache::LocationCache;
use crate::mail::message_lock::MessageLocks;
use crate::mail::spool_mark::OpenRecords;
use crate::mail::spool_sweep::SweptNodes;
use crate::queue::node_queue::NodeQueue;
use crate::rows::row;
use crate::schema::upgrade::UpgradeState;
use crate::scrub::{KEY, LastScrub, read_last};
use crate::statements::Cql;

/// A store on Apache Cassandra.
#[derive(Clone)]
pub struct Cassandra {
    pub(crate) core: Arc<Core>,
}

/// What monitoring shows of a store, beside [`Store::health`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreFigures {
    /// Requests that were sent to Cassandra so far; a batch is one.
    pub requests: u64,
    /// Messages that were acknowledged by fewer data centers than there are, counted for each
    /// owner.
    pub acknowledged_by_fewer: u64,
    /// Partitions that a data center has missed and that are not healed yet.
    pub waiting_for_healing: usize,
    /// How long a write waits for the other data centers; `None` if it does not.
    pub link_wait: Option<Duration>,
    /// Whether writes continue as in a cut, since the link to another data center is full.
    pub is_link_full: bool,
    /// Nodes that acknowledge a write before it is on their disk.
    pub periodic_commit_logs: usize,
    /// Nodes that refuse to say whether they do.
    pub unknown_commit_logs: usize,
    /// Whether this node sends no mail to other servers since it cannot write its heartbeats.
    pub is_fenced: bool,
    /// Messages for other servers without a sender that this node could not take over, in its last
    /// pass over its part of the queue.
    pub stranded: u64,
    /// Messages of which this node does not know yet whether it has to send them.
    pub pending: usize,
    /// Messages without a sender that this node has found and taken over so far.
    pub rescued: u64,
    /// The age of the oldest message that waited in that pass; zero if none did.
    pub oldest_queued: Duration,
    /// How often all buckets of a folder were read for IMAP so far, since no cached view would do.
    pub whole_listings: u64,
    /// Whether IMAP gives UIDs that are replaced when all data centers are back.
    pub gives_provisional_uids: bool,
}

/// Shared by the store and the tasks that finish what was begun.
pub(crate) struct Core {
    pub(crate) session: Arc<CqlSession>,
    pub(crate) first_use: FirstUse,
    /// Mints the IDs of messages in this process.
    minted_by: Option<Arc<IdMinter>>,
    pub(crate) message_locks: MessageLocks,
    pub(crate) current_buckets: CurrentBuckets,
    pub(crate) locations: Arc<LocationCache>,
    pub(crate) folders: FolderState,
    pub(crate) retirement: BucketRetirement,
    pub(crate) pins: BodyPins,
    pub(crate) membership: Membership,
    pub(crate) open_records: OpenRecords,
    pub(crate) swept_nodes: SweptNodes,
    pub(crate) copy_permits: CopyPermits,
    /// For IDs of bodies, apart from those of messages.
    minter: Mutex<IdMinter>,
    pub(crate) keyring: Keyring,
    pub(crate) current_key: CurrentKeyCache,
    pub(crate) deferral: Deferral,
    pub(crate) queue: NodeQueue,
    pub(crate) upgrade: UpgradeState,
    /// The Cassandra nodes that have failed their requests when they were last asked.
    pub(crate) failing_nodes: Mutex<BTreeSet<String>>,
}

impl Cassandra {
    /// Opens a store whose keyspace and tables exist.
    pub async fn open(options: &Options) -> Result<Self, OpenError> {
        Self::open_on(Driver::open(options).await?, options).await
    }

    /// Opens a store only to read it. This process becomes no node, and does no work of others.
    pub async fn open_to_read(options: &Options) -> Result<Self, OpenError> {
        let core = Core::connect(Driver::open(options).await?, options).await?;
        Ok(Self { core })
    }

    /// Opens a store on any connection, such as that of a simulation.
    pub async fn open_on(
        connection: Arc<dyn Connection>,
        options: &Options,
    ) -> Result<Self, OpenError> {
        let core = Core::connect(connection, options).await?;
        core.watch_deferral().await;
        core.watch_current_key().await;
        // Without it, mail for other servers is refused until the next look.
        if let Err(error) = core.observe_others().await {
            tracing::debug!(?error, "could not read which nodes live, will try again");
        }
        core.start_heartbeats();
        core.keep_sweeping();
        core.start_retirement();
        core.start_queue_tasks();
        Ok(Self { core })
    }

    /// Refuses deliveries to this process from now on as if there were no room, or accepts them
    /// again if there is. Reading and removing go on.
    pub fn set_full(&self, is_full: bool) {
        self.core.deferral.set_by_caller(is_full);
    }

    /// How many requests were sent to Cassandra so far; a batch is one.
    pub fn requests_sent(&self) -> u64 {
        self.core.session.requests().map(|(_, count)| count).sum()
    }

    /// Waits until no operation runs, not even in the background: for tests and measurements.
    pub async fn settled(&self) {
        self.core.session.in_flight.until_idle().await;
    }

    /// What monitoring shows of the store.
    pub fn figures(&self) -> StoreFigures {
        let session = &self.core.session;
        let findings = &self.core.queue.findings;
        let (last_pass, now) = (*findings.last_pass(), self.core.clock().wall());
        let wait = session.window.wait(session.clock.now());
        StoreFigures {
            requests: self.requests_sent(),
            acknowledged_by_fewer: self.delivered_without_all(),
            waiting_for_healing: session.breaker.queue_length(),
            link_wait: wait.filter(|_| session.has_other_centers()),
            is_link_full: session.breaker.is_link_full(),
            periodic_commit_logs: session.unsynced_nodes(),
            unknown_commit_logs: session.commit_logs.hidden(),
            is_fenced: self.core.membership.cannot_beat(),
            stranded: last_pass.stranded,
            pending: self.core.queue.pending_count(),
            rescued: findings.rescued(),
            oldest_queued: now.since(last_pass.oldest.unwrap_or(now)),
            whole_listings: self.core.folders.whole_listings(),
            gives_provisional_uids: self.core.gives_provisional_uids(),
        }
    }

    /// The nodes of all data centers that have written a beat lately.
    pub async fn nodes(&self) -> StoreResult<Vec<KnownNode>> {
        const VERB: &str = "list the nodes";
        let _guard = self.core.session.enter(VERB)?;
        self.core.known_nodes(VERB).await
    }

    /// The stored state of the last scrub that was to fix errors; none if there was none.
    pub async fn last_scrub(&self) -> StoreResult<Option<LastScrub>> {
        const VERB: &str = "read how far a scrub has come";
        type ScrubCells = (Option<String>, Option<i64>);
        let _guard = self.core.session.enter(VERB)?;
        let key = row![KEY];
        let read = self
            .core
            .session
            .read::<ScrubCells>(VERB, Cql::ReadScrub, key);
        let (state, at) = read.await?.pop().unwrap_or_default();
        Ok(state.zip(at).and_then(|(state, at)| read_last(&state, at)))
    }

    /// How many changes were acknowledged while a data center was away.
    pub fn acknowledged_without_all(&self) -> u64 {
        self.core.session.breaker.changes_here()
    }

    /// How many messages were acknowledged while a data center was away, counted for each owner:
    /// until they are healed they are in fewer data centers than they should be.
    pub fn delivered_without_all(&self) -> u64 {
        self.core.session.breaker.rows_here()
    }

    /// Does now what is done every few seconds: writes a beat, and finishes the work of dead nodes,
    /// also their queues if this process sends mail; retires buckets that are due; checks for room.
    pub async fn sweep(&self) -> StoreResult<()> {
        let _guard = self.core.session.enter("sweep")?;
        let core = &self.core;
        core.retire_due_buckets().await;
        core.update_deferral().await;
        core.beat(core.session.deadline(CHANGE_TIMEOUT)).await?;
        core.observe_others().await?;
        core.sweep_spools().await?;
        while core.maintain_queue().await? {}
        core.move_queue_mark().await
    }

    /// Stops as a crash would: nothing more is sent. Resolves when the requests under way have
    /// ended.
    pub async fn abandon(&self) {
        let in_flight = &self.core.session.in_flight;
        in_flight.kill();
        self.core.pins.stop_waiting();
        in_flight.until_idle().await;
    }
}

/// Random bits of the operating system.
fn random() -> Result<u64, OpenError> {
    getrandom::u64().map_err(OpenError::other("get random numbers"))
}

impl Core {
    /// Connects without writing beats: the other nodes do not know of this store yet.
    pub(crate) async fn connect(
        connection: Arc<dyn Connection>,
        options: &Options,
    ) -> Result<Arc<Self>, OpenError> {
        let session = CqlSession::open(connection, options).await?;
        let minted_by = options.minted_by.as_ref().map(|minter| minter.node());
        let rotation = BucketRotation::of(minted_by);
        let core = Self {
            session,
            first_use: FirstUse::new(minted_by),
            minted_by: options.minted_by.clone(),
            message_locks: MessageLocks::default(),
            current_buckets: CurrentBuckets::new(
                NodeId::from_random(random()?),
                options.location_cache_capacity,
                options.address_ttl,
                rotation,
            ),
            locations: LocationCache::new(options.location_cache_capacity),
            folders: FolderState::new(options.folder_cache),
            retirement: BucketRetirement::default(),
            pins: BodyPins::default(),
            membership: Membership::new(
                &options.data_center,
                &options.keyring,
                [random()?, random()?],
            ),
            open_records: OpenRecords::default(),
            swept_nodes: SweptNodes::default(),
            copy_permits: CopyPermits::default(),
            minter: Mutex::new(IdMinter::new(NodeId::from_random(random()?))),
            keyring: options.keyring.clone(),
            current_key: CurrentKeyCache::default(),
            deferral: Deferral::default(),
            queue: NodeQueue::default(),
            upgrade: UpgradeState::default(),
            failing_nodes: Mutex::default(),
        };
        let core = Arc::new(core);
        core.watch_upgrade().await;
        Ok(core)
    }

    /// An id for a body.
    pub(crate) fn mint(&self) -> MessageId {
        let minter = self.minter.lock();
        minter.mint(self.clock().wall())
    }

    /// An ID of now, or just after `time` if the wall clock is not later than that.
    pub(crate) fn mint_after(&self, time: UnixTime) -> MessageId {
        let earliest = time.after(Duration::from_micros(1));
        self.minter.lock().mint(self.clock().wall().max(earliest))
    }

    /// From now on mints all IDs as another node, those of messages, too; IDs that were minted
    /// before no longer count as fresh.
    pub(crate) fn renew_minters(&self, random: u64, messages: NodeId) {
        let minter = IdMinter::new(NodeId::from_random(random));
        *self.minter.lock() = minter;
        self.current_buckets
            .mint_with(IdMinter::new(NodeId::from_random(!random)));
        if let Some(minter) = &self.minted_by {
            minter.renew(messages);
            self.first_use.renew(Some(messages));
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.deferral.is_full()
    }

    pub(crate) fn clock(&self) -> &dyn Clock {
        &*self.session.clock
    }

    /// Finishes the work of a verb even if the caller goes away.
    pub(crate) fn carry_out<T, F, W>(
        self: &Arc<Self>,
        verb: Verb,
        work: F,
    ) -> StoreFuture<'static, T>
    where
        T: Send + 'static,
        F: FnOnce(Arc<Self>) -> W + Send + 'static,
        W: Future<Output = StoreResult<T>> + Send + 'static,
    {
        let core = Arc::clone(self);
        Box::pin(async move {
            let guard = core.session.enter(verb)?;
            let task = tokio::spawn(async move {
                let _guard = guard;
                work(core).await
            });
            let lost =
                |error| StoreError::caused(cassmail_store::ErrorKind::Indeterminate, verb, error);
            task.await.unwrap_or_else(|error| Err(lost(error)))
        })
    }

    /// Does a step again and again while the store is open, in a task of its own. The step returns
    /// the pause after it; before the first one, and after a failure, it is that between two beats.
    pub(crate) fn repeat<W>(self: &Arc<Self>, step: fn(Arc<Self>) -> W)
    where
        W: Future<Output = StoreResult<Duration>> + Send + 'static,
    {
        let (core, session) = (Arc::downgrade(self), Arc::clone(&self.session));
        tokio::spawn(async move {
            let mut pause = BEAT_INTERVAL;
            loop {
                session.clock.sleep(pause).await;
                let Some(core) = core.upgrade() else { return };
                let Some(_guard) = session.in_flight.enter() else {
                    return;
                };
                pause = step(core).await.unwrap_or_else(|error| {
                    tracing::debug!(?error, "periodic work failed, will try again");
                    BEAT_INTERVAL
                });
            }
        });
    }

    /// Runs work in the background: its caller does not wait for it, `close` does.
    pub(crate) fn in_background<F, W>(self: &Arc<Self>, work: F)
    where
        F: FnOnce(Arc<Self>) -> W + Send + 'static,
        W: Future<Output = StoreResult<()>> + Send + 'static,
    {
        let core = Arc::clone(self);
        let Some(guard) = core.session.in_flight.enter_part() else {
            return;
        };
        tokio::spawn(async move {
            let _guard = guard;
            if let Err(error) = work(core).await {
                tracing::info!(
                    event = crate::MAINTAINED,
                    ?error,
                    "background work failed, left to the next scrub"
                );
            }
        });
    }
}

impl Drop for Core {
    /// Ends the tasks that still heal or wait in the background.
    fn drop(&mut self) {
        self.session.in_flight.close();
        self.pins.stop_waiting();
    }
}

impl Store for Cassandra {
    fn queue(&self) -> Option<&dyn Queue> {
        Some(self)
    }

    fn folders(&self) -> &dyn MailFolders {
        self
    }

    fn encryption(&self) -> Option<&dyn MailEncryption> {
        Some(self)
    }

    fn health(&self) -> Health {
        if let Some(obstacle) = self.core.session.replicas.obstacle() {
            return Health::Unreachable(obstacle);
        }
        if self.core.session.is_silent() {
            let session = &self.core.session;
            let cause = session.availability.cause(session.replicas.needs_all());
            return Health::Unreachable(cause.to_owned());
        }
        if let Some(id) = self.core.missing_current_key() {
            return Health::Unreachable(format!(
                "new mail needs the key {id}, which is not in store.mail_key_file on this node"
            ));
        }

        if self.core.is_full() {
            return Health::Full;
        }

        if self.core.session.breaker.is_minority() {
            return Health::Degraded(format!(
                "without {}, this side lacks a majority of the replicas, so it cannot accept, send \
                 or remove mail; logins and changes of settings work",
                self.core.absent_data_centers()
            ));
        }
        if self.core.membership.cannot_beat() {
            let how = "heartbeats cannot be written, so no mail is sent to other servers";
            return Health::Degraded(how.to_owned());
        }
        if self.core.session.breaker.is_link_full() {
            let others = self.core.absent_data_centers();
            return Health::Degraded(format!("the link to {others} is full"));
        }

        match self.core.session.breaker.report() {
            Some(report) => Health::Degraded(report),
            None => Health::Healthy,
        }
    }

    fn upgrade_restriction(&self) -> StoreFuture<'_, Option<String>> {
        Box::pin(async {
            let _guard = self.core.session.enter("look for older nodes")?;
            self.core.upgrade_restriction().await
        })
    }

    fn all_nodes_know(&self, feature: Feature) -> StoreFuture<'_, bool> {
        Box::pin(async move {
            let _guard = self.core.session.enter("look for older nodes")?;
            self.core.all_nodes_know_now(feature).await
        })
    }

    fn check_data_centers(&self, verb: Verb) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            let _guard = self.core.session.enter(verb)?;
            self.core.fetch_lists(verb).await
        })
    }

    fn fetch_address(&self, address: Address) -> StoreFuture<'_, ()> {
        const VERB: Verb = "read the address in all data centers";
        Box::pin(async move {
            let _guard = self.core.session.enter(VERB)?;
            self.core.fetch_address(VERB, &address).await
        })
    }

    fn lagging_data_centers(&self) -> Option<String> {
        let is_degraded = self.core.session.breaker.is_degraded();
        is_degraded.then(|| self.core.absent_data_centers())
    }

    fn address_ttl(&self) -> Option<Duration> {
        Some(self.core.current_buckets.ttl)
    }

    fn domains_version(&self) -> StoreFuture<'_, Option<u64>> {
        Box::pin(self.core.domains_version())
    }

    /// The last beats of other processes, dead ones too.
    fn known_times(&self) -> StoreFuture<'_, Vec<UnixTime>> {
        Box::pin(async {
            let nodes = self.nodes().await?;
            let beats = nodes.iter().filter(|node| !node.is_this);
            let millis = beats.filter_map(|node| u64::try_from(node.beat).ok());
            Ok(millis
                .map(|millis| UnixTime::from_micros(millis.saturating_mul(1000)))
                .collect())
        })
    }

    /// Never resolves: what one node does not know, Cassandra still has.
    fn poisoned(&self) -> Pin<Box<dyn Future<Output = StoreError> + Send + '_>> {
        Box::pin(std::future::pending())
    }

    fn close(&self) -> StoreFuture<'_, ()> {
        Box::pin(async {
            let in_flight = &self.core.session.in_flight;
            // Not behind a wait: the store closes even if the caller goes away at once.
            in_flight.close();
            self.core.pins.stop_waiting();
            in_flight.until_idle().await;
            self.core.flush_hints().await;
            self.core.leave_cluster().await;
            // The third copy of the last beat may still be under way.
            in_flight.until_idle().await;
            Ok(())
        })
    }
}
