//! Who gets notices, and the button for a test.

use serde_json::json;

use super::with_accounts;
use crate::test_api::{FakeStoreControl, TestApi};

#[tokio::test]
async fn the_page_of_the_server_says_that_notices_are_off() {
    let api = with_accounts().await;

    let page = api.alice().await.open("/nodes").await;

    page.shows("nobody is told of problems");
    page.lacks("Send test");
}

#[tokio::test]
async fn a_test_notice_is_sent_to_those_who_can_get_one() {
    let api = TestApi::with_store_control(FakeStoreControl {
        notice_addresses: &["bob@here.example", "nobody@here.example"],
        ..FakeStoreControl::default()
    });
    api.domain("here.example").await;
    api.account("bob@here.example").await;
    api.administrator("alice", json!({})).await;
    let mut browser = api.alice().await;

    let page = browser.open("/nodes").await;
    page.shows("Problems are reported to bob@here.example");
    page.shows("nobody@here.example gets none");

    let notice = browser.press(&page, "Send test", &[]).await.done().notice();
    assert!(notice.contains("delivered to bob@here.example"), "{notice}");
}
