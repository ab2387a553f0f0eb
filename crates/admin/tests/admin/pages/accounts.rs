//! The forms of one account.

use serde_json::{Value, json};

use super::fixtures::CONFIRMED;
use super::{PASSWORD, with_accounts};
use crate::inbound::BOB;
use crate::mailboxes::deliver;
use crate::test_api::{FakeStoreControl, TestApi};

const PAGE: &str = "/accounts/bob%40here.example";

fn at(page: &str) -> String {
    format!("{PAGE}/{page}")
}

#[tokio::test]
async fn a_new_account_is_in_the_domain_of_its_list_and_can_log_in() {
    let api = with_accounts().await;
    api.domain("there.example").await;
    let mut browser = api.alice().await;
    let list = browser.open("/accounts?domain=there.example").await;
    let form = browser.follow(&list, "Add account").await;
    let password = ("password", " open & sesame ");
    browser
        .press(&form, "Add account", &[("name", "dave"), password])
        .await
        .done();
    assert!(api.log_in_to_mail("dave@there.example", password.1).await);
    assert_eq!(
        api.shown("/v1/accounts/dave@there.example").await["quota"],
        Value::Null
    );
    let typed = [
        ("name", "eve@here.example"),
        password,
        ("octets", "own"),
        ("octets_amount", "2"),
    ];
    browser.press(&form, "Add account", &typed).await.done();
    let eve = api.shown("/v1/accounts/eve@here.example").await;
    assert_eq!(eve["quota"], json!({ "octets": 2_u64 << 30 }));
    assert!(!api.get("/v1/audit").await.text.contains("sesame"));
}

#[tokio::test]
async fn without_a_minimum_only_pages_refuse_short_passwords() {
    for (min_password_length, status) in [(None, 422), (Some(6), 200)] {
        let control = FakeStoreControl {
            min_password_length,
            ..FakeStoreControl::default()
        };
        let api = TestApi::with_store_control(control);
        api.domain("here.example").await;
        api.administrator("alice", json!({})).await;
        api.create(
            "/v1/accounts",
            json!({ "address": "bob@here.example", "password": "k7Rq2w" }),
        )
        .await;
        let (mut browser, short) = (api.alice().await, ("password", "k7Rq2w"));
        browser
            .submit("/new/account", "Add", &[("name", "ann"), short])
            .await
            .expect(status);
        browser
            .submit(&at("password"), "Change", &[short])
            .await
            .expect(status);
        assert_eq!(
            api.has("/v1/accounts/ann@here.example").await,
            status == 200
        );
    }
}

#[tokio::test]
async fn a_help_desk_resets_a_password() {
    let api = with_accounts().await;
    api.administrator("erika", json!({ "role": "help-desk" }))
        .await;
    let mut browser = api.browser_of("erika").await;
    let page = browser
        .change(&at("password"), "Change", &[("password", "another sesame")])
        .await;
    page.lacks("another sesame");
    assert!(
        api.log_in_to_mail("bob@here.example", "another sesame")
            .await
    );
    browser.load(&at("remove")).await.expect(403);
}

#[tokio::test]
async fn an_app_password_is_shown_once_and_works_until_it_is_removed() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let form = browser.open(&at("app-passwords")).await.form("Create");
    let form = form
        .set("name", "phone")
        .untick("services")
        .set("services", "pop3");
    let made = browser.send(&form).await.expect(200);
    let secret = made.secret();
    assert_eq!(made.answer.header("cache-control"), "no-store");
    assert!(api.log_in_to_mail("bob@here.example", &secret).await);
    assert_eq!(
        api.shown(&format!("{BOB}/app-passwords")).await[0]["services"],
        json!(["pop3"])
    );
    let list = browser.follow(&made, "Done").await;
    assert!(!list.text().contains(&secret) && !api.get("/v1/audit").await.text.contains(&secret));
    assert!(list.text().contains("Not created for IMAP: phone."));
    browser.press(&list, "Remove: phone", &[]).await.done();
    assert!(!api.log_in_to_mail("bob@here.example", &secret).await);
}

#[tokio::test]
async fn a_new_app_password_opens_imap_unless_that_is_unticked() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let form = browser.open(&at("app-passwords")).await.form("Create");
    let made = browser.send(&form.set("name", "phone")).await.expect(200);

    let phone = &api.shown(&format!("{BOB}/app-passwords")).await[0];
    assert_eq!(phone["services"], json!(["pop3", "submission"]));
    assert_eq!(phone["imap"], true);
    let list = browser.follow(&made, "Done").await.text();
    assert!(list.contains("Fetch mail by POP3, Read mail by IMAP, Send mail"));
    assert!(!list.contains("Not created for IMAP"));
}

#[tokio::test]
async fn an_account_or_its_logins_are_switched_off_and_on() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for (button, state, may_log_in) in [
        ("Disable", "disabled", false),
        ("Enable", "enabled", true),
        ("Refuse logins", "enabled", false),
        ("Allow logins", "enabled", true),
    ] {
        assert_eq!(browser.change(PAGE, button, &[]).await.path, PAGE);
        assert_eq!(api.shown(BOB).await["state"], state);
        assert_eq!(
            api.log_in_to_mail("bob@here.example", "open sesame").await,
            may_log_in
        );
    }
}

