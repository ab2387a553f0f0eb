//! Limits of messages, recipients and sessions, as the protocols report them.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cassmail_service::MaildropLock;
use cassmail_service::administration::accounts::QuotaChange;
use cassmail_store::MemoryStore;
use cassmail_store::directory::Bound;
use cassmail_telemetry::{Duty, Protocol};

use crate::node::{TestNode, address};

/// The default limit of messages per minute for a source.
const MAX_MESSAGES_PER_MINUTE: usize = 600;

fn messages(count: usize) -> Vec<u8> {
    let one = "MAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\nDATA\r\n\
               Subject: x\r\n\r\n.\r\n";
    ["EHLO client.example\r\n", &one.repeat(count)]
        .concat()
        .into_bytes()
}

#[tokio::test]
async fn a_source_over_its_message_limit_is_deferred() {
    let node = TestNode::build().await;
    for _ in 0..MAX_MESSAGES_PER_MINUTE / 50 {
        let told = node.mx(&messages(50)).await;
        assert_eq!(told.matches("stored as").count(), 50);
    }
    let told = node.mx(&messages(1)).await;
    assert!(told.contains("\r\n450 4.7.1 Too much mail"), "{told}");
    node.advance(Duration::from_secs(1));
    let told = node.mx(&messages(1)).await;
    assert_eq!(told.matches("stored as").count(), 1, "{told}");
    let counted = "cassmail_limit_refusals_total{limit=\"messages_per_source\"} 1\n";
    assert!(node.metrics.encode().contains(counted));
}

#[tokio::test]
async fn unknown_recipients_count_for_the_rate_limit() {
    let node = TestNode::build().await;
    let [mut known, mut told] = [0, 0];
    // Each session ends after some refusals, so further guesses need new connections.
    for _ in 0..400 {
        let guesses = "RCPT TO:<ghost@here.example>\r\n".repeat(20);
        let session = ["EHLO c\r\nMAIL FROM:<>\r\n", &guesses].concat();
        let answers = node.mx(session.as_bytes()).await;
        known += answers.matches("\r\n550 5.1.1 ").count();
        told += answers.matches("\r\n450 4.7.1 Too many").count();
    }
    assert!(
        known <= 6000 && told > 0,
        "{known} refused, {told} told to wait"
    );
}

#[tokio::test]
async fn the_session_limit_of_an_account_holds_for_each_protocol() {
    const LOG_IN: &[u8] = b"USER bob\r\nPASS open sesame\r\n";
    let node = TestNode::build().await;
    let mut open = Vec::new();
    for _ in 0..3 {
        let mut dialogue = node.pop3_dialogue();
        let told = dialogue.say(LOG_IN).await;
        assert!(told.contains("+OK maildrop has 0 messages"), "{told}");
        open.push(dialogue);
    }
    let mut fourth = node.pop3_dialogue();
    let told = fourth.say(LOG_IN).await;
    assert!(
        told.contains("-ERR [SYS/TEMP] too many open sessions"),
        "{told}"
    );
    let auth = b"EHLO c\r\nAUTH PLAIN AGJvYgBvcGVuIHNlc2FtZQ==\r\n";
    let told = node.submission(auth).await;
    assert!(told.contains("\r\n235 "), "{told}");
    open.pop();
    let told = fourth.say(LOG_IN).await;
    assert!(told.contains("+OK maildrop has 0 messages"), "{told}");
}

/// An alert wakes the operator if the service refuses because of its own errors.
#[tokio::test]
async fn refusals_by_policy_are_not_counted_as_server_errors() {
    const LOG_IN: &[u8] = b"USER bob\r\nPASS open sesame\r\n";
    let store = Arc::new(MemoryStore::default());
    let node = TestNode::over(store, MaildropLock::Exclusive).await;
    // Another device fetches mail meanwhile.
    let mut first = node.pop3_dialogue();
    first.say(LOG_IN).await;
    let told = node.pop3(LOG_IN).await;
    assert!(told.contains("-ERR [IN-USE] "), "{told}");
    let mut refusals = Vec::new();
    for _ in 0..=MAX_MESSAGES_PER_MINUTE / 50 {
        refusals.push(node.mx(&messages(50)).await);
    }
    let one = QuotaChange {
        messages: Some(Some(Bound::from(1))),
        octets: None,
    };
    let bob = address("bob@here.example");
    node.administration.set_quota(&bob, one).await.unwrap();
    node.advance(Duration::from_mins(1));
    refusals.push(node.mx(&messages(1)).await);
    for number in 0..=100 {
        let wrong = BASE64_STANDARD.encode(format!("\0bob\0wrong {number}"));
        let session = format!("EHLO c\r\nAUTH PLAIN {wrong}\r\n");
        refusals.push(node.submission(session.as_bytes()).await);
    }
    let refusals = refusals.concat();
    for reply in ["452 4.2.2 ", "450 4.7.1 ", "454 4.7.0 "] {
        assert!(refusals.contains(reply), "{reply} is in {refusals}");
    }
    for protocol in [Protocol::Smtp, Protocol::Pop3] {
        let counted = |duty| node.metrics.refusals_total.of(protocol, duty).get();
        assert_eq!(counted(Duty::Us), 0, "{protocol:?}");
        assert!(counted(Duty::Peer) > 0, "{protocol:?}");
    }
}
