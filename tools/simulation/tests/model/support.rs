//! A model of a cluster on virtual time, and stores on it.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, Attributes, Clock, Delivery, IdMinter, MessageId, NodeId, Owner, Random,
    ReversePath, UnixTime,
};
use cassmail_outbound::CpuWork;
use cassmail_service::{ServiceOptions, Services};
use cassmail_simulation::cassandra::{Client, Cluster, Layout};
use cassmail_store::directory::Credentials;
use cassmail_store::{Accounts, Maildrops, NewAccount, StoreResult, Timeout};
use cassmail_store_cassandra::scrub::{Options as ScrubOptions, Scrub, ScrubReport};
use cassmail_store_cassandra::{Cassandra, Options, QueueDuty, QueueRole};

use crate::time::VirtualClock;

/// How long the peer of a store waits.
pub(crate) const STORE_TIMEOUT: Timeout = Timeout(Duration::from_secs(10));

/// Two data centers, each with more nodes than replicas.
pub(crate) const TWO_BY_FOUR: Layout = Layout {
    data_centers: 2,
    nodes: 4,
    replicas: 3,
};

/// The queues of another data center are continued after this time.
const REMOTE_TAKEOVER_DELAY: Duration = Duration::from_hours(1);

pub(crate) struct TestCluster {
    pub(crate) model: Cluster,
    pub(crate) clock: VirtualClock,
}

/// A store whose IDs are minted here, as a server's are.
pub(crate) struct TestServer {
    pub(crate) store: Cassandra,
    pub(crate) client: Client,
    pub(crate) minter: Arc<IdMinter>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl TestCluster {
    /// A cluster whose upgrade from schema 11 is not finished.
    pub(crate) fn upgrading(seed: u64, layout: Layout) -> Self {
        let clock = VirtualClock::start();
        let true_time = clock.clone();
        let model = Cluster::upgrading(seed, layout, move || true_time.wall());
        Self { model, clock }
    }

    pub(crate) fn new(seed: u64, layout: Layout) -> Self {
        let clock = VirtualClock::start();
        let true_time = clock.clone();
        let model = Cluster::new(seed, layout, move || true_time.wall());
        Self { model, clock }
    }

    pub(crate) async fn server(&self, data_center: usize) -> TestServer {
        self.server_ahead(data_center, Duration::ZERO).await
    }

    /// A server whose wall clock is wrong by this much.
    pub(crate) async fn server_ahead(&self, data_center: usize, ahead: Duration) -> TestServer {
        self.server_with(data_center, ahead, |_| ()).await
    }

    /// A server that trusts a directory for ten minutes, as those of older versions do.
    pub(crate) async fn trusting_server(&self, data_center: usize) -> TestServer {
        let trust = |options: &mut Options| options.address_ttl = Duration::from_mins(10);
        self.server_with(data_center, Duration::ZERO, trust).await
    }

    pub(crate) async fn server_with(
        &self,
        data_center: usize,
        ahead: Duration,
        adjust: impl FnOnce(&mut Options),
    ) -> TestServer {
        let clock = Arc::new(self.clock.ahead(ahead));
        let client = self.model.connect(data_center, clock.clone());
        let node = NodeId::from_random((0xca55 + client.id() as u64) << 8);
        let mut options = Options {
            minted_by: Some(Arc::new(IdMinter::new(node))),
            ..client.options()
        };
        adjust(&mut options);
        let store = Cassandra::open_on(client.connection(), &options).await;
        TestServer {
            store: store.expect("opening"),
            client,
            minter: Arc::new(IdMinter::new(node)),
            clock,
        }
    }

    /// A server that continues the queues of others.
    pub(crate) async fn sender(&self, data_center: usize) -> TestServer {
        let server = self.server(data_center).await;
        server
            .store
            .join_queue_service(QueueDuty::new(QueueRole::Send, REMOTE_TAKEOVER_DELAY));
        server
    }

    /// Lets time pass, in which the servers do what they do in the background.
    pub(crate) async fn pass(&self, duration: Duration) {
        self.clock.sleep(duration).await;
    }

    /// How many live rows a table has; `key` is one of its key columns.
    pub(crate) fn count(&self, table: &str, key: &str) -> usize {
        let select = format!("SELECT {key} FROM {table}");
        self.model.query(&select, &[]).len()
    }
}

impl TestServer {
    /// How many requests a step costs, including its background work.
    pub(crate) async fn cost(&self, step: impl Future<Output = ()>) -> u64 {
        self.store.settled().await;
        let before = self.store.requests_sent();
        step.await;
        self.store.settled().await;
        self.store.requests_sent() - before
    }

