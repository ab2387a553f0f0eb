//! Receives mail over LMTP: one message, and one reply for each recipient.

use std::sync::Arc;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_mail::Address;
use cassmail_service::MaildropLock;
use cassmail_store::{ErrorKind, MemoryStore, Reason};

use crate::node::{TestNode, address};

const OPEN: &str = "LHLO relay.example\r\nMAIL FROM:<a@far.example>\r\n";

/// Opens a transaction with these recipients.
fn for_recipients(recipients: &[&str]) -> String {
    let mut input = OPEN.to_owned();
    for recipient in recipients {
        input += &["RCPT TO:<", recipient, ">\r\n"].concat();
    }
    input + "DATA\r\n"
}

/// The codes of the replies.
fn codes(answers: &str) -> Vec<&str> {
    answers.lines().map(|line| &line[..9]).collect()
}

#[tokio::test]
async fn lmtp_answers_a_repeated_recipient_twice_and_stores_one_copy() {
    let node = TestNode::build().await;
    let team: Address = address("team@here.example");
    let targets = vec![address("bob@here.example"), address("carol@here.example")];
    node.administration.add_alias(&team, targets).await.unwrap();
    let recipients = [
        "bob@here.example",
        "bob@here.example",
        "team@here.example",
        "unknown@here.example",
    ];
    let mut dialogue = node.lmtp_dialogue();
    dialogue.say(b"").await;
    dialogue.say(for_recipients(&recipients).as_bytes()).await;
    let answers = dialogue.say(b"Subject: x\r\n\r\nonce\r\n.\r\n").await;
    assert_eq!(codes(&answers), ["250 2.0.0"; 3], "{answers}");
    // One copy for the own address, and one for the alias.
    for (user, copies) in [("bob@here.example", 2), ("carol@here.example", 1)] {
        let messages = node.maildrop(user).await;
        assert_eq!(messages.len(), copies, "{user}");
        for message in messages {
            assert!(message.contains(" with LMTP\r\n"), "{message}");
            assert!(message.ends_with("\r\nonce\r\n"), "{message}");
        }
    }
}

#[tokio::test]
async fn lmtp_refuses_only_the_recipient_that_was_disabled_meanwhile() {
    let node = TestNode::build().await;
    node.add_account("erin@here.example").await;
    let recipients = [
        "bob@here.example",
        "erin@here.example",
        "carol@here.example",
    ];
    let mut dialogue = node.lmtp_dialogue();
    dialogue.say(b"").await;
    dialogue.say(for_recipients(&recipients).as_bytes()).await;
    let erin = address("erin@here.example");
    let disabled = cassmail_store::directory::AccountState::Disabled;
    node.administration
        .set_state(&erin, disabled)
        .await
        .unwrap();
    let answers = dialogue.say(b"text\r\n.\r\n").await;
    assert_eq!(
        codes(&answers),
        ["250 2.0.0", "550 5.2.1", "250 2.0.0"],
        "{answers}"
    );
    assert_eq!(node.maildrop("bob@here.example").await.len(), 1);
    assert_eq!(node.maildrop("erin@here.example").await.len(), 0);
    assert_eq!(node.maildrop("carol@here.example").await.len(), 1);
}

#[tokio::test]
async fn lmtp_stores_nothing_if_all_recipients_were_disabled() {
    let node = TestNode::build().await;
    node.add_account("erin@here.example").await;
    let mut dialogue = node.lmtp_dialogue();
    dialogue.say(b"").await;
    dialogue
        .say(for_recipients(&["erin@here.example"]).as_bytes())
        .await;
    let erin = address("erin@here.example");
    let disabled = cassmail_store::directory::AccountState::Disabled;
    node.administration
        .set_state(&erin, disabled)
        .await
        .unwrap();
    let answers = dialogue.say(b"text\r\n.\r\n").await;
    assert_eq!(codes(&answers), ["550 5.2.1"], "{answers}");
    assert_eq!(node.maildrop("erin@here.example").await.len(), 0);
    let next = for_recipients(&["bob@here.example"]);
    dialogue
        .say(next.split_once("\r\n").unwrap().1.as_bytes())
        .await;
    let answers = dialogue.say(b"text\r\n.\r\n").await;
    assert_eq!(codes(&answers), ["250 2.0.0"], "{answers}");
}

/// Whichever operation of the store fails: a recipient with a 250 has one copy.
#[tokio::test]
async fn lmtp_reports_a_store_error_for_each_recipient() {
    let recipients = ["bob@here.example", "carol@here.example"];
    let mut seen = 0;
    for operation in 0..60 {
        let script = Script::new();
        let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
        let node = TestNode::over(Arc::new(store), MaildropLock::Shared).await;
        let mut dialogue = node.lmtp_dialogue();
        dialogue.say(b"").await;
        dialogue.say(for_recipients(&recipients).as_bytes()).await;
        script.restart();
        let fault = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
        script.fail(At::Operation(operation), fault);
        let answers = dialogue.say(b"text\r\n.\r\n").await;
        script.restart();
        assert_eq!(answers.lines().count(), recipients.len(), "{answers}");
        for (recipient, code) in recipients.iter().zip(codes(&answers)) {
            let copies = usize::from(code == "250 2.0.0");
            assert!(code == "250 2.0.0" || code == "451 4.3.0", "{answers}");
            assert_eq!(node.maildrop(recipient).await.len(), copies, "{answers}");
            seen += 1 - copies;
        }
    }
    assert!(seen > 0, "no fault was met");
}
