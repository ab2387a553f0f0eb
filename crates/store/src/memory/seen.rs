//! The times at which keys were seen, in the store in memory.

use std::time::Duration;

use cassmail_mail::UnixTime;

use super::MemoryStore;
use crate::{Seen, SeenKey, StoreFuture};

impl Seen for MemoryStore {
    fn seen_at(&self, key: SeenKey) -> StoreFuture<'_, Option<UnixTime>> {
        self.verb("read what was seen", move |data| {
            Ok(data.seen.get(&key).copied())
        })
    }

    fn put_seen(&self, key: SeenKey, now: UnixTime, _keep: Duration) -> StoreFuture<'_, ()> {
        self.verb("save what was seen", move |data| {
            data.seen.insert(key, UnixTime::from_secs(now.as_secs()));
            Ok(())
        })
    }
}
