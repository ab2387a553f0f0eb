//! Tests of a full store.

use cassmail_mail::{AccountId, MessageId};
use cassmail_store::{Health, StoreResult};

use crate::Fixture;
use crate::fixture::{FULL, cancelled_after, kind, submit};
use crate::samples::{STORE_TIMEOUT, address, delivery, hello, noise, owner};

/// Maildrops::begin and MessageWriter::commit, Errors: refused, and nothing happened.
pub async fn a_full_store_refuses_messages(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    fixture.exhaust().await;
    for size in [100, 100_000] {
        assert_eq!(kind(try_deliver(&fixture, size).await), FULL);
    }
    assert_eq!(fixture.ids(alice).await, [id]);
}

/// Store::health.
pub async fn a_full_store_reports_that_it_is_full(mut fixture: Fixture) {
    fixture.exhaust().await;
    assert_eq!(fixture.store().health(), Health::Full);
    fixture.relieve().await;
    assert_eq!(fixture.store().health(), Health::Healthy);
}

/// Store::poisoned: a full store is not a failed one.
pub async fn a_full_store_is_not_poisoned(mut fixture: Fixture) {
    fixture.account("alice").await;
    fixture.exhaust().await;
    assert_eq!(kind(try_deliver(&fixture, 100_000).await), FULL);
    let store = fixture.store();
    assert!(cancelled_after(3, store.poisoned()).await.is_none());
}

/// Health::Full: reading works.
pub async fn reading_works_while_the_store_is_full(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    fixture.exhaust().await;
    assert_eq!(fixture.ids(alice).await, [id]);
    assert_eq!(fixture.read(alice, id).await, hello());
}

/// Reason::Full: owners can log in, to remove mail.
pub async fn owners_can_log_in_while_the_store_is_full(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    fixture.exhaust().await;
    assert!(fixture.store().account(alice).await.unwrap().is_some());
    let entry = crate::addresses::resolve(&fixture, "alice@example.org").await;
    assert!(entry.is_some_and(|entry| entry.is_in_use()));
}

/// Reason::Full: removal still works, and is as durable as always.
pub async fn removal_works_while_the_store_is_full(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let first = fixture.deliver(alice, hello()).await;
    let second = fixture.deliver(alice, noise(100_000, 1)).await;
    fixture.exhaust().await;
    fixture.remove(alice, &[second]).await;
    assert_eq!(fixture.ids(alice).await, [first]);
    fixture.relieve().await;
    fixture.crash().await;
    assert_eq!(fixture.ids(alice).await, [first]);
}

/// Reason::Full: the store recovers by itself when there is room.
pub async fn a_full_store_accepts_mail_again_when_there_is_room(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for turn in 1..=3 {
        fixture.exhaust().await;
        assert_eq!(kind(try_deliver(&fixture, 1000).await), FULL);
        fixture.relieve().await;
        try_deliver(&fixture, 1000).await.unwrap();
        assert_eq!(fixture.ids(alice).await.len(), turn);
    }
}

/// MessageWriter::commit, Errors: when the store becomes full while a message is received, it is
/// stored or refused, and can be repeated.
pub async fn a_message_is_stored_or_refused_if_the_store_becomes_full_meanwhile(
    mut fixture: Fixture,
) {
    let alice = fixture.account("alice").await;
    let id = fixture.mint();
    let mut writer = fixture.store().begin(id).await.unwrap();
    writer.write(hello()).await.unwrap();
    fixture.exhaust().await;
    let delivery = delivery(id, vec![owner(alice)]);
    match writer.commit(delivery, STORE_TIMEOUT).await {
        Ok(stored) => assert_eq!(fixture.ids(alice).await, [stored.id()]),
        Err(error) => {
            assert_eq!(error.kind(), FULL);
            assert!(fixture.list(alice).await.is_empty());
        }
    }
    fixture.relieve().await;
    let again = submit(&*fixture.store(), id, &[hello()], vec![owner(alice)]).await;
    assert_eq!(again.unwrap(), id);
    assert_eq!(fixture.ids(alice).await, [id]);
}

/// Maildrops::open: existing messages stay readable when the store becomes full, also after a
/// restart.
pub async fn a_full_store_keeps_its_messages(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, noise(300_000, 1)).await;
    fixture.exhaust().await;
    assert_eq!(kind(try_deliver(&fixture, 100_000).await), FULL);
    fixture.relieve().await;
    fixture.reopen().await;
    assert_eq!(fixture.ids(alice).await, [id]);
    assert_eq!(fixture.read(alice, id).await, noise(300_000, 1));
}

/// Tries to deliver a message of `octets` bytes to alice.
async fn try_deliver(fixture: &Fixture, octets: usize) -> StoreResult<MessageId> {
    let alice = AccountId::of(&address("alice@example.org"), 1);
    let body = noise(octets, 1);
    submit(
        &*fixture.store(),
        fixture.mint(),
        &[body],
        vec![owner(alice)],
    )
    .await
}
