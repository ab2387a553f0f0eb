//! What the walks of a scrub read of the nodes, and what happens when that is too much for them.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_store_cassandra::scrub::{Begin, Count, Heal, Options, Scrub, ScrubEnd};
use futures_util::{StreamExt, TryStreamExt, stream};
use scylla::statement::batch::{Batch, BatchType};
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use crate::scrubbing::{options, run, said, scrub, tear_out};
use crate::support::{TestServer, contact_points, noise, replication};
use crate::wire::Wire;

/// The nodes of test clusters refuse a read that takes more than 8 MiB of their memory, also when
/// they send nothing of it to the client.
#[tokio::test]
async fn a_scrub_does_not_read_the_content_of_bodies() {
    const MAILS: usize = 40;
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    let owners = [alice];
    let session = server.keyspace.session().await;
    let (octets, mut delivered) = ("SELECT id, WRITETIME(d) FROM blob", 0);
    // How much mail it takes until a node refuses this depends on what the node has done before.
    while session.query_unpaged(octets, ()).await.is_ok() {
        assert!(delivered < 10 * MAILS, "the nodes measure nothing");
        let deliveries = (0..MAILS).map(|_| server.deliver(&owners, noise(1_000_000)));
        delivered += stream::iter(deliveries).buffer_unordered(4).count().await;
    }
    assert!(delivered >= MAILS);
    let report = scrub(&server).await;
    assert!(report.is_empty(), "{}", said(&report));
    let chunks = u64::try_from(delivered * 8).expect("fits");
    assert_eq!(report.get(Count::Chunks), chunks);
}

/// Deletes `rows` rows in each of `buckets` buckets; none of them ever existed.
async fn delete_nothing(server: &TestServer, buckets: u64, rows: u64) {
    const MAX_DELETIONS_PER_BATCH: u64 = 500;
    let session = &server.keyspace.session().await;
    let delete = "DELETE FROM mbox WHERE uid = ? AND bucket = ? AND id = ?";
    let delete = &session.prepare(delete).await.expect("a statement");
    let id = |number: u64| CqlTimeuuid::from(Uuid::from_u64_pair(number << 32 | 0x1000, 1 << 63));
    let parts = (0..buckets).flat_map(|bucket| {
        let firsts = (0..rows).step_by(usize::try_from(MAX_DELETIONS_PER_BATCH).expect("fits"));
        firsts.map(move |first| (bucket, first))
    });
    let deletions = parts.map(|(bucket, first)| async move {
        let mut batch = Batch::new(BatchType::Unlogged);
        let mut values = Vec::new();
        for row in first..rows.min(first + MAX_DELETIONS_PER_BATCH) {
            batch.append_statement(delete.clone());
            values.push((Uuid::from_u64_pair(bucket, 7), id(bucket), id(row)));
        }
        session.batch(&batch, values).await.map(drop)
    });
    let done: Result<Vec<()>, _> = stream::iter(deletions).buffered(8).try_collect().await;
    done.expect("tombstones");
}

/// A node gives up a read after 100 000 tombstones.
#[tokio::test]
async fn tombstones_do_not_keep_a_scrub_from_deleting() {
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    server.deliver(&[alice], noise(100)).await;
    let torn = server.deliver(&[alice], noise(100)).await;
    tear_out(&server, "mbox", alice, torn).await;
    delete_nothing(&server, 16, 7_000).await;
    let session = server.keyspace.session().await;
    let whole = session.query_unpaged("SELECT id FROM mbox", ()).await;
    let reports = [scrub(&server).await, {
        server.clock.advance(Duration::from_mins(61));
        scrub(&server).await
    }];
    // The next test with this keyspace reads the whole table.
    server.keyspace.run(&["TRUNCATE mbox"]).await;
    assert!(whole.is_err(), "that is not too much for a node");
    let expected = [
        "orphan_inline_bodies 1",
        "orphan_inline_bodies 1, orphan_inline_bodies_confirmed 1, orphan_inline_bodies_removed 1",
    ];
    assert_eq!(reports.each_ref().map(said), expected);
}

/// How many rows a prepared statement wants at once, if it wants pages: CQL binary protocol 4,
/// 4.1.6.
fn page_of(request: &[u8]) -> Option<usize> {
    const HAS_VALUES: usize = 0x01;
    const HAS_PAGE: usize = 0x04;
    const NO_VALUE: usize = 0x8000_0000;
    let mut rest = request;
    let mut number = |octets| {
        let (number, behind) = rest.split_at(octets);
        rest = behind;
        let add = |sum, octet: &u8| (sum << 8) | usize::from(*octet);
        number.iter().fold(0, add)
    };
    let id = number(2);
    number(id);
    let _consistency = number(2);
    let flags = number(1);
    if flags & HAS_VALUES != 0 {
        for _ in 0..number(2) {
            let length = number(4);
            number(if length < NO_VALUE { length } else { 0 });
        }
    }
    (flags & HAS_PAGE != 0).then(|| number(4))
}

/// `page_size_fail_threshold`, as cassmail recommends it.
const MAX_PAGE_SIZE: usize = 5000;

#[tokio::test]
async fn no_read_of_a_healing_scrub_is_refused_by_the_guardrail_on_pages() {
    if replication().await.0.iter().any(|(_, count)| *count > 1) {
        return skip("the driver would find the other nodes, which have no proxy");
    }
    let server = TestServer::fresh().await;
    let both = [server.account("alice").await, server.account("bob").await];
    server.deliver(&both, noise(100)).await;
    server.store.settled().await;
    let node = contact_points()[0].parse().expect("an address and a port");
    let mut wire = Wire::open(node).await;
    let through = cassmail_store_cassandra::Options {
        contact_points: vec![wire.address.to_string()],
        ..server.keyspace.options(Arc::clone(&server.clock))
    };
    let scrub = Scrub::open(&through).await.expect("opening");
    let mut requests = wire.watch();
    let heal = Options {
        heal: Heal::AllTables,
        ..options()
    };
    let report = scrub.run(heal, &mut |_| ControlFlow::Continue(())).await;
    assert!(report.expect("a report").is_empty());
    scrub.close().await;
    let mut pages = Vec::new();
    while let Ok((request, _)) = requests.try_recv() {
        pages.extend(page_of(&request.body));
    }
    assert!(pages.len() > 20, "{pages:?}");
    assert!(pages.iter().all(|page| *page <= MAX_PAGE_SIZE), "{pages:?}");
}

#[tokio::test]
async fn a_scrub_that_gives_up_does_not_end_at_the_same_place_again() {
    let server = TestServer::fresh().await;
    let mut unreadable = Vec::new();
    for n in 0..60 {
        unreadable.push(format!(
            "INSERT INTO address_by_domain (domain, shard, local, kind) \
             VALUES ('example.org', 0, 'odd{n}', 1)"
        ));
        unreadable.push(format!(
            "INSERT INTO address (domain, local, entry) VALUES ('example.org', 'odd{n}', 0xffff)"
        ));
    }
    let unreadable: Vec<&str> = unreadable.iter().map(String::as_str).collect();
    server.keyspace.run(&unreadable).await;
    let report = run(&server, options()).await;
    assert_eq!(report.end, ScrubEnd::GaveUp, "{}", said(&report));
    let resume = Options {
        begin: Begin::Resume,
        ..options()
    };
    let report = run(&server, resume).await;
    assert_eq!(report.end, ScrubEnd::Finished, "{}", said(&report));
    assert_eq!(said(&report), "failed_reads 60");
}
