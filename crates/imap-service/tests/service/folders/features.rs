//! POP3, retention, the trace and administrators beside folders.

use std::collections::HashSet;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use cassmail_service::administration::mail::{FolderPath, TrashOwner};
use cassmail_service::{Days, PassReport, RetentionMode};
use cassmail_store::MemoryStore;
use cassmail_store::traces::EventKind;
use cassmail_store::trash::Purge;

use super::contents;
use crate::connection::let_others_work;
use crate::node::{TestNode, address, create_account, message};

/// Lets days pass, with a pass of the retention worker on each.
async fn pass_days(node: &TestNode, days: u32) {
    let worker = &node.services.retention_worker;
    let pass = async || {
        let mut total = PassReport::default();
        for _ in 0..20 {
            if worker.step(&mut total).await.unwrap() > Duration::ZERO {
                break;
            }
        }
    };
    // The worker pauses after each account.
    let tick = async || loop {
        let_others_work().await;
        node.clock.advance(Duration::from_secs(1));
    };

    for _ in 0..days {
        node.clock.advance(Duration::from_hours(24));
        tokio::select! {
            biased;
            () = Box::pin(pass()) => {}
            () = tick() => {}
        }
    }
}

async fn trashed(node: &TestNode) -> u64 {
    let administration = &node.services.administration;
    let usage = administration.trash_usage(TrashOwner::All, Purge::All);
    usage.await.unwrap().messages
}

#[tokio::test]
async fn pop3_lists_and_removes_only_in_the_inbox() {
    let node = TestNode::new().await;
    node.file_a_message().await;

    let replies = node.pop3().await.send("STAT\r\nDELE 1\r\nQUIT\r\n").await;

    assert!(replies.starts_with("+OK 1 "), "{replies}");
    assert_eq!(node.contents().await, contents("Work: filed"));
}

#[tokio::test]
async fn retention_removes_only_in_the_inbox_and_a_move_resets_the_age() {
    let node = TestNode::adjusted(Arc::new(MemoryStore::new()), |options| {
        let days = Days(NonZeroU32::new(10).unwrap());
        options.pop3.retention.mode = RetentionMode::Remove;
        options.pop3.retention.min_age = days;
        options.pop3.retention.standard.age = Some(days);
    });
    let node = Box::pin(node).await;
    node.file_a_message().await.append_to("Sent", "back").await;

    pass_days(&node, 8).await;
    let mut imap = node.select().await;
    imap.ok("SELECT Sent").await;
    imap.ok("MOVE 1 INBOX").await;
    pass_days(&node, 8).await;

    assert_eq!(node.contents().await, contents("INBOX: back; Work: filed"));
}

#[tokio::test]
async fn the_trash_of_each_folder_expires_and_can_be_emptied() {
    let node = TestNode::new().await;
    let administration = &node.services.administration;
    administration.set_trash_days(2).await.unwrap();
    pass_days(&node, 1).await;

    node.file_a_message().await.ok("DELETE Work").await;
    assert_eq!(trashed(&node).await, 1);
    pass_days(&node, 4).await;
    assert_eq!(trashed(&node).await, 0);

    node.file_a_message().await.ok("DELETE Work").await;
    let owner = TrashOwner::Account(address("bob"));
    let emptied = administration.empty_trash(owner, Purge::All).await;
    assert_eq!(emptied.unwrap().messages, 1);
    assert_eq!(trashed(&node).await, 0);
}

