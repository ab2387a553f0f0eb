//! A store that fails at any one of its operations: what clients are told, and what they find
//! afterwards.
//!
//! The invariant: every message that was answered with 250 can be fetched, whole, until it is
//! removed. Every other message is listed once or not at all. Nothing else is listed. And an
//! internal error is always temporary: 451, 452 or `-ERR [SYS/TEMP]`.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_mail::{Attributes, Delivery, IdMinter, NodeId, Owner, ReversePath, UnixTime};
use cassmail_service::MaildropLock;
use cassmail_store::ErrorKind::{Conflict, Corrupt, Indeterminate, Unavailable};
use cassmail_store::{Health, MemoryStore, Reason, Timeout};
use cassmail_telemetry::{Duty, Protocol};

use crate::node::{PASSWORD, TestNode, address};

const FAULTS: [InjectedFault; 9] = [
    InjectedFault::Before(Unavailable(Reason::Engine)),
    InjectedFault::Before(Unavailable(Reason::Full)),
    InjectedFault::Before(Unavailable(Reason::Overloaded)),
    InjectedFault::Before(Unavailable(Reason::Closing)),
    InjectedFault::Before(Indeterminate),
    InjectedFault::Before(Corrupt),
    InjectedFault::Before(Conflict),
    // A store must not report this error for an operation that has happened; even if it does, no
    // mail may be lost.
    InjectedFault::After(Unavailable(Reason::Engine)),
    InjectedFault::After(Indeterminate),
];

const USERS: [&str; 3] = ["bob", "carol", "dave"];

const MESSAGE: &str = "Subject: hello\r\n\r\nIt works.\r\n";

/// A node whose store follows a script. The operations of the set-up do not count.
async fn scripted(lock: MaildropLock) -> (TestNode, Script) {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    let node = TestNode::over(Arc::new(store), lock).await;
    script.restart();
    (node, script)
}

/// How a message is sent.
#[derive(Debug, Clone, Copy)]
enum SendMode {
    Mx,
    Chunks,
    Submission,
}

/// The replies that a sender got.
#[derive(Debug, Default)]
struct SendResult {
    /// The recipients for whom a reply said that the message is stored.
    promised: Vec<&'static str>,
    /// All replies that refuse something.
    refusals: Vec<String>,
}

impl SendResult {
    fn is_yes(&mut self, reply: &str) -> bool {
        let is_yes = reply.starts_with('2') || reply.starts_with('3');
        if !is_yes {
            self.refusals.push(reply.to_owned());
        }
        is_yes
    }
}

