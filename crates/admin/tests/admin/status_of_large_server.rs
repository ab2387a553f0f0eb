//! `/v1/status` and `/v1/attention` with more accounts than a call may read.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::Request;
use cassmail_mail::{Attributes, Delivery, IdMinter, NodeId, Owner, ReversePath, UnixTime};
use cassmail_store::directory::Credentials;
use cassmail_store::{NewAccount, Timeout};
use futures_util::FutureExt as _;
use serde_json::{Value, json};

use crate::queue::enqueue;
use crate::status::item;
use crate::test_api::{FakeStoreControl, TestApi};

const QUOTA: &str = "/v1/domains/here.example/quota";

/// A server with 300 accounts, each of which has one message.
async fn large_server() -> TestApi {
    with_many_accounts(TestApi::empty()).await
}

async fn with_many_accounts(api: TestApi) -> TestApi {
    api.domain("here.example").await;
    assert_eq!(api.get("/v1/status").await.json()["counts"]["accounts"], 0);
    let at = UnixTime::from_micros(1_700_000_000_000_000);
    let mut owners = Vec::new();
    for number in 100..400 {
        let address = format!("user{number}@here.example").parse().unwrap();
        let new = NewAccount::new(address, Credentials::of_hash("$argon2id$"), at);
        owners.push(Owner {
            folder: api.store.create_account(new).await.unwrap().inbox(),
            recipient: None,
            uidl: None,
            attributes: Attributes::of_new_mail(),
        });
    }
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at: at,
        surrogate_size: None,
        remote: None,
        owners,
    };
    let id = IdMinter::new(NodeId::from_random(9)).mint(at);
    let mut writer = api.store.begin(id).await.unwrap();
    writer.write("ten octets".into()).await.unwrap();
    let timeout = Timeout(Duration::from_secs(1));
    let _ = writer.commit(delivery, timeout).await.unwrap();
    api
}

fn is_survey_wanted(api: &TestApi) -> bool {
    let wanted = api.worker.wait_until_survey_is_wanted();
    tokio::task::unconstrained(wanted).now_or_never().is_some()
}

#[tokio::test]
async fn accounts_are_counted_in_the_background_when_somebody_asks() {
    let api = large_server().await;
    assert!(!is_survey_wanted(&api));
    assert_eq!(api.get("/v1/status").await.json()["counts"], Value::Null);
    assert_eq!(item(&api, "not_checked").await["urgency"], "soon");
    assert!(is_survey_wanted(&api));
    assert_eq!(api.worker.survey().await, Duration::from_hours(6));
    api.account("new@here.example").await;
    let counts = api.get("/v1/status").await.json()["counts"].take();
    assert_eq!([&counts["accounts"], &counts["messages"]], [300, 300]);
    assert_eq!(item(&api, "not_checked").await, Value::Null);
    assert!(!is_survey_wanted(&api));
    api.clock.advance(Duration::from_mins(1));
    assert!(!is_survey_wanted(&api));
    api.get("/v1/status").await;
    assert!(is_survey_wanted(&api));
}

#[tokio::test]
async fn what_is_solved_is_gone_before_the_next_survey() {
    let api = large_server().await;
    api.put(QUOTA, &json!({ "messages": "1" })).await;
    api.worker.survey().await;
    assert_eq!(item(&api, "full_mailboxes").await["total"], 300);
    let one = "/v1/accounts/user150%40here.example/quota";
    api.put(one, &json!({ "messages": "9" })).await;
    assert_eq!(item(&api, "full_mailboxes").await["total"], 299);
    assert!(!is_survey_wanted(&api));
    api.put(QUOTA, &json!({ "messages": "9" })).await;
    assert_eq!(item(&api, "full_mailboxes").await, Value::Null);
    assert!(is_survey_wanted(&api));
    assert_eq!(item(&api, "no_postmaster").await["total"], 1);
    api.account("postmaster@here.example").await;
    assert_eq!(item(&api, "no_postmaster").await, Value::Null);
}

#[tokio::test]
async fn delayed_mail_of_a_domain_is_gone_when_it_is_cancelled() {
    let api = large_server().await;
    let id = enqueue(&api, 1, "user100@here.example", "ann@far.example").await;
    api.clock.advance(Duration::from_hours(5));
    api.worker.survey().await;
    let token = api.token(json!({ "domains": ["here.example"] })).await;
    let own = async || api.as_(&token, "GET", "/v1/attention", "").await.text;
    assert!(own().await.contains("delayed_mail"));
    let cancel = json!({ "action": "cancel", "ids": [id] });
    api.post("/v1/queue/actions", &cancel).await;
    assert!(!own().await.contains("_mail"));
}

#[tokio::test]
async fn a_new_node_of_a_large_cluster_shows_the_survey_of_another_one_for_a_day() {
    let store = Arc::default();
    let node = |name| {
        TestApi::with_store_control(FakeStoreControl {
            node: Some((name, Arc::clone(&store))),
            ..FakeStoreControl::default()
        })
    };
    let first = node("mx1");
    first.domain("here.example").await;
    for number in 0..=10_000 {
        let address = format!("user{number}@here.example").parse().unwrap();
        let new = NewAccount {
            awaits_import: number < 1500,
            ..NewAccount::new(
                address,
                Credentials::without_password(),
                UnixTime::default(),
            )
        };
        first.store.create_account(new).await.unwrap();
    }
    first.worker.survey().await;

    let second = node("mx2");
    assert_eq!(
        second.get("/v1/status").await.json()["counts"]["accounts"],
        10_001
    );
    assert_eq!(item(&second, "awaited_imports").await["total"], 1500);

    let late = node("mx3");
    late.clock.advance(Duration::from_hours(26));
    assert_eq!(late.get("/v1/status").await.json()["counts"], Value::Null);
}

async fn get_without_server(api: &TestApi, path: &str) -> Value {
    let request = Request::get(path).body(Body::empty()).unwrap();
    TestApi::call_at(&api.serverless_router, request)
        .await
        .json()
}

#[tokio::test]
async fn without_a_server_all_accounts_are_counted_only_on_one_machine() {
    let machine = large_server().await;
    let status = get_without_server(&machine, "/v1/status").await;
    assert_eq!(status["counts"]["accounts"], 300);

    let node = TestApi::with_store_control(FakeStoreControl {
        node: Some(("mx1", Arc::default())),
        ..FakeStoreControl::default()
    });
    let node = with_many_accounts(node).await;
    let status = get_without_server(&node, "/v1/status").await;
    assert_eq!(status["counts"], Value::Null);
    let items = get_without_server(&node, "/v1/attention").await.to_string();
    assert!(items.contains("not counted until a server runs"), "{items}");
}
