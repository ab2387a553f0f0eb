//! A mailbox that two nodes deliver to and that is fetched and emptied every hour, and what a
//! listing of it reads: rows and tombstones as Cassandra counts them when it traces.
//!
//! For comparison, with the same mails, a layout that this store does not have: all mails of a
//! mailbox in one partition.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Attributes, Clock, Delivery, IdMinter, MessageId, NodeId, Owner, ReversePath,
    UnixTime,
};
use cassmail_store::directory::Credentials;
use cassmail_store::{Accounts, Maildrops, NewAccount, Timeout};
use cassmail_store_cassandra::{Cassandra, Options};
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::response::query_result::QueryResult;
use scylla::serialize::row::SerializeRow;
use scylla::statement::Consistency;
use scylla::statement::batch::{Batch, BatchType};
use scylla::statement::prepared::PreparedStatement;
use scylla::statement::unprepared::Statement;
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use crate::clock::OffsetClock;

/// An hour passes in this many steps of the clock, so that mails come at a pace.
const STEPS_PER_HOUR: usize = 13;
const STEP_DURATION: Duration = Duration::from_secs(277);

/// At most this many messages are fetched at once.
const MAX_CONCURRENT_FETCHES: usize = 32;

/// At most this many rows are deleted by one request.
const MAX_DELETIONS_PER_BATCH: usize = 100;

/// A request of the other layout is tried at most this often.
const MAX_REQUEST_ATTEMPTS: usize = 5;

const STORE_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));
const BODY_SIZE: usize = 200;

const DIRECTORY: &str = "SELECT bucket, everywhere, life FROM mbox_dir WHERE uid = ?";
const BUCKET: &str = "SELECT id, size, nchunks, codec, blob, shared, rcpt, uidl, surrogate \
    FROM mbox WHERE uid = ? AND bucket = ?";
/// Created like the table of listing rows.
const ONE_PARTITION: &str = "CREATE TABLE IF NOT EXISTS one_partition \
    (uid uuid, id timeuuid, size bigint, PRIMARY KEY (uid, id)) \
    WITH compaction = {'class': 'UnifiedCompactionStrategy', 'scaling_parameters': 'L4'} \
    AND compression = {'class': 'LZ4Compressor', 'chunk_length_in_kb': 4}";

/// The mailbox, and all that is done with it.
pub(crate) struct EmptiedMailbox {
    writers: [WriterNode; 2],
    clock: Arc<OffsetClock>,
    pub(crate) account: AccountId,
    pub(crate) one: OnePartition,
    session: Arc<Session>,
    /// How often it was emptied.
    times: usize,
}

/// A node of cassmail.
struct WriterNode {
    store: Cassandra,
    minter: IdMinter,
}

/// What a listing reads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ReadCost {
    pub(crate) partitions: u64,
    pub(crate) rows: u64,
    pub(crate) tombstones: u64,
}

/// The layout with one partition for each mailbox.
pub(crate) struct OnePartition {
    session: Arc<Session>,
    put: PreparedStatement,
    drop: PreparedStatement,
    list: PreparedStatement,
}

impl EmptiedMailbox {
    /// An empty mailbox, in a keyspace whose tables exist.
    pub(crate) async fn begin(options: &Options, clock: &Arc<OffsetClock>) -> Self {
        let login = options.login.as_ref().expect("a role");
        let builder = SessionBuilder::new().known_nodes(&options.contact_points);
        let builder = builder
            .user(&login.user, &login.password)
            .use_keyspace(&options.keyspace, true)
            .tracing_info_fetch_attempts(NonZeroU32::new(100).expect("not zero"))
            .tracing_info_fetch_interval(Duration::from_millis(20));
        let session = Arc::new(builder.build().await.expect("a session"));
        let writers = [
            WriterNode::open(options, 1).await,
            WriterNode::open(options, 2).await,
        ];
        Self {
            account: writers[0].account("emptied").await,
            writers,
            clock: Arc::clone(clock),
            one: OnePartition::make(&session).await,
            session,
            times: 0,
        }
    }

    /// An hour in which mails come at an even pace, to both nodes in turn.
    pub(crate) async fn pass_an_hour(&self, mails: usize) {
        for step in 0..STEPS_PER_HOUR {
            let arrived = |step| mails * step / STEPS_PER_HOUR;
            let arrivals = (arrived(step)..arrived(step + 1)).map(async |number| {
                let id = self.deliver(self.account, number).await;
                self.one.put(self.account, id).await;
            });
            join_all(arrivals).await;
            self.clock.advance(STEP_DURATION);
            // Background work ends before the next step, however slow the cluster is today.
            for writer in &self.writers {
                writer.store.sweep().await.expect("a sweep");
                writer.store.settled().await;
            }
        }
    }