#[tokio::test]
async fn the_trace_follows_a_message_through_its_moves() {
    let node = TestNode::with_mail(&["one"]).await;
    let id = node.store.list(node.bob.inbox()).await.unwrap()[0].id;
    let trace = async || {
        assert!(node.services.recorder.as_ref().unwrap().flush().await);
        node.services.trace_search.message(id).await.unwrap()
    };
    let mut imap = node.select().await;

    for command in ["MOVE 1 Junk", "SELECT Junk", "MOVE 1 Trash", "SELECT Trash"] {
        imap.ok(command).await;
    }
    let location = &trace().await.locations[0];
    assert!(location.is_listed && location.is_filed);

    for command in ["FETCH 1 BODY[]", "STORE 1 FLAGS \\Deleted", "EXPUNGE"] {
        imap.ok(command).await;
    }
    let trace = trace().await;
    assert!(!trace.locations[0].is_listed);
    let kinds: Vec<_> = trace.events.iter().map(|event| &event.kind).collect();
    let is_complete = matches!(
        kinds[..],
        [
            EventKind::Moved { .. },
            EventKind::Moved { .. },
            EventKind::Removed { .. }
        ]
    );
    assert!(is_complete, "{kinds:?}");
}

#[tokio::test]
async fn a_renamed_account_keeps_its_folders_and_its_old_address_gets_none() {
    let node = TestNode::new().await;
    let mut imap = node.file_a_message().await;
    let validities = [
        imap.validity_of("Work").await,
        imap.validity_of("Sent").await,
    ];

    let administration = &node.services.administration;
    let [bob, rob] = ["bob", "rob"].map(address);
    administration.rename_account(&bob, &rob).await.unwrap();
    administration.remove_alias(&bob).await.unwrap();
    Box::pin(create_account(&node.services, "bob")).await;

    let mut renamed = node.select_as("rob").await;
    assert_eq!(
        renamed.contents().await,
        contents("INBOX: new; Work: filed")
    );
    assert_eq!(renamed.validity_of("Work").await, validities[0]);
    let mut successor = node.select().await;
    assert_eq!(successor.contents().await, contents(""));
    assert_ne!(successor.validity_of("Sent").await, validities[1]);
}

#[tokio::test]
async fn an_administrator_gets_the_inbox_unless_they_name_a_folder() {
    let node = TestNode::new().await;
    node.file_a_message().await;
    let administration = &node.services.administration;
    let bob = address("bob");
    let work = FolderPath {
        address: &bob,
        folder: Some(&"Work".parse().unwrap()),
    };

    let inbox = administration.mailbox(&bob).await.unwrap();
    assert_eq!(inbox.usage.octets, message("new").len() as u64);
    assert_eq!(inbox.quota_usage.used.unwrap().messages, 2);
    let folders = administration.folders(&bob).await.unwrap();
    let counts = folders
        .iter()
        .map(|folder| (folder.name.as_str(), folder.usage.messages));
    let with_mail: Vec<_> = counts.filter(|&(_, count)| count > 0).collect();
    assert_eq!(with_mail, [("INBOX", 1), ("Work", 1)]);

    let id = administration.messages(work, None, 10).await.unwrap()[0].id;
    assert!(administration.message(&bob, id).await.is_err());
    assert!(
        administration
            .remove_messages(&bob, vec![id])
            .await
            .is_err()
    );
    administration
        .remove_messages(work, vec![id])
        .await
        .unwrap();
    assert_eq!(node.contents().await, contents("INBOX: new"));
}

#[tokio::test]
async fn an_export_fails_if_mail_has_gone_to_a_folder_that_it_has_passed() {
    let node = TestNode::new().await;
    let mut imap = node.file_a_message().await;
    let bob = address("bob");
    let export = node
        .services
        .administration
        .export_mailbox(&bob)
        .await
        .unwrap();
    let origins_in = async |place| {
        let messages = export.list(place).await.unwrap().messages.into_iter();
        messages.map(|message| message.attributes.origin_of(message.entry.id))
    };
    let mut exported: HashSet<_> = origins_in(0).await.collect();

    for command in ["MOVE 1 Junk", "SELECT Work", "MOVE 1 INBOX"] {
        imap.ok(command).await;
    }
    exported.extend(origins_in(1).await);
    assert!(export.check_complete(&exported).await.is_err());

    node.deliver(&message("later")).await;
    for command in ["SELECT INBOX", "MOVE 2 Junk"] {
        imap.ok(command).await;
    }
    exported.extend(origins_in(0).await.take(1));
    export.check_complete(&exported).await.unwrap();
}
