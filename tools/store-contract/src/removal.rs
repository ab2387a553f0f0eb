//! Tests of removing messages.

use cassmail_mail::{AccountId, MessageId};
use cassmail_store::ErrorKind;

use crate::Fixture;
use crate::fixture::{cancelled_after, kind, together};
use crate::samples::{STORE_TIMEOUT, hello, owner, owner_named};

/// Maildrops::remove, Promise: with the receipt they are removed.
pub async fn a_removed_message_is_neither_listed_nor_readable(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    fixture.remove(alice, &[id]).await;
    assert!(fixture.list(alice).await.is_empty());
    let opened = fixture.store().open(alice.inbox(), id).await;
    assert_eq!(kind(opened), ErrorKind::Missing);
}

/// Maildrops::remove, Promise: the receipt has the number of requested removals.
pub async fn the_receipt_has_the_number_of_requested_removals(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let mut ids = delivered(&fixture, alice, 3).await;
    ids.push(fixture.mint());
    let removed = fixture
        .store()
        .remove(alice.inbox(), ids, STORE_TIMEOUT)
        .await
        .unwrap();
    assert_eq!(removed.count(), 4);
}

/// Maildrops::remove: what was not named stays, in its order.
pub async fn removing_some_leaves_the_others_in_order(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = delivered(&fixture, alice, 20).await;
    let odd: Vec<_> = ids.iter().copied().skip(1).step_by(2).collect();
    let even: Vec<_> = ids.iter().copied().step_by(2).collect();
    fixture.remove(alice, &odd).await;
    assert_eq!(fixture.ids(alice).await, even);
    for id in even {
        assert_eq!(fixture.read(alice, id).await, hello());
    }
}

/// Maildrops::remove, Promise: other owners keep theirs.
pub async fn a_removal_leaves_the_message_to_other_owners(fixture: Fixture) {
    let accounts = fixture.accounts(3).await;
    let owners = accounts.iter().map(|&account| owner(account));
    let id = fixture.deliver_to(owners.collect(), hello()).await;
    for (at, &account) in accounts.iter().enumerate() {
        fixture.remove(account, &[id]).await;
        assert!(fixture.list(account).await.is_empty());
        for &other in &accounts[at + 1..] {
            assert_eq!(fixture.ids(other).await, [id]);
            assert_eq!(fixture.read(other, id).await, hello());
        }
    }
}

/// Maildrops::remove: only of one account, whatever the ids.
pub async fn a_removal_does_not_affect_other_accounts(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let id = fixture.deliver(alice, hello()).await;
    fixture.remove(bob, &[id]).await;
    assert_eq!(fixture.ids(alice).await, [id]);
    assert_eq!(fixture.read(alice, id).await, hello());
}

/// Maildrops::remove, Promise: ids that are not listed are no error, and do not hinder the others.
pub async fn removing_unlisted_messages_is_no_error(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = delivered(&fixture, alice, 2).await;
    fixture.remove(alice, &[fixture.mint()]).await;
    assert_eq!(fixture.ids(alice).await, ids);
    fixture
        .remove(alice, &[fixture.mint(), ids[0], fixture.mint()])
        .await;
    assert_eq!(fixture.ids(alice).await, ids[1..]);
}

/// Maildrops::remove: an empty list is valid.
pub async fn removing_nothing_removes_nothing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = delivered(&fixture, alice, 2).await;
    fixture.remove(alice, &[]).await;
    assert_eq!(fixture.ids(alice).await, ids);
}

/// Maildrops::remove: an id that is listed twice in the request.
pub async fn an_id_may_occur_twice_in_a_removal(fixture: Fixture) {
    let accounts = fixture.accounts(2).await;
    let owners = accounts.iter().map(|&account| owner(account));
    let id = fixture.deliver_to(owners.collect(), hello()).await;
    fixture.remove(accounts[0], &[id, id]).await;
    assert!(fixture.list(accounts[0]).await.is_empty());
    assert_eq!(fixture.read(accounts[1], id).await, hello());
}

