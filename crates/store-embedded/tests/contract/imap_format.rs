//! Format 6, whose rows have UIDs and flags: when a store gets it, and what maintenance does to it.

use std::fs;
use std::path::Path;

use cassmail_mail::{AccountId, Attributes, Owner, SystemFlag, UnixTime};
use cassmail_store::encryption::use_key;
use cassmail_store::folders::MailFolders as _;
use cassmail_store::trash::{Trash as _, TrashTimes};
use cassmail_store::{ErrorKind, Reason, Store as _};
use cassmail_store_contract::{key_id, set_keys};
use cassmail_store_embedded::SalvageDestination;
use cassmail_store_embedded::{Diagnosis, diagnose, restore_format, salvage};

use crate::format_backup::backup_in;
use crate::test_store::{STORE_TIMEOUT, TestStore, noise, owner, segments, submit, until};

const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

/// Something that is done to a store, and may need a format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Delivery,
    Upload,
    FlagChange,
    Login,
    MoveToTrash,
    Encryption,
}

/// An open store with an account, after these events.
async fn store_after(folder: &Path, events: &[Event]) -> (TestStore, AccountId) {
    let test = TestStore::open(folder);
    let alice = test.account("alice").await;

    for event in events {
        let ids = test.ids(alice).await;
        match event {
            Event::Delivery => drop(test.deliver(alice, 1000).await),
            Event::Upload => upload(&test, alice).await,
            Event::FlagChange => test.add_flags(alice, ids, "Work").await,
            Event::Login => drop(test.view(alice, NOW).await),
            Event::MoveToTrash => {
                let times = TrashTimes {
                    removed_at: NOW,
                    kept_until: NOW,
                };
                let moved = test.store.trash(alice.inbox(), ids, times, STORE_TIMEOUT);
                assert!(moved.await.unwrap().count() > 0);
            }
            Event::Encryption => {
                set_keys(&*test.store, &[1]);
                use_key(&*test.store, Some(key_id(1)), NOW).await.unwrap();
            }
        }
    }
    (test, alice)
}

async fn upload(test: &TestStore, account: AccountId) {
    let attributes = Attributes {
        flags: SystemFlag::Seen.into(),
        date: None,
        origin: None,
    };
    let owners = vec![Owner {
        attributes,
        ..owner(account)
    }];
    let stored = submit(&*test.store, test.mint(), &noise(1000, 1), owners).await;
    stored.unwrap();
}

/// Closes a store, and opens it after its file `FORMAT` was lost and restored.
async fn with_restored_format(test: TestStore) -> TestStore {
    test.store.close().await.unwrap();
    fs::remove_file(test.folder().join("FORMAT")).unwrap();

    assert_eq!(diagnose(test.folder()).unwrap(), Diagnosis::FormatLost);
    restore_format(test.folder()).unwrap();
    test.opened_again().unwrap()
}

#[tokio::test]
async fn a_store_keeps_its_format_until_the_first_login_and_is_backed_up_before() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_after(folder.path(), &[]).await;
    let mails = test.deliver_many(alice, 3, 1000).await;

    assert!(!test.store.has_served_imap().await.unwrap());
    let attributes = test.store.attributes(alice.inbox(), mails[0].id).await;
    assert_eq!(attributes.unwrap(), Attributes::of_new_mail());
    assert!(test.store.open_folder(alice.inbox()).await.is_err());
    assert_eq!(test.store.format().0, 1);
    assert!(!backup_in(folder.path()).exists());

    test.store.begin_uids(NOW).await.unwrap();
    let test = test.crash();
    assert_eq!(test.store.format(), (6, "versions from 0.6.0 on"));
    test.store.close().await.unwrap();

    let old = TestStore::open(&backup_in(folder.path()));
    assert_eq!(old.store.format().0, 1);
    assert!(!old.store.has_served_imap().await.unwrap());
    old.assert_has(alice, &mails).await;
    old.store.close().await.unwrap();
}

