//! How many rows a bucket gets, however slowly they come and however many processes write.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, IdMinter, NodeId};
use cassmail_store::Maildrops;
use cassmail_store_cassandra::Cassandra;
use scylla::value::CqlTimeuuid;

use crate::support::{Keyspace, STORE_TIMEOUT, TestServer, deliver, noise, with_ids_of};

/// How many rows each bucket has.
async fn rows(keyspace: &Keyspace) -> BTreeMap<CqlTimeuuid, usize> {
    let session = keyspace.session().await;
    let select = "SELECT bucket, id FROM mbox";
    let found = session.query_unpaged(select, ()).await.expect("rows");
    let found = found.into_rows_result().expect("rows");
    let mut buckets = BTreeMap::new();
    for row in found.rows::<(CqlTimeuuid, CqlTimeuuid)>().expect("rows") {
        let (bucket, _) = row.expect("a row");
        *buckets.entry(bucket).or_default() += 1;
    }
    buckets
}

#[tokio::test]
async fn a_bucket_gets_some_hundred_rows_however_slowly_they_come() {
    const HOURS: usize = 3;
    const MAILS_AN_HOUR: usize = 600;
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    for _ in 0..HOURS * MAILS_AN_HOUR {
        server.deliver(&[alice], noise(100)).await;
        server.clock.advance(Duration::from_secs(6));
    }
    let rows: Vec<_> = rows(&server.keyspace).await.into_values().collect();
    assert_eq!(rows.iter().sum::<usize>(), HOURS * MAILS_AN_HOUR);
    assert!(rows.iter().all(|rows| *rows <= 1000), "{rows:?}");
}

#[tokio::test]
async fn large_bodies_fill_a_bucket_sooner() {
    const MAILS: usize = 600;
    const BODY_SIZE: usize = 30_000;
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    for _ in 0..MAILS {
        server.deliver(&[alice], noise(BODY_SIZE)).await;
        server.clock.advance(Duration::from_mins(1));
    }
    let rows: Vec<_> = rows(&server.keyspace).await.into_values().collect();
    assert_eq!(rows.iter().sum::<usize>(), MAILS);
    assert!(rows.iter().all(|rows| *rows <= 400), "{rows:?}");
}

/// Many processes deliver to a mailbox, and every hour one of them empties it.
#[tokio::test]
async fn a_bucket_that_is_emptied_by_many_processes_is_left_soon() {
    const PROCESSES: u64 = 20;
    const HOURS: usize = 30;
    const QUARTERS: usize = 4;
    const MAILS: usize = 12;
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    let mut processes = Vec::new();
    for n in 1..=PROCESSES {
        processes.push(OtherProcess::open(&server, n).await);
    }
    let mut in_turn = processes.iter().cycle();
    let mut all = BTreeMap::<_, usize>::new();
    for _ in 0..HOURS {
        for _ in 0..QUARTERS {
            for process in in_turn.by_ref().take(MAILS) {
                let id = process.minter.mint(server.clock.wall());
                deliver(&process.store, id, &[alice], noise(100)).await;
            }
            server.clock.advance(Duration::from_mins(15));
        }
        for (bucket, rows) in rows(&server.keyspace).await {
            *all.entry(bucket).or_default() += rows;
        }
        let store = &in_turn.next().expect("it goes round").store;
        let listed = store.list(alice.inbox()).await.expect("a listing");
        assert_eq!(listed.len(), QUARTERS * MAILS);
        let ids = listed.into_iter().map(|entry| entry.id).collect();
        let removed = store.remove(alice.inbox(), ids, STORE_TIMEOUT).await;
        assert_eq!(removed.expect("a receipt").count(), QUARTERS * MAILS);
        store.settled().await;
    }
    let all: Vec<_> = all.into_values().collect();
    assert_eq!(all.iter().sum::<usize>(), HOURS * QUARTERS * MAILS);
    assert!(all.iter().all(|rows| *rows <= 700), "{all:?}");
}

/// Another process that writes to the keyspace of a server.
struct OtherProcess {
    store: Cassandra,
    minter: IdMinter,
}

impl OtherProcess {
    async fn open(server: &TestServer, n: u64) -> Self {
        let node = NodeId::from_random(n);
        let options = server.keyspace.options(Arc::clone(&server.clock));
        let options = with_ids_of(node, options);
        Self {
            store: Cassandra::open(&options).await.expect("opening"),
            minter: IdMinter::new(node),
        }
    }
}
