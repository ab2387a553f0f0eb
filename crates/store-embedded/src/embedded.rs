//! Opens and closes the store and starts its threads.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::{self, JoinHandle};

use cassmail_mail::{MessageId, UnixTime};
use cassmail_store::encryption::MailEncryption;
use cassmail_store::folders::MailFolders;
use cassmail_store::queue::Queue;
use cassmail_store::{Health, Store, StoreError, StoreFuture};
use parking_lot::Mutex;

use crate::disk::{Ballast, Disk, FolderDisk};
use crate::erasure::Eraser;
use crate::folder::{Folder, Lock};
use crate::folders::was_used;
use crate::format::{Format, FormatFile};
use crate::index::{FjallIndex, Index};
use crate::recovery::{self, RecoveredStore};
use crate::seen::SeenLog;
use crate::segment::{CHUNK_SIZE, StoreId};
use crate::segment_cache::SegmentCache;
use crate::shared::{Shared, State, engine};
use crate::traces::TraceLog;
use crate::watchdog::Watchdog;
use crate::write_queue::CloseMode;
use crate::writer::{Cleaning, ParallelSync, SyncThread, Writer, WriterParts};
use crate::{OpenError, Options, Pace};

/// A store in one folder. Implements [`Store`]; see there for what it promises.
///
/// Opening and the end of [`Embedded::abandon`] block; everything else waits without a thread.
/// Reads that have to wait for the disk, and long listings, run in the threads that the runtime has
/// for blocking work.
pub struct Embedded {
    pub(crate) shared: Arc<Shared>,
    pub(crate) trace_log: Arc<TraceLog>,
    pub(crate) seen_log: Arc<SeenLog>,
    /// Locked while an erasure runs.
    pub(crate) eraser: tokio::sync::Mutex<Eraser>,
    writer: Mutex<WriterState>,
}

/// Where the writer runs.
enum WriterState {
    Thread(JoinHandle<()>),
    /// A simulation calls it.
    #[cfg(test)]
    Inline(Box<Writer>),
    Ended,
}

/// The parts from which a store is assembled.
pub(crate) struct StoreParts {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) index: Box<dyn Index>,
    pub(crate) store: StoreId,
    pub(crate) format_file: FormatFile,
    pub(crate) parallel_sync: Box<dyn ParallelSync>,
    pub(crate) ballast: Option<Ballast>,
    pub(crate) lock: Option<Lock>,
    /// Size of a chunk in bytes, at most [`CHUNK_SIZE`]; simulations have smaller ones.
    pub(crate) chunk: usize,
}

impl Embedded {
    /// Opens the store in a folder; creates one if the folder is empty or missing.
    ///
    /// Recovers from a crash; the steps are at the top of `recovery.rs`.
    ///
    /// # Errors
    /// Each variant of [`OpenError`] says what to do. After an error nothing is changed.
    pub fn open(options: &Options) -> Result<Self, OpenError> {
        let parts = open_parts(options)?;
        let (ticking, ended) = sync_channel(0);
        let (shared, writer) = assemble(parts, options, Some(ticking))?;
        let ticker = Arc::clone(&shared);
        let pace = options.pace;
        start_thread("store-maintenance", move || tick(&ticker, pace, &ended))?;
        let thread = start_thread("store-writer", move || writer.run())?;
        let eraser = Eraser::new(Arc::clone(&shared), options).into();
        Ok(Self {
            shared,
            trace_log: trace_log(options),
            seen_log: seen_log(options),
            eraser,
            writer: Mutex::new(WriterState::Thread(thread)),
        })
    }

    /// Stops as if the process had been killed: operations that are not on disk yet are not
    /// finished, and get no answer. When it returns, the store can be opened again. For tests of
    /// what a crash leaves.
    pub fn abandon(&self) {
        self.shared.set_state(State::Closing);
        self.shared.write_queue.end(CloseMode::Abrupt);
        self.trace_log.close();
        match std::mem::replace(&mut *self.writer.lock(), WriterState::Ended) {
            // A writer that panicked has released everything, too.
            WriterState::Thread(thread) => drop(thread.join()),
            #[cfg(test)]
            WriterState::Inline(writer) => writer.release(),
            WriterState::Ended => {}
        }
        self.shared.publish(None);
    }

    /// The number of the store's format, and which versions open it, for people.
    pub fn format(&self) -> (u32, &'static str) {
        let format = self.shared.format_file.format();
        (format.number(), format.opened_by())
    }

    /// The random ID of the store, which its backups have, too.
    pub fn id(&self) -> u128 {
        u128::from_be_bytes(self.shared.segment_cache.store.0)
    }

