//! Receives mail on the MX port.

use cassmail_telemetry::{Duty, Protocol};

use crate::node::{TestNode, address};

const MESSAGE: &str = "Subject: hello\r\n\r\nIt works.\r\n";

/// The last reply to the message, without its ID.
fn end_of_data(answers: &str) -> &str {
    let mut lines = answers.lines().rev();
    let _goodbye = lines.next();
    lines.next().unwrap_or_default()
}

#[tokio::test]
async fn a_message_is_listed_for_its_recipient_with_its_trace_in_front() {
    let node = TestNode::build().await;
    let answers = node.deliver(&["Bob+x@here.example"], MESSAGE).await;
    assert!(
        end_of_data(&answers).starts_with("250 2.0.0 OK: stored as "),
        "{answers}"
    );
    let [message] = <[String; 1]>::try_from(node.maildrop("bob@here.example").await).unwrap();
    let (trace, rest) = message.split_once("Subject:").unwrap();
    assert_eq!(rest, " hello\r\n\r\nIt works.\r\n");
    let lines: Vec<_> = trace.lines().collect();
    assert_eq!(lines[0], "Return-Path: <a@far.example>");
    assert_eq!(lines[1], "Delivered-To: Bob+x@here.example");
    assert_eq!(lines[2], "Received: from client.example ([192.0.2.7])");
    assert_eq!(lines[3], "\tby mx.here.example with ESMTP");
    assert!(
        lines[4].ends_with(" for <Bob+x@here.example>;"),
        "{}",
        lines[4]
    );
    let id = lines[4].split_whitespace().nth(1).unwrap();
    assert!(answers.contains(id), "the id is in the 250 too");
}

/// The `Delivered-To` field of each message in a mailbox, in order.
async fn delivered_to(node: &TestNode, user: &str) -> Vec<String> {
    let messages = node.maildrop(user).await;
    let field = |message: &String| {
        assert!(
            !message.contains(" for <"),
            "other recipients must not be told"
        );
        let line = message.lines().nth(1).unwrap();
        line.strip_prefix("Delivered-To: ").unwrap().to_owned()
    };
    messages.iter().map(field).collect()
}

/// Programs that fetch one mailbox for a whole office sort by `Delivered-To`. RFC 5321 7.2:
/// other recipients are not disclosed.
#[tokio::test]
async fn a_mailbox_gets_a_copy_for_each_address_that_was_named() {
    let node = TestNode::build().await;
    let targets = ["bob@here.example", "carol@here.example"].map(|a| a.parse().unwrap());
    let team = "team@here.example".parse().unwrap();
    let added = node.administration.add_alias(&team, targets.to_vec());
    added.await.unwrap();
    let recipients = [
        "carol@here.example",
        "team@here.example",
        "Carol@here.example",
        "bob+sales@here.example",
        "bob+billing@here.example",
    ];
    let answers = node.deliver(&recipients, MESSAGE).await;
    assert!(end_of_data(&answers).starts_with("250"), "{answers}");
    assert_eq!(
        delivered_to(&node, "carol@here.example").await,
        ["carol@here.example", "team@here.example"]
    );
    assert_eq!(
        delivered_to(&node, "bob@here.example").await,
        [
            "team@here.example",
            "bob+sales@here.example",
            "bob+billing@here.example"
        ]
    );
}

#[tokio::test]
async fn copies_over_the_limit_need_another_message() {
    let node = TestNode::build().await;
    let recipients: Vec<String> = (0..21).map(|n| format!("bob+{n}@here.example")).collect();
    let recipients: Vec<&str> = recipients.iter().map(String::as_str).collect();
    let answers = node.deliver(&recipients, MESSAGE).await;
    assert_eq!(answers.matches("452 4.5.3").count(), 1, "{answers}");
    assert_eq!(node.maildrop("bob@here.example").await.len(), 20);
}

#[tokio::test]
async fn refused_recipients_do_not_keep_the_message_from_others() {
    let node = TestNode::build().await;
    let answers = node
        .deliver(
            &[
                "unknown@here.example",
                "x@far.example",
                "x%far.example@here.example",
                "dave@here.example",
                "bob@here.example",
            ],
            MESSAGE,
        )
        .await;
    let replies: Vec<_> = answers
        .lines()
        .filter(|line| line.starts_with("550"))
        .collect();
    assert!(replies[0].starts_with("550 5.1.1"), "{answers}");
    assert!(replies[1].starts_with("550 5.7.1"), "{answers}");
    assert!(replies[2].starts_with("550 5.1.1"), "{answers}");
    assert!(replies[3].starts_with("550 5.2.1"), "{answers}");
    assert_eq!(node.maildrop("bob@here.example").await.len(), 1);
}

#[tokio::test]
async fn mail_for_postmaster_without_a_domain_is_accepted() {
    let node = TestNode::build().await;
    let answers = node.deliver(&["Postmaster"], MESSAGE).await;
    assert!(end_of_data(&answers).starts_with("250"), "{answers}");
    let messages = node.maildrop("bob@here.example").await;
    assert!(
        !messages[0].contains("Delivered-To"),
        "the recipient had no domain"
    );
}

