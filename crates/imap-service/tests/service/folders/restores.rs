//! Restores from the trash and from a backup.

use std::sync::Arc;
use std::time::Duration;

use cassmail_service::administration::mail::TrashOwner;
use cassmail_service::{RestoreRequest, TrashRestore};
use cassmail_store::Store as _;
use cassmail_store::trash::Purge;
use cassmail_store_embedded::{Embedded, Options};
use tempfile::TempDir;

use super::contents;
use crate::connection::Imap;
use crate::node::{TestNode, address, create_account};

/// A node with filed mail, and a backup of it.
struct Scene {
    node: TestNode,
    imap: Imap,
    backup: Embedded,
    _folder: TempDir,
}

impl Scene {
    async fn new() -> Self {
        Self::after(&[]).await
    }

    /// The backup is made after these commands.
    async fn after(commands: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let store = Embedded::open(&Options::small(folder.path().join("data")));
        let store = Arc::new(store.unwrap());
        let node = TestNode::over(store.clone()).await;
        let mut imap = node.file_a_message().await;
        for command in commands {
            imap.ok(command).await;
        }

        let backup = folder.path().join("backup");
        store.backup(backup.clone()).await.unwrap();
        Self {
            node,
            imap,
            backup: Embedded::open(&Options::small(&backup)).unwrap(),
            _folder: folder,
        }
    }

    /// Restores twice, since the second time has to change nothing.
    async fn assert_restores(self, request: &RestoreRequest, expected: &str) {
        let bob = address("bob");
        for _ in 0..2 {
            self.node.clock.advance(Duration::from_secs(1));
            let importer = &self.node.services.importer;
            let restoring = importer.restore(&bob, &self.backup, request);
            Box::pin(restoring).await.unwrap();
            assert_eq!(self.node.contents().await, contents(expected));
        }
        self.backup.close().await.unwrap();
        self.node.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_backup_doubles_no_mail_that_was_moved_since() {
    let mut scene = Scene::new().await;
    for command in ["MOVE 1 Archive", "SELECT Work", "MOVE 1 INBOX"] {
        scene.imap.ok(command).await;
    }

    let expected = "Archive: new; INBOX: filed";
    scene
        .assert_restores(&RestoreRequest::default(), expected)
        .await;
}

#[tokio::test]
async fn a_backup_brings_a_deleted_folder_back_under_its_saved_name() {
    let mut scene = Scene::new().await;
    scene.imap.ok("RENAME Work Trash/Work").await;
    scene.imap.ok("DELETE Trash/Work").await;

    let expected = "INBOX: new; Work: filed";
    scene
        .assert_restores(&RestoreRequest::default(), expected)
        .await;
}

#[tokio::test]
async fn a_backup_gives_the_folders_of_a_removed_account_to_its_successor() {
    let scene = Scene::new().await;
    let services = &scene.node.services;
    let bob = address("bob");
    services.administration.remove_account(&bob).await.unwrap();
    Box::pin(create_account(services, "bob")).await;

    let request = RestoreRequest {
        from_removed_account: true,
        ..RestoreRequest::default()
    };
    scene
        .assert_restores(&request, "INBOX: new; Work: filed")
        .await;
}

#[tokio::test]
async fn the_trash_gives_mail_back_to_its_folder_with_its_flags() {
    let folder = tempfile::tempdir().unwrap();
    for node in TestNode::on_each_store(folder.path()).await {
        let administration = &node.services.administration;
        administration.set_trash_days(14).await.unwrap();
        let mut imap = node.file_a_message().await;
        imap.append_to("Drafts", "draft").await;
        imap.ok("SELECT Drafts").await;
        imap.ok("STORE 1 FLAGS (\\Draft \\Deleted)").await;
        imap.ok("EXPUNGE").await;
        imap.ok("DELETE Work").await;
        assert_eq!(node.contents().await, contents("INBOX: new"));

        let bob = address("bob");
        let all = TrashRestore::default();
        let restoring = node.services.importer.restore_trash(&bob, &all);
        assert_eq!(Box::pin(restoring).await.unwrap().restored, 2);

        let expected = contents("Drafts: draft; INBOX: new; Work: filed");
        assert_eq!(node.contents().await, expected);
        assert_eq!(imap.names("LSUB \"\" W*").await, ["Work"]);
        imap.ok("SELECT Drafts").await;
        let flags = imap.ok("FETCH 1 FLAGS").await;
        assert_eq!(flags.lines(), ["* 1 FETCH (FLAGS (\\Draft))"]);

        let usage = administration.trash_usage(TrashOwner::All, Purge::All);
        assert_eq!(usage.await.unwrap().messages, 2);
        node.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_moved_message_stands_for_only_one_of_its_saved_copies() {
    let mut scene = Scene::after(&["COPY 1 Work"]).await;
    for command in ["MOVE 1 Archive", "DELETE Work"] {
        scene.imap.ok(command).await;
    }

    let expected = "Archive: new; Work: filed new";
    scene
        .assert_restores(&RestoreRequest::default(), expected)
        .await;
}

#[tokio::test]
async fn the_trash_gives_a_copy_back_once_and_takes_no_name_from_another_folder() {
    let node = TestNode::with_mail(&["one"]).await;
    node.services
        .administration
        .set_trash_days(14)
        .await
        .unwrap();
    let mut imap = node.select().await;
    let run = async |imap: &mut Imap, commands: &[&str]| {
        for command in commands {
            node.clock.advance(Duration::from_secs(1));
            imap.ok(command).await;
        }
        let bob = address("bob");
        let all = TrashRestore::default();
        let restoring = node.services.importer.restore_trash(&bob, &all);
        Box::pin(restoring).await.unwrap();
    };

    let commands = [
        "CREATE B",
        "CREATE A",
        "COPY 1 A",
        "COPY 1 B",
        "DELETE A",
        "RENAME B A",
    ];
    run(&mut imap, &commands).await;
    assert_eq!(
        node.contents().await,
        contents("INBOX: one; A: one; A (2): one")
    );

    run(&mut imap, &["SELECT \"A (2)\"", "MOVE 1 Archive"]).await;
    assert_eq!(
        node.contents().await,
        contents("INBOX: one; A: one; Archive: one")
    );
}
