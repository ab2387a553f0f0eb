//! Records and searches the message trace.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Side, Verb};
use cassmail_mail::{MessageId, ReversePath};
use cassmail_service::MaildropLock;
use cassmail_service::administration::accounts::QuotaChange;
use cassmail_service::administration::search::TraceCriteria;
use cassmail_store::directory::Bound;
use cassmail_store::traces::{EventKind, RejectReason, RemovedBy, TraceEvent};
use cassmail_store::{ErrorKind, MemoryStore, Reason};

use crate::node::{PASSWORD, TestNode, address};

const MESSAGE: &str =
    "Message-ID:\r\n <m1@far.example>\r\nSubject: secret plans\r\n\r\nIt works.\r\n";

/// All events that are found by an address.
async fn of(node: &TestNode, text: &str) -> Vec<TraceEvent> {
    assert!(node.recorder.flush().await);
    find(node, &criteria(text)).await
}

fn criteria(text: &str) -> TraceCriteria {
    TraceCriteria {
        address: Some(address(text)),
        limit: 1000,
        ..TraceCriteria::default()
    }
}

async fn find(node: &TestNode, criteria: &TraceCriteria) -> Vec<TraceEvent> {
    let found = node.trace_search.find(criteria).await.unwrap();
    assert_eq!(found.more, None);
    found.events
}

async fn poll(node: &TestNode, commands: &str) -> String {
    let input = format!("USER bob\r\nPASS {PASSWORD}\r\n{commands}");
    node.pop3(input.as_bytes()).await
}

fn words(events: &[TraceEvent]) -> Vec<&'static str> {
    let word = |event: &TraceEvent| match &event.kind {
        EventKind::Accepted(_) => "accepted",
        EventKind::Refused(_) => "refused",
        EventKind::Retrieved { .. } => "retrieved",
        EventKind::Removed { .. } => "removed",
        EventKind::Moved { .. } => "moved",
        EventKind::Imported { .. } => "imported",
        EventKind::Sent(_) => "sent",
        EventKind::Deferred(_) => "deferred",
        EventKind::Failed(_) => "failed",
        EventKind::Notified(_) => "notified",
    };
    events.iter().map(word).collect()
}

/// The ID in the reply to a message.
pub(crate) fn id_in(answers: &str) -> MessageId {
    let (_, rest) = answers.split_once("stored as ").unwrap();
    rest.split_whitespace().next().unwrap().parse().unwrap()
}

#[tokio::test]
async fn a_message_is_followed_from_its_acceptance_to_its_removal() {
    let node = TestNode::build().await;
    let answers = node.deliver(&["bob@here.example"], MESSAGE).await;
    let id = id_in(&answers);
    poll(&node, "RETR 1\r\nQUIT\r\n").await;
    assert!(node.recorder.flush().await);
    let trace = node.trace_search.message(id).await.unwrap();
    assert!(trace.locations[0].is_listed, "retrieved, but still there");
    poll(&node, "DELE 1\r\nQUIT\r\n").await;
    assert!(node.recorder.flush().await);

    let trace = node.trace_search.message(id).await.unwrap();
    assert_eq!(words(&trace.events), ["accepted", "retrieved", "removed"]);
    let [accepted, retrieved, removed] = trace.events.as_slice() else {
        panic!("three events");
    };
    for event in &trace.events {
        assert_eq!(event.node, "mx.here.example");
        assert_eq!(event.source, Some([192, 0, 2, 7].into()));
        assert_eq!(event.session, Some(1));
    }
    let EventKind::Accepted(accepted_message) = &accepted.kind else {
        panic!("accepted");
    };
    assert_eq!(accepted_message.message, id);
    assert_eq!(accepted_message.smtp_details.helo, "client.example");
    assert_eq!(accepted_message.smtp_details.with, "ESMTP");
    assert_eq!(
        accepted_message.header_id.as_deref(),
        Some("m1@far.example")
    );
    assert_eq!(accepted_message.size, MESSAGE.len() as u64);
    let sender = ReversePath::Mailbox(address("a@far.example"));
    assert_eq!(accepted_message.reverse_path, sender);
    let bob = address("bob@here.example");
    assert_eq!(accepted_message.recipients[0].named, Some(bob.clone()));
    let account = accepted_message.recipients[0].accounts[0];
    let EventKind::Retrieved { of, octets } = &retrieved.kind else {
        panic!("retrieved");
    };
    assert_eq!((of.account, &of.user), (account, &bob));
    assert!(*octets > accepted_message.size, "with the lines in front");
    assert!(matches!(
        &removed.kind,
        EventKind::Removed { messages, by: RemovedBy::Owner, .. } if *messages == [id]
    ));
    assert_eq!(trace.locations[0].address, Some(bob));
    assert!(!trace.locations[0].is_listed);
}

