//! A store in memory, the executable specification: maps behind one lock, the simplest code that
//! keeps the promises.
//!
//! It is the model in property tests, and the store of tests and of demonstrations. Never optimise
//! it: it shows the exact meaning of each operation.

mod queue;
mod statuses;
mod trash;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::ops::Bound;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use cassmail_mail::{
    AccountId, Address, Delivery, Domain, EntryId, LocalPart, MaildropEntry, MessageId,
    RemoteDelivery, Removed, Stored, Uidl, UnixTime,
};
use parking_lot::Mutex;

use crate::directory::{
    AddressEntry, AddressFilter, Adoption, Change, Credentials, Profile, Renaming, RowChange,
};
use crate::queue::{Queue, QueueEntry};
use crate::sets::ItemSet;
use crate::traces::{EventId, Search, TraceEvent, TraceQuery, Traces};
use crate::trash::TrashEntry;
use crate::{
    Accounts, Audit, AuditRecord, AuditSpan, BodyReader, DeliveredBody, ErrorKind, Health,
    ItemSets, Items, ListedKind, MailboxCount, Maildrops, MessageWriter, NewAccount, NewAlias,
    ReadScope, Reason, RecordKind, RecordRows, Seen, SeenKey, Store, StoreError, StoreFuture,
    StoreResult, Timeout, Usage, Usages, apply_item_changes, delivered_size,
    delivered_surrogate_size,
};

/// Bytes in a piece that a reader returns, at most.
const MAX_PIECE_SIZE: usize = 256 * 1024;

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
    /// Ordered by account, then id: a listing is a part of it.
    listed: BTreeMap<(AccountId, MessageId), ListedMessage>,
    /// With the recipient of each message.
    trash: BTreeMap<(AccountId, MessageId), (TrashEntry, Option<Address>)>,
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

impl Accounts for MemoryStore {
    fn resolve(&self, address: Address) -> StoreFuture<'_, Option<AddressEntry>> {
        self.verb("resolve the address", move |data| {
            Ok(data.addresses.get(&address).cloned())
        })
    }

    fn addresses(
        &self,
        domain: Domain,
        filter: AddressFilter,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        self.verb("list the addresses", move |data| {
            // The map sorts by local part first.
            let page = data
                .addresses
                .iter()
                .filter(|(address, entry)| *address.domain() == domain && filter.matches(entry))
                .filter(|(address, _)| after.as_ref().is_none_or(|after| address.local() > after));
            let owned = page.map(|(address, entry)| (address.clone(), entry.clone()));
            Ok(owned.take(limit).collect())
        })
    }

    fn create_account(&self, new: NewAccount) -> StoreFuture<'_, AccountId> {
        self.verb("create the account", |data| data.create_account(new))
    }

    fn remove_account(&self, address: Address) -> StoreFuture<'_, ()> {
        self.verb("remove the account", move |data| {
            data.remove_account(&address)
        })
    }

    fn account(&self, id: AccountId) -> StoreFuture<'_, Option<(Profile, Credentials)>> {
        self.verb("read the account", move |data| {
            Ok(data.accounts.get(&id).cloned())
        })
    }

    fn change_profile(&self, id: AccountId, change: Change<Profile>) -> StoreFuture<'_, ()> {
        self.verb("save the account", move |data| {
            let (profile, _) = data.accounts.get_mut(&id).ok_or(ErrorKind::Missing)?;
            *profile = change.apply(profile)?;
            Ok(())
        })
    }

    fn change_credentials(
        &self,
        id: AccountId,
        change: Change<Credentials>,
    ) -> StoreFuture<'_, ()> {
        self.verb("save the credentials", move |data| {
            let (_, credentials) = data.accounts.get_mut(&id).ok_or(ErrorKind::Missing)?;
            *credentials = change.apply(credentials)?;
            Ok(())
        })
    }

    fn rename_account(&self, from: Address, to: Address) -> StoreFuture<'_, ()> {
        self.verb("rename the account", move |data| {
            data.rename_account(from, to)
        })
    }

    fn put_alias(&self, address: Address, alias: NewAlias) -> StoreFuture<'_, ()> {
        self.verb("save the alias", move |data| {
            if let Some(AddressEntry::Account { .. }) = data.addresses.get(&address) {
                return Err(ErrorKind::Conflict);
            }
            let generation = data.generation(&address);
            let alias = alias.into_entry(generation);
            data.addresses.insert(address, alias);
            Ok(())
        })
    }

    fn change_alias(&self, address: Address, change: Change<AddressEntry>) -> StoreFuture<'_, ()> {
        self.verb("save the alias", move |data| {
            let alias = data.addresses.get_mut(&address).ok_or(ErrorKind::Missing)?;
            *alias = change.apply(alias)?;
            Ok(())
        })
    }

    fn remove_alias(&self, address: Address) -> StoreFuture<'_, ()> {
        self.verb("remove the alias", move |data| {
            let Some(&AddressEntry::Alias { generation, .. }) = data.addresses.get(&address) else {
                return Err(ErrorKind::Missing);
            };
            let removed = AddressEntry::Removed { generation };
            data.addresses.insert(address, removed);
            Ok(())
        })
    }

    fn records(
        &self,
        after: Option<Address>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        self.verb("list the address records", move |data| {
            let behind = after.map_or(Bound::Unbounded, Bound::Excluded);
            let page = data.addresses.range((behind, Bound::Unbounded));
            let owned = page.map(|(address, entry)| (address.clone(), entry.clone()));
            Ok(owned.take(limit).collect())
        })
    }

    fn adopt(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        self.verb("copy the address", move |data| {
            data.adopt(address, adoption)
        })
    }

    fn overwrite(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        self.verb("copy the address", move |data| {
            data.addresses.remove(&address);
            if let Adoption::Account { id, .. } = &adoption {
                data.accounts.remove(id);
            }
            data.adopt(address, adoption)
        })
    }
}

