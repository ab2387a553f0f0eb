//! Finishes an upgrade, and refuses what older nodes would misread until then.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock as _, IdMinter, NodeId};
use cassmail_store::directory::{AccountState, DomainEntry, Profile};
use cassmail_store::sets::ItemSet;
use cassmail_store::{
    Accounts as _, Feature, ListedKind, RecordRows as _, Records as _, Store as _,
};
use cassmail_store_cassandra::{
    Cassandra, FIRST_HEARTBEAT_TIMEOUT, FinishError, OlderNode, init, init_for_restore,
};
use uuid::Uuid;

use crate::packed_sets::{OLD_KEY, here, pause, paused, read_cell, selectors, write_cell};
use crate::succession::submit;
use crate::support::{Keyspace, OffsetClock, SCHEMA, TestServer, noise, replication, version_row};

const OLD_NODE: Uuid = Uuid::from_u128(1);

/// A keyspace after `store migrate --yes`.
struct Upgrade {
    keyspace: Keyspace,
    clock: Arc<OffsetClock>,
    store: Cassandra,
}

impl Upgrade {
    async fn from_schema(oldest: usize) -> Self {
        let keyspace = Keyspace::migrated_from(oldest).await;
        let clock = Arc::new(OffsetClock::default());
        let store = Cassandra::open(&keyspace.options(Arc::clone(&clock))).await;
        Self {
            keyspace,
            clock,
            store: store.expect("opening"),
        }
    }

    /// An upgrade from a version whose own upgrade was finished.
    async fn from_finished(schema: usize) -> Self {
        let upgrade = Self::from_schema(schema).await;
        let finished = version_row("finished", schema);
        upgrade.keyspace.run(&[&finished]).await;
        let is_known = upgrade.store.all_nodes_know(Feature::ItemRows).await;
        assert!(is_known.expect("a read"));
        upgrade
    }

    /// Writes a heartbeat of [`OLD_NODE`], with its version as CQL writes it.
    async fn beat(&self, version: &str) {
        let now = self.clock.wall().as_micros();
        let beat = format!(
            "INSERT INTO node (dc, node, beat, version, stopped) \
             VALUES ('dc1', {OLD_NODE}, {}, {version}, false) USING TIMESTAMP {now}",
            now / 1000
        );
        self.keyspace.run(&[&beat]).await;
    }

    /// The version that programs up to schema 11 compare with their own.
    async fn oldest(&self) -> String {
        let session = self.keyspace.session().await;
        let found = session.query_unpaged("SELECT v FROM meta WHERE k = 'schema'", ());
        let found = found.await.expect("a version").into_rows_result();
        let found = found.expect("rows").single_row::<(String,)>();
        found.expect("a version").0
    }

