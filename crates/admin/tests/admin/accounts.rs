//! `/v1/accounts`.

use cassmail_store::directory::AddressEntry;
use serde_json::{Value, json};

use crate::test_api::{FakeStoreControl, TestApi};

const BOB: &str = "/v1/accounts/bob%40here.example";

/// A hash from another system.
const HASH: &str = "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$aGFzaGhhc2hoYXNoaGFzaA";

async fn listed(api: &TestApi, query: &str) -> Vec<String> {
    let listed = api.get(&format!("/v1/accounts?{query}")).await.json();
    let line = |line: &Value| {
        let text = |key: &str| line[key].as_str().unwrap().to_owned();
        format!("{} {}", text("address"), text("state"))
    };
    listed.as_array().unwrap().iter().map(line).collect()
}

/// The stored hash of an account's password.
async fn stored_hash(api: &TestApi, address: &str) -> String {
    let entry = api.store.resolve(address.parse().unwrap()).await.unwrap();
    let Some(AddressEntry::Account { id, .. }) = entry else {
        panic!("{address} is no account: {entry:?}");
    };
    let account = api.store.account(id).await.unwrap().unwrap();
    account.1.password_hash
}

#[tokio::test]
async fn an_account_is_added_listed_and_removed() {
    let api = TestApi::with_accounts().await;
    let body = json!({ "address": "Dave@HERE.example", "password": "open sesame" });
    let made = api.post("/v1/accounts", &body).await;
    assert_eq!((made.status.as_u16(), made.text.as_str()), (201, "{}"));
    let all = [
        "bob@here.example enabled",
        "carol@here.example enabled",
        "dave@here.example enabled",
    ];
    assert_eq!(listed(&api, "domain=here.example").await, all);
    assert_eq!(api.delete(BOB).await.status, 204);
    assert_eq!(listed(&api, "domain=here.example").await, all[1..]);
    let problem = api.delete(BOB).await.problem(404);
    assert!(problem.starts_with("account bob@here.example does not exist"));
}

#[tokio::test]
async fn accounts_are_listed_in_pages() {
    let api = TestApi::with_accounts().await;
    api.account("\"a b\"@here.example").await;
    let first = listed(&api, "domain=HERE.example&limit=1").await;
    assert_eq!(first, ["\"a b\"@here.example enabled"]);
    let second = listed(&api, "domain=here.example&limit=1&after=%22a%20b%22").await;
    assert_eq!(second, ["bob@here.example enabled"]);
    let rest = listed(&api, "domain=here.example&after=bob").await;
    assert_eq!(rest, ["carol@here.example enabled"]);
    assert!(
        listed(&api, "domain=here.example&after=carol")
            .await
            .is_empty()
    );
    assert_eq!(listed(&api, "domain=here.example&limit=0").await.len(), 1);
}

/// They can be tried offline, and users have the same password elsewhere.
#[tokio::test]
async fn password_hashes_are_for_administrators_of_the_whole_server_and_their_reader_is_noted() {
    let api = TestApi::with_accounts().await;
    let path = "/v1/domains/here.example/password-hashes";
    let own = api.token(json!({ "domains": ["here.example"] })).await;
    api.as_(&own, "GET", path, "").await.problem(403);
    let reads = api.token(json!({ "scopes": ["accounts:read"] })).await;
    api.as_(&reads, "GET", path, "").await.problem(403);

    let first = api.get(&format!("{path}?limit=1")).await.json();
    let hash = stored_hash(&api, "bob@here.example").await;
    let bob = json!([{
        "address": "bob@here.example",
        "state": "enabled",
        "password_hash": format!("{{ARGON2ID}}{hash}"),
    }]);
    assert_eq!(first, bob);
    let rest = api.get(&format!("{path}?after=bob%40here.example")).await;
    assert_eq!(rest.json()[0]["address"], "carol@here.example");
    let noted = api.get("/v1/audit?limit=1").await;
    assert_eq!(noted.json()[0]["resource"], path);
    assert!(!noted.text.contains("argon2"), "{noted:?}");
}

