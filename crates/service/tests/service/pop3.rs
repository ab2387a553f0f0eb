//! Fetches and removes mail over POP3.

use std::sync::Arc;

use cassmail_pop3::{Answer, BodyRefusal, Contents, MaildropRefusal, MessageForm, Question};
use cassmail_service::{MaildropLock, Pop3Handler};
use cassmail_store::MemoryStore;
use cassmail_wire::Handler as _;
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess};

use crate::node::{PASSWORD, TestNode, address, peer};

async fn session(node: &TestNode, commands: &str) -> String {
    let input = format!("USER bob\r\nPASS {PASSWORD}\r\n{commands}");
    node.pop3(input.as_bytes()).await
}

async fn with_messages() -> TestNode {
    let node = TestNode::build().await;
    for text in ["one", "two", "three"] {
        node.deliver(
            &["bob@here.example"],
            &format!("Subject: {text}\r\n\r\n.dot\r\n"),
        )
        .await;
    }
    node
}

#[tokio::test]
async fn completely_sent_messages_are_counted() {
    let node = with_messages().await;
    session(&node, "RETR 1\r\nRETR 3\r\nTOP 2 0\r\nQUIT\r\n").await;
    let metrics = node.metrics.encode();
    assert!(
        metrics.contains("cassmail_pop3_retrieved_total 2\n"),
        "{metrics}"
    );
}

#[tokio::test]
async fn messages_are_listed_and_sent_in_the_order_of_arrival() {
    let node = with_messages().await;
    let answers = session(&node, "STAT\r\nRETR 2\r\nQUIT\r\n").await;
    let sizes: usize = node
        .maildrop("bob@here.example")
        .await
        .iter()
        .map(String::len)
        .sum();
    assert!(
        answers.contains(&format!("\r\n+OK 3 {sizes}\r\n")),
        "{answers}"
    );
    // The client has stuffed the dot: one dot was removed on arrival, and one is added again.
    assert!(
        answers.contains("Subject: two\r\n\r\ndot\r\n.\r\n"),
        "{answers}"
    );
}

#[tokio::test]
async fn only_quit_removes() {
    let node = with_messages().await;
    session(&node, "DELE 1\r\n").await;
    session(&node, "DELE 1\r\nRSET\r\nQUIT\r\n").await;
    assert_eq!(node.maildrop("bob@here.example").await.len(), 3);
    let answers = session(&node, "DELE 1\r\nDELE 3\r\nQUIT\r\n").await;
    assert!(
        answers.lines().last().unwrap().starts_with("+OK"),
        "{answers}"
    );
    let left = node.maildrop("bob@here.example").await;
    assert_eq!(left.len(), 1);
    assert!(left[0].contains("Subject: two"));
}

#[tokio::test]
async fn unique_ids_are_those_of_the_messages_and_stay() {
    let node = with_messages().await;
    let uidl = async || {
        let answers = session(&node, "UIDL\r\nQUIT\r\n").await;
        answers
            .lines()
            .filter(|line| line.starts_with("2 "))
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    let before = uidl().await;
    session(&node, "DELE 3\r\nQUIT\r\n").await;
    assert_eq!(uidl().await, before);
}

#[tokio::test]
async fn one_owner_of_several_removes_only_the_own_copy() {
    let node = TestNode::build().await;
    let both = ["bob@here.example", "carol@here.example"];
    node.deliver(&both, "Subject: shared\r\n\r\n").await;
    session(&node, "DELE 1\r\nQUIT\r\n").await;
    assert_eq!(node.maildrop("bob@here.example").await.len(), 0);
    assert_eq!(node.maildrop("carol@here.example").await.len(), 1);
}

/// A handler that is called without a session.
fn handler(node: &TestNode) -> Pop3Handler {
    node.pop3_service.handler(peer(None))
}

async fn log_in(handler: &mut Pop3Handler) -> Answer {
    let attempt = LoginAttempt::of_password("bob", PASSWORD);
    handler.answer(Question::LogIn(attempt)).await
}

#[tokio::test]
async fn a_message_that_another_session_removed_is_gone_and_the_session_goes_on() {
    let node = with_messages().await;
    let account = node.directory.account(&address("bob@here.example")).await;
    let account = account.unwrap().unwrap();
    let first = node.store.list(account.inbox()).await.unwrap()[0].id;
    let mut handler = handler(&node);
    assert_eq!(
        log_in(&mut handler).await,
        Answer::LogIn(Ok(LoginSuccess::default()))
    );
    session(&node, "DELE 1\r\nQUIT\r\n").await;
    let gone = handler
        .answer(Question::OpenBody(first, MessageForm::AsStored))
        .await;
    assert_eq!(gone, Answer::Opened(Err(BodyRefusal::Gone)));
    let Answer::Maildrop(Ok(left)) = handler.answer(Question::OpenMaildrop).await else {
        panic!("the maildrop can be listed");
    };
    assert_eq!(left.entries.len(), 2);
}

#[tokio::test]
async fn a_maildrop_is_locked_only_if_that_is_configured() {
    let empty = || {
        Answer::Maildrop(Ok(Contents {
            entries: Vec::new(),
            expire: None,
        }))
    };
    let in_use = || Answer::Maildrop(Err(MaildropRefusal::InUse));
    for (lock, second) in [
        (MaildropLock::Shared, empty()),
        (MaildropLock::Exclusive, in_use()),
    ] {
        let node = TestNode::over(Arc::new(MemoryStore::default()), lock).await;
        let enter = async || {
            let mut handler = handler(&node);
            log_in(&mut handler).await;
            let listed = handler.answer(Question::OpenMaildrop).await;
            (handler, listed)
        };
        let (first, listed) = enter().await;
        assert_eq!(listed, empty());
        assert_eq!(enter().await.1, second);
        drop(first);
        assert_eq!(enter().await.1, empty());
    }
}
