//! The zeros that the writer writes after the last record are no data: not for a backup, not for
//! recovery, and not for salvage.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use cassmail_mail::AccountId;
use cassmail_store::Store as _;
use cassmail_store_embedded::SalvageDestination;
use cassmail_store_embedded::salvage;

use crate::test_store::{Mail, TestStore, segments, until};

/// An offset after the messages of these tests, and within the zeros that follow them.
const MARK_OFFSET: u64 = 100_000;

/// Delivers two small messages, and waits until zeros have replaced a mark after them.
async fn store_with_zeros(folder: &Path) -> (TestStore, AccountId, Vec<Mail>) {
    let test = TestStore::open(folder);
    let alice = test.account("alice").await;
    let mut mails = vec![test.deliver(alice, 3000).await];
    let mut options = fs::File::options();
    let head = options.read(true).write(true).open(&segments(folder)[0]);
    let head = head.unwrap();
    head.write_all_at(b"mark", MARK_OFFSET).unwrap();
    mails.push(test.deliver(alice, 3000).await);
    until("zeros are written", || {
        let mut found = [1; 4];
        head.read_exact_at(&mut found, MARK_OFFSET).unwrap();
        found == [0; 4]
    })
    .await;
    (test, alice, mails)
}

fn size_of_segments(folder: &Path) -> u64 {
    let files = segments(folder).into_iter();
    files.map(|path| path.metadata().unwrap().len()).sum()
}

#[tokio::test]
async fn a_backup_and_a_closed_store_have_no_zeros() {
    let folder = tempfile::tempdir().unwrap();
    let (data, copy) = (folder.path().join("data"), folder.path().join("copy"));
    let (test, alice, mails) = store_with_zeros(&data).await;
    test.store.backup(copy.clone()).await.unwrap();
    test.store.close().await.unwrap();
    assert!(size_of_segments(&copy) < 7000);
    assert_eq!(size_of_segments(&data), size_of_segments(&copy));
    let restored = TestStore::open(&copy);
    restored.assert_has(alice, &mails).await;
    restored.store.close().await.unwrap();
}

#[tokio::test]
async fn recovery_keeps_all_mail_and_frees_the_zeros() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice, mails) = store_with_zeros(folder.path()).await;
    let test = test.crash();
    assert!(size_of_segments(folder.path()) < 7000);
    test.assert_has(alice, &mails).await;
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn salvage_does_not_report_zeros_as_damage() {
    let folder = tempfile::tempdir().unwrap();
    let (test, _, _) = store_with_zeros(folder.path()).await;
    test.store.abandon();
    let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    assert_eq!((report.messages, report.incomplete), (2, 0));
    assert!(report.damage.is_empty(), "{:?}", report.damage);
}
