//! What fails for mail must not make a living node look dead, and beats need no single partition.

use std::time::Duration;

use cassmail_mail::Clock;
use cassmail_simulation::cassandra::{Cluster, Failure, Fault, Layout};
use cassmail_store::queue::Queue;
use cassmail_store::{Health, Store};
use cassmail_store_cassandra::QueueRole::Send;

use super::{MAX_RECOVERY_TIME, Node, cluster, seconds};
use crate::support::{TWO_BY_FOUR, TestCluster};

fn without_partition(name: &str) -> Fault {
    Fault::new(Failure::Unavailable)
        .table("node")
        .partition(name)
}

#[tokio::test]
async fn a_mailbox_without_a_quorum_holds_up_neither_beats_nor_other_mailboxes() {
    let cluster = cluster(1);
    let (troubled, other) = (
        Node::start(&cluster, Send).await,
        Node::start(&cluster, Send).await,
    );
    let accounts = [troubled.account("ann").await, troubled.account("ben").await];
    let queued = other.queue(3).await;
    let fault = Fault::new(Failure::Unavailable).writes().table("mbox");
    troubled
        .client
        .inject(fault.clone().partition(accounts[0].to_key()));
    troubled.client.inject(fault.lasting(seconds(15)));
    let id = troubled.deliver(&accounts, 1000).await;
    for _ in 0..120 {
        cluster.pass(seconds(5)).await;
        assert!(!troubled.store.is_fenced());
        assert_eq!(troubled.store.health(), Health::Healthy);
    }
    assert_eq!(troubled.waiting().await, []);
    assert_eq!(other.waiting().await, queued);
    assert_eq!(other.list(accounts[1]).await.expect("a listing"), [id]);
    troubled.client.calm();
    cluster.pass(seconds(30)).await;
    assert_eq!(other.list(accounts[0]).await.expect("a listing"), [id]);
}

#[tokio::test]
async fn no_node_takes_another_for_dead_after_an_outage_of_both() {
    for fault in [
        Fault::new(Failure::Lost),
        Fault::new(Failure::Lost).writes(),
    ] {
        let cluster = cluster(2);
        let nodes = [
            Node::start(&cluster, Send).await,
            Node::start(&cluster, Send).await,
        ];
        let queued = [nodes[0].queue(2).await, nodes[1].queue(2).await];
        nodes[0].client.inject(fault.clone().lasting(seconds(300)));
        nodes[1].client.inject(fault.lasting(seconds(315)));
        cluster.pass(seconds(315) + MAX_RECOVERY_TIME).await;
        assert_eq!([nodes[0].waiting().await, nodes[1].waiting().await], queued);
    }
}

#[tokio::test]
async fn mail_is_sent_and_taken_over_without_any_one_partition_of_the_beats() {
    for partition in ["dc1", "dc1#2", "dc1#3"] {
        let cluster = cluster(3);
        let (killed, heir) = (
            Node::start(&cluster, Send).await,
            Node::start(&cluster, Send).await,
        );
        for node in [&killed, &heir] {
            node.client.inject(without_partition(partition));
        }
        cluster.pass(MAX_RECOVERY_TIME).await;
        let queued = killed.queue(2).await;
        assert!(!killed.store.is_fenced(), "{partition}");
        killed.store.abandon().await;
        cluster.pass(MAX_RECOVERY_TIME).await;
        assert_eq!(heir.waiting().await, queued, "{partition}");
    }
}

#[tokio::test]
async fn a_node_that_cannot_beat_says_so_until_it_can() {
    let cluster = cluster(4);
    let node = Node::start(&cluster, Send).await;
    node.client.inject(without_partition("dc1").writes());
    node.client.inject(without_partition("dc1#3").writes());
    cluster.pass(seconds(90)).await;
    assert!(node.store.figures().is_fenced);
    assert!(matches!(node.store.health(), Health::Degraded(how) if how.contains("heartbeats")));
    node.client.calm();
    cluster.pass(seconds(30)).await;
    assert!(!node.store.figures().is_fenced);
    assert_eq!(node.store.health(), Health::Healthy);
}

#[tokio::test]
async fn the_partition_that_older_nodes_read_is_needed_until_the_upgrade_is_finished() {
    let mut cluster = cluster(5);
    let clock = cluster.clock.clone();
    cluster.model = Cluster::upgrading(5, Layout::SINGLE, move || clock.wall());
    let node = Node::start(&cluster, Send).await;
    node.client.inject(without_partition("dc1"));
    cluster.pass(seconds(90)).await;
    assert!(node.store.is_fenced());
    cluster.model.finish_upgrade();
    cluster.pass(seconds(60)).await;
    assert!(!node.store.is_fenced());
}

#[tokio::test]
async fn a_data_center_is_found_again_although_the_partition_of_one_probe_is_unavailable() {
    let cluster = TestCluster::new(6, TWO_BY_FOUR);
    let node = Node::start(&cluster, Send).await;
    for key in ["probe", "probe/0"] {
        let fault = Fault::new(Failure::Unavailable).table("worker");
        node.client.inject(fault.partition(key));
    }
    cluster.model.cut(1);
    cluster.pass(MAX_RECOVERY_TIME).await;
    assert!(matches!(node.store.health(), Health::Degraded(_)));
    cluster.model.heal(1);
    cluster.pass(MAX_RECOVERY_TIME).await;
    assert_eq!(node.store.health(), Health::Healthy);
}

#[tokio::test]
async fn no_row_of_a_node_is_left_a_day_after_its_work_was_finished() {
    let cluster = cluster(7);
    let (stopped, killed) = (
        Node::start(&cluster, Send).await,
        Node::start(&cluster, Send).await,
    );
    let last = Node::start(&cluster, Send).await;
    killed.queue(1).await;
    stopped.stop().await;
    killed.store.abandon().await;
    cluster.pass(Duration::from_hours(2)).await;
    last.store.abandon().await;
    cluster.pass(Duration::from_hours(23)).await;
    assert_eq!(cluster.count("node", "node"), 3, "the copies of one beat");
}
