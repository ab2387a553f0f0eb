//! A simulated machine with a store on it.

use std::future::Future;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, Attributes, Delivery, EntryId, Flags, IdMinter, InternalDate,
    MaildropEntry, MessageId, NodeId, Owner, QueueHint, RecipientResult, RemoteReply, ReversePath,
    UnixTime,
};
use cassmail_store::directory::Credentials;
use cassmail_store::queue::{Attempt, Queue};
use cassmail_store::{Accounts, Maildrops, NewAccount, Store, StoreResult, Timeout};

use super::ledger::Place;
use crate::check::{self, CheckReport};
use crate::disk::{Disk, SegmentNumber, SimulatedDisk, World};
use crate::embedded::StoreParts;
use crate::format::{Format, FormatFile};
use crate::index::{Index, SimulatedIndex};
use crate::maildrops::Listing;
use crate::recovery;
use crate::segment::StoreId;
use crate::testing::{REMOTE, remote_delivery};
use crate::writer::{MoreWork, SimulatedSync};
use crate::{Codec, Embedded, OpenError, Options};

pub(super) const SEGMENT_SIZE: u64 = 6 * 1024;
const CHUNK_SIZE: usize = 1024;

/// Room for about two closed folders.
const FOLDER_CACHE_SIZE: u64 = 7 * 1024;
/// Bytes for a few listings, so that some are evicted and some are too large.
const LISTING_CACHE_SIZE: u64 = 4 * 1024;
const STORE: StoreId = StoreId([5; 16]);
pub(super) const STORE_TIMEOUT: Timeout = Timeout(Duration::from_secs(1));

pub(super) struct SimulatedMachine {
    pub(super) world: World,
    store: Option<Embedded>,
    minter: IdMinter,
    clock: u64,
}

/// A running operation.
pub(super) type Verb<'s, T> = std::pin::Pin<Box<dyn Future<Output = T> + 's>>;

impl SimulatedMachine {
    pub(super) fn new(seed: u64) -> Self {
        let world = World::new(seed);
        let index = SimulatedIndex::open(&world).expect("nothing is there yet");
        recovery::create_index(&index, STORE).expect("a new index");
        Self {
            world,
            store: None,
            minter: IdMinter::new(NodeId::from_random(seed)),
            clock: 1,
        }
    }

    pub(super) fn open(&mut self) -> Result<(), OpenError> {
        self.store = None;
        let disk: Arc<dyn Disk> = Arc::new(SimulatedDisk::new(&self.world));
        let index = SimulatedIndex::open(&self.world);
        let index: Box<dyn Index> = Box::new(index.map_err(OpenError::other("open the index"))?);
        let parts = StoreParts {
            disk,
            index,
            store: STORE,
            format_file: FormatFile::new(None, Format::NEWEST),
            parallel_sync: Box::new(SimulatedSync::default()),
            ballast: None,
            lock: None,
            chunk: CHUNK_SIZE,
        };
        let options = Options {
            segment_size: SEGMENT_SIZE,
            low_water: 2 * SEGMENT_SIZE,
            listing_cache: LISTING_CACHE_SIZE,
            folder_cache: FOLDER_CACHE_SIZE,
            cleaning_step: 2000,
            codec: Codec::Lz4,
            ..Options::small("")
        };
        self.store = Some(Embedded::open_by_hand(parts, &options)?);
        Ok(())
    }

    pub(super) fn store(&self) -> &Embedded {
        self.store.as_ref().expect("it is open")
    }

    /// Closes the store in an orderly way.
    pub(super) fn close(&mut self) {
        let store = self.store.take().expect("it is open");
        // A store that failed returns an error; the callers check what is on disk.
        let _ = drive(&store, store.close());
    }

    /// Loses power; the store is closed afterwards.
    pub(super) fn crash(&mut self) {
        if let Some(store) = self.store.take() {
            store.abandon();
        }
        self.world.lose_power();
    }

    pub(super) fn mint(&mut self) -> MessageId {
        self.clock += 1;
        self.minter.mint(UnixTime::from_micros(self.clock))
    }

    pub(super) fn account(&self, name: &str) -> NewAccount {
        NewAccount::new(
            address(name),
            Credentials::of_hash(format!("{name} {}", self.clock)),
            UnixTime::from_micros(self.clock),
        )
    }

    pub(super) fn create_account(&mut self, name: &str) -> AccountId {
        self.clock += 1;
        let store = self.store();
        drive(store, store.create_account(self.account(name))).expect("an account")
    }

    pub(super) fn remove_account(&self, name: &str) -> StoreResult<()> {
        drive(self.store(), self.store().remove_account(address(name)))
    }

    pub(super) fn deliver(
        &mut self,
        places: &[impl Into<Place> + Copy],
        body: &[u8],
    ) -> StoreResult<MessageId> {
        let id = self.mint();
        let store = self.store();
        drive(store, submit(store, id, places.to_vec(), body.to_vec()))
    }

    pub(super) fn remove(&self, account: AccountId, ids: &[MessageId]) -> StoreResult<()> {
        let store = self.store();
        let removed = drive(
            store,
            store.remove(account.inbox(), ids.to_vec(), STORE_TIMEOUT),
        );
        removed.map(drop)
    }

    pub(super) fn ids(&self, account: AccountId) -> Vec<MessageId> {
        let store = self.store();
        let listed = drive(store, store.list(account.inbox())).expect("a listing");
        listed.into_iter().map(|entry| entry.id).collect()
    }

