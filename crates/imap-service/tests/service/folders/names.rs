//! CREATE, RENAME, DELETE and subscriptions.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::FolderKey;
use cassmail_store::ReadScope;
use cassmail_store::folders::{
    FolderEntry, FolderList, MAX_FOLDERS, add_folder, put_folder_entries,
};

use super::{append_to, contents};
use crate::node::{TestNode, message};

const STANDARD_NAMES: [&str; 6] = ["INBOX", "Archive", "Drafts", "Junk", "Sent", "Trash"];

async fn stored_list(node: &TestNode) -> FolderList {
    let list = FolderList::read(&*node.store, node.bob, ReadScope::Local);
    list.await.unwrap()
}

#[tokio::test]
async fn the_standard_folders_are_listed_from_the_start_and_written_at_their_first_use() {
    let node = TestNode::new().await;
    let mut imap = node.select().await;

    assert_eq!(imap.names("LIST \"\" *").await, STANDARD_NAMES);
    assert_eq!(imap.names("LSUB \"\" *").await, STANDARD_NAMES);
    let special = imap.ok("LIST (SPECIAL-USE) \"\" *").await;
    assert_eq!(special.lines().len(), 5);
    assert_eq!(special.count_lines_with("\\Sent"), 1);
    assert!(stored_list(&node).await.entries().is_empty());

    imap.append_to("Sent", "one").await;
    assert_eq!(stored_list(&node).await.entries().len(), 1);
    for command in ["DELETE Sent", "RENAME Sent Old", "DELETE inbox"] {
        imap.run(command).await.assert_no("CANNOT");
    }
    imap.run("CREATE Trash").await.assert_no("ALREADYEXISTS");
}

