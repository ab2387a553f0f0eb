//! Measures what a scrub reads: fills a store, scrubs it, and counts the bytes that Cassandra's
//! nodes send each other for that. `cargo lab bench scrub` runs it on a cluster of its own.
//!
//! Every message is stored on one node, so that of three nodes two thirds are read from another one
//! than is asked: what these send, and half as much again, is what all of them read for the scrub.
//!
//! Prints two lines of JSON: one when the messages are there, one for the scrub.

#[expect(dead_code, reason = "tests turn it in more ways")]
#[path = "../tests/cluster/clock.rs"]
mod clock;
#[path = "../tests/cluster/role.rs"]
mod role;

use std::io::Write as _;
use std::num::NonZeroU32;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Clock as _, Delivery, IdMinter, MessageId, NodeId, Owner, Random, ReversePath,
    UnixTime,
};
use cassmail_store::{Accounts as _, Credentials, Maildrops as _, NewAccount, Store as _, Timeout};
use cassmail_store_cassandra::scrub::{self, Count, Scrub, ScrubEnd};
use cassmail_store_cassandra::{Cassandra, Options, Replication, init};
use futures_util::{StreamExt as _, stream};
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::policies::load_balancing::{NodeIdentifier, SingleTargetLoadBalancingPolicy};
use scylla::statement::Statement;
use serde_json::{Value, json};

use clock::OffsetClock;
use role::{ROLE, login};

const USAGE: &str = "scrubbed CONTACT_POINT KEYSPACE MESSAGES";

/// Messages for each mailbox.
const MESSAGES_PER_MAILBOX: usize = 500;

/// At most this many messages are delivered at once.
const MAX_CONCURRENT_DELIVERIES: usize = 64;

const STORE_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// One of ten messages is large, and one of a hundred has two owners.
const SMALL_BODY_SIZE: usize = 10 * 1024;
const LARGE_BODY_SIZE: usize = 200 * 1024;

/// Bodies in chunks are checked when they are older than nine days.
const MESSAGE_AGE: Duration = Duration::from_hours(10 * 24);

/// A store, and what mints its IDs.
struct FilledServer {
    store: Cassandra,
    minter: IdMinter,
    accounts: Vec<AccountId>,
    /// Bytes that do not compress, like those of pictures.
    noise: Bytes,
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [point, keyspace, messages] = &arguments[..] else {
        panic!("{USAGE}");
    };
    let messages: usize = messages.parse().expect(USAGE);
    let clock = Arc::new(OffsetClock::default());
    let time = Arc::clone(&clock);
    let options = Options {
        login: Some(login()),
        ..Options::new(vec![point.clone()], "dc1", keyspace.clone(), time)
    };
    let replication = Replication(vec![("dc1".to_owned(), 1)]);
    init(&options, &replication).await.expect("a schema");
    let builder = SessionBuilder::new().known_node(point).user(ROLE, ROLE);
    let session = builder.build().await.expect("a session");
    say(&fill(&options, &clock, messages).await);
    clock.advance(MESSAGE_AGE);
    say(&measure(&options, &clock, &session).await);
}

/// Delivers the messages.
async fn fill(options: &Options, clock: &OffsetClock, messages: usize) -> Value {
    let server = FilledServer::open(options, messages.div_ceil(MESSAGES_PER_MAILBOX).max(2)).await;
    let began = clock.real();
    let deliveries = (0..messages).map(|number| server.deliver(clock.wall(), number));
    let octets = stream::iter(deliveries).buffer_unordered(MAX_CONCURRENT_DELIVERIES);
    let octets = octets.fold(0, async |sum, octets| sum + octets).await;
    server.store.settled().await;
    server.store.close().await.expect("closing");
    json!({
        "messages": messages,
        "mebibytes": octets >> 20,
        "seconds": clock.real().saturating_sub(began).as_secs_f64(),
    })
}