    /// The listing in the published index, without the cache; none if the account does not exist.
    pub(super) fn indexed(&self, account: AccountId) -> Option<Vec<MaildropEntry>> {
        let snapshot = self.store().shared.snapshot("list").expect("it is open");
        let mut listing = Listing::begin(snapshot, account.inbox()).expect("a profile or none")?;
        listing.read(usize::MAX).expect("a listing");
        Some(listing.entries)
    }

    /// All queue entries.
    pub(super) fn queued(&self) -> Vec<EntryId> {
        let store = self.store();
        let due = store.due(None, UnixTime::from_micros(u64::MAX), usize::MAX);
        let due = drive(store, due).expect("the queue");
        due.iter().map(|entry| entry.position.id).collect()
    }

    /// Reads the whole body.
    pub(super) fn read(&self, place: impl Into<Place>, id: MessageId) -> StoreResult<Vec<u8>> {
        let store = self.store();
        let place = place.into();
        drive(store, async {
            let mut reader = match place {
                Place::Mailbox(account) => store.open(account.inbox(), id).await?,
                Place::Queue(_) => store.open_queued(id).await?,
            };
            let mut body = Vec::new();
            while let Some(piece) = reader.next().await? {
                body.extend_from_slice(&piece);
            }
            Ok(body)
        })
    }

    /// Runs maintenance until there is nothing to do.
    pub(super) fn maintain(&self) {
        for _ in 0..10_000 {
            if self.store().maintain() == MoreWork::No && self.store().maintain() == MoreWork::No {
                return;
            }
        }
        panic!("maintenance does not come to an end");
    }

    pub(super) fn lengths(&self) -> Vec<(SegmentNumber, u64)> {
        SimulatedDisk::new(&self.world).list().expect("a folder")
    }

    pub(super) fn segments(&self) -> usize {
        self.lengths().len()
    }

    pub(super) fn check(&self) -> CheckReport {
        let disk = SimulatedDisk::new(&self.world);
        check::check(&self.store().shared, &disk).expect("the index is whole")
    }

    /// Asserts that all bodies verify and all counts in the index are right.
    pub(super) fn assert_sound(&self) {
        let checked = self.check();
        assert!(checked.faults.is_empty(), "{:?}", checked.faults);
    }
}

pub(super) fn address(name: &str) -> Address {
    format!("{name}@example.org").parse().expect("an address")
}

/// A delivery to these places. The entries of the queue have to be numbered from 0.
pub(super) fn delivery(id: MessageId, places: Vec<impl Into<Place>>) -> Delivery {
    let (mut owners, mut parts) = (Vec::new(), 0);
    for place in places {
        match place.into() {
            Place::Mailbox(account) => owners.push(Owner {
                folder: account.inbox(),
                recipient: None,
                uidl: None,
                attributes: attributes_at_commit(account, id),
            }),
            Place::Queue(_) => parts += 1,
        }
    }
    Delivery {
        reverse_path: ReversePath::Null,
        received_at: id.minted_at(),
        surrogate_size: None,
        remote: (parts > 0).then(|| Box::new(remote_delivery(parts))),
        owners,
    }
}

/// A third of all owners get a message with a flag, a keyword and a date.
pub(super) fn attributes_at_commit(account: AccountId, id: MessageId) -> Attributes {
    let hash = xxhash_rust::xxh3::xxh3_64(&[account.to_key(), id.to_key()].concat());
    if !hash.is_multiple_of(3) {
        return Attributes::of_new_mail();
    }
    Attributes {
        flags: Flags::from_names(["\\Seen", "Uploaded"]).expect("flags"),
        date: Some(InternalDate {
            seconds: hash.cast_signed(),
        }),
        origin: None,
    }
}

pub(super) async fn submit(
    store: &Embedded,
    id: MessageId,
    places: Vec<impl Into<Place>>,
    body: Vec<u8>,
) -> StoreResult<MessageId> {
    let mut writer = store.begin(id).await?;
    for piece in body.chunks(700) {
        writer.write(Bytes::copy_from_slice(piece)).await?;
    }
    let stored = writer.commit(delivery(id, places), STORE_TIMEOUT).await?;
    Ok(stored.id())
}

/// Records one more attempt to send an entry, which fails for now or for good.
pub(super) async fn attempt(store: &Embedded, id: EntryId, is_last: bool) -> StoreResult<()> {
    let entry = store.entry(id).await?;
    let number = entry.map_or(0, |entry| entry.attempts) + 1;
    let status = "5.1.1".parse().expect("a status code");
    let reply = RemoteReply::missing(status, "no reply");
    let result = if is_last {
        RecipientResult::Rejected(reply)
    } else {
        RecipientResult::Deferred(reply)
    };
    let attempt = Attempt {
        number,
        at: id.message.minted_at(),
        server: String::new(),
        results: vec![(REMOTE.parse().expect("an address"), result)],
        due: UnixTime::from_micros(u64::from(number)),
        hint: QueueHint::default(),
    };
    store.record(id, Arc::new(attempt)).await
}

/// Polls one operation to its end; the writer works in between.
pub(super) fn drive<T>(store: &Embedded, verb: impl Future<Output = T>) -> T {
    let mut verb = std::pin::pin!(verb);
    for _ in 0..100_000 {
        let polled = verb.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        if let Poll::Ready(done) = polled {
            return done;
        }
        store.run_writer();
    }
    panic!("a verb does not come to an end");
}
