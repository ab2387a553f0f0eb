//! Tests of many simultaneous operations.

use std::sync::Arc;

use cassmail_mail::{AccountId, MessageId};
use cassmail_store::Store;

use crate::Fixture;
use crate::fixture::{drain, submit, together};
use crate::samples::{STORE_TIMEOUT, assert_same_octets, cut, hello, noise, owner, text};

/// MessageWriter::commit: of many simultaneous messages each is listed.
pub async fn many_messages_to_one_account_at_once_are_all_listed(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = deliver_many(&fixture, alice, 300).await;
    assert_eq!(fixture.ids(alice).await, ids);
}

/// MessageWriter::commit: of many simultaneous messages each is listed for its own account.
pub async fn many_messages_to_many_accounts_at_once_are_all_listed(fixture: Fixture) {
    let accounts = fixture.accounts(30).await;
    let deliveries = (0..300).map(|n: usize| {
        let (store, id) = (fixture.store(), fixture.mint());
        let (first, second) = (accounts[n % 30], accounts[(n + 1) % 30]);
        async move {
            let owners = vec![owner(first), owner(second)];
            submit(&*store, id, &[text(n)], owners).await.unwrap()
        }
    });
    let ids = together(deliveries).await;
    for (at, &account) in accounts.iter().enumerate() {
        let mine = ids.iter().enumerate();
        let mine = mine.filter(|(n, _)| n % 30 == at || (n + 1) % 30 == at);
        let expected: Vec<_> = mine.map(|(_, &id)| id).collect();
        assert_eq!(fixture.ids(account).await, expected);
    }
}

/// MessageWriter::write: simultaneous large messages, among small ones, can be read completely.
pub async fn large_messages_delivered_at_once_are_read_complete(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = |n: u64| noise(if n.is_multiple_of(4) { 2000 } else { 700_000 }, n);
    let deliveries = (0..24).map(|n| {
        let (store, id) = (fixture.store(), fixture.mint());
        let pieces = cut(&body(n), 65_536);
        async move {
            submit(&*store, id, &pieces, vec![owner(alice)])
                .await
                .unwrap()
        }
    });
    let ids = together(deliveries).await;
    assert_eq!(fixture.ids(alice).await, ids);
    for (id, n) in ids.into_iter().zip(0..) {
        assert_same_octets(&fixture.read(alice, id).await, &body(n));
    }
}

/// Maildrops::list, Promise: every message whose commit was acknowledged before the call.
pub async fn a_listing_during_deliveries_has_all_that_was_acknowledged(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let deliveries = (0..100).map(|_| {
        let (store, id) = (fixture.store(), fixture.mint());
        async move {
            let stored = submit(&*store, id, &[hello()], vec![owner(alice)]).await;
            let listed = list(&*store, alice).await;
            assert!(listed.contains(&stored.unwrap()));
            assert!(listed.is_sorted_by(|a, b| a < b), "each once, in order");
        }
    });
    together(deliveries).await;
    assert_eq!(fixture.ids(alice).await.len(), 100);
}

/// Maildrops::list, Promise, and Maildrops::open: what is listed can be read.
pub async fn messages_listed_during_deliveries_can_be_read(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let works = (0..100).map(|n| {
        let (store, id) = (fixture.store(), fixture.mint());
        async move {
            if n % 2 == 0 {
                let stored = submit(&*store, id, &[hello()], vec![owner(alice)]).await;
                assert_eq!(stored.unwrap(), id);
            } else if let Some(&last) = list(&*store, alice).await.last() {
                let body = drain(store.open(alice.inbox(), last).await.unwrap()).await;
                assert_eq!(body.unwrap(), hello());
            }
        }
    });
    together(works).await;
}

/// Maildrops::remove: simultaneous deliveries and removals do not disturb each other.
pub async fn deliveries_and_removals_at_once_leave_exactly_the_rest(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let old = deliver_many(&fixture, alice, 100).await;
    let mut new = Vec::new();
    let works: Vec<_> = old
        .iter()
        .map(|&gone| {
            let (store, id) = (fixture.store(), fixture.mint());
            new.push(id);
            async move {
                let stored = submit(&*store, id, &[hello()], vec![owner(alice)]).await;
                assert_eq!(stored.unwrap(), id);
                let removed = store.remove(alice.inbox(), vec![gone], STORE_TIMEOUT).await;
                assert_eq!(removed.unwrap().count(), 1);
                let listed = list(&*store, alice).await;
                assert!(listed.contains(&id) && !listed.contains(&gone));
            }
        })
        .collect();
    together(works).await;
    assert_eq!(fixture.ids(alice).await, new);
}

/// Maildrops::open: during removals, readers get the whole message or `Missing`.
pub async fn during_removals_readers_get_complete_messages_or_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = noise(300_000, 1);
    for _ in 0..5 {
        let id = fixture.deliver(alice, body.clone()).await;
        let readers = (0..8).map(|n| {
            let store = fixture.store();
            async move {
                if n == 3 {
                    let removed = store.remove(alice.inbox(), vec![id], STORE_TIMEOUT).await;
                    assert_eq!(removed.unwrap().count(), 1);
                }
                match store.open(alice.inbox(), id).await {
                    Ok(reader) => Some(drain(reader).await.unwrap()),
                    Err(error) => {
                        assert_eq!(error.kind(), cassmail_store::ErrorKind::Missing);
                        None
                    }
                }
            }
        });
        for read in together(readers).await.into_iter().flatten() {
            assert_same_octets(&read, &body);
        }
    }
}

/// Maildrops::list: the maildrop of an account that never removes mail.
pub async fn twenty_thousand_messages_are_listed_in_order(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = deliver_many(&fixture, alice, 20_000).await;
    assert!(fixture.ids(alice).await == ids);
    let (gone, kept) = ids.split_at(10_000);
    fixture.remove(alice, gone).await;
    assert!(fixture.ids(alice).await == kept);
    fixture.reopen().await;
    assert!(fixture.ids(alice).await == kept);
    assert_eq!(fixture.read(alice, kept[5000]).await, hello());
}

/// Delivers `count` small messages, many at once; returns their ids, in order.
pub(crate) async fn deliver_many(
    fixture: &Fixture,
    account: AccountId,
    count: usize,
) -> Vec<MessageId> {
    let ids: Vec<_> = (0..count).map(|_| fixture.mint()).collect();
    for some in ids.chunks(500) {
        let deliveries = some.iter().map(|&id| {
            let store: Arc<dyn Store> = fixture.store();
            async move {
                let stored = submit(&*store, id, &[hello()], vec![owner(account)]).await;
                assert_eq!(stored.unwrap(), id);
            }
        });
        together(deliveries).await;
    }
    ids
}

async fn list(store: &dyn Store, account: AccountId) -> Vec<MessageId> {
    let listed = store.list(account.inbox()).await.unwrap();
    listed.into_iter().map(|entry| entry.id).collect()
}
