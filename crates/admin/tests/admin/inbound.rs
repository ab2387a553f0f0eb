//! `.../inbound`: the status, entries, and the style of marks.

use cassmail_store::directory::Author;
use cassmail_store::sets::{Access, RuleChange, SetOwner, change_inbound_rules};
use serde_json::{Value, json};

use crate::test_api::{ApiAnswer, TestApi};

pub(crate) const SERVER: &str = "/v1";
pub(crate) const HERE: &str = "/v1/domains/here.example";
pub(crate) const THERE: &str = "/v1/domains/there.example";
pub(crate) const BOB: &str = "/v1/accounts/bob%40here.example";
pub(crate) const CAROL: &str = "/v1/accounts/carol%40here.example";
const DAVE: &str = "/v1/accounts/dave%40there.example";

impl TestApi {
    /// `here.example` with bob and carol, and `there.example` with dave.
    pub(crate) async fn with_two_customers() -> Self {
        let api = Self::with_accounts().await;
        api.domain("there.example").await;
        api.account("dave@there.example").await;
        api
    }

    async fn put_entry(&self, owner: &str, sender: &str, access: &str) -> ApiAnswer {
        let path = format!("{owner}/inbound/entries/{sender}");
        self.put(&path, &json!({ "access": access })).await
    }

    pub(crate) async fn set_entry(&self, owner: &str, sender: &str, access: &str) {
        let answer = self.put_entry(owner, sender, access).await;
        assert_eq!(answer.status, 204, "{answer:?}");
    }

    /// Each entry as its access, its sender and its owner.
    pub(crate) async fn inbound_entries(&self, owner: &str) -> Vec<String> {
        let listed = self.get(&format!("{owner}/inbound/entries")).await.json();
        let line = |entry: &Value| {
            let words = ["access", "sender", "for"].map(|field| entry[field].as_str());
            words.into_iter().flatten().collect::<Vec<_>>().join(" ")
        };
        listed.as_array().unwrap().iter().map(line).collect()
    }

    async fn put_marked(&self, owner: &str, marked: &str) -> ApiAnswer {
        let path = format!("{owner}/inbound/marked");
        self.put(&path, &json!({ "marked": marked })).await
    }

    pub(crate) async fn set_marked(&self, owner: &str, marked: &str) {
        let answer = self.put_marked(owner, marked).await;
        assert_eq!(answer.status, 204, "{answer:?}");
    }

    /// The style that applies, in parentheses if it is inherited.
    pub(crate) async fn marked(&self, owner: &str) -> String {
        let shown = self.get(&format!("{owner}/inbound/marked")).await.json();
        let style = shown["marked"].as_str().unwrap();
        if shown["is_inherited"] == true {
            format!("({style})")
        } else {
            style.to_owned()
        }
    }
}

#[tokio::test]
async fn the_status_of_a_node_without_checks_says_off_and_counts_nothing() {
    let api = TestApi::with_accounts().await;
    let expected = json!({
        "mode": "off", "block_lists": [], "has_rspamd": false, "marked": "subject", "warnings": [],
        "counts": {
            "days": 7, "accepted": 0, "marked": 0, "deferred": 0, "refused": 0,
            "would_refuse": 0, "would_greylist": 0,
        },
    });
    assert_eq!(api.get("/v1/inbound").await.json(), expected);
}

#[tokio::test]
async fn a_list_has_the_entries_of_its_owner_and_of_all_in_it() {
    let api = TestApi::with_two_customers().await;
    api.set_entry(BOB, "offers%40shop.example", "block").await;
    api.set_entry(HERE, "lists.example", "allow").await;
    api.set_entry(DAVE, "shop.example", "allow").await;
    api.set_entry(SERVER, "192.0.2.0%2F24", "block").await;
    let all = [
        "block 192.0.2.0/24",
        "allow lists.example here.example",
        "block offers@shop.example bob@here.example",
        "allow shop.example dave@there.example",
    ];
    assert_eq!(api.inbound_entries(SERVER).await, all);
    assert_eq!(api.inbound_entries(HERE).await, all[1..3]);
    assert_eq!(api.inbound_entries(BOB).await, all[2..3]);
    for owner in [SERVER, HERE, BOB] {
        let own = api
            .get(&format!("{owner}/inbound/entries?own=true"))
            .await
            .json();
        assert_eq!(own.as_array().unwrap().len(), 1, "{own}");
    }
    assert_eq!(api.inbound_entries(CAROL).await, [""; 0]);
}