    /// Delivers a mail through one of the two nodes.
    async fn deliver(&self, account: AccountId, number: usize) -> MessageId {
        let writer = &self.writers[number % 2];
        let id = writer.minter.mint(self.clock.wall());
        writer.deliver(account, id).await
    }

    /// Fetches and removes all mails, by one node and the next time by the other; returns how many
    /// there were.
    pub(crate) async fn empty(&mut self) -> usize {
        let store = &self.writers[self.times % 2].store;
        self.times += 1;
        let listed = store.list(self.account.inbox()).await.expect("a listing");
        let ids: Vec<_> = listed.into_iter().map(|entry| entry.id).collect();
        let fetches = ids
            .iter()
            .map(async |id| fetch(store, self.account, *id).await);
        let fetched: Vec<usize> = stream::iter(fetches)
            .buffer_unordered(MAX_CONCURRENT_FETCHES)
            .collect()
            .await;
        assert!(fetched.iter().all(|octets| *octets >= BODY_SIZE));
        let removed = store
            .remove(self.account.inbox(), ids.clone(), STORE_TIMEOUT)
            .await;
        assert_eq!(removed.expect("a receipt").count(), ids.len());
        self.one.drop(self.account, &ids).await;
        store.settled().await;
        ids.len()
    }

    /// What a listing reads now.
    pub(crate) async fn read(&self) -> ReadCost {
        let uid = Uuid::from_bytes(self.account.to_key());
        let (directory, mut read) = traced(&self.session, DIRECTORY, &(uid,))
            .await
            .expect("a directory");
        let directory = directory.into_rows_result().expect("rows");
        let buckets = directory.rows::<(Option<CqlTimeuuid>, Option<bool>, Option<i8>)>();
        for row in buckets.expect("rows") {
            let (Some(bucket), ..) = row.expect("a row") else {
                continue;
            };
            let (_, of_bucket) = traced(&self.session, BUCKET, &(uid, bucket))
                .await
                .expect("a bucket");
            read.add(of_bucket);
        }
        read
    }
}

impl WriterNode {
    async fn open(options: &Options, node: u64) -> Self {
        let node = NodeId::from_random(node);
        let options = Options {
            minted_by: Some(Arc::new(IdMinter::new(node))),
            ..options.clone()
        };
        Self {
            store: Cassandra::open(&options).await.expect("opening"),
            minter: IdMinter::new(node),
        }
    }

    async fn account(&self, name: &str) -> AccountId {
        let new = NewAccount::new(
            format!("{name}@example.org").parse().expect("an address"),
            Credentials::of_hash("$argon2id$"),
            UnixTime::from_micros(0),
        );
        self.store.create_account(new).await.expect("an account")
    }

    async fn deliver(&self, account: AccountId, id: MessageId) -> MessageId {
        let mut writer = self.store.begin(id).await.expect("a writer");
        let body = Bytes::from_static(&[b'x'; BODY_SIZE]);
        writer.write(body).await.expect("free disk space");
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: id.minted_at(),
            surrogate_size: None,
            remote: None,
            owners: vec![Owner {
                folder: account.inbox(),
                recipient: None,
                uidl: None,
                attributes: Attributes::of_new_mail(),
            }],
        };
        let stored = writer
            .commit(delivery, STORE_TIMEOUT)
            .await
            .expect("a receipt");
        stored.id()
    }
}

async fn fetch(store: &Cassandra, account: AccountId, id: MessageId) -> usize {
    let mut body = store.open(account.inbox(), id).await.expect("a reader");
    let mut octets = 0;
    while let Some(piece) = body.next().await.expect("a piece") {
        octets += piece.len();
    }
    octets
}

impl OnePartition {
    async fn make(session: &Arc<Session>) -> Self {
        let made = session.query_unpaged(ONE_PARTITION, ()).await;
        made.expect("a table");
        let prepare = async |text| {
            let mut statement = session.prepare(text).await.expect("a statement");
            statement.set_consistency(Consistency::LocalQuorum);
            statement.set_is_idempotent(true);
            statement
        };
        Self {
            put: prepare(
                "INSERT INTO one_partition (uid, id, size) VALUES (?, ?, ?) USING TIMESTAMP ?",
            )
            .await,
            drop: prepare("DELETE FROM one_partition USING TIMESTAMP ? WHERE uid = ? AND id = ?")
                .await,
            list: prepare(LIST_ONE).await,
            session: Arc::clone(session),
        }
    }

