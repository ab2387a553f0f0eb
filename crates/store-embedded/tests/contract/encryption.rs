//! Recovery, cleaning, backups and salvage of encrypted mail, without its key.

use std::path::Path;

use cassmail_mail::{AccountId, UnixTime};
use cassmail_store::encryption::{KeyState, use_key};
use cassmail_store::{ErrorKind, ReadScope, Reason, Store as _};
use cassmail_store_contract::{key_id, set_keys};
use cassmail_store_embedded::SalvageDestination;
use cassmail_store_embedded::salvage;

use crate::test_store::{Mail, TestStore, segments};

const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

/// A store with small mail of key 1, and large mail of key 2.
async fn encrypted_store(folder: &Path) -> (TestStore, AccountId, Vec<Mail>) {
    let test = TestStore::open(folder);
    let account = test.account("ann").await;
    set_keys(&*test.store, &[1, 2]);

    let mut mails = Vec::new();
    for (key, size) in [(1, 1000), (2, 300_000)] {
        use_key(&*test.store, Some(key_id(key)), NOW).await.unwrap();
        mails.extend(test.deliver_many(account, 6, size).await);
    }
    (test, account, mails)
}

#[tokio::test]
async fn only_a_key_in_use_raises_the_format() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    set_keys(&*test.store, &[1]);

    for (key, format) in [(None, 1), (Some(key_id(1)), 5)] {
        use_key(&*test.store, key, NOW).await.unwrap();
        assert_eq!(test.store.format().0, format);
    }
}

#[tokio::test]
async fn a_crash_a_cleaning_a_check_and_a_backup_without_keys_lose_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let (test, account, mails) = encrypted_store(&folder.path().join("data")).await;
    set_keys(&*test.store, &[]);
    let test = test.crash();

    let first_segment = segments(test.folder()).remove(0);
    let (removed, kept) = mails.split_at(1);
    test.remove(removed).await;
    test.store.erase().await.unwrap();
    assert!(!first_segment.exists());

    let checked = test.check().await;
    assert!(checked.faults.is_empty(), "{:?}", checked.faults);
    assert_eq!(
        checked.messages_by_key,
        [(key_id(1), 5), (key_id(2), 6)].into()
    );

    let backup = folder.path().join("backup");
    test.store.backup(backup.clone()).await.unwrap();
    for copy in [test, TestStore::open(&backup)] {
        set_keys(&*copy.store, &[1, 2]);
        copy.assert_has(account, kept).await;
        copy.assert_sound().await;
    }
}

#[tokio::test]
async fn after_a_salvage_the_keys_are_required_and_mail_waits_for_a_current_one() {
    let folder = tempfile::tempdir().unwrap();
    let (test, account, mut mails) = encrypted_store(folder.path()).await;
    test.store.close().await.unwrap();

    let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    assert_eq!(report.keys, [1, 2].map(key_id).into());

    let test = test.opened_again().unwrap();
    let state = KeyState::read(&*test.store, ReadScope::Local)
        .await
        .unwrap();
    assert_eq!(state.required(), report.keys);
    let refusal = test.try_deliver(account, 100).await.unwrap_err();
    assert_eq!(refusal.kind(), ErrorKind::Unavailable(Reason::NoCurrentKey));

    use_key(&*test.store, Some(key_id(2)), NOW).await.unwrap();
    mails.push(test.deliver(account, 100).await);
    test.assert_has(account, &mails).await;
}
