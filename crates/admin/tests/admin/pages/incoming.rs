//! Allowed and blocked senders, and the style of marks.

use super::with_accounts;
use crate::inbound::{BOB, HERE, SERVER};

const OF_DOMAIN: &str = "/inbound/rules?for=here.example";

/// Each page with the path of its owner in the API.
const PAGES: [(&str, &str); 3] = [
    ("/inbound/rules?for=bob%40here.example", BOB),
    (OF_DOMAIN, HERE),
    ("/inbound/rules", SERVER),
];

#[tokio::test]
async fn an_account_a_domain_and_the_status_link_to_their_rules() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let owners = [
        "/accounts/bob@here.example",
        "/domains/here.example",
        "/inbound",
    ];
    for (owner, (rules, _)) in owners.into_iter().zip(PAGES) {
        assert_eq!(
            browser.open(owner).await.html.with("href", rules).len(),
            1,
            "{owner}"
        );
    }
}

#[tokio::test]
async fn entries_are_added_and_removed_on_each_page() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for (path, owner) in PAGES {
        let rules = browser.open(path).await;
        let form = browser.follow(&rules, "Add sender").await;
        for access in ["allow", "block"] {
            let typed = [("sender", " 192.0.2.0/24 "), ("access", access)];
            assert_eq!(browser.press(&form, "Add", &typed).await.done().path, path);
            assert!(api.inbound_entries(owner).await[0].starts_with(access));
        }
        assert_eq!(
            browser.change(path, "Remove: 192.0.2.0/24", &[]).await.path,
            path
        );
        assert_eq!(api.inbound_entries(SERVER).await, [""; 0]);
    }
}

#[tokio::test]
async fn the_entry_of_an_account_is_removed_on_the_page_of_its_domain() {
    let api = with_accounts().await;
    api.set_entry(BOB, "shop.example", "block").await;
    let mut browser = api.alice().await;
    let own = browser.open(OF_DOMAIN).await;
    own.lacks("shop.example");
    let all = browser.follow(&own, "Show those of its accounts").await;
    assert_eq!(
        browser.press(&all, "Remove: shop", &[]).await.done().path,
        all.path
    );
    assert_eq!(api.inbound_entries(BOB).await, [""; 0]);
}

#[tokio::test]
async fn the_address_of_a_refused_form_leads_to_the_form_for_the_same_owner() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let path = "/inbound/rules/add?for=here.example";
    let refused = browser
        .submit(path, "Add", &[("sender", "a b")])
        .await
        .expect(422);
    assert_eq!(
        browser.open(&refused.path).await.form("Add").value("for"),
        "here.example"
    );
}

#[tokio::test]
async fn the_style_of_marks_is_changed_on_each_page() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let to_carol = [("marked", "account"), ("account", "carol@here.example")];
    let styles = [
        (&to_carol[..], "carol@here.example"),
        (&[("marked", "subject")], "subject"),
        (&[("marked", "header")], "header"),
    ];
    for ((path, owner), (typed, style)) in PAGES.into_iter().zip(styles) {
        let mut rules = browser.open(path).await;
        for typed in [typed, &[]] {
            let form = browser.follow(&rules, "Change").await;
            rules = browser.press(&form, "Save", typed).await.done();
            assert_eq!(api.marked(owner).await, style);
        }
    }
    let path = "/inbound/rules/marked?for=bob%40here.example";
    browser
        .change(path, "Save", &[("marked", "default")])
        .await
        .shows("inherited");
    assert_eq!(api.marked(BOB).await, "(subject)");
}
