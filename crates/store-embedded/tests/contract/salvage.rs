//! Salvages stores whose index is lost.

use std::fs;
use std::path::Path;

use bytes::Bytes;
use cassmail_mail::{AccountId, MessageId, Owner, UnixTime};
use cassmail_store::directory::{Change, Credentials};
use cassmail_store::{Accounts as _, Maildrops as _, Store as _};
use cassmail_store_embedded::SalvageDestination;
use cassmail_store_embedded::salvage;

use crate::test_store::{
    STORE_TIMEOUT, TestStore, address, new_account, noise, owner, segments, submit,
};

fn lose_the_index(folder: &Path) {
    fs::rename(folder.join("index"), folder.join("taken-away")).unwrap();
}

/// A message as an account sees it.
type ListedMail = (AccountId, MessageId, String, u64, Vec<u8>);

async fn everything(test: &TestStore, accounts: &[AccountId]) -> Vec<ListedMail> {
    let mut all = Vec::new();
    for &account in accounts {
        for entry in test.store.list(account.inbox()).await.unwrap() {
            let body = test.read(account, entry.id).await.unwrap();
            let uidl = entry.uidl().to_string();
            all.push((account, entry.id, uidl, entry.size, body));
        }
    }
    all
}

fn named(account: AccountId, recipient: &str) -> Owner {
    Owner {
        recipient: Some(recipient.parse().unwrap()),
        ..owner(account)
    }
}

async fn send(test: &TestStore, owners: Vec<Owner>, octets: usize) -> MessageId {
    let id = test.mint();
    let body: Bytes = [b"Return-Path: <>\r\n", &noise(octets, octets as u64)[..]]
        .concat()
        .into();
    submit(&*test.store, id, &body, owners).await.unwrap();
    id
}

#[tokio::test]
async fn salvage_restores_all_mail_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let bob = test.account("bob").await;
    for n in 0..60_usize {
        send(&test, vec![named(alice, "Alice@example.org")], 9000 + n).await;
        let both = vec![
            named(alice, "alice@example.org"),
            named(bob, "bob+shop@example.org"),
        ];
        send(&test, both, 15_000 + n).await;
    }
    send(&test, vec![named(bob, "bob@example.org")], 700_000).await;
    let imported = Owner {
        uidl: Some("uidl-of-another-server".parse().unwrap()),
        ..owner(alice)
    };
    send(&test, vec![imported], 5000).await;
    let before = everything(&test, &[alice, bob]).await;
    test.store.close().await.unwrap();
    lose_the_index(folder.path());

    let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    assert_eq!(report.messages, 122);
    assert_eq!(report.incomplete, 0);
    assert!(report.damage.is_empty(), "{:?}", report.damage);
    assert_eq!(report.unknown_accounts, 0);
    let recognized: Vec<_> = report.accounts.into_iter().collect();
    assert_eq!(recognized, [address("alice"), address("bob")]);

    let test = TestStore::open(folder.path());
    assert!(everything(&test, &[alice, bob]).await == before);
    test.assert_sound().await;
    // The accounts exist again, but without a password.
    let entry = test.store.resolve(address("alice")).await.unwrap().unwrap();
    assert_eq!(entry.generation(), 1);
    let (profile, _) = test.store.account(alice).await.unwrap().unwrap();
    assert_eq!(profile.address, address("alice"));
    let fresh = Credentials::of_hash("new");
    test.store
        .change_credentials(
            alice,
            Change::set_password(fresh, 0, UnixTime::from_micros(0)),
        )
        .await
        .unwrap();
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn an_account_keeps_its_generation() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let first = test.account("alice").await;
    // Next to mail that stays, so that the segment still exists when the index is rebuilt.
    let old = send(&test, vec![named(first, "alice@example.org")], 2000).await;
    let bob = test.account("bob").await;
    send(&test, vec![named(bob, "bob@example.org")], 90_000).await;
    for _ in 0..6 {
        test.store.remove_account(address("alice")).await.unwrap();
        test.account("alice").await;
    }
    let entry = test.store.resolve(address("alice")).await.unwrap().unwrap();
    assert_eq!(entry.generation(), 7);
    let last = AccountId::of(&address("alice"), 7);
    let new = send(&test, vec![named(last, "alice@example.org")], 3000).await;
    let before = everything(&test, &[last]).await;
    assert_eq!(before.len(), 1);
    test.store.close().await.unwrap();
    lose_the_index(folder.path());

    salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    let test = TestStore::open(folder.path());
    let entry = test.store.resolve(address("alice")).await.unwrap().unwrap();
    assert_eq!(entry.generation(), 7);
    assert!(everything(&test, &[last]).await == before);
    // The mail of the removed account belongs to no account.
    assert_eq!(test.ids(first).await, []);
    assert_ne!(old, new);
    test.store.close().await.unwrap();
}

