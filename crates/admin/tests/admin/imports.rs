//! `/v1/mailboxes/{address}/import`, and `/v1/exports`.

use axum::body::Body;
use axum::http::{Request, StatusCode};
use cassmail_admin::api::exports::{ExportEvent, ExportPart, ExportReader};
use cassmail_admin::api::imports::{ADD, ImportedMessageInfo};
use cassmail_admin::{Client, ClientError};
use http_body_util::BodyExt as _;
use serde_json::json;
use tower_service::Service as _;

use crate::test_api::TestApi;

const IMPORT: &str = "/v1/mailboxes/bob%40here.example/import";

/// In microseconds since 1970, before the clock of the tests.
const TIME: u64 = 1_600_000_000_000_000;

#[tokio::test]
async fn a_mailbox_is_imported_message_by_message() {
    let api = TestApi::with_accounts().await;
    let begin = format!("{IMPORT}/begin");
    let list = json!({ "uidls": ["a/b?", "c"] });
    let missing = json!({ "messages": ["missing", "missing"], "removed": 0, "doubtful": 0 });
    assert_eq!(api.post(&begin, &list).await.json(), missing);
    let mut uploads = Client::InProcess(api.router.clone())
        .uploads()
        .await
        .unwrap();
    let add = async |unique_id: &str, text: &'static str| {
        let at = ["bob@here.example", unique_id];
        let parameters = ImportedMessageInfo {
            received_at: TIME,
            ..ImportedMessageInfo::default()
        };
        uploads.send(&ADD, at, parameters, Body::from(text)).await
    };
    let mut add = add;
    add("a/b?", "A: 1\r\n\r\n").await.unwrap();
    let other = add("a/b?", "A: 2\r\n\r\n").await.unwrap_err();
    assert!(matches!(other, ClientError::Refused(problem) if problem.status == 409));
    let listed =
        json!({ "messages": [{ "listed": TIME }, "missing"], "removed": 0, "doubtful": 0 });
    assert_eq!(api.post(&begin, &list).await.json(), listed);
    let end = api.post(&format!("{IMPORT}/end"), &json!({})).await.json();
    let expected = json!({
        "imported": 0, "messages": 1, "octets": 8, "spared": 0, "is_open": true,
    });
    assert_eq!(end, expected, "the second list has counted it already");
}

#[tokio::test]
async fn an_incomplete_message_is_not_stored() {
    let api = TestApi::with_accounts().await;
    let pieces = [
        Ok("half"),
        Err(std::io::Error::other("the client has gone")),
    ];
    let body = Body::from_stream(futures_util::stream::iter(pieces));
    let request = Request::put(format!("{IMPORT}/messages/a?received_at={TIME}"));
    let answer = api.call(request.body(body).unwrap()).await;
    assert_eq!(answer.status, StatusCode::BAD_REQUEST);
    let mailbox = api.get("/v1/mailboxes/bob%40here.example").await.json();
    assert_eq!(mailbox["messages"], 0);
}

/// A list of many thousand unique IDs is of no use there.
#[tokio::test]
async fn the_audit_log_has_the_import_without_its_list() {
    let api = TestApi::with_accounts().await;
    api.post(&format!("{IMPORT}/begin"), &json!({ "uidls": ["a"] }))
        .await;
    let changes = api.get("/v1/audit?limit=1").await.json();
    assert!(
        changes[0]["resource"]
            .as_str()
            .unwrap()
            .ends_with("/import/begin")
    );
    assert!(changes[0]["new"].is_null(), "{changes}");
}

/// The stream holds only a few pieces, so the last message is opened after its removal.
#[tokio::test]
async fn a_message_that_is_removed_during_an_export_is_named_and_the_export_continues() {
    let api = TestApi::with_accounts().await;
    for number in 0..30 {
        let path = format!("{IMPORT}/messages/{number}?received_at={}", TIME + number);
        let request = Request::put(path).body(Body::from(vec![b'x'; 100_000]));
        assert!(api.call(request.unwrap()).await.status.is_success());
    }
    let messages = "/v1/mailboxes/bob%40here.example/messages";
    let last = api.get(messages).await.json()[29]["id"].clone();
    let addresses = json!({ "addresses": ["bob@here.example", "none@here.example"] });
    let request = Request::post("/v1/exports").header("content-type", "application/json");
    let request = request.body(Body::from(addresses.to_string())).unwrap();
    let mut stream = api.router.clone().call(request).await.unwrap().into_body();
    let first = stream.frame().await.unwrap().unwrap().into_data().unwrap();
    let removal = json!({ "ids": [last] });
    let removed = api
        .post("/v1/mailboxes/bob%40here.example/remove", &removal)
        .await;
    assert_eq!(removed.json()["removed"], 1);
    let rest = stream.collect().await.unwrap().to_bytes();

    let mut events = Vec::new();
    let read = ExportReader::default().feed(&[first, rest].concat(), |part| {
        if let ExportPart::Event(event) = part {
            events.push(event);
        }
    });
    read.unwrap();
    let complete = events.iter().filter(|one| **one == ExportEvent::MessageEnd);
    assert_eq!(complete.count(), 29);
    assert!(matches!(
        events[..],
        [
            ..,
            ExportEvent::MessageRemoved,
            ExportEvent::MailboxEnd,
            ExportEvent::MailboxFailed { .. }
        ]
    ));
}

#[tokio::test]
async fn folders_and_uids_that_contradict_themselves_are_refused() {
    let api = TestApi::with_accounts().await;
    let inbox = json!({ "name": "INBOX", "uid_validity": 7, "uid_next": 5 });
    for folders in [
        json!([inbox, { "name": "inbox" }]),
        json!([{ "name": "a", "uid_validity": 7 }]),
        json!([{ "name": "a", "uid_validity": 0, "uid_next": 1 }]),
        json!([{ "name": "a//b" }]),
    ] {
        let list = json!({ "source": "old", "folders": folders });
        api.post(&format!("{IMPORT}/folders"), &list)
            .await
            .problem(422);
    }

    for [first, second] in [[1, 1], [1, 5], [0, 1]] {
        let details = json!([{ "uid": first }, { "uid": second }]);
        let list = json!({ "uidls": ["a", "b"], "details": details, "folder": inbox });
        api.post(&format!("{IMPORT}/begin"), &list)
            .await
            .problem(422);
    }
}

#[tokio::test]
async fn a_folder_takes_mail_only_after_a_list_has_named_it() {
    let api = TestApi::with_accounts().await;
    let folder = json!({ "name": "Work" });
    let begin = format!("{IMPORT}/begin");
    let messages = json!({ "uidls": ["a"], "folder": folder });
    api.post(&begin, &messages).await.problem(404);

    let list = json!({ "source": "old", "folders": [folder], "is_last": true });
    api.post(&format!("{IMPORT}/check"), &list).await.json();
    api.post(&begin, &messages).await.problem(404);

    api.post(&format!("{IMPORT}/folders"), &list).await.json();
    assert_eq!(
        api.post(&begin, &messages).await.json()["messages"],
        json!(["missing"])
    );
}
