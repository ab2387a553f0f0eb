//! The retirement of empty buckets: it keeps up, is done once, and never hides mail.

use std::time::Duration;

use cassmail_mail::{AccountId, MessageId};
use cassmail_simulation::cassandra::{Cql, Failure, Fault, Layout};
use futures_util::future::join_all;

use crate::support::{TWO_BY_FOUR, TestCluster, TestServer};

/// A writer leaves a bucket that is older than this.
const MAX_BUCKET_AGE: Duration = Duration::from_hours(30 * 24);

/// Long enough for one retirement: 40 minutes, one more, and two rounds of the background task.
const RETIREMENT_TIME: Duration = Duration::from_mins(42);

async fn pass_minutes(cluster: &TestCluster, minutes: u64) {
    cluster.pass(Duration::from_mins(minutes)).await;
}

/// The number of buckets in all directories.
fn buckets(cluster: &TestCluster) -> usize {
    let rows = cluster.model.query("SELECT bucket FROM mbox_dir", &[]);
    rows.iter().filter(|row| row[0].is_some()).count()
}

async fn list(server: &TestServer, account: AccountId) -> Vec<MessageId> {
    server.list(account).await.expect("a listing")
}

/// Delivers and removes mail until the only mailbox has a second bucket. Both are empty then.
async fn leave_bucket(cluster: &TestCluster, server: &TestServer, account: AccountId) {
    for _ in 0..2000 {
        let id = server.deliver(&[account], 100).await;
        server.remove(account, vec![id]).await;
        if buckets(cluster) > 1 {
            let select = "SELECT id FROM mbox";
            assert!(cluster.model.query(select, &[]).is_empty());
            return;
        }
    }
    panic!("no bucket was left");
}

#[tokio::test]
async fn five_hundred_buckets_that_are_due_together_are_retired_together() {
    const MAILBOXES: usize = 500;
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let creator = cluster.server(0).await;
    let mut accounts = Vec::new();
    for number in 0..MAILBOXES {
        accounts.push(creator.account(&format!("user{number}")).await);
    }
    creator.store.abandon().await;
    cluster.pass(MAX_BUCKET_AGE).await;
    pass_minutes(&cluster, 1).await;
    let server = cluster.server(0).await;
    for &account in &accounts {
        server.deliver(&[account], 100).await;
    }
    pass_minutes(&cluster, 45).await;
    for &account in &accounts {
        assert_eq!(list(&server, account).await.len(), 1);
    }
    pass_minutes(&cluster, 39).await;
    assert_eq!(buckets(&cluster), 2 * MAILBOXES);
    pass_minutes(&cluster, 3).await;
    assert_eq!(buckets(&cluster), MAILBOXES);
}

#[tokio::test]
async fn polls_on_other_nodes_add_no_request_to_a_retirement() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let servers = join_all([0, 0, 0, 1, 1].map(|center| cluster.server(center))).await;
    let account = servers[0].account("ann").await;
    leave_bucket(&cluster, &servers[0], account).await;
    let statements = [Cql::ReadDirectory, Cql::ListBucket, Cql::DropBucket];
    let sent = || statements.map(|statement| cluster.model.requests(statement));
    for server in &servers {
        pass_minutes(&cluster, 1).await;
        assert_eq!(list(server, account).await, []);
    }
    let before = sent();
    cluster.pass(RETIREMENT_TIME).await;
    assert_eq!(sent(), [before[0] + 1, before[1] + 2, before[2] + 1]);
    assert_eq!(buckets(&cluster), 1);
}

#[tokio::test]
async fn other_nodes_retire_the_bucket_of_a_node_that_has_died() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let servers = join_all([0, 0, 1, 1].map(|center| cluster.server(center))).await;
    let account = servers[0].account("ann").await;
    leave_bucket(&cluster, &servers[0], account).await;
    servers[0].store.abandon().await;
    pass_minutes(&cluster, 45).await;
    for server in &servers[1..] {
        assert_eq!(list(server, account).await, []);
        pass_minutes(&cluster, 5).await;
    }
    servers[1].store.abandon().await;
    let reads = cluster.model.requests(Cql::ListBucket);
    cluster.pass(RETIREMENT_TIME).await;
    assert_eq!(buckets(&cluster), 1);
    let repeated = cluster.model.requests(Cql::ListBucket) - reads;
    assert_eq!(repeated, 2, "the last node finds the bucket retired");
}

#[tokio::test]
async fn a_newer_bucket_that_looks_old_does_not_shorten_the_wait_for_other_writers() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let (leaver, writer) = (cluster.server(0).await, cluster.trusting_server(0).await);
    let ahead = cluster.server_ahead(0, Duration::from_hours(2)).await;
    let account = writer.account("ann").await;
    let first = writer.deliver(&[account], 100).await;
    leaver.remove(account, vec![first]).await;
    leave_bucket(&cluster, &leaver, account).await;
    assert_eq!(list(&ahead, account).await, []);
    pass_minutes(&cluster, 8).await;
    // The writer still trusts what it has read of the directory.
    let reads = cluster.model.requests(Cql::ReadNewestBuckets);
    let late = writer.deliver(&[account], 100).await;
    assert_eq!(cluster.model.requests(Cql::ReadNewestBuckets), reads);
    pass_minutes(&cluster, 60).await;
    assert_eq!(buckets(&cluster), 2);
    assert_eq!(list(&ahead, account).await, [late]);
}

#[tokio::test]
async fn a_bucket_stays_if_only_another_data_center_has_a_row_of_it() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    cluster.model.set_hints(false);
    let (leaver, writer) = (cluster.server(0).await, cluster.trusting_server(1).await);
    let account = writer.account("ann").await;
    let first = writer.deliver(&[account], 100).await;
    leaver.remove(account, vec![first]).await;
    leave_bucket(&cluster, &leaver, account).await;
    cluster.model.cut(1);
    pass_minutes(&cluster, 1).await;
    let late = writer.deliver(&[account], 100).await;
    // Nothing brings the row into the first data center now.
    writer.store.abandon().await;
    pass_minutes(&cluster, 45).await;
    cluster.model.heal(1);
    pass_minutes(&cluster, 5).await;
    assert_eq!(buckets(&cluster), 2);
    assert_eq!(list(&cluster.server(1).await, account).await, [late]);
}

#[tokio::test]
async fn a_retirement_continues_after_each_of_its_requests_has_failed() {
    for statement in [Cql::ReadDirectory, Cql::ListBucket, Cql::DropBucket] {
        let cluster = TestCluster::new(1, Layout::SINGLE);
        let server = cluster.server(0).await;
        let account = server.account("ann").await;
        leave_bucket(&cluster, &server, account).await;
        let fault = Fault::new(Failure::Unavailable).statement(statement);
        server.client.inject(fault);
        pass_minutes(&cluster, 45).await;
        assert_eq!(buckets(&cluster), 2, "{statement:?}");
        server.client.calm();
        pass_minutes(&cluster, 2).await;
        assert_eq!(buckets(&cluster), 1, "{statement:?}");
    }
}