#[tokio::test]
async fn new_mail_does_not_invalidate_the_form_of_an_account_but_a_change_does() {
    let api = with_accounts().await;
    api.set(&format!("{BOB}/quota"), json!({ "octets": "100" }))
        .await;
    let mut browser = api.alice().await;
    let old = browser.open(&at("forward")).await;
    deliver(&api, 1, "ten octets").await;
    api.shown(&format!("{BOB}/quota")).await;
    browser
        .press(&old, "Save", &[("targets", "carol@here.example")])
        .await
        .done();
    browser.press(&old, "Save", &[]).await.expect(412);
}

#[tokio::test]
async fn mail_is_forwarded_with_or_without_a_copy_until_the_field_is_emptied() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    api.account("ann@here.example").await;
    let typed = [("targets", "carol@here.example\nann@here.example\n")];
    browser.change(&at("forward"), "Save", &typed).await;
    assert_eq!(api.shown(BOB).await["keep_copy"], true);
    let form = browser
        .open(&at("forward"))
        .await
        .form("Save")
        .untick("keep_copy");
    browser.send(&form).await.done();
    browser.change(&at("forward"), "Save", &[]).await;
    let bob = api.shown(BOB).await;
    assert_eq!(bob["forward_to"].as_array().unwrap().len(), 2);
    assert_ne!(bob["keep_copy"], true);
    browser
        .change(&at("forward"), "Save", &[("targets", "")])
        .await;
    assert_eq!(api.shown(BOB).await["forward_to"], Value::Null);
}

#[tokio::test]
async fn mail_is_copied_for_a_deputy_until_that_is_ended() {
    let api = with_accounts().await;
    let (mut browser, copies) = (api.alice().await, format!("{BOB}/copies"));
    let typed = [("to", "carol@here.example"), ("until", "2027-01-10")];
    browser.change(&at("copies"), "Copy", &typed).await;
    let expected = json!([{ "to": "carol@here.example", "until": "2027-01-10" }]);
    assert_eq!(api.shown(&copies).await, expected);
    browser.change(&at("copies"), "End: carol", &[]).await;
    assert_eq!(api.shown(&copies).await, json!([]));
}

#[tokio::test]
async fn a_vacation_reply_is_saved_shown_as_text_and_ended() {
    let api = with_accounts().await;
    let (mut browser, vacation) = (api.alice().await, format!("{BOB}/vacation"));
    let (empty, text) = (browser.open(&at("vacation")).await, "</textarea><b>\nBob");
    browser
        .press(&empty, "Save", &[("text", text), ("until", "2099-01-10")])
        .await
        .done();
    browser
        .press(&empty, "Save", &[("text", "Second.")])
        .await
        .expect(412);
    browser.change(&at("vacation"), "Save", &[]).await;
    assert_eq!(
        api.shown(&vacation).await,
        json!({ "text": text, "until": "2099-01-10" })
    );
    browser.change(&at("vacation"), "End", &[]).await;
    assert_eq!(api.shown(&vacation).await["text"], Value::Null);
}

#[tokio::test]
async fn further_senders_are_added_and_a_customer_can_only_remove_them() {
    let api = with_accounts().await;
    api.administrator(
        "erika",
        json!({ "role": "domain-admin", "domains": ["here.example"] }),
    )
    .await;
    let (page, senders) = (at("senders"), format!("{BOB}/senders"));
    let both = [("add", "a@far.example\nb@far.example")];
    api.alice().await.change(&page, "Save", &both).await;
    assert_eq!(
        api.shown(&senders).await["senders"],
        json!(["a@far.example", "b@far.example"])
    );
    let mut erika = api.browser_of("erika").await;
    erika
        .change(&page, "Save", &[("add", "b@far.example")])
        .await;
    erika.submit(&page, "Save", &both).await.expect(403);
    assert_eq!(
        api.shown(&senders).await["senders"],
        json!(["b@far.example"])
    );
}

#[tokio::test]
async fn an_account_stops_waiting_for_its_import() {
    let api = with_accounts().await;
    let new = json!({ "address": "new@here.example", "password": PASSWORD, "awaits_import": true });
    api.create("/v1/accounts", new).await;
    let mut browser = api.alice().await;
    let account = browser.open("/accounts/new@here.example").await;
    let form = browser.follow(&account, "Stop waiting").await;
    browser.press(&form, "Open", &[]).await.done();
    assert_ne!(
        api.shown("/v1/accounts/new@here.example").await["awaits_import"],
        true
    );
}

#[tokio::test]
async fn a_renamed_account_leaves_an_alias() {
    let api = with_accounts().await;
    let typed = [("to", "Robert@here.example")];
    let page = api
        .alice()
        .await
        .change(&at("rename"), "Rename", &typed)
        .await;
    assert_eq!(page.path, "/accounts/robert%40here.example");
    let alias = api.shown("/v1/aliases/bob@here.example").await;
    assert_eq!(alias["targets"], json!(["robert@here.example"]));
}

#[tokio::test]
async fn an_account_is_removed_after_the_page_has_said_what_is_lost() {
    let api = with_accounts().await;
    api.add_alias("sales@here.example", &["bob@here.example"])
        .await;
    deliver(&api, 1, "ten octets").await;
    let mut browser = api.alice().await;
    let page = browser.open(&at("remove")).await;
    page.shows("1 message");
    page.shows("sales@here.example");
    browser.press(&page, "Remove", &[CONFIRMED]).await.done();
    assert!(!api.has(BOB).await);
}
