//! What the model does in outages that are too long or too large for a test on a real cluster.

use std::sync::Arc;
use std::time::Duration;

use cassmail_simulation::cassandra::{
    Client, Cql, CqlValue, Failure, Fault, Layout, NodeState, Outcome, Request,
};
use cassmail_store_cassandra::connection::{ConsistencyProfile, Paging};
use parking_lot::Mutex;
use scylla::value::{MaybeUnset, Row};

use crate::support::{TWO_BY_FOUR, TestCluster};

/// After this time all nodes have noticed a change, and all hints have arrived.
const CONVERGENCE_TIME: Duration = Duration::from_mins(1);

const DAY: Duration = Duration::from_hours(24);

fn connect(cluster: &TestCluster, data_center: usize) -> Client {
    let clock = Arc::new(cluster.clock.clone());
    cluster.model.connect(data_center, clock)
}

fn text(text: &str) -> CqlValue {
    CqlValue::Text(text.to_owned())
}

/// Writes at a quorum of the client's data center; returns whether that was acknowledged.
async fn write(client: &Client, cql: Cql, values: &[CqlValue]) -> bool {
    let change = [(cql, values.iter().cloned().map(MaybeUnset::Set).collect())];
    let connection = client.connection();
    connection
        .write(ConsistencyProfile::WriteLocal, &change)
        .await
        .is_ok()
}

async fn put(client: &Client, key: &str) -> bool {
    write(
        client,
        Cql::PutMeta,
        &[text(key), text("x"), CqlValue::BigInt(1)],
    )
    .await
}

/// The number of rows that a read finds; `None` if it fails.
async fn count(
    client: &Client,
    profile: ConsistencyProfile,
    cql: Cql,
    key: &[CqlValue],
) -> Option<usize> {
    let key = key.iter().cloned().map(MaybeUnset::Set).collect();
    let connection = client.connection();
    let page = connection
        .read(profile, cql, &key, Paging::Off)
        .await
        .ok()?;
    Some(page.rows.deserialize::<Row>().expect("rows").len())
}

async fn has(client: &Client, profile: ConsistencyProfile, key: &str) -> bool {
    count(client, profile, Cql::ReadMeta, &[text(key)]).await == Some(1)
}

#[tokio::test]
async fn hints_cover_three_hours_of_a_cut_and_a_repair_the_rest() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let (here, there) = (connect(&cluster, 0), connect(&cluster, 1));
    cluster.model.cut(1);
    for key in ["early", "late"] {
        cluster.pass(Duration::from_hours(2)).await;
        assert!(put(&here, key).await);
    }
    cluster.model.heal(1);
    cluster.pass(CONVERGENCE_TIME).await;
    assert!(has(&there, ConsistencyProfile::Read, "early").await);
    assert!(!has(&there, ConsistencyProfile::Read, "late").await);
    assert_eq!(cluster.model.counters().replayed_hints, 3);
    assert_eq!(cluster.model.disagreements().len(), 1);
    cluster.pass(7 * DAY).await;
    assert_eq!(cluster.model.disagreements(), []);
    assert!(has(&there, ConsistencyProfile::Read, "late").await);
}

#[tokio::test]
async fn a_hint_expires_after_a_day() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    cluster.model.cut(1);
    assert!(put(&connect(&cluster, 0), "key").await);
    cluster.pass(DAY + CONVERGENCE_TIME).await;
    cluster.model.heal(1);
    cluster.pass(CONVERGENCE_TIME).await;
    assert!(!has(&connect(&cluster, 1), ConsistencyProfile::Read, "key").await);
}

#[tokio::test]
async fn a_deleted_row_comes_back_after_a_cut_longer_than_gc_grace() {
    for (days, comes_back) in [(9, false), (11, true)] {
        let cluster = TestCluster::new(1, TWO_BY_FOUR);
        let here = connect(&cluster, 0);
        assert!(put(&here, "key").await);
        cluster.model.cut(1);
        assert!(write(&here, Cql::DropLease, &[CqlValue::BigInt(2), text("key")]).await);
        cluster.pass(days * DAY).await;
        cluster.model.heal(1);
        cluster.pass(CONVERGENCE_TIME).await;
        assert_eq!(
            has(&here, ConsistencyProfile::Proof, "key").await,
            comes_back
        );
        assert_eq!(cluster.model.counters().purged_tombstones > 0, comes_back);
    }
}

#[tokio::test]
async fn half_of_a_large_ring_serves_some_keys_and_no_scan() {
    let layout = Layout {
        data_centers: 1,
        nodes: 12,
        replicas: 3,
    };
    let cluster = TestCluster::new(1, layout);
    let client = connect(&cluster, 0);
    (0..6).for_each(|node| cluster.model.set_node(node, NodeState::Down));
    cluster.pass(CONVERGENCE_TIME).await;
    let mut written = 0;
    for key in 0..100 {
        written += usize::from(put(&client, &key.to_string()).await);
    }
    assert!((10..90).contains(&written), "{written}");
    assert_eq!(
        count(&client, ConsistencyProfile::Walk, Cql::ReadFacts, &[]).await,
        None
    );
    cluster.model.calm();
    cluster.pass(CONVERGENCE_TIME).await;
    let versions = TestCluster::new(1, layout).count("meta", "k");
    let found = count(&client, ConsistencyProfile::Walk, Cql::ReadFacts, &[]).await;
    assert_eq!(found, Some(versions + written));
}

#[tokio::test]
async fn a_late_write_arrives_after_its_sender_has_given_up() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let client = connect(&cluster, 0);
    client.inject(
        Fault::new(Failure::Late(CONVERGENCE_TIME))
            .writes()
            .partition("late"),
    );
    assert!(put(&client, "other").await);
    assert!(!put(&client, "late").await);
    assert!(!has(&client, ConsistencyProfile::Read, "late").await);
    cluster.pass(CONVERGENCE_TIME).await;
    assert!(has(&client, ConsistencyProfile::Read, "late").await);
    assert_eq!(cluster.model.counters().late_writes, 1);
}

/// The requests of a client while a node is slow and another one dies.
async fn history(seed: u64) -> Vec<Request> {
    let cluster = TestCluster::new(seed, TWO_BY_FOUR);
    let requests = Arc::new(Mutex::new(Vec::new()));
    let observed = Arc::clone(&requests);
    let observe = move |request: &Request| observed.lock().push(*request);
    cluster.model.observe(observe);
    cluster
        .model
        .set_node(0, NodeState::Slow(Duration::from_secs(3)));
    cluster.model.set_node(1, NodeState::Down);
    let client = connect(&cluster, 0);
    for key in (0..50).map(|key| key.to_string()) {
        put(&client, &key).await;
        has(&client, ConsistencyProfile::Read, &key).await;
    }
    requests.lock().clone()
}

#[tokio::test]
async fn the_seed_decides_the_history() {
    let first = history(1).await;
    for outcome in [Outcome::Done, Outcome::TimedOut] {
        assert!(first.iter().any(|request| request.outcome == outcome));
    }
    assert_eq!(history(1).await, first);
    assert_ne!(history(2).await, first);
}