impl StoredData {
    /// The generation of the last account at an address.
    fn generation(&self, address: &Address) -> u64 {
        self.addresses
            .get(address)
            .map_or(0, AddressEntry::generation)
    }

    fn create_account(&mut self, new: NewAccount) -> Result<AccountId, ErrorKind> {
        match self.addresses.get(&new.address) {
            Some(&AddressEntry::Account { id, .. }) => {
                let own = |(_, credentials): &(_, Credentials)| *credentials == new.credentials;
                let is_retry = self.accounts.get(&id).is_some_and(own);
                return is_retry.then_some(id).ok_or(ErrorKind::Conflict);
            }
            Some(AddressEntry::Alias { .. }) => return Err(ErrorKind::Conflict),
            Some(AddressEntry::Removed { .. }) | None => {}
        }
        let generation = self.generation(&new.address) + 1;
        let id = AccountId::of(&new.address, generation);
        let account = AddressEntry::Account { id, generation };
        self.addresses.insert(new.address.clone(), account);
        self.accounts.insert(id, (new.profile(), new.credentials));
        Ok(id)
    }

    fn adopt(&mut self, address: Address, adoption: Adoption) -> Result<(), ErrorKind> {
        let becomes = adoption.over(self.addresses.get(&address))?;
        if let Adoption::Account {
            id,
            profile,
            credentials,
            ..
        } = adoption
        {
            let there = self.accounts.get(&id);
            if there.is_some_and(|(_, there)| *there != credentials) {
                return Err(ErrorKind::Conflict);
            }
            self.accounts.insert(id, (profile, credentials));
        }
        if let Some(entry) = becomes {
            self.addresses.insert(address, entry);
        }
        Ok(())
    }

    fn rename_account(&mut self, from: Address, to: Address) -> Result<(), ErrorKind> {
        let [old, new] = [&from, &to].map(|address| self.addresses.get(address));
        let renaming = Renaming::of((&from, old), (&to, new))?;
        let account = self.accounts.get_mut(&renaming.account);
        account.ok_or(ErrorKind::Missing)?.0.address = to.clone();
        self.addresses.insert(from, renaming.old);
        self.addresses.insert(to, renaming.new);
        Ok(())
    }

    fn remove_account(&mut self, address: &Address) -> Result<(), ErrorKind> {
        let Some(&AddressEntry::Account { id, generation }) = self.addresses.get(address) else {
            return Err(ErrorKind::Missing);
        };
        let removed = AddressEntry::Removed { generation };
        self.addresses.insert(address.clone(), removed);
        self.accounts.remove(&id);
        self.usage.remove(&id);
        self.listed.retain(|(account, _), _| *account != id);
        self.trash.retain(|(account, _), _| *account != id);
        self.drop_unowned_bodies();
        Ok(())
    }
}