#[tokio::test]
async fn a_message_is_found_by_each_of_its_addresses_in_any_case() {
    let node = TestNode::build().await;
    let team = address("team@here.example");
    let carol = address("carol@here.example");
    node.administration
        .add_alias(&team, vec![carol])
        .await
        .unwrap();
    node.deliver(&["Team@Here.example", "bob+tag@here.example"], MESSAGE)
        .await;
    node.deliver(&["bob@here.example"], "Subject: x\r\n\r\n")
        .await;
    for (text, count) in [
        ("team@here.example", 1),
        ("carol@here.example", 1),
        ("bob@here.example", 2),
        ("BOB+TAG@here.example", 1),
        ("A@far.example", 2),
        ("b@far.example", 0),
    ] {
        let found = of(&node, text).await;
        assert_eq!(found.len(), count, "{text}");
    }
    let by_header = TraceCriteria {
        header_id: Some("<m1@far.example>".to_owned()),
        limit: 100,
        ..TraceCriteria::default()
    };
    assert_eq!(find(&node, &by_header).await.len(), 1);
    let from = |text: &str| TraceCriteria {
        source: Some(text.parse().unwrap()),
        limit: 100,
        ..TraceCriteria::default()
    };
    assert_eq!(find(&node, &from("192.0.2.0/24")).await.len(), 2);
    assert_eq!(find(&node, &from("192.0.2.7")).await.len(), 2);
    assert_eq!(find(&node, &from("192.0.2.8")).await.len(), 0);
    let both = TraceCriteria {
        address: Some(address("bob@here.example")),
        ..by_header
    };
    assert_eq!(find(&node, &both).await.len(), 1);
}

#[tokio::test]
async fn a_refused_recipient_is_found_with_the_reply_and_the_rule() {
    let node = TestNode::build().await;
    node.deliver(
        &[
            "bob@here.example",
            "unknown@here.example",
            "dave@here.example",
            "x@elsewhere.example",
        ],
        MESSAGE,
    )
    .await;
    let accepted = of(&node, "bob@here.example").await;
    let EventKind::Accepted(accepted_message) = &accepted.last().unwrap().kind else {
        panic!("{accepted:?}");
    };
    let id = accepted_message.message;
    for (text, reason, reply) in [
        (
            "unknown@here.example",
            RejectReason::UnknownRecipient,
            "550 5.1.1 ",
        ),
        ("dave@here.example", RejectReason::Disabled, "550 5.2.1 "),
        ("x@elsewhere.example", RejectReason::NotLocal, "550 5.7.1 "),
    ] {
        let [event] = <[_; 1]>::try_from(of(&node, text).await).unwrap();
        let EventKind::Refused(refusal) = event.kind else {
            panic!("refused");
        };
        assert_eq!(refusal.reason, reason);
        assert_eq!(refusal.command, "RCPT");
        assert!(refusal.reply.starts_with(reply), "{}", refusal.reply);
        assert_eq!(refusal.recipient, Some(address(text)));
        assert_eq!(refusal.message, Some(id), "of the same transaction");
        let sender = ReversePath::Mailbox(address("a@far.example"));
        assert_eq!(refusal.reverse_path, Some(sender));
    }
    let trace = node.trace_search.message(id).await.unwrap();
    assert_eq!(
        words(&trace.events),
        ["refused", "refused", "refused", "accepted"]
    );
}

