//! What two nodes know of each other: `/v1/cluster`, `/v1/traffic`, `/v1/limits`.

use std::sync::Arc;
use std::time::Duration;

use cassmail_admin::Topology;
use cassmail_admin::api::cluster::{CassandraNode, DataCenterInfo, DiskInfo};
use cassmail_store::sets::ItemSet;
use cassmail_store::{Health, MemoryStore};
use cassmail_telemetry::{Outcome, Protocol};
use serde_json::{Value, json};

use crate::status::item;
use crate::test_api::{FakeStoreControl, TestApi};

pub(crate) fn node(name: &'static str, store: &Arc<MemoryStore>) -> TestApi {
    TestApi::with_store_control(FakeStoreControl {
        node: Some((name, Arc::clone(store))),
        ..FakeStoreControl::default()
    })
}

fn two_nodes() -> (TestApi, TestApi) {
    let store = Arc::default();
    (node("mx1", &store), node("mx2", &store))
}

async fn history(api: &TestApi, period: &str) -> Value {
    api.get(&format!("/v1/traffic?period={period}"))
        .await
        .json()["history"]
        .clone()
}

#[tokio::test]
async fn traffic_is_added_up_over_nodes_and_restarts_until_it_leaves_the_period() {
    let store = Arc::default();
    for name in ["mx1", "mx2"] {
        let api = node(name, &store);
        api.metrics
            .message_accepted(Outcome::Ok, 100, Duration::ZERO);
        api.worker.save_traffic().await;
        api.metrics.login(Protocol::Pop3, Outcome::Failed);
        api.worker.finish().await;
    }
    let api = node("mx1", &store);
    api.metrics.pop3_retrieved(3);
    let total = json!({
        "received": 2, "marked": 0, "rejected": 0, "sent": 0, "fetched": 3, "failed_logins": 2,
        "failed": 0, "fetched_by_imap": 0,
    });
    for (period, bars) in [("hour", 60), ("day", 96), ("week", 84), ("month", 31)] {
        let shown = history(&api, period).await;
        assert_eq!(shown["total"], total);
        assert_eq!(shown["bars"].as_array().unwrap().len(), bars);
        assert_eq!(shown["bars"][bars - 1], total);
    }
    api.clock.advance(Duration::from_hours(1));
    assert_eq!(history(&api, "hour").await["total"]["received"], 0);
    assert_eq!(history(&api, "day").await["bars"][91], total);
    assert_eq!(
        api.get("/v1/traffic").await.json(),
        json!({ "minutes": [] })
    );
    assert!(
        api.get("/v1/traffic?period=year")
            .await
            .status
            .is_client_error()
    );
}

#[tokio::test]
async fn what_one_node_blocks_is_listed_and_unblocked_on_another() {
    let (one, other) = two_nodes();
    one.domain("here.example").await;
    one.domain("there.example").await;
    one.account("bob@here.example").await;
    for number in 0..100 {
        assert!(
            !one.log_in_to_mail("bob@here.example", &format!("guess {number}"))
                .await
        );
    }
    one.worker.exchange().await;
    let bob = other.get("/v1/limits").await.json()[1].clone();
    assert_eq!(
        (&bob["name"], &bob["node"]),
        (&json!("bob@here.example"), &json!("mx1"))
    );
    assert!(bob["until"].as_u64() > Some(1_700_000_000), "{bob}");
    for api in [&one, &other] {
        assert_eq!(item(api, "blocked_accounts").await["total"], 1);
    }
    let stranger = other.token(json!({ "domains": ["there.example"] })).await;
    assert_eq!(
        other.as_(&stranger, "GET", "/v1/limits", "").await.json(),
        json!([])
    );
    for path in ["accounts/BOB%40here.example", "sources/192.0.2.9"] {
        assert_eq!(
            other.delete(&format!("/v1/limits/{path}")).await.status,
            204
        );
    }
    assert_eq!(other.get("/v1/limits").await.json(), json!([]));
    one.worker.exchange().await;
    assert_eq!(one.get("/v1/limits").await.json(), json!([]));
    assert_eq!(item(&one, "blocked_accounts").await, Value::Null);
    // An order is followed once.
    assert!(
        !one.log_in_to_mail("bob@here.example", "another guess")
            .await
    );
    one.worker.exchange().await;
    assert_eq!(other.get("/v1/limits").await.json()[0]["used"], 1);
}