impl Maildrops for MemoryStore {
    fn begin(&self, id: MessageId) -> StoreFuture<'_, Box<dyn MessageWriter>> {
        self.verb("receive a message", move |data| {
            data.check_room(1)?;
            let writer = MemoryWriter {
                handle: self.handle.clone(),
                id,
                body: BytesMut::new(),
                has_hole: false,
            };
            Ok(Box::new(writer) as Box<dyn MessageWriter>)
        })
    }

    fn list(&self, account: AccountId) -> StoreFuture<'_, Vec<MaildropEntry>> {
        self.verb("list the mailbox", move |data| Ok(data.list(account)))
    }

    fn open(&self, account: AccountId, id: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        self.verb("open the message", move |data| data.open(account, id))
    }

    fn remove(
        &self,
        account: AccountId,
        ids: Vec<MessageId>,
        _timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        self.verb("remove messages", move |data| {
            for id in &ids {
                data.listed.remove(&(account, *id));
            }
            data.drop_unowned_bodies();
            Ok(Removed::asserted_removed(ids.len()))
        })
    }
}

impl StoredData {
    /// Fails if one more message of `octets` bytes does not fit.
    fn check_room(&self, octets: usize) -> Result<(), ErrorKind> {
        let Some(room) = self.room else {
            return Ok(());
        };
        let used: usize = self.bodies.values().map(Bytes::len).sum();
        if size_of_body(used + octets) <= room {
            Ok(())
        } else {
            Err(ErrorKind::Unavailable(Reason::Full))
        }
    }

    fn list(&self, account: AccountId) -> Vec<MaildropEntry> {
        let of_account = self.listed.iter().filter(|((a, _), _)| *a == account);
        let entry = |(&(_, id), listed): (&(AccountId, MessageId), &ListedMessage)| {
            let stored = size_of_body(self.bodies.get(&id).map_or(0, Bytes::len));
            let surrogate = self.surrogate_sizes.get(&id).copied();
            let recipient = listed.recipient.as_ref();
            MaildropEntry {
                id,
                size: delivered_size(stored, recipient),
                surrogate_size: delivered_surrogate_size(stored, surrogate, recipient),
                imported_uidl: listed.imported_uidl.clone().map(Box::new),
            }
        };
        of_account.map(entry).collect()
    }

    fn open(&self, account: AccountId, id: MessageId) -> Result<Box<dyn BodyReader>, ErrorKind> {
        let listed = self.listed.get(&(account, id)).ok_or(ErrorKind::Missing)?;
        let stored = self.stored_body(id)?;
        Ok(Box::new(DeliveredBody::new(
            stored,
            listed.recipient.as_ref(),
        )))
    }

    fn stored_body(&self, id: MessageId) -> Result<Box<dyn BodyReader>, ErrorKind> {
        let rest = self.bodies.get(&id).cloned().ok_or(ErrorKind::Missing)?;
        if self.damaged.contains(&id) {
            return Err(ErrorKind::Corrupt);
        }
        Ok(Box::new(MemoryReader { rest }))
    }

    /// Lists a body for those of its owners that exist, and queues it for other servers; a retry
    /// changes nothing.
    fn commit(&mut self, id: MessageId, body: &Bytes, delivery: Delivery) -> Result<(), ErrorKind> {
        if let Some(there) = self.bodies.get(&id) {
            return if there == body {
                Ok(())
            } else {
                Err(ErrorKind::Conflict)
            };
        }
        let entries = QueueEntry::of_message(id, &delivery, size_of_body(body.len()));
        let mut owners = delivery.owners;
        owners.retain(|owner| self.accounts.contains_key(&owner.account));
        if owners.is_empty() && entries.is_empty() {
            return Err(ErrorKind::Missing);
        }
        self.check_room(body.len())?;
        for owner in owners {
            let listed = ListedMessage {
                recipient: owner.recipient,
                imported_uidl: owner.uidl,
            };
            self.listed.insert((owner.account, id), listed);
        }
        self.bodies.insert(id, body.clone());
        let surrogate_size = delivery.surrogate_size.map(|size| (id, size));
        self.surrogate_sizes.extend(surrogate_size);
        self.queue
            .extend(entries.into_iter().map(|new| (new.id, new)));
        let remote = delivery.remote.map(|remote| (id, *remote));
        self.remote.extend(remote);
        Ok(())
    }

    fn drop_unowned_bodies(&mut self) {
        let queued: BTreeSet<_> = self.queue.keys().map(|entry| entry.message).collect();
        self.remote.retain(|id, _| queued.contains(id));
        let mut owned: BTreeSet<_> = self.listed.keys().map(|&(_, id)| id).collect();
        owned.extend(queued);
        owned.extend(self.trash.keys().map(|&(_, id)| id));
        self.bodies.retain(|id, _| owned.contains(id));
        self.surrogate_sizes.retain(|id, _| owned.contains(id));
        self.damaged.retain(|id| owned.contains(id));
    }
}

