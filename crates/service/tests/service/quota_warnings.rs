//! The warning to a user whose mailbox is nearly full.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_store::{ErrorKind, MemoryStore, Reason};

use crate::node::TestNode;
use crate::quota::{limit, messages, stores};

const BOB: &str = "bob@here.example";
const DAY: Duration = Duration::from_hours(24);

/// A node that warns, on which Bob may have fifty messages.
async fn warning_node(store: MemoryStore, script: &Script) -> TestNode {
    let store = Arc::new(FaultyStore::new(Arc::new(store), script));
    let node = TestNode::adjusted_over(store, |options| options.quotas.warns_users = true).await;
    limit(&node, BOB, messages(50)).await;
    node
}

async fn deliver(node: &TestNode, count: usize) {
    for _ in 0..count {
        node.deliver(&[BOB], "Subject: hello\r\n\r\n").await;
    }
}

/// Delivers messages, and returns all warnings that Bob has then.
async fn warnings_after(node: &TestNode, count: usize) -> Vec<String> {
    deliver(node, count).await;
    node.smtp_service.send_quota_warnings().await;

    let mut texts = node.maildrop(BOB).await;
    texts.retain(|text| text.contains("Leave messages on the server"));
    texts
}

#[tokio::test]
async fn a_mailbox_is_warned_at_90_percent_and_again_after_a_week() {
    for store in stores() {
        let script = Script::new();
        let node = warning_node(store, &script).await;
        deliver(&node, 44).await;
        let operations = script.operations();
        node.smtp_service.send_quota_warnings().await;
        assert_eq!(script.operations(), operations);

        let warnings = warnings_after(&node, 1).await;
        assert!(warnings[0].contains("\r\nSubject: Your mailbox is 90 % full\r\n"));

        let other = TestNode::adjusted_beside(&node, |options| options.quotas.warns_users = true);
        other.advance(6 * DAY);
        assert_eq!(warnings_after(&other, 1).await.len(), 1);
        other.advance(DAY);
        assert_eq!(warnings_after(&other, 1).await.len(), 2);
    }
}

#[tokio::test]
async fn a_mailbox_above_a_lowered_quota_is_warned_once() {
    for store in stores() {
        let node = warning_node(store, &Script::new()).await;
        deliver(&node, 5).await;
        limit(&node, BOB, messages(3)).await;

        for _ in 0..3 {
            assert_eq!(warnings_after(&node, 1).await.len(), 1);
            node.advance(8 * DAY);
        }
    }
}

#[tokio::test]
async fn after_a_fault_at_any_step_the_next_message_brings_one_warning() {
    for step in 0..8 {
        let script = Script::new();
        let node = warning_node(MemoryStore::shared(), &script).await;
        deliver(&node, 45).await;

        let fault = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
        script.fail(At::Operation(script.operations() + step), fault);
        node.smtp_service.send_quota_warnings().await;
        script.restart();

        assert_eq!(warnings_after(&node, 1).await.len(), 1, "step {step}");
    }
}

#[tokio::test]
async fn without_the_setting_nobody_is_warned() {
    let node = TestNode::build().await;
    limit(&node, BOB, messages(3)).await;

    assert!(warnings_after(&node, 4).await.is_empty());
}

#[tokio::test]
async fn a_warning_does_not_take_the_last_place_of_a_mailbox() {
    for store in stores() {
        let node = warning_node(store, &Script::new()).await;
        limit(&node, BOB, messages(10)).await;

        assert!(warnings_after(&node, 9).await.is_empty());
        assert_eq!(warnings_after(&node, 1).await.len(), 1);
        assert_eq!(node.maildrop(BOB).await.len(), 11);
    }
}
