//! `mailbox restore`.

use super::{Move, letter};
use crate::directory::{ALONE, SERVED};
use crate::mailbox::{deliver, mx};

#[test]
fn removed_messages_are_restored_once_with_new_unique_ids() {
    for target in [SERVED, ALONE] {
        let mut ann = Move::new(target);
        let mbox = ann.mbox("in", &["a", "b", "c"].map(|id| (id, letter(id))));
        ann.import(&["--mbox", &mbox, "--final"]).done();
        let (ids, texts, backup) = (ann.field("id"), ann.texts(), ann.path("backup"));
        ann.server.run(&["store", "backup", &backup]).done();
        ann.mailbox("remove", &[&ids[1], &ids[2]]).done();
        ann.server
            .run(&["account", "rename", &ann.address, "anne@here.example"])
            .done();
        ann.address = "anne@here.example".to_owned();
        let restore =
            |more: &[&str]| ann.mailbox("restore", &[&["--from", &backup], more].concat());

        let listed = restore(&["--dry-run"]);
        let listed: Vec<_> = listed.done().lines().map(|line| &line[..26]).collect();
        assert_eq!(listed, ids[1..]);
        restore(&[&ids[1], &"0".repeat(26)]).says(1, "is not in this backup");
        assert!(
            restore(&[&ids[1]])
                .done()
                .ends_with(": 1 message restored, 0 here already\n")
        );
        assert!(
            restore(&[])
                .done()
                .ends_with(": 1 message restored, 2 here already\n")
        );
        assert!(
            restore(&[])
                .done()
                .ends_with(": 0 messages restored, 3 here already\n")
        );
        assert_eq!(ann.texts(), texts);
        let unique_ids = ann.field("uidl");
        assert!(unique_ids[0] == "a" && unique_ids[1] != "b" && unique_ids[2] != "c");

        // A mail program has fetched and removed one.
        ann.mailbox("remove", &[&ann.field("id")[2]]).done();
        restore(&[]).says(0, "1 message left out: restored before");
        restore(&["--again"]).done();
        assert_eq!(ann.texts(), texts);
        assert_ne!(ann.field("uidl")[2], unique_ids[2]);
        assert!(!ann.server.path("backup/ballast").exists());
    }
}

#[test]
fn an_account_that_was_created_again_gets_the_mail_of_the_removed_one() {
    let ann = Move::new(SERVED);
    ann.import(&["--mbox", &ann.mbox("in", &[("a", letter("a"))])])
        .done();
    let (texts, backup) = (ann.texts(), ann.path("backup"));
    ann.server.run(&["store", "backup", &backup]).done();
    ann.server
        .run(&["account", "remove", &ann.address, "--yes"])
        .done();
    crate::directory::add(&ann.server, &ann.address);
    ann.mailbox("restore", &["--from", &backup])
        .says(1, "add --from-removed-account");
    assert!(ann.list().is_empty());
    ann.mailbox("restore", &["--from", &backup, "--from-removed-account"])
        .done();
    assert_eq!(ann.texts(), texts);
}

#[test]
fn the_mail_of_a_renamed_account_is_not_given_to_the_next_owner_of_its_address() {
    let ann = Move::new(SERVED);
    ann.import(&["--mbox", &ann.mbox("in", &[("a", letter("a"))])])
        .done();
    let backup = ann.path("backup");
    ann.server.run(&["store", "backup", &backup]).done();
    ann.server
        .run(&["account", "rename", &ann.address, "anne@here.example"])
        .done();
    ann.server.run(&["alias", "remove", &ann.address]).done();
    crate::directory::add(&ann.server, &ann.address);
    ann.mailbox("restore", &["--from", &backup, "--from-removed-account"])
        .says(1, "the account that is now anne@here.example");
    assert!(ann.list().is_empty());
}

#[test]
fn a_folder_that_is_no_backup_is_refused_and_not_changed() {
    let ann = Move::new(SERVED);
    ann.mailbox("restore", &["--from", &ann.path("none")])
        .says(69, "finds no backup in");
    assert!(!ann.server.path("none").exists());
    ann.mailbox("restore", &["--from", &ann.path("data")])
        .says(69, "in use, as a data folder or by another restore");
}

#[test]
fn a_message_is_restored_once_from_backups_before_and_after_its_restore() {
    let mut bob = Move::new(SERVED);
    bob.address = "bob@here.example".to_owned();
    deliver(mx(&mut bob.server), "new");
    let (texts, backups) = (bob.texts(), ["monday", "tuesday"].map(|day| bob.path(day)));
    for backup in &backups {
        bob.server.run(&["store", "backup", backup]).done();
        bob.mailbox("remove", &[&bob.field("id")[0]]).done();
        bob.mailbox("restore", &["--from", backup]).done();
    }
    bob.mailbox("restore", &["--from", &backups[0], "--again"])
        .done();
    assert_eq!(bob.texts(), texts);
}

#[test]
fn a_full_domain_gets_mail_back_from_a_backup_but_no_account() {
    let ann = Move::new(SERVED);
    ann.import(&["--mbox", &ann.mbox("in", &[("a", letter("a"))])])
        .done();
    let (run, backup) = (|words: &[&str]| ann.server.run(words), ann.path("backup"));
    run(&["store", "backup", &backup]).done();
    run(&["domain", "caps", "here.example", "--accounts", "1"]).done();
    ann.mailbox("remove", &[&ann.field("id")[0]]).done();
    ann.mailbox("restore", &["--from", &backup]).done();
    assert_eq!(ann.texts().len(), 1);
    run(&["account", "remove", &ann.address, "--yes"]).done();
    ann.mailbox("restore", &["--from", &backup])
        .says(1, "does not exist");
}
