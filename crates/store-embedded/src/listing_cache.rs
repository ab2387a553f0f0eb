//! A cache of maildrop listings: the last listing of a small maildrop, and the first listed id of
//! any.
//!
//! Most polls find what the last one found. And a maildrop that is emptied again and again leaves
//! removed rows in front of the live ones, which the index reads over until a merge drops them: so
//! the first live id is remembered.
//!
//! The cache must neither hide new mail nor show removed mail. A change is reported after it is
//! published and before its caller is answered ([`ListingCache::changed`]); a listing is remembered
//! only if no change was reported since before it took its snapshot ([`ListingCache::remember`]).

use std::collections::HashMap;
use std::sync::Arc;

use cassmail_mail::{AccountId, MaildropEntry, MessageId};
use parking_lot::{Mutex, MutexGuard};

/// Number of maildrops in the cache; at the limit, all are forgotten at once.
const MAX_MAILDROPS: usize = 50_000;

/// Number of entries up to which a whole listing is kept.
const MAX_ENTRIES_PER_LISTING: usize = 256;

/// Number of entries in all kept listings, some 4 MiB; at the limit, all listings are forgotten.
const MAX_ENTRIES: usize = 100_000;

/// What is known of the maildrops that were in use since the store was opened.
#[derive(Debug, Default)]
pub(crate) struct ListingCache {
    state: Mutex<CacheState>,
}

#[derive(Debug, Default)]
struct CacheState {
    maildrops: HashMap<AccountId, Maildrop>,
    /// The number of entries in all kept listings.
    entries: usize,
    /// How often the whole cache was cleared.
    epoch: u64,
}

#[derive(Debug, Clone, Default)]
struct Maildrop {
    /// No message with a smaller id is listed. A number, since the index sorts ids so.
    first: u128,
    /// The number of changes that were reported.
    changes: u64,
    listing: Option<Arc<[MaildropEntry]>>,
}

/// The state of the cache before a snapshot was taken.
#[derive(Debug, Clone)]
pub(crate) struct CachedListing {
    maildrop: Maildrop,
    epoch: u64,
}

impl CachedListing {
    /// The whole listing, if it is cached.
    pub(crate) fn listing(&self) -> Option<&[MaildropEntry]> {
        self.maildrop.listing.as_deref()
    }

    /// A listing can begin after this id; none: at the first row.
    pub(crate) fn below(&self) -> Option<MessageId> {
        let below = self.maildrop.first.checked_sub(1)?;
        Some(MessageId::from_key(below.to_be_bytes()))
    }
}

impl ListingCache {
    /// Must be called before the snapshot is taken.
    pub(crate) fn get(&self, account: AccountId) -> CachedListing {
        let state = self.lock();
        let maildrop = state.maildrops.get(&account).cloned();
        CachedListing {
            maildrop: maildrop.unwrap_or_default(),
            epoch: state.epoch,
        }
    }

    /// Remembers a listing; if it is incomplete, only its first id.
    pub(crate) fn remember(
        &self,
        account: AccountId,
        cached: &CachedListing,
        entries: &[MaildropEntry],
        coverage: Coverage,
    ) {
        let mut state = self.lock();
        if state.epoch != cached.epoch {
            return;
        }
        let maildrop = state.of(account);
        if maildrop.changes != cached.maildrop.changes {
            return;
        }
        let first = entries.first().map_or(u128::MAX, |entry| number(entry.id));
        maildrop.first = maildrop.first.max(first);
        if coverage == Coverage::Complete
            && entries.len() <= MAX_ENTRIES_PER_LISTING
            && maildrop.listing.is_none()
        {
            maildrop.listing = Some(entries.into());
            state.entries = state.entries.saturating_add(entries.len());
            state.forget_listings_when_too_many();
        }
    }

    /// A change of a maildrop was published; `new_message` is the new message, if there is one.
    pub(crate) fn changed(&self, account: AccountId, new_message: Option<MessageId>) {
        let mut state = self.lock();
        let maildrop = state.of(account);
        maildrop.first = maildrop.first.min(new_message.map_or(u128::MAX, number));
        maildrop.changes = maildrop.changes.wrapping_add(1);
        let gone = maildrop.listing.take();
        state.entries = state
            .entries
            .saturating_sub(gone.map_or(0, |gone| gone.len()));
    }

