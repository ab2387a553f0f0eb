//! `/v1/mailboxes`.

use cassmail_faulty_store::{At, InjectedFault, Verb};
use cassmail_mail::{
    Attributes, Delivery, IdMinter, MessageId, NodeId, Owner, ReversePath, UnixTime,
};
use cassmail_store::{ErrorKind, Reason, Timeout};
use serde_json::json;

use crate::test_api::TestApi;

const BOB: &str = "/v1/mailboxes/bob%40here.example";

/// Delivers a message to bob, this number of seconds after the start of the test data.
pub(crate) async fn deliver(api: &TestApi, second: u64, body: &str) -> MessageId {
    let at = UnixTime::from_micros((1_700_000_000 + second) * 1_000_000);
    let id = IdMinter::new(NodeId::from_random(second)).mint(at);
    deliver_as(api, id, at, body).await;
    id
}

/// Delivers a message with this ID and time to bob.
pub(crate) async fn deliver_as(api: &TestApi, id: MessageId, at: UnixTime, body: &str) {
    let bob = "bob@here.example".parse().unwrap();
    let entry = api.store.resolve(bob).await.unwrap().unwrap();
    let cassmail_store::directory::AddressEntry::Account { id: account, .. } = entry else {
        panic!("an account");
    };
    let mut writer = api.store.begin(id).await.unwrap();
    writer.write(body.to_owned().into()).await.unwrap();
    let owner = Owner {
        folder: account.inbox(),
        recipient: None,
        uidl: None,
        attributes: Attributes::of_new_mail(),
    };
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at: at,
        surrogate_size: None,
        remote: None,
        owners: vec![owner],
    };
    let timeout = Timeout(std::time::Duration::from_secs(1));
    let _ = writer.commit(delivery, timeout).await.unwrap();
}

#[tokio::test]
async fn a_mailbox_is_shown_with_its_size_and_dates() {
    let api = TestApi::with_accounts().await;
    let empty = json!({ "address": "bob@here.example", "messages": 0, "octets": 0 });
    assert_eq!(api.get(BOB).await.json(), empty);
    for second in [7, 3, 5] {
        deliver(&api, second, "ten octets").await;
    }
    let quota = "/v1/accounts/bob%40here.example/quota";
    api.put(quota, &json!({ "octets": "100" })).await;
    assert_eq!(
        api.get(BOB).await.json(),
        json!({
            "address": "bob@here.example", "messages": 3, "octets": 30,
            "oldest": 1_700_000_003, "newest": 1_700_000_007,
            "quota": {
                "limits": { "octets": 100 }, "used": { "messages": 3, "octets": 30 },
                "fullness": "ample",
            },
        })
    );
}

#[tokio::test]
async fn messages_are_listed_in_pages_without_gaps() {
    let api = TestApi::with_accounts().await;
    let mut ids = Vec::new();
    for second in 0..5 {
        ids.push(deliver(&api, second, "ten octets").await.to_string());
    }
    let mut seen = Vec::new();
    let mut path = format!("{BOB}/messages?limit=2");
    loop {
        let page = api.get(&path).await.json();
        let page = page.as_array().unwrap().clone();
        let Some(last) = page.last() else { break };
        assert!(page.len() <= 2);
        path = format!(
            "{BOB}/messages?limit=2&after={}",
            last["id"].as_str().unwrap()
        );
        seen.extend(page);
    }
    let listed: Vec<_> = seen
        .iter()
        .map(|line| line["id"].as_str().unwrap())
        .collect();
    assert_eq!(listed, ids);
    assert_eq!(
        seen[1],
        json!({ "id": ids[1], "uidl": ids[1], "octets": 10, "came_at": 1_700_000_001 })
    );
}

#[tokio::test]
async fn a_message_is_shown_as_its_owner_fetches_it() {
    let api = TestApi::with_accounts().await;
    let text = "Subject: a\u{fc}\r\nX: <script>\r\n\r\nbody\r\n";
    let id = deliver(&api, 1, text).await;
    let headers = api
        .get(&format!("{BOB}/messages/{id}/headers"))
        .await
        .json();
    let header = "Subject: a\u{fc}\r\nX: <script>\r\n";
    assert_eq!(headers, json!({ "header": header, "is_cut": false }));
    let raw = api.get(&format!("{BOB}/messages/{id}/raw")).await;
    assert_eq!(raw.status, 200);
    assert_eq!(raw.kind, "message/rfc822");
    assert_eq!(raw.text, text);
}

#[tokio::test]
async fn too_long_headers_are_truncated() {
    let api = TestApi::with_accounts().await;
    let id = deliver(&api, 1, &"X: y\r\n".repeat(100_000)).await;
    let headers = api
        .get(&format!("{BOB}/messages/{id}/headers"))
        .await
        .json();
    assert_eq!(headers["is_cut"], true);
    assert_eq!(headers["header"].as_str().unwrap().len(), 256 * 1024);
}

#[tokio::test]
async fn removed_messages_free_quota() {
    let api = TestApi::with_accounts().await;
    let quota = "/v1/accounts/bob%40here.example/quota";
    api.put(quota, &json!({ "messages": "4" })).await;
    let mut ids = Vec::new();
    for second in 0..4 {
        ids.push(deliver(&api, second, "ten octets").await.to_string());
    }
    let path = format!("{BOB}/messages/{}", ids[0]);
    assert_eq!(api.delete(&path).await.status, 204);
    api.delete(&path).await.problem(404);
    let remove = format!("{BOB}/remove");
    // If one message does not exist, none is removed.
    let body = json!({ "ids": [ids[1], ids[0]] });
    let reason = api.post(&remove, &body).await.problem(404);
    assert!(reason.contains(&ids[0]), "{reason}");
    let removed = api.post(&remove, &json!({ "ids": [ids[1], ids[2]] })).await;
    assert_eq!(removed.json(), json!({ "removed": 2 }));
    let accounts = api.get("/v1/accounts?domain=here.example").await.json();
    assert_eq!(accounts[0]["used"], json!({ "messages": 1, "octets": 10 }));
}

