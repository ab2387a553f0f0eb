//! The state of the mailbox, the settings for mail programs, and the vacation reply.

use cassmail_service::RetentionMode;
use serde_json::json;

use crate::inbound::{BOB, HERE};
use crate::mailboxes::deliver;
use crate::pages::with_accounts;
use crate::test_api::{FakeStoreControl, TestApi};

#[tokio::test]
async fn the_first_page_says_how_full_the_mailbox_is() {
    let api = with_accounts().await;
    deliver(&api, 1, "ten octets").await;
    let (mut bob, quota) = (api.bob().await, format!("{BOB}/quota"));
    bob.open("/").await.shows("Your mailbox has 1 message.");
    api.set(&quota, json!({ "octets": "25" })).await;
    bob.open("/").await.shows("Your mailbox is 40 % full.");
    api.set(&quota, json!({ "messages": "1" })).await;
    bob.open("/").await.shows("Your mailbox is full");
}

#[tokio::test]
async fn a_full_mailbox_leads_to_its_largest_folders() {
    let api = with_accounts().await;
    deliver(&api, 1, "ten octets").await;
    api.file_mail("Bills", "Subject: a longer message\r\n\r\n")
        .await;
    let mut bob = api.bob().await;
    bob.open("/").await.lacks("To make room");

    api.set(&format!("{BOB}/quota"), json!({ "messages": "2" }))
        .await;
    let home = bob.open("/").await;
    let rows = bob.follow(&home, "your largest folders").await.rows();

    assert!(
        rows[0].starts_with("Bills") && rows[1].starts_with("INBOX"),
        "{rows:?}"
    );
}

#[tokio::test]
async fn the_first_page_says_how_long_mail_stays_only_if_it_is_really_deleted() {
    for (mode, is_said) in [(RetentionMode::Remove, true), (RetentionMode::Off, false)] {
        let api = TestApi::with_store_control(FakeStoreControl {
            retention_mode: Some(mode),
            ..FakeStoreControl::default()
        });
        api.domain("here.example").await;
        api.account("bob@here.example").await;
        api.set(&format!("{HERE}/retention"), json!({ "days": "90" }))
            .await;
        let text = api.bob().await.open("/").await.text();
        assert_eq!(
            text.contains("Old mail in the inbox is deleted after 90 days."),
            is_said,
            "{text}"
        );
    }
}

#[tokio::test]
async fn the_first_page_says_that_the_account_may_not_send() {
    let api = with_accounts().await;
    api.stop_sending(&["bob@here.example"], &[], "spam").await;
    let page = api.bob().await.open("/").await;
    page.shows("You cannot send to other servers now");
}

#[tokio::test]
async fn the_settings_for_mail_programs_are_shown_and_offered_as_a_profile() {
    let api = with_accounts().await;
    let mut bob = api.bob().await;
    let page = bob.open("/mail-programs").await;
    let values: Vec<_> = page
        .html
        .tagged("dd")
        .iter()
        .map(|one| one.text())
        .collect();
    let (server, name) = ("mx.here.example", "bob@here.example");
    let imap = [server, "993 with SSL/TLS", name];
    let outgoing = [server, "1465 with SSL/TLS", name];
    let pop3 = [server, "995 with SSL/TLS", "110 with STARTTLS", name];
    assert_eq!(values, [&imap[..], &outgoing, &pop3].concat());
    let profile = bob.follow(&page, "Download profile").await.answer;
    assert_eq!(profile.kind, "application/x-apple-aspen-config");
    assert!(
        profile.text.contains("<string>bob@here.example</string>"),
        "{profile:?}"
    );
}

#[tokio::test]
async fn a_vacation_reply_is_set_with_its_days_and_ended() {
    let api = with_accounts().await;
    let (mut bob, path) = (api.bob().await, format!("{BOB}/vacation"));
    let typed = [
        ("text", "Away.\nBob"),
        ("from", "2030-07-01"),
        ("until", "2030-07-21"),
    ];
    let home = bob.change("/vacation", "Save", &typed).await;
    home.shows("On from 2030-07-01 until 2030-07-21");
    assert_eq!(
        api.shown(&path).await["text"].as_str().unwrap().trim_end(),
        "Away.\nBob"
    );
    let early = bob
        .submit("/vacation", "Save", &[("until", "2030-06-30")])
        .await;
    assert_eq!(early.wrong_fields(), ["until"]);
    bob.change("/vacation", "End replies", &[]).await;
    assert!(api.shown(&path).await["text"].is_null());
}
