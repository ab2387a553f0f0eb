//! IMAP while a cluster is upgraded, grows, loses a data center, or is restored.

use std::time::Duration;

use cassmail_simulation::cassandra::{Cql, Failure, Fault, Layout, NodeState};
use cassmail_store::{ErrorKind, Maildrops as _, Store as _};

use super::SETTLING_TIME;
use super::cuts::Sides;
use super::session::ImapNode;
use crate::support::{TWO_BY_FOUR, TestCluster};

const THREE_NODES: Layout = Layout {
    data_centers: 1,
    nodes: 3,
    replicas: 3,
};

const TWO_BY_THREE: Layout = Layout {
    data_centers: 2,
    ..THREE_NODES
};

#[tokio::test]
async fn imap_is_refused_until_the_upgrade_is_finished() {
    let cluster = TestCluster::upgrading(1, TWO_BY_FOUR);
    let node = ImapNode::start(&cluster, 0).await;
    let bob = node.add_accounts(&["bob".to_owned()]).await[0];
    node.server.deliver(&[bob], 100).await;

    let (_, reply) = node.log_in("bob").await;
    assert!(reply.starts_with("a NO [UNAVAILABLE]"), "{reply}");
    let refusal = node.server.try_open(bob).await.err().expect("a refusal");
    assert!(format!("{refusal:?}").contains("store migrate --finish"));

    cluster.model.finish_upgrade();
    cluster.pass(SETTLING_TIME).await;
    let (mut client, _) = node.log_in("bob").await;
    assert!(client.say("a SELECT INBOX").await.contains("* 1 EXISTS"));
}

impl Sides {
    /// Replaces the second data center by empty nodes, and confirms the replicas after `replace`.
    async fn destroy_second(&mut self, replace: impl Fn(&TestCluster)) {
        self.inboxes.truncate(1);
        let lost = self.servers.pop().expect("two servers");
        lost.store.close().await.unwrap();

        let cluster = &self.cluster;
        cluster.model.start_empty(4..8);
        cluster.model.calm();
        replace(cluster);
        cluster.pass(SETTLING_TIME).await;
        assert!(cluster.model.complete_replicas());
        cluster.pass(SETTLING_TIME).await;
    }
}

/// The second data center gives UIDs in a cut, and is lost before any other learns of them.
async fn assert_lost_uids_are_not_reused(replace: impl Fn(&TestCluster)) {
    let mut sides = Sides::new(1, TWO_BY_FOUR).await;
    sides.cut(1).await;
    let mut highest_lost = 0;
    for _ in 0..3 {
        (highest_lost, _) = sides.number_new_mail(1).await;
    }

    sides.destroy_second(replace).await;

    let (new, _) = sides.number_new_mail(0).await;
    assert!(sides.inboxes[0].numbers().await.starts_with(&sides.old));
    assert!(new > highest_lost, "{new} after {highest_lost}");
    assert!(!sides.servers[0].store.figures().gives_provisional_uids);
}

#[tokio::test]
async fn the_uids_of_a_data_center_that_is_removed_are_not_given_again() {
    assert_lost_uids_are_not_reused(|cluster| cluster.model.set_replicas(1, 0)).await;
}

#[tokio::test]
async fn the_uids_of_a_data_center_that_is_rebuilt_are_not_given_again() {
    assert_lost_uids_are_not_reused(|_| {}).await;
}

/// No final UID is given between the losses, so only the count of losses keeps them apart.
#[tokio::test]
async fn a_data_center_that_is_rebuilt_twice_repeats_none_of_its_provisional_uids() {
    let mut sides = Sides::new(1, TWO_BY_FOUR).await;
    let mut uids = Vec::new();
    for _ in 0..2 {
        sides.cut(1).await;
        uids.push(sides.number_new_mail(1).await.0);

        sides.destroy_second(|_| {}).await;
        let rebuilt = sides.cluster.server(1).await;
        sides.inboxes.push(rebuilt.open(sides.account).await);
        sides.servers.push(rebuilt);
    }

    uids.push(sides.number_new_mail(0).await.0);
    assert!(
        uids.is_sorted_by(|earlier, later| earlier < later),
        "{uids:?}"
    );
}

