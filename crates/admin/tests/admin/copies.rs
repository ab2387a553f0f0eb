//! `/v1/accounts/{address}/copies`.

use serde_json::json;

use crate::test_api::TestApi;

const BOBS: &str = "/v1/accounts/bob%40here.example/copies";

#[tokio::test]
async fn copies_are_added_listed_and_removed() {
    let api = TestApi::with_accounts().await;
    assert_eq!(api.get(BOBS).await.json(), json!([]));
    let new = json!({ "to": "carol@here.example", "until": "2027-01-10" });
    assert_eq!(api.post(BOBS, &new).await.status, 201);
    assert_eq!(api.get(BOBS).await.json(), json!([new]));
    let permanent = json!({ "to": "carol@here.example" });
    assert_eq!(api.post(BOBS, &permanent).await.status, 201);
    assert_eq!(api.get(BOBS).await.json(), json!([permanent]));
    let carols = format!("{BOBS}/carol%40here.example");
    assert_eq!(api.delete(&carols).await.status, 204);
    let problem = api.delete(&carols).await.problem(404);
    assert!(
        problem.starts_with("carol@here.example gets no copies"),
        "{problem}"
    );
}

#[tokio::test]
async fn invalid_copies_are_refused_with_a_reason() {
    let api = TestApi::with_accounts().await;
    for (body, reason) in [
        (json!({ "to": "carol" }), "to: "),
        (
            json!({ "to": "carol@here.example", "until": "tomorrow" }),
            "until: \"tomorrow\": ",
        ),
        (
            json!({ "to": "carol@here.example", "until": "2020-01-01" }),
            "expected today or a later day",
        ),
        (
            json!({ "to": "x@far.example" }),
            "x@far.example is not in a domain",
        ),
    ] {
        let problem = api.post(BOBS, &body).await.problem(422);
        assert!(problem.starts_with(reason), "{problem}");
    }
}

/// Mail of one customer must not get into a mailbox of another one.
#[tokio::test]
async fn an_administrator_sends_copies_only_to_own_domains() {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    api.account("eve@there.example").await;
    let token = api.token(json!({ "domains": ["here.example"] })).await;
    for (to, status) in [("carol@here.example", 201), ("eve@there.example", 403)] {
        let body = json!({ "to": to }).to_string();
        let answer = api.as_(&token, "POST", BOBS, &body).await;
        assert_eq!(answer.status, status, "{to}");
    }
}

#[tokio::test]
async fn a_successor_is_told_of_aliases_and_gets_no_copies() {
    let api = TestApi::with_accounts().await;
    let carol = "/v1/accounts/carol%40here.example";
    let alias = json!({ "address": "board@here.example", "targets": ["carol@here.example"] });
    api.post("/v1/aliases", &alias).await;
    api.post(BOBS, &json!({ "to": "carol@here.example" })).await;

    let board = json!({ "kind": "alias", "address": "board@here.example" });
    let copy = json!({ "kind": "copy", "address": "bob@here.example" });
    assert_eq!(
        api.get(&format!("{carol}/overview")).await.json()["sources"],
        json!([board, copy])
    );

    let successor = json!({ "address": "carol@here.example", "password_hash": "*" });
    api.delete(carol).await;
    assert_eq!(api.get(BOBS).await.json(), json!([]));
    assert_eq!(
        api.post("/v1/accounts", &successor).await.json()["sources"],
        json!([board])
    );

    api.delete(carol).await;
    let imported = api.post("/v1/accounts/import", &json!([successor])).await;
    assert_eq!(imported.json()[0]["sources"], json!([board]));
}