/// RFC 5321 6.3.
#[tokio::test]
async fn a_loop_is_refused_and_a_hundred_hops_are_not() {
    let node = TestNode::build().await;
    let hops = |count| "Received: by mx.far.example\r\n".repeat(count) + MESSAGE;
    let answers = node.deliver(&["bob@here.example"], &hops(101)).await;
    assert!(end_of_data(&answers).starts_with("554 5.4.6"), "{answers}");
    assert_eq!(node.maildrop("bob@here.example").await.len(), 0);
    let answers = node.deliver(&["bob@here.example"], &hops(100)).await;
    assert!(end_of_data(&answers).starts_with("250"), "{answers}");
}

#[tokio::test]
async fn a_client_that_drops_in_the_middle_delivers_nothing() {
    let node = TestNode::build().await;
    let whole = format!(
        "EHLO c.example\r\nMAIL FROM:<>\r\nRCPT TO:<bob@here.example>\r\nDATA\r\n{MESSAGE}.\r\n"
    );
    for cut in 0..whole.len() {
        node.mx(&whole.as_bytes()[..cut]).await;
    }
    assert_eq!(node.maildrop("bob@here.example").await.len(), 0);
    node.mx(whole.as_bytes()).await;
    assert_eq!(node.maildrop("bob@here.example").await.len(), 1);
}

#[tokio::test]
async fn an_aborted_transaction_leaves_nothing_for_the_next() {
    let node = TestNode::build().await;
    let input = "EHLO c.example\r\n\
                 MAIL FROM:<>\r\nRCPT TO:<bob@here.example>\r\nBDAT 3\r\nabcRSET\r\n\
                 MAIL FROM:<>\r\nRCPT TO:<carol@here.example>\r\nBDAT 5 LAST\r\nX:1\r\nQUIT\r\n";
    let answers = node.mx(input.as_bytes()).await;
    assert_eq!(
        node.maildrop("bob@here.example").await.len(),
        0,
        "{answers}"
    );
    let messages = node.maildrop("carol@here.example").await;
    assert!(messages[0].ends_with("X:1\r\n"), "{answers}");
    assert!(!messages[0].contains("abc"));
}

/// Programs that fetch several mailboxes keep one list of unique IDs.
#[tokio::test]
async fn unique_ids_differ_between_mailboxes() {
    let node = TestNode::build().await;
    let recipients = [
        "bob@here.example",
        "carol@here.example",
        "bob+x@here.example",
    ];
    node.deliver(&recipients, MESSAGE).await;
    let mut ids = std::collections::BTreeSet::new();
    for user in ["bob@here.example", "carol@here.example"] {
        let account = node.directory.account(&user.parse().unwrap()).await;
        let listed = node
            .store
            .list(account.unwrap().unwrap().inbox())
            .await
            .unwrap();
        ids.extend(listed.iter().map(|entry| entry.uidl().to_string()));
    }
    assert_eq!(ids.len(), 3, "{ids:?}");
}

/// Sends a message, and removes carol before its end.
async fn send_while_carol_is_removed(node: &TestNode, recipients: &[&str]) -> String {
    let mut dialogue = node.mx_dialogue();
    dialogue.say(b"").await;
    let mut opening = vec!["EHLO c.example", "MAIL FROM:<a@far.example>"];
    opening.extend(recipients);
    opening.push("DATA");
    for command in opening {
        let reply = dialogue.say(format!("{command}\r\n").as_bytes()).await;
        assert!(reply.starts_with('2') || reply.starts_with('3'), "{reply}");
    }
    let carol = address("carol@here.example");
    node.administration.remove_account(&carol).await.unwrap();
    dialogue.say(b"text\r\n.\r\n").await
}

#[tokio::test]
async fn a_message_is_deferred_if_its_only_mailbox_was_just_removed() {
    let node = TestNode::build().await;
    let carol = "RCPT TO:<carol@here.example>";
    let reply = send_while_carol_is_removed(&node, &[carol]).await;
    assert!(reply.starts_with("450 4.1.1 "), "{reply}");
    let faults = node.metrics.refusals_total.of(Protocol::Smtp, Duty::Us);
    assert_eq!(faults.get(), 0, "nothing failed here");
    let next = node.deliver(&["carol@here.example"], MESSAGE).await;
    assert!(next.contains("550 5.1.1 "), "{next}");
}

/// Carol has two addresses here, so she gets a second copy, which is only hers.
#[tokio::test]
async fn a_message_is_stored_for_the_mailboxes_that_are_left() {
    let node = TestNode::build().await;
    let targets = ["bob@here.example", "carol@here.example"].map(address);
    let team = address("team@here.example");
    let added = node.administration.add_alias(&team, targets.to_vec());
    added.await.unwrap();
    let recipients = [
        "RCPT TO:<carol@here.example>",
        "RCPT TO:<team@here.example>",
    ];
    let reply = send_while_carol_is_removed(&node, &recipients).await;
    assert!(reply.starts_with("250 2.0.0 "), "{reply}");
    assert_eq!(node.maildrop("bob@here.example").await.len(), 1);
}

/// RFC 5321 4.5.3.1.8.
#[tokio::test]
async fn a_recipient_that_is_named_a_hundred_times_gets_one_copy() {
    let node = TestNode::build().await;
    let answers = node
        .deliver(&["bob@here.example"; 100], "Subject: x\r\n\r\n")
        .await;
    assert_eq!(answers.matches("\r\n250 2.1.5 ").count(), 100, "{answers}");
    assert_eq!(node.maildrop("bob@here.example").await.len(), 1);
}
