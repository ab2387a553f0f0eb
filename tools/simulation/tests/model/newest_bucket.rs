//! A delivery finds the newest bucket of a mailbox without reading the others.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::{Directory, Prefetch, Resolution};
use cassmail_mail::{AccountId, Clock as _, IdMinter, MessageId, NodeId, UnixTime};
use cassmail_service::ServiceOptions;
use cassmail_simulation::cassandra::{Cql, CqlValue, Layout};
use cassmail_store::directory::{Deputy, DomainEntry, Profile};
use cassmail_store::{Accounts as _, Maildrops as _, Records as _};
use scylla::value::{CqlTimeuuid, MaybeUnset};
use uuid::Uuid;

use crate::support::{TestCluster, TestServer, address};

/// After this time a node trusts nothing that it has read of a mailbox.
const CACHE_LIFETIME: Duration = Duration::from_secs(2);

/// Ann's mailbox, which also gets the mail for the alias `team`, and copies of Bob's mail.
struct Mailbox {
    cluster: TestCluster,
    server: TestServer,
    ann: AccountId,
}

fn bucket_at(time: UnixTime, node: u64) -> MessageId {
    IdMinter::new(NodeId::from_random(node)).mint(time)
}

fn timeuuid(id: MessageId) -> CqlValue {
    CqlValue::Timeuuid(CqlTimeuuid::from(id.to_uuid()))
}

/// A directory with empty caches.
fn directory(cluster: &TestCluster, server: &TestServer) -> Directory {
    let store = Arc::new(server.store.clone());
    let clock = Arc::new(cluster.clock.clone());
    Directory::new(store, clock, ServiceOptions::for_tests(1).directory)
}

impl Mailbox {
    async fn with_older_buckets(count: u64) -> Self {
        let cluster = TestCluster::new(1, Layout::SINGLE);
        let server = cluster.server(0).await;
        let store = &server.store;

        let domain = DomainEntry::new(address("ann").domain().clone());
        store.put_record(&domain).await.expect("a domain");
        let ann = server.account("ann").await;
        let bob = server.account("bob").await;
        let alias = store.put_alias(address("team"), vec![address("ann")].into());
        alias.await.expect("an alias");

        let directory = directory(&cluster, &server);
        let target = directory.bind(address("ann")).await.expect("a target");
        let deputy = Deputy {
            binding: target.binding,
            ..Deputy::new(target.address, None)
        };
        let copies = store.change_profile(bob, Profile::DEPUTIES.add([&deputy]));
        copies.await.expect("a deputy");

        let now = cluster.clock.wall();
        let mailbox = Self {
            cluster,
            server,
            ann,
        };
        for days in 1..=count {
            let opened_at = now.before(Duration::from_hours(24 * days));
            mailbox.put_bucket(bucket_at(opened_at, 1)).await;
        }
        mailbox
    }

    /// Lists a bucket in the directory, as another node would.
    async fn put_bucket(&self, bucket: MessageId) {
        let values = [
            CqlValue::Uuid(Uuid::from_bytes(self.ann.to_key())),
            timeuuid(bucket),
            CqlValue::Boolean(true),
            CqlValue::BigInt(bucket.minted_at().as_micros().cast_signed()),
        ];
        let change = [(Cql::PutBucket, values.map(MaybeUnset::Set).into())];

        let connection = self.server.client.connection();
        let written = connection.write(Cql::PutBucket.profile(), &change).await;
        written.expect("a bucket");
    }

    /// How many rows a step reads on a node that has not seen the mailbox recently.
    async fn rows_read(&self, step: impl Future<Output = ()>) -> u64 {
        self.cluster.pass(CACHE_LIFETIME).await;
        self.server.store.settled().await;

        let before = self.cluster.model.counters().rows_read;
        step.await;
        self.server.store.settled().await;
        self.cluster.model.counters().rows_read - before
    }

    /// Delivers a message to all who get the mail for a name; Ann must be among them.
    async fn deliver_to(&self, name: &str) {
        let directory = directory(&self.cluster, &self.server);
        let resolution = directory.resolve(&address(name)).await;
        let Ok(Resolution::Found(destinations)) = resolution else {
            panic!("{name}: {resolution:?}");
        };

        let receivers = destinations.accounts.iter();
        let accounts: Vec<_> = receivers.map(|receiver| receiver.account).collect();
        assert!(accounts.contains(&self.ann), "{name}");
        self.server.deliver(&accounts, 100).await;
    }
}

#[tokio::test]
async fn a_delivery_reads_as_many_rows_with_six_hundred_buckets_as_with_two() {
    let mut costs = Vec::new();
    for older_buckets in [1, 599] {
        let mailbox = Mailbox::with_older_buckets(older_buckets).await;
        let mut rows = Vec::new();
        for name in ["ann", "team", "bob"] {
            rows.push(mailbox.rows_read(mailbox.deliver_to(name)).await);
        }

        let without_look_up = async {
            mailbox.server.deliver(&[mailbox.ann], 100).await;
        };
        rows.push(mailbox.rows_read(without_look_up).await);
        costs.push(rows);
    }

    assert!(!costs[0].contains(&0), "{costs:?}");
    assert_eq!(costs[0], costs[1]);
}

#[tokio::test]
async fn a_login_reads_the_whole_directory_once_also_through_an_alias() {
    let Mailbox {
        cluster,
        server,
        ann,
    } = Mailbox::with_older_buckets(3).await;
    let directory = directory(&cluster, &server);

    for name in ["ann", "team"] {
        let login = directory
            .login_account(&address(name), Prefetch::Account)
            .await;
        let (_, lookup) = login.expect("an answer").expect("an account");
        let view = lookup.expect("a look-up").view;

        let before = cluster.model.requests(Cql::ListBucket);
        server.store.list_inbox(ann, view).await.expect("a listing");
        assert_eq!(cluster.model.requests(Cql::ListBucket) - before, 4);
        assert_eq!(cluster.model.requests(Cql::ReadDirectory), 0);
    }
}

#[tokio::test]
async fn of_buckets_with_the_same_time_a_delivery_takes_the_one_that_is_not_retired() {
    // The last node has the greatest ID, and the first row in Cassandra.
    for nodes in [&[0x01, 0x80][..], &[0x01, 0x02, 0x03, 0x04, 0x80]] {
        let mailbox = Mailbox::with_older_buckets(3).await;
        mailbox.cluster.pass(CACHE_LIFETIME).await;
        let now = mailbox.cluster.clock.wall();
        for &node in nodes {
            mailbox.put_bucket(bucket_at(now, node)).await;
        }

        mailbox.deliver_to("ann").await;
        mailbox.cluster.pass(CACHE_LIFETIME).await;
        mailbox.server.deliver(&[mailbox.ann], 100).await;

        let expected = [Some(timeuuid(bucket_at(now, 0x80)))];
        let used = mailbox.cluster.model.query("SELECT bucket FROM mbox", &[]);
        assert_eq!(used, [expected.clone(), expected], "{nodes:?}");
    }
}