impl RecordRows for MemoryStore {
    fn get_row(&self, kind: RecordKind, name: String) -> StoreFuture<'_, Option<Vec<u8>>> {
        self.verb(kind.read_verb(), move |data| {
            Ok(data.records.get(&(kind, name)).cloned())
        })
    }

    fn list_rows(&self, kind: ListedKind) -> StoreFuture<'_, Vec<Vec<u8>>> {
        self.verb(kind.list_verb(), move |data| {
            let records = data.records.iter();
            let of_kind = records.filter(|((other, _), _)| *other == kind.into());
            Ok(of_kind.map(|(_, row)| row.clone()).collect())
        })
    }

    fn change_row(&self, kind: RecordKind, name: String, change: RowChange) -> StoreFuture<'_, ()> {
        self.verb(kind.change_verb(), move |data| {
            let key = (kind, name);
            match change.apply(data.records.get(&key).map_or(&[], Vec::as_slice))? {
                row if row.is_empty() => data.records.remove(&key),
                row => data.records.insert(key, row),
            };
            Ok(())
        })
    }

    fn put_row(&self, kind: RecordKind, name: String, row: Vec<u8>) -> StoreFuture<'_, ()> {
        self.verb(kind.change_verb(), move |data| {
            if row.is_empty() {
                data.records.remove(&(kind, name));
            } else {
                data.records.insert((kind, name), row);
            }
            Ok(())
        })
    }
}

impl ItemSets for MemoryStore {
    fn items(&self, set: ItemSet, _: ReadScope) -> StoreFuture<'_, Items> {
        self.verb(set.read_verb(), move |data| {
            Ok(data.item_sets.get(&set.name()).cloned().unwrap_or_default())
        })
    }

    fn find_items(&self, set: ItemSet, keys: BTreeSet<String>) -> StoreFuture<'_, Items> {
        self.verb(set.read_verb(), move |data| {
            let items = data.item_sets.get(&set.name());
            let find = |key: &String| Some((key.clone(), items?.get(key)?.clone()));
            Ok(keys.iter().filter_map(find).collect())
        })
    }

    fn put_items(&self, set: ItemSet, changes: Items) -> StoreFuture<'_, ()> {
        self.verb(set.change_verb(), move |data| {
            apply_item_changes(data.item_sets.entry(set.name()).or_default(), changes);
            Ok(())
        })
    }
}

impl Seen for MemoryStore {
    fn seen_at(&self, key: SeenKey) -> StoreFuture<'_, Option<UnixTime>> {
        self.verb("read what was seen", move |data| {
            Ok(data.seen.get(&key).copied())
        })
    }

    fn put_seen(&self, key: SeenKey, now: UnixTime, _keep: Duration) -> StoreFuture<'_, ()> {
        self.verb("save what was seen", move |data| {
            data.seen.insert(key, UnixTime::from_secs(now.as_secs()));
            Ok(())
        })
    }
}

impl Audit for MemoryStore {
    fn put_audit(&self, record: AuditRecord, retention: Duration) -> StoreFuture<'_, ()> {
        self.verb("write to the audit log", move |data| {
            let now = record.id.minted_at();
            data.audit
                .retain(|id, _| now.since(id.minted_at()) <= retention);
            let there = data.audit.get(&record.id);
            let has_ended = there.is_some_and(|there| there.outcome.is_some());
            if !has_ended || record.outcome.is_some() {
                data.audit.insert(record.id, record);
            }
            Ok(())
        })
    }

    fn audit(&self, span: AuditSpan) -> StoreFuture<'_, Vec<AuditRecord>> {
        self.verb("read the audit log", move |data| {
            let latest_first = data.audit.values().rev();
            let asked = latest_first.filter(|record| span.has(record.id));
            Ok(asked.take(span.limit).cloned().collect())
        })
    }
}

impl Usages for MemoryStore {
    fn exact_usage(&self, account: AccountId) -> Option<StoreFuture<'_, Usage>> {
        let usage = self.verb("read the exact quota usage", move |data| {
            Ok(Usage::of(&data.list(account)))
        });
        (!self.is_shared).then_some(usage)
    }

    fn usage(&self, account: AccountId) -> StoreFuture<'_, Option<MailboxCount>> {
        self.verb("read the quota usage", move |data| {
            Ok(data.usage.get(&account).copied())
        })
    }

    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()> {
        self.verb("save the counted quota usage", move |data| {
            if data.accounts.contains_key(&account) {
                data.usage.insert(account, counted);
            }
            Ok(())
        })
    }
}

