//! The shared state of the store: the published snapshot, the write queue, the health.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use cassmail_store::encryption::Keyring;
use cassmail_store::{ErrorKind, Health, Reason, StoreError, StoreResult};
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use crate::background::in_background;
use crate::disk::Disk;
use crate::exact_usage::UsageTable;
use crate::folders::OpenFolders;
use crate::format::{Format, FormatFile};
use crate::index::{IndexError, Snapshot};
use crate::listing_cache::ListingCache;
use crate::read_ahead::ReadAhead;
use crate::rows::meta_key;
use crate::segment_cache::SegmentCache;
use crate::target_index::TargetIndex;
use crate::watchdog::Watchdog;
use crate::write_queue::{QueueClosed, Urgency, WriteQueue};
use crate::writer::{Checkpoint, ClosureStep, Group, MoreWork, Request, StepError};
use crate::{Codec, OpenError, Pace, format_backup};

/// Mailboxes whose usage is kept in memory: some 20 MB, if all of them have a quota.
const USAGE_TABLE_CAPACITY: usize = 450_000;

/// Shared by the writer, the sessions and the store itself.
pub(crate) struct Shared {
    pub(crate) write_queue: WriteQueue,
    pub(crate) segment_cache: SegmentCache,
    pub(crate) listing_cache: ListingCache,
    pub(crate) usage_table: UsageTable,
    pub(crate) open_folders: OpenFolders,
    pub(crate) target_index: TargetIndex,
    pub(crate) format_file: FormatFile,
    pub(crate) read_ahead: ReadAhead,
    codec: Codec,
    pub(crate) keyring: Keyring,
    /// Bytes of a large message that go into one record.
    pub(crate) chunk: usize,
    /// Whether the store had mail or an epoch of UIDs when it was opened, as a restored one has.
    pub(crate) was_used: bool,
    pub(crate) disk: Arc<dyn Disk>,
    /// Changes after each step of maintenance, and when maintenance stops.
    pub(crate) maintained: watch::Sender<()>,
    /// None when the store is closed.
    published: Mutex<Option<Arc<dyn Snapshot>>>,
    state: watch::Sender<State>,
    is_full: AtomicBool,
    /// The disk does not answer.
    is_hanging: AtomicBool,
    /// There is maintenance to do.
    is_busy: AtomicBool,
    /// Running checks and backups have to end.
    is_stopping: AtomicBool,
    low_water: AtomicU64,
    attempts: AtomicU64,
}

/// The state of the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum State {
    Open,
    Closing,
    Closed,
    /// After a failure, it is unknown what is on disk; the text is the cause.
    Poisoned(Arc<str>),
}

/// The name of an operation in error messages.
pub(crate) type Verb = &'static str;