    fn lock(&self) -> MutexGuard<'_, CacheState> {
        self.state.lock()
    }
}

/// Whether a listing has all entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Coverage {
    Complete,
    Partial,
}

impl CacheState {
    fn of(&mut self, account: AccountId) -> &mut Maildrop {
        if self.maildrops.len() >= MAX_MAILDROPS && !self.maildrops.contains_key(&account) {
            self.maildrops.clear();
            self.entries = 0;
            self.epoch = self.epoch.wrapping_add(1);
        }
        self.maildrops.entry(account).or_default()
    }

    fn forget_listings_when_too_many(&mut self) {
        if self.entries > MAX_ENTRIES {
            self.entries = 0;
            for maildrop in self.maildrops.values_mut() {
                maildrop.listing = None;
            }
        }
    }
}

fn number(id: MessageId) -> u128 {
    u128::from_be_bytes(id.to_key())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(number: u128) -> MaildropEntry {
        MaildropEntry {
            id: MessageId::from_key(number.to_be_bytes()),
            size: 7,
            surrogate_size: None,
            imported_uidl: None,
        }
    }

    fn account(generation: u64) -> AccountId {
        AccountId::of(&"alice@example.org".parse().unwrap(), generation)
    }

    #[test]
    fn a_listing_is_cached_until_the_maildrop_changes() {
        let (listing_cache, alice) = (ListingCache::default(), account(1));
        let found = [entry(10), entry(11)];
        listing_cache.remember(alice, &listing_cache.get(alice), &found, Coverage::Complete);
        assert_eq!(listing_cache.get(alice).listing(), Some(&found[..]));
        listing_cache.changed(alice, None);
        assert_eq!(listing_cache.get(alice).listing(), None);
        assert_eq!(listing_cache.get(alice).below(), Some(entry(9).id));
        listing_cache.changed(alice, Some(entry(5).id));
        assert_eq!(listing_cache.get(alice).below(), Some(entry(4).id));
    }

    #[test]
    fn an_empty_listing_is_cached() {
        let (listing_cache, alice) = (ListingCache::default(), account(1));
        listing_cache.remember(alice, &listing_cache.get(alice), &[], Coverage::Complete);
        assert_eq!(listing_cache.get(alice).listing(), Some(&[][..]));
        listing_cache.changed(alice, Some(entry(5).id));
        assert_eq!(listing_cache.get(alice).below(), Some(entry(4).id));
    }

    #[test]
    fn messages_published_after_the_snapshot_are_not_hidden() {
        let (listing_cache, alice) = (ListingCache::default(), account(1));
        let cached = listing_cache.get(alice);
        listing_cache.changed(alice, Some(entry(5).id));
        listing_cache.remember(alice, &cached, &[entry(10)], Coverage::Complete);
        let now = listing_cache.get(alice);
        assert_eq!((now.listing(), now.below()), (None, None));
    }

    #[test]
    fn partial_and_long_listings_are_not_cached() {
        let (listing_cache, alice) = (ListingCache::default(), account(1));
        listing_cache.remember(
            alice,
            &listing_cache.get(alice),
            &[entry(10)],
            Coverage::Partial,
        );
        let long: Vec<_> = (10..)
            .map(entry)
            .take(MAX_ENTRIES_PER_LISTING + 1)
            .collect();
        listing_cache.remember(alice, &listing_cache.get(alice), &long, Coverage::Complete);
        assert_eq!(listing_cache.get(alice).listing(), None);
        assert_eq!(listing_cache.get(alice).below(), Some(entry(9).id));
    }

    #[test]
    fn the_cache_is_bounded() {
        let listing_cache = ListingCache::default();
        let cached = listing_cache.get(account(0));
        let found: Vec<_> = (10..).map(entry).take(MAX_ENTRIES_PER_LISTING).collect();
        for generation in 1..=60_000 {
            let one = account(generation);
            listing_cache.changed(one, Some(entry(5).id));
            if generation % 50 == 0 {
                listing_cache.remember(one, &listing_cache.get(one), &found, Coverage::Complete);
            }
            let state = listing_cache.lock();
            assert!(state.entries <= MAX_ENTRIES && state.maildrops.len() <= MAX_MAILDROPS);
        }
        listing_cache.remember(account(0), &cached, &found, Coverage::Complete);
        assert_eq!(listing_cache.get(account(0)).listing(), None);
    }
}
