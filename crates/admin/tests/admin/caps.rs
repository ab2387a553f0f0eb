//! The caps of a domain.

use cassmail_admin::api::file_imports::ImportFile;
use serde_json::{Value, json};

use crate::test_api::{ApiAnswer, TestApi};

const CAPS: &str = "/v1/domains/here.example/caps";

/// `here.example` with bob and carol, 1 GiB each, and these caps; `there.example` with dora.
async fn capped(caps: Value) -> TestApi {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    api.account("dora@there.example").await;
    let quota = json!({ "octets": "1GiB" });
    assert_eq!(
        api.put("/v1/domains/here.example/quota", &quota)
            .await
            .status,
        204
    );
    assert_eq!(api.put(CAPS, &caps).await.status, 204);
    api
}

fn account(name: &str) -> Value {
    json!({ "address": format!("{name}@here.example"), "password_hash": "*" })
}

async fn rename(api: &TestApi, from: &str, to: &str) -> ApiAnswer {
    let path = format!("/v1/accounts/{from}/rename");
    api.post(&path, &json!({ "to": to })).await
}

#[tokio::test]
async fn an_import_and_its_check_stop_at_the_cap_and_a_removal_makes_room() {
    let api = capped(json!({ "accounts": 40 })).await;
    let many: Value = (0..100)
        .map(|number| account(&format!("u{number}")))
        .collect();
    for path in ["/v1/accounts/check", "/v1/accounts/import"] {
        let results = api.post(path, &many).await.json();
        let results = results.as_array().unwrap().iter();
        assert_eq!(
            results.filter(|one| one["problem"].is_null()).count(),
            38,
            "{path}"
        );
    }
    let shown = json!({ "caps": { "accounts": 40 }, "in_use": { "accounts": 40, "aliases": 0 } });
    assert_eq!(api.get(CAPS).await.json(), shown);
    let text = api.post("/v1/accounts", &account("eve")).await.problem(409);
    assert!(
        text.contains("accounts in here.example is capped at 40"),
        "{text}"
    );
    assert_eq!(
        api.delete("/v1/accounts/bob@here.example").await.status,
        204
    );
    assert_eq!(api.post("/v1/accounts", &account("eve")).await.status, 201);
}

#[tokio::test]
async fn new_aliases_and_those_of_a_rename_count_but_changed_ones_do_not() {
    let api = capped(json!({ "aliases": 1 })).await;
    let entry = |name: &str| json!({ "address": name, "targets": ["bob@here.example"] });
    let both = json!([entry("a@here.example"), entry("b@here.example")]);
    let checked = api.post("/v1/aliases/check", &both).await.text;
    assert_eq!(checked.matches("is capped at 1").count(), 1, "{checked}");
    assert_eq!(api.post("/v1/aliases", &both[0]).await.status, 201);
    api.post("/v1/aliases", &both[1]).await.problem(409);
    let carol = json!({ "targets": ["carol@here.example"] });
    api.put("/v1/aliases/b@here.example", &carol)
        .await
        .problem(409);
    assert_eq!(
        api.put("/v1/aliases/a@here.example", &carol).await.status,
        204
    );
    rename(&api, "bob@here.example", "b@here.example")
        .await
        .problem(409);
    rename(&api, "bob@here.example", "b@there.example")
        .await
        .problem(409);
    assert_eq!(
        rename(&api, "carol@here.example", "a@here.example")
            .await
            .status,
        200
    );
}

#[tokio::test]
async fn customers_distribute_a_total_size_but_cannot_lift_it() {
    let api = capped(json!({ "octets": "4GiB" })).await;
    let customer = api.token(json!({ "domains": ["here.example"] })).await;
    let set = async |path: &str, size: &str| {
        let body = json!({ "octets": size }).to_string();
        api.as_(&customer, "PUT", path, &body).await
    };
    let bob = "/v1/accounts/bob@here.example/quota";
    let text = set(bob, "4GiB").await.problem(409);
    assert!(text.starts_with("2 GiB are left"), "{text}");
    set(bob, "none").await.problem(422);
    set(CAPS, "none").await.problem(403);
    assert_eq!(set(bob, "3GiB").await.status, 204);
    api.post("/v1/accounts", &account("eve")).await.problem(409);
    let domain = "/v1/domains/here.example/quota";
    api.put(domain, &json!({ "octets": "2GiB" }))
        .await
        .problem(409);
    api.put(domain, &json!({ "octets": "none" }))
        .await
        .problem(422);
    // Below what exists, quotas can still be lowered.
    assert_eq!(
        api.put(CAPS, &json!({ "octets": "1GiB" })).await.status,
        204
    );
    assert_eq!(set(bob, "2GiB").await.status, 204);
    assert_eq!(api.get(CAPS).await.json()["in_use"]["octets"], 3_u64 << 30);
    let unlimited = "/v1/domains/there.example/caps";
    api.put(unlimited, &json!({ "octets": "4GiB" }))
        .await
        .problem(422);
}