    pub(crate) fn services(&self) -> Services {
        let (store, node) = (Arc::new(self.store.clone()), self.client.id() as u64);
        let ids = Arc::clone(&self.minter);
        let mut options = ServiceOptions::for_tests(node);
        options.passwords.cpu_work = CpuWork::InPlace;
        Services::new(store, ids, self.clock.clone(), &Arc::default(), options).expect("services")
    }

    pub(crate) fn mint(&self) -> MessageId {
        self.minter.mint(self.clock.wall())
    }

    pub(crate) async fn account(&self, name: &str) -> AccountId {
        let created = self.store.create_account(new_account(name)).await;
        created.expect("an account")
    }

    /// Delivers a new message of this many bytes.
    pub(crate) async fn deliver(&self, accounts: &[AccountId], bytes: usize) -> MessageId {
        let id = self.mint();
        let delivered = self.try_deliver(id, accounts, bytes).await;
        delivered.expect("a receipt");
        id
    }

    pub(crate) async fn try_deliver(
        &self,
        id: MessageId,
        accounts: &[AccountId],
        bytes: usize,
    ) -> StoreResult<()> {
        self.commit(id, delivery(id, accounts), bytes).await
    }

    pub(crate) async fn commit(
        &self,
        id: MessageId,
        delivery: Delivery,
        bytes: usize,
    ) -> StoreResult<()> {
        let mut writer = self.store.begin(id).await?;
        writer.write(noise(bytes)).await?;
        writer.commit(delivery, STORE_TIMEOUT).await.map(drop)
    }

    pub(crate) async fn list(&self, account: AccountId) -> StoreResult<Vec<MessageId>> {
        let listed = self.store.list(account.inbox()).await?;
        Ok(listed.into_iter().map(|entry| entry.id).collect())
    }

    /// The number of bytes of a message.
    pub(crate) async fn read(&self, account: AccountId, id: MessageId) -> StoreResult<usize> {
        let mut body = self.store.open(account.inbox(), id).await?;
        let mut bytes = 0;
        while let Some(piece) = body.next().await? {
            bytes += piece.len();
        }
        Ok(bytes)
    }

    /// Removes messages, and waits for what the store does about that in the background.
    pub(crate) async fn remove(&self, account: AccountId, ids: Vec<MessageId>) {
        let count = ids.len();
        let removed = self.store.remove(account.inbox(), ids, STORE_TIMEOUT).await;
        assert_eq!(removed.expect("a receipt").count(), count);
        self.store.settled().await;
    }
}

pub(crate) fn new_account(name: &str) -> NewAccount {
    NewAccount::new(
        address(name),
        Credentials::of_hash("$argon2id$"),
        UnixTime::from_micros(0),
    )
}

pub(crate) fn delivery(id: MessageId, accounts: &[AccountId]) -> Delivery {
    let owner = |account: &AccountId| Owner {
        folder: account.inbox(),
        recipient: None,
        uidl: None,
        attributes: Attributes::of_new_mail(),
    };
    Delivery {
        reverse_path: ReversePath::Null,
        received_at: id.minted_at(),
        surrogate_size: None,
        remote: None,
        owners: accounts.iter().map(owner).collect(),
    }
}

/// Bytes that do not compress.
pub(crate) fn noise(bytes: usize) -> Bytes {
    // Frames are shorter than this block, and each is compressed by itself.
    let block = Random::new(1).bytes(bytes.min(1 << 16));
    Bytes::from(block.repeat(bytes.div_ceil(1 << 16))).slice(..bytes)
}

pub(crate) async fn scrub(server: &TestServer) -> ScrubReport {
    let options = server.client.options();
    let scrub = Scrub::open_on(server.client.connection(), &options).await;
    let scrub = scrub.expect("a scrub");
    let mut go_on = |_| ControlFlow::Continue(());
    let report = scrub.run(ScrubOptions::default(), &mut go_on).await;
    scrub.close().await;
    report.expect("a report")
}

pub(crate) fn address(name: &str) -> Address {
    format!("{name}@example.org").parse().expect("an address")
}
