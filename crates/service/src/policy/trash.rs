//! Decides whether a message that its owner removes goes into the trash, and for how long.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_mail::{Clock, Domain, Moment};
use cassmail_store::trash::{TrashTimes, trash_days};
use cassmail_store::{Store, StoreResult};
use parking_lot::Mutex;

use crate::policy::retention::TrustedClock;

/// The longest time for which the trash keeps a message.
pub const MAX_TRASH_DAYS: u16 = 365;

/// How long the days are cached, and so how long a change takes to reach all nodes.
pub(crate) const DAYS_TTL: Duration = Duration::from_secs(10);

/// How often the days are read in the background, so that sessions find them in the cache.
const REFRESH_INTERVAL: Duration = Duration::from_secs(8);

/// How long a removal waits for the store before it uses expired cached days.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Knows for how long the trash of each domain keeps messages.
pub(crate) struct TrashPolicy {
    store: Arc<dyn Store>,
    directory: Directory,
    clock: Arc<dyn Clock>,
    trusted_clock: Arc<TrustedClock>,
    cache: Mutex<Option<CachedDays>>,
}

/// The setting of the trash, as it was last read from the store.
#[derive(Clone, Copy)]
struct CachedDays {
    /// None if the trash was never on.
    days: Option<u16>,
    /// When the read began.
    read_at: Moment,
}

impl TrashPolicy {
    pub(crate) fn new(
        store: Arc<dyn Store>,
        directory: Directory,
        clock: Arc<dyn Clock>,
        trusted_clock: Arc<TrustedClock>,
    ) -> Self {
        Self {
            store,
            directory,
            clock,
            trusted_clock,
            cache: Mutex::default(),
        }
    }

    /// The times in the trash for messages of a domain that are removed now; none if its trash is
    /// off. Fails if the days were never read.
    pub(crate) async fn times_for(&self, domain: &Domain) -> StoreResult<Option<TrashTimes>> {
        let days @ 1.. = self.days_of(domain).await? else {
            return Ok(None);
        };

        let removed_at = self.trusted_clock.message_time();
        let kept_until = removed_at.after(duration_of(days));
        Ok(Some(TrashTimes {
            removed_at,
            kept_until,
        }))
    }

    /// For how many days the trash keeps the messages of a domain.
    pub(crate) async fn days_of(&self, domain: &Domain) -> StoreResult<u16> {
        let Some(server_days) = self.days().await? else {
            return Ok(0);
        };

        let mut entry = self.directory.cached_domain(domain).await?;
        // The domain of a session may have been renamed since its login.
        if let Some(original) = entry.as_ref().and_then(|entry| entry.alias_of.clone()) {
            entry = self.directory.cached_domain(&original).await?;
        }
        Ok(entry
            .and_then(|entry| entry.trash_days)
            .unwrap_or(server_days))
    }

    /// The days for domains without their own; none if no trash was ever on.
    pub(crate) async fn days(&self) -> StoreResult<Option<u16>> {
        let cache = *self.cache.lock();
        match cache {
            Some(CachedDays { days, read_at }) if self.clock.now().since(read_at) < DAYS_TTL => {
                Ok(days)
            }
            // If the read is slow or fails, use the cached days: otherwise the replicas of one
            // item could stop the removals in all mailboxes.
            Some(CachedDays { days, .. }) => tokio::select! {
                biased;
                read = self.read_days() => Ok(read.unwrap_or(days)),
                () = self.clock.sleep(READ_TIMEOUT) => Ok(days),
            },
            None => self.read_days().await,
        }
    }

    /// Reads the days from the store, and caches them unless a later read has finished first.
    pub(crate) async fn read_days(&self) -> StoreResult<Option<u16>> {
        let begun_at = self.clock.now();
        let days = trash_days(&*self.store).await?;

        let mut cache = self.cache.lock();
        if cache.is_none_or(|entry| entry.read_at <= begun_at) {
            *cache = Some(CachedDays {
                days,
                read_at: begun_at,
            });
        }
        Ok(days)
    }

    /// Refreshes the cached days. Store errors are not logged here: the mail services report them.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            self.clock.sleep(REFRESH_INTERVAL).await;
            let _ = self.read_days().await;
        }
    }
}

pub(crate) fn duration_of(days: u16) -> Duration {
    Duration::from_hours(24) * u32::from(days)
}
