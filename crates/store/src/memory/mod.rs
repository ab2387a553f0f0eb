//! A store in memory, the executable specification: maps behind one lock, the simplest code that
//! keeps the promises.
//!
//! It is the model in property tests, and the store of tests and of demonstrations. Never optimise
//! it: it shows the exact meaning of each operation.

mod accounts;
mod audit;
mod folders;
mod item_sets;
mod maildrops;
mod queue;
mod seen;
mod small_records;
mod statuses;
mod summaries;
mod traces;
mod trash;
mod uid_lists;
mod usages;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, Attributes, EntryId, FolderKey, MessageId, RemoteDelivery, Uid, Uidl,
    UnixTime,
};
use parking_lot::Mutex;

use crate::directory::{AddressEntry, Credentials, Profile};
use crate::folders::{ChosenValidity, MailFolders, NewSummary, UidEpoch};
use crate::queue::{Queue, QueueEntry};
use crate::traces::{EventId, TraceEvent};
use crate::trash::TrashEntry;
use crate::{
    AuditRecord, ErrorKind, Health, Items, MailboxCount, Reason, RecordKind, SeenKey, Store,
    StoreError, StoreFuture, StoreResult,
};

/// A store in memory. Its data exists as long as the store or one that was
/// [reopened](MemoryStore::reopened) from it.
///
/// ```
/// # use cassmail_store::{Accounts, MemoryStore, NewAccount, Store, directory::Credentials};
/// # use cassmail_mail::UnixTime;
/// # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
/// let store = MemoryStore::new();
/// let new = NewAccount::new(
///     "alice@example.org".parse().unwrap(),
///     Credentials::of_hash("$argon2id$"),
///     UnixTime::from_micros(0),
/// );
/// let alice = store.create_account(new).await?;
/// store.close().await?;
/// assert!(store.reopened().account(alice).await?.is_some());
/// # Ok::<(), cassmail_store::StoreError>(())
/// # }).unwrap();
/// ```
#[derive(Debug, Default)]
pub struct MemoryStore {
    handle: StoreHandle,
    /// Whether it answers as a store that several nodes share.
    is_shared: bool,
    /// None if it is the only node.
    statuses: Option<statuses::StatusPlace>,
}

/// One opening of the data; writers have a clone, so that closing reaches them.
#[derive(Debug, Clone, Default)]
struct StoreHandle {
    data: Arc<Mutex<StoredData>>,
    closed: Arc<AtomicBool>,
}

#[derive(Debug, Default)]
struct StoredData {
    addresses: BTreeMap<Address, AddressEntry>,
    accounts: BTreeMap<AccountId, (Profile, Credentials)>,
    /// Ordered by folder, then id: a listing is a part of it.
    listed: BTreeMap<(FolderKey, MessageId), ListedMessage>,
    uid_epoch: Option<UidEpoch>,
    uid_nexts: BTreeMap<FolderKey, Uid>,
    chosen_validities: BTreeMap<FolderKey, ChosenValidity>,
    /// The account of each folder that is no INBOX.
    folder_accounts: BTreeMap<FolderKey, AccountId>,
    /// The folders that were ever opened.
    folders: BTreeMap<FolderKey, folders::NumberedFolder>,
    /// With the recipient of each message.
    trash: BTreeMap<(FolderKey, MessageId), (TrashEntry, Option<Address>)>,
    queue: BTreeMap<EntryId, QueueEntry>,
    /// How the messages of the queue are sent.
    remote: BTreeMap<MessageId, RemoteDelivery>,
    bodies: BTreeMap<MessageId, Bytes>,
    /// Only of bodies that have a surrogate.
    surrogate_sizes: BTreeMap<MessageId, u64>,
    damaged: BTreeSet<MessageId>,
    item_sets: BTreeMap<String, Items>,
    /// Ordered by kind, then name.
    records: BTreeMap<(RecordKind, String), Vec<u8>>,
    usage: BTreeMap<AccountId, MailboxCount>,
    seen: BTreeMap<SeenKey, UnixTime>,
    audit: BTreeMap<MessageId, AuditRecord>,
    traces: BTreeMap<EventId, TraceEvent>,
    /// Bytes of bodies that fit, if there is a limit.
    room: Option<u64>,
}

