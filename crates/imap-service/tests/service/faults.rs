//! A store that fails at any one of its operations: what a client is told, and what it finds
//! afterwards.

use cassmail_faulty_store::{At, InjectedFault, Verb};
use cassmail_store::ErrorKind::{Conflict, Corrupt, Indeterminate, Unavailable};
use cassmail_store::Reason;

use crate::connection::{Imap, append};
use crate::node::{OUTAGE, PASSWORD, StoredMessage, TestNode, message};
use crate::reply::Reply;

/// A store must not report this error for an operation that has happened. Even if it does, no mail
/// may be lost.
const FALSE_OUTAGE: InjectedFault = InjectedFault::After(Unavailable(Reason::Engine));

const DAMAGE: InjectedFault = InjectedFault::Before(Corrupt);

const FAULTS: [InjectedFault; 7] = [
    OUTAGE,
    InjectedFault::Before(Unavailable(Reason::Full)),
    InjectedFault::Before(Indeterminate),
    InjectedFault::Before(Conflict),
    DAMAGE,
    FALSE_OUTAGE,
    InjectedFault::After(Indeterminate),
];

/// More operations than any of these commands takes, also after a failure.
const MAX_OPERATIONS: u64 = 100;

/// The subjects and flags of the mailbox before each command.
const BEFORE: [(&str, &str); 3] = [("one", "\\Flagged"), ("two", "\\Deleted"), ("three", "")];

async fn prepare() -> (TestNode, Imap) {
    let node = TestNode::with_mail(&["one", "two", "three"]).await;
    let mut imap = node.select().await;
    imap.ok("STORE 1 FLAGS \\Flagged").await;
    imap.ok("STORE 2 FLAGS \\Deleted").await;
    node.script.restart();
    (node, imap)
}

fn mailbox(messages: &[(&str, &str)]) -> Vec<StoredMessage> {
    let stored = |&(subject, flags): &(&str, &str)| StoredMessage {
        text: message(subject),
        flags: flags.to_owned(),
    };
    messages.iter().map(stored).collect()
}

/// A command that has run with a fault.
struct Attempt {
    fault: InjectedFault,
    reply: Reply,
    stored: Vec<StoredMessage>,
    /// Names the command and the fault in a failed assertion.
    label: String,
}

impl Attempt {
    /// Whether the client was told that nothing has changed, and the store has told the truth.
    fn is_refused(&self) -> bool {
        let is_no = self.reply.completion.starts_with("NO ");
        is_no && !self.reply.is_indeterminate() && self.fault != FALSE_OUTAGE
    }
}

/// Runs a command with each fault at each of its operations: once, and lasting until the command
/// ends. Asserts what holds for all commands, and returns the attempts. `after` is the mailbox that
/// the command leaves.
async fn attempts(command: &str, after: &[(&str, &str)]) -> Vec<Attempt> {
    let before = mailbox(&BEFORE);
    let after = mailbox(after);
    let (node, mut imap) = prepare().await;
    imap.ok(command).await;
    assert_eq!(node.stored().await, after);
    let operations = node.script.operations();

    let mut attempts = Vec::new();
    for first in 1..=operations {
        for (fault, last) in FAULTS
            .into_iter()
            .flat_map(|fault| [(fault, first), (fault, MAX_OPERATIONS)])
        {
            let (node, mut imap) = prepare().await;
            for operation in first..=last {
                node.script.fail(At::Operation(operation), fault);
            }
            let reply = imap.run(command).await;
            let stored = node.stored().await;
            let label = format!("{command}, {fault:?} at {first}..={last}: {reply:?}");

            let has_text = |text: &str| stored.iter().any(|message| message.text == text);
            let mut kept = before.iter().filter(|message| after.contains(message));
            assert!(kept.all(|message| has_text(&message.text)), "{label}");

            node.script.restart();
            if reply.is_ok() {
                assert_eq!(stored, after, "{label}");
            } else {
                if reply.is_temporary_bye() && command.contains("FETCH") && command.contains("[]") {
                    imap = node.select().await;
                } else {
                    assert_is_temporary(&reply, fault, &label);
                }
                imap.ok(command).await;
                let is_complete = stored != before || node.stored().await == after;
                assert!(is_complete, "{label}");
            }
            attempts.push(Attempt {
                fault,
                reply,
                stored,
                label,
            });
        }
    }
    assert!(attempts.iter().any(|attempt| !attempt.reply.is_ok()));
    attempts
}

