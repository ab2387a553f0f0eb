//! `/v1/aliases`.

use serde_json::{Value, json};

use crate::test_api::TestApi;

async fn add(api: &TestApi, address: &str, targets: &[&str]) -> u16 {
    let body = json!({ "address": address, "targets": targets });
    api.post("/v1/aliases", &body).await.status.as_u16()
}

async fn listed(api: &TestApi, query: &str) -> Value {
    api.get(&format!("/v1/aliases?{query}")).await.json()
}

#[tokio::test]
async fn an_alias_is_added_changed_listed_and_removed() {
    let api = TestApi::with_accounts().await;
    let both = ["bob@here.example", "carol@here.example"];
    assert_eq!(add(&api, "Team@here.example", &both[..1]).await, 201);
    assert_eq!(add(&api, "team@here.example", &both[..1]).await, 201);
    assert_eq!(add(&api, "team@here.example", &both).await, 409);
    let path = "/v1/aliases/TEAM%40here.example";
    let changed = api.put(path, &json!({ "targets": both })).await;
    assert_eq!(changed.status, 204);
    let shown = json!([{ "address": "team@here.example", "targets": both }]);
    assert_eq!(listed(&api, "domain=here.example").await, shown);
    assert_eq!(api.delete(path).await.status, 204);
    assert_eq!(listed(&api, "domain=here.example").await, json!([]));
    let problem = api.delete(path).await.problem(404);
    assert!(problem.starts_with("alias team@here.example does not exist"));
}

#[tokio::test]
async fn aliases_are_listed_in_pages_without_accounts() {
    let api = TestApi::with_accounts().await;
    for name in ["a@here.example", "z@here.example"] {
        assert_eq!(add(&api, name, &["bob@here.example"]).await, 201);
    }
    let first = listed(&api, "domain=here.example&limit=1").await;
    assert_eq!(first[0]["address"], "a@here.example");
    let rest = listed(&api, "domain=here.example&after=a").await;
    assert_eq!(rest.as_array().unwrap().len(), 1);
    assert_eq!(rest[0]["address"], "z@here.example");
    api.get("/v1/aliases?domain=far.example").await.problem(404);
}

#[tokio::test]
async fn invalid_aliases_are_refused_with_a_reason() {
    let api = TestApi::with_accounts().await;
    for (status, address, targets, reason) in [
        (
            409,
            "bob@here.example",
            vec!["carol@here.example"],
            "an account or alias bob@here.example exists already",
        ),
        (
            404,
            "x@far.example",
            vec!["bob@here.example"],
            "domain far.example does not exist",
        ),
        (
            422,
            "x@here.example",
            vec![],
            "an alias needs at least one target",
        ),
        (
            422,
            "x@here.example",
            vec!["x@far.example"],
            "x@far.example is not in a domain",
        ),
        (
            422,
            "x@here.example",
            vec!["X@here.example"],
            "x@here.example cannot be its own target",
        ),
        (422, "x@here.example", vec!["bob"], "targets: \"bob\": "),
        (422, "x", vec!["bob@here.example"], "address: \"x\": "),
    ] {
        let body = json!({ "address": address, "targets": targets });
        let problem = api.post("/v1/aliases", &body).await.problem(status);
        assert!(problem.starts_with(reason), "{problem}");
    }
    assert_eq!(listed(&api, "domain=here.example").await, json!([]));
}

/// This server of the tests sends no mail, so the last step fails.
#[tokio::test]
async fn forwarding_to_other_servers_needs_a_permission_of_its_own() {
    let api = TestApi::with_accounts().await;
    let new = json!({ "address": "x@here.example", "targets": ["x@far.example"] });
    for (scopes, status, reason) in [
        (json!(["accounts:write"]), 403, "forwards:write"),
        (
            json!(["accounts:write", "forwards:write"]),
            422,
            "outbound.mode",
        ),
    ] {
        let rights = json!({ "scopes": scopes, "domains": ["here.example"] });
        let login = api.token(rights).await;
        let new = new.to_string();
        let answer = api.as_(&login, "POST", "/v1/aliases", &new).await;
        let problem = answer.problem(status);
        assert!(problem.contains(reason), "{problem}");
    }
}

#[tokio::test]
async fn an_account_cannot_be_removed_as_an_alias() {
    let api = TestApi::with_accounts().await;
    api.delete("/v1/aliases/bob%40here.example")
        .await
        .problem(404);
    add(&api, "team@here.example", &["bob@here.example"]).await;
    api.delete("/v1/accounts/team%40here.example")
        .await
        .problem(404);
}

#[tokio::test]
async fn aliases_cannot_deliver_to_domains_of_other_customers() {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    api.account("anna@there.example").await;
    let customer = api.token(json!({ "domains": ["here.example"] })).await;
    let send = async |method: &str, path: &str, body: Value| {
        let body = body.to_string();
        api.as_(&customer, method, path, &body).await
    };
    let alias = "/v1/aliases/info%40here.example";
    let domain = "/v1/domains/here.example";
    let catch_all = "/v1/domains/here.example/catch-all";
    let (own, foreign) = ("bob@here.example", "anna@there.example");
    let both = |one: &str| json!({ "targets": [own, one] });
    let new = json!({ "address": "info@here.example", "targets": [own, foreign] });
    for (method, path, body) in [
        ("POST", "/v1/aliases", new),
        ("PUT", alias, both(foreign)),
        ("PUT", domain, json!({ "postmaster": foreign })),
        ("PUT", catch_all, json!({ "target": foreign })),
    ] {
        let refused = send(method, path, body).await.problem(403);
        assert!(
            refused.contains("you do not administer there.example"),
            "{refused}"
        );
    }
    // Targets that an administrator of the whole service has set stay when the customer changes the
    // others.
    assert_eq!(api.put(alias, &both(foreign)).await.status, 204);
    let more = json!({ "targets": [own, foreign, "carol@here.example"] });
    assert_eq!(send("PUT", alias, more).await.status, 204);
    assert_eq!(
        send("PUT", alias, both("carol@here.example")).await.status,
        204
    );
    send("PUT", alias, both(foreign)).await.problem(403);
    let of_hoster = json!({ "target": foreign });
    assert_eq!(api.put(catch_all, &of_hoster).await.status, 204);
    assert_eq!(send("PUT", catch_all, of_hoster).await.status, 204);
    let own = json!({ "target": own });
    assert_eq!(send("PUT", catch_all, own).await.status, 204);
}

#[tokio::test]
async fn a_list_in_place_of_an_object_does_not_pass_the_check_of_targets() {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    let token = api.token(json!({ "domains": ["here.example"] })).await;
    let eve = "eve@there.example";
    for (method, path, body) in [
        ("POST", "/v1/aliases", json!(["x@here.example", [eve]])),
        ("PUT", "/v1/aliases/x%40here.example", json!([[eve]])),
        (
            "PUT",
            "/v1/accounts/bob%40here.example/forward",
            json!([[eve]]),
        ),
        ("PUT", "/v1/domains/here.example/catch-all", json!([eve])),
        ("PUT", "/v1/domains/here.example", json!([eve])),
    ] {
        let answer = api.as_(&token, method, path, &format!(" {body}")).await;
        assert_eq!(
            answer.problem(422),
            "expected an object, got a list",
            "{path}"
        );
    }
}
