//! A store for tests that injects faults: it fails, waits or is poisoned according to a script.
//!
//! Not in this crate, on purpose: faults below a store, such as torn files or a cut network. They
//! are in the tests of each back end, and in the simulation.
//!
//! Read first: [`FaultyStore`], then [`Script`].

mod accounts;
mod audit;
mod folders;
mod item_sets;
mod maildrops;
mod queue;
mod seen;
mod small_records;
mod summaries;
mod traces;
mod trash;
mod usages;

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Address, UnixTime};
use cassmail_store::encryption::MailEncryption;
use cassmail_store::folders::MailFolders;
use cassmail_store::queue::Queue;
use cassmail_store::{
    ErrorKind, Feature, Health, ListedKind, Reason, RecordKind, Store, StoreError, StoreFuture,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Semaphore, watch};

/// Wraps another store and follows a [`Script`].
///
/// Each call is one operation, and so is each piece that is written, each commit and each piece
/// that is read; they are counted when they begin to run. To test all points of failure, run a
/// scene once without faults, ask how many operations it took, and fail each:
///
/// ```
/// # use std::sync::Arc;
/// # use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
/// # use cassmail_store::directory::DomainEntry;
/// # use cassmail_store::{ErrorKind, MemoryStore, Reason, Records, StoreResult};
/// async fn scene(store: &FaultyStore) -> StoreResult<usize> {
///     store.put_record(&DomainEntry::new("example.org".parse().unwrap())).await?;
///     Ok(store.list_records::<DomainEntry>().await?.len())
/// }
///
/// # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
/// let script = Script::new();
/// assert_eq!(scene(&FaultyStore::new(Arc::new(MemoryStore::new()), &script)).await.unwrap(), 1);
/// let engine = ErrorKind::Unavailable(Reason::Engine);
/// for k in 1..=script.operations() {
///     let script = Script::new();
///     script.fail(At::Operation(k), InjectedFault::Before(engine));
///     assert!(scene(&FaultyStore::new(Arc::new(MemoryStore::new()), &script)).await.is_err());
/// }
/// # });
/// ```
#[derive(Clone)]
pub struct FaultyStore {
    inner: Arc<dyn Store>,
    script: Script,
}

/// The faults and when they happen; clones share them, so a test can change them while the store is
/// used.
#[derive(Debug, Clone, Default)]
pub struct Script {
    state: Arc<Mutex<ScriptState>>,
    poison: Poison,
}

/// The operations that a fault or barrier applies to; numbers begin at 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum At {
    /// The k-th operation of any kind.
    Operation(u64),
    /// The k-th operation of a verb.
    Nth(Verb, u64),
    /// Each operation of a verb.
    Every(Verb),
    /// Each operation.
    All,
}

/// How an operation fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InjectedFault {
    /// Returns this error, and nothing happens.
    Before(ErrorKind),
    /// Returns this error, although the operation succeeded.
    After(ErrorKind),
}

/// The point at which an operation waits for a [`Barrier`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// Nothing has happened yet.
    Before,
    /// The operation has happened, but has not been answered.
    After,
}

/// The operations of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[expect(missing_docs, reason = "each is the verb of the same name")]
pub enum Verb {
    GetRecord(RecordKind),
    ListRecords(ListedKind),
    /// Also removes.
    PutRecord(RecordKind),
    Items,
    ItemsEverywhere,
    PutItems,
    SeenAt,
    PutSeen,
    Resolve,
    Addresses,
    CreateAccount,
    RemoveAccount,
    Account,
    PutCredentials,
    /// Also upgrades.
    PutProfile,
    RenameAccount,
    PutAlias,
    RemoveAlias,
    Records,
    Adopt,
    PutAudit,
    Audit,
    ExactUsage,
    Usage,
    PutCounted,
    Record,
    FindTraces,
    ExpireTraces,
    Begin,
    Write,
    Commit,
    List,
    Open,
    Next,
    Remove,
    Trash,
    ListTrash,
    OpenTrashed,
    Purge,
    BeginUids,
    CreateFolder,
    CopyRows,
    HasServedImap,
    /// Includes the first refresh.
    OpenFolder,
    Refresh,
    ChangeFlags,
    Renumber,
    Attributes,
    Summaries,
    CacheSummaries,
    HasImapData,
    UidList,
    AdoptUids,
    SetValidity,
    Due,
    Entry,
    OpenQueued,
    RecordAttempt,
    Postpone,
    Control,
    PutStatus,
    OtherStatuses,
    KnownTimes,
    Close,
}

