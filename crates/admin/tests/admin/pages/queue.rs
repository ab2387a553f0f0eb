//! The buttons of the queue.

use std::time::Duration;

use serde_json::{Value, json};

use super::fixtures::CONFIRMED;
use super::with_accounts;
use crate::queue::{enqueue, with_queue};
use crate::test_api::TestApi;

const ALL: (&str, &str) = ("all", "yes");
const BOB: &str = "bob@here.example";
const ANN: &str = "ann@far.example";

async fn state(api: &TestApi, id: &str) -> Value {
    api.shown(&format!("/v1/queue/entries/{id}")).await["state"].take()
}

#[tokio::test]
async fn an_entry_is_held_released_sent_and_cancelled_on_its_page() {
    let (api, bobs, carols) = with_queue().await;
    let mut browser = api.alice().await;
    let mut list = browser.open("/queue").await;
    for (button, typed, expected) in [
        ("Hold", &[][..], "held"),
        ("Release", &[], "waiting"),
        ("Send", &[], "waiting"),
        ("Cancel", &[CONFIRMED], "cancelled"),
    ] {
        let entry = browser.follow(&list, ANN).await;
        let question = browser.follow(&entry, button).await;
        list = browser.press(&question, button, typed).await.done();
        assert!(list.notice().contains("1 entry"), "{list}");
        assert_eq!(
            [state(&api, &bobs).await, state(&api, &carols).await],
            [expected, "waiting"]
        );
    }
}

#[tokio::test]
async fn selected_entries_are_cancelled_with_or_without_a_report() {
    let (api, bobs, carols) = with_queue().await;
    let mut browser = api.alice().await;
    for (id, has_report) in [(&bobs, true), (&carols, false)] {
        assert_eq!(state(&api, id).await, "waiting");
        let question = browser.submit("/queue", "Cancel", &[("id", id)]).await;
        let form = question.form("Cancel").filled(&[CONFIRMED]);
        browser
            .send(&if has_report {
                form
            } else {
                form.untick("report")
            })
            .await
            .done();
        assert_eq!(state(&api, id).await, "cancelled");
        assert_eq!(
            api.shown("/v1/audit?limit=1").await[0]["new"]["report"],
            has_report
        );
    }
}

#[tokio::test]
async fn entries_that_were_not_changed_are_counted() {
    let (api, bobs, carols) = with_queue().await;
    let mut browser = api.alice().await;
    api.create(
        "/v1/queue/actions",
        json!({ "action": "hold", "ids": [bobs] }),
    )
    .await;
    let question = browser
        .submit("/queue", "Release", &[("id", &bobs), ("id", &carols)])
        .await;
    let list = browser.press(&question, "Release 2", &[]).await.done();
    assert_eq!(list.notice().matches("1 entry").count(), 2, "{list}");
    assert_eq!(state(&api, &bobs).await, "waiting");
}

#[tokio::test]
async fn all_that_match_are_changed_once_also_if_they_are_more_than_one_call_takes() {
    let (api, _, carols) = with_queue().await;
    for second in 3..1003 {
        enqueue(&api, second, BOB, ANN).await;
    }
    api.clock.advance(Duration::from_secs(1100));
    let mut browser = api.alice().await;
    for button in ["Send", "Hold", "Release", "Cancel"] {
        let list = browser
            .submit("/queue", "Search", &[("to", "far.example")])
            .await;
        let question = browser.press(&list, button, &[ALL]).await;
        question.shows("more than 1,000");
        let typed: &[_] = if button == "Cancel" {
            &[CONFIRMED]
        } else {
            &[]
        };
        let notice = browser
            .press(&question, button, typed)
            .await
            .done()
            .notice();
        assert!(notice.ends_with(" 1,001 entries."), "{button}: {notice}");
        assert_eq!(state(&api, &carols).await, "waiting");
    }
}

