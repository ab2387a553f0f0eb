//! Tests of the cache of summaries.

use std::collections::BTreeMap;

use bytes::Bytes;
use cassmail_mail::{AccountId, MessageId, UnixTime};
use cassmail_store::encryption::BodyKey;
use cassmail_store::folders::{MAX_SUMMARY_SIZE, NewSummary};
use cassmail_store::trash::TrashTimes;

use super::folders;
use crate::Fixture;
use crate::samples::{STORE_TIMEOUT, hello, noise, owner};

impl Fixture {
    /// Reads the beginning of a message, and returns a summary for it, as a FETCH does.
    async fn summarize(&self, account: AccountId, id: MessageId, bytes: Bytes) -> NewSummary {
        let store = self.store();
        let mut body = store.open(account.inbox(), id).await.expect("a body");
        body.next().await.expect("a piece");
        NewSummary {
            id,
            key: body.key().expect("the key of the body"),
            rank: 1,
            bytes,
        }
    }

    async fn cache_summaries(&self, account: AccountId, summaries: Vec<NewSummary>) {
        let store = self.store();
        let written = folders(&*store)
            .summary_cache()
            .cache_summaries(account.inbox(), summaries);
        written.await.expect("cached summaries");
    }

    async fn summaries(&self, account: AccountId, ids: &[MessageId]) -> BTreeMap<MessageId, Bytes> {
        let store = self.store();
        let read = folders(&*store)
            .summary_cache()
            .summaries(account.inbox(), ids.to_vec());
        read.await.expect("summaries")
    }
}

/// SummaryCache::summaries; BodyReader::key.
pub async fn only_the_cached_summaries_that_are_asked_for_are_returned(fixture: Fixture) {
    const MAX_READS: usize = 100;
    let alice = fixture.account("alice").await;
    let mut ids = fixture.deliver_many(alice, 120).await;
    ids.push(fixture.deliver(alice, noise(300_000, 1)).await);
    let _inbox = fixture.open_inbox(alice).await;
    assert_eq!(fixture.summaries(alice, &ids).await, BTreeMap::new());

    let mut cached = Vec::new();
    for (seed, &id) in (0..).zip(&ids[1..]) {
        cached.push(fixture.summarize(alice, id, noise(3000, seed)).await);
    }
    fixture.cache_summaries(alice, cached.clone()).await;

    let unwanted = ids.remove(50);
    cached.retain(|summary| summary.id != unwanted);
    let expected = cached
        .into_iter()
        .map(|summary| (summary.id, summary.bytes));
    let expected: BTreeMap<_, _> = expected.collect();

    // A read may ask a replica that a write has not reached yet.
    for _ in 0..MAX_READS {
        let found = fixture.summaries(alice, &ids).await;
        let is_right = |(id, bytes)| expected.get(id) == Some(bytes);
        assert!(found.iter().all(is_right));
        if found.len() == expected.len() {
            return;
        }
    }
    panic!("summaries are still missing after {MAX_READS} reads");
}

/// NewSummary::rank.
pub async fn the_summary_with_the_higher_rank_stays(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    let _inbox = fixture.open_inbox(alice).await;

    for (rank, text, kept) in [(2, "z", "z"), (200, "a", "a"), (3, "zzzz", "a")] {
        let summary = fixture.summarize(alice, id, text.into()).await;
        let ranked = NewSummary { rank, ..summary };
        fixture.cache_summaries(alice, vec![ranked]).await;
        assert_eq!(fixture.summaries(alice, &[id]).await[&id], kept);
    }
}

/// MAX_SUMMARY_SIZE.
pub async fn a_summary_above_the_maximum_size_is_not_cached(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 2).await;
    let _inbox = fixture.open_inbox(alice).await;

    let largest = noise(MAX_SUMMARY_SIZE, 1);
    let too_large = noise(MAX_SUMMARY_SIZE + 1, 1);
    let summaries = vec![
        fixture.summarize(alice, ids[0], too_large).await,
        fixture.summarize(alice, ids[1], largest.clone()).await,
    ];
    fixture.cache_summaries(alice, summaries).await;

    assert!(fixture.summaries(alice, &ids).await == [(ids[1], largest)].into());
}

/// SummaryCache::summaries: each owner gets another `Delivered-To`.
pub async fn each_owner_of_a_shared_message_has_their_own_summary(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let owners = vec![owner(alice), owner(bob)];
    let id = fixture.deliver_to(owners, noise(300_000, 1)).await;
    let _inboxes = [
        fixture.open_inbox(alice).await,
        fixture.open_inbox(bob).await,
    ];

    for (account, text) in [(alice, "of alice"), (bob, "of bob")] {
        let summary = fixture.summarize(account, id, text.into()).await;
        fixture.cache_summaries(account, vec![summary]).await;
    }

    assert_eq!(fixture.summaries(alice, &[id]).await[&id], "of alice");
    assert_eq!(fixture.summaries(bob, &[id]).await[&id], "of bob");
}

/// SummaryCache::cache_summaries, Promise.
pub async fn a_summary_leaves_with_its_message(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 3).await;
    let _inbox = fixture.open_inbox(alice).await;
    for &id in &ids {
        let summary = fixture.summarize(alice, id, hello()).await;
        fixture.cache_summaries(alice, vec![summary]).await;
    }

    fixture.remove(alice, &ids[..1]).await;
    let times = TrashTimes {
        removed_at: UnixTime::from_secs(1_700_000_000),
        kept_until: UnixTime::from_secs(1_701_000_000),
    };
    let store = fixture.store();
    let moved = store.trash(alice.inbox(), vec![ids[1]], times, STORE_TIMEOUT);
    assert_eq!(moved.await.unwrap().count(), 1);

    let left = fixture.summaries(alice, &ids).await;
    assert_eq!(left, [(ids[2], hello())].into());
}

/// SummaryCache::cache_summaries, Promise.
pub async fn a_summary_of_a_message_that_is_not_listed_is_not_cached(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let removed = fixture.deliver(alice, hello()).await;
    let _inbox = fixture.open_inbox(alice).await;
    let of_removed = fixture.summarize(alice, removed, hello()).await;
    fixture.remove(alice, &[removed]).await;
    let of_unknown = NewSummary {
        id: fixture.mint(),
        key: BodyKey::None,
        ..of_removed.clone()
    };
    let ids = [removed, of_unknown.id];

    fixture
        .cache_summaries(alice, vec![of_removed, of_unknown])
        .await;

    assert_eq!(fixture.summaries(alice, &ids).await, BTreeMap::new());
    assert_eq!(fixture.ids(alice).await, []);
}
