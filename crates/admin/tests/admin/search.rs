//! `/v1/search`: the search, and lists with filters.

use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _};
use cassmail_store::NewAccount;
use cassmail_store::directory::{AccountState, Credentials};
use cassmail_store::sets::{LoginDay, last_login, put_last_logins};
use serde_json::{Value, json};

use crate::mailboxes::deliver;
use crate::queue::hold_bob;
use crate::test_api::TestApi;

const DAY: Duration = Duration::from_hours(24);

impl TestApi {
    /// Creates accounts without the cost of password hashes.
    pub(crate) async fn plain_accounts(&self, addresses: impl IntoIterator<Item = String>) {
        for address in addresses {
            let (address, none) = (address.parse().unwrap(), Credentials::without_password());
            let new = NewAccount::new(address, none, self.clock.wall());
            self.store.create_account(new).await.unwrap();
        }
    }

    async fn alias_to(&self, address: &str, targets: &[&str]) {
        let body = json!({ "address": address, "targets": targets });
        let made = self.post("/v1/aliases", &body).await;
        assert_eq!(made.status, 201, "{made:?}");
    }

    /// The addresses on each page of a list.
    async fn search_pages(&self, kind: &str, query: &str) -> Vec<Vec<String>> {
        let (mut pages, mut after) = (Vec::new(), String::new());
        for _ in 0..100 {
            let page = self.get(&format!("/v1/search/{kind}?{query}{after}")).await;
            assert_eq!(page.status, 200, "{page:?}");
            let page = page.json();
            pages.push(addresses(&page[kind]));
            let Some(next) = page["next"].as_str() else {
                return pages;
            };
            after = format!("&after={next}");
        }
        panic!("{query}: the list does not end");
    }

    async fn found_accounts(&self, query: &str) -> Vec<String> {
        self.search_pages("accounts", query).await.concat()
    }
}

fn addresses(list: &Value) -> Vec<String> {
    let address = |one: &Value| one["address"].as_str().unwrap().to_owned();
    list.as_array().unwrap().iter().map(address).collect()
}

#[tokio::test]
async fn thousands_of_accounts_are_found_by_a_part_and_paged_across_domains() {
    let api = TestApi::empty();
    let mut all = Vec::new();
    for domain in 0..150 {
        api.domain(&format!("d{domain:03}.example")).await;
        let size = if domain == 7 { 2500 } else { domain % 30 };
        all.extend((0..size).map(|user| format!("user{user:04}@d{domain:03}.example")));
    }
    api.plain_accounts(all.clone()).await;
    let pages = api.search_pages("accounts", "limit=500").await;
    assert_eq!(pages.len(), all.len().div_ceil(500));
    assert_eq!(pages.concat(), all);
    let one = ["user2499@d007.example"];
    assert_eq!(api.found_accounts("q=ER2499").await, one);

    let found = api.get("/v1/search?q=user24").await.json();
    assert_eq!(found["accounts"]["count"], 100);
    assert_eq!(found["accounts"]["names"].as_array().unwrap().len(), 10);
    assert_eq!(found.get("exact").or(found.get("stopped_in")), None);

    let domains = api.get("/v1/search/domains").await.json();
    assert_eq!(domains["count"], 150);
    assert_eq!(domains["next"], "d049.example");
    assert_eq!(domains["domains"][7]["figures"]["accounts"], 2500);
    let last = api.get("/v1/search/domain-names?q=D14&after=d147.example");
    let names = ["d148.example", "d149.example"];
    assert_eq!(last.await.json(), json!({ "names": names, "count": 10 }));
}

#[tokio::test]
async fn a_filter_that_finds_little_says_where_to_continue_and_sorting_has_a_limit() {
    let api = TestApi::empty();
    api.domain("here.example").await;
    let all = (0..10_050).map(|user| format!("user{user:05}@here.example"));
    api.plain_accounts(all).await;
    let (last, state) = ("user10049@here.example", AccountState::Disabled);
    let path = format!("/v1/accounts/{last}/state");
    api.put(&path, &json!({ "state": state })).await;
    let pages = api.search_pages("accounts", "state=disabled").await;
    assert_eq!(pages, [vec![], vec![last]]);
    let sorted = api.get("/v1/search/accounts?domain=here.example&sort=used");
    assert!(sorted.await.problem(422).contains("at most 10000 accounts"));
    let figures = api.get("/v1/domains/here.example/figures").await.json();
    assert_eq!(figures["is_sortable"], false);
}