#[tokio::test]
async fn invalid_accounts_are_refused_with_a_reason() {
    let api = TestApi::with_accounts().await;
    let long = "x".repeat(1025);
    for (status, body, reason) in [
        (
            409,
            json!({ "address": "BOB@here.example", "password": "x" }),
            "an account or alias bob@here.example exists already",
        ),
        (
            404,
            json!({ "address": "x@far.example", "password": "x" }),
            "domain far.example does not exist",
        ),
        (
            422,
            json!({ "address": "no address", "password": "x" }),
            "address: \"no address\": ",
        ),
        (
            422,
            json!({ "address": "x@here.example" }),
            "password: expected either password or password_hash",
        ),
        (
            422,
            json!({ "address": "x@here.example", "password": "x", "password_hash": HASH }),
            "password: expected either password or password_hash",
        ),
        (
            422,
            json!({ "address": "x@here.example", "password": "" }),
            "expected a password of at least 1 character ",
        ),
        (
            422,
            json!({ "address": "x@here.example", "password": long }),
            "expected a password of at least 1 character ",
        ),
        (
            422,
            json!({ "address": "x@here.example", "password": "a\nb" }),
            "expected a password of at least 1 character ",
        ),
        (
            422,
            json!({ "address": "x@here.example", "password_hash": "$1$old$hash" }),
            "malformed MD5-CRYPT hash",
        ),
        (
            422,
            json!({ "address": "x@here.example", "password_hash": "sesame" }),
            "expected a password hash",
        ),
    ] {
        let problem = api.post("/v1/accounts", &body).await.problem(status);
        assert!(problem.starts_with(reason), "{problem}");
        assert!(!problem.contains(&long), "passwords are not repeated");
    }
    assert_eq!(listed(&api, "domain=here.example").await.len(), 2);
}

#[tokio::test]
async fn a_new_password_or_hash_replaces_the_old_password() {
    let api = TestApi::with_accounts().await;
    let before = stored_hash(&api, "bob@here.example").await;
    let path = format!("{BOB}/password");
    let new = json!({ "password": "another" });
    assert_eq!(api.put(&path, &new).await.status, 204);
    let after = stored_hash(&api, "bob@here.example").await;
    assert_ne!(after, before);
    let hash = json!({ "password_hash": HASH });
    assert_eq!(api.put(&path, &hash).await.status, 204);
    assert_eq!(stored_hash(&api, "bob@here.example").await, HASH);
    api.put(&path, &json!({})).await.problem(422);
    let missing = "/v1/accounts/unknown%40here.example/password";
    api.put(missing, &new).await.problem(404);
    api.put("/v1/accounts/bob/password", &new)
        .await
        .problem(422);
    assert_eq!(stored_hash(&api, "bob@here.example").await, HASH);
}

#[tokio::test]
async fn an_account_of_another_server_is_created_as_it_was_there() {
    let api = TestApi::with_accounts().await;
    let hash = "{SHA}W8r/fyL/UzygmbNAjq2HbA67qac=";
    let new = json!({
        "address": "dave@here.example", "password_hash": hash, "state": "disabled",
        "quota": { "octets": 1_073_741_824 },
    });
    assert_eq!(api.post("/v1/accounts", &new).await.status, 201);
    assert_eq!(stored_hash(&api, "dave@here.example").await, hash);
    let shown = api.get("/v1/accounts/dave%40here.example").await.json();
    assert_eq!(shown["state"], "disabled");
    assert_eq!(shown["quota"], json!({ "octets": 1_073_741_824 }));
    assert_eq!(shown["old_hash"], "SHA");
    assert!(api.get(BOB).await.json().get("old_hash").is_none());
}

