//! UIDVALIDITY changes whenever a UID could name another message: after a restore, a salvage and
//! a reinstallation.

use std::fs;
use std::path::Path;

use cassmail_mail::{AccountId, Attributes, FolderView, UnixTime};
use cassmail_store::Store as _;
use cassmail_store::folders::MailFolders as _;
use cassmail_store_embedded::SalvageDestination;
use cassmail_store_embedded::salvage;

use crate::test_store::{TestStore, contents};

/// Restores follow each other within seconds, since the epoch must tell even those apart.
fn second(number: u64) -> UnixTime {
    UnixTime::from_secs(1_800_000_000 + number)
}

/// A store with an account and two messages, which has not served IMAP.
async fn store_with_mail(folder: &Path) -> (TestStore, AccountId) {
    let test = TestStore::open(folder);
    let alice = test.account("alice").await;
    test.deliver_many(alice, 2, 1000).await;
    (test, alice)
}

/// The view of the first login after a store is opened.
async fn first_view(folder: &Path, account: AccountId, now: UnixTime) -> FolderView {
    let test = TestStore::open(folder);
    let view = test.view(account, now).await;
    test.store.close().await.unwrap();
    view
}

/// Compares all but the versions, which count only within one process.
#[track_caller]
fn assert_same(found: &FolderView, expected: &FolderView) {
    assert_eq!(found.validity(), expected.validity());
    assert_eq!(found.uid_next(), expected.uid_next());
    assert_eq!(found.messages(), expected.messages());
}

/// Copies a folder, as `cp -r` or the snapshot of a virtual machine does.
fn copy_files(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for (path, bytes) in contents(from) {
        let target = to.join(path.strip_prefix(from).unwrap());
        if path.is_dir() {
            fs::create_dir(target).unwrap();
        } else {
            fs::write(target, bytes).unwrap();
        }
    }
}

#[tokio::test]
async fn a_restart_and_the_making_of_a_backup_change_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_with_mail(&folder.path().join("data")).await;
    let before = test.view(alice, second(0)).await;
    let backup = folder.path().join("backup");
    test.store.backup(backup).await.unwrap();

    let test = test.reopen().await;
    assert_same(&test.view(alice, second(100)).await, &before);

    let test = test.crash();
    assert_same(&test.view(alice, second(200)).await, &before);
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn a_backup_from_before_imap_has_a_higher_validity_and_higher_uids() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_with_mail(&folder.path().join("data")).await;
    let backup = folder.path().join("backup");
    test.store.backup(backup.clone()).await.unwrap();
    let served = test.view(alice, second(0)).await;
    test.store.close().await.unwrap();

    let restored = first_view(&backup, alice, second(1)).await;
    assert!(restored.validity() > served.validity());
    assert_eq!(restored.messages().len(), 2);
    assert!(restored.messages()[0].uid >= served.uid_next());
}

#[tokio::test]
async fn a_snapshot_without_mail_gives_higher_uids_than_were_given_after_it() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let test = TestStore::open(&data);
    let alice = test.account("alice").await;
    test.view(alice, second(0)).await;
    test.store.close().await.unwrap();
    let snapshot = folder.path().join("snapshot");
    copy_files(&data, &snapshot);

    let test = TestStore::open(&data);
    test.deliver_many(alice, 1, 1000).await;
    test.store.close().await.unwrap();
    let served = first_view(&data, alice, second(10)).await;

    let test = TestStore::open(&snapshot);
    test.deliver_many(alice, 1, 1000).await;
    let restored = test.view(alice, second(20)).await;
    assert!(restored.messages()[0].uid >= served.uid_next());
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn each_restore_of_one_backup_has_a_higher_validity_and_the_old_flags() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_with_mail(&folder.path().join("data")).await;
    test.add_flags(alice, test.ids(alice).await, "Work").await;
    let mut previous = test.view(alice, second(0)).await;
    let backup = folder.path().join("backup");
    test.store.backup(backup.clone()).await.unwrap();
    test.store.close().await.unwrap();

    for number in [1, 2] {
        let data = folder.path().join(format!("restored-{number}"));
        copy_files(&backup, &data);

        let restored = first_view(&data, alice, second(number)).await;
        assert!(restored.validity() > previous.validity());
        assert_eq!(restored.messages(), previous.messages());

        let restarted = first_view(&data, alice, second(100)).await;
        assert_eq!(restarted.validity(), restored.validity());
        previous = restored;
    }
}

