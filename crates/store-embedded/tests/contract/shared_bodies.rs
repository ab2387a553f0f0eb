//! Copies of a message share its body: in moves, in an erasure, and when that body is lost.

use std::fs;

use cassmail_mail::{AccountId, Attributes, FolderKey, StandardFolder, UnixTime};
use cassmail_store::folders::{MailFolders as _, RowCopies, RowCopy};
use cassmail_store::{Maildrops as _, Store as _};
use cassmail_store_embedded::MessageOwner;

use crate::test_store::{Mail, STORE_TIMEOUT, TestStore, drain, segments};

const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

impl TestStore {
    async fn archive_of(&self, account: AccountId) -> FolderKey {
        let archive = StandardFolder::Archive.key(account);
        self.store.begin_uids(NOW).await.unwrap();
        self.store.create_folder(account, archive).await.unwrap();
        archive
    }

    async fn move_to(&self, target: FolderKey, mails: &[Mail]) {
        let copy = |(number, mail): (usize, &Mail)| RowCopy {
            original: mail.id,
            id: self.mint(),
            attributes: Attributes::of_new_mail().of_copy(mail.id),
            // Both ways have to count the owners of a body alike.
            replaces_original: number.is_multiple_of(2),
        };
        for portion in mails.chunks(100) {
            let copies = RowCopies {
                source: portion[0].account.inbox(),
                target,
                messages: portion.iter().enumerate().map(copy).collect(),
            };
            self.store.copy_rows(copies).unwrap().await.unwrap();
            self.remove(portion).await;
        }
    }

    async fn assert_folder_has(&self, folder: FolderKey, mails: &[Mail]) {
        let entries = self.store.list(folder).await.unwrap();
        assert_eq!(entries.len(), mails.len());
        for (entry, mail) in entries.iter().zip(mails) {
            let body = self.store.open(folder, entry.id).await.unwrap();
            assert!(drain(body).await.unwrap() == mail.body);
        }
    }
}

#[tokio::test]
async fn a_move_writes_no_body_and_leaves_nothing_to_erase() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let ann = test.account("ann").await;
    let mails = test.deliver_many(ann, 250, 2000).await;
    let archive = test.archive_of(ann).await;
    let test = test.reopen().await;
    let bodies = || Vec::from_iter(segments(folder.path()).iter().flat_map(fs::read));
    let before = bodies();

    test.move_to(archive, &mails).await;

    assert_eq!(test.store.erase().await.unwrap().erased_bytes, 0);
    let test = test.reopen().await;
    assert!(bodies() == before);
    test.assert_folder_has(archive, &mails).await;
    test.assert_sound().await;
}

#[tokio::test]
async fn an_erasure_and_a_backup_keep_the_bodies_of_moved_mail() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(&folder.path().join("data"));
    let ann = test.account("ann").await;
    let mails = test.deliver_many(ann, 20, 40_000).await;
    let archive = test.archive_of(ann).await;
    test.move_to(archive, &mails).await;

    let first = test.store.list(archive).await.unwrap()[0].id;
    let removed = test.store.remove(archive, vec![first], STORE_TIMEOUT);
    assert_eq!(removed.await.unwrap().count(), 1);
    assert!(test.store.erase().await.unwrap().erased_bytes >= 40_000);
    let backup = folder.path().join("backup");
    test.store.backup(backup.clone()).await.unwrap();

    let mut validities = Vec::new();
    for test in [test.crash(), TestStore::open(&backup)] {
        test.assert_folder_has(archive, &mails[1..]).await;
        test.assert_sound().await;
        test.store.begin_uids(NOW).await.unwrap();
        let opened = test.store.open_folder(archive).await.unwrap();
        validities.push(opened.latest().validity());
    }
    assert_ne!(validities[0], validities[1]);
}

#[tokio::test]
async fn a_check_names_the_account_of_a_moved_message_whose_body_is_lost() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let ann = test.account("ann").await;
    let mails = test.deliver_many(ann, 2, 2000).await;
    let archive = test.archive_of(ann).await;
    test.move_to(archive, &mails).await;
    test.store.close().await.unwrap();

    let segment = &segments(folder.path())[0];
    let mut bytes = fs::read(segment).unwrap();
    let place = bytes.len() - 100;
    bytes[place] ^= 1;
    fs::write(segment, bytes).unwrap();

    let report = test.opened_again().unwrap().check().await;
    assert_ne!(report.faults.len(), 0);
    for fault in &report.faults {
        assert_eq!(report.owners_of(fault), [MessageOwner::Mailbox(ann)]);
    }
}