/// Ignores how long traces are kept; only `expire_traces` removes them.
impl Traces for MemoryStore {
    fn record(&self, events: Arc<[TraceEvent]>, _keep: Duration) -> StoreFuture<'_, ()> {
        self.verb("write the message trace", move |data| {
            let events = events.iter().map(|event| (event.id, event.clone()));
            data.traces.extend(events);
            Ok(())
        })
    }

    fn find_traces(&self, query: TraceQuery) -> StoreFuture<'_, Vec<TraceEvent>> {
        self.verb("search the message trace", move |data| {
            let mut search = Search::new(query);
            search.offer(data.traces.values().cloned());
            Ok(search.finish())
        })
    }

    fn expire_traces(&self, before: UnixTime) -> StoreFuture<'_, ()> {
        self.verb("remove old parts of the message trace", move |data| {
            data.traces.retain(|id, _| id.at() >= before);
            Ok(())
        })
    }
}

fn size_of_body(octets: usize) -> u64 {
    u64::try_from(octets).unwrap_or(u64::MAX)
}

struct MemoryWriter {
    handle: StoreHandle,
    id: MessageId,
    body: BytesMut,
    /// A piece is missing, since its write failed or was dropped.
    has_hole: bool,
}

impl MessageWriter for MemoryWriter {
    fn write(&mut self, piece: Bytes) -> StoreFuture<'_, ()> {
        // Set before the future exists: it may be dropped without ever being polled.
        let had_hole = std::mem::replace(&mut self.has_hole, true);
        Box::pin(async move {
            self.handle
                .step("write a part of the message", |_| Ok(()))?;
            self.body.extend_from_slice(&piece);
            self.has_hole = had_hole;
            Ok(())
        })
    }

    fn commit(
        self: Box<Self>,
        delivery: Delivery,
        _timeout: Timeout,
    ) -> StoreFuture<'static, Stored> {
        Box::pin(async move {
            let Self {
                handle,
                id,
                body,
                has_hole,
            } = *self;
            handle.step("commit the message", |data| {
                if has_hole {
                    return Err(ErrorKind::Unavailable(Reason::Engine));
                }
                data.commit(id, &body.freeze(), delivery)?;
                Ok(Stored::asserted_durable(id))
            })
        })
    }
}

/// Has its own reference to the body, so that removal does not disturb it.
struct MemoryReader {
    rest: Bytes,
}

impl BodyReader for MemoryReader {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(async {
            let piece = self.rest.split_to(self.rest.len().min(MAX_PIECE_SIZE));
            Ok((!piece.is_empty()).then_some(piece))
        })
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

#[cfg(test)]
mod tests {
    use cassmail_mail::{IdMinter, NodeId, Owner, ReversePath, UnixTime};

    use super::*;

    #[tokio::test]
    async fn removing_mail_frees_room() {
        let store = MemoryStore::with_room(10);
        let alice = alice(&store).await;
        let minter = IdMinter::new(NodeId::from_random(7));
        let [first, second] = [1, 2].map(|now| minter.mint(UnixTime::from_micros(now)));
        deliver(&store, first, alice).await.unwrap();
        assert_eq!(store.health(), Health::Full);
        let error = deliver(&store, second, alice).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable(Reason::Full));

        let removed = store
            .remove(alice, vec![first], STORE_TIMEOUT)
            .await
            .unwrap();
        assert_eq!(removed.count(), 1);
        assert_eq!(store.health(), Health::Healthy);
        deliver(&store, second, alice).await.unwrap();
    }

    const STORE_TIMEOUT: Timeout = Timeout(Duration::from_secs(10));

    async fn alice(store: &MemoryStore) -> AccountId {
        let new = NewAccount::new(
            "alice@example.org".parse().unwrap(),
            Credentials::of_hash("$argon2id$"),
            UnixTime::from_micros(0),
        );
        store.create_account(new).await.unwrap()
    }

    async fn deliver(
        store: &MemoryStore,
        id: MessageId,
        account: AccountId,
    ) -> StoreResult<MessageId> {
        let mut writer = store.begin(id).await?;
        writer.write(Bytes::from_static(b"ten octets")).await?;
        let owner = Owner {
            account,
            recipient: None,
            uidl: None,
        };
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: id.minted_at(),
            surrogate_size: None,
            remote: None,
            owners: vec![owner],
        };
        Ok(writer.commit(delivery, STORE_TIMEOUT).await?.id())
    }
}