#[tokio::test]
async fn nothing_moves_into_a_full_domain_and_a_renamed_domain_keeps_its_caps() {
    let api = capped(json!({ "accounts": 2 })).await;
    rename(&api, "dora@there.example", "dora@here.example")
        .await
        .problem(409);
    let (merge, to) = (
        "/v1/domains/there.example/rename",
        json!({ "to": "here.example" }),
    );
    api.post(merge, &to).await.problem(409);
    let to = json!({ "to": "new.example" });
    assert_eq!(
        api.post("/v1/domains/here.example/rename", &to)
            .await
            .status,
        200
    );
    let renamed = api.get("/v1/domains/new.example").await.json();
    assert_eq!(renamed["caps"], json!({ "accounts": 2 }));
}

/// The numbers of created and rejected lines of a file: first of its check, then of its import.
async fn check_and_import(api: &TestApi, path: &str, text: &str) -> Vec<[usize; 2]> {
    let mut counts = Vec::new();
    for check in [true, false] {
        let file = ImportFile {
            check,
            ..ImportFile::of(text.as_bytes())
        };
        let report = api.post(path, &json!(file)).await.json();
        counts.push(["created", "rejected"].map(|list| report[list].as_array().unwrap().len()));
    }
    counts
}

#[tokio::test]
async fn files_and_their_checks_stop_at_the_caps_also_after_the_first_thousand_lines() {
    let api = capped(json!({ "accounts": 1012, "aliases": 2 })).await;
    let accounts = (0..1030).map(|number| format!("u{number}@here.example,*"));
    let accounts = accounts.collect::<Vec<_>>().join("\n");
    let counts = check_and_import(&api, "/v1/accounts/import-file", &accounts).await;
    assert_eq!(counts, [[1010, 20]; 2]);
    let aliases = ["a", "b", "c"].map(|name| format!("{name}@here.example bob@here.example\n"));
    let counts = check_and_import(&api, "/v1/aliases/import-file", &aliases.concat()).await;
    assert_eq!(counts, [[2, 1]; 2]);
}

#[tokio::test]
async fn the_quotas_of_a_file_or_of_moving_accounts_count_against_the_total_size() {
    let api = capped(json!({ "octets": "5GiB" })).await;
    let text = "email,password,quota\na@here.example,*,2G\nb@here.example,*,2G\n";
    let counts = check_and_import(&api, "/v1/accounts/import-file", text).await;
    assert_eq!(counts, [[1, 1]; 2]);
    let (dora, merge) = ("dora@there.example", "/v1/domains/there.example/rename");
    let quota = format!("/v1/accounts/{dora}/quota");
    api.put(&quota, &json!({ "octets": "2GiB" })).await;
    rename(&api, dora, "dora@here.example").await.problem(409);
    let to = json!({ "to": "here.example" });
    api.post(merge, &to).await.problem(409);
    api.put(&quota, &json!({ "octets": "1GiB" })).await;
    assert_eq!(rename(&api, dora, "dora@here.example").await.status, 200);
}

#[tokio::test]
async fn a_quota_for_many_accounts_is_set_only_while_the_total_size_has_room() {
    for rights in [json!({}), json!({ "domains": ["here.example"] })] {
        let api = capped(json!({ "octets": "3GiB" })).await;
        let login = api.token(rights).await;
        let change = async |size: &str| {
            let addresses = ["bob@here.example", "carol@here.example"];
            let quota = json!({ "octets": size });
            let body = json!({ "addresses": addresses, "action": "quota", "quota": quota });
            let (path, body) = ("/v1/accounts/changes", body.to_string());
            let results = api.as_(&login, "POST", path, &body).await.json();
            [0, 1].map(|place| results[place]["problem"].is_null())
        };
        assert_eq!(change("none").await, [false, false]);
        assert_eq!(change("2GiB").await, [true, false]);
        assert_eq!(api.get(CAPS).await.json()["in_use"]["octets"], 3_u64 << 30);
    }
}
