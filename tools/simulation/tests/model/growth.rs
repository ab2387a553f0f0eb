//! Replicas are added and dropped, in any order, with and without repairs.

use std::time::Duration;

use cassmail_mail::Random;
use cassmail_simulation::cassandra::{Layout, NodeState};
use cassmail_store::{Health, Store as _};

use crate::support::{TWO_BY_FOUR, TestCluster};

/// After this time, coordinators use a new replication and know which nodes are down.
const SETTLING_TIME: Duration = Duration::from_secs(40);

#[tokio::test]
async fn whatever_the_replicas_do_each_listing_is_whole() {
    for seed in 0..12 {
        let cluster = TestCluster::new(seed, TWO_BY_FOUR);
        cluster.model.set_hints(false);
        let writer = cluster.server(0).await;
        let mut mailboxes = Vec::new();

        for (step, choice) in Random::new(seed)
            .bytes(8)
            .into_iter()
            .map(usize::from)
            .enumerate()
        {
            let account = writer.account(&format!("user{step}")).await;
            mailboxes.push((account, writer.deliver(&[account], 100).await));

            cluster.model.set_replicas(1, choice % 5);
            cluster.pass(SETTLING_TIME).await;
            if choice % 3 == 0 {
                assert!(cluster.model.complete_replicas());
            }

            // A new process knows only what the keyspace has recorded.
            if cluster.model.replicas(1) > 0 {
                let reader = cluster.server(1).await;
                for (account, id) in &mailboxes {
                    assert_eq!(reader.list(*account).await.unwrap(), [*id], "seed {seed}");
                }
                reader.store.close().await.unwrap();
            }
        }
    }
}

#[tokio::test]
async fn two_new_replicas_need_all_nodes_until_they_are_confirmed() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    cluster.model.set_replicas(0, 1);
    cluster.model.complete_replicas();
    let server = cluster.server(0).await;
    let bob = server.account("bob").await;
    let id = server.deliver(&[bob], 100).await;
    let list_with_node_down = async || {
        cluster.model.set_node(0, NodeState::Down);
        cluster.pass(SETTLING_TIME).await;
        let listing = server.list(bob).await;
        cluster.model.calm();
        listing.ok()
    };

    cluster.model.set_replicas(0, 4);
    assert_eq!(list_with_node_down().await, None);

    cluster.model.complete_replicas();
    assert_eq!(list_with_node_down().await, Some(vec![id]));
}

#[tokio::test]
async fn a_data_center_that_comes_back_is_not_ready_until_it_is_confirmed() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let _witness = cluster.server(0).await;
    for replicas in [0, 3] {
        cluster.model.set_replicas(1, replicas);
        cluster.pass(SETTLING_TIME).await;
    }

    let server = cluster.server(1).await;
    assert!(matches!(server.store.health(), Health::Unreachable(_)));

    cluster.model.complete_replicas();
    cluster.pass(SETTLING_TIME).await;
    assert_eq!(server.store.health(), Health::Healthy);
}

#[tokio::test]
async fn a_raise_that_is_taken_back_stops_the_mail_until_the_replicas_return() {
    let cluster = TestCluster::new(
        1,
        Layout {
            data_centers: 1,
            nodes: 3,
            replicas: 1,
        },
    );
    let server = cluster.server(0).await;
    let bob = server.account("bob").await;
    let id = server.deliver(&[bob], 100).await;

    for (replicas, is_served) in [(3, true), (1, false), (3, true)] {
        cluster.model.set_replicas(0, replicas);
        cluster.pass(SETTLING_TIME).await;
        assert_eq!(server.list(bob).await.ok(), is_served.then(|| vec![id]));
        assert_eq!(server.store.health() == Health::Healthy, is_served);
    }
}

#[tokio::test]
async fn a_node_that_is_replaced_before_the_repair_hides_no_mail() {
    let cluster = TestCluster::new(
        1,
        Layout {
            data_centers: 1,
            nodes: 3,
            replicas: 2,
        },
    );
    let server = cluster.server(0).await;
    let mut mailboxes = Vec::new();
    for number in 0..30 {
        let account = server.account(&format!("user{number}")).await;
        mailboxes.push((account, server.deliver(&[account], 100).await));
    }

    cluster.model.set_replicas(0, 3);
    for (state, unread) in [NodeState::Down, NodeState::Up]
        .into_iter()
        .zip(mailboxes.chunks(15))
    {
        cluster.model.wipe_node(0);
        cluster.model.set_node(0, state);
        cluster.pass(SETTLING_TIME).await;

        for (account, id) in unread {
            assert_eq!(server.list(*account).await.unwrap(), [*id], "{state:?}");
        }
    }

    // A process that has not seen the replacement must not believe the two nodes that are left.
    server.store.close().await.unwrap();
    cluster.model.set_node(1, NodeState::Down);
    cluster.pass(SETTLING_TIME).await;
    let restarted = cluster.server(0).await;
    assert!(restarted.list(mailboxes[0].0).await.is_err());
}

#[tokio::test]
async fn a_node_that_fails_while_another_one_is_replaced_stops_the_mail() {
    let cluster = TestCluster::new(
        1,
        Layout {
            data_centers: 1,
            nodes: 3,
            replicas: 2,
        },
    );
    let server = cluster.server(0).await;
    let bob = server.account("bob").await;
    cluster.model.set_replicas(0, 3);
    cluster.model.set_node(0, NodeState::Down);
    cluster.pass(SETTLING_TIME).await;

    cluster.model.wipe_node(0);
    cluster.model.set_node(1, NodeState::Down);
    cluster.model.set_node(0, NodeState::Up);
    cluster.pass(SETTLING_TIME).await;

    assert!(server.list(bob).await.is_err());

    // The heartbeats are still written, which must not look like a recovery.
    for _ in 0..60 {
        cluster.pass(Duration::from_secs(1)).await;
        let health = server.store.health();
        assert!(
            matches!(&health, Health::Unreachable(cause) if cause.contains("confirmed")),
            "{health:?}"
        );
    }
}

#[tokio::test]
async fn two_of_six_nodes_that_are_away_before_the_repair_stop_the_mail() {
    let layout = Layout {
        data_centers: 1,
        nodes: 6,
        replicas: 2,
    };
    let cluster = TestCluster::new(1, layout);
    let server = cluster.server(0).await;
    cluster.model.set_replicas(0, 3);

    for (node, is_stopped) in [(0, false), (1, true)] {
        cluster.model.set_node(node, NodeState::Down);
        cluster.pass(SETTLING_TIME).await;

        let finding = server.store.topology().incomplete[0].to_string();
        assert_eq!(
            finding.contains("mail there stops"),
            is_stopped,
            "{finding}"
        );
    }
}