/// A barrier before or after operations; they continue when it is opened or dropped.
#[derive(Debug)]
pub struct Barrier {
    state: Arc<BarrierState>,
}

#[derive(Debug)]
struct BarrierState {
    arrived: Semaphore,
    open: Semaphore,
}

#[derive(Debug, Default)]
struct ScriptState {
    operations: u64,
    of_verb: BTreeMap<Verb, u64>,
    faults: Vec<(At, InjectedFault)>,
    barriers: Vec<(At, Side, Arc<BarrierState>)>,
    health: Option<Health>,
    is_fenced: bool,
    has_older_process: bool,
    lagging_data_center: Option<&'static str>,
    address_ttl: Option<Duration>,
}

/// Why the store is poisoned; none if it is not.
#[derive(Debug, Clone)]
struct Poison(Arc<watch::Sender<Option<String>>>);

impl Default for Poison {
    fn default() -> Self {
        Self(Arc::new(watch::Sender::new(None)))
    }
}

impl Script {
    /// A script without faults, which only counts operations.
    pub fn new() -> Self {
        Self::default()
    }

    /// Makes operations fail.
    pub fn fail(&self, at: At, fault: InjectedFault) {
        self.state().faults.push((at, fault));
    }

    /// Makes operations wait until the barrier is opened.
    #[must_use = "a barrier that is dropped is open"]
    pub fn hold(&self, at: At, side: Side) -> Barrier {
        let state = Arc::new(BarrierState {
            arrived: Semaphore::new(0),
            open: Semaphore::new(0),
        });
        self.state().barriers.push((at, side, Arc::clone(&state)));
        Barrier { state }
    }

    /// Removes all faults and barriers, and restarts the counters at zero: between the preparation
    /// of a test and its scene.
    pub fn restart(&self) {
        let mut state = self.state();
        *state = ScriptState {
            health: state.health.take(),
            is_fenced: state.is_fenced,
            has_older_process: state.has_older_process,
            address_ttl: state.address_ttl,
            ..ScriptState::default()
        };
    }

    /// The number of operations that began.
    pub fn operations(&self) -> u64 {
        self.state().operations
    }

    /// The number of operations of one kind that began.
    pub fn operations_of(&self, verb: Verb) -> u64 {
        self.state().of_verb.get(&verb).copied().unwrap_or(0)
    }

    /// Lets the store say that this data center has missed changes.
    pub fn set_lagging_data_center(&self, name: Option<&'static str>) {
        self.state().lagging_data_center = name;
    }

    /// Sets the reported health; none reports the health of the wrapped store.
    pub fn set_health(&self, health: Option<Health>) {
        self.state().health = health;
    }

    /// Sets whether the queue must not send now: [`Queue::is_fenced`].
    pub fn set_fenced(&self, is_fenced: bool) {
        self.state().is_fenced = is_fenced;
    }

    /// Sets whether the queue accepts no messages, since an older process shares the store:
    /// [`Queue::accepts_messages`].
    pub fn set_older_process(&self, has_older_process: bool) {
        self.state().has_older_process = has_older_process;
    }

    /// Sets how long other nodes may use what they have read of an address: [`Store::address_ttl`].
    pub fn set_address_ttl(&self, ttl: Duration) {
        self.state().address_ttl = Some(ttl);
    }

    /// Poisons the store: [`Store::poisoned`] resolves, and each operation that begins now is
    /// refused with `Unavailable(Engine)`. This cannot be undone.
    pub fn poison(&self, why: &str) {
        self.poison.0.send_replace(Some(why.to_owned()));
    }

    fn state(&self) -> MutexGuard<'_, ScriptState> {
        self.state.lock()
    }
}

impl Barrier {
    /// Waits until one more operation has arrived.
    pub async fn reached(&self) {
        if let Ok(one) = self.state.arrived.acquire().await {
            one.forget();
        }
    }

    /// Lets all operations continue, including later ones.
    pub fn open(self) {
        drop(self);
    }
}

impl Drop for Barrier {
    fn drop(&mut self) {
        self.state.open.close();
    }
}

impl BarrierState {
    async fn pass(&self) {
        self.arrived.add_permits(1);
        // Permits are never added: this ends when the barrier is opened, which closes the
        // semaphore.
        let _ = self.open.acquire().await;
    }
}

