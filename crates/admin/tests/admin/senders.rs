//! `/v1/accounts/{address}/senders`.

use serde_json::json;

use crate::test_api::TestApi;

const BOBS: &str = "/v1/accounts/bob%40here.example/senders";

#[tokio::test]
async fn further_senders_are_added_shown_and_removed() {
    let api = TestApi::with_accounts().await;
    assert_eq!(api.get(BOBS).await.json(), json!({ "senders": [] }));
    let added = api.post(BOBS, &json!({ "add": ["bob@old.example"] })).await;
    let expected = json!({ "senders": ["bob@old.example"] });
    assert_eq!(added.json(), expected);
    assert_eq!(api.get(BOBS).await.json(), expected);
    let remove = json!({ "remove": ["bob@old.example"] });
    assert_eq!(
        api.post(BOBS, &remove).await.json(),
        json!({ "senders": [] })
    );
    api.post(BOBS, &remove).await.problem(404);
}

#[tokio::test]
async fn invalid_further_senders_are_refused_with_a_reason() {
    let api = TestApi::with_accounts().await;
    for (body, reason) in [
        (json!({ "add": ["bob"] }), "add: "),
        (
            json!({ "add": ["carol@here.example"] }),
            "carol@here.example is in a domain",
        ),
    ] {
        let problem = api.post(BOBS, &body).await.problem(422);
        assert!(problem.starts_with(reason), "{problem}");
    }
    api.get("/v1/accounts/unknown%40here.example/senders")
        .await
        .problem(404);
}

#[tokio::test]
async fn a_customer_can_remove_a_further_sender_but_not_add_one() {
    let api = TestApi::with_accounts().await;
    api.post(BOBS, &json!({ "add": ["bob@old.example"] })).await;
    let rights = json!({ "scopes": ["accounts:write"], "domains": ["here.example"] });
    let customer = api.token(rights).await;
    let change =
        async |body: serde_json::Value| api.as_(&customer, "POST", BOBS, &body.to_string()).await;
    change(json!({ "add": ["boss@bank.example"] }))
        .await
        .problem(403);
    let removed = change(json!({ "remove": ["bob@old.example"] })).await;
    assert_eq!(removed.json(), json!({ "senders": [] }));
}