#[tokio::test]
async fn mail_that_matches_only_since_the_question_is_left_alone() {
    for (list, age) in [("/queue", 0), ("/queue?show=old", 4 * 3600)] {
        let api = with_accounts().await;
        let named = enqueue(&api, 1, BOB, ANN).await;
        api.clock.advance(Duration::from_secs(age + 10));
        let mut browser = api.alice().await;
        let question = browser.submit(list, "Cancel", &[ALL]).await;
        question.shows("1 entry");
        let newer = enqueue(&api, 20, BOB, ANN).await;
        api.clock.advance(Duration::from_mins(1));
        browser
            .press(&question, "Cancel", &[CONFIRMED])
            .await
            .done();
        let states = [state(&api, &named).await, state(&api, &newer).await];
        assert_eq!(states, ["cancelled", "waiting"], "{list}");
    }
}

#[tokio::test]
async fn all_entries_of_a_customer_are_none_of_another_one() {
    let (api, bobs, _) = with_queue().await;
    api.domain("there.example").await;
    let own = enqueue(&api, 3, "dave@there.example", ANN).await;
    api.clock.advance(Duration::from_mins(1));
    api.administrator("erika", json!({ "domains": ["there.example"] }))
        .await;
    let mut erika = api.browser_of("erika").await;
    let question = erika.submit("/queue", "Hold", &[ALL]).await;
    erika.press(&question, "Hold 1", &[]).await.done();
    erika.load(&format!("/queue/{bobs}")).await.expect(404);
    assert_eq!(
        [state(&api, &own).await, state(&api, &bobs).await],
        ["held", "waiting"]
    );
}

#[tokio::test]
async fn a_destination_is_sent_to_paused_and_resumed() {
    let api = with_accounts().await;
    enqueue(&api, 1, BOB, ANN).await;
    api.clock.advance(Duration::from_mins(1));
    let mut browser = api.alice().await;
    let queue = browser.open("/queue").await;
    let question = browser.follow(&queue, "Send now").await;
    assert!(
        browser
            .press(&question, "Send 1", &[])
            .await
            .notice()
            .contains("1 entry")
    );
    for (button, is_paused) in [("Pause: far.example", true), ("Resume", false)] {
        browser.change("/queue", button, &[]).await;
        let shown = api.get("/v1/queue").await.text;
        assert_eq!(shown.contains("\"paused\""), is_paused, "{shown}");
    }
}

#[tokio::test]
async fn an_account_that_may_not_send_is_released_in_the_queue_or_on_its_page() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for path in ["/queue", "/accounts/bob@here.example"] {
        api.stop_sending(&[BOB], &[], "spam").await;
        assert_eq!(browser.change(path, "Let it send", &[]).await.path, path);
        assert_eq!(api.shown("/v1/queue/senders").await, json!([]));
    }
}

#[tokio::test]
async fn a_suppressed_address_is_found_and_removed() {
    let api = with_accounts().await;
    api.stop_sending(&[], &[ANN, "ghost@far.example"], "550 no")
        .await;
    let mut browser = api.alice().await;
    let found = browser
        .submit("/queue/suppressed", "Search", &[("q", "Ghost")])
        .await;
    assert_eq!(found.rows(), ["ghost@far.example"]);
    browser.press(&found, "Remove", &[]).await.done();
    let left = api.shown("/v1/queue/suppressed").await;
    assert_eq!((&left[0]["address"], &left[1]), (&json!(ANN), &Value::Null));
    browser.press(&found, "Remove", &[]).await.expect(404);
}

#[tokio::test]
async fn a_failure_says_how_many_entries_were_changed_before_it() {
    let api = with_accounts().await;
    for second in 0..1001 {
        enqueue(&api, second, BOB, ANN).await;
    }
    api.clock.advance(Duration::from_secs(1100));
    let mut browser = api.alice().await;
    let question = browser.submit("/queue", "Hold", &[ALL]).await;
    api.fail_second_change();
    let refused = browser.press(&question, "Hold", &[]).await.expect(503);
    assert!(refused.problem().contains("1,000 entries"), "{refused}");
    let notice = browser.press(&refused, "Hold", &[]).await.done().notice();
    assert!(notice.contains(" 1 entry."), "{notice}");
}
