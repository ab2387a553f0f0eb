//! Tests of the usage of maildrops, and of their counts.

use cassmail_mail::{AccountId, MaildropEntry, Owner};
use cassmail_store::{MailboxCount, Store, Usage};

use crate::Fixture;
use crate::fixture::{submit, together};
use crate::samples::{STORE_TIMEOUT, address, hello, noise, owner};

async fn last_count(fixture: &Fixture, account: AccountId) -> Option<MailboxCount> {
    fixture.store().usage(account).await.expect("an answer")
}

async fn count(fixture: &Fixture, account: AccountId, messages: u64) {
    let store = fixture.store();
    let put = store.put_counted(account, counted(messages));
    put.await.expect("a count");
}

fn usage(messages: u64) -> Usage {
    Usage {
        messages,
        octets: messages * 1000,
    }
}

fn counted(messages: u64) -> MailboxCount {
    MailboxCount {
        usage: usage(messages),
        at: 1_700_000_000_000_000,
        full_since: (messages > 5).then_some(1_600_000_000_000_000),
    }
}

/// Asserts that the exact usage is that of a listing, if the store knows it.
pub(crate) async fn assert_usage(store: &dyn Store, account: AccountId, listed: &[MaildropEntry]) {
    if let Some(usage) = store.exact_usage(account) {
        assert_eq!(usage.await.expect("the usage"), Usage::of(listed));
    }
}

/// Usages::exact_usage, Promise: the sum over a listing, with every acknowledged change.
pub async fn the_exact_usage_is_that_of_the_listing(mut fixture: Fixture) {
    let [alice, bob] = [fixture.account("alice").await, fixture.account("bob").await];
    let unknown = AccountId::from_key([9; 16]);
    for _ in 0..2 {
        let mut ids = Vec::new();
        for octets in [0, 10, 300_000] {
            ids.push(fixture.deliver(alice, noise(octets, 1)).await);
            let named = Owner {
                recipient: Some(address("sales@example.org")),
                ..owner(bob)
            };
            fixture.deliver_to(vec![owner(alice), named], hello()).await;
            check_usages(&fixture, &[alice, bob, unknown]).await;
        }
        // One of them was removed before, so it counts no second time.
        fixture.remove(alice, &ids[..1]).await;
        fixture.remove(alice, &ids[..2]).await;
        check_usages(&fixture, &[alice, bob]).await;
        fixture.crash().await;
    }
    let removed = fixture
        .store()
        .remove_account(address("alice@example.org"))
        .await;
    removed.expect("a removal");
    check_usages(&fixture, &[alice, bob]).await;
}

async fn check_usages(fixture: &Fixture, accounts: &[AccountId]) {
    for &account in accounts {
        let listed = fixture.list(account).await;
        assert_usage(&*fixture.store(), account, &listed).await;
    }
}

/// Usages::exact_usage, Promise: with every acknowledged change, also of those made at once, while
/// the first question is answered.
pub async fn the_exact_usage_has_all_changes_made_at_once(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let first = fixture.deliver(alice, hello()).await;
    let works = (0..12).map(|n| {
        let (store, id) = (fixture.store(), fixture.mint());
        async move {
            let owners = vec![owner(alice)];
            let stored = submit(&*store, id, &[noise(n * 100, 1)], owners).await;
            stored.expect("a receipt");
            if let Some(usage) = store.exact_usage(alice) {
                usage.await.expect("the usage");
            }
            let removed = store
                .remove(alice.inbox(), vec![first], STORE_TIMEOUT)
                .await;
            assert_eq!(removed.expect("a receipt").count(), 1);
        }
    });
    together(works).await;
    check_usages(&fixture, &[alice]).await;
}

/// Usages::usage, Promise: a new account has none.
pub async fn a_new_account_has_no_count(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for account in [alice, AccountId::from_key([9; 16])] {
        assert_eq!(last_count(&fixture, account).await, None);
    }
}

/// Usages::put_counted, Promise: replaces the last one. Retry: harmless. Accounts::look_up,
/// Promise: a count that it returns is that of Usages::usage.
pub async fn the_last_count_of_each_account_is_read(fixture: Fixture) {
    let [alice, bob] = [fixture.account("alice").await, fixture.account("bob").await];
    count(&fixture, bob, 100).await;
    for messages in [3, 8, 8, 2] {
        count(&fixture, alice, messages).await;
        assert_eq!(last_count(&fixture, alice).await, Some(counted(messages)));
        let found = fixture.store().look_up(alice).await.expect("an answer");
        let found = found.expect("an account").count;
        assert!(found.is_none_or(|count| count == counted(messages)));
    }
    assert_eq!(last_count(&fixture, bob).await, Some(counted(100)));
}

/// Usages::put_counted, Promise: durable with the answer.
pub async fn a_count_survives_a_crash(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    count(&fixture, alice, 1).await;
    count(&fixture, alice, 2).await;
    fixture.crash().await;
    assert_eq!(last_count(&fixture, alice).await, Some(counted(2)));
}

/// Usages::put_counted, Promise: of two that are stored at once one stays, unmixed.
pub async fn counts_at_the_same_time_do_not_mix(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let mut tasks = tokio::task::JoinSet::new();
    for n in 1..=20 {
        let store = fixture.store();
        tasks.spawn(async move { store.put_counted(alice, counted(n)).await });
    }
    while let Some(done) = tasks.join_next().await {
        done.expect("the task does not panic").expect("a count");
    }
    let left = last_count(&fixture, alice).await.expect("a count");
    assert_eq!(left, counted(left.usage.messages));
}

/// Usages::usage, Promise: a new account has none, whatever was counted of the previous one.
pub async fn a_re_created_account_has_no_count(fixture: Fixture) {
    let first = fixture.account("alice").await;
    count(&fixture, first, 3).await;
    let store = fixture.store();
    let removed = store.remove_account(address("alice@example.org")).await;
    removed.expect("a removal");
    let second = fixture.account("alice").await;
    assert_ne!(first, second);
    // A late count for the old account does no harm.
    count(&fixture, first, 6).await;
    assert_eq!(last_count(&fixture, second).await, None);
}