impl Verb {
    /// The name of the operation in injected errors.
    fn as_str(self) -> &'static str {
        match self {
            Self::GetRecord(kind) => kind.read_verb(),
            Self::ListRecords(kind) => kind.list_verb(),
            Self::PutRecord(kind) => kind.change_verb(),
            Self::Items => "read the items of a set",
            Self::ItemsEverywhere => "read the items of a set in all data centers",
            Self::PutItems => "change the items of a set",
            Self::SeenAt => "read what was seen",
            Self::PutSeen => "save what was seen",
            Self::Resolve => "resolve the address",
            Self::Addresses => "list the addresses",
            Self::CreateAccount => "create the account",
            Self::RemoveAccount => "remove the account",
            Self::Account => "read the account",
            Self::PutCredentials => "save the credentials",
            Self::PutProfile => "save the account",
            Self::RenameAccount => "rename the account",
            Self::PutAlias => "save the alias",
            Self::RemoveAlias => "remove the alias",
            Self::Records => "list the address records",
            Self::Adopt => "copy the address",
            Self::PutAudit => "write to the audit log",
            Self::Audit => "read the audit log",
            Self::ExactUsage => "read the exact quota usage",
            Self::Usage => "read the quota usage",
            Self::PutCounted => "save the counted quota usage",
            Self::Record => "write the message trace",
            Self::FindTraces => "search the message trace",
            Self::ExpireTraces => "remove old parts of the message trace",
            Self::Begin => "receive a message",
            Self::Write => "write a part of the message",
            Self::Commit => "commit the message",
            Self::List => "list the mailbox",
            Self::Open | Self::OpenTrashed => "open the message",
            Self::Next => "read a part of the message",
            Self::Remove | Self::Trash => "remove messages",
            Self::ListTrash => "list the trash",
            Self::Purge => "purge the trash",
            Self::BeginUids => "prepare the store for IMAP",
            Self::HasServedImap => "read the epoch of UIDs",
            Self::OpenFolder | Self::Refresh => "list the mail folder",
            Self::CreateFolder => "create a folder",
            Self::CopyRows => "copy messages",
            Self::ChangeFlags => "change flags",
            Self::Renumber => "renumber messages",
            Self::Attributes => "read the flags of a message",
            Self::Summaries => "read summaries",
            Self::CacheSummaries => "cache summaries",
            Self::HasImapData => "look for UIDs and flags",
            Self::UidList => "list the UIDs",
            Self::AdoptUids => "adopt UIDs",
            Self::SetValidity => "set the UIDVALIDITY",
            Self::Due => "list the queue",
            Self::Entry => "read the queue entry",
            Self::OpenQueued => "open the queued message",
            Self::RecordAttempt => "record the attempt",
            Self::Postpone => "postpone queue entries",
            Self::Control => "change the queue entry",
            Self::PutStatus => "write the note of this node",
            Self::OtherStatuses => "read the notes of other nodes",
            Self::KnownTimes => "read the latest times of the store",
            Self::Close => "close the store",
        }
    }
}

/// The faults and barriers of one operation.
struct OperationPlan {
    verb: Verb,
    faults: Vec<InjectedFault>,
    barriers: Vec<(Side, Arc<BarrierState>)>,
}

impl Script {
    /// Counts an operation that begins, and finds its faults and barriers.
    fn begin(&self, verb: Verb) -> Result<OperationPlan, StoreError> {
        let mut state = self.state();
        state.operations += 1;
        let of_verb = state.of_verb.entry(verb).or_default();
        *of_verb += 1;
        let (nth_of_verb, nth) = (*of_verb, state.operations);
        if self.poison.0.borrow().is_some() {
            let engine = ErrorKind::Unavailable(Reason::Engine);
            return Err(StoreError::new(engine, verb.as_str()));
        }
        let is_meant = |at: &At| match *at {
            At::Operation(k) => k == nth,
            At::Nth(named, k) => named == verb && k == nth_of_verb,
            At::Every(named) => named == verb,
            At::All => true,
        };
        let faults = state.faults.iter().filter(|(at, _)| is_meant(at));
        let barriers = state.barriers.iter().filter(|(at, ..)| is_meant(at));
        Ok(OperationPlan {
            verb,
            faults: faults.map(|&(_, fault)| fault).collect(),
            barriers: barriers
                .map(|(_, side, barrier)| (*side, Arc::clone(barrier)))
                .collect(),
        })
    }

