//! Folders that are imported from another server, with their flags and UIDs.

mod old_server;

use std::time::Duration;

use cassmail_faulty_store::{At, InjectedFault};
use cassmail_mail::{AccountId, Random};
use cassmail_service::administration::AdministrationError;
use cassmail_service::{OldMailbox, Opening, Vanished};
use cassmail_store::folders::FolderList;
use cassmail_store::{ErrorKind, ReadScope};
use cassmail_store_embedded::{SalvageDestination, salvage};

use self::old_server::OldServer;
use crate::import::{add_ann, with_ann};
use crate::node::{OUTAGE, TestNode, address, create_account, message};
use crate::reply::{between, number_after};

const FAULTS: [InjectedFault; 2] = [OUTAGE, InjectedFault::After(ErrorKind::Indeterminate)];

/// What a client of ann sees, in the form of [`OldServer::overview`].
async fn overview(node: &TestNode) -> Vec<String> {
    let mut imap = node.select_as("ann").await;
    let folders = imap.ok("LIST \"\" *").await;
    let selectable = folders
        .lines()
        .into_iter()
        .filter(|line| !line.contains("Noselect"));
    let mut names: Vec<_> = selectable
        .filter_map(|line| line.trim_end_matches('"').rsplit([' ', '"']).next())
        .collect();
    names.sort_unstable();

    let mut lines = Vec::new();
    for name in names {
        let selected = imap.ok(&format!("EXAMINE {name}")).await.lines().concat();
        let validity = number_after(&selected, "UIDVALIDITY ").unwrap();
        for line in imap.ok("UID FETCH 1:* (FLAGS ENVELOPE)").await.lines() {
            let uid = number_after(line, "UID ").unwrap();
            let subject = between(line, "ENVELOPE (NIL \"", "\"").unwrap();
            let flags = between(line, "FLAGS (", ")").unwrap();
            lines.push(format!("{name} {validity} {uid} {subject} ({flags})"));
        }
    }
    lines
}