#[tokio::test]
async fn a_renamed_account_has_its_state_and_its_old_address_as_an_alias() {
    let api = TestApi::with_accounts().await;
    let disabled = json!({ "state": "disabled" });
    api.put(&format!("{BOB}/state"), &disabled).await;
    let path = format!("{BOB}/rename");
    let to = json!({ "to": "Robert@HERE.example" });
    for _ in 0..2 {
        let renamed = api.post(&path, &to).await.json();
        assert_eq!(renamed["address"], "robert@here.example");
        assert_eq!(renamed["state"], "disabled");
    }
    api.get(BOB).await.problem(404);
    let alias = api.get("/v1/aliases/bob%40here.example").await.json();
    assert_eq!(alias["targets"], json!(["robert@here.example"]));
}

#[tokio::test]
async fn an_account_is_not_renamed_to_an_address_in_use_or_elsewhere() {
    let api = TestApi::with_accounts().await;
    let path = format!("{BOB}/rename");
    for (status, to, reason) in [
        (
            409,
            "carol@here.example",
            "an account or alias carol@here.example",
        ),
        (
            409,
            "bob@here.example",
            "an account or alias bob@here.example",
        ),
        (404, "bob@far.example", "domain far.example does not exist"),
        (422, "bob", "to: "),
    ] {
        let problem = api.post(&path, &json!({ "to": to })).await.problem(status);
        assert!(problem.starts_with(reason), "{problem}");
    }
    let unknown = "/v1/accounts/unknown%40here.example/rename";
    let refused = api.post(unknown, &json!({ "to": "x@here.example" })).await;
    refused.problem(404);
    assert_eq!(api.get(BOB).await.status, 200);
}

#[tokio::test]
async fn an_account_moves_only_between_domains_of_its_administrator() {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    let body = json!({ "to": "bob@there.example" }).to_string();
    let path = format!("{BOB}/rename");
    for (domains, status) in [
        (json!(["here.example"]), 403),
        (json!(["there.example"]), 403),
        (json!(["here.example", "there.example"]), 200),
    ] {
        let token = api.token(json!({ "domains": domains })).await;
        let answer = api.as_(&token, "POST", &path, &body).await;
        assert_eq!(answer.status, status, "{domains}");
    }
}

#[tokio::test]
async fn an_account_is_disabled_and_enabled() {
    let api = TestApi::with_accounts().await;
    let path = format!("{BOB}/state");
    for state in ["disabled", "disabled", "enabled"] {
        let set = api.put(&path, &json!({ "state": state })).await;
        assert_eq!(set.status, 204);
        let first = listed(&api, "domain=here.example").await.remove(0);
        assert_eq!(first, format!("bob@here.example {state}"));
    }
    let problem = api.put(&path, &json!({ "state": "asleep" })).await;
    let problem = problem.problem(422);
    assert!(
        problem.contains("asleep") && problem.contains("enabled"),
        "{problem}"
    );
    let missing = "/v1/accounts/unknown%40here.example/state";
    let problem = api.put(missing, &json!({ "state": "enabled" })).await;
    problem.problem(404);
}

#[tokio::test]
async fn an_import_reports_each_account_and_creates_only_the_first_duplicate() {
    let api = TestApi::with_accounts().await;
    let account = |address: &str, key: &str, value: &str| json!({ "address": address, key: value });
    let body = json!([
        account("dave@here.example", "password_hash", HASH),
        account("DAVE@here.example", "password", "too late"),
        account("bob@here.example", "password", "taken"),
        account("x@far.example", "password", "x"),
        account("erin@here.example", "password", ""),
        account("frank@here.example", "password", "x"),
        account("no address", "password", "x"),
    ]);
    let done = api.post("/v1/accounts/import", &body).await;
    assert_eq!(done.status, 200);
    let problems: Vec<_> = done.json().as_array().unwrap().clone();
    let problem = |index: usize| problems[index]["problem"].as_str();
    assert_eq!(problems.len(), 7);
    assert_eq!(problem(0), None);
    assert!(problem(1).unwrap().starts_with("duplicate address"));
    assert!(problem(2).unwrap().contains("already"));
    assert!(problem(3).unwrap().contains("does not exist"));
    assert!(problem(4).unwrap().contains("at least 1 character "));
    assert_eq!(problem(5), None);
    assert!(problem(6).unwrap().starts_with("address: "));
    assert_eq!(stored_hash(&api, "dave@here.example").await, HASH);
    assert_eq!(listed(&api, "domain=here.example").await.len(), 4);
}

