//! Decides whether a message that its owner removes goes into the trash, and for how long.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock, MessageId, Moment, Removed};
use cassmail_store::trash::{TrashTimes, trash_days};
use cassmail_store::{Store, StoreResult, Timeout};
use parking_lot::Mutex;

use crate::policy::retention::TrustedClock;

/// The longest time for which the trash keeps a message.
pub const MAX_TRASH_DAYS: u16 = 365;

/// New days apply on all nodes within this time.
const DAYS_TTL: Duration = Duration::from_secs(10);

/// The time between two reads in the background, which spare sessions theirs.
const REFRESH_INTERVAL: Duration = Duration::from_secs(8);

/// How long a removal waits for new days if it knows the last ones.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Removes messages for their owners.
pub(crate) struct TrashPolicy {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    trusted_clock: Arc<TrustedClock>,
    /// When the last read began, and its result.
    known: Mutex<Option<(Moment, Option<u16>)>>,
}

impl TrashPolicy {
    pub(crate) fn new(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        trusted_clock: Arc<TrustedClock>,
    ) -> Self {
        Self {
            store,
            clock,
            trusted_clock,
            known: Mutex::default(),
        }
    }

    /// Removes messages. If the days could never be read, it fails, and the messages stay.
    pub(crate) async fn remove(
        &self,
        account: AccountId,
        ids: Vec<MessageId>,
        timeout: Timeout,
    ) -> StoreResult<Removed> {
        let Some(days @ 1..) = self.days().await? else {
            return self.store.remove(account, ids, timeout).await;
        };
        let removed_at = self.trusted_clock.message_time();
        let kept_until = removed_at.after(duration_of(days));
        let times = TrashTimes {
            removed_at,
            kept_until,
        };
        self.store.trash(account, ids, times, timeout).await
    }

    /// The days; none if the trash was never on.
    pub(crate) async fn days(&self) -> StoreResult<Option<u16>> {
        let known = *self.known.lock();
        match known {
            Some((read_at, days)) if self.clock.now().since(read_at) < DAYS_TTL => Ok(days),
            // The replicas of this one item must not stop the removals of all mailboxes.
            Some((_, days)) => tokio::select! {
                biased;
                read = self.read_days() => Ok(read.unwrap_or(days)),
                () = self.clock.sleep(READ_TIMEOUT) => Ok(days),
            },
            None => self.read_days().await,
        }
    }

    /// The days as the store has them now.
    pub(crate) async fn read_days(&self) -> StoreResult<Option<u16>> {
        let begun_at = self.clock.now();
        let days = trash_days(&*self.store).await?;
        let mut known = self.known.lock();
        if known.is_none_or(|(read_at, _)| read_at <= begun_at) {
            *known = Some((begun_at, days));
        }
        Ok(days)
    }

    /// Keeps the days current. Errors of the store are reported by those who need it.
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
