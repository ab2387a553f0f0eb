//! The forms of domains.

use serde_json::{Value, json};

use super::fixtures::CONFIRMED;
use super::with_accounts;
use crate::inbound::{BOB, HERE};

const PAGE: &str = "/domains/here.example";

#[tokio::test]
async fn a_domain_is_added_with_its_postmaster_or_as_an_alias() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let list = browser.open("/domains").await;
    let form = browser.follow(&list, "Add domain").await;
    let typed = [
        ("name", " new.example "),
        ("postmaster", "bob@here.example"),
    ];
    let page = browser.press(&form, "Add domain", &typed).await.done();
    assert_eq!(page.path, "/domains/new.example");
    assert_eq!(
        api.shown("/v1/domains/new.example").await["postmaster"],
        "bob@here.example"
    );
    let typed = [("name", "old.example"), ("alias_of", "here.example")];
    browser
        .press(&form, "Add domain", &typed)
        .await
        .done()
        .shows("here.example");
    assert_eq!(
        api.shown("/v1/domains/old.example").await["alias_of"],
        "here.example"
    );
    let removal = browser.open("/domains/old.example/remove").await;
    removal.shows("If you have blocked this name against forgers");
    browser
        .change("/domains/old.example/remove", "Remove", &[CONFIRMED])
        .await;
    assert!(!api.has("/v1/domains/old.example").await && api.has(BOB).await);
}

#[tokio::test]
async fn postmaster_and_catch_all_are_set_kept_and_ended() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for (row, field, shown) in [
        ("Change: Postmaster", "postmaster", "postmaster"),
        ("Change: Catch-all", "target", "catch_all"),
    ] {
        let mut page = browser.open(PAGE).await;
        for (typed, expected) in [
            (
                &[(field, "bob@here.example")][..],
                json!("bob@here.example"),
            ),
            (&[], json!("bob@here.example")),
            (&[(field, "")], Value::Null),
        ] {
            let form = browser.follow(&page, row).await;
            page = browser.press(&form, "Save", typed).await.done();
            assert_eq!(api.shown(HERE).await[shown], expected);
        }
    }
}

#[tokio::test]
async fn the_records_of_a_domain_are_shown_and_given_as_a_zone_file() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let domain = browser.open(PAGE).await;
    let records = browser.follow(&domain, "Show records").await;
    records.shows("Present");
    assert_eq!(records.secret(), "10 mx.here.example.");
    browser
        .follow(&records, "Zone file")
        .await
        .shows("10 mx.here.example.");
}

#[tokio::test]
async fn a_domain_is_disabled_and_enabled() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    browser
        .change(&format!("{PAGE}/state"), "Disable", &[])
        .await;
    assert!(!api.log_in_to_mail("bob@here.example", "open sesame").await);
    browser.change(PAGE, "Enable", &[]).await;
    assert!(api.log_in_to_mail("bob@here.example", "open sesame").await);
}

#[tokio::test]
async fn a_renamed_domain_becomes_an_alias() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let page = browser
        .change(
            &format!("{PAGE}/rename"),
            "Rename",
            &[("to", "new.example")],
        )
        .await;
    assert_eq!(page.path, "/domains/new.example");
    assert_eq!(api.shown(HERE).await["alias_of"], "new.example");
    browser.open("/domains").await.shows("alias of new.example");
}

#[tokio::test]
async fn self_service_is_changed() {
    let api = with_accounts().await;
    let (form, typed) = (
        format!("{PAGE}/self-service"),
        ("self_service", "with-forwarding"),
    );
    let page = api.alice().await.change(&form, "Save", &[typed]).await;
    page.shows("On, with forwarding");
    assert_eq!(api.shown(HERE).await["self_service"], "with-forwarding");
}

#[tokio::test]
async fn mta_sts_is_changed_and_renaming_and_removal_warn_of_it() {
    let api = with_accounts().await;
    let (mut browser, form) = (api.alice().await, format!("{PAGE}/mta-sts"));
    let page = browser.open(&form).await;
    let refused = browser.press(&page, "Save", &[("mode", "enforce")]).await;
    refused
        .expect(422)
        .shows("valid certificate for mx.here.example");
    let page = browser.change(&form, "Save", &[("mode", "testing")]).await;
    page.shows("Testing, for mx.here.example");
    for action in ["rename", "remove"] {
        browser
            .open(&format!("{PAGE}/{action}"))
            .await
            .shows("MTA-STS policy");
    }
    let page = browser.change(&form, "Save", &[("mode", "off")]).await;
    page.shows("Off; keep its DNS records until");
}

#[tokio::test]
async fn the_move_from_an_old_server_is_ended() {
    let api = with_accounts().await;
    api.set(
        &format!("{HERE}/old-server"),
        json!({ "url": "pop3s://pop.far.example" }),
    )
    .await;
    api.alice()
        .await
        .change(PAGE, "End", &[])
        .await
        .lacks("pop.far.example");
    assert_eq!(api.shown(HERE).await["old_server"], Value::Null);
}

#[tokio::test]
async fn a_domain_is_removed_with_the_accounts_that_its_page_has_counted() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let old = browser.open(&format!("{PAGE}/remove")).await;
    old.shows("2 accounts");
    api.account("dave@here.example").await;
    let refused = browser
        .press(&old, "Remove", &[CONFIRMED])
        .await
        .expect(412);
    refused.shows("3 accounts");
    assert!(api.has(BOB).await);
    assert_eq!(
        browser
            .press(&refused, "Remove", &[CONFIRMED])
            .await
            .done()
            .path,
        "/domains"
    );
    assert!(!api.has(HERE).await && !api.has(BOB).await);
}

#[tokio::test]
async fn the_form_for_an_empty_domain_removes_no_account() {
    let api = with_accounts().await;
    api.domain("new.example").await;
    let mut browser = api.alice().await;
    let old = browser.open("/domains/new.example/remove").await;
    api.account("dave@new.example").await;
    browser
        .press(&old, "Remove", &[CONFIRMED])
        .await
        .expect(409);
    assert!(api.has("/v1/accounts/dave@new.example").await);
    api.delete("/v1/accounts/dave@new.example").await;
    browser.press(&old, "Remove", &[CONFIRMED]).await.done();
    assert!(!api.has("/v1/domains/new.example").await);
}