#[tokio::test]
async fn an_entry_is_replaced_and_removed_in_any_of_its_spellings() {
    let api = TestApi::with_accounts().await;
    for owner in [SERVER, HERE, BOB] {
        api.set_entry(owner, "B%C3%BCcher.example", "allow").await;
        api.set_entry(owner, "*.xn--bcher-kva.example", "block")
            .await;
        let entries = api.inbound_entries(owner).await;
        assert_eq!(entries.len(), 1, "{entries:?}");
        assert!(entries[0].starts_with("block xn--bcher-kva.example"));
        let path = format!("{owner}/inbound/entries/%40b%C3%BCcher.example");
        assert_eq!(api.delete(&path).await.status, 204);
        let problem = api.delete(&path).await.problem(404);
        assert!(problem.contains("has no entry for xn--"), "{problem}");
    }
    assert_eq!(api.inbound_entries(SERVER).await, [""; 0]);
}

#[tokio::test]
async fn a_bad_entry_is_refused_and_its_sender_is_named_once() {
    let api = TestApi::with_accounts().await;
    let problem = api.put_entry(BOB, "shop.*", "block").await.problem(422);
    assert!(problem.starts_with("sender: \"shop.*\": expected an address"));
    assert_eq!(problem.matches("shop.*").count(), 1, "{problem}");
    api.put_entry(BOB, "shop.example", "hold")
        .await
        .problem(422);
    assert_eq!(api.inbound_entries(SERVER).await, [""; 0]);
}

#[tokio::test]
async fn unknown_domains_and_accounts_have_no_rules() {
    let api = TestApi::with_accounts().await;
    for owner in [THERE, DAVE, "/v1/accounts/nobody%40here.example"] {
        api.put_entry(owner, "a.example", "block")
            .await
            .problem(404);
        api.put_marked(owner, "header").await.problem(404);
        for part in ["entries", "marked"] {
            let path = format!("{owner}/inbound/{part}");
            api.get(&path).await.problem(404);
        }
    }
}

#[tokio::test]
async fn an_owner_with_a_thousand_entries_can_change_them_but_add_none() {
    let api = TestApi::with_accounts().await;
    let entry = |number| {
        let sender = format!("s{number}.example").parse().unwrap();
        RuleChange::Entry(sender, Some(Access::Block))
    };
    let entries = (1..1000).map(entry).collect();
    let put = change_inbound_rules(
        &*api.store,
        SetOwner::Server,
        entries,
        Author::Administrator,
    );
    put.await.unwrap();
    api.set_entry(SERVER, "last.example", "block").await;
    let refused = api.put_entry(SERVER, "more.example", "block").await;
    assert!(refused.problem(409).contains("at most 1000 entries"));
    api.set_entry(SERVER, "last.example", "allow").await;
    api.set_entry(HERE, "more.example", "block").await;
    let removed = api.delete("/v1/inbound/entries/s1.example").await;
    assert_eq!(removed.status, 204);
    api.set_entry(SERVER, "more.example", "block").await;
    assert_eq!(api.inbound_entries(SERVER).await.len(), 1001);
}

#[tokio::test]
async fn the_style_of_marks_is_that_of_the_account_else_the_domain_else_the_server() {
    let api = TestApi::with_accounts().await;
    assert_eq!(api.marked(BOB).await, "(subject)");
    for (owner, style, expected) in [
        (SERVER, "header", ["header", "(header)", "(header)"]),
        (HERE, "subject", ["header", "subject", "(subject)"]),
        (BOB, "header", ["header", "subject", "header"]),
        (HERE, "default", ["header", "(header)", "header"]),
        (SERVER, "default", ["subject", "(subject)", "header"]),
        (BOB, "default", ["subject", "(subject)", "(subject)"]),
    ] {
        api.set_marked(owner, style).await;
        for (asked, expected) in [SERVER, HERE, BOB].into_iter().zip(expected) {
            assert_eq!(api.marked(asked).await, expected, "{owner}: {style}");
        }
    }
    let problem = api.put_marked(BOB, "folder").await.problem(422);
    assert!(problem.starts_with("marked: expected subject"), "{problem}");
}

#[tokio::test]
async fn marked_mail_goes_only_to_an_account_of_the_same_domain() {
    let api = TestApi::with_two_customers().await;
    api.put_marked(SERVER, "carol@here.example")
        .await
        .problem(422);
    for owner in [HERE, BOB] {
        // The same answer for both, so that nobody learns which accounts another customer has.
        for foreign in ["dave@there.example", "nobody@there.example"] {
            let problem = api.put_marked(owner, foreign).await.problem(422);
            assert!(problem.contains("only of its own domain"), "{problem}");
        }
        api.put_marked(owner, "nobody@here.example")
            .await
            .problem(404);
        api.set_marked(owner, "carol@HERE.example").await;
        assert_eq!(api.marked(owner).await, "carol@here.example");
    }
}

