//! Mail that no takeover finds, and mail that waits for longer than its rows would live.

use std::time::Duration;

use cassmail_mail::{Clock, MessageId};
use cassmail_simulation::cassandra::CqlValue;
use cassmail_store_cassandra::QueueRole::{Hold, Off, Send};
use cassmail_store_cassandra::scrub::Count;

use super::{MAX_RECOVERY_TIME, Node, cluster, scrub, seconds, waiting_on};
use crate::support::TestCluster;

const DAY: Duration = Duration::from_hours(24);

/// Leaves messages as a node does that has forgotten them: its mark says that nothing waits.
async fn strand(cluster: &TestCluster, count: usize) -> Vec<MessageId> {
    let forgetful = Node::start(cluster, Send).await;
    let queued = forgetful.queue(count).await;
    forgetful.stop().await;
    let close = "INSERT INTO outbound_mark (node, done_slot) VALUES (?, 999999999) \
        USING TIMESTAMP 1";
    for mark in cluster.model.query("SELECT node FROM outbound_mark", &[]) {
        let node: Vec<_> = mark.into_iter().flatten().collect();
        cluster.model.query(close, &node);
    }
    queued
}

#[tokio::test]
async fn the_nodes_find_stranded_mail_by_themselves_and_count_it() {
    let cluster = cluster(1);
    let queued = strand(&cluster, 30).await;
    let one = Node::start_with_walk(&cluster, Send).await;
    let two = Node::start_with_walk(&cluster, Send).await;
    cluster.pass(MAX_RECOVERY_TIME).await;
    assert_eq!(waiting_on([&one, &two]).await, queued);
    cluster.pass(Duration::from_hours(1)).await;
    let [one, two] = [one, two].map(|node| node.store.figures());
    assert_eq!(one.rescued + two.rescued, 30);
    assert_eq!(one.stranded + two.stranded, 0);
}

#[tokio::test]
async fn a_node_that_is_off_shows_stranded_mail_and_its_age() {
    let cluster = cluster(2);
    strand(&cluster, 3).await;
    cluster.pass(DAY).await;
    let off = Node::start_with_walk(&cluster, Off).await;
    cluster.pass(MAX_RECOVERY_TIME).await;
    let figures = off.store.figures();
    assert_eq!((figures.stranded, figures.rescued), (3, 0));
    assert!(figures.oldest_queued > DAY);
    assert_eq!(off.waiting().await, []);
}

#[tokio::test]
async fn the_mail_of_the_last_sender_counts_as_stranded_soon_after_it_has_stopped() {
    let cluster = cluster(7);
    let off = Node::start_with_walk(&cluster, Off).await;
    let stopped = Node::start(&cluster, Send).await;
    stopped.queue(3).await;
    cluster.pass(MAX_RECOVERY_TIME).await;
    stopped.stop().await;
    assert_eq!(scrub(&cluster).await.get(Count::Stranded), 3);
    cluster.pass(MAX_RECOVERY_TIME).await;
    assert_eq!(off.store.figures().stranded, 3);
}

#[tokio::test]
async fn a_scrub_reports_stranded_mail_and_gives_it_to_a_node() {
    let cluster = cluster(3);
    let stranded = strand(&cluster, 3).await;
    let node = Node::start(&cluster, Send).await;
    let own = node.queue(2).await;
    cluster.pass(seconds(20)).await;
    let report = scrub(&cluster).await;
    let counts = [Count::Queued, Count::Stranded, Count::Reassigned];
    assert_eq!(counts.map(|count| report.get(count)), [5, 3, 3]);
    cluster.pass(MAX_RECOVERY_TIME).await;
    assert_eq!(node.waiting().await, [stranded, own].concat());
    assert!(scrub(&cluster).await.is_empty());
}

#[tokio::test]
async fn mail_waits_whole_for_a_month_while_no_node_sends() {
    const BODY_SIZES: [usize; 3] = [1000, 300_000, 300_000];
    for role in [Hold, Off] {
        let cluster = cluster(4);
        let first = Node::start(&cluster, Hold).await;
        let account = first.account("ann").await;
        let ids = BODY_SIZES.map(|_| first.mint());
        for (place, id) in ids.into_iter().enumerate() {
            let accounts = if place == 2 { &[account][..] } else { &[] };
            first
                .submit(id, accounts, BODY_SIZES[place])
                .await
                .expect("a receipt");
        }
        first.remove(account, vec![ids[2]]).await;
        first.stop().await;
        // Each node runs for some minutes, since the days between cost nothing.
        for _ in 0..15 {
            cluster.pass(2 * DAY).await;
            let node = Node::start_with_walk(&cluster, role).await;
            cluster.pass(MAX_RECOVERY_TIME).await;
            assert_eq!(scrub(&cluster).await.get(Count::OrphanBodies), 0);
            node.stop().await;
        }
        let sender = Node::start_with_walk(&cluster, Send).await;
        cluster.pass(MAX_RECOVERY_TIME).await;
        assert_eq!(sender.waiting().await, ids, "{role:?}");
        for (id, bytes) in ids.into_iter().zip(BODY_SIZES) {
            assert_eq!(sender.read_queued(id).await, bytes);
        }
    }
}

#[tokio::test]
async fn a_damaged_message_is_counted_and_named_by_a_scrub() {
    let cluster = cluster(6);
    strand(&cluster, 1).await;
    let key = cluster.model.query("SELECT id, n, node FROM outbound", &[]);
    let key: Vec<_> = key.into_iter().flatten().flatten().collect();
    let damage = "INSERT INTO outbound (id, n, node, what) VALUES (?, ?, ?, ?) \
        USING TIMESTAMP ?";
    let now = i64::try_from(cluster.clock.wall().as_micros()).expect("a time");
    let row = [key, vec![CqlValue::Blob(vec![0xff]), CqlValue::BigInt(now)]].concat();
    cluster.model.query(damage, &row);
    let node = Node::start_with_walk(&cluster, Send).await;
    cluster.pass(MAX_RECOVERY_TIME).await;
    assert_eq!(node.store.figures().stranded, 1);
    assert_eq!(scrub(&cluster).await.get(Count::Unreadable), 1);
}
