//! Segments that were truncated, changed or removed while the store was closed or open: damage is
//! reported with file and offset, and damaged bodies are not returned; everything else is served.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::Path;

use cassmail_mail::MessageId;
use cassmail_store::{ErrorKind, Store as _};
use cassmail_store_embedded::CheckFault;
use tempfile::TempDir;

use crate::test_store::{Mail, TestStore, segments};

/// A closed store with some full segments.
async fn closed_store() -> (TempDir, Vec<Mail>) {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let mut mails = test.deliver_many(alice, 150, 16_000).await;
    mails.extend(test.deliver_many(alice, 2, 300_000).await);
    test.store.close().await.unwrap();
    assert!(segments(folder.path()).len() >= 3);
    (folder, mails)
}

/// Opens the store and asserts that exactly the mails that the check reports cannot be read, and
/// that the damage is in this file. Returns the number of damaged mails.
async fn assert_reported(folder: &Path, mails: &[Mail], file: &Path) -> usize {
    let test = TestStore::open(folder);
    let name = file.file_name().unwrap().to_str().unwrap();
    let mut damaged: BTreeSet<MessageId> = BTreeSet::new();
    for fault in test.check().await.faults {
        let text = fault.to_string();
        let CheckFault::Damaged(id, damage) = fault else {
            panic!("{text}");
        };
        assert_eq!(damage.segment, name);
        assert!(
            text.contains(&format!("{name} at {}", damage.offset)),
            "{text}"
        );
        damaged.insert(id);
    }
    for mail in mails {
        match test.read(mail.account, mail.id).await {
            Ok(body) => {
                assert!(body == mail.body);
                assert!(!damaged.contains(&mail.id), "{} is reported", mail.id);
            }
            Err(error) => {
                assert_eq!(error.kind(), ErrorKind::Corrupt);
                assert!(damaged.contains(&mail.id), "{} is not reported", mail.id);
            }
        }
    }
    // The store works like any other.
    let listed = mails.len();
    let new = test.deliver(mails[0].account, 10_000).await;
    assert_eq!(test.ids(mails[0].account).await.len(), listed + 1);
    assert!(test.read(new.account, new.id).await.unwrap() == new.body);
    test.remove(&[new]).await;
    let test = test.reopen().await;
    assert_eq!(test.check().await.faults.len(), damaged.len());
    test.store.close().await.unwrap();
    damaged.len()
}

#[tokio::test]
async fn a_flipped_bit_costs_one_mail() {
    let (folder, mails) = closed_store().await;
    let file = &segments(folder.path())[1];
    let whole = fs::read(file).unwrap();
    for at in [64, 1000, whole.len() / 2, whole.len() - 1] {
        let mut octets = whole.clone();
        octets[at] ^= 0x10;
        fs::write(file, &octets).unwrap();
        assert_eq!(
            assert_reported(folder.path(), &mails, file).await,
            1,
            "at {at}"
        );
    }
}

#[tokio::test]
async fn a_truncated_segment_costs_only_the_mail_after_the_cut() {
    let (folder, mails) = closed_store().await;
    let file = &segments(folder.path())[0];
    let length = fs::metadata(file).unwrap().len();
    for (length, min_damaged, max_damaged) in
        [(length - 1, 1, 1), (length / 2, 20, 40), (0, 50, 75)]
    {
        let cut = OpenOptions::new().write(true).open(file).unwrap();
        cut.set_len(length).unwrap();
        let damaged = assert_reported(folder.path(), &mails, file).await;
        assert!(
            (min_damaged..=max_damaged).contains(&damaged),
            "{damaged} at {length}"
        );
    }
}

#[tokio::test]
async fn a_removed_segment_costs_only_its_own_mail() {
    let (folder, mails) = closed_store().await;
    let file = &segments(folder.path())[0];
    fs::remove_file(file).unwrap();
    let damaged = assert_reported(folder.path(), &mails, file).await;
    assert!((50..=75).contains(&damaged), "{damaged}");
}

#[tokio::test]
async fn garbage_after_the_end_of_a_segment_costs_no_mail() {
    let (folder, mails) = closed_store().await;
    for file in segments(folder.path()) {
        let mut end = OpenOptions::new().append(true).open(&file).unwrap();
        end.write_all(&[0xa5; 5000]).unwrap();
        drop(end);
    }
    let first = &segments(folder.path())[0];
    assert_eq!(assert_reported(folder.path(), &mails, first).await, 0);
}

#[tokio::test]
async fn a_file_that_is_no_segment_is_left_alone() {
    let (folder, mails) = closed_store().await;
    let stray = folder.path().join("bodies").join("notes.txt");
    fs::write(&stray, "mine").unwrap();
    let first = &segments(folder.path())[0];
    assert_eq!(assert_reported(folder.path(), &mails, first).await, 0);
    assert_eq!(fs::read(&stray).unwrap(), b"mine");
}

/// The cleaner copies the live messages of a damaged segment and skips the damage.
#[tokio::test]
async fn damage_does_not_stop_maintenance() {
    let (folder, mails) = closed_store().await;
    let file = &segments(folder.path())[0];
    let mut octets = fs::read(file).unwrap();
    octets[30_000] ^= 1;
    fs::write(file, octets).unwrap();
    let test = TestStore::open(folder.path());
    let many = segments(folder.path()).len();
    test.remove(&mails[3..]).await;
    crate::test_store::until("room is given back", || {
        segments(folder.path()).len() < many
    })
    .await;
    test.assert_has_but_for_damage(&mails[..3], 1).await;
    test.store.close().await.unwrap();
}

/// A segment that is removed while the store is open is reported like one that was removed before.
#[tokio::test]
async fn a_segment_that_is_removed_while_open_does_not_end_the_store() {
    let (folder, mails) = closed_store().await;
    let [first, second, ..] = &segments(folder.path())[..] else {
        panic!("there are more");
    };
    let test = TestStore::open(folder.path());
    fs::remove_file(first).unwrap();
    fs::remove_file(second).unwrap();
    // The first segment is then cleaned, the second one removed.
    test.remove(&mails[..50]).await;
    let new = test.deliver(mails[0].account, 10_000).await;
    test.remove(&mails[70..]).await;
    tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    assert_eq!(test.store.health(), cassmail_store::Health::Healthy);
    assert!(test.read(new.account, new.id).await.unwrap() == new.body);
    test.store.close().await.unwrap();
}

impl TestStore {
    async fn assert_has_but_for_damage(&self, mails: &[Mail], max_damaged: usize) {
        let mut damaged = 0;
        for mail in mails {
            match self.read(mail.account, mail.id).await {
                Ok(body) => assert!(body == mail.body),
                Err(error) => {
                    assert_eq!(error.kind(), ErrorKind::Corrupt);
                    damaged += 1;
                }
            }
        }
        assert!(damaged <= max_damaged, "{damaged}");
    }
}