    /// Runs an operation according to the script. The inner future exists already, unpolled:
    /// dropping it has the effect that its *Cancel* describes, so after a failed piece the message
    /// cannot be committed.
    async fn run<T>(&self, verb: Verb, work: StoreFuture<'_, T>) -> Result<T, StoreError> {
        let plan = self.begin(verb)?;
        plan.pass(Side::Before).await?;
        let answer = work.await?;
        plan.pass(Side::After).await?;
        Ok(answer)
    }
}

impl OperationPlan {
    async fn pass(&self, here: Side) -> Result<(), StoreError> {
        for (side, barrier) in &self.barriers {
            if *side == here {
                barrier.pass().await;
            }
        }
        for fault in &self.faults {
            match (*fault, here) {
                (InjectedFault::Before(kind), Side::Before)
                | (InjectedFault::After(kind), Side::After) => {
                    return Err(StoreError::new(kind, self.verb.as_str()));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

impl FaultyStore {
    /// Wraps a store.
    pub fn new(inner: Arc<dyn Store>, script: &Script) -> Self {
        Self {
            inner,
            script: script.clone(),
        }
    }

    fn run<'a, T: Send + 'a>(&'a self, verb: Verb, work: StoreFuture<'a, T>) -> StoreFuture<'a, T> {
        Box::pin(self.script.run(verb, work))
    }
}

impl Store for FaultyStore {
    fn health(&self) -> Health {
        if let Some(why) = self.script.poison.0.borrow().clone() {
            return Health::Poisoned(why);
        }
        let scripted = self.script.state().health.clone();
        scripted.unwrap_or_else(|| self.inner.health())
    }

    fn queue(&self) -> Option<&dyn Queue> {
        self.inner.queue().map(|_| self as &dyn Queue)
    }

    fn folders(&self) -> &dyn MailFolders {
        self
    }

    fn encryption(&self) -> Option<&dyn MailEncryption> {
        self.inner.encryption()
    }

    fn address_ttl(&self) -> Option<Duration> {
        let scripted = self.script.state().address_ttl;
        scripted.or_else(|| self.inner.address_ttl())
    }

    fn check_data_centers(&self, verb: &'static str) -> StoreFuture<'_, ()> {
        self.inner.check_data_centers(verb)
    }

    fn fetch_address(&self, address: Address) -> StoreFuture<'_, ()> {
        self.inner.fetch_address(address)
    }

    fn lagging_data_centers(&self) -> Option<String> {
        let scripted = self.script.state().lagging_data_center.map(str::to_owned);
        scripted.or_else(|| self.inner.lagging_data_centers())
    }

    fn domains_version(&self) -> StoreFuture<'_, Option<u64>> {
        self.inner.domains_version()
    }

    fn all_nodes_know(&self, feature: Feature) -> StoreFuture<'_, bool> {
        if self.script.state().has_older_process {
            return Box::pin(std::future::ready(Ok(false)));
        }
        self.inner.all_nodes_know(feature)
    }

    fn upgrade_restriction(&self) -> StoreFuture<'_, Option<String>> {
        if self.script.state().has_older_process {
            let reason = "an older process shares the store".to_owned();
            return Box::pin(std::future::ready(Ok(Some(reason))));
        }
        self.inner.upgrade_restriction()
    }

    fn known_times(&self) -> StoreFuture<'_, Vec<UnixTime>> {
        self.run(Verb::KnownTimes, self.inner.known_times())
    }

