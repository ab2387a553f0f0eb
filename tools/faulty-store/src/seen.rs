//! The times at which keys were seen, in a store that injects faults.

use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::{Seen, SeenKey, StoreFuture};

use super::{FaultyStore, Verb};

impl Seen for FaultyStore {
    fn seen_at(&self, key: SeenKey) -> StoreFuture<'_, Option<UnixTime>> {
        self.run(Verb::SeenAt, self.inner.seen_at(key))
    }

    fn put_seen(&self, key: SeenKey, now: UnixTime, keep: Duration) -> StoreFuture<'_, ()> {
        self.run(Verb::PutSeen, self.inner.put_seen(key, now, keep))
    }
}
