//! Tests of the trash.

use cassmail_mail::{AccountId, MessageId, UnixTime};
use cassmail_store::trash::{Purge, TrashEntry, TrashTimes};
use cassmail_store::{ErrorKind, Usage};

use crate::Fixture;
use crate::fixture::{cancelled_after, drain, kind};
use crate::samples::{STORE_TIMEOUT, assert_same_octets, hello, noise, owner, owner_named};

fn day(number: u64) -> UnixTime {
    UnixTime::from_secs(1_700_000_000 + number * 86_400)
}

/// The times of a message that is removed on this day, and kept for ten days.
fn times(removal_day: u64) -> TrashTimes {
    TrashTimes {
        removed_at: day(removal_day),
        kept_until: day(removal_day + 10),
    }
}

impl Fixture {
    async fn trash(&self, account: AccountId, ids: &[MessageId], day: u64) {
        let receipt = self
            .store()
            .trash(account.inbox(), ids.to_vec(), times(day), STORE_TIMEOUT)
            .await
            .unwrap();
        assert_eq!(receipt.count(), ids.len());
    }

    async fn trashed(&self, account: AccountId) -> Vec<TrashEntry> {
        self.store()
            .list_trash(account.inbox(), None, 1000)
            .await
            .unwrap()
    }

    async fn read_trashed(&self, account: AccountId, entry: &TrashEntry) -> Vec<u8> {
        let body = self.store().open_trashed(account.inbox(), entry.key).await;
        drain(body.unwrap()).await.unwrap()
    }

    async fn purge(&self, account: AccountId, selection: Purge<'_>) -> Usage {
        self.store()
            .purge(account.inbox(), selection)
            .await
            .unwrap()
    }
}

/// Trash::trash, Promise and Retry; Trash::open_trashed, Promise.
pub async fn a_trashed_message_is_not_listed_and_survives_a_crash_whole(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let mut bodies = Vec::new();
    for body in [hello(), noise(300_000, 1)] {
        let id = fixture
            .deliver_to(vec![owner_named(alice, "info@example.org")], body)
            .await;
        bodies.push(fixture.read(alice, id).await);
    }
    let listed = fixture.list(alice).await;

    for _ in 0..2 {
        fixture
            .trash(alice, &[listed[0].id, listed[1].id, fixture.mint()], 0)
            .await;
    }
    fixture.crash().await;

    assert_eq!(fixture.list(alice).await, []);
    let trashed = fixture.trashed(alice).await;
    assert_eq!(trashed.len(), 2);
    for ((entry, message), body) in trashed.iter().rev().zip(listed).zip(bodies) {
        assert_eq!((&entry.message, entry.times), (&message, times(0)));
        assert_same_octets(&fixture.read_trashed(alice, entry).await, &body);
    }
}

/// Trash::trash, Cancel and Crash.
pub async fn after_an_interruption_a_message_is_listed_or_in_the_trash(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;

    for polls in 0..5 {
        let id = fixture.deliver(alice, hello()).await;
        let store = fixture.store();
        let removal = store.trash(alice.inbox(), vec![id], times(0), STORE_TIMEOUT);
        let _ = cancelled_after(polls, removal).await;
    }
    fixture.reopen().await;

    assert_eq!(
        fixture.list(alice).await.len() + fixture.trashed(alice).await.len(),
        5
    );
}

/// Trash::list_trash, Promise.
pub async fn pages_of_the_trash_have_each_entry_once(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let mut ids = Vec::new();
    for day in 0..7 {
        ids.insert(0, fixture.deliver(alice, hello()).await);
        fixture.trash(alice, &ids[..1], day).await;
    }

    let mut before = None;
    for expected in ids.chunks(3) {
        let page = fixture
            .store()
            .list_trash(alice.inbox(), before, 3)
            .await
            .unwrap();
        assert!(page.iter().map(|entry| &entry.key.id).eq(expected));
        before = page.last().map(|entry| entry.key);
    }
}

/// Trash::purge, Promise and Retry.
pub async fn a_purge_deletes_only_what_it_selects_and_for_good(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for day in 0..4 {
        let id = fixture.deliver(alice, hello()).await;
        fixture.trash(alice, &[id], day).await;
    }
    let entries = fixture.trashed(alice).await;

    for (selection, number) in [
        (Purge::Expired(day(9), &|_| true), 0),
        (Purge::Expired(day(99), &|_| false), 0),
        (Purge::Expired(day(11), &|_| true), 2),
        (Purge::RemovedBefore(day(3)), 1),
        (Purge::RemovedBefore(day(3)), 0),
    ] {
        let usage = fixture.purge(alice, selection).await;
        assert_eq!(usage.messages, number);
        assert_eq!(usage.octets, number * entries[0].message.size);
    }

    fixture.crash().await;
    assert_eq!(fixture.trashed(alice).await, entries[..1]);
    let result = fixture
        .store()
        .open_trashed(alice.inbox(), entries[1].key)
        .await;
    assert_eq!(kind(result), ErrorKind::Missing);
}

/// Trash::purge, Promise: other owners keep theirs.
pub async fn each_owner_of_a_message_has_a_trash_of_their_own(mut fixture: Fixture) {
    let owners = fixture.accounts(3).await;
    let body = noise(200_000, 2);
    let id = fixture
        .deliver_to(owners.iter().copied().map(owner).collect(), body.clone())
        .await;
    for &account in &owners[..2] {
        fixture.trash(account, &[id], 0).await;
    }

    assert_eq!(fixture.purge(owners[0], Purge::All).await.messages, 1);
    assert_same_octets(&fixture.read(owners[2], id).await, &body);

    fixture.remove(owners[2], &[id]).await;
    fixture.reopen().await;
    let entry = fixture.trashed(owners[1]).await.remove(0);
    assert_same_octets(&fixture.read_trashed(owners[1], &entry).await, &body);
    let result = fixture
        .store()
        .open_trashed(owners[2].inbox(), entry.key)
        .await;
    assert_eq!(kind(result), ErrorKind::Missing);
}

/// Trash::trash and Trash::purge, Promise: they work in a full store.
pub async fn the_trash_of_a_full_store_is_filled_and_emptied(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    fixture.exhaust().await;

    fixture.trash(alice, &[id], 0).await;
    assert_eq!(fixture.purge(alice, Purge::All).await.messages, 1);
}
