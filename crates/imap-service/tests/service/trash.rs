//! The trash: what IMAP puts into it, and how restored mail comes back.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Address, Domain};
use cassmail_service::TrashRestore;
use cassmail_service::administration::mail::TrashOwner;
use cassmail_store::trash::Purge;
use cassmail_store_embedded::{Embedded, Options};

use crate::connection::append;
use crate::node::{TestNode, address, message};
use crate::quota::limit_size;

async fn turn_trash_on(node: &TestNode) {
    let administration = &node.services.administration;
    administration.set_trash_days(14).await.unwrap();
}

async fn trashed(node: &TestNode) -> u64 {
    let owner = TrashOwner::Account(address("bob"));
    let usage = node.services.administration.trash_usage(owner, Purge::All);
    usage.await.unwrap().messages
}

async fn restore(node: &TestNode) {
    node.clock.advance(Duration::from_hours(1));
    let importer = &node.services.importer;
    let bob = address("bob");
    let report = importer.restore_trash(&bob, &TrashRestore::default()).await;
    assert_eq!(report.unwrap().restored, 1);
}

#[tokio::test]
async fn expunge_and_close_fill_the_trash_and_move_does_not() {
    let node = TestNode::with_mail(&["one", "two", "three"]).await;
    turn_trash_on(&node).await;
    let mut imap = node.select().await;

    for (command, count) in [("MOVE 1 INBOX", 0), ("EXPUNGE", 2), ("CLOSE", 3)] {
        imap.ok("STORE 1 +FLAGS \\Deleted").await;
        imap.ok(command).await;
        assert_eq!(trashed(&node).await, count, "{command}");
    }
}

#[tokio::test]
async fn the_trash_keeps_the_original_of_a_move_whose_copy_a_data_center_may_lack() {
    let node = TestNode::with_mail(&["one"]).await;
    turn_trash_on(&node).await;
    let mut imap = node.select().await;

    node.script.set_lagging_data_center(Some("dc2"));
    imap.ok("MOVE 1 Archive").await;
    assert_eq!(trashed(&node).await, 1);
    restore(&node).await;
}

#[tokio::test]
async fn open_sessions_use_the_trash_of_the_domain_to_which_their_account_has_moved() {
    let node = TestNode::with_mail(&["one", "two"]).await;
    let administration = &node.services.administration;
    let domain: Domain = "there.example".parse().unwrap();
    Box::pin(administration.add_domain(domain.clone(), None))
        .await
        .unwrap();
    administration
        .set_trash_days_of(&domain, Some(14))
        .await
        .unwrap();
    let mut imap = node.select().await;
    let mut pop3 = node.pop3().await;

    let new: Address = "bob@there.example".parse().unwrap();
    Box::pin(administration.rename_account(&address("bob"), &new))
        .await
        .unwrap();
    node.clock.advance(Duration::from_mins(1));
    imap.ok("STORE 1 +FLAGS \\Deleted").await;
    imap.ok("EXPUNGE").await;
    pop3.send("DELE 2\r\nQUIT\r\n").await;

    let usage = administration.trash_usage(TrashOwner::Account(new), Purge::All);
    assert_eq!(usage.await.unwrap().messages, 2);
}

#[tokio::test]
async fn a_restored_message_is_new_mail_with_its_date_and_its_flags_except_deleted() {
    let folder = tempfile::tempdir().unwrap();

    for node in TestNode::on_each_store(folder.path()).await {
        turn_trash_on(&node).await;
        let mut imap = node.select().await;
        let attributes = "(\\Seen \\Deleted $Work) \"01-Feb-2020 10:00:00 +0000\"";
        imap.ok(&append(attributes, &message("one"))).await;
        imap.ok("EXPUNGE").await;

        restore(&node).await;

        assert_eq!(imap.ok("NOOP").await.lines().last(), Some(&"* 1 EXISTS"));
        let reply = imap.ok("FETCH 1 (UID FLAGS INTERNALDATE)").await;
        let items = "UID 2 FLAGS (\\Seen $Work) INTERNALDATE \"01-Feb-2020 10:00:00 +0000\"";
        assert_eq!(reply.lines(), [format!("* 1 FETCH ({items})")]);
        node.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_restored_delivery_keeps_the_date_of_its_arrival() {
    let node = TestNode::with_mail(&["one"]).await;
    turn_trash_on(&node).await;
    let mut imap = node.select().await;
    let date = imap.ok("FETCH 1 INTERNALDATE").await;
    node.pop3().await.send("DELE 1\r\nQUIT\r\n").await;

    restore(&node).await;

    imap.ok("NOOP").await;
    assert_eq!(imap.ok("FETCH 1 INTERNALDATE").await.lines(), date.lines());
}

#[tokio::test]
async fn a_store_keeps_its_format_despite_a_restore_until_the_first_imap_login() {
    let folder = tempfile::tempdir().unwrap();
    let store = Arc::new(Embedded::open(&Options::small(folder.path())).unwrap());
    let node = TestNode::over(store.clone()).await;
    turn_trash_on(&node).await;
    node.deliver(&message("one")).await;
    node.pop3().await.send("DELE 1\r\nQUIT\r\n").await;
    let format = store.format();

    restore(&node).await;
    let mut imap = node.connect().await;
    imap.run("LOGIN bob wrong").await;
    assert_eq!(store.format(), format);

    node.select().await;
    assert!(store.format() > format);
    node.store.close().await.unwrap();
}

#[tokio::test]
async fn copies_stop_while_the_trash_holds_ten_times_the_quota_with_its_keywords() {
    let node = TestNode::with_mail(&["one"]).await;
    turn_trash_on(&node).await;
    limit_size(&node, 3000).await;
    let mut imap = node.select().await;
    let keywords: Vec<_> = (0..8).map(|number| format!("{number:k>95}")).collect();
    imap.ok(&format!("STORE 1 FLAGS ({})", keywords.join(" ")))
        .await;

    for _ in 0..50 {
        if imap.run("COPY 1 INBOX").await.is_ok() {
            imap.ok("STORE 2 +FLAGS \\Deleted").await;
            imap.ok("EXPUNGE").await;
        }
    }

    // Each message weighs about 1,000 bytes.
    assert!((30..=34).contains(&trashed(&node).await));
    imap.run("COPY 1 INBOX").await.assert_no("LIMIT");
    let upload = append("", &message(&"x".repeat(1000)));
    imap.run(&upload).await.assert_no("LIMIT");
}
