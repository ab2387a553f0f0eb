//! The trash of a mailbox, and the pages that have to name it.

use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _};
use cassmail_store::trash::TrashTimes;
use cassmail_store::{Health, Timeout};
use serde_json::json;

use super::with_accounts;
use crate::mailboxes::deliver;
use crate::test_api::TestApi;

const MAILBOX: &str = "/mailboxes/bob%40here.example";

/// Bob has removed two messages; returns the ID of the second.
async fn with_trash() -> (TestApi, String) {
    let api = with_accounts().await;
    api.put("/v1/trash", &json!({ "days": 366 }))
        .await
        .problem(422);
    assert_eq!(
        api.put("/v1/trash", &json!({ "days": 14 })).await.status,
        204
    );

    deliver(&api, 1, "Subject: first\r\n\r\n").await;
    let second = deliver(&api, 2, "Subject: <b>second</b>\r\n\r\n").await;

    let bob = AccountId::of(&"bob@here.example".parse().unwrap(), 1);
    let ids = api
        .store
        .list(bob.inbox())
        .await
        .unwrap()
        .iter()
        .map(|message| message.id)
        .collect();
    let removed_at = api.clock.wall();
    let two_weeks = Duration::from_hours(14 * 24);
    let times = TrashTimes {
        removed_at,
        kept_until: removed_at.after(two_weeks),
    };
    assert_eq!(
        api.store
            .trash(bob.inbox(), ids, times, Timeout(two_weeks))
            .await
            .unwrap()
            .count(),
        2
    );

    (api, second.to_string())
}

#[tokio::test]
async fn one_message_is_restored_and_then_the_rest() {
    let (api, second) = with_trash().await;
    let mut browser = api.alice().await;

    let mailbox = browser.open(MAILBOX).await;
    let trash = browser.follow(&mailbox, "Trash").await;
    trash.shows("<b>second</b>");
    trash.shows("kept for 14 days");

    let question = browser
        .open(&format!("{MAILBOX}/trash/restore?id={second}"))
        .await;
    browser.press(&question, "Restore 1", &[]).await.done();
    browser.open(MAILBOX).await.shows("1 message,");

    let question = browser.follow(&trash, "Restore all").await;
    browser
        .press(&question, "Restore the whole", &[])
        .await
        .done();
    browser.open(MAILBOX).await.shows("2 messages,");

    let foreign = json!({ "ids": [second] });
    api.account("eve@here.example").await;
    api.post("/v1/mailboxes/eve%40here.example/trash/restore", &foreign)
        .await
        .problem(404);
}

#[tokio::test]
async fn a_full_disk_and_the_removal_of_the_account_name_the_trash() {
    let (api, _) = with_trash().await;
    let mut browser = api.alice().await;

    browser
        .open("/accounts/bob%40here.example/remove")
        .await
        .shows("Its trash goes, too, with 2 messages.");

    api.script.set_health(Some(Health::Full));
    browser.open("/").await.shows("The trash keeps 2 messages");
}

#[tokio::test]
async fn a_restore_takes_at_most_half_of_the_free_disk() {
    let (api, _) = with_trash().await;
    let path = format!("/v1{MAILBOX}/trash/restore");
    let request = json!({ "since": 0 });
    let dry_run = api
        .post(&path, &json!({ "since": 0, "dry_run": true }))
        .await;
    let needed_bytes = 2 * dry_run.json()["octets"].as_u64().unwrap();

    *api.store_control.free_disk_bytes.lock() = Some(needed_bytes - 1);
    assert!(
        api.post(&path, &request)
            .await
            .problem(409)
            .contains("free disk")
    );

    *api.store_control.free_disk_bytes.lock() = Some(needed_bytes);
    assert_eq!(api.post(&path, &request).await.json()["restored"], 2);
}

#[tokio::test]
async fn a_restore_by_date_first_gives_its_count_and_warns_of_a_full_mailbox() {
    let (api, _) = with_trash().await;
    api.put(
        "/v1/accounts/bob%40here.example/quota",
        &json!({ "messages": 2 }),
    )
    .await;
    let mut browser = api.alice().await;

    for (day, count) in [("2999-01-01", "0 messages"), ("1999-01-01", "2 messages")] {
        let question = browser
            .open(&format!("{MAILBOX}/trash/restore?from={day}"))
            .await;
        question.shows(&format!("will download {count}"));
        if count == "2 messages" {
            question.shows("the mailbox is full");
        }
        browser
            .press(&question, "Restore all that", &[])
            .await
            .done();
    }
    browser.open(MAILBOX).await.shows("2 messages,");
}

#[tokio::test]
async fn the_trash_is_counted_and_emptied_for_each_customer() {
    let (api, _) = with_trash().await;
    api.domain("shop.example").await;
    for path in [
        "accounts/bob%40here.example/overview",
        "domains/here.example/usage",
        "domains/here.example/figures?fresh=true",
    ] {
        assert_eq!(
            api.get(&format!("/v1/{path}")).await.json()["trash"]["messages"],
            2,
            "{path}"
        );
    }

    api.script.set_health(Some(Health::Full));
    api.alice()
        .await
        .open("/")
        .await
        .shows("trash empty --domain here.example");

    for (domain, messages) in [("shop.example", 0), ("here.example", 2)] {
        let emptied = api
            .post("/v1/trash/empty", &json!({ "domain": domain }))
            .await;
        assert_eq!(emptied.json()["messages"], messages);
    }
}

#[tokio::test]
async fn mail_that_has_outlasted_its_day_is_said_to_wait_for_the_downtime() {
    let (api, _) = with_trash().await;
    let path = format!("{MAILBOX}/trash");
    api.alice().await.open(&path).await.lacks("plus downtime");

    api.clock.advance(Duration::from_hours(365 * 24));
    api.alice().await.open(&path).await.shows("plus downtime");
}

#[tokio::test]
async fn the_days_of_the_server_and_of_a_domain_are_changed() {
    const DOMAIN: &str = "/domains/here.example/trash";
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let days_of_domain = async || api.shown(&format!("/v1{DOMAIN}")).await["days"].clone();

    browser
        .change("/nodes/trash", "Save", &[("days", "14")])
        .await;
    browser.change(DOMAIN, "Save", &[("days", "0")]).await;
    assert_eq!(days_of_domain().await, 0);

    browser.change(DOMAIN, "Save", &[("days", "")]).await;
    assert_eq!(days_of_domain().await, 14);

    for wrong in ["two weeks", "366"] {
        let refused = browser.submit(DOMAIN, "Save", &[("days", wrong)]).await;
        assert_eq!(refused.wrong_fields(), ["days"], "{wrong}");
    }

    let account = browser.open("/accounts/bob%40here.example").await;
    browser
        .follow(&account, "Open: Trash")
        .await
        .shows("kept for 14 days");
}
