//! `/v1/status`, `/v1/attention`, `/v1/jobs`.

use std::time::Duration;

use cassmail_store::{Health, StatusSet};
use serde_json::{Value, json};

use crate::mailboxes::deliver;
use crate::queue::{enqueue, hold_bob};
use crate::test_api::TestApi;

const BOB: &str = "bob@here.example";
const QUOTA: &str = "/v1/accounts/bob%40here.example/quota";

/// The item of this kind; null if there is none.
pub(crate) async fn item(api: &TestApi, kind: &str) -> Value {
    let items = api.get("/v1/attention").await.json();
    let mut items = items.as_array().unwrap().iter();
    items
        .find(|item| item["kind"] == kind)
        .cloned()
        .unwrap_or_default()
}

async fn fill_mailbox_of_bob(api: &TestApi) {
    deliver(api, 1, "ten octets").await;
    assert_eq!(
        api.put(QUOTA, &json!({ "messages": "1" })).await.status,
        204
    );
}

#[tokio::test]
async fn the_status_has_the_figures_of_the_last_count() {
    let api = TestApi::with_accounts().await;
    deliver(&api, 1, "ten octets").await;
    enqueue(&api, 2, BOB, "ann@far.example").await;
    assert_eq!(api.get("/v1/status").await.json()["counts"], Value::Null);
    assert_eq!(item(&api, "not_checked").await["urgency"], "soon");
    api.worker.survey().await;
    assert_eq!(item(&api, "not_checked").await, Value::Null);
    let status = api.get("/v1/status").await.json();
    assert_eq!(status["sentence"], "Mail is flowing.");
    assert_eq!(status["name"], "mx.here.example");
    assert_eq!(status["started_at"], 1_700_000_000);
    assert_eq!(status["queued"], 1);
    assert_eq!(status["counts"]["domains"], 1);
    assert_eq!(status["counts"]["accounts"], 2);
}

#[tokio::test]
async fn the_status_says_the_worst_that_keeps_mail_from_flowing() {
    let api = TestApi::empty();
    api.metrics.outbound_unreachable.set(1);
    for (health, kind) in [
        (Health::Unreachable("no answer".to_owned()), "storage_away"),
        (Health::Full, "storage_full"),
        (Health::Degraded("slow".to_owned()), "outbound_unreachable"),
    ] {
        api.script.set_health(Some(health));
        let first = api.get("/v1/attention").await.json()[0].clone();
        assert_eq!(first["kind"], kind);
        let status = api.get("/v1/status").await.json();
        assert_eq!(status["sentence"], first["sentence"]);
        assert_eq!(status["urgency"], "now");
    }
    api.metrics.outbound_unreachable.set(0);
    assert_eq!(api.get("/v1/status").await.json()["urgency"], "soon");
    api.script.set_health(None);
    api.worker.survey().await;
    assert_eq!(api.get("/v1/attention").await.json(), json!([]));
}

#[tokio::test]
async fn a_full_mailbox_is_listed_until_its_quota_is_raised() {
    let api = TestApi::with_accounts().await;
    fill_mailbox_of_bob(&api).await;
    api.get(QUOTA).await;
    api.worker.survey().await;
    let full = json!({
        "kind": "full_mailboxes", "urgency": "now", "names": [BOB], "total": 1,
        "sentence": "1 mailbox is full and rejects mail.",
    });
    assert_eq!(item(&api, "full_mailboxes").await, full);
    api.put(QUOTA, &json!({ "messages": "9" })).await;
    assert_eq!(item(&api, "full_mailboxes").await, Value::Null);
}

#[tokio::test]
async fn an_item_has_three_names_and_the_total() {
    let api = TestApi::with_accounts().await;
    for name in ["a", "b", "c", "d", "e"] {
        let address = format!("{name}@here.example");
        let new = json!({ "address": address, "password": "a password", "awaits_import": true });
        assert_eq!(api.post("/v1/accounts", &new).await.status, 201);
    }
    api.worker.survey().await;
    assert_eq!(item(&api, "awaited_imports").await["total"], 5);
    assert_eq!(
        api.delete("/v1/accounts/a%40here.example").await.status,
        204
    );
    let shown = item(&api, "awaited_imports").await;
    assert_eq!(shown["sentence"], "4 mailboxes await their import.");
    assert_eq!(
        shown["names"],
        json!(["b@here.example", "c@here.example", "d@here.example"])
    );
}

#[tokio::test]
async fn a_domain_is_listed_until_it_has_a_postmaster() {
    let api = TestApi::with_accounts().await;
    api.worker.survey().await;
    assert_eq!(
        item(&api, "no_postmaster").await["names"],
        json!(["here.example"])
    );
    api.account("postmaster@here.example").await;
    assert_eq!(item(&api, "no_postmaster").await, Value::Null);
}