#[tokio::test]
async fn a_data_center_that_is_restored_in_a_cut_repeats_no_uid() {
    let mut sides = Sides::new(1, TWO_BY_THREE).await;

    // The last node is the snapshot: it misses some mail, and then only its data are left.
    sides.cluster.model.repair();
    sides.cluster.model.set_node(5, NodeState::Down);
    sides.cluster.model.finish_gossip();
    let mut highest_given = 0;
    for _ in 0..20 {
        (highest_given, _) = sides.number_new_mail(0).await;
    }

    sides.inboxes.truncate(1);
    let stopped = sides.servers.pop().expect("two servers");
    stopped.store.close().await.unwrap();
    sides.cut(1).await;
    let model = &sides.cluster.model;
    (3..5).for_each(|node| model.wipe_node(node));
    model.set_node(5, NodeState::Up);
    model.finish_gossip();
    model.repair_within(1);

    let restored = sides.cluster.server(1).await;
    sides.inboxes.push(restored.open(sides.account).await);
    sides.servers.push(restored);
    assert_eq!(sides.inboxes[1].numbers().await, sides.old);
    let (new, _) = sides.number_new_mail(1).await;
    assert!(new > highest_given, "{new} after {highest_given}");
}

#[tokio::test]
async fn a_node_that_has_run_before_a_cut_skips_no_uids_in_it() {
    let sides = Sides::new(1, TWO_BY_THREE).await;
    sides.cut(1).await;

    let (new, _) = sides.number_new_mail(1).await;
    assert!(new < 100, "{new}");
}

#[tokio::test]
async fn a_new_data_center_shows_nothing_until_its_replicas_are_complete() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    cluster.model.set_replicas(1, 0);
    cluster.model.complete_replicas();
    let old = cluster.server(0).await;
    let bob = old.account("bob").await;
    old.deliver(&[bob], 100).await;
    let inbox = old.open(bob).await;

    cluster.model.set_replicas(1, 3);
    cluster.pass(SETTLING_TIME).await;
    let new = cluster.server(1).await;
    old.deliver(&[bob], 100).await;
    let numbers = inbox.numbers().await;
    assert_eq!(numbers.len(), 2);
    let refusal = new.try_open(bob).await.err().expect("a refusal");
    assert!(matches!(refusal.kind(), ErrorKind::Unavailable(_)));

    assert!(cluster.model.complete_replicas());
    cluster.pass(SETTLING_TIME).await;
    assert_eq!(new.open(bob).await.numbers().await, numbers);
}

#[tokio::test]
async fn while_replicas_are_empty_a_view_is_whole_or_fails() {
    for seed in 0..8 {
        let cluster = TestCluster::new(seed, THREE_NODES);
        let server = cluster.server(0).await;
        let bob = server.account("bob").await;
        server.deliver(&[bob], 100).await;
        let inbox = server.open(bob).await;
        let numbers = inbox.numbers().await;

        for node in [0, 1] {
            cluster.model.start_empty([node]);
            cluster.pass(SETTLING_TIME).await;
        }
        cluster.model.set_node(2, NodeState::Down);
        cluster.pass(SETTLING_TIME).await;
        assert!(inbox.0.refresh().await.is_err(), "seed {seed}");

        cluster.model.calm();
        cluster.pass(SETTLING_TIME).await;
        let uncached = cluster.server(0).await.open(bob).await;
        assert_eq!(uncached.numbers().await, numbers, "seed {seed}");
        assert_eq!(inbox.numbers().await, numbers, "seed {seed}");
    }
}