    /// Sets the free space in bytes below which deliveries are refused. Takes effect before it
    /// returns.
    pub fn set_low_water(&self, octets: u64) {
        self.shared.set_low_water(octets);
    }

    /// Ends running checks and backups with [`OpenError::Stopping`], after their current record;
    /// new ones end the same way. Deliveries and removals go on. Closing the store does this too,
    /// and so does a failure of the store.
    pub fn stop_maintenance(&self) {
        self.shared.stop_maintenance();
    }
}

#[cfg(test)]
impl Embedded {
    /// Opens a store whose writer works only in [`Embedded::run_writer`].
    pub(crate) fn open_by_hand(parts: StoreParts, options: &Options) -> Result<Self, OpenError> {
        let (shared, writer) = assemble(parts, options, None)?;
        let eraser = Eraser::new(Arc::clone(&shared), options).into();
        Ok(Self {
            shared,
            trace_log: trace_log(options),
            seen_log: seen_log(options),
            eraser,
            writer: Mutex::new(WriterState::Inline(Box::new(writer))),
        })
    }

    /// Lets the writer process all waiting requests as one group.
    pub(crate) fn run_writer(&self) {
        let input = self.shared.write_queue.take();
        let mut state = self.writer.lock();
        let WriterState::Inline(writer) = &mut *state else {
            return;
        };
        if writer.work(input) == crate::writer::Flow::Ended
            && let WriterState::Inline(writer) = std::mem::replace(&mut *state, WriterState::Ended)
        {
            writer.release();
        }
    }

    /// Does a step of maintenance; returns whether there is more to do.
    pub(crate) fn maintain(&self) -> crate::writer::MoreWork {
        self.shared.write_queue.ask_for_maintenance();
        self.run_writer();
        match &*self.writer.lock() {
            WriterState::Inline(writer) => writer.more(),
            _ => crate::writer::MoreWork::No,
        }
    }
}

impl fmt::Debug for Embedded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Embedded")
            .field("state", &self.shared.state())
            .finish_non_exhaustive()
    }
}

impl Drop for Embedded {
    /// Closes the store in the background.
    fn drop(&mut self) {
        self.shared.write_queue.end(CloseMode::Orderly);
    }
}

fn trace_log(options: &Options) -> Arc<TraceLog> {
    let folder = Folder::new(&options.folder).trace();
    Arc::new(TraceLog::new(folder, options.trace_size))
}

fn seen_log(options: &Options) -> Arc<SeenLog> {
    Arc::new(SeenLog::new(Folder::new(&options.folder).seen()))
}

fn open_parts(options: &Options) -> Result<StoreParts, OpenError> {
    let folder = Folder::new(&options.folder);
    folder.create()?;
    let lock = folder.lock()?;
    let disk = FolderDisk::new(folder.bodies());
    let format = folder.read_format()?;
    let has_bodies = !disk
        .list()
        .map_err(OpenError::file("list", folder.bodies()))?
        .is_empty();
    if format.is_none() && has_bodies {
        return Err(OpenError::FormatLost(folder.path().join("FORMAT")));
    }
    match (format, FjallIndex::is_at(&folder.index())) {
        (Some(_), false) => return Err(OpenError::IndexLost(folder.path().to_owned())),
        (None, false) => folder.clear_index()?,
        (_, true) => {}
    }
    let ballast = Ballast::new(folder.path(), options);
    ballast.release_if_short(&disk);
    let index = FjallIndex::open(&folder.index(), options.index_cache)
        .map_err(OpenError::other("open the index"))?;
    let found = recovery::store_of(&*index.snapshot())?;
    let (store, format) = match (format, found) {
        (Some((store, format)), Some(found)) if store == found => (store, format),
        (Some(_), _) => return Err(OpenError::IndexLost(folder.path().to_owned())),
        // The store is new, or its creation was interrupted.
        (None, found) => {
            let store = found.map_or_else(new_store_id, Ok)?;
            recovery::create_index(&index, store)?;
            folder.write_format(store, Format::Mailboxes)?;
            (store, Format::Mailboxes)
        }
    };
    let parallel_sync = SyncThread::start().map_err(OpenError::other("start a thread"))?;
    Ok(StoreParts {
        disk: Arc::new(disk),
        index: Box::new(index),
        store,
        format_file: FormatFile::new(Some(folder), format),
        parallel_sync: Box::new(parallel_sync),
        ballast: Some(ballast),
        lock: Some(lock),
        chunk: CHUNK_SIZE,
    })
}

pub(crate) fn new_store_id() -> Result<StoreId, OpenError> {
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(OpenError::other("draw a random number"))?;
    Ok(StoreId(id))
}