#[tokio::test]
async fn a_thousand_accounts_with_the_longest_passwords_fit_into_one_import() {
    let api = TestApi::with_accounts().await;
    // As JSON, each octet of the password takes six.
    let account =
        |n| json!({ "address": format!("u{n}@far.example"), "password": "\u{1}".repeat(1024) });
    let accounts: Vec<Value> = (0..1000).map(account).collect();
    let done = api.post("/v1/accounts/import", &json!(accounts)).await;
    assert_eq!(done.status, 200);
    assert_eq!(done.json().as_array().unwrap().len(), 1000);
}

#[tokio::test]
async fn passwords_shorter_than_the_configured_length_are_refused() {
    let api = TestApi::with_store_control(FakeStoreControl {
        min_password_length: Some(12),
        ..FakeStoreControl::default()
    });
    api.domain("here.example").await;
    let hashed = json!({ "address": "bob@here.example", "password_hash": HASH });
    assert_eq!(api.post("/v1/accounts", &hashed).await.status, 201);
    let reason = "at least 12 characters (login.min_password_length)";
    for short in [" ", "eleven char", "\u{fc}\u{fc}\u{fc}\u{fc}\u{fc}\u{fc}"] {
        let new = json!({ "address": "new@here.example", "password": short });
        let password = json!({ "password": short });
        for refused in [
            api.post("/v1/accounts", &new).await,
            api.put(&format!("{BOB}/password"), &password).await,
        ] {
            let problem = refused.problem(422);
            assert!(problem.contains(reason), "{problem}");
        }
        let imported = api.post("/v1/accounts/import", &json!([new])).await.json();
        let problem = imported[0]["problem"].as_str().unwrap();
        assert!(problem.contains(reason), "{problem}");
        let administrator = json!({ "name": "alice", "password": short });
        let refused = api.post("/v1/administrators", &administrator).await;
        assert!(refused.problem(422).contains("at least 12 characters"));
    }
    let enough = json!({ "password": "twelve chars" });
    let set = api.put(&format!("{BOB}/password"), &enough).await;
    assert_eq!(set.status, 204);
}

#[tokio::test]
async fn lists_continue_after_an_address_or_a_local_part() {
    let api = TestApi::with_accounts().await;
    let alias = json!({ "address": "x@here.example", "targets": ["bob@here.example"] });
    assert_eq!(api.post("/v1/aliases", &alias).await.status, 201);
    for (list, last) in [
        ("accounts", "carol@here.example"),
        ("retention", "carol@here.example"),
        ("aliases", "x@here.example"),
    ] {
        for after in ["bob", "bob@here.example", "bob@HERE.example"] {
            let path = format!("/v1/{list}?domain=here.example&after={after}");
            let rest = api.get(&path).await.json();
            assert_eq!(rest.as_array().unwrap().len(), 1, "{path}");
            assert_eq!(rest[0]["address"], last, "{path}");
        }
        let elsewhere = format!("/v1/{list}?domain=here.example&after=bob@there.example");
        let problem = api.get(&elsewhere).await.problem(422);
        assert!(problem.starts_with("after: "), "{problem}");
    }
}

#[tokio::test]
async fn a_customer_gets_the_reason_for_a_typing_error_as_the_hoster_does() {
    let api = TestApi::with_accounts().await;
    let customer = api.token(json!({ "domains": ["here.example"] })).await;
    let body = json!({ "address": "ann lee@here.example", "password": "open sesame" });
    let own = api
        .as_(&customer, "POST", "/v1/accounts", &body.to_string())
        .await;
    assert_eq!(
        own.problem(422),
        api.post("/v1/accounts", &body).await.problem(422)
    );
}