#[tokio::test]
async fn a_whole_name_is_recognized_in_any_spelling() {
    let api = TestApi::with_accounts().await;
    api.alias_to("info@here.example", &["bob@here.example"])
        .await;
    let alias = json!({ "name": "old.example", "alias_of": "here.example" });
    api.post("/v1/domains", &alias).await;
    for (text, kind, name) in [
        ("+BOB@Here.example", "account", "bob@here.example"),
        ("bob@old.example", "account", "bob@here.example"),
        ("info@here.example", "alias", "info@here.example"),
        ("HERE.example", "domain", "here.example"),
    ] {
        let found = api.get(&format!("/v1/search?q={text}")).await.json();
        assert_eq!(found["exact"], json!({ "kind": kind, "name": name }));
    }
    let found = api.get("/v1/search?q=here").await.json();
    let counts = ["accounts", "aliases", "domains"].map(|kind| &found[kind]["count"]);
    assert_eq!(counts, [2, 1, 1]);
}

#[tokio::test]
async fn each_filter_finds_its_accounts() {
    let api = TestApi::with_accounts().await;
    let hash = "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=";
    for new in [
        json!({ "address": "dan@here.example", "password": "x", "awaits_import": true }),
        json!({ "address": "eve@here.example", "password_hash": hash }),
        json!({ "address": "fay@here.example", "password": "x", "state": "disabled" }),
    ] {
        assert_eq!(api.post("/v1/accounts", &new).await.status, 201);
    }
    let quota = json!({ "messages": 1 });
    api.put("/v1/domains/here.example/quota", &quota).await;
    deliver(&api, 1, "one\r\n").await;
    hold_bob(&api).await;
    let to = json!({ "to": "rob@here.example" });
    api.post("/v1/accounts/bob@here.example/rename", &to).await;
    for (filter, name) in [
        ("awaits_import=true", "dan"),
        ("old_hash=true", "eve"),
        ("state=disabled", "fay"),
        ("full=true", "rob"),
        ("may_not_send=true", "rob"),
    ] {
        let expected = [format!("{name}@here.example")];
        assert_eq!(api.found_accounts(filter).await, expected, "{filter}");
    }
    assert!(api.found_accounts("full=true&q=dan").await.is_empty());
    let figures = api.get("/v1/domains/here.example/figures").await.json();
    let expected = json!({
        "accounts": 5, "aliases": 1, "used": figures["used"], "disabled": 1, "full": 1,
        "awaiting_import": 1, "old_hashes": 1, "is_sortable": true, "counted_at": 1_700_000_000
    });
    assert_eq!(figures, expected);
    assert_eq!(figures["used"]["messages"], 1);
}

#[tokio::test]
async fn accounts_are_unused_only_as_long_as_logins_are_recorded() {
    let api = TestApi::with_accounts().await;
    let (bob, carol) = ("bob@here.example", "carol@here.example");
    api.clock.advance(200 * DAY);
    assert!(api.found_accounts("unused_days=90").await.is_empty());
    assert!(api.log_in_to_mail(bob, "open sesame").await);
    api.users.last_logins().save().await;
    api.clock.advance(89 * DAY);
    assert!(api.found_accounts("unused_days=90").await.is_empty());
    api.clock.advance(DAY);
    api.account("new@here.example").await;
    assert_eq!(api.found_accounts("unused_days=90").await, [bob, carol]);
    assert!(api.log_in_to_mail(bob, "open sesame").await);
    assert!(!api.log_in_to_mail(carol, "wrong").await);
    assert_eq!(api.found_accounts("unused_days=90").await, [carol]);
    let sorted = api.found_accounts("domain=here.example&sort=last_login&limit=1");
    assert_eq!(sorted.await, [carol, "new@here.example", bob]);
}

#[tokio::test]
async fn only_the_first_login_of_a_day_is_saved_and_it_is_removed_with_its_account() {
    let api = TestApi::with_accounts().await;
    let bob = AccountId::of(&"bob@here.example".parse().unwrap(), 1);
    let stored = async || last_login(&*api.store, bob).await.unwrap();
    let log_in = async || assert!(api.log_in_to_mail("bob@here.example", "open sesame").await);
    let today = || Some(LoginDay::of(api.clock.wall()));
    log_in().await;
    assert_eq!(stored().await, None, "a login waits for no write");
    api.users.last_logins().save().await;
    assert_eq!(stored().await, today());
    put_last_logins(&*api.store, vec![(bob, None)])
        .await
        .unwrap();
    log_in().await;
    api.users.last_logins().save().await;
    assert_eq!(stored().await, None);
    api.clock.advance(DAY);
    log_in().await;
    api.users.last_logins().save().await;
    assert_eq!(stored().await, today());
    api.delete("/v1/accounts/bob@here.example").await;
    assert_eq!(stored().await, None);
}

