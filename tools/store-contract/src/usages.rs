//! Tests of the usage of maildrops, and of the records about it.

use cassmail_mail::{AccountId, MaildropEntry, Owner};
use cassmail_store::{CountingNode, MailboxCount, Store, Usage, UsageRecords};

use crate::Fixture;
use crate::fixture::{submit, together};
use crate::samples::{STORE_TIMEOUT, address, hello, noise, owner};

async fn usage_records(fixture: &Fixture, account: AccountId) -> UsageRecords {
    fixture.store().usage(account).await.expect("records")
}

async fn deliver(fixture: &Fixture, account: AccountId, node: u64, messages: u64) {
    let store = fixture.store();
    let put = store.put_delivered(account, CountingNode(node), usage(messages));
    put.await.expect("a record");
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
        seen: [
            (CountingNode(7), usage(messages)),
            (CountingNode(u64::MAX), usage(1)),
        ]
        .into(),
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
            let removed = store.remove(alice, vec![first], STORE_TIMEOUT).await;
            assert_eq!(removed.expect("a receipt").count(), 1);
        }
    });
    together(works).await;
    check_usages(&fixture, &[alice]).await;
}

/// Usages::usage, Promise: a new account has none.
pub async fn a_new_account_has_no_records(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    assert_eq!(
        usage_records(&fixture, alice).await,
        UsageRecords::default()
    );
    let unknown = AccountId::from_key([9; 16]);
    assert_eq!(
        usage_records(&fixture, unknown).await,
        UsageRecords::default()
    );
}

/// Usages::usage, Promise: the last record of each node, also of those with the largest ids;
/// put_delivered: replaces its last record; no record of another node is changed.
pub async fn the_last_record_of_each_node_is_read(fixture: Fixture) {
    let [alice, bob] = [fixture.account("alice").await, fixture.account("bob").await];
    for round in 1..4 {
        deliver(&fixture, alice, 7, round).await;
        deliver(&fixture, alice, u64::MAX, round * 10).await;
        deliver(&fixture, bob, 7, 100).await;
        let expected = [
            (CountingNode(7), usage(round)),
            (CountingNode(u64::MAX), usage(round * 10)),
        ];
        let seen = usage_records(&fixture, alice).await;
        assert_eq!(seen.delivered, expected.into());
        assert_eq!(seen.counted, None);
    }
    let of_bob = usage_records(&fixture, bob).await.delivered;
    assert_eq!(of_bob, [(CountingNode(7), usage(100))].into());
}

/// Usages::put_delivered, Promise: replaces the last record, also when that was larger.
pub async fn a_node_may_store_less_than_before(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for messages in [5, 3, 4] {
        deliver(&fixture, alice, 7, messages).await;
        let seen = usage_records(&fixture, alice).await.delivered;
        assert_eq!(seen, [(CountingNode(7), usage(messages))].into());
    }
}

/// Usages::put_counted, Promise: replaces the last one; no record of a node is changed.
/// put_delivered: no count is changed.
pub async fn the_last_count_is_read_together_with_the_records(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    count(&fixture, alice, 3).await;
    assert_eq!(
        usage_records(&fixture, alice).await.counted,
        Some(counted(3))
    );
    deliver(&fixture, alice, 7, 5).await;
    assert_eq!(
        usage_records(&fixture, alice).await.counted,
        Some(counted(3))
    );
    count(&fixture, alice, 8).await;
    let seen = usage_records(&fixture, alice).await;
    assert_eq!(seen.counted, Some(counted(8)));
    assert_eq!(seen.delivered, [(CountingNode(7), usage(5))].into());
}

/// Usages::put_delivered and put_counted, Retry: harmless.
pub async fn records_and_counts_can_be_put_again(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for _ in 0..3 {
        count(&fixture, alice, 2).await;
        deliver(&fixture, alice, 7, 4).await;
        let seen = usage_records(&fixture, alice).await;
        assert_eq!(seen.counted, Some(counted(2)));
        assert_eq!(seen.delivered, [(CountingNode(7), usage(4))].into());
    }
}

/// Usages::put_delivered and put_counted, Promise: durable with the answer.
pub async fn records_and_counts_survive_a_crash(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    count(&fixture, alice, 1).await;
    count(&fixture, alice, 2).await;
    deliver(&fixture, alice, 7, 3).await;
    fixture.crash().await;
    let seen = usage_records(&fixture, alice).await;
    assert_eq!(seen.counted, Some(counted(2)));
    assert_eq!(seen.delivered, [(CountingNode(7), usage(3))].into());
}

/// Usages::put_counted, Promise: of two that are recorded at once one stays, unmixed.
/// put_delivered: no record of another node is changed, whatever is recorded at the same time.
pub async fn records_at_the_same_time_do_not_mix(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let mut tasks = tokio::task::JoinSet::new();
    for n in 1..=20 {
        let store = fixture.store();
        tasks.spawn(async move {
            let put = store.put_delivered(alice, CountingNode(n), usage(n));
            put.await.expect("a record");
            store.put_counted(alice, counted(n)).await.expect("a count");
        });
    }
    while let Some(done) = tasks.join_next().await {
        done.expect("the task does not panic");
    }
    let seen = usage_records(&fixture, alice).await;
    assert_eq!(
        seen.delivered,
        (1..=20).map(|n| (CountingNode(n), usage(n))).collect()
    );
    let left = seen.counted.expect("a count");
    assert_eq!(left, counted(left.usage.messages));
}

/// Usages::usage, Promise: a new account has none, whatever was recorded of the previous one.
pub async fn a_re_created_account_has_no_records(fixture: Fixture) {
    let first = fixture.account("alice").await;
    count(&fixture, first, 3).await;
    deliver(&fixture, first, 7, 5).await;
    let store = fixture.store();
    let removed = store.remove_account(address("alice@example.org")).await;
    removed.expect("a removal");
    let second = fixture.account("alice").await;
    assert_ne!(first, second);
    assert_eq!(
        usage_records(&fixture, second).await,
        UsageRecords::default()
    );
    // A late record for the old account does no harm.
    deliver(&fixture, first, 7, 6).await;
    assert_eq!(
        usage_records(&fixture, second).await,
        UsageRecords::default()
    );
}
