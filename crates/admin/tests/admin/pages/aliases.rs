//! The forms of aliases.

use serde_json::{Value, json};

use super::fixtures::CONFIRMED;
use super::with_accounts;

const PAGE: &str = "/aliases/team%40here.example";
const TEAM: &str = "/v1/aliases/team%40here.example";

#[tokio::test]
async fn an_alias_is_added_changed_and_removed() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let targets = "bob@here.example\ncarol@here.example\n";
    let typed = [
        ("name", "team"),
        ("targets", targets),
        ("restricted", "yes"),
    ];
    browser.change("/new/alias", "Add", &typed).await;
    assert_eq!(
        api.shown(TEAM).await["targets"],
        json!(["bob@here.example", "carol@here.example"])
    );
    browser
        .change(PAGE, "Save", &[("targets", "carol@here.example")])
        .await;
    let team = api.shown(TEAM).await;
    assert_eq!(team["targets"], json!(["carol@here.example"]));
    assert!(team["senders"].is_string(), "{team}");
    let form = browser.open(PAGE).await.form("Save").untick("restricted");
    browser.send(&form).await.done();
    assert_eq!(api.shown(TEAM).await["senders"], Value::Null);
    browser
        .change(&format!("{PAGE}/remove"), "Remove", &[CONFIRMED])
        .await;
    assert!(!api.has(TEAM).await);
}

#[tokio::test]
async fn an_alias_that_is_added_at_an_account_delivers_to_it() {
    let api = with_accounts().await;
    api.domain("first.example").await;
    let mut browser = api.alice().await;
    let account = browser.open("/accounts/bob@here.example").await;
    let form = browser.follow(&account, "Add alias").await;
    assert_eq!(form.link("Back"), Some("/aliases?domain=here.example"));
    browser
        .press(&form, "Add", &[("name", "team")])
        .await
        .done();
    assert_eq!(
        api.shown(TEAM).await["targets"],
        json!(["bob@here.example"])
    );
}

#[tokio::test]
async fn a_target_that_does_not_exist_is_named_after_the_change_and_marked_in_lists() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let typed = [
        ("name", "team"),
        ("targets", "bob@here.example, unknown@here.example"),
    ];
    let list = browser.change("/new/alias", "Add", &typed).await;
    assert!(list.notice().contains("unknown@here.example"), "{list}");
    api.set(
        "/v1/domains/here.example",
        json!({ "postmaster": "unknown@here.example" }),
    )
    .await;
    for path in ["/aliases", "/domains"] {
        let page = browser.open(path).await;
        page.shows("unknown@here.example (no such account");
        assert_eq!(page.text().matches("(no such account").count(), 1, "{page}");
    }
}

#[tokio::test]
async fn a_customer_cannot_deliver_to_another_one() {
    let api = with_accounts().await;
    api.domain("there.example").await;
    api.administrator(
        "erika",
        json!({ "role": "domain-admin", "domains": ["there.example"] }),
    )
    .await;
    let typed = [("name", "team"), ("targets", "bob@here.example")];
    let refused = api
        .browser_of("erika")
        .await
        .submit("/new/alias", "Add", &typed)
        .await;
    assert_eq!(
        refused.expect(403).form("Add").value("targets"),
        "bob@here.example"
    );
    assert!(!api.has("/v1/aliases/team@there.example").await);
}

#[tokio::test]
async fn a_change_during_a_cut_names_the_data_center_that_does_not_know_it() {
    let api = with_accounts().await;
    let targets = json!({ "targets": ["bob@here.example"] });
    assert_eq!(
        api.put(TEAM, &targets)
            .await
            .header("cassmail-lagging-data-center"),
        ""
    );
    api.script.set_lagging_data_center(Some("south"));
    assert_eq!(
        api.put(TEAM, &targets)
            .await
            .header("cassmail-lagging-data-center"),
        "south"
    );
    let typed = [("targets", "carol@here.example")];
    let page = api.alice().await.change(PAGE, "Save", &typed).await;
    assert!(
        page.to_string()
            .contains("data center south may not know this change"),
        "{page}"
    );
}

#[tokio::test]
async fn a_star_is_refused_with_the_catch_all_and_semicolons_separate_targets() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let targets = ("targets", "bob@here.example; carol@here.example");
    let refused = browser
        .submit("/new/alias", "Add alias", &[("name", "*"), targets])
        .await;
    refused.expect(422).shows("catch-all");
    let added = browser
        .submit("/new/alias", "Add alias", &[("name", "team"), targets])
        .await;
    added.done().shows("2 addresses");
}