async fn unblock(api: &TestApi, address: &str) -> u16 {
    let path = format!("/v1/limits/accounts/{address}");
    api.delete(&path).await.status.as_u16()
}

async fn open_orders(api: &TestApi) -> usize {
    let orders = ItemSet::Unblocks.all::<u64>(&*api.store).await;
    orders.unwrap().len()
}

#[tokio::test]
async fn needless_orders_to_unblock_are_few_and_leave_room_for_needed_ones() {
    let (one, other) = two_nodes();
    one.domain("here.example").await;
    one.account("bob@here.example").await;
    assert_eq!(unblock(&other, "nobody@here.example").await, 404);
    assert_eq!(open_orders(&one).await, 0);
    let users = (0..30).map(|number| format!("user{number}@here.example"));
    one.plain_accounts(users.clone()).await;
    for user in users {
        assert_eq!(unblock(&other, &user).await, 404);
    }
    assert_eq!(open_orders(&one).await, 20);
    assert!(!one.log_in_to_mail("bob@here.example", "a guess").await);
    one.worker.exchange().await;
    let reports = ItemSet::NodeReports
        .all::<Value>(&*one.store)
        .await
        .unwrap();
    assert_eq!(reports.values().next().unwrap()["followed"], json!({}));
    assert_eq!(unblock(&other, "bob@here.example").await, 204);
    assert_eq!(open_orders(&one).await, 21);
}

#[tokio::test]
async fn a_domain_with_too_many_orders_to_unblock_holds_up_no_other() {
    let (one, other) = two_nodes();
    for domain in ["here.example", "there.example"] {
        let bob = format!("bob@{domain}");
        one.domain(domain).await;
        one.account(&bob).await;
        assert!(!one.log_in_to_mail(&bob, domain).await);
    }
    one.worker.exchange().await;
    for number in 0..200 {
        let key = format!("account/user{number}@here.example");
        let ordered = ItemSet::Unblocks.put(&*one.store, &key, &0).await;
        ordered.unwrap();
    }
    assert_eq!(unblock(&other, "bob@here.example").await, 429);
    assert_eq!(unblock(&other, "bob@there.example").await, 204);
    assert_eq!(unblock(&one, "bob@here.example").await, 204);
    assert_eq!(open_orders(&one).await, 201);
}

#[tokio::test]
async fn another_node_is_listed_while_it_is_drained_or_silent() {
    let (one, other) = two_nodes();
    for (drained, names) in [(true, json!(["mx1"])), (false, Value::Null)] {
        one.put("/v1/nodes/this/drain", &json!({ "drained": drained }))
            .await;
        one.worker.exchange().await;
        assert_eq!(item(&other, "drained_nodes").await["names"], names);
    }
    other.clock.advance(Duration::from_mins(2));
    assert_eq!(item(&other, "silent_nodes").await["names"], json!(["mx1"]));
    let nodes = other.get("/v1/cluster").await.json()["data_centers"][0]["nodes"].clone();
    assert_eq!(nodes[0]["state"], "silent");
    assert_eq!(nodes[0]["version"], env!("CARGO_PKG_VERSION"));
    assert_eq!(nodes[1]["is_this"], true);
    one.worker.finish().await;
    assert_eq!(item(&other, "silent_nodes").await, Value::Null);
}

#[tokio::test]
async fn the_meaning_of_250_follows_a_cut() {
    let (api, _) = two_nodes();
    let promise = async || api.get("/v1/cluster").await.json()["promise"].to_string();
    for (centers, is_cut, words) in [
        (1, false, "of a quorum of replicas."),
        (2, false, "in every data center."),
        (2, true, "in this data center; the other one may lack it"),
        (3, true, "a majority of all replicas"),
    ] {
        *api.store_control.topology.lock() = Some(Topology {
            data_centers: vec![DataCenterInfo::default(); centers],
            is_cut,
            ..Topology::default()
        });
        assert!(promise().await.contains(words), "{words}");
    }
    *api.store_control.topology.lock() = Some(Topology {
        has_unknown_commit_logs: true,
        ..Topology::default()
    });
    assert!(promise().await.contains("in the memory, and perhaps"));
    api.script
        .set_health(Some(Health::Unreachable("no answer".to_owned())));
    assert!(promise().await.contains("No message gets 250"));
}