#[tokio::test]
async fn refusals_by_the_protocol_and_the_store_are_recorded() {
    let script = Script::new();
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script));
    let node = TestNode::over(store, MaildropLock::Shared).await;
    node.mx(b"EHLO x\r\nRCPT TO:<bob@here.example>\r\n").await;
    script.fail(
        At::Every(Verb::Commit),
        InjectedFault::Before(ErrorKind::Indeterminate),
    );
    node.deliver(&["bob@here.example"], MESSAGE).await;
    script.restart();
    let wrong = b"USER bob\r\nPASS wrong\r\nQUIT\r\n";
    node.pop3(wrong).await;
    assert!(node.recorder.flush().await);
    let from_here = TraceCriteria {
        source: Some("192.0.2.7".parse().unwrap()),
        limit: 100,
        ..TraceCriteria::default()
    };
    let mut reasons = Vec::new();
    for event in find(&node, &from_here).await {
        let EventKind::Refused(refusal) = event.kind else {
            panic!("refused");
        };
        if refusal.reason == RejectReason::Indeterminate {
            assert!(refusal.message.is_some());
            assert_eq!(refusal.recipients, [address("bob@here.example")]);
        }
        reasons.push(refusal.reason);
    }
    assert_eq!(
        reasons,
        [
            RejectReason::Login,
            RejectReason::Indeterminate,
            RejectReason::Protocol
        ]
    );
}

#[tokio::test]
async fn a_recipient_refused_after_the_message_is_recorded_with_it() {
    let node = TestNode::build().await;
    node.add_account("erin@here.example").await;
    let mut dialogue = node.lmtp_dialogue();
    let input = "LHLO x\r\nMAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\n\
                 RCPT TO:<erin@here.example>\r\nDATA\r\n";
    dialogue.say(input.as_bytes()).await;
    let disabled = cassmail_store::directory::AccountState::Disabled;
    let erin = address("erin@here.example");
    let set = node.administration.set_state(&erin, disabled);
    set.await.unwrap();
    let answers = dialogue.say(b"text\r\n.\r\n").await;
    let id = id_in(&answers);
    let [event] = <[_; 1]>::try_from(of(&node, "erin@here.example").await).unwrap();
    let EventKind::Refused(refusal) = event.kind else {
        panic!("refused");
    };
    assert_eq!(refusal.reason, RejectReason::Disabled);
    assert_eq!(refusal.message, Some(id));
    let trace = node.trace_search.message(id).await.unwrap();
    assert_eq!(words(&trace.events), ["accepted", "refused"]);
}

#[tokio::test]
async fn a_message_without_room_is_recorded_with_its_envelope() {
    let node = TestNode::build().await;
    let bob = address("bob@here.example");
    let small = QuotaChange {
        messages: None,
        octets: Some(Some(Bound::from(300))),
    };
    node.administration.set_quota(&bob, small).await.unwrap();
    let answers = node
        .deliver(&["bob@here.example"], &MESSAGE.repeat(9))
        .await;
    assert!(answers.contains("\r\n552 5.2.3 "), "{answers}");
    let [event] = <[_; 1]>::try_from(of(&node, "a@far.example").await).unwrap();
    let EventKind::Refused(refusal) = event.kind else {
        panic!("refused");
    };
    assert_eq!(refusal.reason, RejectReason::MailboxFull);
    assert_eq!(refusal.recipients, [bob]);
    assert!(refusal.message.is_some());
}

#[tokio::test]
async fn a_wrong_command_after_a_refusal_has_a_reason_of_its_own() {
    let node = TestNode::build().await;
    node.mx(b"EHLO x\r\nMAIL FROM:<a@far.example>\r\nRCPT TO:<ghost@here.example>\r\nXYZZY\r\n")
        .await;
    let reason = |event: TraceEvent| match event.kind {
        EventKind::Refused(refusal) => refusal.reason,
        other => panic!("{other:?}"),
    };
    let events = of(&node, "a@far.example").await.into_iter();
    assert_eq!(
        events.map(reason).collect::<Vec<_>>(),
        [RejectReason::Protocol, RejectReason::UnknownRecipient]
    );
}

#[tokio::test]
async fn no_subject_and_no_password_is_ever_recorded() {
    let node = TestNode::build().await;
    node.deliver(&["bob@here.example"], MESSAGE).await;
    poll(&node, "RETR 1\r\nDELE 1\r\nQUIT\r\n").await;
    node.pop3(b"USER bob\r\nPASS bad secret\r\n").await;
    node.mx(b"EHLO x\r\nAUTH PLAIN AGJvYgBiYWQgc2VjcmV0\r\n")
        .await;
    assert!(node.recorder.flush().await);
    let all = TraceCriteria {
        limit: 100,
        ..TraceCriteria::default()
    };
    let found = format!("{:?}", find(&node, &all).await);
    assert!(found.contains("bob@here.example"));
    for private in ["secret", "AGJvYg", PASSWORD, "It works"] {
        assert!(!found.contains(private), "{private}");
    }
}

