//! Reports to users whose mail is in mailboxes of this server.

use std::sync::Arc;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_store::traces::EventKind;
use cassmail_store::{ErrorKind, MemoryStore, Reason};

use crate::message_trace::id_in;
use crate::node::{TestNode, address};
use crate::remote::BOB;

const MESSAGE: &str = "From: bob@here.example\r\nSubject: hello\r\n\r\nIt works.\r\n";

/// The replies to a message of bob, with these commands for its envelope.
async fn submit(node: &TestNode, envelope: &[&str]) -> String {
    let input = format!(
        "{BOB}{}\r\nDATA\r\n{MESSAGE}.\r\nQUIT\r\n",
        envelope.join("\r\n")
    );
    node.submission(input.as_bytes()).await
}

fn is_stored(answers: &str) -> bool {
    answers.contains("\r\n250 2.0.0 OK: stored as ")
}

/// RFC 3461 5.2.3, RFC 3464 2.
#[tokio::test]
async fn a_user_is_told_of_a_delivery_if_they_want_to_know() {
    let node = TestNode::build().await;
    let answers = submit(
        &node,
        &[
            "MAIL FROM:<bob@here.example> RET=FULL ENVID=order+207",
            "RCPT TO:<carol@here.example> NOTIFY=SUCCESS ORCPT=rfc822;Carol+2Bx@here.example",
            "RCPT TO:<postmaster@here.example> NOTIFY=FAILURE,DELAY",
        ],
    )
    .await;
    assert!(is_stored(&answers), "{answers}");
    assert_eq!(node.maildrop("carol@here.example").await.len(), 1);
    let mailbox = node.maildrop("bob@here.example").await;
    let reports = mailbox
        .iter()
        .filter(|one| one.starts_with("Return-Path: <>\r\n"));
    let reports: Vec<_> = reports.collect();
    assert_eq!(reports.len(), 1, "{mailbox:?}");
    let report = reports[0];
    for line in [
        "Delivered-To: bob@here.example",
        "Subject: Mail delivered",
        "Original-Envelope-Id: order 7",
        "Original-Recipient: rfc822; Carol+x@here.example",
        "Final-Recipient: rfc822; carol@here.example",
        "Action: delivered",
        "Status: 2.0.0",
        "Subject: hello",
    ] {
        assert!(
            report.contains(&format!("\r\n{line}\r\n")),
            "{line}: {report}"
        );
    }
    assert!(!report.contains("postmaster@here.example\r\n"), "{report}");
    assert!(
        !report.contains("It works."),
        "only failures return all of it"
    );
    assert!(node.recorder.flush().await);
    let trace = node.trace_search.message(id_in(&answers)).await.unwrap();
    let last = trace.events.last().unwrap();
    assert!(matches!(last.kind, EventKind::Notified(_)), "{last:?}");
}

/// RFC 5321 4.5.4.
#[tokio::test]
async fn there_is_no_report_about_a_report() {
    let node = TestNode::build().await;
    let envelope = [
        "MAIL FROM:<>",
        "RCPT TO:<carol@here.example> NOTIFY=SUCCESS",
    ];
    assert!(is_stored(&submit(&node, &envelope).await));
    assert_eq!(node.maildrop("bob@here.example").await.len(), 0);
}

/// RFC 3461 5.2.7.
#[tokio::test]
async fn a_delivery_to_several_accounts_is_reported_for_the_alias() {
    let node = TestNode::build().await;
    let targets = ["carol@here.example", "bob@here.example"]
        .map(address)
        .to_vec();
    let team = address("team@here.example");
    node.administration.add_alias(&team, targets).await.unwrap();
    let envelope = [
        "MAIL FROM:<bob@here.example>",
        "RCPT TO:<team@here.example> NOTIFY=SUCCESS",
    ];
    assert!(is_stored(&submit(&node, &envelope).await));
    let mailbox = node.maildrop("bob@here.example").await;
    assert_eq!(mailbox.len(), 2, "the message and the report");
    let recipients = mailbox[1].matches("\r\nFinal-Recipient: ").count();
    assert_eq!(recipients, 1);
    assert!(mailbox[1].contains("\r\nFinal-Recipient: rfc822; team@here.example\r\n"));
}

#[tokio::test]
async fn an_uncertain_message_for_several_mailboxes_is_removed_again_and_not_reported() {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    let node = TestNode::adjusted_over(Arc::new(store), |_| {}).await;
    let uncertain = InjectedFault::After(ErrorKind::Indeterminate);
    script.fail(At::Every(Verb::Commit), uncertain);
    let envelope = [
        "MAIL FROM:<bob@here.example>",
        "RCPT TO:<bob@here.example>",
        "RCPT TO:<carol@here.example> NOTIFY=SUCCESS",
    ];
    assert!(!is_stored(&submit(&node, &envelope).await));
    assert_eq!(script.operations_of(Verb::Remove), 2);
    for mailbox in ["bob@here.example", "carol@here.example"] {
        assert_eq!(node.maildrop(mailbox).await.len(), 0);
    }
}

#[tokio::test]
async fn a_message_is_accepted_even_if_its_report_cannot_be_stored() {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    let node = TestNode::adjusted_over(Arc::new(store), |_| {}).await;
    script.restart();
    let full = ErrorKind::Unavailable(Reason::Full);
    script.fail(At::Nth(Verb::Commit, 2), InjectedFault::Before(full));
    let envelope = [
        "MAIL FROM:<bob@here.example>",
        "RCPT TO:<carol@here.example> NOTIFY=SUCCESS",
    ];
    assert!(is_stored(&submit(&node, &envelope).await));
    assert_eq!(node.maildrop("carol@here.example").await.len(), 1);
    assert_eq!(node.maildrop("bob@here.example").await.len(), 0);
}
