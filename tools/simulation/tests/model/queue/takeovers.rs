//! Restarts, timeouts and races while a queue is taken over.

use std::time::Duration;

use cassmail_mail::{Clock, QueueHint, UnixTime};
use cassmail_simulation::cassandra::{Cql, CqlValue, Failure, Fault};
use cassmail_store::ErrorKind;
use cassmail_store::queue::{DueEntry, DuePosition, NodeStatuses, Queue};
use cassmail_store_cassandra::QueueRole::Send;

use super::{MAX_RECOVERY_TIME, Node, cluster, entry_of, seconds, waiting_on};
use crate::support::{TWO_BY_FOUR, TestCluster};

#[tokio::test]
async fn restarts_in_turns_leave_each_message_with_one_sender() {
    for seed in 0..12 {
        let cluster = cluster(seed);
        let mut nodes = [
            Node::start(&cluster, Send).await,
            Node::start(&cluster, Send).await,
        ];
        let mut queued = [nodes[0].queue(5).await, nodes[1].queue(5).await].concat();
        queued.sort_unstable();
        for turn in 0..6 {
            nodes[turn % 2].stop().await;
            cluster.pass(seconds(seed)).await;
            nodes[turn % 2] = Node::start(&cluster, Send).await;
            cluster.pass(seconds(seed * 4)).await;
        }
        cluster.pass(MAX_RECOVERY_TIME).await;
        assert_eq!(waiting_on(nodes.each_ref()).await, queued, "{seed}");
    }
}

#[tokio::test]
async fn the_name_that_an_earlier_version_has_left_in_a_mark_holds_up_no_takeover() {
    let cluster = cluster(1);
    let first = Node::start(&cluster, Send).await;
    let named = first.store.nodes().await.expect("the nodes")[0].id;
    let stopped = Node::start(&cluster, Send).await;
    let queued = stopped.queue(3).await;
    let [Some(node)] = &cluster.model.query("SELECT node FROM outbound_mark", &[])[0][..] else {
        panic!("one mark");
    };
    let name = "INSERT INTO outbound_mark (node, taken_by) VALUES (?, ?) USING TIMESTAMP 1";
    let values = [node.clone(), CqlValue::Uuid(named)];
    cluster.model.query(name, &values);
    let second = Node::start(&cluster, Send).await;
    stopped.stop().await;
    cluster.pass(seconds(30)).await;
    assert_eq!(waiting_on([&first, &second]).await, queued);
}

#[tokio::test]
async fn a_takeover_whose_writes_fail_is_repeated_until_it_is_complete() {
    for failure in [Failure::TimedOut, Failure::Lost, Failure::Unavailable] {
        for table in ["outbound", "outbound_due", "outbound_mark"] {
            let cluster = cluster(2);
            let stopped = Node::start(&cluster, Send).await;
            let heir = Node::start(&cluster, Send).await;
            let queued = stopped.queue(20).await;
            let fault = Fault::new(failure).writes().table(table);
            heir.client.inject(fault.lasting(seconds(90)));
            stopped.stop().await;
            cluster.pass(seconds(150)).await;
            assert_eq!(heir.waiting().await, queued, "{failure:?} {table}");
        }
    }
}

#[tokio::test]
async fn a_successor_that_dies_with_uncertain_claims_has_a_successor_for_them() {
    let cluster = cluster(3);
    let stopped = Node::start(&cluster, Send).await;
    let killed = Node::start(&cluster, Send).await;
    let queued = stopped.queue(20).await;
    let fault = Fault::new(Failure::TimedOut).writes().table("outbound");
    killed.client.inject(fault.percent(90));
    stopped.stop().await;
    cluster.pass(seconds(25)).await;
    killed.store.abandon().await;
    let last = Node::start(&cluster, Send).await;
    cluster.pass(MAX_RECOVERY_TIME).await;
    assert_eq!(last.waiting().await, queued);
}

#[tokio::test]
async fn the_successors_of_two_queues_do_not_contest_the_messages_that_are_in_both() {
    for seed in 0..8 {
        let cluster = cluster(seed);
        let owner = Node::start(&cluster, Send).await;
        let claimant = Node::start(&cluster, Send).await;
        let queued = owner.queue(20).await;

        // The claimant dies with all of its due rows written, and some of its claims.
        let fault = Fault::new(Failure::Lost).writes().table("outbound");
        claimant.client.inject(fault.after(10));
        owner.store.abandon().await;
        cluster.pass(seconds(120)).await;
        claimant.store.abandon().await;

        let (first, second) =
            tokio::join!(Node::start(&cluster, Send), Node::start(&cluster, Send));
        cluster.pass(MAX_RECOVERY_TIME).await;
        assert_eq!(waiting_on([&first, &second]).await, queued, "{seed}");
    }
}