#[tokio::test]
async fn a_style_is_changed_only_if_it_is_still_the_one_that_was_read() {
    let api = TestApi::with_accounts().await;
    let login = api.token(json!({})).await;
    for owner in [BOB, HERE, SERVER] {
        let path = format!("{owner}/inbound/marked");
        let read = api.get(&path).await;
        let headers = [
            ("authorization", &*login),
            ("if-match", read.header("etag")),
        ];
        let change = || api.remote("PUT", &path, &headers, r#"{"marked":"header"}"#);
        assert_eq!(change().await.status, 204, "{owner}");
        change().await.problem(412);
    }
}

/// The calls about the rules of an owner: method, path and body.
fn calls(owner: &str) -> Vec<(&'static str, String, &'static str)> {
    let mut calls = vec![
        ("GET", "inbound/entries", ""),
        ("PUT", "inbound/entries/a.example", r#"{"access":"block"}"#),
        ("DELETE", "inbound/entries/a.example", ""),
        ("GET", "inbound/marked", ""),
        ("PUT", "inbound/marked", r#"{"marked":"header"}"#),
    ];
    if owner == SERVER {
        calls.push(("GET", "inbound", ""));
    } else if owner.contains("/accounts/") {
        calls.push(("GET", "vacation", ""));
        calls.push(("PUT", "vacation", r#"{"text":"Away."}"#));
        calls.push(("DELETE", "vacation", ""));
    }
    let with_owner = |(method, path, body)| (method, format!("{owner}/{path}"), body);
    calls.into_iter().map(with_owner).collect()
}

#[tokio::test]
async fn a_customer_reads_and_changes_only_the_rules_of_their_domain() {
    let api = TestApi::with_two_customers().await;
    let customer = api.token(json!({ "domains": ["here.example"] })).await;
    for (method, path, body) in [SERVER, THERE, DAVE].into_iter().flat_map(calls) {
        api.as_(&customer, method, &path, body).await.problem(403);
    }
    for (method, path, body) in [HERE, BOB].into_iter().flat_map(calls) {
        let answer = api.as_(&customer, method, &path, body).await;
        assert!(answer.status.is_success(), "{method} {path}: {answer:?}");
    }
    for owner in [HERE, BOB] {
        let path = format!("{owner}/inbound/marked");
        let foreign = r#"{"marked":"dave@there.example"}"#;
        api.as_(&customer, "PUT", &path, foreign).await.problem(422);
    }
    assert_eq!(api.marked(DAVE).await, "(subject)");
}

#[tokio::test]
async fn a_login_that_may_only_read_sees_all_rules_and_changes_none() {
    let api = TestApi::with_accounts().await;
    let scopes = json!({ "scopes": ["domains:read", "accounts:read"] });
    let reader = api.token(scopes).await;
    for (method, path, body) in [SERVER, HERE, BOB].into_iter().flat_map(calls) {
        let expected = if method == "GET" { 200 } else { 403 };
        let answer = api.as_(&reader, method, &path, body).await;
        assert_eq!(answer.status, expected, "{method} {path}");
    }
}

#[tokio::test]
async fn a_login_for_accounts_changes_no_rule_of_a_domain_or_the_server() {
    let api = TestApi::with_accounts().await;
    let login = api.token(json!({ "scopes": ["accounts:write"] })).await;
    for (owner, expected) in [(SERVER, 403), (HERE, 403), (BOB, 204)] {
        for (method, path, body) in calls(owner).into_iter().filter(|call| call.0 != "GET") {
            let answer = api.as_(&login, method, &path, body).await;
            assert_eq!(answer.status, expected, "{method} {path}");
        }
    }
}

#[tokio::test]
async fn the_audit_log_has_each_change_of_a_rule_for_its_domain() {
    let api = TestApi::with_accounts().await;
    for (owner, domain) in [
        (BOB, json!("here.example")),
        (HERE, json!("here.example")),
        (SERVER, Value::Null),
    ] {
        for (method, path, body) in calls(owner).into_iter().filter(|call| call.0 != "GET") {
            api.send(method.parse().unwrap(), &path, body).await;
            let change = &api.get("/v1/audit?limit=1").await.json()[0];
            assert_eq!(change["action"], method);
            assert_eq!(change["resource"], path.replace("%40", "@"));
            assert_eq!(change["domain"], domain);
            assert_eq!(change["status"], 204);
            let new: Value = serde_json::from_str(body).unwrap_or_default();
            assert_eq!(change["new"], new);
            if path.ends_with("/marked") {
                assert_eq!(change["old"]["marked"], "subject");
            } else if path.ends_with("/vacation") && method == "DELETE" {
                assert_eq!(change["old"]["text"], "Away.");
            }
        }
    }
}
