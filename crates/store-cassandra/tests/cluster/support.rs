//! A real Cassandra for tests: keyspaces, damage, a store.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Attributes, Clock as _, Delivery, IdMinter, MessageId, NodeId, Owner, Random,
    ReversePath, UnixTime,
};
use cassmail_store::directory::Credentials;
use cassmail_store::{Accounts, Maildrops, NewAccount, Timeout};
use cassmail_store_cassandra::{Cassandra, Options, QueueDuty, QueueRole, Replication, init};
use parking_lot::Mutex;
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::statement::Consistency;

pub(crate) use crate::clock::OffsetClock;
use crate::role::{ROLE, login};

/// Contact points, separated by commas.
const VARIABLE: &str = "CASSMAIL_CASSANDRA";

/// The nodes to test with.
#[expect(clippy::disallowed_methods, reason = "tests have no configuration")]
pub(crate) fn contact_points() -> Vec<String> {
    let points = std::env::var(VARIABLE);
    let points = points.unwrap_or_else(|_| panic!("{VARIABLE} must name a node"));
    points.split(',').map(str::to_owned).collect()
}

/// A store that logs in as cassmail does in production.
pub(crate) fn options_for(
    points: Vec<String>,
    center: &str,
    keyspace: &str,
    clock: Arc<OffsetClock>,
) -> Options {
    Options {
        login: Some(login()),
        // So that the number of requests does not depend on the speed of the machine.
        address_ttl: Duration::from_mins(10),
        ..Options::new(points, center, keyspace, clock)
    }
}

/// Changes options to those of a process that knows which IDs are its own, as a server does.
pub(crate) fn with_ids_of(node: NodeId, options: Options) -> Options {
    Options {
        minted_by: Some(Arc::new(IdMinter::new(node))),
        ..options
    }
}

/// For sessions that only tests use, with the same role. Reading the schema of all keyspaces would
/// cost more than most tests.
pub(crate) fn session_builder(points: &[String]) -> SessionBuilder {
    let builder = SessionBuilder::new().known_nodes(points).user(ROLE, ROLE);
    builder.fetch_schema_metadata(false)
}

/// Three replicas in each data center of the cluster, or as many as it has nodes.
pub(crate) async fn replication() -> Replication {
    const MAX_REPLICAS: u32 = 3;
    let builder = session_builder(&contact_points());
    let session = builder.build().await.expect("a session");
    // Only this call reports an error; after a failed first read the driver has placeholders.
    session.refresh_metadata().await.expect("the nodes");

    let mut centers = BTreeMap::<String, u32>::new();
    for node in session.get_cluster_state().get_nodes_info() {
        let center = node.datacenter.clone().expect("a data center");
        *centers.entry(center).or_default() += 1;
    }
    let replicas = |(center, nodes): (String, u32)| (center, nodes.min(MAX_REPLICAS));
    Replication(centers.into_iter().map(replicas).collect())
}

/// A keyspace that only one test uses until this is dropped.
pub(crate) struct Keyspace {
    name: String,
}

/// Keyspaces that exist and are not in use.
static IDLE_KEYSPACES: Mutex<Vec<String>> = Mutex::new(Vec::new());
static KEYSPACE_COUNT: AtomicU32 = AtomicU32::new(0);

pub(crate) const TABLES: [&str; 34] = [
    "address_by_target",
    "address",
    "address_by_domain",
    "account",
    "domain",
    "mbox_dir",
    "mbox",
    "mbox_body",
    "mbox_trash",
    "mbox_head",
    "mbox_summary",
    "change_hint",
    "trash_dir",
    "blob",
    "blob_ref",
    "spool",
    "spool_mark",
    "node",
    "scrub_run",
    "scrub_suspect",
    "admin",
    "audit",
    "worker",
    "item",
    "usage",
    "seen",
    "trace_page",
    "trace_index",
    "trace_group",
    "outbound",
    "outbound_body",
    "outbound_due",
    "outbound_mark",
    "outbound_cache",
];

/// Tables in which a tombstone may be later than the next test's clock.
const DELETED_BY_THE_CLOCK: [&str; 5] = [
    "mbox_head",
    "address_by_domain",
    "trash_dir",
    "scrub_run",
    "scrub_suspect",
];

/// The version of the schema.
pub(crate) const SCHEMA: usize = 25;

pub(crate) fn version_row(key: &str, version: usize) -> String {
    format!("INSERT INTO meta (k, v) VALUES ('{key}', '{version}') USING TIMESTAMP {version}")
}

impl Keyspace {
    pub(crate) async fn empty() -> Self {
        let idle = IDLE_KEYSPACES.lock().pop();
        if let Some(name) = idle {
            let keyspace = Self { name };
            // Requests of the last test that are still under way arrive first.
            tokio::time::sleep(Duration::from_millis(50)).await;
            keyspace.empty_tables().await;
            return keyspace;
        }

        // Dropping `Self` offers the keyspace to other tests, so it has to exist first.
        let number = KEYSPACE_COUNT.fetch_add(1, Ordering::SeqCst);
        let name = format!("contract_{}_{number}", std::process::id());
        let clock = Arc::new(OffsetClock::default());
        let options = options_for(contact_points(), "dc1", &name, clock);
        let made = init(&options, &replication().await).await;
        made.expect("a schema");
        Self { name }
    }

