//! Backups of a store that is in use.

use std::fs;

use cassmail_store::{Accounts as _, Maildrops as _, Store as _};
use cassmail_store_embedded::OpenError;

use crate::test_store::{Mail, TestStore, address, contents, segments, until, why_not};

#[tokio::test]
async fn a_backup_has_all_mail_acknowledged_before_it_began() {
    let folder = tempfile::tempdir().unwrap();
    let place = tempfile::tempdir().unwrap();
    let copy = place.path().join("copy");
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let mut kept = test.deliver_many(alice, 200, 12_000).await;
    let removed = kept.split_off(120);
    test.remove(&removed).await;
    let victims = test.deliver_many(alice, 40, 9000).await;

    let delivering = async {
        let mut late = Vec::new();
        for _ in 0..60 {
            late.push(test.deliver(alice, 12_000).await);
        }
        late
    };
    let copying = test.store.backup(copy.clone());
    let removing = test.remove(&victims);
    let (copied, late, ()) = tokio::join!(copying, delivering, removing);
    let copied = copied.unwrap();
    assert!(copied.messages >= 120, "{copied:?}");
    assert!(copied.segments >= 2, "{copied:?}");

    let second = TestStore::open(&copy);
    second.assert_sound().await;
    let ids = second.ids(alice).await;
    for mail in &kept {
        assert!(ids.contains(&mail.id));
    }
    for mail in &removed {
        assert!(!ids.contains(&mail.id));
    }
    let all: Vec<_> = [&kept[..], &victims, &late].concat();
    for id in ids {
        let mail = all
            .iter()
            .find(|mail| mail.id == id)
            .expect("it was delivered");
        assert!(second.read(alice, id).await.unwrap() == mail.body);
    }
    let there = second.store.resolve(address("alice")).await.unwrap();
    assert!(there.is_some());

    test.assert_sound().await;
    test.assert_has(alice, &[&kept[..], &late].concat()).await;
    second.store.close().await.unwrap();
    test.store.close().await.unwrap();
}

/// Removes most mails, waits until the cleaner has worked, delivers more.
async fn use_up(test: &TestStore, mails: &mut Vec<Mail>) {
    let alice = mails[0].account;
    let rest = mails.split_off(mails.len() / 10);
    let many = segments(test.folder()).len();
    test.remove(&rest).await;
    until("room is given back", || {
        segments(test.folder()).len() < many
    })
    .await;
    mails.extend(test.deliver_many(alice, 30, 20_000).await);
}

/// Sealed segments may be hard links to the same files.
#[tokio::test]
async fn a_backup_and_its_original_do_not_change_each_other() {
    let folder = tempfile::tempdir().unwrap();
    let place = tempfile::tempdir().unwrap();
    let copy = place.path().join("copy");
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let mut first = test.deliver_many(alice, 200, 16_000).await;
    test.store.backup(copy.clone()).await.unwrap();
    let mut second = first.clone();

    let before = contents(&folder.path().join("bodies"));
    let copied = TestStore::open(&copy).crash();
    use_up(&copied, &mut second).await;
    let copied = copied.crash().reopen().await;
    copied.assert_has(alice, &second).await;
    copied.assert_sound().await;
    assert!(contents(&folder.path().join("bodies")) == before);
    test.assert_has(alice, &first).await;
    test.assert_sound().await;
    copied.store.close().await.unwrap();

    let before = contents(&copy);
    use_up(&test, &mut first).await;
    let test = test.crash().reopen().await;
    test.assert_has(alice, &first).await;
    test.assert_sound().await;
    assert!(contents(&copy) == before);
    test.store.close().await.unwrap();
}

/// The segment is sealed by a message that is still being received, so the index has no row for it:
/// when the original opens after a crash, it rewrites what is in doubt and truncates the old head.
#[tokio::test]
async fn a_crash_of_the_original_does_not_truncate_the_backup() {
    let folder = tempfile::tempdir().unwrap();
    let place = tempfile::tempdir().unwrap();
    let copy = place.path().join("copy");
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let mails = test.deliver_many(alice, 20, 16_000).await;
    let mut incoming_message = test.store.begin(test.mint()).await.unwrap();
    for seed in 0..20 {
        let piece = crate::test_store::noise(128 * 1024, seed);
        incoming_message.write(piece).await.unwrap();
    }
    assert!(segments(folder.path()).len() >= 3);
    test.store.backup(copy.clone()).await.unwrap();
    drop(incoming_message);
    let test = test.crash();
    test.assert_has(alice, &mails).await;
    let copied = TestStore::open(&copy);
    copied.assert_has(alice, &mails).await;
    copied.assert_sound().await;
    copied.store.close().await.unwrap();
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn a_backup_needs_a_new_folder() {
    let folder = tempfile::tempdir().unwrap();
    let place = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    fs::write(place.path().join("mine"), "mine").unwrap();
    let error = test
        .store
        .backup(place.path().to_owned())
        .await
        .unwrap_err();
    assert!(matches!(error, OpenError::NotNew(_)), "{error}");
    let error = test
        .store
        .backup(folder.path().to_owned())
        .await
        .unwrap_err();
    assert!(matches!(error, OpenError::NotNew(_)), "{error}");
    let file = place.path().join("mine");
    let error = test.store.backup(file.clone()).await.unwrap_err();
    assert!(matches!(error, OpenError::NotNew(_)), "{error}");
    assert_eq!(fs::read(file).unwrap(), b"mine");
    // An empty folder is accepted, too.
    let empty = tempfile::tempdir().unwrap();
    test.store.backup(empty.path().to_owned()).await.unwrap();
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn an_interrupted_backup_is_not_a_store() {
    let folder = tempfile::tempdir().unwrap();
    let place = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    test.deliver_many(alice, 100, 16_000).await;
    let copy = place.path().join("copy");
    test.store.backup(copy.clone()).await.unwrap();
    // The last step of the backup is missing.
    fs::remove_file(copy.join("FORMAT")).unwrap();
    why_not(&copy);
    fs::remove_dir_all(copy.join("index")).unwrap();
    why_not(&copy);
    test.store.close().await.unwrap();
}
