//! `/v1/relays`.

use serde_json::json;

use crate::test_api::TestApi;

const OFFICE: &str = "/v1/relays/networks/192.0.2.0%2F24";
const WEB: &str = "/v1/relays/users/www-data";

#[tokio::test]
async fn relays_are_set_listed_and_removed() {
    let api = TestApi::with_accounts().await;
    let bob = json!({ "account": "bob@here.example" });
    for path in [WEB, OFFICE] {
        assert_eq!(api.put(path, &bob).await.status, 204);
    }
    let expected = json!([
        { "network": "192.0.2.0/24", "account": "bob@here.example", "may_send": true },
        { "user": "www-data", "account": "bob@here.example", "may_send": true },
    ]);
    assert_eq!(api.get("/v1/relays").await.json(), expected);
    for path in [WEB, OFFICE] {
        assert_eq!(api.delete(path).await.status, 204);
        api.delete(path).await.problem(404);
    }
    assert_eq!(api.get("/v1/relays").await.json(), json!([]));
}

#[tokio::test]
async fn an_open_relay_and_an_unknown_account_are_refused() {
    let api = TestApi::with_accounts().await;
    let bob = json!({ "account": "bob@here.example" });
    let refused = api.put("/v1/relays/networks/0.0.0.0%2F0", &bob).await;
    let problem = refused.problem(422);
    assert!(problem.contains("strangers could relay"), "{problem}");
    let unknown = json!({ "account": "unknown@here.example" });
    api.put(OFFICE, &unknown).await.problem(404);
}

#[tokio::test]
async fn a_customer_has_no_access_to_relays_of_their_own_accounts() {
    let api = TestApi::with_accounts().await;
    let customer = api.token(json!({ "domains": ["here.example"] })).await;
    let bob = json!({ "account": "bob@here.example" }).to_string();
    for (method, path) in [("PUT", OFFICE), ("PUT", WEB), ("GET", "/v1/relays")] {
        api.as_(&customer, method, path, &bob).await.problem(403);
    }
}
