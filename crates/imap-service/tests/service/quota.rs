//! A full mailbox and a full store: what is refused, and how their owner makes room.

use std::sync::Arc;

use cassmail_service::administration::accounts::QuotaChange;
use cassmail_store::MemoryStore;
use cassmail_store::directory::Bound;

use crate::connection::append;
use crate::node::{TestNode, address, message, numbered_lines};

/// A node whose store knows the exact usage, and one that estimates it. Bob has two messages.
async fn nodes() -> Vec<TestNode> {
    let mut nodes = Vec::new();
    for store in [MemoryStore::new(), MemoryStore::shared()] {
        let node = TestNode::over(Arc::new(store)).await;
        node.deliver(&message("one")).await;
        node.deliver(&message("two")).await;
        nodes.push(node);
    }
    nodes
}

pub(crate) async fn limit_messages(node: &TestNode, max: u64) {
    let change = QuotaChange {
        messages: Some(Some(Bound::from(max))),
        octets: None,
    };
    set_quota(node, change).await;
}

pub(crate) async fn limit_size(node: &TestNode, max: u64) {
    let change = QuotaChange {
        messages: None,
        octets: Some(Some(Bound::from(max))),
    };
    set_quota(node, change).await;
}

async fn set_quota(node: &TestNode, change: QuotaChange) {
    let administration = &node.services.administration;
    let bob = address("bob");
    administration.set_quota(&bob, change).await.unwrap();
}

#[tokio::test]
async fn append_and_copy_follow_a_quota_that_changes_during_the_session() {
    for node in nodes().await {
        let mut imap = node.select().await;
        let commands = [&append("", &message("new")), "COPY 1 INBOX"];

        limit_messages(&node, 2).await;
        for command in commands {
            imap.run(command).await.assert_no("OVERQUOTA");
        }

        limit_messages(&node, 4).await;
        for command in commands {
            imap.ok(command).await;
        }
        for command in commands {
            imap.run(command).await.assert_no("OVERQUOTA");
        }
        assert_eq!(node.count().await, 4);
    }
}

#[tokio::test]
async fn a_message_that_does_not_fit_is_refused_before_it_is_sent() {
    for node in nodes().await {
        limit_size(&node, 1000).await;

        let reply = node.select().await.run("APPEND INBOX {2000}").await;

        reply.assert_no("OVERQUOTA");
        assert_eq!(reply.count_lines_with("+ "), 0);
    }
}

#[tokio::test]
async fn an_upload_is_refused_if_another_one_has_taken_its_room() {
    for node in nodes().await {
        limit_messages(&node, 3).await;
        let mut slow = node.select().await;
        assert_eq!(slow.run("APPEND INBOX {4}").await.lines(), ["+ go ahead"]);

        node.select().await.ok(&append("", &message("fast"))).await;

        let completion = slow.send("slow\r\n").await;
        assert!(completion.starts_with("a NO [OVERQUOTA]"), "{completion}");
        assert_eq!(node.count().await, 3);
    }
}

#[tokio::test]
async fn a_copy_that_fits_only_in_part_leaves_no_copies_and_takes_no_room() {
    for node in nodes().await {
        limit_messages(&node, 3).await;
        let mut imap = node.select().await;

        imap.run("COPY 1:2 INBOX").await.assert_no("OVERQUOTA");

        assert_eq!(node.count().await, 2);
        imap.ok("COPY 1 INBOX").await;
    }
}

#[tokio::test]
async fn the_owner_of_a_full_mailbox_can_tidy_up_and_use_the_room_at_once() {
    for node in nodes().await {
        limit_messages(&node, 2).await;
        let mut imap = node.select().await;
        let upload = append("", &message("new"));
        imap.run(&upload).await.assert_no("OVERQUOTA");

        for command in ["MOVE 1:2 INBOX", "STORE 1 +FLAGS \\Deleted", "EXPUNGE"] {
            imap.ok(command).await;
        }

        imap.ok(&upload).await;
        imap.run(&upload).await.assert_no("OVERQUOTA");
    }
}

#[tokio::test]
async fn move_stops_above_twice_the_quota() {
    for node in nodes().await {
        node.deliver(&message("three")).await;
        limit_messages(&node, 1).await;
        let mut imap = node.select().await;

        imap.run("MOVE 1 INBOX").await.assert_no("OVERQUOTA");

        for command in ["STORE 1 +FLAGS \\Deleted", "EXPUNGE", "MOVE 1 INBOX"] {
            imap.ok(command).await;
        }
    }
}

#[tokio::test]
async fn getquotaroot_shows_the_limits_and_the_usage_in_kib() {
    for node in nodes().await {
        let mut imap = node.select().await;
        let reply = imap.ok("GETQUOTAROOT INBOX").await;
        assert_eq!(reply.lines(), ["* QUOTAROOT INBOX"]);

        limit_size(&node, 10 * 1024).await;
        limit_messages(&node, 7).await;
        let reply = imap.ok("GETQUOTA \"\"").await;
        assert_eq!(reply.lines(), ["* QUOTA \"\" (STORAGE 1 10 MESSAGE 2 7)"]);

        imap.ok(&append("", &numbered_lines(2048))).await;

        let reply = imap.ok("GETQUOTAROOT INBOX").await;
        let quota = "* QUOTA \"\" (STORAGE 3 10 MESSAGE 3 7)";
        assert_eq!(reply.lines(), ["* QUOTAROOT INBOX \"\"", quota]);

        imap.ok("STORE 3 +FLAGS \\Deleted").await;
        imap.ok("EXPUNGE").await;
        let reply = imap.ok("GETQUOTA \"\"").await;
        assert_eq!(reply.lines(), ["* QUOTA \"\" (STORAGE 1 10 MESSAGE 2 7)"]);
    }
}

#[tokio::test]
async fn a_full_store_takes_no_new_text_but_lets_its_users_read_and_remove_mail() {
    let store = Arc::new(MemoryStore::new());
    let node = TestNode::over(store.clone()).await;
    node.deliver(&message("one")).await;
    node.deliver(&message("two")).await;
    store.set_room(Some(2 * message("one").len() as u64));
    let mut imap = node.select().await;
    let before = node.stored().await;

    // MOVE writes the text again, too.
    let upload = append("", &message("new"));
    for command in [&upload, "COPY 1 INBOX", "MOVE 1 INBOX"] {
        imap.run(command).await.assert_no("UNAVAILABLE");
        assert_eq!(node.stored().await, before);
    }

    for command in ["FETCH 1 BODY[]", "STORE 1 +FLAGS \\Deleted", "EXPUNGE"] {
        imap.ok(command).await;
    }
    imap.ok(&upload).await;
}

#[tokio::test]
async fn copies_without_a_quota_leave_the_rest_of_the_disk_to_new_mail() {
    let node = TestNode::with_mail(&["one", "two"]).await;
    let mut imap = node.select().await;
    let before = node.stored().await;

    node.disk.set_spare(message("one").len() as u64);
    for command in ["COPY 1:* INBOX", "MOVE 1:* INBOX"] {
        imap.run(command).await.assert_no("UNAVAILABLE");
        assert_eq!(node.stored().await, before);
    }
    node.deliver(&message("three")).await;
    imap.ok(&append("", &message("four"))).await;

    node.disk.set_spare(1024 * 1024);
    imap.ok("COPY 1:* INBOX").await;
    assert_eq!(node.stored().await.len(), 8);
}
