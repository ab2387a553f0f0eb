//! New nodes beside those of schema 11, whose reads and writes the tests make themselves.

use std::time::Duration;

use cassmail_mail::Clock;
use cassmail_simulation::cassandra::{Failure, Fault};
use cassmail_store::sets::{ItemSet, SendingStops, change_sending_stops, sending_stops};
use cassmail_store::{RecordRows as _, StoreResult};
use cassmail_store_cassandra::FinishError;
use scylla::value::CqlValue;
use uuid::Uuid;

use crate::support::{TWO_BY_FOUR, TestCluster, TestServer};

async fn pause(server: &TestServer, provider: &str) -> StoreResult<()> {
    let pause = |stops: &mut SendingStops| stops.paused_providers.push(provider.to_owned());
    change_sending_stops(&server.store, pause).await.map(drop)
}

/// The stops as an older node reads them.
async fn packed_stops(server: &TestServer) -> String {
    let (kind, name) = ItemSet::SendingStops.record();
    let cell = server.store.get_row(kind, name).await.expect("a read");
    String::from_utf8(cell.unwrap_or_default()).expect("text")
}

fn without_mirror() -> Fault {
    Fault::new(Failure::Unavailable).writes().table("worker")
}

#[tokio::test]
async fn a_repeated_stop_is_acknowledged_only_when_older_nodes_see_it() {
    let cluster = TestCluster::upgrading(1, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    server.client.inject(without_mirror());
    assert!(pause(&server, "a").await.is_err());
    assert!(pause(&server, "a").await.is_err());
    server.client.calm();
    pause(&server, "a").await.expect("a change");
    assert_eq!(packed_stops(&server).await, r#"{"paused_providers":["a"]}"#);
}

#[tokio::test]
async fn a_read_shows_older_nodes_a_stop_whose_writer_has_failed() {
    let cluster = TestCluster::upgrading(2, TWO_BY_FOUR);
    let (failing, other) = (cluster.server(0).await, cluster.server(0).await);
    failing.client.inject(without_mirror());
    assert!(pause(&failing, "a").await.is_err());
    for (server, packed) in [(&failing, ""), (&other, r#"{"paused_providers":["a"]}"#)] {
        let stops = sending_stops(&server.store).await.expect("the stops");
        assert_eq!(stops.paused_providers, ["a"]);
        assert_eq!(packed_stops(server).await, packed);
    }
}

#[tokio::test]
async fn older_nodes_see_both_of_two_stops_that_are_made_at_once() {
    for seed in 0..20 {
        let cluster = TestCluster::upgrading(seed, TWO_BY_FOUR);
        let (one, other) = (cluster.server(0).await, cluster.server(0).await);
        tokio::try_join!(pause(&one, "a"), pause(&other, "b")).expect("two changes");
        let both = r#"{"paused_providers":["a","b"]}"#;
        assert_eq!(packed_stops(&one).await, both, "seed {seed}");
    }
}

/// Writes what a node of schema 11 leaves when it falls silent now, or stops in order.
fn leave_older_node(cluster: &TestCluster, node: Uuid, stops_in_order: bool) {
    let now = i64::try_from(cluster.clock.wall().as_micros()).expect("a time");
    let (node, beat) = (CqlValue::Uuid(node), now / 1000);
    cluster.model.query(
        "INSERT INTO node (dc, node, beat, version, stopped) VALUES (?, ?, ?, ?, ?) \
         USING TIMESTAMP ?",
        &[
            CqlValue::Text("dc1".to_owned()),
            node.clone(),
            CqlValue::BigInt(beat),
            CqlValue::Int(2),
            CqlValue::Boolean(stops_in_order),
            CqlValue::BigInt(beat * 1000),
        ],
    );
    let mark = beat / 60_000 + i64::from(stops_in_order);
    cluster.model.query(
        "INSERT INTO spool_mark (node, low_slot) VALUES (?, ?) USING TIMESTAMP ?",
        &[node, CqlValue::BigInt(mark), CqlValue::BigInt(now)],
    );
}

#[tokio::test]
async fn an_older_node_that_was_only_found_dead_has_to_be_named() {
    // The neighbour finds it dead during the command, or before.
    for silence in [80, 300] {
        let cluster = TestCluster::upgrading(3, TWO_BY_FOUR);
        let server = cluster.server(0).await;
        let (silent, stopped) = (Uuid::from_u128(1), Uuid::from_u128(2));
        leave_older_node(&cluster, silent, false);
        leave_older_node(&cluster, stopped, true);
        cluster.pass(Duration::from_secs(silence)).await;
        let refused = server.store.finish_upgrade(&[]).await;
        let Err(FinishError::OlderNodes(nodes)) = refused else {
            panic!("after {silence} s: {refused:?}");
        };
        let ids: Vec<_> = nodes.iter().map(|node| node.id).collect();
        assert_eq!(ids, [silent]);
        server.store.finish_upgrade(&ids).await.expect("the end");
    }
}
