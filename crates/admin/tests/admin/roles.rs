//! Roles, extras, last logins, and the change of one's own password.

use std::time::Duration;

use serde_json::{Value, json};

use crate::access::basic;
use crate::test_api::TestApi;

const PASSWORD: &str = "correct horse battery";
const ERIKA: &str = "/v1/administrators/erika";

pub(crate) async fn add_erika(api: &TestApi, mut rights: Value) -> String {
    rights["name"] = json!("erika");
    rights["password"] = json!(PASSWORD);
    let made = api.post("/v1/administrators", &rights).await;
    assert_eq!(made.status, 201, "{made:?}");
    basic("erika", PASSWORD)
}

#[tokio::test]
async fn a_help_desk_and_older_logins_reset_passwords_and_read_only_does_not() {
    let api = TestApi::with_accounts().await;
    let (bob, new) = (
        "/v1/accounts/bob@here.example",
        r#"{"password":"open sesame 2"}"#,
    );
    for (rights, expected) in [
        (json!({ "role": "help-desk" }), (204, 403)),
        (json!({ "role": "read-only" }), (403, 403)),
        (json!({ "scopes": ["accounts:write"] }), (204, 204)),
    ] {
        let login = api.token(rights).await;
        let reset = api
            .as_(&login, "PUT", &format!("{bob}/password"), new)
            .await;
        let removed = api.as_(&login, "DELETE", bob, "").await;
        assert_eq!((reset.status.as_u16(), removed.status.as_u16()), expected);
    }
}

#[tokio::test]
async fn a_role_has_to_fit_its_domains_and_excludes_scopes() {
    let api = TestApi::with_accounts().await;
    add_erika(&api, json!({})).await;
    for (change, field) in [
        (json!({ "role": "domain-admin" }), "domains"),
        (
            json!({ "role": "full", "domains": ["here.example"] }),
            "domains",
        ),
        (
            json!({ "role": "help-desk", "scopes": ["mail:read"] }),
            "scopes",
        ),
        (json!({ "role": "pilot" }), "role"),
        (json!({ "extras": ["wings"] }), "extras"),
    ] {
        let refused = api.put(ERIKA, &change).await;
        refused.problem(422);
        assert_eq!(refused.json()["field"], field);
    }
}

#[tokio::test]
async fn a_change_keeps_the_role_and_the_extras_that_it_does_not_name() {
    let api = TestApi::with_accounts().await;
    add_erika(&api, json!({ "role": "full" })).await;
    for (change, role, extras) in [
        (json!({ "role": "help-desk" }), "help-desk", json!([])),
        (json!({ "extras": ["mail"] }), "help-desk", json!(["mail"])),
        (
            json!({ "domains": ["here.example"] }),
            "help-desk",
            json!(["mail"]),
        ),
        (json!({ "extras": [] }), "help-desk", json!([])),
        (json!({ "scopes": ["queue:read"] }), "custom", json!([])),
    ] {
        assert_eq!(api.put(ERIKA, &change).await.status, 204, "{change}");
        let shown = api.get(ERIKA).await.json();
        assert_eq!(
            (&shown["role"], &shown["extras"]),
            (&json!(role), &extras),
            "{change}"
        );
    }
}

#[tokio::test]
async fn customers_allow_foreign_senders_only_with_that_extra() {
    let api = TestApi::with_accounts().await;
    let erika = add_erika(&api, json!({ "domains": ["here.example"] })).await;
    let (path, add) = (
        "/v1/accounts/bob@here.example/senders",
        r#"{"add":["a@far.example"]}"#,
    );
    api.as_(&erika, "POST", path, add).await.problem(403);
    let extra = json!({ "role": "domain-admin", "extras": ["senders"] });
    api.as_(&erika, "PUT", ERIKA, &extra.to_string())
        .await
        .problem(403);
    assert_eq!(api.put(ERIKA, &extra).await.status, 204);
    assert_eq!(api.as_(&erika, "POST", path, add).await.status, 200);
    let own = api.as_(&erika, "GET", "/v1/self", "").await.json();
    let roles = own["roles"].as_array().unwrap().iter();
    let refused: Vec<_> = roles
        .filter(|role| role["may_grant"] == false)
        .map(|role| &role["name"])
        .collect();
    assert_eq!(refused, ["full"]);
}

#[tokio::test]
async fn the_day_of_the_last_login_and_of_the_last_use_is_shown() {
    let api = TestApi::empty();
    let logins = [add_erika(&api, json!({})).await, api.token(json!({})).await];
    assert_eq!(api.get(ERIKA).await.json()["last_login"], Value::Null);
    for day in [1_699_920_000, 1_700_006_400] {
        for login in &logins {
            assert_eq!(api.as_(login, "GET", "/v1/self", "").await.status, 200);
        }
        assert_eq!(api.get(ERIKA).await.json()["last_login"], day);
        assert_eq!(api.get("/v1/tokens").await.json()[0]["last_used"], day);
        api.clock.advance(Duration::from_hours(24));
    }
}

#[tokio::test]
async fn a_wrong_current_password_changes_nothing() {
    let api = TestApi::empty();
    let erika = add_erika(&api, json!({})).await;
    let change = async |current: &str| {
        let body = json!({ "password": "another long one", "current_password": current });
        api.as_(&erika, "PUT", "/v1/self/password", &body.to_string())
            .await
    };
    assert_eq!(
        change("a wrong one").await.json()["field"],
        "current_password"
    );
    assert_eq!(change(PASSWORD).await.status, 204);
    api.as_(&erika, "GET", "/v1/self", "").await.problem(401);
}
