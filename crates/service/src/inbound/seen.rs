//! Remembers first attempts, so that every deferral ends, and to whom users have written.
//!
//! A failure of the store never delays mail here.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Address, Clock};
use cassmail_store::sets::SenderPattern;
use cassmail_store::{SeenKey, Store, StoreResult};
use cassmail_wire::{Rate, TokenBucket};
use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;

use super::Inbound;

/// How long a first attempt is remembered: a monthly newsletter is greylisted only once.
const ATTEMPT_TTL: Duration = Duration::from_hours(35 * 24);

/// How long a correspondent is remembered.
const CORRESPONDENT_TTL: Duration = Duration::from_hours(180 * 24);

/// Strangers add at most this many keys on a node.
const NEW_ATTEMPTS: Rate = Rate {
    limit: 100,
    within: Duration::from_secs(1),
};

/// How long a user waits for the 250 while their correspondents are saved, and how many are saved
/// at once.
const SAVE_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_CONCURRENT_SAVES: usize = 16;

/// Reads and writes what was seen of senders.
pub(super) struct SeenSenders {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    new_attempts: Mutex<TokenBucket>,
}

impl SeenSenders {
    pub(super) fn new(store: Arc<dyn Store>, clock: Arc<dyn Clock>) -> Self {
        let new_attempts = Mutex::default();
        Self {
            store,
            clock,
            new_attempts,
        }
    }

    /// Whether the first attempt with this key is less than `delay` ago, which includes this one.
    /// None if that cannot be known.
    pub(super) async fn is_early(&self, key: SeenKey, delay: Duration) -> Option<bool> {
        if let Some(age) = self.age(key, ATTEMPT_TTL).await.ok()? {
            return Some(age < self.clock.period(delay));
        }
        if !self
            .new_attempts
            .lock()
            .spend(&NEW_ATTEMPTS, self.clock.now())
        {
            return None;
        }
        let put = self.store.put_seen(key, self.clock.wall(), ATTEMPT_TTL);
        put.await.ok().map(|()| true)
    }

    /// Whether an account has written to an address.
    pub(super) async fn has_written(&self, account: AccountId, to: &Address) -> bool {
        let age = self
            .age(correspondent(account, to), CORRESPONDENT_TTL)
            .await;
        matches!(age, Ok(Some(_)))
    }

    /// The distance counts in both directions, so a clock that was far ahead prolongs nothing.
    async fn age(&self, key: SeenKey, ttl: Duration) -> StoreResult<Option<Duration>> {
        let (at, now) = (self.store.seen_at(key).await?, self.clock.wall());
        Ok(at
            .map(|at| now.since(at).max(at.since(now)))
            .filter(|age| *age < ttl))
    }
}

fn correspondent(account: AccountId, to: &Address) -> SeenKey {
    let to = SenderPattern::spelling(to).to_string();
    SeenKey::of([b"correspondent", &account.to_key()[..], to.as_bytes()])
}

impl Inbound {
    /// Whether correspondents matter: only a filter or a block list marks a confirmed author.
    pub(crate) fn needs_correspondents(&self) -> bool {
        self.has_filter() || !self.block_lists.is_empty()
    }

    /// Remembers that an account has written to these addresses, as far as the store is quick.
    pub(crate) async fn remember_correspondents(
        &self,
        account: AccountId,
        recipients: Vec<&Address>,
    ) {
        let (now, mut puts) = (self.clock.wall(), Vec::new());
        for to in recipients {
            puts.push(
                self.store
                    .put_seen(correspondent(account, to), now, CORRESPONDENT_TTL),
            );
        }
        tokio::select! {
            biased;
            _ = stream::iter(puts).buffer_unordered(MAX_CONCURRENT_SAVES).count() => {}
            () = self.clock.sleep(SAVE_TIMEOUT) => {}
        }
    }
}
