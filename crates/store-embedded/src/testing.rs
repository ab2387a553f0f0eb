//! For the tests of this crate: a store with some messages, a disk that reports when a segment is
//! opened, and a snapshot that counts its reads.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Attributes, Delivery, IdMinter, MessageId, Needs, NodeId, Owner, QueueHint,
    QueuePart, RemoteDelivery, ReversePath, SenderOptions, UnixTime,
};
use cassmail_store::directory::Credentials;
use cassmail_store::{Accounts as _, Maildrops as _, NewAccount, Timeout};
use parking_lot::Mutex;

use crate::disk::{Disk, SegmentFile, SegmentNumber};
use crate::index::{IndexError, RowIterator, RowVisitor, Snapshot, Space};
use crate::{Embedded, Options};

/// An open store in a folder of its own, with one account.
pub(crate) struct TestStore {
    pub(crate) store: Embedded,
    pub(crate) account: AccountId,
    pub(crate) folder: tempfile::TempDir,
    minter: IdMinter,
}

impl TestStore {
    pub(crate) async fn open() -> Self {
        Self::open_with(|_| ()).await
    }

    pub(crate) async fn open_with(change: impl FnOnce(&mut Options)) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let mut options = Options::small(folder.path().join("data"));
        change(&mut options);
        let store = Embedded::open(&options).expect("a new store opens");
        let account = store.create_account(NewAccount::new(
            "alice@example.org".parse().expect("an address"),
            Credentials::of_hash("of alice"),
            UnixTime::from_micros(1),
        ));
        Self {
            account: account.await.expect("an account"),
            store,
            folder,
            minter: IdMinter::new(NodeId::from_random(1)),
        }
    }

    pub(crate) async fn deliver(&self, body: &'static [u8]) -> MessageId {
        let owner = Owner {
            folder: self.account.inbox(),
            recipient: None,
            uidl: None,
            attributes: Attributes::of_new_mail(),
        };
        self.commit(body, vec![owner], None).await
    }

    /// Queues a message for a recipient at another server.
    pub(crate) async fn queue(&self, body: &'static [u8]) -> MessageId {
        let remote = remote_delivery(1);
        self.commit(body, Vec::new(), Some(Box::new(remote))).await
    }

    async fn commit(
        &self,
        body: &'static [u8],
        owners: Vec<Owner>,
        remote: Option<Box<RemoteDelivery>>,
    ) -> MessageId {
        let id = self
            .minter
            .mint(UnixTime::from_micros(1_700_000_000_000_000));
        let mut writer = self.store.begin(id).await.expect("it is open");
        let written = writer.write(Bytes::from_static(body)).await;
        written.expect("free disk space");
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: id.minted_at(),
            surrogate_size: None,
            remote,
            owners,
        };
        let stored = writer.commit(delivery, Timeout(std::time::Duration::MAX));
        stored.await.expect("a receipt").id()
    }
}

/// A delivery to other servers with this number of queue entries, each for one recipient.
pub(crate) fn remote_delivery(parts: usize) -> RemoteDelivery {
    let part = QueuePart {
        recipients: vec![REMOTE.parse().expect("an address")],
        hint: QueueHint::default(),
    };
    RemoteDelivery {
        account: None,
        skipped: 0,
        prepended: Box::default(),
        needs: Needs::default(),
        options: SenderOptions::default(),
        parts: vec![part; parts],
    }
}

/// The recipient of each entry.
pub(crate) const REMOTE: &str = "ann@far.example";

/// A disk that calls `on_open`, and whose segments cannot be linked.
pub(crate) struct ObservedDisk<F> {
    pub(crate) disk: Arc<dyn Disk>,
    /// Called before a segment is opened.
    pub(crate) on_open: F,
}

impl<F: Fn() + Send + Sync> Disk for ObservedDisk<F> {
    fn create(&self, number: SegmentNumber, size: u64) -> io::Result<Arc<dyn SegmentFile>> {
        self.disk.create(number, size)
    }

    fn open(&self, number: SegmentNumber) -> io::Result<Arc<dyn SegmentFile>> {
        (self.on_open)();
        self.disk.open(number)
    }

    fn list(&self) -> io::Result<Vec<(SegmentNumber, u64)>> {
        self.disk.list()
    }

    fn remove(&self, number: SegmentNumber) -> io::Result<()> {
        self.disk.remove(number)
    }

    fn sync_folder(&self) -> io::Result<()> {
        self.disk.sync_folder()
    }

    fn free_space(&self) -> io::Result<u64> {
        self.disk.free_space()
    }

    fn folder(&self) -> Option<&Path> {
        None
    }

    fn link(&self, from: &dyn Disk, number: SegmentNumber) -> io::Result<bool> {
        self.disk.link(from, number)
    }
}

/// How often a snapshot was read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct IndexReads {
    pub(crate) lookups: usize,
    pub(crate) scans: usize,
}

/// A snapshot that counts its lookups and scans.
pub(crate) struct CountingSnapshot {
    snapshot: Arc<dyn Snapshot>,
    reads: Mutex<IndexReads>,
}

impl CountingSnapshot {
    pub(crate) fn of(snapshot: Arc<dyn Snapshot>) -> Arc<Self> {
        let reads = Mutex::default();
        Arc::new(Self { snapshot, reads })
    }

    pub(crate) fn reads(&self) -> IndexReads {
        *self.reads.lock()
    }
}

impl Snapshot for CountingSnapshot {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        self.reads.lock().lookups += 1;
        self.snapshot.get(space, key)
    }

    fn scan(
        &self,
        space: Space,
        prefix: &[u8],
        after: Option<&[u8]>,
        visit: RowVisitor<'_>,
    ) -> Result<(), IndexError> {
        self.reads.lock().scans += 1;
        self.snapshot.scan(space, prefix, after, visit)
    }

    fn walk(self: Arc<Self>) -> RowIterator {
        Arc::clone(&self.snapshot).walk()
    }

    fn last(&self, space: Space) -> Result<Option<Vec<u8>>, IndexError> {
        self.snapshot.last(space)
    }
}
