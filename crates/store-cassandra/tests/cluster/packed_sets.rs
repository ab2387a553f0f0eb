//! Sets of items beside a program of schema 11, which reads and writes each set as one cell.

use std::sync::Arc;

use cassmail_mail::{AccountId, Domain};
use cassmail_store::RecordRows as _;
use cassmail_store::sets::{
    ImportDigest, ItemSet, SendingStops, StoredKey, change_sending_stops, imported_messages,
    put_imported_messages, put_signing_keys, sending_stops, signing_keys,
};
use cassmail_store_cassandra::Cassandra;

use crate::support::{Keyspace, TestServer};

/// Writes a whole set, with the statement of the older program.
pub(crate) async fn write_cell(store: &Cassandra, set: ItemSet, cell: &str) {
    let (kind, name) = set.record();
    let put = store.put_row(kind, name, cell.into()).await;
    put.expect("a change");
}

/// A set as the older program reads it.
pub(crate) async fn read_cell(store: &Cassandra, set: ItemSet) -> String {
    let (kind, name) = set.record();
    let cell = store.get_row(kind, name).await.expect("a cell");
    String::from_utf8_lossy(&cell.unwrap_or_default()).into_owned()
}

pub(crate) async fn pause(store: &Cassandra, provider: &str) {
    let pause = |stops: &mut SendingStops| stops.paused_providers.push(provider.to_owned());
    change_sending_stops(store, pause).await.expect("a change");
}

pub(crate) async fn paused(store: &Cassandra) -> Vec<String> {
    let stops = sending_stops(store).await;
    stops.expect("the stops").paused_providers
}

pub(crate) fn here() -> Domain {
    "here.example".parse().expect("a domain")
}

pub(crate) async fn selectors(store: &Cassandra) -> Vec<String> {
    let keys = signing_keys(store, &here()).await.expect("the keys");
    keys.into_iter().map(|key| key.selector).collect()
}

/// The cell of a domain with one key.
pub(crate) const OLD_KEY: &str = r#"{"keys":[{"selector":"old","created_at":2,"key":"k"}]}"#;

#[tokio::test]
async fn during_an_upgrade_both_versions_see_the_changes_of_the_other() {
    let keyspace = Keyspace::migrated_from(11).await;
    let options = keyspace.options(Arc::default());
    let store = Arc::new(Cassandra::open(&options).await.expect("opening"));

    let stops = || ItemSet::SendingStops;
    write_cell(&store, stops(), r#"{"paused_providers":["a"]}"#).await;
    pause(&store, "b").await;
    let mirror = read_cell(&store, stops()).await;
    assert_eq!(mirror, r#"{"paused_providers":["a","b"]}"#);
    // The older program resumes one provider and pauses another.
    write_cell(&store, stops(), r#"{"paused_providers":["a","c"]}"#).await;
    assert_eq!(paused(&store).await, ["a", "c"]);
    // New programs lose no change, although each of them writes the whole cell, too.
    tokio::join!(pause(&store, "d"), pause(&store, "e"), pause(&store, "f"));
    assert_eq!(paused(&store).await, ["a", "c", "d", "e", "f"]);

    // An older program in a data center that has missed the key creates another one.
    let key = StoredKey {
        selector: "published".to_owned(),
        created_at: 1,
        published_at: Some(1),
        key: "secret".to_owned(),
    };
    let put = put_signing_keys(&*store, &here(), vec![key]).await;
    put.expect("a key");
    write_cell(&store, ItemSet::SigningKeys(here()), OLD_KEY).await;
    assert_eq!(selectors(&store).await, ["published", "old"]);

    // The packed form of these records would be over 1 MiB.
    let account = AccountId::from_key([7; 16]);
    let digest = |number: u32| ImportDigest::of(&number.to_string().parse().expect("an ID"));
    let many = (0..132_000).map(digest).collect();
    let put = put_imported_messages(&*store, account, &many).await;
    put.expect("records");
    let stored = imported_messages(&*store, account).await.expect("records");
    assert!(stored == many, "{} records", stored.len());
    let mirror = read_cell(&store, ItemSet::ImportedMessages(account)).await;
    assert_eq!(mirror, "");
}

#[tokio::test]
async fn the_cells_of_a_restored_snapshot_are_read_after_the_upgrade() {
    let server = TestServer::fresh().await;
    let (store, stops) = (&server.store, || ItemSet::SendingStops);
    write_cell(store, stops(), r#"{"paused_providers":["a"]}"#).await;
    assert_eq!(paused(store).await, ["a"]);
    pause(store, "b").await;
    assert_eq!(paused(store).await, ["a", "b"]);
    assert_eq!(read_cell(store, stops()).await, "");
}