fn assert_is_temporary(reply: &Reply, fault: InjectedFault, label: &str) {
    let is_damage = fault == DAMAGE && reply.completion.starts_with("NO [CORRUPTION]");
    let is_temporary = reply.completion.starts_with("NO [UNAVAILABLE]");
    assert!(is_damage || is_temporary, "{label}");
}

/// Asserts that a command makes its whole change, or none, or says that it does not know.
async fn assert_tells_the_truth(command: &str, after: &[(&str, &str)]) {
    for attempt in attempts(command, after).await {
        if attempt.is_refused() {
            assert_eq!(attempt.stored, mailbox(&BEFORE), "{}", attempt.label);
        }
    }
}

#[tokio::test]
async fn append_is_ok_only_for_a_stored_message() {
    let command = append("(\\Draft)", &message("four"));
    let after = [BEFORE.as_slice(), &[("four", "\\Draft")]].concat();
    assert_tells_the_truth(&command, &after).await;
}

#[tokio::test]
async fn store_is_ok_only_for_stored_flags() {
    let after = [("one", "$Work"), BEFORE[1], ("three", "$Work")];
    assert_tells_the_truth("STORE 1,3 FLAGS $Work", &after).await;
}

#[tokio::test]
async fn expunge_and_close_are_ok_only_for_removed_messages() {
    for command in ["EXPUNGE", "UID EXPUNGE 1:2", "CLOSE"] {
        assert_tells_the_truth(command, &[BEFORE[0], BEFORE[2]]).await;
    }
}

#[tokio::test]
async fn a_failed_copy_leaves_no_copies_or_says_that_it_does_not_know() {
    let after = [BEFORE.as_slice(), &[BEFORE[0], BEFORE[2]]].concat();
    assert_tells_the_truth("UID COPY 1,3 INBOX", &after).await;
}

#[tokio::test]
async fn a_copy_says_that_it_does_not_know_also_if_another_message_has_certainly_failed() {
    let (node, mut imap) = prepare().await;
    node.script.fail(At::Nth(Verb::Commit, 1), OUTAGE);
    node.script.fail(
        At::Nth(Verb::Commit, 2),
        InjectedFault::Before(Indeterminate),
    );

    assert!(imap.run("COPY 1:2 INBOX").await.is_indeterminate());
}

#[tokio::test]
async fn a_failed_move_loses_no_message() {
    assert_tells_the_truth("UID MOVE 1:2 INBOX", &[BEFORE[2], BEFORE[0], BEFORE[1]]).await;
}

#[tokio::test]
async fn a_failed_fetch_marks_no_message_that_it_has_not_sent() {
    let after = [BEFORE[0], BEFORE[1], ("three", "\\Seen")];
    for attempt in attempts("FETCH 3 BODY[]", &after).await {
        let is_sent = attempt.reply.literals() == [message("three")];
        let is_unchanged = attempt.stored == mailbox(&BEFORE);
        assert!(is_sent || is_unchanged, "{}", attempt.label);
    }
}

#[tokio::test]
async fn a_flag_seen_that_fetch_has_announced_but_not_stored_is_corrected() {
    let (node, mut imap) = prepare().await;
    node.script.fail(At::Every(Verb::ChangeFlags), OUTAGE);

    imap.run("FETCH 3 BODY[]").await.assert_no("UNAVAILABLE");

    assert_eq!(
        imap.ok("NOOP").await.lines(),
        ["* 3 FETCH (UID 3 FLAGS ())"]
    );
}