#[tokio::test]
async fn a_backup_has_a_higher_validity_also_if_the_clock_is_behind() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_with_mail(&folder.path().join("data")).await;
    let served = test.view(alice, second(100)).await;
    let backup = folder.path().join("backup");
    test.store.backup(backup.clone()).await.unwrap();
    test.store.close().await.unwrap();

    let restored = first_view(&backup, alice, second(0)).await;
    assert!(restored.validity() > served.validity());
}

#[tokio::test]
async fn a_salvaged_store_has_a_higher_validity_and_no_flags() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_with_mail(folder.path()).await;
    test.add_flags(alice, test.ids(alice).await, "Work").await;
    let served = test.view(alice, second(0)).await;
    test.store.close().await.unwrap();

    salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    let test = test.opened_again().unwrap();

    let salvaged = test.view(alice, second(1)).await;
    assert!(salvaged.validity() > served.validity());
    assert_eq!(salvaged.messages().len(), 2);
    for message in salvaged.messages() {
        assert_eq!(message.attributes, Attributes::of_new_mail());
    }
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn a_reinstalled_store_has_a_higher_validity_at_the_same_address() {
    let mut installations = Vec::new();
    for number in [0, 1] {
        let folder = tempfile::tempdir().unwrap();
        let (test, alice) = store_with_mail(folder.path()).await;
        installations.push((alice, test.view(alice, second(number)).await.validity()));
        test.store.close().await.unwrap();
    }

    let [(old_account, old), (new_account, new)] = installations[..] else {
        unreachable!();
    };
    assert_eq!(new_account, old_account);
    assert!(new > old);
}

#[tokio::test]
async fn a_reset_gives_a_higher_validity_once_and_keeps_the_flags() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_with_mail(folder.path()).await;
    test.add_flags(alice, test.ids(alice).await, "Work").await;
    let served = test.view(alice, second(0)).await;

    let test = test.reopen().await;
    assert!(test.store.reset_uids().await.unwrap());
    assert!(test.store.has_served_imap().await.unwrap());

    let test = test.crash();
    let reset = test.view(alice, second(0)).await;
    assert!(reset.validity() > served.validity());
    assert_eq!(reset.messages(), served.messages());

    let test = test.reopen().await;
    assert_same(&test.view(alice, second(100)).await, &reset);
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn a_reset_changes_nothing_in_a_store_that_has_not_served_imap() {
    let folder = tempfile::tempdir().unwrap();
    let (test, _) = store_with_mail(folder.path()).await;

    assert!(!test.store.reset_uids().await.unwrap());

    assert!(!test.store.has_served_imap().await.unwrap());
    assert_eq!(test.store.format().0, 1);
    test.store.close().await.unwrap();
}

/// The store cannot notice this, so its UIDVALIDITY stays.
#[tokio::test]
async fn a_copy_of_the_files_that_is_put_back_later_gives_no_uid_twice() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_with_mail(&folder.path().join("data")).await;
    let copied = test.view(alice, second(0)).await;
    test.store.close().await.unwrap();
    let copy = folder.path().join("copy");
    copy_files(test.folder(), &copy);

    let test = test.opened_again().unwrap();
    test.deliver_many(alice, 50, 1000).await;
    let forgotten = test.view(alice, second(60)).await;
    test.store.close().await.unwrap();

    let test = TestStore::open(&copy);
    let new = test.deliver(alice, 1000).await;
    let view = test.view(alice, second(3600)).await;
    test.store.close().await.unwrap();

    let (last, old) = view.messages().split_last().unwrap();
    assert_eq!(view.validity(), forgotten.validity());
    assert_eq!((old, last.entry.id), (copied.messages(), new.id));
    assert!(last.uid >= forgotten.uid_next());
}
