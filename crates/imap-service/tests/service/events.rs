//! The log, the metrics and the message trace.

use cassmail_faulty_store::{At, Verb};
use cassmail_mail::RejectReason;
use cassmail_service::administration::search::TraceCriteria;
use cassmail_store::traces::{EventKind, RemovedBy};

use crate::connection::append;
use crate::log;
use crate::node::{OUTAGE, PASSWORD, TestNode, address, message};
use crate::quota::limit_messages;

#[track_caller]
fn assert_logged_once(event: &str, fields: &str) {
    let lines = log::lines_with(&format!("event=\"{event}\""));
    let count = lines.iter().filter(|line| line.contains(fields)).count();
    assert_eq!(count, 1, "{:#?}", log::lines_with(""));
}

#[track_caller]
fn assert_metric(node: &TestNode, sample: &str) {
    let metrics = node.metrics.encode();
    let of_imap: Vec<_> = metrics
        .lines()
        .filter(|line| line.contains("imap"))
        .collect();
    assert!(of_imap.contains(&sample), "{of_imap:#?}");
}

async fn trace_of_bob(node: &TestNode) -> Vec<EventKind> {
    assert!(node.services.recorder.as_ref().unwrap().flush().await);
    let criteria = TraceCriteria {
        address: Some(address("bob")),
        limit: 100,
        ..TraceCriteria::default()
    };
    let found = node.services.trace_search.find(&criteria).await.unwrap();
    found.events.into_iter().map(|event| event.kind).collect()
}

#[tokio::test]
async fn a_session_is_counted_and_logged_in_one_line_without_its_secrets() {
    let node = TestNode::with_mail(&["one", "two"]).await;
    let mut imap = node.select().await;

    imap.ok(&append("(\\Deleted)", &message("private"))).await;
    imap.ok("FETCH 1:2 (BODY[HEADER] BODY[TEXT])").await;
    imap.ok("EXPUNGE").await;
    imap.run("private").await;
    imap.ok("LOGOUT").await;

    let counts = "user=bob@here.example ending=\"quit\" commands=7 refused=1 fetched=2 \
                  appended=1 removed=1";
    assert_logged_once("imap.session.closed", counts);
    assert_logged_once("imap.refused", "command refused");
    for secret in [PASSWORD, "private"] {
        assert_eq!(log::lines_with(secret), [""; 0]);
    }
    for sample in [
        "cassmail_logins_total{protocol=\"imap\",outcome=\"ok\"} 1",
        "cassmail_imap_fetched_total 2",
        "cassmail_imap_appended_total{outcome=\"ok\"} 1",
        "cassmail_imap_removed_total{outcome=\"ok\"} 1",
    ] {
        assert_metric(&node, sample);
    }
}

#[tokio::test]
async fn a_failure_of_the_store_is_logged_and_counted_as_failed() {
    let node = TestNode::with_mail(&["one"]).await;
    let mut imap = node.select().await;
    imap.ok("STORE 1 +FLAGS \\Deleted").await;
    node.script.fail(At::Every(Verb::Commit), OUTAGE);
    node.script.fail(At::Every(Verb::Remove), OUTAGE);

    imap.run(&append("", &message("new"))).await;
    imap.run("EXPUNGE").await;

    assert_logged_once("store.operation.failed", "commit the message");
    assert_logged_once("store.operation.failed", "remove messages");
    assert_metric(&node, "cassmail_imap_appended_total{outcome=\"failed\"} 1");
    assert_metric(&node, "cassmail_imap_removed_total{outcome=\"failed\"} 1");
}

#[tokio::test]
async fn the_trace_records_expunge_but_not_fetch() {
    let node = TestNode::with_mail(&["one", "two"]).await;
    let first = node.store.list(node.bob.inbox()).await.unwrap()[0].id;
    let mut imap = node.select().await;

    for command in ["FETCH 1:2 BODY[]", "STORE 1 +FLAGS \\Deleted", "EXPUNGE"] {
        imap.ok(command).await;
    }

    let removed = EventKind::Removed {
        messages: vec![first],
        account: node.bob,
        user: address("bob"),
        by: RemovedBy::Owner,
    };
    assert_eq!(trace_of_bob(&node).await, [removed]);
}

#[tokio::test]
async fn a_refusal_by_the_quota_is_logged_and_traced() {
    let node = TestNode::with_mail(&["one"]).await;
    limit_messages(&node, 1).await;

    node.select().await.run(&append("", &message("new"))).await;

    assert_logged_once("imap.refused", "the mailbox is full");
    let trace = trace_of_bob(&node).await;
    let [EventKind::Refused(refusal)] = trace.as_slice() else {
        panic!("{trace:?}");
    };
    assert_eq!(refusal.reason, RejectReason::MailboxFull);
}
