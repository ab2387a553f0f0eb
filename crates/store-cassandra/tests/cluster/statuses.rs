//! What the nodes of a cluster tell each other about their queues.

use std::time::Duration;

use cassmail_store::Store as _;
use cassmail_store::queue::{NodeStatuses, OtherStatuses};
use cassmail_store_cassandra::Cassandra;

use crate::succession::{next_to, pass, queue};
use crate::support::{TestServer, noise, send_mail};

/// Two nodes that send mail and know of each other.
async fn pair() -> (TestServer, Cassandra) {
    let server = TestServer::fresh().await;
    send_mail(&server.store);
    let other = next_to(&server).await;
    pass(&server, &[0, 10], &[&server.store, &other]).await;
    (server, other)
}

async fn read(node: &Cassandra) -> OtherStatuses {
    node.other_statuses().await.expect("the statuses")
}

fn statuses(statuses: &[&str], missing: usize) -> OtherStatuses {
    OtherStatuses {
        statuses: statuses.iter().map(|status| (*status).into()).collect(),
        missing,
    }
}

#[tokio::test]
async fn a_node_reads_the_last_status_of_each_other_node() {
    let (server, other) = pair().await;
    assert_eq!(read(&other).await, statuses(&[], 1), "it has written none");
    let write = async {
        for status in ["first", "last"] {
            server.clock.advance(Duration::from_secs(1));
            let written = server.store.put_status(status.into()).await;
            written.expect("written");
        }
    };
    assert_eq!(server.cost(write).await, 2);
    assert_eq!(read(&other).await, statuses(&["last"], 0));
    assert_eq!(read(&server.store).await, statuses(&[], 1));
}

#[tokio::test]
async fn the_status_of_a_node_that_has_stopped_does_not_count() {
    let (server, other) = pair().await;
    let written = server.store.put_status("waiting".into()).await;
    written.expect("written");
    server.store.close().await.expect("closing");
    pass(&server, &[0], &[&other]).await;
    assert_eq!(read(&other).await, statuses(&[], 0));
}

#[tokio::test]
async fn the_status_of_a_dead_node_counts_until_its_queue_is_taken_over() {
    let (server, other) = pair().await;
    queue(&server, noise(1000)).await;
    let written = server.store.put_status("waiting".into()).await;
    written.expect("written");
    pass(&server, &[0], &[&other]).await;
    server.store.abandon().await;
    pass(&server, &[80], &[&other]).await;
    assert_eq!(read(&other).await, statuses(&["waiting"], 0));
    pass(&server, &[20, 0], &[&other]).await;
    assert_eq!(read(&other).await, statuses(&[], 0));
}