fn assemble(
    parts: StoreParts,
    options: &Options,
    ticking: Option<SyncSender<()>>,
) -> Result<(Arc<Shared>, Writer), OpenError> {
    let StoreParts {
        disk,
        index,
        store,
        format_file,
        parallel_sync,
        ballast,
        lock,
        chunk,
    } = parts;
    let RecoveredStore {
        bodies,
        proven,
        count,
    } = recovery::recover(&disk, &*index, store, options.segment_size)?;
    let segment_cache = SegmentCache::new(Arc::clone(&disk), store, options.open_files);
    let was_used = was_used(&*index.snapshot()).map_err(OpenError::other("read the index"))?;
    let shared = Shared::new(disk, segment_cache, format_file, chunk, was_used, options);
    // Unique as long as fewer than 2^32 messages are received between two openings, and harmless
    // after that: the number only tells attempts at the same message apart.
    shared.begin_attempts_at(count << 32);
    shared.check_free_space();
    let shared = Arc::new(shared);
    let writer_parts = WriterParts {
        index,
        parallel_sync,
        bodies,
        cleaning: Cleaning::new(options.cleaning_step, options.segment_size),
        proven,
        ballast,
        lock,
        ticking,
    };
    let writer = Writer::new(Arc::clone(&shared), writer_parts);
    Ok((shared, writer))
}

fn start_thread(
    name: &str,
    work: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>, OpenError> {
    let builder = thread::Builder::new().name(name.to_owned());
    builder
        .spawn(work)
        .map_err(OpenError::other("start a thread"))
}

/// Asks for maintenance until the writer has ended, and checks whether the writer hangs.
fn tick(shared: &Shared, pace: Pace, ended: &Receiver<()>) {
    let mut watchdog = Watchdog::default();
    let mut pause = shared.pause(pace);
    while let Err(RecvTimeoutError::Timeout) = ended.recv_timeout(pause) {
        shared.watch(&mut watchdog, pause);
        shared.write_queue.ask_for_maintenance();
        pause = shared.pause(pace);
    }
}

impl Store for Embedded {
    fn health(&self) -> Health {
        self.shared.health()
    }

    fn queue(&self) -> Option<&dyn Queue> {
        Some(self)
    }

    fn folders(&self) -> &dyn MailFolders {
        self
    }

    fn encryption(&self) -> Option<&dyn MailEncryption> {
        Some(self)
    }

    fn known_times(&self) -> StoreFuture<'_, Vec<UnixTime>> {
        Box::pin(async {
            let newest = self.newest_message()?;
            Ok(newest.map(MessageId::minted_at).into_iter().collect())
        })
    }

    fn poisoned(&self) -> Pin<Box<dyn Future<Output = StoreError> + Send + '_>> {
        Box::pin(async {
            let is_poisoned = |state: &State| matches!(state, State::Poisoned(_));
            let why = match self.shared.until(is_poisoned).await {
                State::Poisoned(why) => why.to_string(),
                _ => String::new(),
            };
            engine("keep the store", why)
        })
    }

    /// Closing starts with the call, not with the first poll of the returned future.
    fn close(&self) -> StoreFuture<'_, ()> {
        self.shared.set_state(State::Closing);
        self.shared.write_queue.end(CloseMode::Orderly);
        #[cfg(test)]
        self.run_writer();
        Box::pin(async {
            if !self.trace_log.close_unseen() {
                let trace_log = Arc::clone(&self.trace_log);
                // If this thread fails, the traces are not synced; nothing depends on that.
                let _ = tokio::task::spawn_blocking(move || trace_log.close()).await;
            }
            let is_over = |state: &State| matches!(state, State::Closed | State::Poisoned(_));
            match self.shared.until(is_over).await {
                State::Poisoned(why) => {
                    self.shared.publish(None);
                    Err(engine("close the store", why.to_string()))
                }
                _ => Ok(()),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use cassmail_store::ErrorKind;

    use super::*;
    use crate::writer::{Group, StepError};

    #[tokio::test]
    async fn a_panic_of_the_writer_poisons_the_store() {
        let folder = tempfile::tempdir().unwrap();
        let store = Embedded::open(&Options::small(folder.path())).unwrap();
        let panicking = |_: &mut Group<'_>| -> Result<(), StepError> { panic!("as it must not") };
        let done = store.shared.change("panic", 0, panicking).await;
        assert_eq!(done.unwrap_err().kind(), ErrorKind::Indeterminate);
        store.poisoned().await;
        assert!(matches!(store.health(), Health::Poisoned(_)));
        store
            .shared
            .change("go on", 0, |_| Ok(()))
            .await
            .unwrap_err();
        store.close().await.unwrap_err();
    }
}
