//! The backup that is made before the format of a store changes.

use std::fs;
use std::path::{Path, PathBuf};

use cassmail_mail::UnixTime;
use cassmail_store::Store as _;
use cassmail_store_embedded::Codec;

use crate::queue::queue;
use crate::test_store::{TestStore, owner};

const DAY: u64 = 24 * 60 * 60 * 1_000_000;

pub(crate) fn backup_in(folder: &Path) -> PathBuf {
    folder.join(format!("backup/before-{}", env!("CARGO_PKG_VERSION")))
}

/// The time that the file system gives to what is written now.
fn now(folder: &Path) -> u64 {
    let modified = fs::metadata(folder).unwrap().modified().unwrap();
    let since = modified.duration_since(std::time::UNIX_EPOCH).unwrap();
    u64::try_from(since.as_micros()).unwrap()
}

/// An older program opens format 1 alone.
#[tokio::test]
async fn the_store_is_backed_up_before_its_format_changes() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let mails = test.deliver_many(alice, 20, 100_000).await;
    let backup = backup_in(folder.path());
    assert!(!backup.exists());
    assert_eq!(test.store.format(), (1, "every version"));
    let queueing = (0..4).map(|_| queue(&test, vec![owner(alice)], 5000));
    futures_util::future::join_all(queueing).await;
    assert_eq!(test.store.format().0, 2);

    let format = fs::read_to_string(backup.join("FORMAT")).unwrap();
    assert!(format.contains("\nformat 1\n"), "{format}");
    let old = TestStore::open(&backup);
    old.assert_has(alice, &mails).await;
    old.assert_sound().await;
    old.store.close().await.unwrap();
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn the_first_body_with_zstd_raises_the_format_and_stays_readable_without_it() {
    for size in [5000, 1_000_000] {
        let folder = tempfile::tempdir().unwrap();
        let mut test = TestStore::open(folder.path());
        let alice = test.account("alice").await;
        test.options.codec = Codec::Zstd;
        let mut test = test.reopen().await;
        assert_eq!(test.store.format().0, 1);
        let mails = test.deliver_many(alice, 2, size).await;
        test.options.codec = Codec::Plain;
        let test = test.crash();
        assert_eq!(test.store.format().0, 3);
        assert!(backup_in(folder.path()).exists());
        test.assert_has(alice, &mails).await;
        test.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn only_backups_of_a_format_are_removed_after_seven_days() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    queue(&test, vec![owner(alice)], 5000).await;
    let backup = backup_in(folder.path());
    // With a short path for its data, an administrator may have put others there.
    let other = folder.path().join("backup/before-2027-move");
    fs::create_dir(&other).unwrap();
    let made = now(&backup);
    for (days, is_there) in [(0, true), (6, true), (8, false)] {
        let now = UnixTime::from_micros(made + days * DAY);
        test.store.remove_format_backups(now).await.unwrap();
        assert_eq!(backup.exists(), is_there, "after {days} days");
    }
    assert!(other.exists());
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn a_backup_of_an_administrator_with_the_same_name_is_neither_replaced_nor_removed() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let backup = backup_in(folder.path());
    fs::create_dir_all(&backup).unwrap();
    fs::write(backup.join("notes"), "mine").unwrap();
    queue(&test, vec![owner(alice)], 5000).await;
    let now = UnixTime::from_micros(now(&backup) + 8 * DAY);
    test.store.remove_format_backups(now).await.unwrap();
    assert_eq!(fs::read(backup.join("notes")).unwrap(), b"mine");
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn a_full_disk_ends_the_backup_of_a_format() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    queue(&test, vec![owner(alice)], 5000).await;
    let backup = backup_in(folder.path());
    let now = UnixTime::from_micros(now(&backup));
    test.store.set_low_water(u64::MAX);
    test.store.remove_format_backups(now).await.unwrap();
    assert!(!backup.exists());
    assert!(!folder.path().join("backup").exists());
    test.store.close().await.unwrap();
}

/// Mail matters more than the way back.
#[tokio::test]
async fn a_backup_that_fails_delays_no_mail() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    fs::write(
        folder.path().join("backup"),
        "a file in place of the folder",
    )
    .unwrap();
    queue(&test, vec![owner(alice)], 5000).await;
    assert_eq!(test.store.format().0, 2);
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn a_second_new_format_keeps_the_backup_from_before_the_first() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    queue(&test, Vec::new(), 100).await;
    cassmail_store::trash::put_trash_days(&*test.store, 1)
        .await
        .unwrap();
    for (folder, format) in [
        (folder.path(), "format 4"),
        (&backup_in(folder.path()), "format 1"),
    ] {
        assert!(
            fs::read_to_string(folder.join("FORMAT"))
                .unwrap()
                .contains(format)
        );
    }
    test.store.close().await.unwrap();
}
