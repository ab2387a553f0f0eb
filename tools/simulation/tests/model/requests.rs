//! How many requests each operation costs, and what keeps it so: counted on the model.

use std::time::Duration;

use cassmail_mail::Domain;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_simulation::cassandra::Layout;
use cassmail_store::{Accounts, Maildrops, Store as _};

use crate::support::{STORE_TIMEOUT, TestCluster, TestServer};

/// With one replica, no read has to be repeated because the nearest one is behind.
async fn single_node() -> (TestCluster, TestServer) {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = cluster.server(0).await;
    (cluster, server)
}

#[tokio::test]
async fn a_small_mail_costs_one_request_when_its_maildrop_is_known_and_two_when_not() {
    let (_, server) = single_node().await;
    let alice = server.account("alice").await;
    let deliver = async || {
        let _ = server.deliver(&[alice], 10_000).await;
    };
    assert_eq!(server.cost(deliver()).await, 2);
    for _ in 0..10 {
        assert_eq!(server.cost(deliver()).await, 1);
    }
}

#[tokio::test]
async fn the_look_up_of_a_recipient_finds_the_bucket_for_its_mail() {
    let (_, server) = single_node().await;
    let alice = server.account("alice").await;
    let deliver = async {
        server
            .store
            .look_up_for_delivery(alice)
            .await
            .expect("an answer");
        server.deliver(&[alice], 10_000).await;
    };
    assert_eq!(server.cost(deliver).await, 2);
}

#[tokio::test]
async fn a_larger_mail_costs_one_request_for_each_chunk_and_one_for_its_row() {
    let (_, server) = single_node().await;
    let alice = server.account("alice").await;
    server.deliver(&[alice], 100).await;
    for (bytes, requests) in [(100_000, 2), (250_000, 3), (1_000_000, 9)] {
        let deliver = async {
            let _ = server.deliver(&[alice], bytes).await;
        };
        assert_eq!(server.cost(deliver).await, requests, "{bytes}");
    }
}

#[tokio::test]
async fn a_mail_for_several_costs_a_row_for_each_and_two_more_if_it_is_shared() {
    let (_, server) = single_node().await;
    let mut accounts = Vec::new();
    for name in ["a", "b", "c", "d"] {
        let account = server.account(name).await;
        server.deliver(&[account], 100).await;
        accounts.push(account);
    }
    // A shared body has a head and a set of owners.
    for (bytes, requests) in [(1000, 4), (40_000, 6)] {
        let deliver = async {
            let _ = server.deliver(&accounts, bytes).await;
        };
        assert_eq!(server.cost(deliver).await, requests);
    }
}

#[tokio::test]
async fn a_poll_costs_a_look_up_and_a_bucket() {
    let (_, server) = single_node().await;
    let alice = server.account("alice").await;
    for count in [0, 100] {
        for _ in 0..count {
            server.deliver(&[alice], 100).await;
        }
        let poll = async {
            let found = server.store.look_up(alice).await.expect("an answer");
            let listed = server.store.list_inbox(alice, found.expect("alice").view);
            assert_eq!(listed.await.expect("a listing").entries.len(), count);
        };
        assert_eq!(server.cost(poll).await, 2);
    }
}

#[tokio::test]
async fn a_listed_small_mail_is_read_by_one_request_and_a_hundred_are_removed_by_four() {
    let (_, server) = single_node().await;
    let alice = server.account("alice").await;
    let mut ids = Vec::new();
    for _ in 0..100 {
        ids.push(server.deliver(&[alice], 1000).await);
    }
    server.store.list(alice.inbox()).await.expect("a listing");
    let read = async { assert_eq!(server.read(alice, ids[7]).await.expect("a body"), 1000) };
    assert_eq!(server.cost(read).await, 1);
    let remove = async {
        let removed = server
            .store
            .remove(alice.inbox(), ids.clone(), STORE_TIMEOUT)
            .await;
        assert_eq!(removed.expect("a receipt").count(), 100);
    };
    // All rows at once; then the directory, and another bucket, since this one is full of
    // tombstones.
    assert_eq!(server.cost(remove).await, 4);
}

#[tokio::test]
async fn a_body_in_chunks_leaves_nothing_behind_when_its_last_owner_removes_it() {
    let (cluster, server) = single_node().await;
    let alice = server.account("alice").await;
    let bob = server.account("bob").await;
    let own = server.deliver(&[alice], 300_000).await;
    let shared = server.deliver(&[alice, bob], 300_000).await;
    assert_eq!(cluster.count("blob", "id"), 6);
    let remove = async |account, id| {
        let removed = server.store.remove(account, vec![id], STORE_TIMEOUT).await;
        assert_eq!(removed.expect("a receipt").count(), 1);
        server.store.settled().await;
    };
    remove(alice.inbox(), own).await;
    assert_eq!(cluster.count("blob", "id"), 3);
    remove(alice.inbox(), shared).await;
    assert_eq!(cluster.count("blob", "id"), 3);
    assert_eq!(server.read(bob, shared).await.expect("a body"), 300_000);
    remove(bob.inbox(), shared).await;
    assert_eq!(cluster.count("blob", "id"), 0);
    assert_eq!(cluster.count("blob_ref", "id"), 0);
}

