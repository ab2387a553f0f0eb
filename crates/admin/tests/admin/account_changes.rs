//! `/v1/accounts/changes`.

use serde_json::{Value, json};

use crate::test_api::TestApi;

const PATH: &str = "/v1/accounts/changes";

async fn figures(api: &TestApi) -> Value {
    let path = "/v1/domains/here.example/figures?fresh=true";
    api.get(path).await.json()
}

#[tokio::test]
async fn a_thousand_addresses_have_a_result_each_and_one_audit_record() {
    let api = TestApi::with_accounts().await;
    let all: Vec<_> = (0..1000).map(|n| format!("u{n}@here.example")).collect();
    api.plain_accounts(all[1..].to_vec()).await;
    let change = |action| json!({ "addresses": all, "action": action });
    let results = api.post(PATH, &change("disable")).await.json();
    let failed = results.as_array().unwrap().iter();
    let failed: Vec<_> = failed.filter(|one| !one["problem"].is_null()).collect();
    assert_eq!(failed, [&results[0]]);
    assert_eq!(results[999]["address"], all[999]);
    assert_eq!(figures(&api).await["disabled"], 999);
    let log = api.get("/v1/audit").await.text;
    assert_eq!(log.matches(PATH).count(), 1);
    assert!(log.contains(&all[999]));

    api.post(PATH, &change("enable")).await;
    assert_eq!(figures(&api).await["disabled"], 0);
    api.post(PATH, &change("remove")).await;
    assert_eq!(figures(&api).await["accounts"], 2);
}

#[tokio::test]
async fn a_customer_changes_neither_other_domains_nor_more_than_the_quota_of_their_own() {
    let api = TestApi::with_accounts().await;
    let max = json!({ "messages": 10 });
    api.put("/v1/domains/here.example/quota", &max).await;
    let customer = api.token(json!({ "domains": ["here.example"] })).await;
    let set = async |addresses: &[&str], messages: u64| {
        let quota = json!({ "messages": messages });
        let body = json!({ "addresses": addresses, "action": "quota", "quota": quota });
        api.as_(&customer, "POST", PATH, &body.to_string()).await
    };
    let bob = "bob@here.example";
    assert_eq!(set(&[bob], 5).await.json()[0]["problem"], Value::Null);
    assert!(set(&[bob], 11).await.text.contains("cannot exceed"));
    set(&[bob, "bob@there.example"], 3).await.problem(403);
    let shown = api.get("/v1/accounts/bob@here.example").await.json();
    assert_eq!(shown["quota"]["messages"], 5);
}

#[tokio::test]
async fn a_wrong_request_changes_nothing() {
    let api = TestApi::with_accounts().await;
    let bob = "bob@here.example";
    let many: Vec<_> = (0..1001).map(|n| format!("u{n}@here.example")).collect();
    for wrong in [
        json!({ "addresses": many, "action": "remove" }),
        json!({ "addresses": [], "action": "remove" }),
        json!({ "addresses": [bob, "no address"], "action": "remove" }),
        json!({ "addresses": [bob, "BOB@here.example"], "action": "remove" }),
        json!({ "addresses": [bob], "action": "remove", "quota": {} }),
        json!({ "addresses": [bob], "action": "quota" }),
    ] {
        api.post(PATH, &wrong).await.problem(422);
    }
    assert_eq!(figures(&api).await["accounts"], 2);
}
