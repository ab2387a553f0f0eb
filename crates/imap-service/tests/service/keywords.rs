//! The limits of keywords.

use std::ops::Range;
use std::time::Duration;

use cassmail_store::Timeout;

use crate::connection::append;
use crate::node::{TestNode, message};

fn keywords(numbers: Range<usize>) -> String {
    let names: Vec<_> = numbers.map(|number| format!("k{number}")).collect();
    format!("({})", names.join(" "))
}

#[tokio::test]
async fn a_store_that_gives_one_message_too_many_keywords_changes_none() {
    let node = TestNode::with_mail(&["one", "two"]).await;
    let mut imap = node.select().await;
    imap.ok(&format!("STORE 2 +FLAGS {}", keywords(0..100)))
        .await;
    let before = node.stored().await;

    imap.run("STORE 1:2 +FLAGS another")
        .await
        .assert_no("LIMIT");

    assert_eq!(node.stored().await, before);
    imap.ok("STORE 2 +FLAGS (K7 \\Seen)").await;
    imap.ok("STORE 2 -FLAGS k7").await;
    imap.ok("STORE 1:2 +FLAGS another").await;
}

#[tokio::test]
async fn a_folder_with_a_thousand_keywords_takes_a_new_one_only_after_another_has_gone() {
    let node = TestNode::with_mail(&["many"; 11]).await;
    let mut imap = node.select().await;
    for number in 1..=10 {
        let keywords = keywords(100 * number..100 * (number + 1));
        imap.ok(&format!("STORE {number} FLAGS {keywords}")).await;
    }

    let upload = append("(another)", &message("new"));
    for command in ["STORE 11 +FLAGS another", "STORE 11 FLAGS another", &upload] {
        imap.run(command).await.assert_no("LIMIT");
    }
    for command in [
        "STORE 11 +FLAGS K100",
        "STORE 11 -FLAGS another",
        "COPY 1 INBOX",
    ] {
        imap.ok(command).await;
    }

    imap.ok("STORE 2 -FLAGS k200").await;
    imap.ok(&upload).await;
}

#[tokio::test]
async fn an_upload_is_taken_once_another_program_has_made_room() {
    let folder = tempfile::tempdir().unwrap();
    for node in TestNode::on_each_store(folder.path()).await {
        let mut imap = node.select().await;
        for number in 0..10 {
            let keywords = keywords(100 * number..100 * (number + 1));
            imap.ok(&append(&keywords, &message("many"))).await;
        }
        let upload = append("(another)", &message("new"));
        imap.run(&upload).await.assert_no("LIMIT");

        let inbox = node.bob.inbox();
        let first = node.store.list(inbox).await.unwrap()[0].id;
        let removed = node
            .store
            .remove(inbox, vec![first], Timeout(Duration::MAX));
        assert_eq!(removed.await.unwrap().count(), 1);

        imap.ok(&upload).await;
        node.store.close().await.unwrap();
    }
}