#[derive(Debug)]
struct ListedMessage {
    recipient: Option<Address>,
    imported_uidl: Option<Uidl>,
    uid: Option<Uid>,
    attributes: Attributes,
    summary: Option<NewSummary>,
}

impl MemoryStore {
    /// An empty store without a limit.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty store that does not know the exact usage of maildrops, like one that several nodes
    /// share.
    pub fn shared() -> Self {
        Self {
            is_shared: true,
            ..Self::default()
        }
    }

    /// Empty stores that read each other's statuses, as the nodes of a cluster do. Everything else
    /// is separate.
    pub fn nodes<const N: usize>() -> [Self; N] {
        statuses::StatusPlace::all().map(|place| Self {
            statuses: Some(place),
            ..Self::default()
        })
    }

    /// An empty store with room for `octets` bytes of bodies; removal frees room.
    pub fn with_room(octets: u64) -> Self {
        let store = Self::new();
        store.set_room(Some(octets));
        store
    }

    /// Changes the limit for bodies in bytes; none is no limit. Existing bodies stay, even if they
    /// are larger.
    pub fn set_room(&self, octets: Option<u64>) {
        self.handle.with(|data| data.room = octets);
    }

    /// Opens this store again after it was closed or has crashed; the old handle is closed.
    #[must_use]
    pub fn reopened(&self) -> Self {
        self.handle.close();
        let handle = StoreHandle {
            data: Arc::clone(&self.handle.data),
            closed: Arc::default(),
        };
        Self {
            handle,
            is_shared: self.is_shared,
            statuses: self.statuses.clone(),
        }
    }

    /// Damages all stored bodies, as a bad disk would.
    pub fn damage_bodies(&self) {
        self.handle
            .with(|data| data.damaged = data.bodies.keys().copied().collect());
    }

    /// Runs an operation: one step under the lock, when the future is first polled.
    fn verb<'a, T: Send + 'a>(
        &'a self,
        verb: &'static str,
        step: impl FnOnce(&mut StoredData) -> Result<T, ErrorKind> + Send + 'a,
    ) -> StoreFuture<'a, T> {
        Box::pin(async move { self.handle.step(verb, step) })
    }
}

impl StoreHandle {
    fn step<T>(
        &self,
        verb: &'static str,
        step: impl FnOnce(&mut StoredData) -> Result<T, ErrorKind>,
    ) -> StoreResult<T> {
        self.with(|data| {
            if self.closed.load(Ordering::SeqCst) {
                return Err(ErrorKind::Unavailable(Reason::Closing));
            }
            step(data)
        })
        .map_err(|kind| StoreError::new(kind, verb))
    }

    fn with<T>(&self, step: impl FnOnce(&mut StoredData) -> T) -> T {
        step(&mut self.data.lock())
    }

    /// Takes the lock, so that a step is either done or refused.
    fn close(&self) {
        self.with(|_| self.closed.store(true, Ordering::SeqCst));
    }
}

impl Store for MemoryStore {
    fn health(&self) -> Health {
        match self.handle.with(|data| data.check_room(1)) {
            Ok(()) => Health::Healthy,
            Err(_) => Health::Full,
        }
    }

    fn queue(&self) -> Option<&dyn Queue> {
        Some(self)
    }

    fn folders(&self) -> &dyn MailFolders {
        self
    }

    fn known_times(&self) -> StoreFuture<'_, Vec<UnixTime>> {
        self.verb("read the latest times of the store", |data| {
            let newest = data.bodies.keys().next_back();
            Ok(newest.map(|id| id.minted_at()).into_iter().collect())
        })
    }

    /// Never resolves: memory does not fail.
    fn poisoned(&self) -> Pin<Box<dyn Future<Output = StoreError> + Send + '_>> {
        Box::pin(std::future::pending())
    }

    fn close(&self) -> StoreFuture<'_, ()> {
        Box::pin(async {
            self.handle.close();
            Ok(())
        })
    }
}
