//! Remembers where listed messages are, so that RETR and QUIT need not search for them.
//!
//! A missing location is looked up, so any may be forgotten at any time. The listings of open
//! sessions are kept apart from all others, and only as long as their sessions.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use cassmail_mail::{AccountId, MessageId};
use parking_lot::Mutex;

use super::listing::MessageLocation;

/// Maximum number of locations for all open sessions together, at 56 bytes each.
const MAX_PINNED_LOCATIONS: usize = 2_000_000;

/// The locations of the messages of recent listings.
pub(crate) struct LocationCache(Mutex<CacheState>);

struct CacheState {
    /// The number of open sessions of each account that has any.
    pins: HashMap<AccountId, usize>,
    pinned: Listings,
    unpinned: Listings,
}

/// Listings with a limited number of messages in all. The oldest listing makes room.
#[derive(Default)]
struct Listings {
    mailboxes: HashMap<AccountId, Listing>,
    /// The accounts in the order of eviction, the oldest listing first.
    order: BTreeMap<u64, AccountId>,
    next_turn: u64,
    count: usize,
    capacity: usize,
}

struct Listing {
    locations: Arc<[MessageLocation]>,
    turn: u64,
}

/// Stands for an open session of an account.
pub(crate) struct LocationPin {
    cache: Arc<LocationCache>,
    account: AccountId,
}

impl LocationCache {
    /// `capacity` is the number of locations of accounts without a session.
    pub(crate) fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self(Mutex::new(CacheState {
            pins: HashMap::new(),
            pinned: Listings::new(MAX_PINNED_LOCATIONS),
            unpinned: Listings::new(capacity),
        })))
    }

    /// Keeps the following listings of an account until the pin is dropped.
    pub(crate) fn pin(self: &Arc<Self>, account: AccountId) -> LocationPin {
        let mut state = self.0.lock();
        state.unpinned.forget(account);
        *state.pins.entry(account).or_default() += 1;
        LocationPin {
            cache: Arc::clone(self),
            account,
        }
    }

    /// Where a message is: two locations if it is in two buckets.
    pub(crate) fn of(&self, account: AccountId, id: MessageId) -> Vec<MessageLocation> {
        let Some(locations) = self.all_of(account) else {
            return Vec::new();
        };
        let start = locations.partition_point(|location| location.id < id);
        let same = locations[start..]
            .iter()
            .take_while(|location| location.id == id);
        same.copied().collect()
    }

    fn all_of(&self, account: AccountId) -> Option<Arc<[MessageLocation]>> {
        let mut state = self.0.lock();
        let listing = state.listings_for(account).mailboxes.get(&account)?;
        Some(Arc::clone(&listing.locations))
    }

    pub(crate) fn remember(&self, account: AccountId, locations: Arc<[MessageLocation]>) {
        self.0
            .lock()
            .listings_for(account)
            .remember(account, locations);
    }

    /// Forgets removed messages, which have to be sorted. Returns the buckets that still have
    /// messages; none if the mailbox is not remembered.
    pub(crate) fn drop_all(
        &self,
        account: AccountId,
        gone: &[MessageLocation],
    ) -> Option<BTreeSet<MessageId>> {
        let locations = self.all_of(account)?;
        let left = locations
            .iter()
            .filter(|location| gone.binary_search(location).is_err());
        let left: Arc<[MessageLocation]> = left.copied().collect();
        let buckets = left.iter().map(|location| location.bucket).collect();
        self.remember(account, left);
        Some(buckets)
    }

    pub(crate) fn forget(&self, account: AccountId) {
        self.0.lock().listings_for(account).forget(account);
    }
}

impl Drop for LocationPin {
    fn drop(&mut self) {
        let mut state = self.cache.0.lock();
        match state.pins.get_mut(&self.account) {
            Some(sessions @ 2..) => *sessions -= 1,
            _ => {
                state.pins.remove(&self.account);
                state.pinned.forget(self.account);
            }
        }
    }
}

impl CacheState {
    fn listings_for(&mut self, account: AccountId) -> &mut Listings {
        if self.pins.contains_key(&account) {
            &mut self.pinned
        } else {
            &mut self.unpinned
        }
    }
}

impl Listings {
    fn new(capacity: usize) -> Self {
        Self {
            capacity,
            ..Self::default()
        }
    }

    fn remember(&mut self, account: AccountId, locations: Arc<[MessageLocation]>) {
        self.forget(account);
        if locations.is_empty() || locations.len() > self.capacity {
            return;
        }

        while self.count + locations.len() > self.capacity
            && let Some((_, &oldest)) = self.order.first_key_value()
        {
            self.forget(oldest);
        }

        let turn = self.next_turn;
        self.next_turn += 1;
        self.count += locations.len();
        self.order.insert(turn, account);
        self.mailboxes.insert(account, Listing { locations, turn });
    }

    fn forget(&mut self, account: AccountId) {
        if let Some(Listing { locations, turn }) = self.mailboxes.remove(&account) {
            self.count -= locations.len();
            self.order.remove(&turn);
        }
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{IdMinter, NodeId, UnixTime};

    use super::*;
    use crate::mail::listing::Body;

    fn locations(count: u64) -> Arc<[MessageLocation]> {
        let minter = IdMinter::new(NodeId::from_random(1));
        let bucket = minter.mint(UnixTime::from_micros(1));
        let location = |n| MessageLocation {
            id: minter.mint(UnixTime::from_micros(n + 2)),
            bucket,
            body: Body::Inline,
        };
        (0..count).map(location).collect()
    }

    fn account(n: u64) -> AccountId {
        AccountId::of(&"alice@example.org".parse().unwrap(), n)
    }

    #[test]
    fn a_cached_location_is_found_until_its_message_is_removed() {
        let cache = LocationCache::new(100);
        let three = locations(3);
        cache.remember(account(1), Arc::clone(&three));
        assert_eq!(cache.of(account(1), three[1].id), [three[1]]);
        let left = cache.drop_all(account(1), &three[..2]);
        assert_eq!(left, Some([three[2].bucket].into()));
        assert_eq!(cache.of(account(1), three[1].id), []);
        assert_eq!(cache.of(account(1), three[2].id), [three[2]]);
        assert_eq!(cache.of(account(2), three[2].id), []);
        assert_eq!(cache.drop_all(account(2), &three[..]), None);
        assert_eq!(cache.drop_all(account(1), &three[..]), Some([].into()));
        assert_eq!(cache.drop_all(account(1), &three[..]), None);
    }

    #[test]
    fn the_oldest_listing_is_forgotten_first() {
        let cache = LocationCache::new(10);
        for n in 1..=3 {
            cache.remember(account(n), locations(4));
        }
        let id = locations(1)[0].id;
        assert_eq!(cache.of(account(1), id).len(), 0);
        assert_eq!(cache.of(account(2), id).len(), 1);
        assert_eq!(cache.of(account(3), id).len(), 1);
        cache.remember(account(4), locations(11));
        assert_eq!(cache.of(account(4), id).len(), 0);
    }

    #[test]
    fn a_listing_stays_exactly_until_the_last_session_of_its_account_ends() {
        let cache = LocationCache::new(10);
        let listing = locations(40);
        let sessions = [cache.pin(account(1)), cache.pin(account(1))];
        cache.remember(account(1), Arc::clone(&listing));

        for session in sessions {
            cache.remember(account(2), locations(10));
            assert_eq!(cache.of(account(1), listing[7].id), [listing[7]]);
            drop(session);
        }

        let state = cache.0.lock();
        assert_eq!((state.pins.len(), state.pinned.count), (0, 0));
    }
}