#[tokio::test]
async fn a_maildrop_that_was_emptied_is_cheap_again_after_an_hour() {
    let (cluster, server) = single_node().await;
    let alice = server.account("alice").await;
    for round in 0..3 {
        let mut ids = Vec::new();
        for _ in 0..300 {
            ids.push(server.deliver(&[alice], 100).await);
        }
        assert_eq!(
            server
                .store
                .list(alice.inbox())
                .await
                .expect("listed")
                .len(),
            300
        );
        let removed = server.store.remove(alice.inbox(), ids, STORE_TIMEOUT).await;
        assert_eq!(removed.expect("a receipt").count(), 300, "{round}");
        server.store.settled().await;
    }
    assert!(cluster.count("mbox_dir", "uid") >= 4);
    for minutes in [0, 61, 2, 2] {
        cluster.pass(Duration::from_mins(minutes)).await;
        assert!(
            server
                .store
                .list(alice.inbox())
                .await
                .expect("listed")
                .is_empty()
        );
        server.store.settled().await;
    }
    assert_eq!(cluster.count("mbox_dir", "uid"), 1);
    let list = async {
        let listed = server.store.list(alice.inbox()).await.expect("listed");
        assert!(listed.is_empty());
    };
    assert_eq!(server.cost(list).await, 2);
    // What comes now is found.
    let id = server.deliver(&[alice], 100).await;
    assert_eq!(
        server.store.list(alice.inbox()).await.expect("listed")[0].id,
        id
    );
}

#[tokio::test]
async fn a_new_account_costs_nine_requests() {
    let (_, server) = single_node().await;
    let create = async {
        server.account("alice").await;
    };
    assert_eq!(server.cost(create).await, 9);
}

#[tokio::test]
async fn other_listings_do_not_make_an_open_session_dearer() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = cluster
        .server_with(0, Duration::ZERO, |options| {
            options.location_cache_capacity = 1;
        })
        .await;
    let alice = server.account("alice").await;
    let bob = server.account("bob").await;
    let id = server.deliver(&[alice, bob], 100).await;

    let _session = server.store.pin_listing(alice.inbox());
    for account in [alice, bob] {
        server.list(account).await.expect("a listing");
    }

    let read = async { assert_eq!(server.read(alice, id).await.expect("a body"), 100) };
    assert_eq!(server.cost(read).await, 1);
}

#[tokio::test]
async fn a_mailbox_that_keeps_two_weeks_of_mail_is_no_dearer_after_two_years() {
    let (cluster, setup) = single_node().await;
    let alice = setup.account("alice").await;
    setup.store.close().await.expect("closed");

    let mut kept = Vec::new();
    let mut costs = Vec::new();
    for _fortnight in 0..52 {
        // Two years of heartbeats would take too long, so a node runs only while it has work.
        let server = cluster.server(0).await;
        let old = std::mem::take(&mut kept);
        server.list(alice).await.expect("a listing");
        server.remove(alice, old).await;
        for _ in 0..70 {
            kept.push(server.deliver(&[alice], 100).await);
        }
        cluster.pass(Duration::from_mins(43)).await;

        let poll = async { assert_eq!(server.list(alice).await.expect("a listing"), kept) };
        costs.push(server.cost(poll).await);
        server.store.close().await.expect("closed");
        cluster.pass(Duration::from_hours(14 * 24)).await;
    }

    // The directory and one bucket, unless a writer has left its bucket by chance.
    for quarter in costs.chunks(6) {
        assert_eq!(quarter.iter().min(), Some(&2), "{costs:?}");
    }
}

#[tokio::test]
async fn counting_for_a_cap_costs_the_same_with_more_accounts() {
    let (_, server) = single_node().await;
    let administration = server.services().administration;
    let domain: Domain = "capped.example".parse().unwrap();
    administration
        .add_domain(domain.clone(), None)
        .await
        .unwrap();

    let mut costs = Vec::new();
    for numbers in [0..5, 5..50] {
        let total = numbers.end;
        for number in numbers {
            let address = format!("user{number}@{domain}").parse().unwrap();
            let password = NewPassword::Hash("*".to_owned());
            administration
                .add_account(&address, password)
                .await
                .unwrap();
        }

        let count = async {
            let report = administration.caps(&domain).await.unwrap();
            assert_eq!(report.counts.accounts, total);
        };
        costs.push(server.cost(count).await);
    }
    assert_eq!(costs[0], costs[1]);
}
