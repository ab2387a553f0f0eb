//! `/v1/store`, `/v1/nodes`, `/v1/certificates`, `/v1/limits`, `/v1/sessions`.

use cassmail_store::Health;
use cassmail_store::directory::LoginService;
use cassmail_wire::Source;
use cassmail_wire::sasl::LoginAttempt;
use serde_json::{Value, json};

use crate::test_api::TestApi;

#[tokio::test]
async fn the_store_is_shown_with_its_health() {
    let api = TestApi::empty();
    let shown = api.get("/v1/store").await.json();
    let format = json!({"number": 1, "opened_by": "every version"});
    let well = json!({
        "kind": "memory", "health": "well", "detail": null, "drained": false, "format": format,
    });
    assert_eq!(shown, well);
    let away = "dc2 is away".to_owned();
    api.script.set_health(Some(Health::Degraded(away)));
    let shown = api.get("/v1/store").await.json();
    assert_eq!(shown["health"], "degraded");
    assert_eq!(shown["detail"], "dc2 is away");
    assert_eq!(api.get("/v1/store/scrub").await.json(), Value::Null);
}

#[tokio::test]
async fn a_drained_node_is_not_ready_until_it_is_resumed() {
    let api = TestApi::empty();
    for (drained, ready) in [(true, 503), (true, 503), (false, 200)] {
        let body = json!({ "drained": drained });
        assert_eq!(api.put("/v1/nodes/this/drain", &body).await.status, 204);
        assert_eq!(api.get("/readyz").await.status, ready);
        assert_eq!(api.get("/healthz").await.status, 200);
        assert_eq!(api.get("/v1/store").await.json()["drained"], drained);
    }
    let nodes = api.get("/v1/nodes").await.json();
    assert_eq!(nodes[0]["state"], "alive");
}

#[tokio::test]
async fn traffic_is_shown_minute_by_minute() {
    let api = TestApi::empty();
    assert_eq!(api.get("/v1/traffic").await.json(), json!({"minutes": []}));
    api.traffic.sample(&api.metrics);
    api.metrics.pop3_retrieved(2);
    api.traffic.sample(&api.metrics);
    let minute = json!({"accepted": 0, "refused": 0, "retrieved": 2});
    let shown = api.get("/v1/traffic").await.json();
    assert_eq!(shown, json!({ "minutes": [minute] }));
}

#[tokio::test]
async fn certificates_are_listed_and_reloaded() {
    let api = TestApi::empty();
    let listed = api.get("/v1/certificates").await.json();
    assert_eq!(listed[0]["names"], json!(["mx.example"]));
    let reloaded = api.post("/v1/certificates/reload", &Value::Null).await;
    assert_eq!(reloaded.json()["changed"], json!(["log.level"]));
    *api.server.is_wrong.lock() = true;
    let refused = api.post("/v1/certificates/reload", &Value::Null).await;
    assert!(refused.problem(409).contains("cassmail.toml:3"));
    assert_eq!(*api.server.reloads.lock(), 2);
}

impl TestApi {
    /// Logs in from 192.0.2.9 to fetch mail; whether that works.
    pub(crate) async fn log_in_to_mail(&self, address: &str, password: &str) -> bool {
        let attempt = LoginAttempt::of_password(address, password);
        let source = Source::of([192, 0, 2, 9].into());
        let checked = self.users.check(attempt, LoginService::Pop3, source).await;
        checked.is_ok()
    }
}

async fn guess(api: &TestApi, count: u8) {
    for number in 0..count {
        let password = format!("guess {number}");
        assert!(!api.log_in_to_mail("bob@here.example", &password).await);
    }
}

#[tokio::test]
async fn a_throttled_source_is_listed_and_unblocked() {
    let api = TestApi::with_accounts().await;
    assert_eq!(api.get("/v1/limits").await.json(), json!([]));
    guess(&api, 5).await;
    let line = |kind, name| {
        json!({
            "kind": kind, "name": name, "at": "mail", "used": 5, "most": 100, "blocked": false
        })
    };
    let listed = api.get("/v1/limits").await.json();
    let both = json!([
        line("source", "192.0.2.9"),
        line("account", "bob@here.example")
    ]);
    assert_eq!(listed, both);
    let page = api.get("/v1/limits?limit=1&after=192.0.2.9").await.json();
    assert_eq!(page[0]["kind"], "account");
    for path in ["sources/192.0.2.9", "accounts/bob%40here.example"] {
        let path = format!("/v1/limits/{path}");
        assert_eq!(api.delete(&path).await.status, 204, "{path}");
        api.delete(&path).await.problem(404);
    }
    assert_eq!(api.get("/v1/limits").await.json(), json!([]));
    api.delete("/v1/limits/sources/nonsense").await.problem(422);
}

#[tokio::test]
async fn failed_administrator_logins_are_listed_with_the_others() {
    let api = TestApi::with_accounts().await;
    let body = json!({"name": "alice", "password": "correct horse battery"});
    assert_eq!(api.post("/v1/administrators", &body).await.status, 201);
    let wrong = [("authorization", "Basic YWxpY2U6d3Jvbmc=")];
    api.remote("GET", "/v1/self", &wrong, "").await.problem(401);
    let listed = api.get("/v1/limits").await.json();
    assert_eq!(listed[1]["kind"], "administrator");
    assert_eq!(listed[1]["name"], "alice");
    assert_eq!(listed[1]["at"], "administration");
    let right = [(
        "authorization",
        "Basic YWxpY2U6Y29ycmVjdCBob3JzZSBiYXR0ZXJ5",
    )];
    let answer = api.remote("GET", "/v1/self", &right, "").await;
    assert_eq!(answer.status, 200, "{answer:?}");
    let other = [("authorization", "Basic YWxpY2U6YW5vdGhlciBndWVzcw==")];
    api.remote("GET", "/v1/self", &other, "").await.problem(401);
    let listed = api.get("/v1/limits").await.json();
    let mut lines = listed.as_array().unwrap().iter();
    let friend = lines.find(|one| one["kind"] == "friend");
    let friend = friend.expect("a known source has its own allowance");
    assert_eq!(friend["name"], "192.0.2.7");
    assert_eq!(friend["of"], "alice");
    assert_eq!(
        api.delete("/v1/limits/administrators/alice").await.status,
        204
    );
    api.delete("/v1/limits/administrators/alice")
        .await
        .problem(404);
}

#[tokio::test]
async fn without_logins_no_sessions_are_listed() {
    let api = TestApi::with_accounts().await;
    assert_eq!(api.get("/v1/sessions").await.json(), json!([]));
}
