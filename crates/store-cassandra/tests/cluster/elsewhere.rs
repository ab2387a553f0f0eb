//! What happens when another process removes messages or bodies meanwhile.

use std::sync::Arc;

use cassmail_store::{ErrorKind, Maildrops};
use cassmail_store_cassandra::Cassandra;

use crate::support::{STORE_TIMEOUT, TestServer, noise};

/// Another server on the same keyspace.
async fn other(server: &TestServer) -> Cassandra {
    let options = server.keyspace.options(Arc::clone(&server.clock));
    Cassandra::open(&options).await.expect("opening")
}

#[tokio::test]
async fn a_message_removed_by_another_process_while_it_is_read_is_missing_and_not_corrupt() {
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    let id = server.deliver(&[alice], noise(2_000_000)).await;
    let mut body = server
        .store
        .open(alice.inbox(), id)
        .await
        .expect("a reader");
    body.next().await.expect("a piece").expect("the first one");
    let other = other(&server).await;
    let removed = other.remove(alice.inbox(), vec![id], STORE_TIMEOUT).await;
    assert_eq!(removed.expect("a receipt").count(), 1);
    other.settled().await;
    let error = loop {
        match body.next().await {
            Ok(piece) => assert!(piece.is_some(), "the body cannot be whole any more"),
            Err(error) => break error,
        }
    };
    assert_eq!(error.kind(), ErrorKind::Missing, "{error:?}");
}

#[tokio::test]
async fn a_message_removed_by_another_process_cannot_be_opened() {
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    let other = other(&server).await;
    for octets in [1_000, 300_000] {
        let id = server.deliver(&[alice], noise(octets)).await;
        assert_eq!(
            server
                .store
                .list(alice.inbox())
                .await
                .expect("listed")
                .len(),
            1
        );
        let removed = other.remove(alice.inbox(), vec![id], STORE_TIMEOUT).await;
        let _ = removed.expect("a receipt");
        other.settled().await;
        let opened = server.store.open(alice.inbox(), id).await;
        let error = opened.err().expect("it is gone");
        assert_eq!(error.kind(), ErrorKind::Missing, "{error:?}");
    }
}

#[tokio::test]
async fn a_listed_message_without_its_body_is_corrupt() {
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    for octets in [1_000, 300_000] {
        let id = server.deliver(&[alice], noise(octets)).await;
        let tables = ["TRUNCATE blob", "TRUNCATE mbox_body"];
        server.keyspace.run(&tables).await;
        let opened = server.store.open(alice.inbox(), id).await;
        let error = opened.err().expect("it is lost");
        assert_eq!(error.kind(), ErrorKind::Corrupt, "{error:?}");
    }
}