#[tokio::test]
async fn a_listing_is_complete_or_fails() {
    for command in [
        "SELECT INBOX",
        "STATUS INBOX (MESSAGES UIDNEXT UNSEEN)",
        "UID FETCH 1:* FLAGS",
        "FETCH 1:* (ENVELOPE BODY.PEEK[])",
    ] {
        let complete = prepare().await.1.ok(command).await.responses;
        for Attempt { reply, label, .. } in attempts(command, &BEFORE).await {
            assert!(!reply.is_ok() || reply.responses == complete, "{label}");
        }
    }
}

#[tokio::test]
async fn a_search_has_its_whole_result_or_none() {
    for attempt in attempts("SEARCH BODY \"text of t\"", &BEFORE).await {
        // A damaged message counts as empty.
        if attempt.fault != DAMAGE {
            let result = attempt.reply.is_ok().then_some("* SEARCH 2 3");
            let label = &attempt.label;
            assert_eq!(attempt.reply.lines(), result.as_slice(), "{label}");
        }
    }
}

#[tokio::test]
async fn a_failed_first_login_or_select_is_temporary_and_can_be_repeated() {
    let commands = [&format!("LOGIN bob {PASSWORD}"), "SELECT INBOX"];
    let run = async |fault: Option<(u64, InjectedFault)>| {
        let node = TestNode::with_mail(&["one", "two"]).await;
        let mut imap = node.connect().await;
        node.script.restart();
        if let Some((operation, fault)) = fault {
            node.script.fail(At::Operation(operation), fault);
        }

        for command in commands {
            let reply = imap.run(command).await;
            if !reply.is_ok() {
                reply.assert_no("UNAVAILABLE");
                imap.ok(command).await;
            }
        }
        let operations = node.script.operations();

        node.script.restart();
        assert_eq!(imap.ok("UID SEARCH ALL").await.lines(), ["* SEARCH 1 2"]);
        operations
    };

    for operation in 1..=run(None).await {
        for fault in FAULTS {
            run(Some((operation, fault))).await;
        }
    }
}

/// A session whose next COPY or MOVE of all messages fails in its second portion.
async fn before_a_failure_in_the_second_portion() -> (TestNode, Imap) {
    let node = TestNode::with_mail(&["many"; 150]).await;
    let imap = node.select().await;
    node.script.restart();
    node.script.fail(At::Nth(Verb::Begin, 101), OUTAGE);
    (node, imap)
}

#[tokio::test]
async fn a_copy_that_fails_in_a_later_portion_takes_all_copies_back() {
    let (node, mut imap) = before_a_failure_in_the_second_portion().await;

    let reply = imap.run("COPY 1:* INBOX").await;

    reply.assert_no("UNAVAILABLE");
    assert!(!reply.is_indeterminate());
    assert_eq!(node.count().await, 150);
}

#[tokio::test]
async fn a_copy_that_cannot_take_an_earlier_portion_back_says_so() {
    let (node, mut imap) = before_a_failure_in_the_second_portion().await;
    // The first removal takes back the copies of the portion that has failed.
    node.script.fail(At::Nth(Verb::Remove, 2), OUTAGE);

    let reply = imap.run("COPY 1:* INBOX").await;

    assert_eq!(node.count().await, 250);
    assert!(reply.is_indeterminate(), "{}", reply.completion);
}

#[tokio::test]
async fn a_move_that_fails_in_a_later_portion_reports_what_it_has_moved() {
    let (node, mut imap) = before_a_failure_in_the_second_portion().await;

    let reply = imap.run("MOVE 1:* INBOX").await;

    reply.assert_no("UNAVAILABLE");
    assert_eq!(reply.count_lines_with(" 1:100 151:250] "), 1);
    assert_eq!(reply.count_lines_with("EXPUNGE"), 100);
    assert_eq!(node.count().await, 150);
}