#[tokio::test]
async fn the_status_names_the_cassandra_node_whose_disk_is_full() {
    let (api, _) = two_nodes();
    api.script.set_health(Some(Health::Full));
    *api.store_control.topology.lock() = Some(Topology {
        full_nodes: vec!["192.0.2.7".to_owned()],
        ..Topology::default()
    });
    assert_eq!(
        api.get("/v1/status").await.json()["sentence"],
        "No mail is accepted: the disk is full on the Cassandra node 192.0.2.7."
    );
}

fn data_center(name: &str, is_up: bool) -> DataCenterInfo {
    DataCenterInfo {
        name: Some(name.to_owned()),
        is_away: !is_up,
        replicas: Some(1),
        nodes: Vec::new(),
        cassandra_nodes: vec![CassandraNode {
            address: format!("{name}:9042"),
            is_up,
            keyspace_bytes: None,
            disk: None,
        }],
    }
}

#[tokio::test]
async fn during_a_cut_each_data_center_is_shown_with_its_nodes() {
    let store = Arc::default();
    let [one, other] = [("mx1", "dc1"), ("mx2", "dc2")].map(|(name, center)| {
        TestApi::with_store_control(FakeStoreControl {
            node: Some((name, Arc::clone(&store))),
            data_center: Some(center),
            ..FakeStoreControl::default()
        })
    });
    *other.store_control.waiting_for_healing.lock() = 5;
    other.worker.exchange().await;
    *one.store_control.topology.lock() = Some(Topology {
        data_centers: vec![data_center("dc1", true), data_center("dc2", false)],
        is_cut: true,
        link_wait_ms: Some(31),
        taken_over: vec!["mx0".to_owned()],
        ..Topology::default()
    });
    let away = "a data center does not respond";
    one.script
        .set_health(Some(Health::Degraded(away.to_owned())));
    one.clock.advance(Duration::from_mins(2));
    one.store_control.condition.lock().keyspace_bytes = [("dc1:9042".to_owned(), 1 << 20)].into();
    one.worker.measure_cassandra().await;
    let shown = one.get("/v1/cluster").await.json();
    assert_eq!(
        shown["degraded"],
        json!([away, "Cassandra node dc2:9042 does not respond"])
    );
    let [here, there] = [0, 1].map(|index| &shown["data_centers"][index]);
    assert_eq!(here["cassandra_nodes"][0]["keyspace_bytes"], 1 << 20);
    assert_eq!(here["nodes"][0]["taken_over"], json!(["mx0"]));
    assert_eq!(here["nodes"][0]["degraded"], away);
    assert_eq!(here["nodes"][0]["link_wait_ms"], 31);
    assert_eq!(one.get("/v1/status").await.json()["link_wait_ms"], 31);
    assert_eq!(there["is_away"], true);
    assert_eq!(there["nodes"][0]["name"], "mx2");
    assert_eq!(there["nodes"][0]["state"], "silent");
    assert_eq!(there["nodes"][0]["waiting_for_healing"], 5);
    assert_eq!(
        one.get("/v1/status").await.json()["keyspace_bytes"],
        1 << 20
    );
}

#[tokio::test]
async fn the_fullest_disk_needs_attention_ten_points_before_mail_stops() {
    let (api, _) = two_nodes();
    let disk = |node: &str, used_bytes, used_percent| DiskInfo {
        node: node.to_owned(),
        used_bytes,
        used_percent,
        limit_percent: Some(80),
    };
    for (percent, fullest, names) in [
        (None, "large", Value::Null),
        (Some(69), "small", Value::Null),
        (Some(70), "small", json!(["small"])),
    ] {
        api.store_control.condition.lock().disks = vec![
            disk("small", 1, percent),
            disk("large", 9, percent.and(Some(5))),
        ];
        api.worker.measure_cassandra().await;
        assert_eq!(
            api.get("/v1/status").await.json()["fullest_disk"]["node"],
            fullest
        );
        assert_eq!(item(&api, "filling_disks").await["names"], names);
    }
    assert_eq!(api.metrics.store_fullest_disk_percent.get(), 70);

    for (percent, urgency) in [(74, "soon"), (75, "now")] {
        api.store_control.condition.lock().disks = vec![disk("small", 1, Some(percent))];
        api.worker.measure_cassandra().await;
        assert_eq!(item(&api, "filling_disks").await["urgency"], urgency);
    }
}