    async fn put(&self, account: AccountId, id: MessageId) {
        let uid = Uuid::from_bytes(account.to_key());
        let values = (uid, CqlTimeuuid::from(id.to_uuid()), 1_i64, micros(id));
        let put = tried(async || self.session.execute_unpaged(&self.put, &values).await);
        put.await.expect("a row");
    }

    async fn drop(&self, account: AccountId, ids: &[MessageId]) {
        let uid = Uuid::from_bytes(account.to_key());
        for some in ids.chunks(MAX_DELETIONS_PER_BATCH) {
            let mut batch = Batch::new(BatchType::Unlogged);
            let mut rows = Vec::new();
            for id in some {
                batch.append_statement(self.drop.clone());
                rows.push((micros(*id) + 1, uid, CqlTimeuuid::from(id.to_uuid())));
            }
            let dropped = tried(async || self.session.batch(&batch, &rows).await);
            dropped.await.expect("deletions");
        }
    }

    /// How many rows a listing shows; none when it fails, as it does after too many tombstones.
    pub(crate) async fn list(&self, account: AccountId) -> Option<usize> {
        let uid = Uuid::from_bytes(account.to_key());
        let listed = self
            .session
            .execute_unpaged(&self.list, (uid,))
            .await
            .ok()?;
        Some(listed.into_rows_result().expect("rows").rows_num())
    }

    /// What a listing reads; none when it fails.
    pub(crate) async fn read(&self, account: AccountId) -> Option<ReadCost> {
        let uid = Uuid::from_bytes(account.to_key());
        let (_, read) = traced(&self.session, LIST_ONE, &(uid,)).await?;
        Some(read)
    }
}

/// Repeats an attempt while it fails: a busy machine may be too slow for Cassandra's own limits,
/// and the store tries again as well.
async fn tried<T, E>(attempt: impl AsyncFn() -> Result<T, E>) -> Result<T, E> {
    let mut outcome = attempt().await;
    for _ in 1..MAX_REQUEST_ATTEMPTS {
        if outcome.is_ok() {
            break;
        }
        outcome = attempt().await;
    }
    outcome
}

const LIST_ONE: &str = "SELECT id, size FROM one_partition WHERE uid = ?";

fn micros(id: MessageId) -> i64 {
    i64::try_from(id.minted_at().as_micros()).expect("fits")
}

impl ReadCost {
    /// The rows and tombstones that Cassandra has to read.
    pub(crate) fn all(self) -> u64 {
        self.rows + self.tombstones
    }

    fn add(&mut self, other: Self) {
        self.partitions += other.partitions;
        self.rows += other.rows;
        self.tombstones += other.tombstones;
    }

    /// An event of a trace: "Read 417 live rows and 12 tombstone cells".
    fn of_event(activity: &str) -> Option<Self> {
        let (rows, rest) = activity
            .strip_prefix("Read ")?
            .split_once(" live rows and ")?;
        let (tombstones, _) = rest.split_once(" tombstone cells")?;
        Some(Self {
            partitions: 1,
            rows: rows.parse().ok()?,
            tombstones: tombstones.parse().ok()?,
        })
    }
}

/// Reads a partition, and what its replica had to read for that; none when the read fails.
async fn traced(
    session: &Session,
    text: &str,
    values: &impl SerializeRow,
) -> Option<(QueryResult, ReadCost)> {
    const MAX_ATTEMPTS: u32 = 20;
    let mut words = text.split(' ').skip_while(|word| *word != "FROM");
    let table = words.nth(1).expect("a table");
    let mut statement = Statement::new(text);
    statement.set_consistency(Consistency::LocalQuorum);
    statement.set_tracing(true);
    // A busy node drops events of traces.
    for _ in 0..MAX_ATTEMPTS {
        let result = session.query_unpaged(statement.clone(), values);
        let result = result.await.ok()?;
        let trace = result.tracing_id().expect("a trace");
        if let Some(read) = read_in(session, trace, table).await {
            return Some((result, read));
        }
    }
    panic!("no trace says what was read");
}

/// What a trace says, whose events arrive some time after the result; none if they do not.
///
/// When the cached rights of the role have expired, a read of those comes before that of the table.
async fn read_in(session: &Session, trace: Uuid, table: &str) -> Option<ReadCost> {
    const MAX_ATTEMPTS: u32 = 20;
    let begins = format!("Executing single-partition query on {table}");
    for _ in 0..MAX_ATTEMPTS {
        let info = session.get_tracing_info(&trace).await.ok()?;
        let activities = info.events.iter().filter_map(|it| it.activity.as_deref());
        let mut of_table = activities.skip_while(|activity| *activity != begins);
        if let Some(read) = of_table.find_map(ReadCost::of_event) {
            return Some(read);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    None
}
