//! Tests of crashes during an operation. Everything acknowledged is there (see [`closing`]);
//! everything else is there completely or not at all.
//!
//! [`closing`]: crate::closing

use bytes::Bytes;
use cassmail_mail::AccountId;
use cassmail_store::directory::AddressEntry;

use crate::Fixture;
use crate::addresses::{put_alias, resolve};
use crate::fixture::{cancelled_after, new_account, submit};
use crate::samples::{
    STORE_TIMEOUT, address, assert_same_octets, cut, delivery, hello, noise, owner, owner_named,
};

/// Maildrops::begin, Crash: leaves nothing that is listed.
pub async fn a_crash_while_a_message_is_received_leaves_nothing(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.mint();
    let mut writer = fixture.store().begin(id).await.unwrap();
    for piece in cut(&noise(1 << 20, 1), 64 * 1024) {
        writer.write(piece).await.unwrap();
    }
    fixture.crash().await;
    drop(writer);
    assert!(fixture.list(alice).await.is_empty());
    let again = submit(&*fixture.store(), id, &[hello()], vec![owner(alice)]).await;
    assert_eq!(again.unwrap(), id);
    assert_eq!(fixture.read(alice, id).await, hello());
}

/// MessageWriter::commit, Crash: before the receipt, each owner has it whole or not at all.
pub async fn a_retry_completes_what_a_crash_has_left_for_several_owners(mut fixture: Fixture) {
    let accounts = fixture.accounts(3).await;
    for body in [hello(), noise(300_000, 1)] {
        for polls in 0..6 {
            let id = fixture.mint();
            let mut writer = fixture.store().begin(id).await.unwrap();
            writer.write(body.clone()).await.unwrap();
            let owners: Vec<_> = accounts.iter().map(|&account| owner(account)).collect();
            let commit = writer.commit(delivery(id, owners.clone()), STORE_TIMEOUT);
            let committed = cancelled_after(polls, commit).await;
            fixture.crash().await;
            for &account in &accounts {
                if fixture.ids(account).await.contains(&id) {
                    assert_same_octets(&fixture.read(account, id).await, &body);
                } else {
                    assert!(!matches!(committed, Some(Ok(_))), "acknowledged, and lost");
                }
            }
            let again = submit(&*fixture.store(), id, std::slice::from_ref(&body), owners).await;
            assert_eq!(again.unwrap(), id);
            for &account in &accounts {
                let listed = fixture.ids(account).await;
                assert_eq!(listed.iter().filter(|&&listed| listed == id).count(), 1);
                assert_same_octets(&fixture.read(account, id).await, &body);
            }
        }
    }
}

/// MessageWriter::commit, Crash, then Retry: whatever the crash left, in the end it is listed once.
pub async fn a_commit_is_repeated_after_a_crash(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for polls in 0..6 {
        let id = fixture.mint();
        let mut writer = fixture.store().begin(id).await.unwrap();
        writer.write(hello()).await.unwrap();
        let commit = writer.commit(delivery(id, vec![owner(alice)]), STORE_TIMEOUT);
        let _ = cancelled_after(polls, commit).await;
        fixture.crash().await;
        let again = submit(&*fixture.store(), id, &[hello()], vec![owner(alice)]).await;
        assert_eq!(again.unwrap(), id);
        let listed = fixture.ids(alice).await;
        assert_eq!(listed.iter().filter(|&&listed| listed == id).count(), 1);
    }
}