#[tokio::test]
async fn an_overdue_repair_is_shown_until_cassandra_says_otherwise() {
    let (api, _) = two_nodes();
    for (answer, is_shown) in [
        (Some(Ok(true)), true),
        (None, true),
        (Some(Ok(false)), false),
    ] {
        api.store_control.condition.lock().is_repair_overdue = answer;
        api.worker.measure_cassandra().await;
        assert_eq!(
            item(&api, "overdue_repair").await["remedy"].is_string(),
            is_shown
        );
        assert_eq!(api.metrics.store_repair_overdue.get(), i64::from(is_shown));
    }
}

#[tokio::test]
async fn a_table_without_read_repair_is_named_until_cassandra_says_otherwise() {
    let (api, _) = two_nodes();
    let option = cassmail_admin::UnsafeOption {
        table: "mbox".to_owned(),
        problem: "read_repair is NONE, expected BLOCKING".to_owned(),
    };

    for (answer, names) in [
        (Some(vec![option]), json!(["mbox"])),
        (None, json!(["mbox"])),
        (Some(Vec::new()), Value::Null),
    ] {
        api.store_control.condition.lock().unsafe_options = answer;
        api.worker.measure_cassandra().await;
        assert_eq!(item(&api, "unsafe_tables").await["names"], names);
    }
}

#[tokio::test]
async fn a_node_with_a_wrong_clock_is_named_and_no_node_counts_as_silent() {
    const ERROR: i64 = 9 * 3600;
    for (cassandra, wrong) in [(0, "mx1"), (ERROR, "mx2")] {
        let (later, earlier) = two_nodes();
        later.clock.advance(Duration::from_hours(9));
        for (api, ahead) in [(&later, cassandra - ERROR), (&earlier, cassandra)] {
            api.store_control.condition.lock().clocks = [("dc1:9042".to_owned(), ahead)].into();
            api.worker.measure_cassandra().await;
            api.worker.exchange().await;
        }
        for api in [&later, &earlier] {
            assert_eq!(item(api, "wrong_clocks").await["names"], json!([wrong]));
            assert_eq!(item(api, "silent_nodes").await, Value::Null);
        }
    }
}

#[tokio::test]
async fn failing_nodes_and_incomplete_replicas_are_named_also_while_the_store_is_away() {
    let (api, _) = two_nodes();
    let unused_center = DataCenterInfo {
        replicas: Some(0),
        ..data_center("dc3", false)
    };
    *api.store_control.topology.lock() = Some(Topology {
        data_centers: vec![
            data_center("dc1", true),
            data_center("dc2", false),
            unused_center,
        ],
        incomplete: vec![cassmail_admin::IncompleteReplicas {
            data_center: "dc1".to_owned(),
            problem: "the replicas may lack data".to_owned(),
            remedy: "Repair them.".to_owned(),
        }],
        ..Topology::default()
    });

    for health in [None, Some(Health::Unreachable("no answer".to_owned()))] {
        api.script.set_health(health);
        assert_eq!(
            item(&api, "failing_cassandra_nodes").await["names"],
            json!(["dc2:9042"])
        );
        assert_eq!(
            item(&api, "incomplete_replicas").await["remedy"],
            "Repair them."
        );
    }

    api.get("/metrics").await;
    assert_eq!(api.metrics.store_failing_nodes.get(), 1);
    assert_eq!(api.metrics.store_incomplete_data_centers.get(), 1);
}

#[tokio::test]
async fn a_node_that_gives_provisional_uids_says_so() {
    let (api, _) = two_nodes();
    *api.store_control.topology.lock() = Some(Topology {
        gives_provisional_uids: true,
        ..Topology::default()
    });

    let sentence = item(&api, "storage_degraded").await["sentence"].to_string();
    assert!(sentence.contains("provisional UIDs"), "{sentence}");
}

#[tokio::test]
async fn a_data_center_with_more_replicas_than_nodes_is_named() {
    let (api, _) = two_nodes();
    let short_center = DataCenterInfo {
        replicas: Some(2),
        ..data_center("dc2", true)
    };
    *api.store_control.topology.lock() = Some(Topology {
        data_centers: vec![data_center("dc1", true), short_center],
        ..Topology::default()
    });

    assert_eq!(
        item(&api, "incomplete_replicas").await["names"],
        json!(["dc2"])
    );
}
