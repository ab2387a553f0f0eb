//! `/v1/accounts/{address}/app-passwords`.

use serde_json::{Value, json};

use crate::test_api::TestApi;

const BOBS: &str = "/v1/accounts/bob%40here.example/app-passwords";

async fn listed(api: &TestApi) -> Vec<Value> {
    api.get(BOBS).await.json().as_array().unwrap().clone()
}

#[tokio::test]
async fn an_app_password_is_created_shown_once_listed_and_removed() {
    let api = TestApi::with_accounts().await;
    let body = json!({ "name": "Bob's phone", "services": ["pop3", "submission"] });
    let made = api.post(BOBS, &body).await;
    assert_eq!(made.status.as_u16(), 201);
    let made = made.json();
    let password = made["password"].as_str().unwrap();
    assert_eq!(password.len(), 24, "{password}");
    assert!(!password.contains('-'), "{password}");
    let body = json!({ "name": "printer/2", "services": ["submission"] });
    api.post(BOBS, &body).await;
    let expected = json!([
        {
            "name": "Bob's phone", "services": ["pop3", "submission"], "imap": false,
            "created_at": 1_700_000_000,
        },
        {
            "name": "printer/2", "services": ["submission"], "imap": false,
            "created_at": 1_700_000_000,
        },
    ]);
    assert_eq!(Value::from(listed(&api).await), expected);
    let shown = api.get(BOBS).await;
    assert!(!shown.text.contains(password));
    let removed = api.delete(&format!("{BOBS}/Bob%27s%20phone")).await;
    assert_eq!(removed.status, 204);
    api.delete(&format!("{BOBS}/printer%2F2")).await;
    assert!(listed(&api).await.is_empty());
}

#[tokio::test]
async fn imap_is_a_field_of_its_own_and_needs_no_other_service() {
    let api = TestApi::with_accounts().await;
    let body = json!({ "name": "phone", "services": [], "imap": true });
    assert_eq!(api.post(BOBS, &body).await.status, 201);

    let phone = &listed(&api).await[0];
    assert_eq!(phone["services"], json!([]));
    assert_eq!(phone["imap"], true);
}

#[tokio::test]
async fn invalid_app_passwords_are_refused_with_a_reason() {
    let api = TestApi::with_accounts().await;
    let both = json!(["pop3", "submission"]);
    let phone = json!({ "name": "phone", "services": both });
    assert_eq!(api.post(BOBS, &phone).await.status, 201);
    let long = "x".repeat(65);
    for (status, body, reason) in [
        (
            409,
            phone,
            "bob@here.example has an app password \"phone\" already",
        ),
        (
            422,
            json!({ "name": "", "services": both }),
            "expected a name of 1 to 64 characters",
        ),
        (
            422,
            json!({ "name": long, "services": both }),
            "expected a name of 1 to 64 characters",
        ),
        (
            422,
            json!({ "name": "a\nb", "services": both }),
            "expected a name of 1 to 64 characters",
        ),
        (
            422,
            json!({ "name": "x", "services": [] }),
            "expected pop3, submission, or both",
        ),
        (
            422,
            json!({ "name": "x", "services": ["imap"] }),
            "services[0]: unknown value `imap`",
        ),
    ] {
        let problem = api.post(BOBS, &body).await.problem(status);
        assert!(problem.starts_with(reason), "{problem}");
    }
    assert_eq!(listed(&api).await.len(), 1);
    let problem = api.delete(&format!("{BOBS}/tablet")).await.problem(404);
    assert!(problem.contains("no app password \"tablet\""), "{problem}");
    let missing = "/v1/accounts/unknown%40here.example/app-passwords";
    api.get(missing).await.problem(404);
    api.delete(&format!("{missing}/phone")).await.problem(404);
}

#[tokio::test]
async fn an_account_has_at_most_fifty_app_passwords() {
    let api = TestApi::with_accounts().await;
    for number in 0..50 {
        let body = json!({ "name": format!("n{number}"), "services": ["pop3"] });
        assert_eq!(api.post(BOBS, &body).await.status, 201);
    }
    let body = json!({ "name": "one more", "services": ["pop3"] });
    let problem = api.post(BOBS, &body).await.problem(409);
    assert!(problem.contains("50 app passwords"), "{problem}");
}

#[tokio::test]
async fn a_new_account_password_keeps_the_app_passwords() {
    let api = TestApi::with_accounts().await;
    let body = json!({ "name": "phone", "services": ["pop3"] });
    api.post(BOBS, &body).await;
    let path = "/v1/accounts/bob%40here.example/password";
    let new = json!({ "password": "another" });
    assert_eq!(api.put(path, &new).await.status, 204);
    assert_eq!(listed(&api).await.len(), 1);
}

#[tokio::test]
async fn duplicate_services_of_an_app_password_are_stored_once() {
    let api = TestApi::with_accounts().await;
    let body = json!({ "name": "phone", "services": ["pop3", "pop3"] });
    assert_eq!(api.post(BOBS, &body).await.status, 201);
    assert_eq!(listed(&api).await[0]["services"], json!(["pop3"]));
    let targets = ["bob@here.example", "carol@here.example", "BOB@here.example"];
    let body = json!({ "address": "team@here.example", "targets": targets });
    assert_eq!(api.post("/v1/aliases", &body).await.status, 201);
    let alias = api.get("/v1/aliases/team%40here.example").await.json();
    assert_eq!(alias["targets"], json!(targets[..2]));
    let id = crate::mailboxes::deliver(&api, 1, "x").await.to_string();
    let removed = api
        .post(
            "/v1/mailboxes/bob%40here.example/remove",
            &json!({ "ids": [id, id] }),
        )
        .await;
    assert_eq!(removed.json()["removed"], 1);
}