/// Maildrops::remove, Crash: some may be removed, the rest is complete, and other owners keep
/// theirs.
pub async fn a_crash_during_a_removal_leaves_the_rest_complete(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let owners = vec![owner(alice), owner_named(bob, "bob@example.org")];
    let kept = fixture.deliver(alice, hello()).await;
    for polls in 0..6 {
        let mut ids = Vec::new();
        for _ in 0..3 {
            ids.push(fixture.deliver_to(owners.clone(), hello()).await);
        }
        let store = fixture.store();
        let removal = store.remove(alice.inbox(), ids.clone(), STORE_TIMEOUT);
        let removed = cancelled_after(polls, removal).await;
        drop(store);
        fixture.crash().await;
        let left = fixture.ids(alice).await;
        assert!(left.contains(&kept));
        if matches!(removed, Some(Ok(_))) {
            assert!(
                ids.iter().all(|id| !left.contains(id)),
                "no crash brings them back"
            );
        }
        for id in left {
            assert_eq!(fixture.read(alice, id).await, hello());
        }
        assert!(fixture.ids(bob).await.ends_with(&ids));
        fixture.remove(alice, &ids).await;
        assert_eq!(fixture.ids(alice).await, [kept]);
    }
}

/// Accounts::create_account, Crash: all of it or nothing.
pub async fn a_crash_during_account_creation_leaves_all_or_nothing(mut fixture: Fixture) {
    for polls in 0..6 {
        let text = format!("user{polls}@example.org");
        let id = AccountId::of(&address(&text), 1);
        let store = fixture.store();
        let creation = store.create_account(new_account(&text, "first"));
        let created = cancelled_after(polls, creation).await;
        drop(store);
        fixture.crash().await;
        let account = fixture.store().account(id).await.unwrap();
        let is_there = match resolve(&fixture, &text).await {
            None => false,
            Some(entry) => {
                assert_eq!(entry, AddressEntry::Account { id, generation: 1 });
                true
            }
        };
        assert_eq!(account.is_some(), is_there);
        assert!(is_there || !matches!(created, Some(Ok(_))));
        let again = fixture
            .store()
            .create_account(new_account(&text, "first"))
            .await;
        assert_eq!(again.unwrap(), id);
    }
}

/// Accounts::remove_account, Promise: no crash restores the account or its mail.
pub async fn a_crash_does_not_restore_a_removed_account(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    fixture.deliver(alice, hello()).await;
    crate::accounts::remove_account(&fixture, "alice").await;
    put_alias(&fixture, "sales", &["bob@example.org"]).await;
    let sales = address("sales@example.org");
    fixture.store().remove_alias(sales).await.unwrap();
    fixture.crash().await;
    assert!(fixture.store().account(alice).await.unwrap().is_none());
    assert!(fixture.list(alice).await.is_empty());
    let entry = resolve(&fixture, "sales@example.org").await;
    assert!(entry.is_none_or(|entry| !entry.is_in_use()));
    let second = fixture.account("alice").await;
    assert!(fixture.list(second).await.is_empty());
    assert_eq!(second, AccountId::of(&address("alice@example.org"), 2));
}

/// A crash during many deliveries loses no acknowledged message.
pub async fn a_crash_during_many_deliveries_keeps_every_acknowledged_message(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let commits: Vec<_> = (0..40)
        .map(|seed| {
            let (store, id) = (fixture.store(), fixture.mint());
            let body: Bytes = noise(if seed % 8 == 0 { 200_000 } else { 3000 }, seed);
            let task = async move {
                let pieces = cut(&body, 50_000);
                submit(&*store, id, &pieces, vec![owner(alice)]).await
            };
            (id, seed, tokio::spawn(task))
        })
        .collect();
    // Waits only for one in the middle: some of the others are still being delivered.
    let mut acknowledged = Vec::new();
    for (at, (id, seed, task)) in commits.into_iter().enumerate() {
        if at < 20 {
            assert_eq!(task.await.unwrap().unwrap(), id);
            acknowledged.push((id, seed));
        } else {
            task.abort();
        }
    }
    fixture.crash().await;
    let listed = fixture.ids(alice).await;
    assert!(listed.is_sorted());
    for (id, seed) in acknowledged {
        assert!(listed.contains(&id));
        let body = noise(if seed % 8 == 0 { 200_000 } else { 3000 }, seed);
        assert_same_octets(&fixture.read(alice, id).await, &body);
    }
    for id in listed {
        assert!(!fixture.read(alice, id).await.is_empty());
    }
}