    /// Finishes the upgrade; `meanwhile` happens after older programs were kept from starting.
    async fn finish(
        &self,
        dead: &[Uuid],
        meanwhile: impl Future<Output = ()>,
    ) -> Result<(), FinishError> {
        let pass_time = async {
            while self.oldest().await != SCHEMA.to_string() {}
            meanwhile.await;
            for _ in 0..600 {
                self.clock.advance(FIRST_HEARTBEAT_TIMEOUT / 30);
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        tokio::select! {
            finished = self.store.finish_upgrade(dead) => finished,
            () = pass_time => panic!("the upgrade does not end"),
        }
    }
}

fn ids(nodes: &[OlderNode]) -> Vec<Uuid> {
    nodes.iter().map(|node| node.id).collect()
}

#[tokio::test]
async fn an_upgrade_is_finished_only_when_no_older_node_lives() {
    let upgrade = Upgrade::from_schema(11).await;
    let store = &upgrade.store;
    let options = upgrade.keyspace.options(Arc::clone(&upgrade.clock));
    init(&options, &replication().await).await.expect("init");
    upgrade.beat("2").await;
    let refused = store.finish_upgrade(&[]).await;
    assert!(matches!(&refused, Err(FinishError::OlderNodes(nodes)) if ids(nodes) == [OLD_NODE]));
    assert_eq!(upgrade.oldest().await, "11");

    let refused = upgrade
        .finish(&[OLD_NODE], Box::pin(upgrade.beat("2")))
        .await;
    assert!(matches!(&refused, Err(FinishError::LateNodes(nodes)) if ids(nodes) == [OLD_NODE]));
    assert!(!store.is_upgrade_finished());

    pause(store, "resumed").await;
    let stops = r#"{"paused_providers":["a"]}"#;
    write_cell(store, ItemSet::SendingStops, stops).await;
    write_cell(store, ItemSet::SigningKeys(here()), OLD_KEY).await;
    // More than a page of the table.
    for number in 0..40 {
        let domain = format!("{number}.example").parse().expect("a domain");
        write_cell(store, ItemSet::SigningKeys(domain), OLD_KEY).await;
    }
    let finished = upgrade.finish(&[OLD_NODE], async {}).await;
    finished.expect("the end of the upgrade");
    assert!(store.is_upgrade_finished());
    assert_eq!(read_cell(store, ItemSet::SigningKeys(here())).await, "");
    assert_eq!(upgrade.keyspace.count("item").await, 43);
    upgrade.keyspace.run(&["TRUNCATE worker"]).await;
    assert_eq!(paused(store).await, ["a"]);
    assert_eq!(selectors(store).await, ["old"]);
}

#[tokio::test]
async fn a_node_that_starts_just_before_older_ones_are_kept_out_is_noticed() {
    let upgrade = Upgrade::from_schema(11).await;
    let refused = upgrade.finish(&[], Box::pin(upgrade.beat("2"))).await;
    assert!(matches!(&refused, Err(FinishError::LateNodes(nodes)) if ids(nodes) == [OLD_NODE]));
    assert!(!upgrade.store.is_upgrade_finished());
}

#[tokio::test]
async fn settings_are_restricted_while_a_node_of_schema_9_lives() {
    let upgrade = Upgrade::from_schema(11).await;
    let restriction = async || upgrade.store.upgrade_restriction().await.expect("a read");
    upgrade.beat("2").await;
    assert_eq!(restriction().await, None);
    upgrade.beat("null").await;
    let reason = restriction().await.expect("a reason");
    assert!(reason.contains(&OLD_NODE.to_string()), "{reason}");
    upgrade.clock.advance(Duration::from_secs(91));
    assert_eq!(restriction().await, None);
}

#[tokio::test]
async fn a_node_of_schema_9_can_start_until_a_newer_setting_is_stored() {
    let upgrade = Upgrade::from_schema(9).await;
    assert_eq!(upgrade.oldest().await, "9");
    let restriction = upgrade.store.upgrade_restriction().await;
    assert_eq!(restriction.expect("a read"), None);
    assert_eq!(upgrade.oldest().await, "11");
}

#[tokio::test]
async fn a_node_of_schema_9_can_start_until_mail_for_another_server_is_accepted() {
    let upgrade = Upgrade::from_schema(9).await;
    assert!(upgrade.store.queue().expect("a queue").accepts_messages());
    assert_eq!(upgrade.oldest().await, "9");
    let id = IdMinter::new(NodeId::from_random(9)).mint(upgrade.clock.wall());
    let queued = submit(&upgrade.store, id, Vec::new(), noise(9)).await;
    queued.expect("a receipt");
    assert_eq!(upgrade.oldest().await, "11");
}

#[tokio::test]
async fn a_change_keeps_the_fields_of_a_later_version() {
    let server = TestServer::fresh().await;
    let (store, kind) = (&server.store, ListedKind::Domain.into());
    let later = r#"{"name":"here.example","postmaster":"a@here.example","later":[1]}"#;
    let put = store.put_row(kind, here().to_string(), later.into()).await;
    put.expect("a domain");
    let put = store
        .change_record(&here(), DomainEntry::POSTMASTER.set(None))
        .await;
    put.expect("a change");
    let row = store.get_row(kind, here().to_string()).await;
    let row = serde_json::from_slice::<serde_json::Value>(&row.expect("a read").expect("a row"));
    let row = row.expect("JSON");
    assert!(row["later"][0] == 1 && row["postmaster"].is_null(), "{row}");

    let alice = server.account("alice").await;
    let session = server.keyspace.session().await;
    let later = r#"{"address":"alice@example.org","state":"enabled","created_at":0,"later":1}"#;
    let key = Uuid::from_bytes(alice.to_key());
    for table in ["account", "mbox_dir"] {
        let update = format!("UPDATE {table} SET profile = ? WHERE uid = ?");
        let updated = session.query_unpaged(update, (later.as_bytes(), key)).await;
        updated.expect("a profile");
    }
    let put = store
        .change_profile(alice, Profile::STATE.set(AccountState::Disabled))
        .await;
    put.expect("a change");
    let found = session.query_unpaged("SELECT profile FROM account WHERE uid = ?", (key,));
    let found = found
        .await
        .expect("a read")
        .into_rows_result()
        .expect("rows");
    let (cell,) = found.single_row::<(Vec<u8>,)>().expect("a profile");
    let cell = String::from_utf8_lossy(&cell);
    assert!(
        cell.contains(r#""later":1"#) && cell.contains("disabled"),
        "{cell}"
    );
}

/// The nodes of schema 13 rely on what the newer ones write.
#[tokio::test]
async fn what_an_earlier_upgrade_has_brought_stays_in_use_during_the_next_one() {
    for (schema, is_used) in [(12, false), (13, true)] {
        let upgrade = Upgrade::from_finished(schema).await;
        let version = upgrade.store.domains_version().await.expect("a read");
        assert_eq!(version.is_some(), is_used, "{schema}");
    }
}

#[tokio::test]
async fn caps_and_second_factors_wait_until_no_node_of_schema_14_can_run() {
    let upgrade = Upgrade::from_finished(14).await;
    let store = &upgrade.store;
    let are_known = async || store.all_nodes_know(Feature::CapsAndSecondFactors).await;
    assert!(
        store
            .all_nodes_know(Feature::InboundRules)
            .await
            .expect("a read")
    );
    assert!(!are_known().await.expect("a read"));
    upgrade.beat("5").await;
    let refused = store.finish_upgrade(&[]).await;
    assert!(matches!(&refused, Err(FinishError::OlderNodes(nodes)) if ids(nodes) == [OLD_NODE]));
    let finished = upgrade.finish(&[OLD_NODE], async {}).await;
    finished.expect("the end of the upgrade");
    assert!(are_known().await.expect("a read"));
}

#[tokio::test]
async fn settings_for_the_public_port_wait_until_no_node_of_schema_15_can_run() {
    let upgrade = Upgrade::from_finished(15).await;
    let store = &upgrade.store;
    let knows_caps = store.all_nodes_know(Feature::CapsAndSecondFactors).await;
    assert!(knows_caps.expect("a read"));
    assert!(
        !store
            .all_nodes_know(Feature::PublicPort)
            .await
            .expect("a read")
    );
    upgrade.beat("6").await;
    let refused = store.finish_upgrade(&[]).await;
    assert!(matches!(&refused, Err(FinishError::OlderNodes(nodes)) if ids(nodes) == [OLD_NODE]));
    let finished = upgrade.finish(&[OLD_NODE], async {}).await;
    finished.expect("the end of the upgrade");
    assert!(
        store
            .all_nodes_know(Feature::PublicPort)
            .await
            .expect("a read")
    );
}

#[tokio::test]
async fn a_keyspace_for_a_restore_has_its_own_age_and_finishes_no_upgrade() {
    let keyspace = Keyspace::empty().await;
    let mut options = keyspace.options(Arc::default());
    options.keyspace.push_str("_restored");
    let name = &options.keyspace;
    init_for_restore(&options, &replication().await)
        .await
        .expect("a schema");

    for (key, rows) in [("created_at", 1), ("finished", 0)] {
        let table = format!("{name}.meta WHERE k = '{key}'");
        assert_eq!(keyspace.count(&table).await, rows, "{key}");
    }
}
