//! Changes that cannot be undone say first what they will do.

use cassmail_service::RetentionMode;
use serde_json::json;

use super::fixtures::CONFIRMED;
use super::with_accounts;
use crate::inbound::{BOB, HERE};
use crate::mailboxes::deliver;
use crate::test_api::{FakeStoreControl, TestApi};

#[tokio::test]
async fn merging_two_customers_and_renaming_back_name_who_gains_access() {
    let api = with_accounts().await;
    api.domain("there.example").await;
    api.account("kim@there.example").await;
    api.administrator("hanna", json!({ "domains": ["here.example"] }))
        .await;
    api.administrator("theo", json!({ "domains": ["there.example"] }))
        .await;
    let mut browser = api.alice().await;

    let question = browser
        .submit(
            "/domains/here.example/rename",
            "Rename",
            &[("to", "there.example")],
        )
        .await;
    question
        .shows("2 accounts and 0 aliases of here.example into there.example, which has 1 account");
    question.shows("gains access to the accounts of here.example and their mail: theo.");

    browser.press(&question, "Merge domains", &[]).await;
    assert!(api.has(BOB).await);

    browser
        .press(&question, "Merge domains", &[CONFIRMED])
        .await
        .done();
    assert!(api.has("/v1/accounts/bob@there.example").await);

    let question = browser
        .submit(
            "/domains/there.example/rename",
            "Rename",
            &[("to", "here.example")],
        )
        .await;
    question.shows("gains access to the accounts of there.example and their mail: hanna.");
}

async fn with_five_messages() -> TestApi {
    let api = TestApi::with_store_control(FakeStoreControl {
        retention_mode: Some(RetentionMode::Remove),
        ..FakeStoreControl::default()
    });
    api.domain("here.example").await;
    api.account("bob@here.example").await;
    api.administrator("alice", json!({})).await;
    for second in 1..=5 {
        deliver(&api, second, "text").await;
    }
    api
}

#[tokio::test]
async fn a_renaming_counts_the_mail_that_the_rule_of_the_new_domain_deletes() {
    for has_accounts in [false, true] {
        let api = with_five_messages().await;
        api.domain("there.example").await;
        if has_accounts {
            api.account("kim@there.example").await;
        }
        let mut browser = api.alice().await;
        let rule = [("messages", "own"), ("messages_amount", "3")];
        browser
            .submit("/domains/there.example/retention", "Save", &rule)
            .await
            .done();

        let question = browser
            .submit(
                "/domains/here.example/rename",
                "Rename",
                &[("to", "there.example")],
            )
            .await;

        question.shows("2 messages in 1 mailbox will be deleted");
    }
}

#[tokio::test]
async fn a_rule_that_deletes_mail_counts_it_first() {
    for owner in [BOB, HERE] {
        let api = with_five_messages().await;
        let mut browser = api.alice().await;
        let path = owner.replace("/v1", "") + "/retention";

        let question = browser
            .submit(
                &path,
                "Save",
                &[("messages", "own"), ("messages_amount", "3")],
            )
            .await;
        question.shows("2 messages in 1 mailbox will be deleted");
        assert!(api.shown(owner).await["retention"].is_null());

        browser
            .press(&question, "Save and delete", &[CONFIRMED])
            .await
            .done();
        assert_eq!(api.shown(owner).await["retention"]["messages"], 3);
    }
}

#[tokio::test]
async fn a_token_is_revoked_with_what_it_has_created_also_through_a_revoked_one() {
    let api = with_accounts().await;
    let mut login = api.token(json!({})).await;
    let mut ids = Vec::new();
    for label in ["stolen", "between", "hidden"] {
        let body = json!({ "label": label, "days": 3650 }).to_string();
        let token = api.as_(&login, "POST", "/v1/tokens", &body).await.json();
        login = format!("Bearer {}", token["token"].as_str().unwrap());
        ids.push(token["id"].as_str().unwrap().to_owned());
    }
    api.delete(&format!("/v1/tokens/{}", ids[1])).await;

    let mut browser = api.alice().await;
    browser
        .open("/administrators")
        .await
        .shows(&format!("created by token {}", ids[1]));
    let question = browser.open(&format!("/tokens/{}/revoke", ids[0])).await;
    question.shows("hidden");

    browser
        .press(&question, "Revoke", &[CONFIRMED, ("with_created", "yes")])
        .await
        .done();
    assert_eq!(api.shown("/v1/tokens").await.as_array().unwrap().len(), 1);
}