/// Maildrops::remove, Retry: harmless, at any time.
pub async fn removing_again_is_harmless(mut fixture: Fixture) {
    let accounts = fixture.accounts(2).await;
    let owners = accounts.iter().map(|&account| owner(account));
    let id = fixture.deliver_to(owners.collect(), hello()).await;
    fixture.remove(accounts[0], &[id]).await;
    let later = fixture.deliver(accounts[0], hello()).await;
    fixture.remove(accounts[0], &[id]).await;
    fixture.reopen().await;
    fixture.remove(accounts[0], &[id]).await;
    assert_eq!(fixture.ids(accounts[0]).await, [later]);
    assert_eq!(fixture.ids(accounts[1]).await, [id]);
    assert_eq!(fixture.read(accounts[1], id).await, hello());
}

/// Maildrops::remove: of an account that does not exist.
pub async fn removing_from_an_account_that_does_not_exist_is_no_error(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    let gone = fixture.account("bob").await;
    crate::accounts::remove_account(&fixture, "bob").await;
    fixture.remove(gone, &[id]).await;
    assert_eq!(fixture.ids(alice).await, [id]);
}

/// Maildrops::remove: a POP3 session that empties a large maildrop.
pub async fn many_messages_are_removed_at_once(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = delivered(&fixture, alice, 2000).await;
    fixture.remove(alice, &ids[..1999]).await;
    assert_eq!(fixture.ids(alice).await, ids[1999..]);
    fixture.remove(alice, &ids).await;
    assert!(fixture.list(alice).await.is_empty());
}

/// Maildrops::remove: two sessions of one account.
pub async fn two_removers_at_once_both_get_a_receipt(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let shared = vec![owner(alice), owner_named(bob, "bob@example.org")];
    let mut ids = delivered(&fixture, alice, 50).await;
    ids.push(fixture.deliver_to(shared, hello()).await);
    let removers = (0..2).map(|_| {
        let (store, ids) = (fixture.store(), ids.clone());
        async move { store.remove(alice.inbox(), ids, STORE_TIMEOUT).await }
    });
    for removed in together(removers).await {
        assert_eq!(removed.unwrap().count(), 51);
    }
    assert!(fixture.list(alice).await.is_empty());
    assert_eq!(fixture.ids(bob).await, ids[50..]);
}

/// Maildrops::remove: all owners of one message at once.
pub async fn all_owners_may_remove_at_once(fixture: Fixture) {
    let accounts = fixture.accounts(20).await;
    let owners = accounts.iter().map(|&account| owner(account));
    let id = fixture.deliver_to(owners.collect(), hello()).await;
    let removers = accounts.iter().map(|&account| {
        let store = fixture.store();
        async move { store.remove(account.inbox(), vec![id], STORE_TIMEOUT).await }
    });
    for removed in together(removers).await {
        assert_eq!(removed.unwrap().count(), 1);
    }
    for account in accounts {
        assert!(fixture.list(account).await.is_empty());
    }
}

/// Maildrops::remove, Cancel: some may be removed, and it can be repeated.
pub async fn a_cancelled_removal_can_be_repeated(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let kept = fixture.deliver(alice, hello()).await;
    for polls in 0..8 {
        let ids = delivered(&fixture, alice, 3).await;
        let store = fixture.store();
        let removal = store.remove(alice.inbox(), ids.clone(), STORE_TIMEOUT);
        let _ = cancelled_after(polls, removal).await;
        for id in fixture.ids(alice).await {
            assert!(id == kept || ids.contains(&id));
        }
        fixture.remove(alice, &ids).await;
        assert_eq!(fixture.ids(alice).await, [kept]);
    }
}

async fn delivered(fixture: &Fixture, account: AccountId, count: usize) -> Vec<MessageId> {
    crate::concurrency::deliver_many(fixture, account, count).await
}