    /// An empty keyspace as `store migrate --yes` leaves it after this version of the schema.
    pub(crate) async fn migrated_from(oldest: usize) -> Self {
        let keyspace = Self::empty().await;
        let rows = [version_row("schema", oldest), version_row("tables", SCHEMA)];
        keyspace.run(&["TRUNCATE meta", &rows[0], &rows[1]]).await;
        keyspace
    }

    /// A TRUNCATE takes all nodes a good part of a second, so tables that need none are skipped,
    /// and the others are emptied at once.
    async fn empty_tables(&self) {
        let session = &self.session().await;
        let empty = |table| async move {
            let look = format!("SELECT * FROM {table} LIMIT 1");
            let found = session.query_unpaged(look, ()).await.expect("a look");
            let has_rows = found.into_rows_result().expect("rows").rows_num() > 0;
            if has_rows || DELETED_BY_THE_CLOCK.contains(&table) {
                let emptied = session.query_unpaged(format!("TRUNCATE {table}"), ());
                emptied.await.expect("an empty table");
            }
        };
        futures_util::future::join_all(TABLES.map(empty)).await;
        forget_epoch(session).await;
        // The last test may have left an upgrade unfinished.
        for key in ["schema", "finished"] {
            let raised = session.query_unpaged(version_row(key, SCHEMA), ()).await;
            raised.expect("a version");
        }
    }

    pub(crate) fn options(&self, clock: Arc<OffsetClock>) -> Options {
        options_for(contact_points(), "dc1", &self.name, clock)
    }

    pub(crate) async fn session(&self) -> Session {
        let profile = ExecutionProfile::builder()
            .consistency(Consistency::All)
            .request_timeout(Some(Duration::from_mins(1)));
        let builder = session_builder(&contact_points())
            .default_execution_profile_handle(profile.build().into_handle())
            .use_keyspace(&self.name, true);
        builder.build().await.expect("a session")
    }

    /// Runs statements that only tests need.
    pub(crate) async fn run(&self, statements: &[&str]) {
        let session = self.session().await;
        for &statement in statements {
            let done = session.query_unpaged(statement, ()).await;
            done.expect(statement);
        }
    }

    /// How many live rows a table has.
    pub(crate) async fn count(&self, table: &str) -> i64 {
        let session = self.session().await;
        let statement = format!("SELECT COUNT(*) FROM {table}");
        let found = session
            .query_unpaged(statement, ())
            .await
            .expect("a number");
        let found = found.into_rows_result().expect("rows");
        found.single_row::<(i64,)>().expect("a number").0
    }

    /// Inverts the stored bytes of all bodies.
    pub(crate) async fn damage_bodies(&self) {
        use scylla::value::CqlTimeuuid;
        use uuid::Uuid;
        let session = self.session().await;
        let select = "SELECT uid, bucket, id, d FROM mbox_body";
        let found = session.query_unpaged(select, ()).await.expect("bodies");
        let found = found.into_rows_result().expect("rows");
        let update = "UPDATE mbox_body SET d = ? WHERE uid = ? AND bucket = ? AND id = ?";
        for row in found
            .rows::<(Uuid, CqlTimeuuid, CqlTimeuuid, Vec<u8>)>()
            .expect("rows")
        {
            let (uid, bucket, id, octets) = row.expect("a row");
            let values = (inverted(octets), uid, bucket, id);
            session.query_unpaged(update, values).await.expect("damage");
        }
        let select = "SELECT id, n, d FROM outbound_body";
        let found = session.query_unpaged(select, ()).await.expect("bodies");
        let found = found.into_rows_result().expect("rows");
        let update = "UPDATE outbound_body SET d = ? WHERE id = ? AND n = ?";
        for row in found.rows::<(CqlTimeuuid, i32, Vec<u8>)>().expect("rows") {
            let (id, n, octets) = row.expect("a row");
            let values = (inverted(octets), id, n);
            session.query_unpaged(update, values).await.expect("damage");
        }
        let select = "SELECT id, n, d FROM blob";
        let found = session.query_unpaged(select, ()).await.expect("chunks");
        let found = found.into_rows_result().expect("rows");
        let update = "UPDATE blob SET d = ? WHERE id = ? AND n = ?";
        for row in found.rows::<(CqlTimeuuid, i16, Vec<u8>)>().expect("rows") {
            let (id, n, octets) = row.expect("a row");
            let values = (inverted(octets), id, n);
            session.query_unpaged(update, values).await.expect("damage");
        }
    }
}

