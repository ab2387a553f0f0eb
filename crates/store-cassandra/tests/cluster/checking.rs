//! Checks of a real node: what they find in a good keyspace and in one that was changed.

use std::sync::Arc;
use std::time::Duration;

use cassmail_store_cassandra::connection::{
    Connection as _, ConsistencyProfile, Cql, Driver, Paging,
};
use cassmail_store_cassandra::{
    Cassandra, ClusterCheck, CommitLog, Finding, OpenError, Options, RepairState, State,
    check_cluster,
};
use scylla::value::{CqlValue, MaybeUnset};

use crate::support::{Keyspace, OffsetClock};

async fn check_of(keyspace: &Keyspace) -> ClusterCheck {
    let options = keyspace.options(Arc::new(OffsetClock::default()));
    check_cluster(&options).await.expect("a check")
}

fn topic<'s>(check: &'s ClusterCheck, name: &str) -> &'s [Finding] {
    let mut topics = check.topics.iter();
    let found = topics.find(|topic| topic.name == name);
    &found.expect("the topic").findings
}

fn worst(findings: &[Finding]) -> State {
    let states = findings.iter().map(|finding| finding.state);
    states.max().expect("a finding")
}

#[tokio::test]
async fn a_new_keyspace_fails_no_check() {
    let keyspace = Keyspace::empty().await;
    let check = check_of(&keyspace).await;
    assert_ne!(check.state(), State::Failed, "{check:#?}");
    for name in ["nodes", "commit log", "clocks", "tables", "repair"] {
        let findings = topic(&check, name);
        assert_eq!(worst(findings), State::Ok, "{findings:#?}");
    }
    // One replica is a warning, not an error.
    let replication = topic(&check, "replication");
    assert_eq!(worst(replication), State::Warning, "{replication:#?}");
}

#[tokio::test]
async fn a_table_with_too_little_grace_is_named() {
    let keyspace = Keyspace::empty().await;
    let less = ["ALTER TABLE mbox WITH gc_grace_seconds = 3600"];
    keyspace.run(&less).await;
    let check = check_of(&keyspace).await;
    keyspace
        .run(&["ALTER TABLE mbox WITH gc_grace_seconds = 864000"])
        .await;
    let findings = topic(&check, "tables");
    let broken = findings
        .iter()
        .filter(|finding| finding.state == State::Failed);
    let about: Vec<_> = broken.map(|finding| &*finding.about).collect();
    assert_eq!(about, ["mbox"], "{findings:#?}");
    assert_eq!(check.state(), State::Failed);
}

#[tokio::test]
async fn a_missing_keyspace_is_named() {
    let keyspace = Keyspace::empty().await;
    let options = Options {
        keyspace: "nowhere".to_owned(),
        ..keyspace.options(Arc::new(OffsetClock::default()))
    };
    let check = check_cluster(&options).await.expect("a check");
    for name in ["replication", "tables"] {
        let findings = topic(&check, name).iter();
        let broken = findings.filter(|finding| finding.state == State::Failed);
        assert_eq!(broken.count(), 1, "{check:#?}");
    }
}

#[tokio::test]
async fn a_keyspace_without_durable_writes_is_treated_like_a_periodic_commit_log() {
    let keyspace = Keyspace::empty().await;
    let mut options = keyspace.options(Arc::default());
    let name = options.keyspace.clone();
    let alter = |is_durable| format!("ALTER KEYSPACE {name} WITH durable_writes = {is_durable}");
    keyspace.run(&[&alter(false)]).await;
    let check = check_of(&keyspace).await;
    options.commit_log = CommitLog::MustBeSynced;
    let refused = Cassandra::open(&options).await.err();
    options.commit_log = CommitLog::MayBePeriodic;
    let allowed = Cassandra::open(&options).await.map(|store| store.figures());
    keyspace.run(&[&alter(true)]).await;
    assert_eq!(worst(topic(&check, "commit log")), State::Failed);
    assert!(matches!(refused, Some(OpenError::NoDurableWrites(_))));
    assert_ne!(allowed.expect("opening").periodic_commit_logs, 0);
}

#[tokio::test]
async fn only_the_coordinators_of_recent_reads_are_asked_for_their_replication() {
    let keyspace = Keyspace::empty().await;
    let clock = Arc::new(OffsetClock::default());
    let options = keyspace.options(Arc::clone(&clock));
    let driver = Driver::open(&options).await.expect("opening");
    let actual = driver.replicas().await.expect("the replicas").actual;
    let mut other = actual.clone();
    other.insert("dc1".to_owned(), 7);

    let before = options.clock.now();
    let key = vec![MaybeUnset::Set(CqlValue::Text("any".to_owned()))];
    let read = driver.read(ConsistencyProfile::Read, Cql::ReadMeta, &key, Paging::Off);
    read.await.expect("a read");
    clock.advance(Duration::from_secs(1));

    assert!(driver.coordinators_confirm(&actual, before).await);
    assert!(!driver.coordinators_confirm(&other, before).await);
    assert!(
        driver
            .coordinators_confirm(&other, options.clock.now())
            .await
    );
}

#[tokio::test]
async fn only_an_old_keyspace_with_several_replicas_is_overdue_for_a_repair() {
    const AGE: Duration = Duration::from_hours(9 * 24);
    let keyspace = Keyspace::empty().await;
    let later = Arc::new(OffsetClock::default());
    later.advance(AGE);
    let options = keyspace.options(later);
    let old = Driver::open(&options).await.expect("opening");
    let new = Driver::open(&keyspace.options(Arc::default()))
        .await
        .expect("opening");
    let alter = |replicas| {
        let strategy = "'class': 'NetworkTopologyStrategy'";
        let name = &options.keyspace;
        format!("ALTER KEYSPACE {name} WITH replication = {{{strategy}, 'dc1': {replicas}}}")
    };
    keyspace.run(&[&alter(2)]).await;
    let repairs = [new.condition().await.repair, old.condition().await.repair];
    keyspace.run(&[&alter(1)]).await;
    assert_eq!(
        repairs,
        [RepairState::InTime, RepairState::Overdue].map(Some)
    );
    let single = old.condition().await;
    assert_eq!(single.repair, Some(RepairState::InTime));
    let node = single.nodes.values().next().expect("a node");
    assert_eq!((node.clock_ahead - 1800) / 3600, -9 * 24);
}