#[tokio::test]
async fn a_renamed_folder_keeps_its_mail_its_validity_and_the_folders_below_it() {
    let folder = tempfile::tempdir().unwrap();
    for node in TestNode::on_each_store(folder.path()).await {
        let mut imap = node.file_a_message().await;
        imap.ok("CREATE Work/Entw&APw-rfe/2026").await;
        imap.append_to("Work/Entw&APw-rfe/2026", "deep").await;
        let validity = imap.validity_of("Work").await;
        let mut other = node.select().await;
        other.ok("SELECT Work").await;

        imap.ok("RENAME Work Archive/Job").await;

        let expected = "INBOX: new; Archive/Job: filed; Archive/Job/Entw&APw-rfe/2026: deep";
        assert_eq!(node.contents().await, contents(expected));
        assert_eq!(imap.validity_of("Archive/Job").await, validity);
        assert_eq!(other.ok("FETCH 1 BODY[]").await.literals().len(), 1);
        other.run("SELECT Work").await.assert_no("NONEXISTENT");
        node.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_name_that_is_used_again_has_another_validity_and_no_mail() {
    for command in ["DELETE Work", "RENAME Work Old"] {
        let node = TestNode::new().await;
        let mut imap = node.file_a_message().await;
        let validity = imap.validity_of("Work").await;

        imap.ok(command).await;
        imap.run("COPY 1 Work").await.assert_no("TRYCREATE");
        let upload = append_to("Work", &message("late"));
        imap.run(&upload).await.assert_no("TRYCREATE");
        imap.ok("CREATE Work").await;

        assert!(imap.validity_of("Work").await > validity);
        assert!(!node.contents().await.contains_key("Work"));
    }
}

#[tokio::test]
async fn a_deleted_folder_leaves_the_folders_below_it() {
    let node = TestNode::new().await;
    let mut imap = node.file_a_message().await;
    imap.ok("CREATE Work/2026").await;
    imap.append_to("Work/2026", "deep").await;

    imap.ok("DELETE Work").await;

    let listed = imap.ok("LIST \"\" Work").await;
    assert_eq!(listed.count_lines_with("\\Noselect \\HasChildren"), 1);
    let expected = contents("INBOX: new; Work/2026: deep");
    assert_eq!(node.contents().await, expected);
}

#[tokio::test]
async fn a_folder_that_is_deleted_during_an_upload_is_back_with_its_ok() {
    let node = TestNode::new().await;
    let mut uploading = node.select().await;
    let mut deleting = node.select().await;
    deleting.ok("CREATE Work").await;
    let text = message("late");

    let continuation = uploading
        .send(&format!("a APPEND Work {{{}}}\r\n", text.len()))
        .await;
    assert!(continuation.starts_with("+ "), "{continuation}");
    deleting.ok("DELETE Work").await;
    deleting.ok("LIST \"\" *").await;
    let completion = uploading.send(&format!("{text}\r\n")).await;
    assert!(completion.starts_with("a OK "), "{completion}");

    deleting.ok("SELECT Work").await;
    assert_eq!(node.contents().await, contents("Work: late"));
}

#[tokio::test]
async fn a_deleted_folder_is_listed_again_within_an_hour_after_it_has_got_mail() {
    let node = TestNode::new().await;
    let mut imap = node.file_a_message().await;
    let work = stored_list(&node).await.keys().last().unwrap();
    imap.ok("DELETE Work").await;
    assert_eq!(node.contents().await, contents("INBOX: new"));
    imap.ok("CREATE Work").await;

    node.store_in(work, &message("late")).await.unwrap();
    node.clock.advance(Duration::from_hours(1));

    let expected = contents("INBOX: new; Work (2): late");
    assert_eq!(node.contents().await, expected);
}

#[tokio::test]
async fn a_numbered_name_keeps_its_folder_when_a_namesake_is_deleted_or_renamed() {
    for command in ["DELETE Work", "RENAME Work Job"] {
        let node = TestNode::new().await;
        let mut imap = node.select().await;
        for (serial, subject) in (100..).zip(["oldest", "older", "newest"]) {
            let entry = FolderEntry::named("Work".parse().unwrap());
            let folder = FolderKey::new(node.bob, serial, &entry.name);
            add_folder(&*node.store, node.bob, folder, entry)
                .await
                .unwrap();
            node.store_in(folder, &message(subject)).await.unwrap();
        }
        let expected = "Work: newest; Work (2): oldest; Work (3): older";
        assert_eq!(node.contents().await, contents(expected));

        imap.run(command).await.assert_no("INUSE");
        imap.ok(command).await;
        imap.run(command).await.assert_no("NONEXISTENT");
        imap.ok("DELETE \"Work (2)\"").await;

        let mut found = node.contents().await;
        found.remove("Job");
        assert_eq!(found, contents("Work (3): older"));
    }
}

#[tokio::test]
async fn the_entry_of_a_deleted_folder_goes_after_forty_days() {
    let node = TestNode::new().await;
    let mut imap = node.file_a_message().await;
    imap.ok("CREATE Newer").await;
    imap.ok("DELETE Work").await;

    for (days, entries) in [(39, 2), (1, 1)] {
        node.clock.advance(Duration::from_hours(24 * days));
        node.select().await.ok("LIST \"\" *").await;
        assert_eq!(stored_list(&node).await.entries().len(), entries);
    }
}

#[tokio::test]
async fn a_folder_that_another_node_has_created_in_the_same_second_is_renamed_to_a_new_validity() {
    let node = TestNode::new().await;
    let mut imap = node.file_a_message().await;
    let work = stored_list(&node).await.keys().last().unwrap();
    let name = "Twin".parse().unwrap();
    let twin = FolderKey::new(node.bob, work.serial_in(node.bob), &name);
    let added = add_folder(&*node.store, node.bob, twin, FolderEntry::named(name));
    added.await.unwrap();
    imap.append_to("Twin", "other").await;
    let validity = imap.validity_of("Work").await;

    imap.ok("DELETE Work").await;
    imap.ok("RENAME Twin Work").await;

    assert!(imap.validity_of("Work").await > validity);
    assert_eq!(node.contents().await, contents("INBOX: new; Work: other"));
}

#[tokio::test]
async fn a_subscription_belongs_to_its_name() {
    let node = TestNode::new().await;
    let mut imap = node.file_a_message().await;

    imap.ok("SUBSCRIBE Work").await;
    imap.ok("UNSUBSCRIBE Junk").await;
    imap.ok("RENAME Work Job").await;

    let mut other = node.select().await;
    let subscribed = other.ok("LIST (SUBSCRIBED) \"\" (J* W*)").await;
    let [line] = subscribed.lines()[..] else {
        panic!("{subscribed:?}");
    };
    assert!(line.contains("\\NonExistent") && line.contains("Work"));
}

#[tokio::test]
async fn a_name_or_a_number_of_folders_beyond_its_limit_is_refused() {
    let node = TestNode::new().await;
    let mut imap = node.select().await;
    let longest = "x".repeat(512);
    imap.ok(&format!("CREATE {longest}")).await;
    let longer = format!("CREATE {longest}x");
    imap.run(&longer).await.assert_no("LIMIT");

    let entry = |serial: u32| {
        let entry = FolderEntry::named(format!("f{serial}").parse().unwrap());
        (FolderKey::new(node.bob, serial, &entry.name), Some(entry))
    };
    let others = MAX_FOLDERS - STANDARD_NAMES.len() - 2;
    let entries: BTreeMap<_, _> = (100..).take(others).map(entry).collect();
    let written = put_folder_entries(&*node.store, node.bob, entries);
    written.await.unwrap();

    imap.ok("CREATE last").await;
    imap.run("CREATE more").await.assert_no("LIMIT");
    assert_eq!(imap.names("LIST \"\" *").await.len(), MAX_FOLDERS);
    imap.ok("DELETE f100").await;
    imap.ok("CREATE more").await;
}
