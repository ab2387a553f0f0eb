//! The overview, the server, blocked logins, and the audit log.

use std::sync::Arc;
use std::time::Duration;

use cassmail_admin::Topology;
use cassmail_admin::api::cluster::{CassandraNode, DataCenterInfo};
use serde_json::json;

use super::{PASSWORD, with_accounts};
use crate::test_api::{FakeStoreControl, TestApi};

#[tokio::test]
async fn the_overview_shows_the_state_and_the_traffic_of_each_period() {
    let api = with_accounts().await;
    api.worker.survey().await;
    api.traffic.sample(&api.metrics);
    api.metrics.pop3_retrieved(777);
    api.traffic.sample(&api.metrics);
    let mut browser = api.alice().await;
    let overview = browser.open("/").await;
    let status = api.shown("/v1/status").await;
    overview.shows(status["sentence"].as_str().unwrap().trim_end_matches('.'));
    assert_eq!(
        overview.html.with("aria-current", "page")[0].get("href"),
        "/"
    );
    for period in ["Hour", "Day", "Week", "Month"] {
        browser.follow(&overview, period).await.shows("777");
    }
}

#[tokio::test]
async fn a_node_is_drained_until_that_is_ended() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for (button, is_drained) in [("Drain", true), ("End draining", false)] {
        browser.change("/nodes", button, &[]).await;
        assert_eq!(api.shown("/v1/store").await["drained"], is_drained);
    }
}

#[tokio::test]
async fn a_failing_order_is_shown_as_text_and_can_be_repeated() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    *api.server.order_problem.lock() = Some("the authority says <b>no</b>".to_owned());
    let page = browser.open("/nodes").await;
    page.shows("The authority says <b>no</b>");
    let page = browser.change("/nodes", "Order now", &[]).await;
    page.shows("is being ordered");
    assert_eq!(*api.server.order_problem.lock(), None);
}

#[tokio::test]
async fn a_reload_says_what_has_changed_or_what_is_wrong() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    browser
        .change("/nodes", "Reload", &[])
        .await
        .shows("log.level");
    assert_eq!(*api.server.reloads.lock(), 1);
    *api.server.is_wrong.lock() = true;
    let refused = browser.submit("/nodes", "Reload", &[]).await;
    assert!(refused.problem().contains("cassmail.toml:3"), "{refused}");
}

#[tokio::test]
async fn the_check_of_the_storage_shows_its_errors() {
    let api = with_accounts().await;
    api.alice()
        .await
        .submit("/nodes", "Check now", &[])
        .await
        .shows("1 body is damaged");
}

#[tokio::test]
async fn a_blocked_source_is_unblocked() {
    let api = with_accounts().await;
    let (mut browser, mut stranger) = (api.alice().await, api.browser());
    for guess in ["one", "two", "three"] {
        assert_eq!(stranger.log_in("unknown", guess).await.status, 403);
    }
    assert_eq!(stranger.log_in("unknown", "four").await.status, 429);
    browser.change("/limits", "Unblock: 192.0.2.7", &[]).await;
    assert_eq!(stranger.log_in("unknown", "five").await.status, 403);
}

#[tokio::test]
async fn logins_that_are_blocked_at_a_known_source_are_unblocked() {
    let api = with_accounts().await;
    let (mut browser, mut other) = (api.alice().await, api.browser());
    for guess in ["one", "two", "three"] {
        assert_eq!(other.log_in("alice", guess).await.status, 403);
    }
    assert_eq!(other.log_in("alice", PASSWORD).await.status, 429);
    let bob = async |password: &str| api.log_in_to_mail("bob@here.example", password).await;
    assert!(bob("open sesame").await);
    for guess in 0..100 {
        assert!(!bob(&format!("guess {guess}")).await);
    }
    assert!(!bob("open sesame").await);
    browser.open("/limits?q=BOB").await.lacks("Unblock: alice");
    for button in ["Unblock: alice", "Unblock: bob@here.example"] {
        browser.change("/limits", button, &[]).await;
    }
    assert!(bob("open sesame").await);
    assert_eq!(other.log_in("alice", PASSWORD).await.status, 303);
}

#[tokio::test]
async fn changes_by_forms_are_in_the_audit_log_with_administrator_and_source() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let typed = [("name", "new.example")];
    browser.change("/new/domain", "Add", &typed).await;
    api.clock.advance(Duration::from_secs(1));
    browser
        .submit("/new/domain", "Add", &typed)
        .await
        .expect(409);
    let record = api.shown("/v1/audit?who=alice").await[1].take();
    assert_eq!(
        [&record["from"], &record["resource"]],
        [&json!("192.0.2.7"), &json!("/v1/domains")]
    );
    for filter in [("who", "alice"), ("resource", "domains")] {
        let log = browser
            .submit("/audit?who=alice", "Search", &[filter])
            .await;
        let refused: Vec<_> = log
            .rows()
            .iter()
            .map(|row| row.contains("(failed)"))
            .collect();
        assert_eq!(refused, [true, false], "{log}");
        log.shows(record["sentence"].as_str().unwrap());
        log.shows("192.0.2.7");
        assert_eq!(
            browser.follow(&log, "new.example").await.path,
            "/domains/new.example"
        );
    }
}

#[tokio::test]
async fn a_cluster_is_shown_with_the_data_center_that_is_away() {
    let node = Some(("mx1", Arc::default()));
    let api = TestApi::with_store_control(FakeStoreControl {
        node,
        ..FakeStoreControl::default()
    });
    api.administrator("alice", json!({})).await;
    let center = |name: &str, address: &str, is_up: bool| DataCenterInfo {
        name: Some(name.to_owned()),
        is_away: !is_up,
        replicas: Some(1),
        nodes: Vec::new(),
        cassandra_nodes: vec![CassandraNode {
            address: address.to_owned(),
            is_up,
            keyspace_bytes: None,
            disk: None,
        }],
    };
    *api.store_control.topology.lock() = Some(Topology {
        data_centers: vec![
            center("north", "192.0.2.1", true),
            center("south", "192.0.2.2", false),
        ],
        is_cut: true,
        link_wait_ms: Some(31),
        ..Topology::default()
    });
    let (mut browser, cluster) = (api.alice().await, api.shown("/v1/cluster").await);
    for path in ["/", "/nodes"] {
        let page = browser.open(path).await;
        for text in [
            "mx1",
            "north",
            "south",
            "192.0.2.2",
            "writes wait 31 ms for other data centers",
            cluster["promise"].as_str().unwrap(),
        ] {
            page.shows(text);
        }
    }
}
