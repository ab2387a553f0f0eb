//! How long rows are kept that no process deletes, and that others read again and again.

use std::time::Duration;

use cassmail_store::Store;
use cassmail_store_cassandra::Cassandra;

use crate::support::{TestServer, send_mail, watch};

const DAY: i32 = 24 * 60 * 60;

/// One copy of all beats.
const BEATS: &str = "node WHERE dc = 'dc1'";

/// The times to live of a column, in seconds, sorted.
async fn lifetimes(server: &TestServer, column: &str, table: &str) -> Vec<i32> {
    let session = server.keyspace.session().await;
    let select = format!("SELECT TTL({column}) FROM {table}");
    let found = session.query_unpaged(select, ()).await.expect("rows");
    let found = found.into_rows_result().expect("rows");
    let rows = found.rows::<(Option<i32>,)>().expect("rows");
    let mut lifetimes: Vec<_> = rows.filter_map(|row| row.expect("a row").0).collect();
    lifetimes.sort_unstable();
    lifetimes
}

#[tokio::test]
async fn the_beat_of_a_node_that_ended_in_order_is_kept_for_a_day() {
    let server = TestServer::fresh().await;
    send_mail(&server.store);
    server.store.sweep().await.expect("a beat");
    let living = lifetimes(&server, "beat", BEATS).await;
    assert!(living[0] > 29 * DAY, "{living:?}");
    server.store.close().await.expect("closing");
    server.store.settled().await;
    // Any column would keep the row.
    for column in ["addr", "beat", "version", "sends", "stopped", "queue_role"] {
        let ended = lifetimes(&server, column, BEATS).await;
        assert!(ended.len() == 1 && ended[0] <= DAY, "{column}: {ended:?}");
    }
}

#[tokio::test]
async fn the_beat_of_a_dead_node_is_kept_for_a_day_once_nothing_is_left_to_do() {
    let server = TestServer::fresh().await;
    server.store.sweep().await.expect("a beat");
    server.store.abandon().await;
    let options = server.keyspace.options(server.clock.clone());
    let successor = Cassandra::open(&options).await.expect("opening");
    // A first look; a sweep; another one for what came late.
    for (minutes, seconds, is_kept) in [(0, 0, true), (0, 120, true), (61, 0, false)] {
        server.clock.advance(Duration::from_mins(minutes));
        watch(&server.clock, seconds, &[&successor]).await;
        successor.settled().await;
        let lifetimes = lifetimes(&server, "beat", BEATS).await;
        assert_eq!(lifetimes.len(), 2, "the successor has one, too");
        assert_eq!(lifetimes[0] > 29 * DAY, is_kept, "{minutes}: {lifetimes:?}");
    }
}
