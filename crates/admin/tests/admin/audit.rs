//! `/v1/audit`: the audit log.

use axum::body::Body;
use axum::http::Request;
use cassmail_faulty_store::{At, InjectedFault, Side, Verb};
use cassmail_store::{ErrorKind, ListedKind, Reason};
use serde_json::{Value, json};
use tower_service::Service as _;

use crate::roles::add_erika;
use crate::test_api::TestApi;

async fn log(api: &TestApi, query: &str) -> Vec<Value> {
    let answer = api.get(&format!("/v1/audit{query}")).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json().as_array().unwrap().clone()
}

#[tokio::test]
async fn the_audit_log_has_administrator_change_and_result() {
    let api = TestApi::with_accounts().await;
    let body = json!({"state": "disabled"});
    let path = "/v1/accounts/bob%40here.example/state";
    assert_eq!(api.put(path, &body).await.status, 204);
    let log = log(&api, "?limit=1").await;
    let [change] = log.as_slice() else {
        panic!("{log:?}");
    };
    assert_eq!(change["who"], "owner");
    let from = change["from"].as_str().unwrap();
    assert!(from.starts_with("the command line"), "{from}");
    assert_eq!(change["action"], "PUT");
    assert_eq!(change["resource"], "/v1/accounts/bob@here.example/state");
    assert_eq!(change["domain"], "here.example");
    let old = json!({
        "address": "bob@here.example", "state": "enabled", "retention_mode": "off"
    });
    assert_eq!(change["old"], old);
    assert_eq!(change["new"], body);
    assert_eq!(change["status"], 204);
    assert_eq!(change["problem"], Value::Null);
    assert_eq!(change["at"].as_u64().unwrap() / 1_000_000, 1_700_000_000);
}

#[tokio::test]
async fn refused_changes_are_in_the_audit_log_with_the_reason() {
    let api = TestApi::with_accounts().await;
    api.delete("/v1/domains/here.example").await.problem(409);
    let log = log(&api, "?limit=1").await;
    assert_eq!(log[0]["status"], 409);
    let why = log[0]["problem"].as_str().unwrap();
    assert!(why.contains("still has accounts"), "{why}");
}

#[tokio::test]
async fn the_audit_log_contains_no_secrets() {
    let api = TestApi::with_accounts().await;
    let secret = "open sesame, and more";
    let path = "/v1/accounts/bob%40here.example/password";
    api.put(path, &json!({"password": secret})).await;
    let body = json!({"name": "alice", "password": secret});
    assert_eq!(api.post("/v1/administrators", &body).await.status, 201);
    let body = json!([{"address": "x@here.example", "password": secret}]);
    api.post("/v1/accounts/import", &body).await;
    let token = api
        .post("/v1/tokens", &json!({"label": "x", "days": 1}))
        .await;
    let token = token.json()["token"].as_str().unwrap().to_owned();
    let whole = api.get("/v1/audit").await.text;
    for hidden in [secret, &token, "open sesame", "argon2"] {
        assert!(!whole.contains(hidden), "{whole}");
    }
    assert!(
        whole.contains("x@here.example") && whole.contains("alice"),
        "{whole}"
    );
}

#[tokio::test]
async fn read_requests_are_not_in_the_audit_log() {
    let api = TestApi::with_accounts().await;
    let before = log(&api, "").await.len();
    for path in ["/v1/domains", "/v1/audit", "/v1/nothing", "/healthz"] {
        api.get(path).await;
    }
    assert_eq!(log(&api, "").await.len(), before);
}

#[tokio::test]
async fn a_change_is_refused_if_the_audit_log_cannot_be_written() {
    let api = TestApi::with_accounts().await;
    let gone = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
    api.script.fail(At::Every(Verb::PutAudit), gone);
    let refused = api.delete("/v1/accounts/bob%40here.example").await;
    let text = refused.problem(503);
    assert!(text.contains("audit"), "{text}");
    api.script.restart();
    let bob = api.get("/v1/accounts/bob%40here.example").await;
    assert_eq!(bob.status, 200, "{bob:?}");
}

#[tokio::test]
async fn a_change_without_a_recorded_result_is_shown_as_unknown() {
    let api = TestApi::with_accounts().await;
    api.script.restart();
    let gone = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
    api.script.fail(At::Nth(Verb::PutAudit, 2), gone);
    let done = api.delete("/v1/accounts/bob%40here.example").await;
    assert_eq!(done.status, 204, "{done:?}");
    let log = log(&api, "?limit=1").await;
    assert_eq!(log[0]["resource"], "/v1/accounts/bob@here.example");
    assert_eq!(log[0]["status"], Value::Null);
}

#[tokio::test]
async fn the_audit_log_is_filtered_and_read_in_pages() {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    api.account("dave@there.example").await;
    let of = |log: &[Value]| -> Vec<String> {
        let new = log.iter().map(|one| one["new"].to_string());
        new.collect()
    };
    let there = log(&api, "?domain=there.example").await;
    assert_eq!(there.len(), 1, "{there:?}");
    assert!(of(&there)[0].contains("dave"));
    assert_eq!(log(&api, "?who=mallory").await.len(), 0);
    assert_eq!(log(&api, "?resource=domains").await.len(), 2);
    assert_eq!(log(&api, "?until=1000").await.len(), 0);
    let all = log(&api, "").await;
    let mut paged = Vec::new();
    let mut query = "?limit=2".to_owned();
    loop {
        let page = log(&api, &query).await;
        let Some(last) = page.last() else { break };
        query = format!("?limit=2&after={}", last["id"].as_str().unwrap());
        paged.extend(page);
    }
    assert_eq!(paged, all);
    api.get("/v1/audit?after=nonsense").await.problem(422);
}

