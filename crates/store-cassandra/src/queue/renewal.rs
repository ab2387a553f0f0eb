//! Renews the TTL of a message that waits for long, as it does on a node that is on hold.
//!
//! The owner gives such a message a new due row each day, so that a successor finds it. After a
//! week it also rewrites the log and the body unchanged, with their original write times and a new
//! time to live. That time is shorter than the fourteen days of a new row. So the row that
//! completes the message outlives all others, even if a node that could not see that row has
//! renewed them days later. A message without an owner is renewed by the walk in `stranded.rs`.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{MessageId, UnixTime};
use cassmail_store::queue::QueueExpiry;
use cassmail_store::{ErrorKind, StoreResult};

use crate::cassandra::Core;
use crate::cluster::membership::slot_of;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange};
use crate::concurrency::try_each;
use crate::error::Verb;
use crate::mail::listing::Body;
use crate::queue::custody::{LogCells, StoredLog, open_logs};
use crate::rows::{Micros, row};
use crate::statements::Cql;

const RENEW: Verb = "renew a message that waits";

const DAY: i32 = 24 * 60 * 60;

/// A message is renewed when it would expire within this many seconds. So all nodes may be down
/// for six days.
const RENEWAL_THRESHOLD_TTL: i32 = 7 * DAY;

/// What follows from the threshold and from the TTL of a new row, each with a day to spare.
pub(super) const EXPIRY: QueueExpiry = QueueExpiry {
    downtime: Duration::from_hours(6 * 24),
    age: Duration::from_hours(13 * 24),
};

/// The time to live of renewed rows, in seconds.
const RENEWED_TTL: i32 = 10 * DAY;

/// From this age of a message on, its owner reads whether it has to be renewed.
const MIN_RENEWAL_AGE: Duration = Duration::from_hours(7 * 24);

/// A message gets a new due row when its last one is this many slots old.
const MAX_SLOT_AGE: i64 = 24 * 60;

/// The time between two rounds of an owner over its messages.
const ROUND_INTERVAL: Duration = Duration::from_hours(6);

/// The time before the next round if a renewal has failed.
const RETRY_INTERVAL: Duration = Duration::from_mins(20);

/// At most this many messages are renewed at once.
pub(super) const MAX_CONCURRENT_RENEWALS: usize = 8;

impl StoredLog {
    pub(super) fn needs_renewal(&self) -> bool {
        self.ttl < RENEWAL_THRESHOLD_TTL
    }
}

fn is_old(id: MessageId, now: UnixTime) -> bool {
    now.since(id.minted_at()) > MIN_RENEWAL_AGE
}

impl Core {
    /// Starts the task that renews the messages of this node while the store is open.
    pub(super) fn start_renewals(self: &Arc<Self>) {
        self.repeat(|core| async move {
            let renewed = core.renew_all().await;
            Ok(renewed.map_or(RETRY_INTERVAL, |()| ROUND_INTERVAL))
        });
    }

    async fn renew_all(&self) -> StoreResult<()> {
        const BATCH_SIZE: usize = 1000;
        let (stale, now) = (self.first_fresh_slot(), self.clock().wall());
        let waiting = &self.queue.waiting;
        let ids = waiting.select(|id, slot| is_old(id, now) || slot < stale);
        let mut outcome = Ok(());
        for batch in ids.chunks(BATCH_SIZE) {
            let mut renewals = Vec::with_capacity(batch.len());
            for &id in batch {
                renewals.push(async move {
                    let _guard = self.session.enter(RENEW)?;
                    let _lock = self.message_locks.wait_for(id).await;
                    self.renew_listed(id).await
                });
            }
            outcome = outcome.and(try_each(MAX_CONCURRENT_RENEWALS, renewals).await);
        }
        outcome
    }

    /// Due rows before this slot are replaced.
    fn first_fresh_slot(&self) -> i64 {
        slot_of(self.wall_millis()).saturating_sub(MAX_SLOT_AGE)
    }

    /// Renews the due row and the log of a listed message, each if it is old. The caller has locked
    /// the message.
    pub(super) async fn renew_listed(&self, id: MessageId) -> StoreResult<()> {
        let (waiting, now) = (&self.queue.waiting, self.clock().wall());
        let stale = self.first_fresh_slot();
        if waiting.first_slot(id).is_some_and(|slot| slot < stale) {
            let deadline = self.session.deadline(CHANGE_TIMEOUT);
            waiting.move_message(id, &self.put_own_due(RENEW, deadline, id, now).await?);
        }
        if is_old(id, now) {
            self.renew(id).await?;
        }
        Ok(())
    }

    /// Renews a message if it would expire soon. The body comes first, since the TTL of the log
    /// shows that the renewal is done.
    pub(super) async fn renew(&self, id: MessageId) -> StoreResult<()> {
        let read = self.read_widely::<LogCells>(RENEW, Cql::ReadQueuedTimes, id);
        let (rows, _) = read.await?;
        let Some(stored) = open_logs(&rows).open.pop().filter(StoredLog::needs_renewal) else {
            return Ok(());
        };
        let first = stored.log.first;
        if stored.log.message.body == Body::Inline {
            match self.queued_frames(id, first).await {
                Ok(frames) => {
                    let body = row![id, first, &frames[..], Micros::of(id), RENEWED_TTL];
                    self.put_renewed(vec![(Cql::RenewQueuedBody, body)]).await?;
                }
                // The message was sent meanwhile.
                Err(error) if error.kind() == ErrorKind::Missing => return Ok(()),
                // The body is lost, but the log is still needed for the DSN.
                Err(error) if error.kind() == ErrorKind::Corrupt => {}
                Err(error) => return Err(error),
            }
        }
        let rows = rows.iter().filter(|row| row.2 >= first);
        let rows = rows.map(|(_, _, n, node, what, written_at, _)| {
            let row = row![id, *n, *node, what.clone(), *written_at, RENEWED_TTL];
            (Cql::RenewQueued, row)
        });
        self.put_renewed(rows.collect()).await
    }

    async fn put_renewed(&self, change: CqlChange) -> StoreResult<()> {
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.session.change(RENEW, deadline, change).await
    }
}
