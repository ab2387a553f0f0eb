//! Mail that is imported from another server.

use std::time::Duration;

use cassmail_faulty_store::{At, Verb};
use cassmail_mail::{Secret, Uidl, UnixTime};
use cassmail_service::administration::accounts::{AccountRequest, NewPassword};
use cassmail_service::{ImportState, OldMailbox, Opening};
use cassmail_store::directory::{AccountState, Quota};

use crate::connection::let_others_work;
use crate::node::{OUTAGE, PASSWORD, START, TestNode, address, message};

/// A node on which the mailbox of ann awaits its import.
pub(crate) async fn with_ann() -> TestNode {
    let node = TestNode::new().await;
    add_ann(&node).await;
    node
}

pub(crate) async fn add_ann(node: &TestNode) {
    let request = AccountRequest {
        address: address("ann"),
        password: NewPassword::Clear(Secret::new(PASSWORD.to_owned())),
        state: AccountState::Enabled,
        quota: Quota::default(),
        awaits_import: true,
        logins_disabled: false,
    };
    let created = node.services.administration.create_account(request);
    created.await.unwrap();
}

/// Begins to import an old mailbox with one message, and returns what is known of that.
async fn begin_import(node: &TestNode) -> ImportState {
    let old = OldMailbox {
        messages: vec![unique_id().into()],
        is_whole: true,
        ..OldMailbox::default()
    };
    let plan = node.services.importer.begin(&address("ann"), &old).await;
    plan.unwrap().messages.remove(0)
}

fn unique_id() -> Uidl {
    "old-1".parse().unwrap()
}

async fn store_imported(node: &TestNode, hours_ago: u64) {
    let importer = &node.services.importer;
    let ann = address("ann");
    let received_at = UnixTime::from_secs(START.as_secs() - 3600 * hours_ago);
    let mut writer = importer
        .message(&ann, unique_id(), received_at)
        .await
        .unwrap();
    writer.write(message("old").into()).await.unwrap();
    importer.commit(writer).await.unwrap();
}

async fn open_mailbox(node: &TestNode) {
    let ended = node
        .services
        .importer
        .end(&address("ann"), Opening::Now)
        .await;
    ended.unwrap();
}

async fn with_imported_message() -> TestNode {
    let node = with_ann().await;
    assert_eq!(begin_import(&node).await, ImportState::Missing);
    store_imported(&node, 1).await;
    open_mailbox(&node).await;
    node
}

#[tokio::test]
async fn an_imported_message_has_the_date_of_the_old_server() {
    let node = with_imported_message().await;

    let reply = node.select_as("ann").await.ok("FETCH 1 INTERNALDATE").await;

    let expected = "* 1 FETCH (INTERNALDATE \"15-Jan-2027 07:00:00 +0000\")";
    assert_eq!(reply.lines(), [expected]);
}

#[tokio::test]
async fn the_next_import_does_not_bring_back_what_was_expunged_or_moved() {
    for command in ["EXPUNGE", "MOVE 1 INBOX", "MOVE 1 Archive"] {
        let node = with_imported_message().await;
        let mut imap = node.select_as("ann").await;

        imap.ok("STORE 1 +FLAGS \\Deleted").await;
        imap.ok(command).await;

        assert_eq!(begin_import(&node).await, ImportState::Removed, "{command}");
    }
}

#[tokio::test]
async fn an_imported_message_that_is_filed_and_moved_back_stays() {
    let node = with_imported_message().await;
    let mut imap = node.select_as("ann").await;

    for command in ["MOVE 1 Archive", "SELECT Archive", "MOVE 1 INBOX"] {
        imap.ok(command).await;
    }

    let found = node.select_as("ann").await.ok("SEARCH ALL").await;
    assert_eq!(found.lines(), ["* SEARCH 1"]);
}

#[tokio::test]
async fn an_expunged_message_that_a_running_import_stores_again_is_not_listed() {
    let node = with_imported_message().await;
    let mut imap = node.select_as("ann").await;
    imap.ok("STORE 1 +FLAGS \\Deleted").await;
    imap.ok("EXPUNGE").await;

    store_imported(&node, 2).await;

    let reply = node.select_as("ann").await.ok("SEARCH ALL").await;
    assert_eq!(reply.lines(), ["* SEARCH"]);
}

#[tokio::test]
async fn a_login_waits_for_the_end_of_the_import() {
    let node = with_ann().await;
    let client = async { node.select_as("ann").await.ok("SEARCH ALL").await };
    let import = async {
        let_others_work().await;
        begin_import(&node).await;
        store_imported(&node, 1).await;
        open_mailbox(&node).await;
        node.clock.advance(Duration::from_secs(1));
    };

    let (reply, ()) = tokio::join!(Box::pin(client), Box::pin(import));

    assert_eq!(reply.lines(), ["* SEARCH 1"]);
}

#[tokio::test]
async fn a_login_is_deferred_if_the_import_takes_too_long() {
    let node = with_ann().await;
    let mut imap = node.connect().await;
    let login = format!("LOGIN ann {PASSWORD}");
    let wait = async {
        for _ in 0..60 {
            let_others_work().await;
            node.clock.advance(Duration::from_secs(1));
        }
    };

    let (reply, ()) = tokio::join!(imap.run(&login), wait);

    reply.assert_no("UNAVAILABLE");
    assert!(
        imap.run("SELECT INBOX")
            .await
            .completion
            .starts_with("BAD ")
    );
}

#[tokio::test]
async fn expunging_one_of_two_copies_of_an_imported_message_keeps_the_other() {
    let node = with_ann().await;
    assert_eq!(begin_import(&node).await, ImportState::Missing);
    store_imported(&node, 1).await;
    store_imported(&node, 2).await;
    open_mailbox(&node).await;

    for rest in ["* SEARCH 1", "* SEARCH"] {
        let mut imap = node.select_as("ann").await;
        imap.ok("STORE 1 +FLAGS \\Deleted").await;
        imap.ok("EXPUNGE").await;

        let found = node.select_as("ann").await.ok("SEARCH ALL").await;
        assert_eq!(found.lines(), [rest]);
    }
    assert_ne!(begin_import(&node).await, ImportState::Missing);
}

#[tokio::test]
async fn an_imported_message_stays_if_it_is_undeleted_after_a_failed_expunge() {
    let node = with_imported_message().await;
    let mut imap = node.select_as("ann").await;
    imap.ok("STORE 1 +FLAGS \\Deleted").await;
    node.script.restart();
    node.script.fail(At::Nth(Verb::Remove, 1), OUTAGE);
    // The first write records the removal, and the second one would take that back.
    node.script.fail(At::Nth(Verb::PutItems, 2), OUTAGE);

    imap.run("EXPUNGE").await.assert_no("UNAVAILABLE");
    imap.ok("STORE 1 -FLAGS \\Deleted").await;

    let found = node.select_as("ann").await.ok("SEARCH ALL").await;
    assert_eq!(found.lines(), ["* SEARCH 1"]);
}
