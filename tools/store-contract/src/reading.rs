//! Tests of reading bodies.

use cassmail_mail::{AccountId, MessageId};
use cassmail_store::ErrorKind;

use crate::Fixture;
use crate::accounts::remove_account;
use crate::fixture::{cancelled_after, drain, kind, together};
use crate::samples::{assert_same_octets, hello, noise, owner, text};

/// Maildrops::open, Errors.
pub async fn opening_a_message_that_does_not_exist_is_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    fixture.deliver(alice, hello()).await;
    let opened = fixture.store().open(alice.inbox(), fixture.mint()).await;
    assert_eq!(kind(opened), ErrorKind::Missing);
}

/// Maildrops::open, Errors: the message exists, but belongs to another account.
pub async fn opening_a_message_of_another_account_is_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let id = fixture.deliver(alice, hello()).await;
    let opened = fixture.store().open(bob.inbox(), id).await;
    assert_eq!(kind(opened), ErrorKind::Missing);
}

/// Maildrops::open, Errors: the message was removed.
pub async fn opening_a_removed_message_is_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let owners = vec![owner(alice), owner(bob)];
    let id = fixture.deliver_to(owners, hello()).await;
    fixture.remove(alice, &[id]).await;
    let opened = fixture.store().open(alice.inbox(), id).await;
    assert_eq!(kind(opened), ErrorKind::Missing);
}

/// BodyReader::next: a piece is at most 256 KiB.
pub async fn pieces_are_at_most_256_kib(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for body in [text(2 << 20), noise(2 << 20, 1)] {
        let id = fixture.deliver(alice, body.clone()).await;
        let mut reader = fixture.store().open(alice.inbox(), id).await.unwrap();
        let mut octets = 0;
        while let Some(piece) = reader.next().await.unwrap() {
            assert!(piece.len() <= 256 * 1024, "{}", piece.len());
            octets += piece.len();
        }
        assert_eq!(octets, body.len());
    }
}

/// BodyReader::next: none at the end, and after it.
pub async fn a_reader_returns_none_at_the_end_and_after_it(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for size in [0, 100, 300_000] {
        let id = fixture.deliver(alice, text(size)).await;
        let mut reader = fixture.store().open(alice.inbox(), id).await.unwrap();
        while reader.next().await.unwrap().is_some() {}
        assert_eq!(reader.next().await.unwrap(), None);
    }
}

/// Maildrops::open, Promise: an open reader continues when the message is removed.
pub async fn an_open_reader_continues_after_the_message_is_removed(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for body in [hello(), noise(3 << 20, 1)] {
        let id = fixture.deliver(alice, body.clone()).await;
        let unread = fixture.store().open(alice.inbox(), id).await.unwrap();
        let mut begun = fixture.store().open(alice.inbox(), id).await.unwrap();
        let first = begun.next().await.unwrap().expect("a piece");
        fixture.remove(alice, &[id]).await;
        let rest = drain(begun).await.unwrap();
        assert_same_octets(&[&first[..], &rest].concat(), &body);
        assert_same_octets(&drain(unread).await.unwrap(), &body);
    }
}

/// Maildrops::open, Promise: also when the whole account is removed.
pub async fn an_open_reader_continues_after_the_account_is_removed(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = noise(1 << 20, 1);
    let id = fixture.deliver(alice, body.clone()).await;
    let reader = fixture.store().open(alice.inbox(), id).await.unwrap();
    remove_account(&fixture, "alice").await;
    assert_same_octets(&drain(reader).await.unwrap(), &body);
}

/// Maildrops::open: simultaneous readers share nothing.
pub async fn many_readers_of_one_message_at_once_all_get_it(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = noise(1 << 20, 1);
    let id = fixture.deliver(alice, body.clone()).await;
    let readers = (0..16).map(|_| {
        let store = fixture.store();
        async move { drain(store.open(alice.inbox(), id).await?).await }
    });
    for read in together(readers).await {
        assert_same_octets(&read.unwrap(), &body);
    }
}

/// Maildrops::open: a slow reader can continue while others deliver.
pub async fn a_slow_reader_is_not_disturbed_by_deliveries(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = noise(1 << 20, 1);
    let id = fixture.deliver(alice, body.clone()).await;
    let mut reader = fixture.store().open(alice.inbox(), id).await.unwrap();
    let mut found = Vec::new();
    while let Some(piece) = reader.next().await.unwrap() {
        found.extend_from_slice(&piece);
        let other = fixture.deliver(alice, noise(100_000, 7)).await;
        fixture.remove(alice, &[other]).await;
    }
    assert_same_octets(&found, &body);
}

/// Maildrops::open and Maildrops::list, Cancel: harmless.
pub async fn cancelled_reading_is_harmless(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, noise(1 << 20, 1)).await;
    for polls in 0..4 {
        let store = fixture.store();
        let _ = cancelled_after(polls, store.list(alice.inbox())).await;
        let reader = cancelled_after(polls, store.open(alice.inbox(), id)).await;
        if let Some(Ok(mut reader)) = reader {
            let _ = cancelled_after(polls, reader.next()).await;
        }
    }
    assert_eq!(fixture.ids(alice).await, [id]);
    assert_same_octets(&fixture.read(alice, id).await, &noise(1 << 20, 1));
}

/// Maildrops::open and BodyReader::next, Errors: the pieces so far are right.
pub async fn a_damaged_body_is_corrupt_and_never_returned(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bodies = [hello(), text(100_000), noise(1 << 20, 1)];
    let mut ids = Vec::new();
    for body in &bodies {
        ids.push(fixture.deliver(alice, body.clone()).await);
    }
    fixture.damage().await;
    for (id, body) in ids.into_iter().zip(bodies) {
        let mut given = Vec::new();
        let end = read_into(&mut given, &fixture, alice, id).await;
        assert_eq!(end, Err(ErrorKind::Corrupt));
        assert!(body.starts_with(&given), "only right octets");
        assert!(given.len() < body.len());
    }
}

/// Maildrops::remove: an owner can remove a message that cannot be read.
pub async fn a_damaged_message_is_listed_and_can_be_removed(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let damaged = fixture.deliver(alice, noise(10_000, 1)).await;
    fixture.damage().await;
    let good = fixture.deliver(alice, noise(10_000, 2)).await;
    assert_eq!(fixture.ids(alice).await, [damaged, good]);
    assert_same_octets(&fixture.read(alice, good).await, &noise(10_000, 2));
    fixture.remove(alice, &[damaged]).await;
    assert_eq!(fixture.ids(alice).await, [good]);
}

async fn read_into(
    given: &mut Vec<u8>,
    fixture: &Fixture,
    account: AccountId,
    id: MessageId,
) -> Result<(), ErrorKind> {
    let store = fixture.store();
    let mut reader = store
        .open(account.inbox(), id)
        .await
        .map_err(|error| error.kind())?;
    while let Some(piece) = reader.next().await.map_err(|error| error.kind())? {
        given.extend_from_slice(&piece);
    }
    Ok(())
}
