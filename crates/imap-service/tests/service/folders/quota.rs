//! The quota counts all folders, and a full mailbox can be tidied up.

use std::sync::Arc;

use cassmail_store::MemoryStore;

use super::{append_to, contents};
use crate::connection::Imap;
use crate::node::{TestNode, message};
use crate::quota::limit_messages;

/// A node whose store knows the exact usage, and one that estimates it.
async fn nodes() -> [TestNode; 2] {
    let shared = TestNode::over(Arc::new(MemoryStore::shared())).await;
    [TestNode::new().await, shared]
}

async fn assert_is_full(imap: &mut Imap) {
    for command in ["COPY 1 Work", &append_to("Drafts", &message("draft"))] {
        imap.run(command).await.assert_no("OVERQUOTA");
    }
}

#[tokio::test]
async fn filed_mail_counts_also_after_a_login_by_pop3() {
    for node in nodes().await {
        limit_messages(&node, 3).await;
        let mut imap = node.file_a_message().await;
        imap.append_to("Sent", "sent").await;
        assert_is_full(&mut imap).await;

        node.pop3().await.send("QUIT\r\n").await;

        assert_is_full(&mut imap).await;
        let quota = imap.ok("GETQUOTAROOT Work").await;
        assert_eq!(quota.count_lines_with("MESSAGE 3 3"), 1, "{quota:?}");
    }
}

#[tokio::test]
async fn a_deleted_folder_makes_room() {
    for node in nodes().await {
        limit_messages(&node, 2).await;
        let mut imap = node.file_a_message().await;
        assert_is_full(&mut imap).await;

        imap.ok("DELETE Work").await;

        imap.append_to("Drafts", "draft").await;
    }
}

#[tokio::test]
async fn a_full_mailbox_moves_mail_and_copies_a_tenth_more_into_its_trash() {
    for node in nodes().await {
        let mut imap = node.file_a_message().await;
        for _ in 0..8 {
            imap.ok("COPY 1 Work").await;
        }
        limit_messages(&node, 10).await;
        assert_is_full(&mut imap).await;

        imap.ok("COPY 1 Trash").await;
        imap.run("COPY 1 Trash").await.assert_no("OVERQUOTA");
        imap.ok("MOVE 1 Archive").await;
        imap.ok("DELETE Work").await;

        assert_eq!(node.contents().await, contents("Archive: new; Trash: new"));
    }
}