impl Shared {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        segment_cache: SegmentCache,
        format_file: FormatFile,
        chunk: usize,
        was_used: bool,
        how: &crate::Options,
    ) -> Self {
        Self {
            write_queue: WriteQueue::new(),
            segment_cache,
            listing_cache: ListingCache::with_capacity(how.listing_cache),
            usage_table: UsageTable::with_capacity(USAGE_TABLE_CAPACITY),
            open_folders: OpenFolders::new(how.folder_cache, how.keyring.clone()),
            format_file,
            target_index: TargetIndex::default(),
            read_ahead: ReadAhead::default(),
            codec: how.codec,
            keyring: how.keyring.clone(),
            chunk,
            was_used,
            disk,
            maintained: watch::Sender::new(()),
            published: Mutex::default(),
            state: watch::Sender::new(State::Open),
            is_full: AtomicBool::new(false),
            is_hanging: AtomicBool::new(false),
            is_busy: AtomicBool::new(false),
            is_stopping: AtomicBool::new(false),
            low_water: AtomicU64::new(how.low_water),
            attempts: AtomicU64::new(0),
        }
    }

    /// The last state that is safe on disk.
    pub(crate) fn snapshot(&self, verb: Verb) -> StoreResult<Arc<dyn Snapshot>> {
        let published = self.published.lock();
        let published = published.clone();
        match *self.state.borrow() {
            State::Closing | State::Closed => Err(closing(verb)),
            // The published state was safe before the failure, and still is.
            State::Open | State::Poisoned(_) => published.ok_or_else(|| closing(verb)),
        }
    }

    /// Publishes a state that is safe on disk; none releases the last one.
    pub(crate) fn publish(&self, snapshot: Option<Arc<dyn Snapshot>>) {
        let mut published = self.published.lock();
        *published = snapshot;
    }

    /// Changes the state. A poisoned or closed store stays so.
    pub(crate) fn set_state(&self, next: State) {
        if next != State::Open {
            self.stop_maintenance();
        }
        self.state.send_if_modified(|state| {
            let is_allowed = match state {
                State::Open => true,
                State::Closing => next != State::Open,
                State::Closed => false,
                State::Poisoned(_) => next == State::Closed,
            };
            if is_allowed {
                *state = next;
            }
            is_allowed
        });
    }

    pub(crate) fn state(&self) -> State {
        self.state.borrow().clone()
    }

    /// Waits until the state matches `wanted`.
    pub(crate) async fn until(&self, wanted: impl FnMut(&State) -> bool) -> State {
        let mut watched = self.state.subscribe();
        match watched.wait_for(wanted).await {
            Ok(state) => state.clone(),
            Err(_) => State::Closed,
        }
    }

    pub(crate) fn health(&self) -> Health {
        match self.state() {
            State::Poisoned(why) => Health::Poisoned(why.to_string()),
            _ if self.is_hanging.load(Ordering::Relaxed) => {
                Health::Unreachable("the disk does not respond".to_owned())
            }
            _ if self.is_full() => Health::Full,
            _ => Health::Healthy,
        }
    }

    /// Whether erasure splits segments into parts. A version without IMAP would join those again,
    /// without a look at the free space.
    pub(crate) fn splits_segments(&self) -> bool {
        !self.format_file.lacks(Format::IMAP)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    pub(crate) fn low_water(&self) -> u64 {
        self.low_water.load(Ordering::Relaxed)
    }

    pub(crate) fn set_low_water(&self, octets: u64) {
        self.low_water.store(octets, Ordering::Relaxed);
        self.check_free_space();
    }

    /// Checks the free space. If the disk cannot tell, it does not count as full: a write will
    /// show.
    pub(crate) fn check_free_space(&self) {
        let free = self.disk.free_space().unwrap_or(u64::MAX);
        let low_water = self.low_water();
        let is_full = free < low_water;
        if self.is_full.swap(is_full, Ordering::Relaxed) != is_full {
            if is_full {
                tracing::warn!(
                    event = crate::MAINTAINED,
                    free,
                    low_water,
                    "low disk space, deferring deliveries"
                );
            } else {
                tracing::info!(
                    event = crate::MAINTAINED,
                    free,
                    low_water,
                    "disk space available again"
                );
            }
        }
    }

    /// Checks after a pause whether the writer hangs on the disk.
    pub(crate) fn watch(&self, watchdog: &mut Watchdog, pause: Duration) {
        let is_hanging = watchdog.look(self.write_queue.current_batch(), pause);
        if self.is_hanging.swap(is_hanging, Ordering::Relaxed) != is_hanging {
            let event = crate::MAINTAINED;
            if is_hanging {
                tracing::error!(event, "disk not responding, the store is not ready");
            } else {
                tracing::info!(event, "disk responding again");
            }
        }
    }

    pub(crate) fn stop_maintenance(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        self.maintained.send_replace(());
    }

    /// Checks and backups call this before each record, so that the store never waits for their
    /// end.
    pub(crate) fn ensure_not_stopping(&self) -> Result<(), OpenError> {
        let is_stopping = self.is_stopping.load(Ordering::Relaxed);
        (!is_stopping).then_some(()).ok_or(OpenError::Stopping)
    }

    pub(crate) fn set_busy(&self, more: MoreWork) {
        self.is_busy.store(more == MoreWork::Yes, Ordering::Relaxed);
    }

    /// The pause before the next step of maintenance; very short if the disk is full.
    pub(crate) fn pause(&self, pace: Pace) -> Duration {
        match (self.is_busy.load(Ordering::Relaxed), self.is_full()) {
            (true, true) => Duration::from_millis(1),
            (true, false) => pace.busy,
            (false, _) => pace.idle,
        }
    }

    /// A number that is unique among the attempts to write a message in this store, if each opening
    /// starts with another `first`.
    pub(crate) fn next_attempt(&self) -> u64 {
        self.attempts.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) fn begin_attempts_at(&self, first: u64) {
        self.attempts.store(first, Ordering::Relaxed);
    }

    /// Raises the format of the store, before the first row that needs it. Backs the store up
    /// before; this goes on if the future is dropped.
    pub(crate) async fn raise_format(self: &Arc<Self>, verb: Verb, to: Format) -> StoreResult<()> {
        if !self.format_file.lacks(to) {
            return Ok(());
        }
        let guard = self.format_file.begin_raising().await;
        if !self.format_file.lacks(to) {
            return Ok(());
        }
        let checkpoint = self.checkpoint(verb).await?;
        let shared = Arc::clone(self);
        let raising = move || {
            let _guard = guard;
            if to.number() > shared.format_file.format().number() {
                format_backup::back_up(&shared, checkpoint)?;
            }
            shared.format_file.raise(to)
        };
        let raised = in_background("raise the format of the store", raising).await;
        raised.map_err(|error| engine(verb, error))
    }

    /// Returns the codec for new bodies, once the format of the store allows it.
    pub(crate) async fn usable_codec(self: &Arc<Self>, verb: Verb) -> StoreResult<Codec> {
        if self.codec == Codec::Zstd {
            self.raise_format(verb, Format::Zstd).await?;
        }
        Ok(self.codec)
    }

    /// Lets the writer do a step and returns when its result is safe on disk.
    ///
    /// If the future is dropped once the step is in the write queue, the writer still does it.
    pub(crate) async fn change<T, F>(&self, verb: Verb, octets: usize, step: F) -> StoreResult<T>
    where
        T: Send + 'static,
        F: FnOnce(&mut Group<'_>) -> Result<T, StepError> + Send + 'static,
    {
        self.change_with(Urgency::Now, verb, octets, step).await
    }

    /// Lets the writer do a step with the given urgency, and returns when its result is safe on
    /// disk.
    pub(crate) async fn change_with<T, F>(
        &self,
        urgency: Urgency,
        verb: Verb,
        octets: usize,
        step: F,
    ) -> StoreResult<T>
    where
        T: Send + 'static,
        F: FnOnce(&mut Group<'_>) -> Result<T, StepError> + Send + 'static,
    {
        let (answer, answered) = oneshot::channel();
        let request = Request::Change(Box::new(ClosureStep::new(verb, step, answer)));
        self.ask(urgency, verb, octets, request).await?;
        answered
            .await
            .unwrap_or_else(|_| Err(StoreError::new(ErrorKind::Indeterminate, verb)))
    }

    /// Sets a row of the space meta, durably.
    pub(crate) async fn put_meta(
        &self,
        verb: Verb,
        name: &'static [u8],
        value: Vec<u8>,
    ) -> StoreResult<()> {
        self.change(verb, value.len(), move |group| {
            group.batch.put(meta_key(name), value);
            Ok(())
        })
        .await
    }

    /// A row of the space meta; empty if it is missing.
    pub(crate) fn meta(&self, verb: Verb, name: &[u8]) -> StoreResult<Vec<u8>> {
        let (space, key) = meta_key(name);
        let row = self.snapshot(verb)?.get(space, &key);
        Ok(row
            .map_err(|error| unreadable(verb, error))?
            .unwrap_or_default())
    }

    /// The store at one moment; no segment is removed as long as the result lives.
    pub(crate) async fn checkpoint(&self, verb: Verb) -> StoreResult<Checkpoint> {
        let (answer, answered) = oneshot::channel();
        self.ask(Urgency::Now, verb, 0, Request::Checkpoint(answer))
            .await?;
        answered.await.map_err(|_| closing(verb))
    }

    /// Puts a request into the write queue.
    pub(crate) async fn ask(
        &self,
        urgency: Urgency,
        verb: Verb,
        octets: usize,
        request: Request,
    ) -> StoreResult<()> {
        if let State::Poisoned(_) = self.state() {
            return Err(engine(verb, "the store has failed"));
        }
        let put = self.write_queue.put(request, octets, urgency).await;
        put.map_err(|QueueClosed| match self.state() {
            State::Poisoned(_) => engine(verb, "the store has failed"),
            _ => closing(verb),
        })
    }
}

pub(crate) fn closing(verb: Verb) -> StoreError {
    StoreError::new(ErrorKind::Unavailable(Reason::Closing), verb)
}

pub(crate) fn engine(verb: Verb, source: impl Into<Box<dyn Error + Send + Sync>>) -> StoreError {
    StoreError::caused(ErrorKind::Unavailable(Reason::Engine), verb, source)
}

/// The index could not be read.
pub(crate) fn unreadable(verb: Verb, error: IndexError) -> StoreError {
    engine(verb, error)
}

/// A row of the index cannot be decoded.
pub(crate) fn damaged_row(verb: Verb) -> StoreError {
    StoreError::caused(ErrorKind::Corrupt, verb, "a row of the index is damaged")
}