/// Sends a message without pipelining: each command after the reply to the one before.
async fn send(node: &TestNode, mode: SendMode, recipients: &[&'static str]) -> SendResult {
    let mut result = SendResult::default();
    let mut dialogue = match mode {
        SendMode::Submission => node.submission_dialogue(),
        SendMode::Mx | SendMode::Chunks => node.mx_dialogue(),
    };
    let mut opening = vec!["EHLO c.example\r\n"];
    if let SendMode::Submission = mode {
        opening.push("AUTH PLAIN AGJvYgBvcGVuIHNlc2FtZQ==\r\n");
    }
    opening.push("MAIL FROM:<bob@here.example>\r\n");
    dialogue.say(b"").await;
    for command in opening {
        let reply = dialogue.say(command.as_bytes()).await;
        if !result.is_yes(&reply) {
            return result;
        }
    }
    let mut accepted = Vec::new();
    for &recipient in recipients {
        let command = format!("RCPT TO:<{recipient}@here.example>\r\n");
        let reply = dialogue.say(command.as_bytes()).await;
        if result.is_yes(&reply) {
            accepted.push(recipient);
        }
    }
    if accepted.is_empty() {
        return result;
    }
    let (first, second) = MESSAGE.split_at(20);
    let steps = match mode {
        SendMode::Chunks => vec![
            format!("BDAT {}\r\n{first}", first.len()),
            format!("BDAT {} LAST\r\n{second}", second.len()),
        ],
        SendMode::Mx | SendMode::Submission => {
            vec!["DATA\r\n".to_owned(), format!("{MESSAGE}.\r\n")]
        }
    };
    for step in steps {
        let reply = dialogue.say(step.as_bytes()).await;
        if !result.is_yes(&reply) {
            return result;
        }
    }
    dialogue.say(b"QUIT\r\n").await;
    result.promised = accepted;
    result
}

/// The copies in a maildrop, each of which must be complete.
async fn copies(node: &TestNode, person: &str) -> usize {
    let messages = node.maildrop(&format!("{person}@here.example")).await;
    for message in &messages {
        assert!(message.starts_with("Return-Path: <bob@here.example>\r\n"));
        assert!(message.ends_with(MESSAGE), "{message}");
    }
    messages.len()
}

/// Fails every operation of a delivery with every fault.
async fn sweep_sending(mode: SendMode, recipients: &[&'static str]) {
    let (node, script) = scripted(MaildropLock::Shared).await;
    let result = send(&node, mode, recipients).await;
    assert_eq!(result.promised, recipients, "{result:?}");
    let operations = script.operations();
    assert!(operations >= 6, "there is something to fail");
    for k in 1..=operations {
        for fault in FAULTS {
            let (node, script) = scripted(MaildropLock::Shared).await;
            script.fail(At::Operation(k), fault);
            let result = send(&node, mode, recipients).await;
            script.restart();
            let scene = format!("{mode:?} to {recipients:?}, {fault:?} at {k}: {result:?}");
            check_refusals(&result, &scene);
            let counted = node.metrics.refusals_total.of(Protocol::Smtp, Duty::Us);
            assert_eq!(counted.get(), 1, "the operator is told of it: {scene}");
            let uncertain = usize::from(matches!(fault, InjectedFault::After(_)));
            let mut found = Vec::new();
            for person in USERS {
                let copies = copies(&node, person).await;
                let is_meant = recipients.contains(&person);
                match result.promised.contains(&person) {
                    true => assert_eq!(copies, 1, "{person}, {scene}"),
                    false if is_meant => assert!(copies <= uncertain, "{person}, {scene}"),
                    false => assert_eq!(copies, 0, "{person}, {scene}"),
                }
                found.push(copies);
            }
            // The client repeats the message for the other recipients: a duplicate is better than a
            // lost message.
            let left = recipients.iter().copied();
            let left: Vec<_> = left.filter(|who| !result.promised.contains(who)).collect();
            let result = send(&node, mode, &left).await;
            assert_eq!(result.promised, left, "{scene}");
            for (person, before) in USERS.into_iter().zip(found) {
                let expected = before + usize::from(left.contains(&person));
                assert_eq!(copies(&node, person).await, expected, "{person}, {scene}");
            }
        }
    }
}

/// Each fault has one refusal, which never asks the client to act.
fn check_refusals(result: &SendResult, scene: &str) {
    let [refusal] = result.refusals.as_slice() else {
        panic!("one fault has one refusal: {scene}");
    };
    let is_bland = ["451 4.3.0 ", "452 4.3.1 ", "454 4.7.0 "]
        .iter()
        .any(|known| refusal.starts_with(known));
    assert!(is_bland && refusal.lines().count() == 1, "{scene}");
}

#[tokio::test]
async fn a_store_error_defers_a_message_or_it_is_stored_completely() {
    sweep_sending(SendMode::Mx, &["bob"]).await;
}

#[tokio::test]
async fn a_store_error_breaks_no_promise_to_several_recipients() {
    sweep_sending(SendMode::Mx, &["bob", "carol"]).await;
}

#[tokio::test]
async fn a_store_error_defers_a_message_in_chunks_or_it_is_stored_completely() {
    sweep_sending(SendMode::Chunks, &["carol", "bob"]).await;
}

#[tokio::test]
async fn a_store_error_is_not_reported_as_a_wrong_password() {
    sweep_sending(SendMode::Submission, &["carol"]).await;
}

/// The two messages of [`read`]; the second one is sent in several pieces.
fn letters() -> [String; 2] {
    let long = "Every line has sixty-four octets, and there are very many of them\r\n".repeat(9000);
    [MESSAGE.to_owned(), format!("Subject: long\r\n\r\n{long}")]
}

/// Puts messages into bob's mailbox without SMTP, whose faults have their own test.
async fn fill(node: &TestNode, letters: &[String]) {
    // A server reads this before its first session.
    node.administration.trash_days().await.unwrap();
    let account = node.directory.account(&address("bob@here.example")).await;
    let account = account.unwrap().unwrap();
    let minter = IdMinter::new(NodeId::from_random(9));
    for letter in letters {
        let id = minter.mint(UnixTime::from_micros(1_700_000_000_000_000));
        let mut writer = node.store.begin(id).await.unwrap();
        let piece = Bytes::copy_from_slice(letter.as_bytes());
        writer.write(piece).await.unwrap();
        let owner = Owner {
            folder: account.inbox(),
            recipient: None,
            uidl: None,
            attributes: Attributes::of_new_mail(),
        };
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: id.minted_at(),
            surrogate_size: None,
            remote: None,
            owners: vec![owner],
        };
        let timeout = Timeout(std::time::Duration::from_secs(1));
        let stored = writer.commit(delivery, timeout).await.unwrap();
        assert_eq!(stored.id(), id);
    }
}

/// The end of a POP3 session.
#[derive(Debug, PartialEq, Eq)]
enum SessionEnd {
    /// QUIT got +OK.
    Removed,
    /// QUIT got -ERR.
    Unsure,
    /// The session ended before QUIT.
    BrokenOff,
}

/// Reads both messages and removes the first one; counts the refusals. Temporary errors are
/// retried, as users do.
async fn read(node: &TestNode, letters: &[String]) -> (SessionEnd, usize) {
    let mut refused = 0;
    let mut dialogue = node.pop3_dialogue();
    dialogue.say(b"").await;
    loop {
        dialogue.say(b"USER bob\r\n").await;
        let reply = dialogue
            .say(format!("PASS {PASSWORD}\r\n").as_bytes())
            .await;
        if reply.starts_with("+OK") {
            break;
        }
        assert!(reply.starts_with("-ERR [SYS/TEMP] "), "{reply}");
        refused += 1;
        assert!(refused < 2, "a fault that has passed does not come back");
    }
    let sizes: usize = letters.iter().map(String::len).sum();
    let stat = dialogue.say(b"STAT\r\n").await;
    assert_eq!(stat, format!("+OK {} {sizes}\r\n", letters.len()));
    for (index, letter) in letters.iter().enumerate() {
        let retrieve = format!("RETR {}\r\n", index + 1);
        loop {
            let reply = dialogue.say(retrieve.as_bytes()).await;
            if reply.starts_with("-ERR") {
                let known = ["-ERR [SYS/TEMP] ", "-ERR [SYS/PERM] "];
                assert!(known.iter().any(|known| reply.starts_with(known)));
                refused += 1;
                assert!(refused < 2, "a fault that has passed does not come back");
                continue;
            }
            let (_, body) = reply.split_once("\r\n").unwrap();
            if dialogue.is_open {
                assert!(body == format!("{letter}.\r\n"), "what has an end is whole");
                break;
            }
            let is_part = letter.starts_with(body) && !body.ends_with("\r\n.\r\n");
            assert!(is_part, "what is not whole has no end");
            return (SessionEnd::BrokenOff, refused + 1);
        }
    }
    dialogue.say(b"DELE 1\r\n").await;
    let reply = dialogue.say(b"QUIT\r\n").await;
    assert!(!dialogue.is_open);
    if reply.starts_with("+OK") {
        return (SessionEnd::Removed, refused);
    }
    assert_eq!(reply, "-ERR some deleted messages not removed\r\n");
    (SessionEnd::Unsure, refused + 1)
}

/// Fails every operation of a POP3 session with every fault.
async fn sweep_reading(lock: MaildropLock) {
    let letters = letters();
    let (node, script) = scripted(lock).await;
    fill(&node, &letters).await;
    script.restart();
    assert_eq!(read(&node, &letters).await, (SessionEnd::Removed, 0));
    let operations = script.operations();
    assert!(operations >= 8, "there is something to fail");
    for k in 1..=operations {
        for fault in FAULTS {
            let (node, script) = scripted(lock).await;
            fill(&node, &letters).await;
            script.restart();
            script.fail(At::Operation(k), fault);
            let (end, refused) = read(&node, &letters).await;
            script.restart();
            let scene = format!("{lock:?}, {fault:?} at {k}: {end:?}");
            assert_eq!(refused, 1, "one fault has one refusal: {scene}");
            let left = node.maildrop("bob@here.example").await;
            let is_gone = left == letters[1..];
            let is_there = left == letters;
            match end {
                SessionEnd::Removed => assert!(is_gone, "{scene}"),
                SessionEnd::Unsure if matches!(fault, InjectedFault::After(_)) => {
                    assert!(is_gone, "{scene}");
                }
                SessionEnd::Unsure | SessionEnd::BrokenOff => assert!(is_there, "{scene}"),
            }
            // Whatever has happened, the next session works, and can complete it.
            let (end, refused) = read(&node, &left).await;
            assert_eq!((end, refused), (SessionEnd::Removed, 0), "{scene}");
            let rest = node.maildrop("bob@here.example").await;
            assert!(rest == left[1..], "{scene}");
        }
    }
}

#[tokio::test]
async fn a_store_error_loses_no_mail_and_ends_no_partial_message() {
    sweep_reading(MaildropLock::Shared).await;
}

#[tokio::test]
async fn a_fault_does_not_leave_an_exclusive_maildrop_locked() {
    sweep_reading(MaildropLock::Exclusive).await;
}

#[tokio::test]
async fn a_message_that_fails_at_every_try_is_never_stored_in_part() {
    for fault in FAULTS {
        let (node, script) = scripted(MaildropLock::Shared).await;
        script.fail(At::Every(cassmail_faulty_store::Verb::Write), fault);
        for _ in 0..3 {
            let result = send(&node, SendMode::Chunks, &["bob"]).await;
            check_refusals(&result, &format!("{fault:?}: {result:?}"));
        }
        script.restart();
        assert_eq!(copies(&node, "bob").await, 0, "{fault:?}");
    }
}

#[tokio::test]
async fn a_full_or_failed_store_defers_mail_at_once() {
    let (node, script) = scripted(MaildropLock::Shared).await;
    script.set_health(Some(Health::Full));
    let result = send(&node, SendMode::Mx, &["bob"]).await;
    assert!(result.refusals[0].starts_with("452 4.3.1 "), "{result:?}");
    assert_eq!(read_nothing(&node).await, "+OK");
    script.set_health(None);
    script.poison("the disk is gone");
    let result = send(&node, SendMode::Mx, &["bob"]).await;
    assert!(result.refusals[0].starts_with("451 4.3.0 "), "{result:?}");
    assert_eq!(read_nothing(&node).await, "-ERR");
}

/// The status of a login; a failure must be temporary.
async fn read_nothing(node: &TestNode) -> &'static str {
    let login = format!("USER bob\r\nPASS {PASSWORD}\r\n");
    let answers = node.pop3(login.as_bytes()).await;
    let verdict = answers.lines().nth(2).unwrap();
    if verdict.starts_with("-ERR [SYS/TEMP] ") {
        "-ERR"
    } else {
        assert!(verdict.starts_with("+OK"), "{answers}");
        "+OK"
    }
}
