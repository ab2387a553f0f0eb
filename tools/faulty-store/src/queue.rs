//! The queue of a store that injects faults.

use std::sync::Arc;

use cassmail_mail::{EntryId, MessageId, UnixTime};
use cassmail_store::queue::{
    Attempt, DueEntry, DuePosition, EntryState, NodeStatuses, OtherStatuses, Queue, QueueEntry,
    QueueExpiry,
};
use cassmail_store::{BodyReader, ErrorKind, Reason, StoreError, StoreFuture};

use super::maildrops::FaultyReader;
use super::{FaultyStore, Verb};

impl FaultyStore {
    /// Runs an operation on the queue of the wrapped store.
    fn on_queue<'a, T: Send + 'a>(
        &'a self,
        verb: Verb,
        ask: impl FnOnce(&'a dyn Queue) -> StoreFuture<'a, T>,
    ) -> StoreFuture<'a, T> {
        let none = || -> StoreFuture<'a, T> {
            let engine = ErrorKind::Unavailable(Reason::Engine);
            let error = StoreError::caused(engine, verb.as_str(), "the store has no queue");
            Box::pin(std::future::ready(Err(error)))
        };
        self.run(verb, self.inner.queue().map_or_else(none, ask))
    }

    /// Runs an operation on the node statuses of the inner store, with the faults planned for
    /// `verb`.
    fn on_statuses<'a, T: Default + Send + 'a>(
        &'a self,
        verb: Verb,
        ask: impl FnOnce(&'a dyn NodeStatuses) -> StoreFuture<'a, T>,
    ) -> StoreFuture<'a, T> {
        let none = || -> StoreFuture<'a, T> { Box::pin(std::future::ready(Ok(T::default()))) };
        let statuses = self.inner.queue().and_then(Queue::node_statuses);
        self.run(verb, statuses.map_or_else(none, ask))
    }
}

impl Queue for FaultyStore {
    fn due(
        &self,
        after: Option<DuePosition>,
        until: UnixTime,
        limit: usize,
    ) -> StoreFuture<'_, Vec<DueEntry>> {
        self.on_queue(Verb::Due, |queue| queue.due(after, until, limit))
    }

    fn entry(&self, id: EntryId) -> StoreFuture<'_, Option<QueueEntry>> {
        self.on_queue(Verb::Entry, |queue| queue.entry(id))
    }

    fn open_queued(&self, message: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        let open = self.on_queue(Verb::OpenQueued, |queue| queue.open_queued(message));
        FaultyReader::wrap(open, &self.script)
    }

    fn record(&self, id: EntryId, attempt: Arc<Attempt>) -> StoreFuture<'_, ()> {
        self.on_queue(Verb::RecordAttempt, |queue| queue.record(id, attempt))
    }

    fn postpone(&self, entries: Vec<DueEntry>) -> StoreFuture<'_, ()> {
        self.on_queue(Verb::Postpone, |queue| queue.postpone(entries))
    }

    fn control(&self, id: EntryId, state: EntryState, due: UnixTime) -> StoreFuture<'_, ()> {
        self.on_queue(Verb::Control, |queue| queue.control(id, state, due))
    }

    fn accepts_messages(&self) -> bool {
        let accepts = self.inner.queue().is_some_and(Queue::accepts_messages);
        accepts && !self.script.state().has_older_process
    }

    fn is_own(&self, id: EntryId) -> bool {
        self.inner.queue().is_some_and(|queue| queue.is_own(id))
    }

    fn expiry(&self) -> Option<QueueExpiry> {
        self.inner.queue()?.expiry()
    }

    fn is_fenced(&self) -> bool {
        self.script.state().is_fenced || self.inner.queue().is_some_and(Queue::is_fenced)
    }

    fn node_statuses(&self) -> Option<&dyn NodeStatuses> {
        let statuses = self.inner.queue()?.node_statuses();
        statuses.map(|_| self as &dyn NodeStatuses)
    }
}

impl NodeStatuses for FaultyStore {
    fn put_status(&self, status: Vec<u8>) -> StoreFuture<'_, ()> {
        self.on_statuses(Verb::PutStatus, |statuses| statuses.put_status(status))
    }

    fn other_statuses(&self) -> StoreFuture<'_, OtherStatuses> {
        self.on_statuses(Verb::OtherStatuses, |statuses| statuses.other_statuses())
    }
}