/// The server still trusts a quorum of the new replicas: it has just read the replication, or the
/// change has not reached the node that it asks.
#[tokio::test]
async fn right_after_empty_replicas_have_joined_a_view_is_whole_or_fails() {
    for seed in 0..128 {
        let cluster = TestCluster::new(seed, THREE_NODES);
        cluster.model.set_replicas(0, 1);
        assert!(cluster.model.complete_replicas());
        cluster.pass(SETTLING_TIME).await;
        let (writer, reader) = (cluster.server(0).await, cluster.server(0).await);
        let bob = writer.account("bob").await;
        writer.deliver(&[bob], 100).await;
        let cached = reader.open(bob).await;
        writer.deliver(&[bob], 100).await;
        let ids = writer.open(bob).await.ids().await;
        let validity = cached.0.latest().validity();
        let uncached = cluster.server(0).await;

        if seed % 2 == 1 {
            cluster.model.delay_schema_changes();
        }
        cluster.model.set_replicas_at_once(0, 3);
        let opened = uncached.try_open(bob).await.map(|inbox| inbox.0.latest());
        for result in [opened, cached.0.refresh().await] {
            match result {
                Ok(view) => {
                    let listed = view.messages().iter().map(|message| message.entry.id);
                    assert_eq!(Vec::from_iter(listed), ids, "seed {seed}");
                    assert_eq!(view.validity(), validity, "seed {seed}");
                }
                Err(error) => assert_ne!(error.kind(), ErrorKind::Missing, "seed {seed}"),
            }
        }

        cluster.model.finish_gossip();
        cluster.pass(SETTLING_TIME).await;
        assert_eq!(cached.ids().await, ids, "seed {seed}");
    }
}

#[tokio::test]
async fn no_uid_changes_while_a_change_of_the_replication_spreads() {
    for seed in 0..64 {
        let cluster = TestCluster::new(seed, THREE_NODES);
        cluster.model.set_replicas(0, 1);
        assert!(cluster.model.complete_replicas());
        cluster.pass(SETTLING_TIME).await;
        let server = cluster.server(0).await;
        let bob = server.account("bob").await;
        server.deliver(&[bob], 100).await;
        let inbox = server.open(bob).await;
        let shown = inbox.numbers().await;
        server.deliver(&[bob], 100).await;

        // The change falls between the look and the claim, and the only old replica may be away.
        let slow_listing = Fault::new(Failure::Late(Duration::from_secs(1)));
        server
            .client
            .inject(slow_listing.statement(Cql::ListMessages).times(1));
        let change = async {
            cluster.pass(Duration::from_millis(500)).await;
            cluster.model.delay_schema_changes();
            cluster.model.set_replicas_at_once(0, 3);

            // These listings repair the directory into the new replicas, but not the head.
            for _ in 0..10 {
                let _may_fail = server.store.list(bob.inbox()).await;
            }
            let node = usize::try_from(seed % 3).unwrap();
            cluster.model.set_node(node, NodeState::Down);
        };
        let (_may_fail, ()) = tokio::join!(inbox.0.refresh(), change);

        cluster.model.calm();
        cluster.model.finish_gossip();
        cluster.pass(SETTLING_TIME).await;
        let later = inbox.numbers().await;
        assert_eq!(later[..1], shown, "seed {seed}");
    }
}

#[tokio::test]
async fn after_a_restore_a_reset_gives_a_new_uidvalidity() {
    let cluster = TestCluster::new(1, THREE_NODES);
    cluster.model.set_hints(false);
    let server = cluster.server(0).await;
    let bob = server.account("bob").await;
    let restored = server.deliver(&[bob], 100).await;
    let inbox = server.open(bob).await;
    cluster.pass(SETTLING_TIME).await;

    // The third node is the snapshot: it misses a message, and then only its data are left.
    cluster.model.repair();
    cluster.model.set_node(2, NodeState::Down);
    cluster.model.finish_gossip();
    server.deliver(&[bob], 100).await;
    let before = inbox.view().await;
    (0..2).for_each(|node| cluster.model.wipe_node(node));
    cluster.model.calm();
    cluster.model.finish_gossip();
    cluster.model.repair();

    let error = inbox.0.refresh().await.expect_err("UIDNEXT has fallen");
    assert!(format!("{error:?}").contains("reset-uids"));
    cluster.server(0).await.store.reset_uids().await.unwrap();
    cluster.pass(SETTLING_TIME).await;
    let error = inbox.0.refresh().await.expect_err("the epoch has ended");
    assert_eq!(error.kind(), ErrorKind::Missing);

    let new = server.deliver(&[bob], 100).await;
    let reopened = server.open(bob).await;
    assert!(reopened.view().await.validity() > before.validity());
    assert_eq!(reopened.ids().await, [restored, new]);
}