#[tokio::test]
async fn a_held_sender_is_listed_until_it_is_released() {
    let api = TestApi::with_accounts().await;
    hold_bob(&api).await;
    assert_eq!(item(&api, "held_senders").await["names"], json!([BOB]));
    api.delete("/v1/queue/senders/bob%40here.example").await;
    assert_eq!(item(&api, "held_senders").await, Value::Null);
}

#[tokio::test]
async fn mail_is_listed_when_it_has_waited_for_four_hours_or_is_held() {
    let api = TestApi::with_accounts().await;
    let id = enqueue(&api, 1, BOB, "ann@far.example").await;
    assert_eq!(item(&api, "delayed_mail").await, Value::Null);
    api.clock.advance(Duration::from_hours(5));
    assert_eq!(
        item(&api, "delayed_mail").await["names"],
        json!(["far.example"])
    );
    let act = async |action: &str| {
        let change = json!({ "action": action, "ids": [id] });
        assert_eq!(api.post("/v1/queue/actions", &change).await.status, 200);
    };
    act("hold").await;
    assert_eq!(item(&api, "delayed_mail").await, Value::Null);
    assert_eq!(item(&api, "held_mail").await["total"], 1);
    act("release").await;
    assert_eq!(item(&api, "held_mail").await, Value::Null);
}

#[tokio::test]
async fn a_bad_certificate_is_listed_until_another_is_loaded() {
    let api = TestApi::empty();
    *api.server.has_bad_certificate.lock() = true;
    let kinds = ["expiring_certificates", "self_signed_certificates"];
    for kind in kinds {
        assert_eq!(item(&api, kind).await["names"], json!(["mx.example"]));
    }
    api.post("/v1/certificates/reload", &json!({})).await;
    for kind in kinds {
        assert_eq!(item(&api, kind).await, Value::Null);
    }
}

#[tokio::test]
async fn checks_and_backups_are_remembered_with_their_results() {
    let api = TestApi::empty();
    api.post("/v1/store/check", &json!({})).await;
    api.post("/v1/store/backup", &json!({ "folder": "/backup" }))
        .await;
    let status = api.get("/v1/status").await.json();
    let run =
        |outcome, result| json!({ "at": 1_700_000_000, "outcome": outcome, "result": result });
    assert_eq!(status["last_check"], run("failed", "1 body is damaged"));
    assert_eq!(status["last_backup"], run("ok", "2 segments copied"));
    assert_eq!(item(&api, "store_errors").await["urgency"], "now");
    let failed = run("failed", "the disk is gone");
    StatusSet::Jobs
        .put(&*api.store, "backup", &failed)
        .await
        .unwrap();
    assert_eq!(item(&api, "failed_jobs").await["names"], json!(["backup"]));
    api.post("/v1/store/backup", &json!({ "folder": "/backup" }))
        .await;
    assert_eq!(item(&api, "failed_jobs").await, Value::Null);
}

#[tokio::test]
async fn dns_records_are_checked_once_a_day_and_when_they_are_shown() {
    let api = TestApi::empty();
    api.domain("a.example").await;
    assert_eq!(item(&api, "dns_records").await, Value::Null);
    api.worker.check_dns().await;
    let jobs = api.get("/v1/jobs").await.json();
    let dns = jobs
        .as_array()
        .unwrap()
        .iter()
        .find(|job| job["name"] == "dns");
    assert_eq!(dns.unwrap()["next_at"], 1_700_086_400);
    api.domain("b.example").await;
    api.domain("c.example").await;
    api.worker.check_dns().await;
    assert_eq!(
        item(&api, "dns_records").await["names"],
        json!(["a.example"])
    );
    api.get("/v1/domains/b.example/records").await;
    assert_eq!(item(&api, "dns_records").await["total"], 2);
    api.clock.advance(Duration::from_hours(24));
    api.worker.check_dns().await;
    assert_eq!(api.delete("/v1/domains/a.example").await.status, 204);
    assert_eq!(
        item(&api, "dns_records").await["names"],
        json!(["b.example", "c.example"])
    );
}

#[tokio::test]
async fn administrators_of_domains_see_only_their_part() {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    fill_mailbox_of_bob(&api).await;
    api.get(QUOTA).await;
    hold_bob(&api).await;
    api.put("/v1/nodes/this/drain", &json!({ "drained": true }))
        .await;
    api.worker.survey().await;
    for (rights, kinds) in [
        (
            json!({ "domains": ["there.example"] }),
            &["no_postmaster"][..],
        ),
        (
            json!({ "domains": ["here.example"] }),
            &["held_senders", "full_mailboxes", "no_postmaster"],
        ),
        (json!({ "scopes": ["service:read"] }), &["drained_nodes"]),
    ] {
        let token = api.token(rights).await;
        let items = api.as_(&token, "GET", "/v1/attention", "").await.json();
        let items = items.as_array().unwrap();
        assert_eq!(
            items.iter().map(|item| &item["kind"]).collect::<Vec<_>>(),
            kinds
        );
        assert!(items.iter().all(|item| item["total"] == 1), "{items:?}");
    }
}