#[tokio::test]
async fn the_largest_mailbox_is_first_also_without_a_quota() {
    let api = TestApi::with_accounts().await;
    api.account("ann@here.example").await;
    deliver(&api, 1, "one\r\n").await;
    let sorted = api.found_accounts("domain=here.example&sort=used&limit=2");
    let expected = ["bob", "ann", "carol"].map(|name| format!("{name}@here.example"));
    assert_eq!(sorted.await, expected);
}

#[tokio::test]
async fn an_overview_has_login_usage_and_aliases_while_the_tag_of_the_account_stays() {
    let api = TestApi::with_accounts().await;
    let bob = "bob@here.example";
    api.domain("there.example").await;
    api.alias_to("all@here.example", &["carol@here.example", bob])
        .await;
    api.alias_to("c@here.example", &["carol@here.example"])
        .await;
    api.alias_to("b@there.example", &["Bob+x@here.example"])
        .await;
    let before = api.get("/v1/accounts/bob@here.example").await;
    deliver(&api, 1, "one\r\n").await;
    hold_bob(&api).await;
    assert!(api.log_in_to_mail(bob, "open sesame").await);
    let after = api.get("/v1/accounts/bob@here.example").await;
    assert_eq!(after.header("etag"), before.header("etag"));

    let path = "/v1/accounts/bob@here.example/overview";
    let shown = api.get(path).await.json();
    assert_eq!(shown["used"]["messages"], 1);
    assert_eq!(shown["last_login"], 1_699_920_000);
    assert_eq!(shown["may_send"], false);
    assert_eq!(shown["held_reason"], "spam");
    assert_eq!(shown["has_all_aliases"], true);
    let aliases = json!([
        { "address": "all@here.example", "is_only_target": false },
        { "address": "b@there.example", "is_only_target": true }
    ]);
    assert_eq!(shown["aliases"], aliases);
    let customer = api.token(json!({ "domains": ["here.example"] })).await;
    let shown = api.as_(&customer, "GET", path, "").await.json();
    assert_eq!(addresses(&shown["aliases"]), ["all@here.example"]);

    let pages = api.search_pages("aliases", "limit=2").await;
    let first = vec!["all@here.example", "c@here.example"];
    assert_eq!(pages, [first, vec!["b@there.example"]]);
}

#[tokio::test]
async fn a_customer_finds_nothing_of_other_domains_and_needs_only_the_scope_for_accounts() {
    let api = TestApi::with_accounts().await;
    api.domain("there.example").await;
    api.account("bob@there.example").await;
    api.alias_to("bobby@there.example", &["bob@there.example"])
        .await;
    let scopes = ["accounts:read", "domains:read"];
    let customer = api.token(json!({ "domains": ["here.example"], "scopes": scopes }));
    let customer = customer.await;
    for path in [
        "?q=bob",
        "?q=example",
        "?q=bob@there.example",
        "?q=there.example",
        "/accounts",
        "/accounts?after=@there.example",
        "/aliases",
        "/domains",
        "/domain-names",
    ] {
        let path = format!("/v1/search{path}");
        let answer = api.as_(&customer, "GET", &path, "").await;
        assert_eq!(answer.status, 200, "{answer:?}");
        assert!(!answer.text.contains("there"), "{path}: {answer:?}");
    }
    for list in ["accounts?domain=there.example", "aliases?domain=no.example"] {
        let path = format!("/v1/search/{list}");
        api.as_(&customer, "GET", &path, "").await.problem(403);
    }
    let reader = api.token(json!({ "scopes": ["accounts:read"] })).await;
    let names = api.as_(&reader, "GET", "/v1/search/domain-names", "").await;
    assert_eq!(names.json()["count"], 2);
}

#[tokio::test]
async fn input_past_a_limit_is_refused_at_its_field() {
    let api = TestApi::with_accounts().await;
    let long = format!("?q={}", "x".repeat(1001));
    for (path, field) in [
        ("?q=+", "q"),
        (&long, "q"),
        ("/accounts?limit=0", "limit"),
        ("/aliases?limit=1001", "limit"),
        ("/accounts?after=bob", "after"),
        ("/accounts?sort=used", "domain"),
    ] {
        let refused = api.get(&format!("/v1/search{path}")).await;
        refused.problem(422);
        assert_eq!(refused.json()["field"], field, "{path}");
    }
}
