//! Reads entries and bodies of queued messages.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{EntryId, MessageId};
use cassmail_store::encryption::{KeyId, decrypt_value};
use cassmail_store::queue::{QueueEntry, QueuedBody};
use cassmail_store::{BodyReader, ErrorKind, StoreError, StoreResult};
use scylla::deserialize::row::DeserializeRow;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::error::{Verb, corrupt};
use crate::heal::breaker::Reach;
use crate::mail::bodies::LEVELS;
use crate::mail::frames;
use crate::mail::listing::Body;
use crate::queue::encoding::decode;
use crate::queue::log::MessageLog;
use crate::rows::row;
use crate::statements::Cql;

const READ: Verb = "read the queue entry";
const OPEN: Verb = "open the queued message";

/// A row of a log: its number, its writer and its content.
type StepCells = (i32, Uuid, Option<Vec<u8>>);

fn decode_log(verb: Verb, id: MessageId, cells: Vec<StepCells>) -> StoreResult<Option<MessageLog>> {
    let mut rows = Vec::with_capacity(cells.len());
    for (n, node, what) in cells {
        let step = what.and_then(|what| decode(&what));
        let damaged = || corrupt(verb, "a row of the queue cannot be read");
        rows.push((n, node, step.ok_or_else(damaged)?));
    }
    Ok(MessageLog::of(id, rows))
}

impl Core {
    /// Reads an entry; none if it is completed. Before an attempt, this also finds out whether
    /// another node has taken the message over, and then returns none.
    pub(super) async fn queue_entry(&self, id: EntryId) -> StoreResult<Option<QueueEntry>> {
        let _lock = self.message_locks.wait_for(id.message).await;
        let now = self.clock().now();
        let recent = self.queue.recent.get(id.message);
        if let Some(recent) = recent.filter(|recent| recent.is_fresh(now)) {
            return Ok(recent.log.open_entry(id.part).cloned());
        }
        let log = self.read_log(READ, id.message).await?;
        let Some(slot) = self.queue.waiting.slot_of(id) else {
            let entry = log.as_ref().and_then(|log| log.open_entry(id.part));
            return Ok(entry.cloned());
        };
        let Some(log) = log.filter(|log| log.owner == self.membership.node()) else {
            self.queue.unlist(id.message);
            return Ok(None);
        };
        let entry = log.open_entry(id.part).cloned();
        match &entry {
            Some(entry) => self.queue.waiting.update(entry, slot),
            None => self.queue.waiting.remove(id),
        }
        self.queue.recent.update(Arc::new(log));
        Ok(entry)
    }

    /// The log of a message: from the cache if this node sends the message and has it there, else
    /// from Cassandra.
    pub(super) async fn known_log(
        &self,
        verb: Verb,
        id: MessageId,
    ) -> StoreResult<Option<Arc<MessageLog>>> {
        if let Some(recent) = self.queue.recent.get(id) {
            return Ok(Some(recent.log));
        }
        Ok(self.read_log(verb, id).await?.map(Arc::new))
    }

    pub(crate) async fn read_log(
        &self,
        verb: Verb,
        id: MessageId,
    ) -> StoreResult<Option<MessageLog>> {
        self.read_log_at(ConsistencyProfile::Read, verb, id).await
    }

    pub(crate) async fn read_log_at(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        id: MessageId,
    ) -> StoreResult<Option<MessageLog>> {
        let read = self.session.read_at(level, verb, Cql::ReadQueued, row![id]);
        decode_log(verb, id, read.await?)
    }

    /// The log of a message as [`Core::read_widely`] finds it.
    pub(super) async fn read_log_widely(
        &self,
        verb: Verb,
        id: MessageId,
    ) -> StoreResult<(Option<MessageLog>, Reach)> {
        let (rows, reach) = self.read_widely(verb, Cql::ReadQueued, id).await?;
        Ok((decode_log(verb, id, rows)?, reach))
    }

    /// Reads the rows of a message in all data centers, or in the local one if that fails. After an
    /// outage, the local data center may not know yet that another one has sent the message.
    pub(super) async fn read_widely<R>(
        &self,
        verb: Verb,
        cql: Cql,
        id: MessageId,
    ) -> StoreResult<(Vec<R>, Reach)>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        let read = |level| self.session.read_at(level, verb, cql, row![id]);
        if !self.session.has_other_centers() {
            return Ok((read(ConsistencyProfile::Read).await?, Reach::Everywhere));
        }
        if !self.session.breaker.is_open()
            && let Ok(rows) = read(ConsistencyProfile::Heal).await
        {
            return Ok((rows, Reach::Everywhere));
        }
        Ok((read(ConsistencyProfile::Read).await?, Reach::Here))
    }

    /// Opens a message as it is sent to other servers.
    pub(super) async fn open_queued(
        self: &Arc<Self>,
        id: MessageId,
    ) -> StoreResult<Box<dyn BodyReader>> {
        // A message that is completed meanwhile keeps its chunks until this reader has ended.
        let _lock = self.message_locks.wait_for(id).await;
        let log = self.known_log(OPEN, id).await?;
        let log = log.filter(|log| !log.is_completed());
        let log = log.ok_or_else(|| StoreError::new(ErrorKind::Missing, OPEN))?;
        let message = &log.message;
        let body = match message.body {
            Body::Inline => {
                let frames = self.queued_frames(id, log.first).await?;
                self.queued_inline(id, frames, message.hash.to_vec())
            }
            Body::Chunks { blob, count, .. } => self.queued_chunks(OPEN, id, blob, count).await?,
        };
        let remote = message.delivery.remote.as_deref();
        let skipped = remote.map_or(0, |remote| remote.skipped);
        let prepended = remote.map_or(&[][..], |remote| &remote.prepended);
        let prepended = decrypt_value(&self.keyring, id, prepended)
            .map_err(|error| error.into_store_error(OPEN))?;
        Ok(Box::new(QueuedBody::new(body, skipped, prepended)))
    }

    /// The ID of the key of a queued body; none if it is in clear, or gone.
    pub(crate) async fn key_of_queued(&self, log: &MessageLog) -> StoreResult<Option<KeyId>> {
        if let Body::Chunks { blob, .. } = log.message.body {
            return self.key_of_chunks(OPEN, blob).await;
        }
        match self.queued_frames(log.id, log.first).await {
            Err(error) if matches!(error.kind(), ErrorKind::Missing | ErrorKind::Corrupt) => {
                Ok(None)
            }
            result => result.map(frames::key_id),
        }
    }

    /// The frames of a small body, if any replica has them.
    pub(super) async fn queued_frames(&self, id: MessageId, n: i32) -> StoreResult<Bytes> {
        for level in LEVELS {
            let key = row![id, n];
            let read =
                self.session
                    .read_at::<(Option<Vec<u8>>,)>(level, OPEN, Cql::ReadQueuedBody, key);
            if let Some((Some(frames),)) = read.await?.pop() {
                return Ok(Bytes::from(frames));
            }
        }
        Err(self.no_queued_body(OPEN, id).await)
    }

    /// The error for a body that is on no replica: `Missing` if it was deleted when the last entry
    /// was completed, `Corrupt` if an entry is still open.
    pub(crate) async fn no_queued_body(&self, verb: Verb, id: MessageId) -> StoreError {
        match self.read_log(verb, id).await {
            Ok(Some(log)) if !log.is_completed() => {
                corrupt(verb, "a part of the queued message is missing")
            }
            Ok(_) => StoreError::new(ErrorKind::Missing, verb),
            Err(error) => error,
        }
    }
}