/// Removes the epoch of UIDs from the table `meta`. A tombstone would also hide the next epoch.
async fn forget_epoch(session: &Session) {
    let select = "SELECT k, v, WRITETIME(v) FROM meta";
    let found = session.query_unpaged(select, ()).await.expect("the facts");
    let found = found.into_rows_result().expect("rows");
    let facts = found.rows::<(String, String, i64)>().expect("rows");
    let (epoch, other_facts): (Vec<_>, Vec<_>) = facts
        .map(|fact| fact.expect("a row"))
        .partition(|(key, ..)| key == "uid_epoch");
    if epoch.is_empty() {
        return;
    }

    let emptied = session.query_unpaged("TRUNCATE meta", ()).await;
    emptied.expect("an empty table");
    let insert = "INSERT INTO meta (k, v) VALUES (?, ?) USING TIMESTAMP ?";
    for fact in other_facts {
        session.query_unpaged(insert, fact).await.expect("a fact");
    }
}

fn inverted(octets: Vec<u8>) -> Vec<u8> {
    octets.into_iter().map(|octet| !octet).collect()
}

impl Drop for Keyspace {
    fn drop(&mut self) {
        let name = std::mem::take(&mut self.name);
        let mut idle = IDLE_KEYSPACES.lock();
        idle.push(name);
    }
}

/// The queues of another data center are taken over after this time.
pub(crate) const FAR_SILENCE: Duration = Duration::from_hours(1);

/// Lets a node send mail to other servers, and continue the queues of others.
pub(crate) fn send_mail(store: &Cassandra) {
    store.join_queue_service(QueueDuty::new(QueueRole::Send, FAR_SILENCE));
}

/// Lets this many seconds pass on a clock, with what these nodes do every few seconds. Only time in
/// which a node has looked counts as the silence of others.
pub(crate) async fn watch(clock: &OffsetClock, mut seconds: u64, nodes: &[&Cassandra]) {
    loop {
        let step = seconds.min(20);
        clock.advance(Duration::from_secs(step));
        for node in nodes {
            node.sweep().await.expect("a sweep");
        }
        seconds -= step;
        if seconds == 0 {
            return;
        }
    }
}

pub(crate) const STORE_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

pub(crate) fn new_account(name: &str) -> NewAccount {
    NewAccount::new(
        format!("{name}@example.org").parse().expect("an address"),
        Credentials::of_hash("$argon2id$"),
        UnixTime::from_micros(0),
    )
}

/// A store whose IDs are minted here, as a server's are.
pub(crate) struct TestServer {
    pub(crate) store: Cassandra,
    pub(crate) minter: IdMinter,
    pub(crate) clock: Arc<OffsetClock>,
    pub(crate) keyspace: Keyspace,
}

impl TestServer {
    pub(crate) async fn fresh() -> Self {
        let node = NodeId::from_random(0xca55);
        let clock = Arc::new(OffsetClock::default());
        let keyspace = Keyspace::empty().await;
        let options = with_ids_of(node, keyspace.options(Arc::clone(&clock)));
        Self {
            store: Cassandra::open(&options).await.expect("opening"),
            minter: IdMinter::new(node),
            clock,
            keyspace,
        }
    }

    pub(crate) async fn account(&self, name: &str) -> AccountId {
        let made = self.store.create_account(new_account(name)).await;
        made.expect("an account")
    }

    pub(crate) async fn deliver(&self, accounts: &[AccountId], body: Bytes) -> MessageId {
        let id = self.minter.mint(self.clock.wall());
        deliver(&self.store, id, accounts, body).await
    }

    pub(crate) async fn read(&self, account: AccountId, id: MessageId) -> usize {
        let mut body = self
            .store
            .open(account.inbox(), id)
            .await
            .expect("a reader");
        let mut octets = 0;
        while let Some(piece) = body.next().await.expect("a piece") {
            octets += piece.len();
        }
        octets
    }

    /// How many requests a step costs, including its background work.
    pub(crate) async fn cost(&self, step: impl Future<Output = ()>) -> u64 {
        let before = self.store.requests_sent();
        step.await;
        self.store.settled().await;
        self.store.requests_sent() - before
    }
}

pub(crate) async fn deliver(
    store: &Cassandra,
    id: MessageId,
    accounts: &[AccountId],
    body: Bytes,
) -> MessageId {
    let mut writer = store.begin(id).await.expect("a writer");
    writer.write(body).await.expect("free disk space");
    let owner = |account: &AccountId| Owner {
        folder: account.inbox(),
        recipient: Some("alice@example.org".parse().expect("an address")),
        uidl: None,
        attributes: Attributes::of_new_mail(),
    };
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at: id.minted_at(),
        surrogate_size: None,
        remote: None,
        owners: accounts.iter().map(owner).collect(),
    };
    let stored = writer
        .commit(delivery, STORE_TIMEOUT)
        .await
        .expect("a receipt");
    stored.id()
}

/// Bytes that do not compress.
pub(crate) fn noise(octets: usize) -> Bytes {
    Random::new(1).bytes(octets).into()
}
