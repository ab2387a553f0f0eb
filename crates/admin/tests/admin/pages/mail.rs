//! Mailboxes, and the trace of messages.

use std::time::Duration;

use serde_json::json;

use super::fixtures::CONFIRMED;
use super::with_accounts;
use crate::mailboxes::deliver;
use crate::test_api::{FakeStoreControl, TestApi};

const BOB: &str = "bob@here.example";
const MAILBOX: &str = "/mailboxes/bob%40here.example";

#[tokio::test]
async fn a_message_is_shown_as_text_downloaded_and_removed() {
    let api = with_accounts().await;
    let mail = "Subject: \"><script>alert(1)</script>\r\n\r\n<b>private</b>\r\n";
    let id = deliver(&api, 1, mail).await;
    let mut browser = api.alice().await;
    let list = browser.open(MAILBOX).await;
    let header = browser.follow(&list, "\"><script>").await;
    header.shows("Subject: \"><script>alert(1)</script>");
    header.shows("<b>private</b>");
    assert!(!header.answer.text.contains("<b>private"), "{header}");
    let raw = browser.follow(&header, "Download").await.answer;
    assert_eq!((&*raw.text, &*raw.kind), (mail, "application/octet-stream"));
    assert_eq!(
        raw.header("content-disposition"),
        "attachment; filename=\"message.eml\""
    );
    assert_eq!(raw.header("x-content-type-options"), "nosniff");
    let log = api.shown("/v1/audit?who=alice").await;
    assert_eq!(
        log.as_array().unwrap().len(),
        4,
        "each look is recorded: {log}"
    );
    assert!(
        log[0]["resource"].as_str().unwrap().ends_with("/raw"),
        "{log}"
    );
    assert_eq!(log[1]["resource"], log[0]["resource"], "as a download");
    let question = browser.follow(&header, "Remove").await;
    browser
        .press(&question, "Remove 1", &[CONFIRMED])
        .await
        .done();
    browser.load(&format!("{MAILBOX}/{id}")).await.expect(404);
}

#[tokio::test]
async fn the_page_of_a_message_says_what_it_does_not_show() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let long = format!("\r\n{}private\r\n", "a line\r\n".repeat(40_000));
    for (second, mail, notice) in [
        (
            1,
            "Content-Type: text/html\r\n\r\nprivate\r\n",
            "No plain text.",
        ),
        (2, &long, "Only text in the first 256 KiB"),
        (3, " Subject: a\r\n\r\nprivate\r\n", "cannot be decoded"),
    ] {
        let id = deliver(&api, second, mail).await;
        let page = browser.open(&format!("{MAILBOX}/{id}")).await;
        page.shows(notice);
        page.lacks("private");
    }
}

#[tokio::test]
async fn only_the_selected_messages_are_removed() {
    let api = with_accounts().await;
    let mut ids = Vec::new();
    for (second, subject) in [(1, "one"), (2, "two"), (3, "three")] {
        ids.push(
            deliver(&api, second, &format!("Subject: {subject}\r\n\r\n"))
                .await
                .to_string(),
        );
    }
    let mut browser = api.alice().await;
    assert_eq!(browser.open(MAILBOX).await.rows(), ["three", "two", "one"]);
    let question = browser
        .submit(MAILBOX, "Remove", &[("id", &ids[0]), ("id", &ids[2])])
        .await;
    assert_eq!(
        browser
            .press(&question, "Remove 2", &[CONFIRMED])
            .await
            .done()
            .rows(),
        ["two"]
    );
    assert_eq!(api.shown(&format!("/v1{MAILBOX}")).await["messages"], 1);
}

#[tokio::test]
async fn without_the_extra_permission_no_mailbox_is_offered_or_shown() {
    let api = with_accounts().await;
    api.administrator("erika", json!({ "role": "help-desk" }))
        .await;
    let mut erika = api.browser_of("erika").await;
    erika
        .open("/accounts/bob@here.example")
        .await
        .lacks("/mailboxes/");
    erika.load(MAILBOX).await.expect(403);
    let id = deliver(&api, 1, "\r\nprivate\r\n").await;
    let refused = erika.load(&format!("{MAILBOX}/{id}")).await.expect(403);
    refused.lacks("private");
}

#[tokio::test]
async fn the_trace_is_searched_by_what_is_typed() {
    let api = with_accounts().await;
    api.trace_accepted(api.new_message_id(), "ann@far.example", &[BOB], BOB)
        .await;
    api.trace_refused(
        "eve@other.example",
        "nobody@here.example",
        "550 5.1.1 User unknown",
    )
    .await;
    let mut browser = api.alice().await;
    let both = &["Rejected", "Delivered"][..];
    for (typed, expected) in [
        (("q", BOB), &["Delivered"][..]),
        (("q", "here.example"), both),
        (("q", "198.51.100.0/24"), both),
        (("q", "<m1@far.example>"), &["Delivered"]),
        (("q", "m1@far.example"), &["Delivered"]),
        (("q", "other.example"), &["Rejected"]),
        (("event", "all"), &["Rejected", "Received"]),
        (("source", "192.0.2.1"), &[]),
        (("event", "refused"), &["Rejected"]),
        (("event", "marked"), &[]),
        (("rule", "unknown-recipient"), &["Rejected"]),
    ] {
        let found = browser
            .submit("/messages", "Search", &[typed])
            .await
            .expect(200);
        assert_eq!(
            (found.rows(), &*found.problem()),
            (expected.iter().map(ToString::to_string).collect(), ""),
            "{found}"
        );
    }
    browser.open("/messages").await.shows("nobody@here.example");
    api.clock.advance(Duration::from_hours(30));
    let mut browser = api.alice().await;
    let nothing = browser.open("/messages").await;
    assert_eq!(browser.follow(&nothing, "Search all").await.rows(), both);
}

#[tokio::test]
async fn a_traced_message_leads_to_its_place_in_the_mailbox() {
    let api = with_accounts().await;
    let id = deliver(&api, 0, "Subject: Hello\r\n\r\n").await;
    api.trace_accepted(id, "ann@far.example", &["sales@here.example"], BOB)
        .await;
    let mut browser = api.alice().await;
    let list = browser.open("/messages").await;
    let message = browser.follow(&list, "Delivered").await;
    for text in [
        "ann@far.example",
        "sales@here.example",
        "m1@far.example",
        "<b>client",
    ] {
        message.shows(text);
    }
    browser
        .follow(&message, "stored")
        .await
        .shows("Subject: Hello");
}

#[tokio::test]
async fn the_links_of_the_trace_reach_each_event() {
    let api = with_accounts().await;
    for number in 0..51 {
        api.trace_refused(
            "eve@far.example",
            &format!("n{number}@here.example"),
            "550 no",
        )
        .await;
    }
    let mut browser = api.alice().await;
    let first = browser.open("/messages?event=refused").await;
    let second = browser.follow(&first, "Next").await;
    assert_eq!((first.rows().len(), second.rows().len()), (50, 1));
    second.shows("n0@here.example");
}

#[tokio::test]
async fn without_a_trace_its_page_names_the_setting() {
    let control = FakeStoreControl {
        has_no_trace: true,
        ..FakeStoreControl::default()
    };
    let api = TestApi::with_store_control(control);
    api.administrator("alice", json!({})).await;
    api.alice()
        .await
        .load("/messages")
        .await
        .shows("trace.keep_days");
}