    fn poisoned(&self) -> Pin<Box<dyn Future<Output = StoreError> + Send + '_>> {
        let mut poison = self.script.poison.0.subscribe();
        Box::pin(async move {
            let scripted = async {
                let why = poison.wait_for(Option::is_some).await;
                why.ok().and_then(|why| why.clone()).unwrap_or_default()
            };
            tokio::select! {
                error = self.inner.poisoned() => error,
                why = scripted => {
                    let engine = ErrorKind::Unavailable(Reason::Engine);
                    StoreError::caused(engine, "go on", why)
                }
            }
        })
    }

    fn close(&self) -> StoreFuture<'_, ()> {
        self.run(Verb::Close, self.inner.close())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cassmail_mail::{Delivery, MessageId};
    use cassmail_store::directory::DomainEntry;
    use cassmail_store::{Maildrops as _, MemoryStore, Records as _, Timeout};

    use super::*;

    const PUT_DOMAIN: Verb = Verb::PutRecord(RecordKind::Listed(ListedKind::Domain));

    fn faulty() -> (FaultyStore, Script) {
        let script = Script::new();
        let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
        (store, script)
    }

    async fn put(store: &FaultyStore, name: &str) -> Result<(), ErrorKind> {
        let entry = DomainEntry::new(name.parse().unwrap());
        let put = store.put_record(&entry).await;
        put.map_err(|error| error.kind())
    }

    async fn names(store: &FaultyStore) -> Vec<String> {
        let domains = store.list_records::<DomainEntry>().await.unwrap();
        domains.iter().map(|entry| entry.name.to_string()).collect()
    }

    #[tokio::test]
    async fn a_fault_before_leaves_nothing_and_one_after_leaves_the_effect() {
        let (store, script) = faulty();
        let engine = ErrorKind::Unavailable(Reason::Engine);
        script.fail(At::Operation(1), InjectedFault::Before(engine));
        let unknown = ErrorKind::Indeterminate;
        script.fail(At::Nth(PUT_DOMAIN, 2), InjectedFault::After(unknown));
        assert_eq!(put(&store, "a.example").await, Err(engine));
        assert_eq!(put(&store, "b.example").await, Err(unknown));
        assert_eq!(put(&store, "c.example").await, Ok(()));
        assert_eq!(names(&store).await, ["b.example", "c.example"]);
        assert_eq!(script.operations(), 4);
        assert_eq!(script.operations_of(PUT_DOMAIN), 3);
    }

    #[tokio::test]
    async fn a_restarted_script_has_no_faults_and_counts_from_zero() {
        let (store, script) = faulty();
        let engine = ErrorKind::Unavailable(Reason::Engine);
        script.fail(At::All, InjectedFault::Before(engine));
        assert_eq!(put(&store, "a.example").await, Err(engine));
        script.restart();
        assert_eq!(put(&store, "a.example").await, Ok(()));
        assert_eq!(script.operations(), 1);
    }

    #[tokio::test]
    async fn a_barrier_holds_an_operation_until_it_is_opened() {
        for (side, seen) in [(Side::Before, 0), (Side::After, 1)] {
            let (store, script) = faulty();
            let barrier = script.hold(At::Every(PUT_DOMAIN), side);
            let held = store.clone();
            let task = tokio::spawn(async move { put(&held, "a.example").await });
            barrier.reached().await;
            assert_eq!(names(&store).await.len(), seen);
            assert!(!task.is_finished());
            barrier.open();
            assert_eq!(task.await.unwrap(), Ok(()));
            assert_eq!(put(&store, "b.example").await, Ok(()), "open for all");
        }
    }

    #[tokio::test]
    async fn a_piece_that_failed_leaves_a_message_that_cannot_be_committed() {
        let (store, script) = faulty();
        let engine = ErrorKind::Unavailable(Reason::Engine);
        script.fail(At::Every(Verb::Write), InjectedFault::Before(engine));
        let id = MessageId::from_key([1; 16]);
        let mut writer = store.begin(id).await.unwrap();
        let piece = Bytes::from_static(b"piece");
        assert!(writer.write(piece.clone()).await.is_err());
        script.restart();
        writer.write(piece).await.unwrap();
        let delivery = Delivery {
            reverse_path: cassmail_mail::ReversePath::Null,
            received_at: id.minted_at(),
            surrogate_size: None,
            remote: None,
            owners: Vec::new(),
        };
        let timeout = Timeout(Duration::from_secs(1));
        assert!(writer.commit(delivery, timeout).await.is_err());
    }

    #[tokio::test]
    async fn a_poisoned_store_reports_it_and_refuses_everything() {
        let (store, script) = faulty();
        let waiting = store.clone();
        let task = tokio::spawn(async move { waiting.poisoned().await });
        tokio::task::yield_now().await;
        assert!(!task.is_finished());
        script.poison("the disk is gone");
        let error = task.await.unwrap();
        assert!(format!("{error:?}").contains("the disk is gone"));
        let health = Health::Poisoned("the disk is gone".into());
        assert_eq!(store.health(), health);
        let engine = ErrorKind::Unavailable(Reason::Engine);
        assert_eq!(put(&store, "a.example").await, Err(engine));
    }

    #[tokio::test]
    async fn a_script_can_set_the_health() {
        let (store, script) = faulty();
        assert_eq!(store.health(), Health::Healthy);
        let degraded = Health::Degraded("one data center is away".into());
        script.set_health(Some(degraded.clone()));
        assert_eq!(store.health(), degraded);
        script.set_health(None);
        assert_eq!(store.health(), Health::Healthy);
    }
}