async fn with_imported(names: &[&'static str]) -> (TestNode, OldServer) {
    let node = with_ann().await;
    let old = OldServer::with_mail(names);
    old.import(&node, Opening::Now).await.unwrap();
    (node, old)
}

#[tokio::test]
async fn clients_find_the_last_state_of_a_mailbox_that_changes_between_imports_with_faults() {
    for seed in 0..20 {
        let folder = tempfile::tempdir().unwrap();
        for node in TestNode::on_each_store(folder.path()).await {
            add_ann(&node).await;
            let mut random = Random::new(seed);
            let mut old = OldServer::with_mail(&[]);

            for _ in 0..5 {
                node.script.restart();
                let step = At::Operation(random.below_u64(300));
                node.script.fail(step, *random.choose(&FAULTS).unwrap());
                let _may_fail = old.import(&node, Opening::Later).await;

                node.clock.advance(Duration::from_mins(1));
                (0..8).for_each(|_| old.change(&mut random));
            }
            node.script.restart();
            let report = old.import(&node, Opening::Now).await.unwrap();

            assert_eq!(report.renumbered, [], "seed {seed}");
            assert_eq!(overview(&node).await, old.overview(), "seed {seed}");
        }
    }
}

#[tokio::test]
async fn a_last_import_that_fails_at_any_step_can_be_repeated() {
    let old = OldServer::with_mail(&["INBOX", "Gesendet", "Work"]);
    let node = with_ann().await;
    node.script.restart();
    old.import(&node, Opening::Now).await.unwrap();

    for step in 1..=node.script.operations() {
        for fault in FAULTS {
            let node = with_ann().await;
            node.script.restart();
            node.script.fail(At::Operation(step), fault);
            let _may_fail = old.import(&node, Opening::Now).await;

            node.script.restart();
            node.clock.advance(Duration::from_mins(1));
            let report = old.import(&node, Opening::Now).await.unwrap();

            assert_eq!(report.renumbered, [], "{fault:?} at {step}");
            assert_eq!(overview(&node).await, old.overview(), "{fault:?} at {step}");
        }
    }
}

#[tokio::test]
async fn a_folder_with_a_usual_name_takes_the_place_of_the_standard_one() {
    let (node, _) = with_imported(&["Gesendet"]).await;
    let mut imap = node.select_as("ann").await;

    let sent = imap.ok("LIST \"\" (Sent Gesendet)").await;
    assert_eq!(
        sent.lines(),
        ["* LIST (\\HasNoChildren \\Sent) \"/\" Gesendet"]
    );
    assert_eq!(imap.ok("LSUB \"\" Sent").await.lines(), [""; 0]);
    imap.run("DELETE Gesendet").await.assert_no("CANNOT");

    imap.ok("CREATE Sent").await;
    imap.ok("DELETE Sent").await;
}

#[tokio::test]
async fn a_later_import_adds_new_mail_and_undoes_nothing_that_its_owner_has_done() {
    let (node, mut old) = with_imported(&["Work", "Work", "Work"]).await;
    let mut imap = node.select_as("ann").await;
    for command in [
        "RENAME Work Job",
        "SELECT Job",
        "STORE 1 FLAGS (\\Deleted)",
        "STORE 2 FLAGS (\\Answered)",
        "MOVE 3 Archive",
        "EXPUNGE",
    ] {
        imap.ok(command).await;
    }
    let before = overview(&node).await;

    old.deliver("Work");
    let report = old.import(&node, Opening::Now).await.unwrap();

    assert_eq!(report.renumbered, []);
    let after = overview(&node).await;
    let (new, rest) = after.split_last().unwrap();
    assert_eq!(rest, before);
    assert!(new.starts_with("Job "), "{new}");
}

#[tokio::test]
async fn mail_that_arrives_before_the_opening_gets_uids_far_above_the_old_ones() {
    let node = with_ann().await;
    let ann = node
        .services
        .live_status
        .directory
        .account(&address("ann"))
        .await;
    node.deliver_to(ann.unwrap().unwrap(), &message("early"))
        .await
        .unwrap();
    let old = OldServer::with_mail(&["INBOX"]);

    old.import(&node, Opening::Now).await.unwrap();

    let lines = overview(&node).await;
    assert_eq!(lines[0], old.overview()[0]);
    let uid: u32 = lines[1].split(' ').nth(2).unwrap().parse().unwrap();
    assert!(uid > 1_000_000, "{uid}");
}

#[tokio::test]
async fn a_folder_that_has_given_uids_here_keeps_them_and_is_named() {
    let (node, _) = with_imported(&["Work"]).await;
    let before = overview(&node).await;

    let other = OldServer::with_mail(&["Trash", "Work"]);
    let report = other.import(&node, Opening::Now).await.unwrap();

    assert_eq!(report.renumbered, ["Work".parse().unwrap()]);
    assert!(overview(&node).await.contains(&before[0]));
}

async fn uid_next(node: &TestNode) -> u32 {
    let status = node
        .select_as("ann")
        .await
        .ok("STATUS INBOX (UIDNEXT)")
        .await;
    number_after(status.lines()[0], "UIDNEXT ").unwrap()
}

#[tokio::test]
async fn a_second_move_repeats_no_uid_of_a_trial() {
    for old_uids in [0, 500_000_000] {
        let mut old = OldServer::with_mail(&["INBOX"]);
        old.skip_uids("INBOX", old_uids);
        let node = with_ann().await;
        old.import(&node, Opening::Now).await.unwrap();
        let in_trial = uid_next(&node).await;

        let ann = address("ann");
        Box::pin(node.services.administration.remove_account(&ann))
            .await
            .unwrap();
        add_ann(&node).await;
        old.import(&node, Opening::Now).await.unwrap();
        assert_eq!(uid_next(&node).await, in_trial + 1_000_000);

        let other_store = with_ann().await;
        other_store.clock.advance(Duration::from_hours(1));
        old.import(&other_store, Opening::Now).await.unwrap();
        assert_eq!(uid_next(&other_store).await, in_trial + 3600);
    }
}

#[tokio::test]
async fn a_restored_store_hands_over_no_uids_since_it_may_have_done_so_before() {
    let folder = tempfile::tempdir().unwrap();
    let [_, node] = TestNode::on_each_store(folder.path()).await;
    add_ann(&node).await;
    let old = OldServer::with_mail(&["Work"]);
    old.import(&node, Opening::Later).await.unwrap();

    let node = node.restored(folder.path()).await;
    let report = old.import(&node, Opening::Now).await.unwrap();

    assert!(report.renumbered.contains(&"Work".parse().unwrap()));
    let validity = |lines: Vec<String>| lines[0].split(' ').nth(1).map(str::to_owned);
    assert_ne!(validity(overview(&node).await), validity(old.overview()));
}

#[tokio::test]
async fn after_a_restore_an_imported_folder_gives_uids_far_above_those_that_are_forgotten() {
    let folder = tempfile::tempdir().unwrap();
    let [_, node] = TestNode::on_each_store(folder.path()).await;
    add_ann(&node).await;
    let old = OldServer::with_mail(&["INBOX"]);
    old.import(&node, Opening::Now).await.unwrap();
    let in_backup = uid_next(&node).await;

    let node = node.restored(folder.path()).await;

    assert!(uid_next(&node).await > in_backup + 1_000_000);
}

#[tokio::test]
async fn an_import_after_a_salvage_fills_the_folders_again() {
    let folder = tempfile::tempdir().unwrap();
    let [_, node] = TestNode::on_each_store(folder.path()).await;
    add_ann(&node).await;
    let old = OldServer::with_mail(&["INBOX", "Work"]);
    old.import(&node, Opening::Now).await.unwrap();
    node.store.close().await.unwrap();

    salvage(folder.path(), SalvageDestination::Folder).unwrap();
    let node = node.restored(folder.path()).await;
    let report = old.import(&node, Opening::Now).await.unwrap();

    assert_eq!(report.renumbered.len(), 2);
    let ann = AccountId::of(&address("ann"), 1);
    let list = FolderList::read(&*node.store, ann, ReadScope::Complete)
        .await
        .unwrap();
    for name in ["INBOX", "Work"] {
        let key = list.shown()[&name.parse().unwrap()];
        assert_eq!(node.store.list(key).await.unwrap().len(), 1, "{name}");
    }
}

#[tokio::test]
async fn uids_that_would_leave_no_room_for_new_mail_are_not_kept() {
    let node = with_ann().await;
    let mut old = OldServer::with_mail(&["INBOX"]);
    old.skip_uids("INBOX", 2_000_000_000);

    let report = old.import(&node, Opening::Now).await.unwrap();

    assert_eq!(report.renumbered, ["INBOX".parse().unwrap()]);
    assert_eq!(uid_next(&node).await, 2);
}

#[tokio::test]
async fn no_second_folder_gets_the_uidvalidity_of_an_imported_one() {
    let (node, mut old) = with_imported(&["Work"]).await;
    old.rename("Work", "Job");
    node.clock.advance(Duration::from_mins(1));

    let report = old.import(&node, Opening::Now).await.unwrap();

    assert_eq!(report.renumbered, ["Job".parse().unwrap()]);
}

#[tokio::test]
async fn a_list_without_folders_removes_nothing_that_may_have_been_filed() {
    let node = with_ann().await;
    let old = OldServer::with_mail(&["INBOX"]);
    old.import(&node, Opening::Later).await.unwrap();
    let empty_inbox = OldMailbox {
        is_whole: true,
        vanished: Some(Vanished::Remove),
        ..OldMailbox::default()
    };

    let importer = &node.services.importer;
    let ann = address("ann");
    importer.begin(&ann, &empty_inbox).await.unwrap();
    importer.end(&ann, Opening::Now).await.unwrap();

    assert_eq!(overview(&node).await, old.overview());
}

#[tokio::test]
async fn an_open_mailbox_takes_folders_only_when_the_old_server_has_stopped() {
    let node = TestNode::new().await;
    create_account(&node.services, "ann").await;
    let old = OldServer::with_mail(&["INBOX", "Work"]);

    let early = old.import(&node, Opening::Later).await;
    assert!(matches!(early, Err(AdministrationError::EarlyImport(_))));

    old.import(&node, Opening::Now).await.unwrap();
    assert_eq!(overview(&node).await, old.overview());
}

#[tokio::test]
async fn a_uid_that_a_restored_server_gives_again_hides_no_message() {
    let snapshot = OldServer::with_mail(&["Work"]);
    let [mut before, mut restored] = [snapshot.clone(), snapshot];
    before.deliver("Work");
    let node = with_ann().await;
    before.import(&node, Opening::Now).await.unwrap();

    restored.deliver("INBOX");
    restored.deliver("Work");
    restored.import(&node, Opening::Now).await.unwrap();

    let lines = overview(&node).await;
    assert_eq!(
        lines.iter().filter(|line| line.starts_with("Work")).count(),
        3
    );
}
