//! Marked mail in the folder Junk.

use std::time::Duration;

use cassmail_mail::{AccountId, StandardFolder};
use cassmail_service::InboundMode::Mark;
use cassmail_service::administration::mail::{Marked, RulesScope};

use super::{BOB, CAROL, NAMELESS, PLAIN, SHOP, UNVERIFIED, checking, last_mark, message, send};
use crate::node::TestNode;

/// A node that puts marked mail into Junk, on which only Bob has logged in by IMAP.
async fn with_junk() -> (TestNode, AccountId) {
    let node = checking(Mark).await;
    let marked = node
        .administration
        .set_marked(&RulesScope::Server, Some(Marked::Junk));
    marked.await.unwrap();

    let bob = node.record_imap_login(BOB).await;
    (node, bob)
}

async fn send_forgery(node: &TestNode, recipients: &[&str]) {
    let reply = send(
        node,
        (NAMELESS, ""),
        recipients,
        &message("boss@here.example"),
    )
    .await;
    assert!(reply.starts_with("250 "), "{reply}");
}

async fn count_junk(node: &TestNode, account: AccountId) -> usize {
    let junk = StandardFolder::Junk.key(account);
    node.store.list(junk).await.unwrap().len()
}

#[tokio::test]
async fn marked_mail_goes_to_junk_only_for_those_who_use_imap() {
    let (node, bob) = with_junk().await;

    send_forgery(&node, &[BOB, CAROL]).await;
    assert_eq!(count_junk(&node, bob).await, 1);
    assert!(node.maildrop(BOB).await.is_empty());
    assert_eq!(last_mark(&node, CAROL).await, UNVERIFIED);

    send(
        &node,
        (SHOP, "a@shop.example"),
        &[BOB],
        &message("a@shop.example"),
    )
    .await;
    assert_eq!(last_mark(&node, BOB).await, PLAIN);
}

#[tokio::test]
async fn marked_mail_returns_to_the_inbox_90_days_after_the_last_imap_login() {
    let (node, bob) = with_junk().await;

    for days in [90, 1] {
        node.advance(Duration::from_hours(24 * days));
        send_forgery(&node, &[BOB]).await;
    }

    assert_eq!(count_junk(&node, bob).await, 1);
    assert_eq!(last_mark(&node, BOB).await, UNVERIFIED);
}
