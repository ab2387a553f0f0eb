//! UIDs after a restore of the whole store.

use std::path::Path;
use std::sync::Arc;

use cassmail_faulty_store::At;
use cassmail_store_embedded::{Embedded, Options};

use crate::node::{OUTAGE, PASSWORD, TestNode, message};
use crate::reply::number_after;

/// The node that runs after a node has shown two messages, and its store was reset. Also returns
/// the UIDs that were shown.
async fn after_a_restore(folder: &Path) -> (TestNode, Vec<u32>) {
    let node = TestNode::over(Arc::new(Embedded::open(&Options::small(folder)).unwrap())).await;
    node.deliver(&message("one")).await;
    node.deliver(&message("two")).await;
    let shown = uids(&node).await;
    (node.restored(folder).await, shown)
}

async fn uids(node: &TestNode) -> Vec<u32> {
    let reply = node.select().await.ok("FETCH 1:* UID").await;
    let lines = reply.lines().into_iter();
    lines
        .map(|line| number_after(line, "UID ").unwrap())
        .collect()
}

#[tokio::test]
async fn all_mail_gets_higher_uids_once_wherever_the_first_opening_fails() {
    for step in 1.. {
        let folder = tempfile::tempdir().unwrap();
        let (node, before) = after_a_restore(folder.path()).await;
        let mut imap = node.connect().await;
        imap.ok(&format!("LOGIN bob {PASSWORD}")).await;

        node.script.restart();
        node.script.fail(At::Operation(step), OUTAGE);
        let is_selected = imap.run("SELECT INBOX").await.is_ok();
        let was_reached = node.script.operations() >= step;
        node.script.restart();
        if is_selected {
            let old = imap.ok(&format!("UID FETCH 1:{} UID", before[1])).await;
            assert_eq!(old.lines(), [""; 0], "step {step}");
        }

        let after = uids(&node).await;
        assert!(
            after.len() == 2 && after[0] > before[1],
            "step {step}: {after:?}"
        );
        assert_eq!(uids(&node).await, after, "step {step}");
        node.store.close().await.unwrap();
        if !was_reached {
            break;
        }
    }
}