/// An older version would misread their rows.
#[tokio::test]
async fn flags_raise_the_format_also_without_a_login() {
    for event in [Event::Upload, Event::FlagChange] {
        let folder = tempfile::tempdir().unwrap();
        let (test, _) = store_after(folder.path(), &[Event::Delivery, event]).await;

        let test = test.crash();
        assert_eq!(test.store.format().0, 6, "{event:?}");
        assert!(backup_in(folder.path()).exists());
        test.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn after_a_salvage_mail_is_deferred_only_if_encryption_was_used() {
    use Event::{Delivery, Encryption, Login};

    for events in [
        &[Delivery, Login][..],
        &[Delivery, Login, Encryption],
        &[Delivery, Encryption, Login],
    ] {
        let folder = tempfile::tempdir().unwrap();
        let (test, alice) = store_after(folder.path(), events).await;
        test.store.close().await.unwrap();
        let has_keys = events.contains(&Encryption);

        let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
        assert_eq!(report.defers_mail, has_keys, "{events:?}");

        let test = test.opened_again().unwrap();
        let refusal = test.try_deliver(alice, 100).await.err();
        let no_key = ErrorKind::Unavailable(Reason::NoCurrentKey);
        assert_eq!(
            refusal.map(|error| error.kind()),
            has_keys.then_some(no_key)
        );
        assert_eq!(test.store.format().0, 6);
        test.store.close().await.unwrap();
    }
}

/// A store looks for its key only if its format says that it may have one.
#[tokio::test]
async fn mail_stays_encrypted_in_format_6_and_its_backup_also_with_a_restored_format_file() {
    use Event::{Encryption, Login};

    for events in [[Login, Encryption], [Encryption, Login]] {
        let folder = tempfile::tempdir().unwrap();
        let (mut test, alice) = store_after(&folder.path().join("data"), &events).await;
        let backup = folder.path().join("backup");
        test.store.backup(backup.clone()).await.unwrap();
        test.deliver(alice, 100).await;

        test = test.reopen().await;
        set_keys(&*test.store, &[1]);
        test.deliver(alice, 100).await;

        test = with_restored_format(test).await;
        for (store, messages) in [(test, 3), (TestStore::open(&backup), 1)] {
            set_keys(&*store.store, &[1]);
            store.deliver(alice, 100).await;
            let encrypted = store.check().await.messages_by_key;
            assert_eq!(encrypted, [(key_id(1), messages)].into(), "{events:?}");
            store.store.close().await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_lost_format_file_gets_number_6_only_if_an_older_version_would_misread_the_index() {
    use Event::{Delivery, FlagChange, Login, MoveToTrash, Upload};

    for (events, expected) in [
        (&[Delivery, MoveToTrash, Delivery][..], 5),
        (&[Login], 6),
        (&[Delivery, Upload, Delivery], 6),
        (&[Delivery, FlagChange], 6),
        (&[Upload, MoveToTrash, Delivery], 6),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let (test, _) = store_after(folder.path(), events).await;

        let test = with_restored_format(test).await;
        assert_eq!(test.store.format().0, expected, "{events:?}");
        test.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn the_cleaner_and_an_erasure_move_bodies_and_keep_uids_and_flags() {
    let folder = tempfile::tempdir().unwrap();
    let (test, alice) = store_after(folder.path(), &[]).await;
    let mails = test.deliver_many(alice, 60, 40_000).await;
    test.add_flags(alice, test.ids(alice).await, "Work").await;
    let before = test.view(alice, NOW).await;
    let inbox = test.store.open_folder(alice.inbox()).await.unwrap();

    let first_segment = segments(folder.path()).remove(0);
    let mut kept = Vec::new();
    for six in mails.chunks(6) {
        kept.push(six[0].clone());
        test.remove(&six[1..]).await;
    }
    until("the cleaner frees a segment", || !first_segment.exists()).await;

    test.remove(&kept.split_off(9)).await;
    test.store.erase().await.unwrap();

    let mut expected = before.messages().to_vec();
    expected.retain(|message| kept.iter().any(|mail| mail.id == message.entry.id));
    assert_eq!(inbox.refresh().await.unwrap().messages(), expected);

    let test = test.crash();
    assert_eq!(test.view(alice, NOW).await.messages(), expected);
    test.assert_has(alice, &kept).await;
    test.assert_sound().await;
    test.store.close().await.unwrap();
}
