//! Accounts and counts before, during and after the upgrade that copies them into the directories.
//! The tests make the writes of an older node themselves.

use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _, UnixTime};
use cassmail_simulation::cassandra::{Cql, CqlValue, Failure, Fault};
use cassmail_store::directory::{Change, Credentials};
use cassmail_store::{Accounts as _, MailboxCount, Usage, Usages as _};
use cassmail_store_cassandra::scrub::Count;
use uuid::Uuid;

use crate::support::{TWO_BY_FOUR, TestCluster, TestServer, scrub};

fn uid(account: AccountId) -> CqlValue {
    CqlValue::Uuid(Uuid::from_bytes(account.to_key()))
}

fn now(cluster: &TestCluster) -> CqlValue {
    CqlValue::BigInt(cluster.clock.wall().as_micros().cast_signed())
}

async fn set_password_on_older_node(cluster: &TestCluster, account: AccountId, hash: &str) {
    cluster.pass(Duration::from_secs(1)).await;
    let cell = CqlValue::Blob(Credentials::of_hash(hash).encode());
    let values = [uid(account), cell, now(cluster)];
    cluster.model.query(Cql::PutCredentials.text(), &values);
}

async fn set_password(server: &TestServer, account: AccountId, hash: &str) {
    let changed = server.store.change_credentials(
        account,
        Change::set_password(Credentials::of_hash(hash), 0, UnixTime::from_micros(0)),
    );
    changed.await.expect("a change");
}

/// The hash that a login sees.
async fn password(server: &TestServer, account: AccountId) -> String {
    let found = server.store.look_up(account).await.expect("an answer");
    found.expect("an account").credentials.password_hash
}

async fn finish_upgrade(cluster: &TestCluster) {
    cluster.model.finish_upgrade();
    cluster.pass(Duration::from_secs(11)).await;
}

async fn is_copied(server: &TestServer, cluster: &TestCluster, account: AccountId) -> bool {
    server.store.settled().await;
    let before = cluster.model.requests(Cql::ReadAccount);
    password(server, account).await;
    cluster.model.requests(Cql::ReadAccount) == before
}

#[tokio::test]
async fn a_change_by_an_older_node_counts_at_once_and_after_the_upgrade() {
    let cluster = TestCluster::upgrading(1, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    let alice = server.account("alice").await;
    for hash in ["first", "second"] {
        set_password_on_older_node(&cluster, alice, hash).await;
        assert_eq!(password(&server, alice).await, hash);
        assert!(!is_copied(&server, &cluster, alice).await);
    }
    finish_upgrade(&cluster).await;
    assert_eq!(password(&server, alice).await, "second");
    assert!(is_copied(&server, &cluster, alice).await);
    assert_eq!(password(&server, alice).await, "second");
}

#[tokio::test]
async fn a_password_that_is_changed_during_the_copy_stays() {
    for seed in 0..30 {
        let cluster = TestCluster::upgrading(seed, TWO_BY_FOUR);
        let (here, there) = (cluster.server(0).await, cluster.server(1).await);
        let alice = here.account("alice").await;
        set_password_on_older_node(&cluster, alice, "old").await;
        finish_upgrade(&cluster).await;
        let change = async {
            cluster.pass(Duration::from_millis(seed * 4)).await;
            set_password(&there, alice, "new").await;
        };
        tokio::join!(password(&here, alice), change);
        for server in [&here, &there] {
            assert!(is_copied(server, &cluster, alice).await, "seed {seed}");
            assert_eq!(password(server, alice).await, "new", "seed {seed}");
        }
    }
}

#[tokio::test]
async fn no_account_is_copied_while_a_data_center_may_have_a_later_change() {
    let cluster = TestCluster::upgrading(2, TWO_BY_FOUR);
    let (here, there) = (cluster.server(0).await, cluster.server(1).await);
    let alice = here.account("alice").await;
    finish_upgrade(&cluster).await;
    cluster.model.cut(1);
    set_password(&there, alice, "there").await;
    password(&here, alice).await;
    assert!(!is_copied(&here, &cluster, alice).await);
    cluster.model.heal(1);
    cluster.pass(Duration::from_mins(5)).await;
    assert_eq!(password(&here, alice).await, "there");
    assert!(is_copied(&here, &cluster, alice).await);
}

#[tokio::test]
async fn a_change_during_a_cut_is_healed_into_the_copy_without_hints() {
    let cluster = TestCluster::new(3, TWO_BY_FOUR);
    cluster.model.set_hints(false);
    let (here, there) = (cluster.server(0).await, cluster.server(1).await);
    let alice = here.account("alice").await;
    cluster.model.cut(1);
    set_password(&here, alice, "new").await;
    cluster.model.heal(1);
    cluster.pass(Duration::from_mins(5)).await;
    assert_eq!(password(&there, alice).await, "new");
}

#[tokio::test]
async fn a_copy_that_fails_is_made_at_a_later_look_up() {
    let cluster = TestCluster::upgrading(4, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    let alice = server.account("alice").await;
    set_password_on_older_node(&cluster, alice, "old").await;
    finish_upgrade(&cluster).await;
    let fault = Fault::new(Failure::Unavailable).writes().table("mbox_dir");
    server.client.inject(fault);
    assert_eq!(password(&server, alice).await, "old");
    server.store.settled().await;
    server.client.calm();
    assert!(!is_copied(&server, &cluster, alice).await);
    assert!(is_copied(&server, &cluster, alice).await);
}

#[tokio::test]
async fn a_scrub_copies_accounts_and_finds_a_change_that_an_older_node_made_too_late() {
    let cluster = TestCluster::upgrading(5, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    let alice = server.account("alice").await;
    assert_eq!(scrub(&server).await.get(Count::Copied), 0);
    finish_upgrade(&cluster).await;
    assert_eq!(scrub(&server).await.get(Count::Copied), 1);
    assert!(is_copied(&server, &cluster, alice).await);
    set_password_on_older_node(&cluster, alice, "late").await;
    for outdated in [1, 0] {
        assert_eq!(scrub(&server).await.get(Count::RenewedCopies), outdated);
        assert_eq!(password(&server, alice).await, "late");
    }
}

#[tokio::test]
async fn counts_include_the_deliveries_of_older_nodes_and_outlive_the_upgrade() {
    let cluster = TestCluster::upgrading(6, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    let alice = server.account("alice").await;
    let count = |octets| MailboxCount {
        usage: Usage {
            messages: 0,
            octets,
        },
        at: 1,
        full_since: Some(2),
    };
    let deliver_on_older_node = |octets| {
        let put = "INSERT INTO usage (uid, writer, brought) VALUES (?, ?, ?) USING TIMESTAMP ?";
        let record = CqlValue::Blob(count(octets).usage.encode());
        let values = [uid(alice), CqlValue::BigInt(7), record, now(&cluster)];
        cluster.model.query(put, &values);
    };
    let stored = async || server.store.usage(alice).await.expect("an answer");
    deliver_on_older_node(30);
    server
        .store
        .put_counted(alice, count(100))
        .await
        .expect("a count");
    cluster.pass(Duration::from_secs(1)).await;
    deliver_on_older_node(35);
    assert_eq!(stored().await, Some(count(105)));
    finish_upgrade(&cluster).await;
    assert_eq!(stored().await, Some(count(105)));
    server
        .store
        .put_counted(alice, count(9))
        .await
        .expect("a count");
    let found = server.store.look_up(alice).await.expect("an answer");
    assert_eq!(found.expect("alice").count, Some(count(9)));
    assert_eq!(stored().await, Some(count(9)));
}