/// Runs a scrub, and reads the counters of the nodes before and after it.
async fn measure(options: &Options, clock: &OffsetClock, session: &Session) -> Value {
    let scrub = Scrub::open(options).await.expect("opening");
    let how = scrub::Options {
        rate: NonZeroU32::MAX,
        ..scrub::Options::default()
    };
    let (began, before) = (clock.real(), sent(session).await);
    let report = scrub.run(how, &mut |_| ControlFlow::Continue(())).await;
    let report = report.expect("a report");
    let after = sent(session).await;
    scrub.close().await;
    assert_eq!(report.end, ScrubEnd::Finished);
    let remarkable = report.remarkable();
    let remarkable = remarkable.map(|(count, number)| format!("{} {number}", count.key()));
    json!({
        "rows": report.get(Count::Rows),
        "chunks": report.get(Count::Chunks),
        "found": remarkable.collect::<Vec<_>>(),
        "sent": after - before,
        "seconds": clock.real().saturating_sub(began).as_secs_f64(),
    })
}

/// The bytes that all nodes have sent each other so far.
async fn sent(session: &Session) -> i64 {
    let mut sum = 0;
    for node in session.get_cluster_state().get_nodes_info() {
        let only = NodeIdentifier::Node(Arc::clone(node));
        let only = SingleTargetLoadBalancingPolicy::new(only, None);
        let profile = ExecutionProfile::builder().load_balancing_policy(only);
        let mut look = Statement::new("SELECT sent_bytes FROM system_views.internode_outbound");
        look.set_execution_profile_handle(Some(profile.build().into_handle()));
        let found = session.query_unpaged(look, ()).await.expect("figures");
        let found = found.into_rows_result().expect("rows");
        for row in found.rows::<(i64,)>().expect("rows") {
            sum += row.expect("a row").0;
        }
    }
    sum
}

impl FilledServer {
    async fn open(options: &Options, accounts: usize) -> Self {
        let node = NodeId::from_random(1);
        let options = Options {
            minted_by: Some(Arc::new(IdMinter::new(node))),
            ..options.clone()
        };
        let store = Cassandra::open(&options).await.expect("opening");
        let new = |number| {
            NewAccount::new(
                format!("user{number}@example.org")
                    .parse()
                    .expect("an address"),
                Credentials::of_hash("$argon2id$"),
                UnixTime::from_micros(0),
            )
        };
        let made = (0..accounts).map(|number| store.create_account(new(number)));
        let made = stream::iter(made).buffered(MAX_CONCURRENT_DELIVERIES);
        let made: Vec<_> = made.map(|made| made.expect("an account")).collect().await;
        Self {
            store,
            minter: IdMinter::new(node),
            accounts: made,
            noise: Random::new(1).bytes(LARGE_BODY_SIZE).into(),
        }
    }

    /// Returns the size of the message.
    async fn deliver(&self, now: UnixTime, number: usize) -> usize {
        let id: MessageId = self.minter.mint(now);
        let octets = if number.is_multiple_of(10) {
            LARGE_BODY_SIZE
        } else {
            SMALL_BODY_SIZE
        };
        let owners = if number.is_multiple_of(100) { 2 } else { 1 };
        let owners = (0..owners).map(|next| {
            let account = self.accounts[(number + next) % self.accounts.len()];
            Owner {
                account,
                recipient: None,
                uidl: None,
            }
        });
        let mut writer = self.store.begin(id).await.expect("a writer");
        let body = self.noise.slice(..octets);
        writer.write(body).await.expect("free disk space");
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: id.minted_at(),
            surrogate_size: None,
            remote: None,
            owners: owners.collect(),
        };
        let stored = writer.commit(delivery, STORE_TIMEOUT).await;
        assert_eq!(stored.expect("a receipt").id(), id);
        octets
    }
}

fn say(line: &Value) {
    let mut output = std::io::stdout();
    writeln!(output, "{line}").expect("an open output");
}
