//! The queue of the store in memory.

use std::sync::Arc;

use cassmail_mail::{EntryId, MessageId, UnixTime};

use super::{MemoryStore, StoredData};
use crate::queue::{
    Attempt, DueEntry, DuePosition, EntryState, NodeStatuses, Queue, QueueEntry, QueuedBody,
};
use crate::{BodyReader, ErrorKind, StoreFuture};

impl Queue for MemoryStore {
    fn due(
        &self,
        after: Option<DuePosition>,
        until: UnixTime,
        limit: usize,
    ) -> StoreFuture<'_, Vec<DueEntry>> {
        self.verb("list the queue", move |data| {
            let mut due: Vec<_> = data.queue.values().map(QueueEntry::due_entry).collect();
            due.retain(|entry| entry.position.at <= until);
            due.retain(|entry| after.is_none_or(|after| entry.position > after));
            due.sort_by_key(|entry| entry.position);
            due.truncate(limit);
            Ok(due)
        })
    }

    fn entry(&self, id: EntryId) -> StoreFuture<'_, Option<QueueEntry>> {
        self.verb("read the queue entry", move |data| {
            Ok(data.queue.get(&id).cloned())
        })
    }

    fn open_queued(&self, message: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        self.verb("open the queued message", move |data| {
            data.open_queued(message)
        })
    }

    fn record(&self, id: EntryId, attempt: Arc<Attempt>) -> StoreFuture<'_, ()> {
        self.verb("record the attempt", move |data| {
            if let Some(entry) = data.queue.get_mut(&id) {
                entry.record(&attempt);
            }
            data.queue.retain(|_, entry| !entry.is_completed());
            data.drop_unowned_bodies();
            Ok(())
        })
    }

    fn postpone(&self, entries: Vec<DueEntry>) -> StoreFuture<'_, ()> {
        self.verb("postpone queue entries", move |data| {
            for DueEntry { position, hint } in entries {
                if let Some(entry) = data.queue.get_mut(&position.id) {
                    (entry.due, entry.hint) = (position.at, hint);
                }
            }
            Ok(())
        })
    }

    fn control(&self, id: EntryId, state: EntryState, due: UnixTime) -> StoreFuture<'_, ()> {
        self.verb("change the queue entry", move |data| {
            let entry = data.queue.get_mut(&id).ok_or(ErrorKind::Missing)?;
            (entry.state, entry.due) = (state, due);
            Ok(())
        })
    }

    fn node_statuses(&self) -> Option<&dyn NodeStatuses> {
        self.statuses.as_ref().map(|_| self as &dyn NodeStatuses)
    }
}

impl StoredData {
    fn open_queued(&self, message: MessageId) -> Result<Box<dyn BodyReader>, ErrorKind> {
        let remote = self.remote.get(&message).ok_or(ErrorKind::Missing)?;
        let stored = self.stored_body(message)?;
        let sent = QueuedBody::new(stored, remote.skipped, remote.prepended.to_vec());
        Ok(Box::new(sent))
    }
}
