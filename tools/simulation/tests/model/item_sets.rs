//! Sets of items, and the end of an upgrade, while data centers are cut off from each other.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cassmail_mail::{AccountId, Domain};
use cassmail_simulation::cassandra::{Cql, Layout};
use cassmail_store::sets::{
    ImportDigest, ImportedMessages, SendingStops, StoredKey, TlsDay, add_tls_sessions,
    change_sending_stops, put_removed_imports, put_signing_keys, removed_imports_among,
    sending_stops, signing_keys, signing_keys_everywhere, tls_sessions,
};
use cassmail_store_cassandra::FinishError;

use crate::support::{TWO_BY_FOUR, TestCluster};

/// After this time all nodes have noticed a change, and all hints have arrived.
const CONVERGENCE_TIME: Duration = Duration::from_mins(2);

async fn cut(cluster: &TestCluster) {
    cluster.model.cut(1);
    cluster.pass(CONVERGENCE_TIME).await;
}

async fn heal(cluster: &TestCluster) {
    cluster.model.heal(1);
    cluster.pass(CONVERGENCE_TIME).await;
}

#[tokio::test]
async fn the_stops_of_both_sides_of_a_cut_are_kept() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let servers = [cluster.server(0).await, cluster.server(1).await];
    cut(&cluster).await;
    for (server, provider) in servers.iter().zip(["a", "b"]) {
        let pause = |stops: &mut SendingStops| stops.paused_providers.push(provider.to_owned());
        let changed = change_sending_stops(&server.store, pause).await;
        changed.expect("a change");
    }
    heal(&cluster).await;
    for server in &servers {
        let stops = sending_stops(&server.store).await.expect("the stops");
        assert_eq!(stops.paused_providers, ["a", "b"]);
    }
}

#[tokio::test]
async fn a_signing_key_that_a_data_center_has_missed_is_found_before_another_is_created() {
    let cluster = TestCluster::new(2, TWO_BY_FOUR);
    let (here, there) = (cluster.server(0).await, cluster.server(1).await);
    let domain: Domain = "here.example".parse().expect("a domain");
    let keys = vec![StoredKey {
        selector: "published".to_owned(),
        created_at: 1,
        published_at: Some(2),
        key: "secret".to_owned(),
    }];
    cluster.model.set_hints(false);
    cut(&cluster).await;
    let put = put_signing_keys(&here.store, &domain, keys.clone()).await;
    put.expect("a key");
    // With its process ends the memory of what has to be healed.
    here.store.abandon().await;
    let everywhere = || signing_keys_everywhere(&there.store, &domain);
    let local = || signing_keys(&there.store, &domain);
    assert!(everywhere().await.is_err());

    heal(&cluster).await;
    assert_eq!(local().await.expect("a read"), []);
    assert_eq!(everywhere().await.expect("a read"), keys);
    assert_eq!(local().await.expect("a read"), keys);
}

#[tokio::test]
async fn an_upgrade_is_not_finished_while_a_data_center_is_away() {
    let cluster = TestCluster::new(3, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    cut(&cluster).await;
    let refused = server.store.finish_upgrade(&[]).await;
    assert!(matches!(refused, Err(FinishError::Store(_))), "{refused:?}");
    heal(&cluster).await;
    server.store.finish_upgrade(&[]).await.expect("the end");
}

#[tokio::test]
async fn the_notes_of_listed_imports_are_found_without_reading_all_others() {
    let cluster = TestCluster::new(4, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    let account = AccountId::from_key([7; 16]);
    let digest = |number: u32| ImportDigest::of(&number.to_string().parse().expect("an ID"));
    let removed: ImportedMessages = (0..3000).map(digest).collect();
    let noted = put_removed_imports(&server.store, account, &removed).await;
    noted.expect("notes");
    // Reading all records would take 30 requests.
    cluster.model.set_max_page_size(100);
    let requests = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&requests);
    cluster.model.observe(move |request| {
        counted.fetch_add(usize::from(request.table == "item"), Ordering::Relaxed);
    });
    let listed = [2999, 3000].map(digest).into();
    let found = removed_imports_among(&server.store, account, &listed).await;
    assert_eq!(found.expect("notes"), [digest(2999)].into());
    assert!((1..=3).contains(&requests.load(Ordering::Relaxed)));
}

#[tokio::test]
async fn a_process_adds_tls_sessions_without_reading_those_of_others_but_once_a_day() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let ahead = cluster.server_ahead(0, Duration::from_hours(1)).await;
    let server = cluster.server(0).await;
    let counts = |domain: &str| TlsDay {
        day: 7,
        domain: domain.parse().expect("a domain"),
        is_reported: false,
        policies: Vec::new(),
    };
    for (writer, domain) in [(1, "a.example"), (2, "b.example")] {
        let added = add_tls_sessions(&ahead.store, writer, vec![counts(domain)]);
        added.await.expect("adding");
    }
    let reads = cluster.model.requests(Cql::ReadItems);
    // The change wins although the clock is behind now.
    let added = add_tls_sessions(&server.store, 2, vec![counts("c.example")]);
    added.await.expect("adding");
    assert_eq!(cluster.model.requests(Cql::ReadItems), reads);
    let all = tls_sessions(&server.store).await.expect("the counts");
    assert_eq!(all, ["a.example", "b.example", "c.example"].map(counts));
}