#[tokio::test]
async fn a_queue_that_is_not_taken_over_yet_counts_as_missing() {
    let cluster = cluster(4);
    let stopped = Node::start(&cluster, Send).await;
    let heir = Node::start(&cluster, Send).await;
    stopped
        .store
        .put_status("idle".into())
        .await
        .expect("a status");
    stopped.queue(1).await;
    let fault = Fault::new(Failure::TimedOut).writes().table("outbound");
    heir.client.inject(fault);
    stopped.stop().await;
    for missing in [1, 0] {
        cluster.pass(seconds(90)).await;
        let statuses = heir.store.other_statuses().await.expect("the statuses");
        assert_eq!((statuses.statuses.len(), statuses.missing), (0, missing));
        heir.client.calm();
    }
}

#[tokio::test]
async fn a_message_whose_acceptance_was_uncertain_is_sent_if_it_is_there() {
    for (failure, is_there) in [(Failure::TimedOut, true), (Failure::Lost, false)] {
        let cluster = cluster(5);
        let node = Node::start(&cluster, Send).await;
        node.client
            .inject(Fault::new(failure).writes().table("outbound"));
        let id = node.mint();
        let error = node.submit(id, &[], 1000).await.expect_err("no receipt");
        assert_eq!(error.kind(), ErrorKind::Indeterminate);
        cluster.pass(seconds(20)).await;
        assert_eq!(node.waiting().await.contains(&id), is_there);
    }
}

#[tokio::test]
async fn a_node_that_was_taken_for_dead_sends_only_what_is_still_its_own() {
    let cluster = cluster(6);
    let silent = Node::start(&cluster, Send).await;
    let heir = Node::start(&cluster, Send).await;
    let queued = silent.queue(3).await;
    silent.client.inject(Fault::new(Failure::Unavailable));
    cluster.pass(MAX_RECOVERY_TIME).await;
    assert_eq!(heir.waiting().await, queued);
    silent.client.calm();
    for _ in 0..600 {
        let may_send = !silent.store.is_fenced() && silent.store.is_own(entry_of(queued[0]));
        assert!(!may_send);
        cluster.pass(Duration::from_millis(100)).await;
    }
    assert_eq!(waiting_on([&silent, &heir]).await, queued);
}

#[tokio::test]
async fn a_message_that_is_taken_from_a_node_that_comes_back_waits_for_its_attempt() {
    let cluster = cluster(7);
    let silent = Node::start(&cluster, Send).await;
    let heir = Node::start(&cluster, Send).await;
    let queued = silent.queue(1).await;
    silent.client.inject(Fault::new(Failure::Unavailable));
    heir.client
        .inject(Fault::new(Failure::Unavailable).statement(Cql::PutQueued));
    cluster.pass(MAX_RECOVERY_TIME).await;
    silent.client.calm();
    cluster.pass(seconds(40)).await;
    assert_eq!(silent.waiting().await, queued, "no claim is stored yet");
    heir.client.calm();
    cluster.pass(seconds(100)).await;
    assert_eq!(heir.waiting().await, [], "the other node may be sending it");
    cluster.pass(seconds(80)).await;
    assert_eq!(heir.waiting().await, queued);
    assert_eq!(silent.waiting().await, []);
}

#[tokio::test]
async fn a_large_takeover_lists_what_is_due_first_and_works_on_many_at_once() {
    const MESSAGE_COUNT: usize = 1500;
    let cluster = TestCluster::new(8, TWO_BY_FOUR);
    let stopped = Node::start(&cluster, Send).await;
    let queued = stopped.queue(MESSAGE_COUNT).await;
    let later = cluster.clock.wall().as_micros() + 3_600_000_000;
    let postponed = queued.iter().map(|&id| DueEntry {
        position: DuePosition {
            at: UnixTime::from_micros(later),
            id: entry_of(id),
        },
        hint: QueueHint::default(),
    });
    stopped
        .store
        .postpone(postponed.collect())
        .await
        .expect("postponed");
    // The mark passes the first due rows of the others.
    cluster.pass(seconds(120)).await;
    let due = stopped.queue(1).await[0];
    stopped.stop().await;
    let heir = Node::start(&cluster, Send).await;
    cluster.pass(seconds(10)).await;
    let mut tenths = 0;
    while heir.waiting().await.len() <= MESSAGE_COUNT {
        let listed = heir.waiting().await;
        assert!(listed.is_empty() || listed.contains(&due));
        cluster.pass(Duration::from_millis(100)).await;
        tenths += 1;
        assert!(tenths < 30, "fewer than 500 messages in a virtual second");
    }
}
