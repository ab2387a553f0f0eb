//! `.../quota`.

use serde_json::{Value, json};

use crate::mailboxes::deliver;
use crate::test_api::TestApi;

const BOB: &str = "/v1/accounts/bob%40here.example/quota";
const DOMAIN: &str = "/v1/domains/here.example/quota";

#[tokio::test]
async fn a_quota_is_set_shown_and_reset_to_the_default() {
    let api = TestApi::with_accounts().await;
    let change = json!({ "messages": "10", "octets": "1000" });
    assert_eq!(api.put(DOMAIN, &change).await.status, 204);
    assert_eq!(api.put(BOB, &json!({ "octets": "none" })).await.status, 204);
    let of_domain = api.get(DOMAIN).await.json();
    let rule = json!({ "messages": 10, "octets": 1000 });
    assert_eq!(of_domain, json!({ "own": rule, "limits": rule }));
    assert_eq!(
        api.get(BOB).await.json(),
        json!({
            "own": { "octets": 0 }, "domain": rule, "limits": { "messages": 10 },
            "used": { "messages": 0, "octets": 0 }, "fullness": "ample",
        })
    );
    let domains = api.get("/v1/domains").await.json();
    assert_eq!(domains[0]["quota"], rule);
    let change = json!({ "messages": "default", "octets": "default" });
    assert_eq!(api.put(BOB, &change).await.status, 204);
    assert_eq!(api.put(DOMAIN, &change).await.status, 204);
    let shown = api.get(BOB).await.json();
    assert!(shown.get("own").is_none() && shown.get("domain").is_none());
    assert_eq!(shown["limits"], json!({}));
    let domains = api.get("/v1/domains").await.json();
    assert!(domains[0].get("quota").is_none());
}

#[tokio::test]
async fn accounts_are_listed_with_usage_and_limits() {
    let api = TestApi::with_accounts().await;
    api.put(BOB, &json!({ "messages": "2" })).await;
    for n in 0..2 {
        deliver(&api, n, "ten octets").await;
    }
    // Visible at once, since the mailbox was counted already.
    let shown = api.get(BOB).await.json();
    assert_eq!(shown["used"], json!({ "messages": 2, "octets": 20 }));
    assert_eq!(shown["fullness"], "full");
    let accounts = api.get("/v1/accounts?domain=here.example").await.json();
    assert_eq!(accounts[0]["used"], json!({ "messages": 2, "octets": 20 }));
    assert_eq!(accounts[0]["limits"], json!({ "messages": 2 }));
    assert_eq!(accounts[0]["fullness"], "full");
    // For an account without a limit nothing is counted.
    for key in ["used", "limits", "fullness", "quota"] {
        assert!(accounts[1].get(key).is_none(), "{key}");
    }
}

#[tokio::test]
async fn invalid_quotas_are_refused_with_a_reason() {
    let api = TestApi::with_accounts().await;
    for (change, reason) in [
        (
            json!({ "messages": "0" }),
            "messages: expected a number above 0, none or default, got \"0\"",
        ),
        (
            json!({ "octets": "-1" }),
            "octets: expected a size above 0 such as 2GiB, none or default, got \"-1\"",
        ),
    ] {
        for path in [BOB, DOMAIN] {
            assert_eq!(api.put(path, &change).await.problem(422), reason);
        }
    }
    let change = json!({ "messages": "1" });
    for path in [
        "/v1/accounts/unknown%40here.example/quota",
        "/v1/domains/no.example/quota",
    ] {
        api.put(path, &change).await.problem(404);
        api.get(path).await.problem(404);
    }
    assert_eq!(api.put(BOB, &json!({ "days": "1" })).await.status, 422);
}

#[tokio::test]
async fn domain_administrators_cannot_exceed_the_quota_of_the_domain() {
    let api = TestApi::with_accounts().await;
    let sold = json!({ "octets": "1000" });
    assert_eq!(api.put(DOMAIN, &sold).await.status, 204);
    let customer = api.token(json!({ "domains": ["here.example"] })).await;
    let put = async |path: &str, change: Value| {
        let change = change.to_string();
        api.as_(&customer, "PUT", path, &change).await
    };
    for more in ["none", "default", "1001", "500"] {
        put(DOMAIN, json!({ "octets": more })).await.problem(403);
    }
    for more in ["none", "1001"] {
        let refused = put(BOB, json!({ "octets": more })).await.problem(403);
        assert!(refused.contains("here.example"), "{refused}");
    }
    for less in ["1000", "500", "default"] {
        let done = put(BOB, json!({ "octets": less })).await;
        assert_eq!(done.status, 204, "{less}: {done:?}");
    }
    let create = async |octets: &str| {
        let new = json!({
            "address": "dave@here.example", "password": "x", "quota": { "octets": octets },
        });
        let new = new.to_string();
        api.as_(&customer, "POST", "/v1/accounts", &new).await
    };
    create("1001").await.problem(403);
    assert_eq!(create("1000").await.status, 201);
    // The domain has no limit for these.
    for messages in ["none", "100000"] {
        let done = put(BOB, json!({ "messages": messages })).await;
        assert_eq!(done.status, 204, "{messages}: {done:?}");
    }
    // The quota of one account, which an administrator of the whole service has set, stays when the
    // rest is changed.
    let given = json!({ "octets": "5000" });
    assert_eq!(api.put(BOB, &given).await.status, 204);
    let both = json!({ "octets": "5000", "messages": "7" });
    assert_eq!(put(BOB, both).await.status, 204);
    put(BOB, json!({ "octets": "4999" })).await.problem(403);
    let shown = api.get(BOB).await.json();
    assert_eq!(shown["limits"], json!({ "messages": 7, "octets": 5000 }));
}

#[tokio::test]
async fn quotas_are_accepted_in_the_form_in_which_they_are_shown() {
    let api = TestApi::with_accounts().await;
    let account = "/v1/accounts/bob%40here.example";
    for (owner, rule) in [
        (account, json!({ "messages": 12, "octets": 0 })),
        ("/v1/domains/here.example", json!({ "octets": 5000 })),
    ] {
        for kind in ["quota", "retention"] {
            let path = format!("{owner}/{kind}");
            assert_eq!(api.put(&path, &rule).await.status, 204, "{path}");
            let shown = api.get(owner).await.json()[kind].clone();
            assert_eq!(shown, rule, "{path}");
            assert_eq!(api.put(&path, &shown).await.status, 204, "{path}");
            assert_eq!(api.get(owner).await.json()[kind], rule, "{path}");
        }
    }
    for wrong in [json!(-1), json!(1.5), json!(true), json!(["1"])] {
        let refused = api.put(BOB, &json!({ "messages": wrong })).await;
        let problem = refused.problem(422);
        assert!(problem.contains("a number"), "{problem}");
    }
}
