//! Creating a keyspace, opening it, refusing a wrong one: on a real Cassandra.

use std::sync::Arc;

use crate::support::{OffsetClock, contact_points, options_for, replication};
use cassmail_store::Records as _;
use cassmail_store::directory::DomainEntry;
use cassmail_store_cassandra::{Cassandra, OpenError, Options, init};

fn options(keyspace: &str) -> Options {
    let keyspace = format!("{keyspace}_{}", std::process::id());
    options_for(
        contact_points(),
        "dc1",
        &keyspace,
        Arc::new(OffsetClock::default()),
    )
}

#[tokio::test]
async fn two_processes_that_create_a_keyspace_at_once_create_one() {
    let options = options("twice");
    let replication = replication().await;
    let (first, second) = tokio::join!(init(&options, &replication), init(&options, &replication));
    first.expect("a schema");
    second.expect("a schema");
    init(&options, &replication).await.expect("again");
    let store = Cassandra::open(&options).await.expect("opening");
    let entry = DomainEntry::new("example.org".parse().expect("a domain"));
    store.put_record(&entry).await.expect("a change");
    let other = Cassandra::open(&options).await.expect("opening");
    let domains = other.list_records::<DomainEntry>().await;
    assert_eq!(domains.expect("the domains"), [entry]);
}

#[tokio::test]
async fn a_keyspace_without_tables_is_not_opened() {
    let opened = Cassandra::open(&options("nothing")).await;
    let error = opened.err().expect("nothing is there");
    assert!(matches!(
        error,
        OpenError::Connect { .. } | OpenError::NoSchema { .. }
    ));
}

#[tokio::test]
async fn a_failed_connection_names_the_contact_points() {
    let options = Options {
        contact_points: vec!["127.0.0.1:1".to_owned()],
        ..options("nowhere")
    };
    let error = Cassandra::open(&options).await.err().expect("an error");
    let said = "failed to connect to Cassandra at 127.0.0.1:1";
    assert_eq!(error.to_string(), said);
}
