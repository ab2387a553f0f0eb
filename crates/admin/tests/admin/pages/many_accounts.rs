//! One change for many accounts.

use serde_json::json;

use super::fixtures::CONFIRMED;
use super::with_accounts;
use crate::inbound::{BOB, CAROL};
use crate::test_api::TestApi;

const ALL: (&str, &str) = ("all", "yes");
const TICK_BOB: (&str, &str) = ("address", "bob@here.example");

async fn with_users(count: usize) -> TestApi {
    let api = with_accounts().await;
    api.plain_accounts((0..count).map(|number| format!("user{number}@here.example")))
        .await;
    api
}

#[tokio::test]
async fn each_button_changes_only_the_selected_accounts_and_only_after_asking() {
    let api = with_accounts().await;
    let (mut browser, carol) = (api.alice().await, api.shown(CAROL).await);
    let quota = [("octets", "own"), ("octets_amount", "1")];
    for (button, typed, field, expected) in [
        ("Disable", &[][..], "state", json!("disabled")),
        ("Enable", &[], "state", json!("enabled")),
        ("Set quota", &quota, "quota", json!({ "octets": 1 << 30 })),
    ] {
        let question = browser.submit("/accounts", button, &[TICK_BOB]).await;
        question.shows("bob@here.example");
        assert_ne!(api.shown(BOB).await[field], expected);
        browser.press(&question, button, typed).await.done();
        assert_eq!(api.shown(BOB).await[field], expected);
    }
    let question = browser.submit("/accounts", "Remove", &[TICK_BOB]).await;
    let list = browser
        .press(&question, "Remove", &[CONFIRMED])
        .await
        .done();
    assert_eq!(list.rows(), ["carol@here.example"]);
    assert!(!api.has(BOB).await);
    assert_eq!(api.shown(CAROL).await, carol);
}

#[tokio::test]
async fn without_a_selection_no_change_is_offered() {
    let api = with_accounts().await;
    let page = api
        .alice()
        .await
        .submit("/accounts", "Remove", &[])
        .await
        .expect(200);
    assert!(page.forms().all(|form| form.action == "/logout"), "{page}");
}

#[tokio::test]
async fn all_that_match_are_changed_also_if_they_are_more_than_one_call_takes() {
    let api = with_users(1001).await;
    let mut browser = api.alice().await;
    let list = browser
        .submit("/accounts", "Search", &[("q", "user")])
        .await;
    let question = browser.press(&list, "Remove", &[ALL]).await;
    question.shows("1,001 accounts");
    let list = browser
        .press(&question, "Remove", &[CONFIRMED])
        .await
        .done();
    assert_eq!(list.path, "/accounts?q=user");
    let left = api.shown("/v1/accounts?domain=here.example").await;
    assert_eq!(left.as_array().unwrap().len(), 2);
    assert!(api.has(BOB).await);
}

#[tokio::test]
async fn nothing_is_changed_if_other_accounts_match_meanwhile() {
    let api = with_users(2).await;
    let mut browser = api.alice().await;
    let question = browser.submit("/accounts?q=user", "Remove", &[ALL]).await;
    api.account("user-new@here.example").await;
    let again = browser
        .press(&question, "Remove", &[CONFIRMED])
        .await
        .expect(412);
    again.shows("user-new@here.example");
    assert!(api.has("/v1/accounts/user0@here.example").await);
    browser.press(&again, "Remove 3", &[CONFIRMED]).await.done();
    assert!(!api.has("/v1/accounts/user-new@here.example").await);
}

#[tokio::test]
async fn a_filter_that_does_not_exist_selects_nothing() {
    let api = with_accounts().await;
    let path = "/accounts/changes?action=remove&all=yes&show=disabeld";
    api.alice().await.load(path).await.expect(422);
}

#[tokio::test]
async fn what_has_failed_is_named_and_stays_selected() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let both = [TICK_BOB, ("address", "carol@here.example")];
    let question = browser.submit("/accounts", "Disable", &both).await;
    api.delete(CAROL).await;
    let outcome = browser.press(&question, "Disable", &[]).await.expect(200);
    assert_eq!(outcome.rows(), ["carol@here.example"]);
    assert_eq!(
        outcome.form("Disable").value("address"),
        "carol@here.example"
    );
    assert_eq!(api.shown(BOB).await["state"], "disabled");
}

#[tokio::test]
async fn all_accounts_of_a_customer_are_none_of_another_one() {
    let api = with_accounts().await;
    api.domain("there.example").await;
    api.account("dave@there.example").await;
    api.administrator("erika", json!({ "domains": ["there.example"] }))
        .await;
    let mut erika = api.browser_of("erika").await;
    let question = erika.submit("/accounts", "Remove", &[ALL]).await;
    erika
        .press(&question, "Remove 1", &[CONFIRMED])
        .await
        .done();
    let foreign = "/accounts/changes?action=remove&address=bob%40here.example";
    erika
        .submit(foreign, "Remove", &[CONFIRMED])
        .await
        .expect(403);
    assert!(api.has(BOB).await && !api.has("/v1/accounts/dave@there.example").await);
}

#[tokio::test]
async fn a_change_in_two_domains_is_in_the_audit_log_of_each() {
    let api = with_accounts().await;
    api.domain("there.example").await;
    api.account("dave@there.example").await;
    let mut browser = api.alice().await;
    let question = browser.submit("/accounts", "Disable", &[ALL]).await;
    browser.press(&question, "Disable", &[]).await.done();
    for (domain, own, foreign) in [
        ("here.example", "bob@", "dave@"),
        ("there.example", "dave@", "bob@"),
    ] {
        let token = api.token(json!({ "domains": [domain] })).await;
        let log = api.as_(&token, "GET", "/v1/audit", "").await.json();
        let mut records = log.as_array().unwrap().iter().map(ToString::to_string);
        let record = records.find(|one| one.contains("/v1/accounts/changes"));
        let record = record.expect(domain);
        assert!(
            record.contains(own) && !record.contains(foreign),
            "{record}"
        );
    }
}

#[tokio::test]
async fn the_accounts_of_a_call_that_has_failed_are_named() {
    let api = with_users(1001).await;
    let mut browser = api.alice().await;
    let question = browser.submit("/accounts?q=user", "Remove", &[ALL]).await;
    api.fail_second_change();
    let outcome = browser.press(&question, "Remove", &[CONFIRMED]).await;
    outcome.shows("1,000 accounts");
    assert_eq!(outcome.rows(), ["user999@here.example"]);
    assert!(api.has("/v1/accounts/user999@here.example").await);
}