#[tokio::test]
async fn the_pages_of_a_search_join_without_gaps() {
    let node = TestNode::build().await;
    for _ in 0..25 {
        node.deliver(&["bob@here.example"], MESSAGE).await;
    }
    let all = of(&node, "bob@here.example").await;
    let mut joined = Vec::new();
    let mut before = None;
    loop {
        let page = TraceCriteria {
            before,
            limit: 10,
            ..criteria("bob@here.example")
        };
        let page = node.trace_search.find(&page).await.unwrap();
        joined.extend(page.events);
        before = page.more;
        if before.is_none() {
            break;
        }
    }
    assert_eq!(joined.len(), 25);
    assert_eq!(joined, all);
}

#[tokio::test]
async fn a_failing_store_delays_the_trace_but_no_mail() {
    let script = Script::new();
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script));
    let node = TestNode::over(store, MaildropLock::Shared).await;
    let engine = ErrorKind::Unavailable(Reason::Engine);
    script.fail(At::Every(Verb::Record), InjectedFault::Before(engine));
    for _ in 0..3 {
        let answers = node.deliver(&["bob@here.example"], MESSAGE).await;
        assert!(answers.contains("250 2.0.0 OK: stored"), "{answers}");
        assert!(!node.recorder.flush().await);
    }
    assert!(node.metrics.encode().contains("cassmail_trace_backlog 3\n"));
    script.restart();
    assert_eq!(of(&node, "bob@here.example").await.len(), 3);
    let metrics = node.metrics.encode();
    assert!(metrics.contains("cassmail_trace_backlog 0\n"));
    assert!(metrics.contains("cassmail_trace_events_total{outcome=\"written\"} 3\n"));
    assert!(metrics.contains("cassmail_trace_events_total{outcome=\"dropped\"} 0\n"));
}

#[tokio::test]
async fn an_interrupted_batch_is_written_once() {
    let script = Script::new();
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script));
    let node = TestNode::over(store, MaildropLock::Shared).await;
    node.deliver(&["bob@here.example"], MESSAGE).await;
    let barrier = script.hold(At::Every(Verb::Record), Side::After);
    {
        let mut flush = std::pin::pin!(node.recorder.flush());
        tokio::select! {
            biased;
            _ = &mut flush => panic!("it is held"),
            () = barrier.reached() => {}
        }
        // Mail does not wait for the trace if the store hangs.
        let answers = node.deliver(&["bob@here.example"], MESSAGE).await;
        assert!(answers.contains("250 2.0.0 OK: stored"), "{answers}");
    }
    barrier.open();
    assert_eq!(of(&node, "bob@here.example").await.len(), 2);
}

#[tokio::test]
async fn without_room_the_trace_is_dropped_and_counted() {
    let script = Script::new();
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script));
    let node = TestNode::over(store, MaildropLock::Shared).await;
    let full = ErrorKind::Unavailable(Reason::Full);
    script.fail(At::Every(Verb::Record), InjectedFault::Before(full));
    node.deliver(&["bob@here.example"], MESSAGE).await;
    assert!(node.recorder.flush().await);
    script.restart();
    assert_eq!(of(&node, "bob@here.example").await, []);
    let metrics = node.metrics.encode();
    assert!(metrics.contains("cassmail_trace_events_total{outcome=\"dropped\"} 1\n"));
}

#[tokio::test]
async fn the_number_of_recorded_refusals_per_second_is_limited() {
    let node = TestNode::build().await;
    let line = "RCPT TO:<unknown@here.example>\r\n";
    let start = "EHLO x\r\nMAIL FROM:<a@far.example>\r\n";
    for _ in 0..30 {
        node.mx((start.to_owned() + &line.repeat(15)).as_bytes())
            .await;
    }
    let recorded = of(&node, "unknown@here.example").await.len();
    assert!(recorded <= 200, "{recorded}");
    node.advance(Duration::from_secs(1));
    node.mx((start.to_owned() + line).as_bytes()).await;
    let later = of(&node, "unknown@here.example").await.len();
    assert_eq!(later, recorded + 1);
}