/// The ID of an account comes from its first address, which a later account may have.
#[tokio::test]
async fn a_renamed_account_is_not_taken_for_a_removed_one() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let renamed = test.account("alice").await;
    send(&test, vec![named(renamed, "alice@example.org")], 2000).await;
    let (alice, ann) = (address("alice"), address("ann"));
    let renaming = test.store.rename_account(alice.clone(), ann.clone());
    renaming.await.unwrap();
    test.store.remove_alias(alice.clone()).await.unwrap();
    let later = test.account("alice").await;
    send(&test, vec![named(later, "alice@example.org")], 2000).await;
    send(&test, vec![named(renamed, "Ann@example.org")], 2000).await;
    let before = everything(&test, &[renamed, later]).await;
    assert_eq!(before.len(), 3);
    test.store.close().await.unwrap();
    lose_the_index(folder.path());

    let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    let recognized: Vec<_> = report.accounts.into_iter().collect();
    assert_eq!(recognized, [alice, ann]);
    let test = TestStore::open(folder.path());
    assert!(everything(&test, &[renamed, later]).await == before);
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn mail_of_an_unknown_account_is_kept_until_the_account_is_created() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let carol = test.account("carol").await;
    // The recipient is an alias, which does not tell the address of the account.
    send(&test, vec![named(carol, "sales@example.org")], 2000).await;
    let before = everything(&test, &[carol]).await;
    test.store.close().await.unwrap();
    lose_the_index(folder.path());

    let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    assert_eq!(report.unknown_accounts, 1);
    assert!(report.accounts.is_empty());
    let test = TestStore::open(folder.path());
    assert_eq!(test.ids(carol).await, []);
    let created = test.store.create_account(new_account("carol")).await;
    assert_eq!(created.unwrap(), carol);
    assert!(everything(&test, &[carol]).await == before);
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn damage_inside_a_segment_costs_only_the_damaged_mail() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let mut ids = Vec::new();
    for n in 0..90_usize {
        ids.push(send(&test, vec![named(alice, "alice@example.org")], 16_000 + n).await);
    }
    test.store.close().await.unwrap();
    lose_the_index(folder.path());
    let file = &segments(folder.path())[0];
    let mut octets = fs::read(file).unwrap();
    // Two records, a header and a preamble.
    octets[3..9].fill(0xff);
    octets[200_000..216_500].fill(0);
    let third = 64 + 20 * 16_200;
    octets[third] ^= 1;
    fs::write(file, octets).unwrap();

    let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    assert!((86..=88).contains(&report.messages), "{report:?}");
    assert!(!report.damage.is_empty());
    let name = file.file_name().unwrap().to_str().unwrap();
    assert!(report.damage.iter().all(|damage| damage.segment == name));
    let test = TestStore::open(folder.path());
    test.assert_sound().await;
    let listed = test.ids(alice).await;
    assert_eq!(listed.len() as u64, report.messages);
    assert!(listed.iter().all(|id| ids.contains(id)));
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn salvage_can_be_repeated_and_keeps_the_old_index() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    send(&test, vec![named(alice, "alice@example.org")], 500_000).await;
    let before = everything(&test, &[alice]).await;
    test.store.close().await.unwrap();
    fs::write(folder.path().join("index").join("mark"), "the old one").unwrap();
    for round in 1..=3 {
        let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
        assert_eq!(report.messages, 1);
        let kept = folder.path().join(format!("index.lost-{round}"));
        assert!(kept.is_dir());
        assert_eq!(kept.join("mark").exists(), round == 1);
        let test = TestStore::open(folder.path());
        assert!(everything(&test, &[alice]).await == before);
        test.assert_sound().await;
        test.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_message_named_twice_for_one_account_is_counted_once() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let twice = vec![
        named(alice, "alice@example.org"),
        named(alice, "a.lice@example.org"),
    ];
    let id = send(&test, twice, 4000).await;
    let before = everything(&test, &[alice]).await;
    test.store.close().await.unwrap();
    lose_the_index(folder.path());
    salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    let test = TestStore::open(folder.path());
    assert!(everything(&test, &[alice]).await == before);
    test.assert_sound().await;
    let removed = test
        .store
        .remove(alice.inbox(), vec![id], STORE_TIMEOUT)
        .await;
    assert_eq!(removed.unwrap().count(), 1);
    assert_eq!(test.check().await.messages, 0);
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn a_lost_format_file_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    send(&test, vec![named(alice, "alice@example.org")], 4000).await;
    let before = everything(&test, &[alice]).await;
    test.store.close().await.unwrap();
    fs::remove_file(folder.path().join("FORMAT")).unwrap();
    salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    let test = TestStore::open(folder.path());
    assert!(everything(&test, &[alice]).await == before);
    test.store.close().await.unwrap();
}