#[tokio::test]
async fn a_change_is_completed_and_recorded_after_the_client_disconnects() {
    let api = TestApi::with_accounts().await;
    let put_domain = Verb::PutRecord(ListedKind::Domain.into());
    let barrier = api.script.hold(At::Every(put_domain), Side::Before);
    let caller = tokio::spawn({
        let mut router = api.router.clone();
        let body = Body::from(r#"{"name":"new.example"}"#);
        let request = Request::post("/v1/domains").header("content-type", "application/json");
        let request = request.body(body).unwrap();
        async move { router.call(request).await }
    });
    barrier.reached().await;
    caller.abort();
    assert!(caller.await.unwrap_err().is_cancelled());
    assert_eq!(log(&api, "?limit=1").await[0]["status"], Value::Null);
    barrier.open();
    // Polls until the change is finished.
    for _ in 0..10_000 {
        if log(&api, "?limit=1").await[0]["status"] == 201 {
            assert_eq!(api.get("/v1/domains/new.example").await.status, 200);
            return;
        }
        tokio::task::yield_now().await;
    }
    panic!("it was given up");
}

#[tokio::test]
async fn a_record_has_a_sentence_and_a_subject() {
    let api = TestApi::with_accounts().await;
    for messages in [12, 33] {
        let quota = json!({ "messages": messages });
        api.put("/v1/accounts/bob%40here.example/quota", &quota)
            .await;
    }
    let record = &api.get("/v1/audit?limit=1").await.json()[0];
    let sentence =
        "the owner, on the command line, changed the quota of bob@here.example: 12 to 33 messages";
    assert_eq!(record["sentence"], sentence);
    assert_eq!(
        record["subject"],
        json!({ "kind": "account", "name": "bob@here.example" })
    );
}

/// The latest sentence of the audit log, without the owner at its start.
pub(crate) async fn last_sentence(api: &TestApi) -> String {
    let record = &api.get("/v1/audit?limit=1").await.json()[0];
    let sentence = record["sentence"].as_str().unwrap();
    sentence.replace("the owner, on the command line, ", "")
}

#[tokio::test]
async fn changes_of_caps_and_roles_have_sentences() {
    let api = TestApi::with_accounts().await;
    add_erika(
        &api,
        json!({ "role": "help-desk", "domains": ["here.example"] }),
    )
    .await;
    let created = "created the administrator erika: domains here.example; role help-desk";
    assert_eq!(last_sentence(&api).await, created);
    let quota = json!({ "octets": "1GiB" });
    api.put("/v1/domains/here.example/quota", &quota).await;
    let (caps, erika) = ("/v1/domains/here.example/caps", "/v1/administrators/erika");
    for (path, change, sentence) in [
        (
            caps,
            json!({ "accounts": 5, "octets": "9GiB" }),
            "changed the caps of here.example: accounts 5; total size 9 GiB",
        ),
        (
            caps,
            json!({ "accounts": 0 }),
            "changed the caps of here.example: accounts 5 to unlimited",
        ),
        (
            erika,
            json!({ "role": "read-only", "domains": null }),
            "changed the permissions of the administrator erika: domains here.example to all; \
             role help-desk to read-only",
        ),
    ] {
        api.put(path, &change).await;
        assert_eq!(last_sentence(&api).await, sentence);
    }
}

#[tokio::test]
async fn a_change_of_many_accounts_is_recorded_with_those_for_which_it_failed() {
    let api = TestApi::with_accounts().await;
    let (path, bob) = ("/v1/accounts/changes", "bob@here.example");
    let change = json!({ "addresses": [bob], "action": "quota", "quota": { "octets": "2GiB" } });
    api.post(path, &change).await;
    let sentence = "changed the quota of 1 account: bob@here.example; size 2 GiB";
    assert_eq!(last_sentence(&api).await, sentence);
    let change = json!({ "addresses": [bob, "x@here.example"], "action": "remove" });
    assert_eq!(api.post(path, &change).await.json()[0]["address"], bob);
    let sentence = "removed 2 accounts: bob@here.example, x@here.example (with failures)";
    assert_eq!(last_sentence(&api).await, sentence);
    let record = &api.get("/v1/audit?limit=1").await.json()[0];
    assert_eq!(record["problem"], "failed for x@here.example");
}

#[tokio::test]
async fn a_customer_sees_the_changes_of_their_logins_and_no_others() {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    let own = api.token(json!({ "domains": ["here.example"] })).await;
    let rival = api.token(json!({ "domains": ["there.example"] })).await;
    let both = api
        .token(json!({ "domains": ["here.example", "there.example"] }))
        .await;
    for (by, label, domains) in [
        (&own, "by-own", None),
        (&rival, "by-rival", Some(["here.example"])),
        (&both, "by-both", None),
    ] {
        let body = json!({ "label": label, "days": 1, "domains": domains }).to_string();
        api.as_(by, "POST", "/v1/tokens", &body).await;
    }
    for (reader, expected) in [
        (&own, [true, false, false]),
        (&rival, [false, true, false]),
        (&both, [true; 3]),
    ] {
        let log = api.as_(reader, "GET", "/v1/audit", "").await.text;
        assert_eq!(
            ["by-own", "by-rival", "by-both"].map(|label| log.contains(label)),
            expected
        );
    }
}
