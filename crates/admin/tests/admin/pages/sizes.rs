//! A full page of a list stays small, also with the longest texts that outsiders can cause.

use std::sync::Arc;

use cassmail_mail::{Address, Clock as _, QueueHint, RecipientResult, RemoteReply};
use cassmail_store::queue::Attempt;
use serde_json::json;

use super::with_accounts;
use crate::mailboxes::deliver;
use crate::queue::enqueue;
use crate::test_api::TestApi;

const MAX_PAGE_SIZE: usize = 100_000;
const ROWS: u64 = 50;

/// Addresses of the greatest length: of letters, of what HTML escapes, and of what links escape;
/// and shorter ones, which may still be shown whole.
fn long_addresses(domain: &str) -> impl Iterator<Item = impl Fn(u64) -> String> {
    let room = 897 - domain.len();
    let fillers = [
        ("a", room),
        ("&", room),
        ("%", room),
        ("&", 30),
        ("a", 90),
        ("&", 62),
    ];
    let fillers = fillers
        .into_iter()
        .map(|(letter, count)| letter.repeat(count));
    fillers.map(move |filler| move |number| format!("{number:02}{filler}@{domain}"))
}

fn long_text() -> String {
    "\"".repeat(900)
}

async fn check(api: &TestApi, path: &str) {
    let page = api.alice().await.open(path).await;
    assert!(page.rows().len() >= 50, "{page}");
    let size = page.answer.text.len();
    assert!(size < MAX_PAGE_SIZE, "{size} bytes: {page}");
}

#[tokio::test]
async fn a_mailbox_stays_small() {
    for text in [long_text(), "\u{1f600}".repeat(240)] {
        let api = with_accounts().await;
        for second in 0..ROWS {
            deliver(
                &api,
                second,
                &format!("From: {text}\r\nSubject: {text}\r\n\r\n"),
            )
            .await;
        }
        check(&api, "/mailboxes/bob@here.example").await;
    }
}

#[tokio::test]
async fn the_trace_stays_small() {
    for address in long_addresses("here.example") {
        let api = with_accounts().await;
        for number in 0..ROWS {
            let address = address(number);
            api.trace_refused(&address, &address, &long_text()).await;
            api.trace_accepted(
                api.new_message_id(),
                &address,
                &[&*address; 5],
                "bob@here.example",
            )
            .await;
        }
        check(&api, "/messages?event=refused").await;
        check(&api, "/messages?event=accepted").await;
    }
}

#[tokio::test]
async fn the_queue_stays_small() {
    for address in long_addresses("far.example") {
        let api = with_accounts().await;
        for number in 0..ROWS {
            let id = enqueue(&api, number, &address(number), &address(number)).await;
            let to: Address = address(number).parse().unwrap();
            let reply = RemoteReply::new(450, None, &long_text());
            let attempt = Attempt {
                number: 1,
                at: api.clock.wall(),
                server: "mx.far.example".to_owned(),
                due: api.clock.wall(),
                hint: QueueHint::new(to.domain(), None),
                results: vec![(to, RecipientResult::Deferred(reply))],
            };
            let queue = api.store.queue().unwrap();
            queue
                .record(id.parse().unwrap(), Arc::new(attempt))
                .await
                .unwrap();
        }
        check(&api, "/queue").await;
    }
}

#[tokio::test]
async fn the_suppressed_addresses_stay_small() {
    for address in long_addresses("far.example") {
        let api = with_accounts().await;
        let all: Vec<_> = (0..ROWS).map(address).collect();
        api.stop_sending(
            &[],
            &all.iter().map(String::as_str).collect::<Vec<_>>(),
            &long_text(),
        )
        .await;
        check(&api, "/queue/suppressed").await;
    }
}

#[tokio::test]
async fn the_audit_log_stays_small() {
    let api = with_accounts().await;
    let vacation = "/v1/accounts/bob@here.example/vacation";
    api.set(vacation, json!({ "text": long_text() })).await;
    for _ in 0..ROWS {
        let wrong = json!({ "text": long_text(), "until": long_text() });
        api.put(vacation, &wrong).await.problem(422);
    }
    check(&api, "/audit").await;
    for address in long_addresses("here.example") {
        for number in 0..ROWS {
            let address: String =
                form_urlencoded::byte_serialize(address(number).as_bytes()).collect();
            let targets = json!({ "targets": [long_text()] });
            api.put(&format!("/v1/aliases/{address}"), &targets)
                .await
                .problem(422);
        }
        check(&api, "/audit").await;
    }
}

#[tokio::test]
async fn the_blocked_logins_stay_small() {
    for address in long_addresses("here.example") {
        let api = with_accounts().await;
        for number in 0..ROWS {
            assert!(!api.log_in_to_mail(&address(number), "a guess").await);
        }
        let page = api.alice().await.open("/limits").await;
        assert!(
            !page.rows().is_empty() && page.answer.text.len() < MAX_PAGE_SIZE,
            "{page}"
        );
    }
}
