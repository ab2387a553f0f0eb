//! New mail that an administrator defers, on a real Cassandra.

use cassmail_mail::Clock as _;
use cassmail_store::{ErrorKind, Health, Maildrops, Reason, Store};
use cassmail_store_cassandra::Cassandra;

use crate::support::{STORE_TIMEOUT, TestServer, noise};

async fn refusal(server: &TestServer) -> Option<ErrorKind> {
    let id = server.minter.mint(server.clock.wall());
    let begun = server.store.begin(id).await;
    begun.err().map(|error| error.kind())
}

#[tokio::test]
async fn mail_is_deferred_on_all_nodes_until_an_operator_ends_it_and_removal_goes_on() {
    let server = TestServer::fresh().await;
    let alice = server.account("alice").await;
    let id = server.deliver(&[alice], noise(100)).await;
    let options = server.keyspace.options(server.clock.clone());
    let operator = Cassandra::open(&options).await.expect("opening");
    for _ in 0..2 {
        operator.defer_mail(true).await.expect("a change");
        server.store.sweep().await.expect("a sweep");
        assert_eq!(server.store.health(), Health::Full);
        let full = ErrorKind::Unavailable(Reason::Full);
        assert_eq!(refusal(&server).await, Some(full));
        let later = Cassandra::open(&options).await.expect("opening");
        assert_eq!(later.health(), Health::Full, "from the first moment on");

        operator.defer_mail(false).await.expect("a change");
        server.store.sweep().await.expect("a sweep");
        assert_eq!(server.store.health(), Health::Healthy);
        assert_eq!(refusal(&server).await, None);
    }
    operator.defer_mail(true).await.expect("a change");
    server.store.sweep().await.expect("a sweep");
    let removed = server
        .store
        .remove(alice.inbox(), vec![id], STORE_TIMEOUT)
        .await;
    assert_eq!(removed.expect("a receipt").count(), 1);
    operator.defer_mail(false).await.expect("a change");
}