#[tokio::test]
async fn missing_mailboxes_and_messages_are_reported() {
    let api = TestApi::with_accounts().await;
    let id = deliver(&api, 1, "ten octets").await;
    let missing = "/v1/mailboxes/unknown%40here.example";
    for rest in ["", "/messages"] {
        api.get(&format!("{missing}{rest}")).await.problem(404);
    }
    let carol = "/v1/mailboxes/carol%40here.example";
    for end in ["headers", "raw"] {
        let path = format!("{carol}/messages/{id}/{end}");
        api.get(&path).await.problem(404);
        let path = format!("{BOB}/messages/what/{end}");
        let reason = api.get(&path).await.problem(422);
        assert!(reason.starts_with("id: \"what\": "), "{reason}");
    }
    api.delete(&format!("{carol}/messages/{id}"))
        .await
        .problem(404);
    assert_eq!(api.get(BOB).await.json()["messages"], 1);
}

#[tokio::test]
async fn a_failed_removal_is_reported_as_an_error() {
    let api = TestApi::with_accounts().await;
    let id = deliver(&api, 1, "ten octets").await;
    api.script.restart();
    let fault = InjectedFault::Before(ErrorKind::Indeterminate);
    api.script.fail(At::Every(Verb::Remove), fault);
    api.delete(&format!("{BOB}/messages/{id}"))
        .await
        .problem(503);
    api.script.restart();
    assert_eq!(
        api.delete(&format!("{BOB}/messages/{id}")).await.status,
        204
    );
}

#[tokio::test]
async fn reading_mail_is_in_the_audit_log() {
    let api = TestApi::with_accounts().await;
    let id = deliver(&api, 1, "Subject: x\r\n\r\nHello.\r\n").await;
    for part in ["headers", "raw"] {
        let path = format!("{BOB}/messages/{id}/{part}");
        assert_eq!(api.get(&path).await.status, 200);
        let log = api.get("/v1/audit?limit=1").await.json();
        let resource = format!("/v1/mailboxes/bob@here.example/messages/{id}/{part}");
        assert_eq!(log[0]["action"], "GET");
        assert_eq!(log[0]["resource"], resource);
        assert_eq!(log[0]["who"], "owner");
        assert_eq!(log[0]["domain"], "here.example");
        assert_eq!(log[0]["status"], 200);
    }
    // A message is not shown if the audit record cannot be written.
    let gone = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
    api.script.fail(At::Every(Verb::PutAudit), gone);
    let refused = api.get(&format!("{BOB}/messages/{id}/raw")).await;
    let problem = refused.problem(503);
    assert!(problem.ends_with("nothing was shown"), "{problem}");
}

#[tokio::test]
async fn the_message_trace_shows_removals_by_administrators() {
    let api = TestApi::with_accounts().await;
    let removed = async |id: MessageId| {
        assert!(api.recorder.as_ref().unwrap().flush().await);
        let trace = api.get(&format!("/v1/messages/{id}")).await.json();
        assert_eq!(trace["events"].as_array().unwrap().len(), 1, "{trace}");
        assert_eq!(trace["events"][0]["event"], "removed");
        assert_eq!(trace["events"][0]["by"], "administrator");
        assert_eq!(trace["events"][0]["user"], "bob@here.example");
    };
    let one = deliver(&api, 1, "one").await;
    let other = deliver(&api, 2, "other").await;
    let path = format!("{BOB}/messages/{one}");
    assert_eq!(api.delete(&path).await.status, 204);
    removed(one).await;
    assert_eq!(
        api.delete("/v1/accounts/bob%40here.example").await.status,
        204
    );
    removed(other).await;
}

#[tokio::test]
async fn the_newest_messages_are_listed_with_subjects_and_their_reader_is_recorded() {
    let api = TestApi::with_accounts().await;
    let oldest = deliver(&api, 1, "From: ann@far.example\r\n\r\nSubject: body\r\n").await;
    let newest = deliver(&api, 2, "SUBJECT: =?utf-8?q?Gr=C3=BC=C3=9Fe?=\r\n\r\nx\r\n").await;
    let list = async |query: &str| {
        api.get(&format!("{BOB}/messages?order=newest&{query}"))
            .await
    };
    let readers = async || api.get("/v1/audit?resource=mailboxes").await.json();
    assert_eq!(list("limit=1").await.json()[0]["id"], newest.to_string());
    assert_eq!(readers().await, json!([]));

    let first = list("limit=1&%68eaders=from,Subject").await.json();
    assert_eq!(first[0]["headers"], json!({ "subject": "Gr\u{fc}\u{df}e" }));
    let sentence = readers().await[0]["sentence"].to_string();
    assert!(
        sentence.contains("read header fields of the messages of bob@"),
        "{sentence}"
    );
    let second = list(&format!("after={newest}&headers=from,subject"))
        .await
        .json();
    assert_eq!(second[0]["id"], oldest.to_string());
    assert_eq!(second[0]["headers"], json!({ "from": "ann@far.example" }));
    for wrong in ["headers=", "headers=a:b", "headers=from&limit=201"] {
        list(wrong).await.problem(422);
    }
}
