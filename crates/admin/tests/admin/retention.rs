//! `.../retention`.

use cassmail_mail::{IdMinter, NodeId, UnixTime};
use cassmail_service::RetentionMode;
use serde_json::json;

use crate::mailboxes::deliver_as;
use crate::test_api::{FakeStoreControl, TestApi};

const DAY: u64 = 24 * 60 * 60 * 1_000_000;

/// Delivers a message to bob that is this number of days old by the test's clock.
async fn deliver(api: &TestApi, minter: &IdMinter, days: u64) {
    let at = UnixTime::from_micros(1_700_000_000_000_000 - days * DAY);
    deliver_as(api, minter.mint(at), at, "ten octets").await;
}

#[tokio::test]
async fn a_retention_rule_is_set_shown_and_reset_to_the_default() {
    let api = TestApi::with_accounts().await;
    for path in [
        "/v1/domains/here.example",
        "/v1/accounts/bob%40here.example",
    ] {
        let path = format!("{path}/retention");
        let change = json!({ "days": "30", "messages": "none" });
        assert_eq!(api.put(&path, &change).await.status, 204);
        // Limits that are left out do not change.
        let change = json!({ "octets": "1000" });
        assert_eq!(api.put(&path, &change).await.status, 204);
    }
    let rule = json!({ "days": 30, "messages": 0, "octets": 1000 });
    let domains = api.get("/v1/domains").await.json();
    assert_eq!(domains[0]["retention"], rule);
    let accounts = api.get("/v1/accounts?domain=here.example").await.json();
    assert_eq!(accounts[0]["retention"], rule);
    assert!(accounts[1].get("retention").is_none());
    let change = json!({ "days": "default", "messages": "default", "octets": "default" });
    let path = "/v1/accounts/bob%40here.example/retention";
    assert_eq!(api.put(path, &change).await.status, 204);
    let accounts = api.get("/v1/accounts?domain=here.example").await.json();
    assert!(accounts[0].get("retention").is_none());
}

#[tokio::test]
async fn invalid_retention_rules_are_refused_with_a_reason() {
    let api = TestApi::with_accounts().await;
    let path = "/v1/domains/here.example/retention";
    for (change, reason) in [
        (
            json!({ "days": "6" }),
            "days: expected at least retention.shortest_days, 7, got 6",
        ),
        (
            json!({ "messages": "0" }),
            "messages: expected a number above 0, none or default, got \"0\"",
        ),
        (
            json!({ "octets": "many" }),
            "octets: expected a size above 0 such as 2GiB, none or default, got \"many\"",
        ),
    ] {
        assert_eq!(api.put(path, &change).await.problem(422), reason);
    }
    let change = json!({ "days": "30" });
    let unknown = "/v1/accounts/unknown%40here.example/retention";
    api.put(unknown, &change).await.problem(404);
    let nowhere = "/v1/domains/no.example/retention";
    api.put(nowhere, &change).await.problem(404);
}

#[tokio::test]
async fn due_messages_are_listed_and_not_removed() {
    let api = TestApi::with_accounts().await;
    let minter = IdMinter::new(NodeId::from_random(1));
    for days in [50, 40, 8, 1] {
        deliver(&api, &minter, days).await;
    }
    let path = "/v1/domains/here.example/retention";
    api.put(path, &json!({ "days": "40" })).await;
    let path = "/v1/accounts/bob%40here.example/retention";
    api.put(path, &json!({ "messages": "1" })).await;
    let due = |of_bob: u64| {
        json!([
            { "address": "bob@here.example", "messages": 4, "due": of_bob, "days": 40,
              "most_messages": 1, "retention_mode": "off" },
            { "address": "carol@here.example", "messages": 0, "due": 0, "days": 40,
              "retention_mode": "off" },
        ])
    };
    for _ in 0..2 {
        let told = api.get("/v1/retention?domain=here.example").await.json();
        assert_eq!(told, due(3));
    }
}

#[tokio::test]
async fn retention_rules_are_shown_with_the_mode_of_the_server() {
    for (mode, name, said) in [
        (
            RetentionMode::Off,
            "off",
            "Automatic deletion is switched off on this server",
        ),
        (
            RetentionMode::Observe,
            "observe",
            "Automatic deletion is only logged on this server",
        ),
        (RetentionMode::Remove, "remove", ""),
    ] {
        let api = TestApi::with_store_control(FakeStoreControl {
            retention_mode: Some(mode),
            ..FakeStoreControl::default()
        });
        api.domain("here.example").await;
        api.account("bob@here.example").await;
        api.administrator("alice", json!({})).await;
        let mut browser = api.browser();
        browser.enter().await;
        for (path, page) in [
            ("/v1/domains/here.example", "/domains/here.example"),
            (
                "/v1/accounts/bob%40here.example",
                "/accounts/bob%40here.example",
            ),
        ] {
            let rule = json!({ "days": "90" });
            let set = api.put(&format!("{path}/retention"), &rule).await;
            assert_eq!(set.status, 204);
            assert_eq!(api.get(path).await.json()["retention_mode"], name);
            let page = browser.get(page).await.text;
            assert!(page.contains(said), "{name}: {page}");
            assert_eq!(
                page.contains("no mail is deleted"),
                !said.is_empty(),
                "{page}"
            );
        }
        for list in ["/v1/domains", "/v1/accounts", "/v1/retention"] {
            let list = match list {
                "/v1/domains" => list.to_owned(),
                _ => format!("{list}?domain=here.example"),
            };
            assert_eq!(
                api.get(&list).await.json()[0]["retention_mode"],
                name,
                "{list}"
            );
        }
    }
}
