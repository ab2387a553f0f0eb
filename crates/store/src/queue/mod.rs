//! The queue of mail for other servers.
//!
//! The commit of a message also writes its queue entries ([`Delivery::remote`]). From then on, the
//! queue owns the message, like an account, until the last entry is completed.
//!
//! [`Delivery::remote`]: cassmail_mail::Delivery::remote

mod body;
mod entry;
mod statuses;

pub use body::QueuedBody;
pub use entry::{
    Attempt, AttemptRecord, EntryState, Notify, QueueEntry, QueuedRecipient, RecipientState,
    StoredAttempt,
};
pub use statuses::{NodeStatuses, OtherStatuses};

use std::sync::Arc;

use std::time::Duration;

use cassmail_mail::{EntryId, MessageId, QueueHint, UnixTime};

use crate::{BodyReader, StoreFuture};

/// When an entry is due, and how it is sorted until then.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DueEntry {
    /// When it is due, and its ID.
    pub position: DuePosition,
    /// For the order of the queue.
    pub hint: QueueHint,
}

/// A place in the queue: the entries are sorted by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DuePosition {
    /// When the entry is due.
    pub at: UnixTime,
    /// The entry.
    pub id: EntryId,
}

/// A waiting message can expire only if both of these times are exceeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueueExpiry {
    /// The time for which no process has run.
    pub downtime: Duration,
    /// The age of the message.
    pub age: Duration,
}

/// The queue of one store. It works while the store is full, since that frees space.
///
/// Each entry is due at one time. Entries of a new message are due when it was received, which may
/// be before entries that were listed already.
pub trait Queue: Send + Sync {
    /// Lists the entries that this process has to send and that are due by `until`, in order,
    /// behind `after`, at most `limit`; also those that are held or cancelled.
    ///
    /// *Promise*: consecutive pages have every entry that existed all the time and whose time did
    /// not change; an entry of another process that has died is there sooner or later. *Cancel*:
    /// harmless.
    fn due(
        &self,
        after: Option<DuePosition>,
        until: UnixTime,
        limit: usize,
    ) -> StoreFuture<'_, Vec<DueEntry>>;

    /// Reads an entry; none if it is completed. An entry that [`Queue::due`] has listed is also
    /// none if another process sends it now.
    ///
    /// *Promise*: every change that was acknowledged before the call is seen, except for those that
    /// another process has made within a minute after the message was accepted, before its first
    /// attempt. *Cancel*: harmless.
    fn entry(&self, id: EntryId) -> StoreFuture<'_, Option<QueueEntry>>;

    /// Opens a message as it is sent to other servers: the lines in front, then what was stored,
    /// without its `Return-Path` line.
    ///
    /// *Promise*: what was stored is verified against its checksum before it is returned; an open
    /// reader continues when the last entry is completed meanwhile. *Errors*: `Missing` when the
    /// queue does not own the message (any more), `Corrupt` when the bytes do not verify. *Cancel*:
    /// harmless.
    fn open_queued(&self, message: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>>;

    /// Records an attempt: its results, and when the entry is due again. When no recipient is left,
    /// the entry is completed, and with the last entry of a message the queue releases its body.
    ///
    /// *Promise*: durable with the answer. Results of recipients that were completed before are
    /// ignored. An entry that is held or cancelled stays due at the time that [`Queue::control`]
    /// has set. *Retry*: an attempt whose number was recorded already changes nothing, and neither
    /// does one of an entry that is completed. *Crash*: all of it or nothing. *Errors*:
    /// `Indeterminate`. *Cancel*: it may have happened.
    fn record(&self, id: EntryId, attempt: Arc<Attempt>) -> StoreFuture<'_, ()>;

    /// Changes when entries are due, without an attempt. Entries that are completed are no error.
    ///
    /// *Promise*: durable with the answer. *Retry*: harmless. *Crash*: before the answer, it is
    /// done for some. *Cancel*: as a crash.
    fn postpone(&self, entries: Vec<DueEntry>) -> StoreFuture<'_, ()>;

    /// Changes the state of an entry, and when it is due.
    ///
    /// *Promise*: durable with the answer. *Retry*: harmless. *Errors*: `Missing` when it does not
    /// exist or is completed. *Cancel*: it may have happened.
    fn control(&self, id: EntryId, state: EntryState, due: UnixTime) -> StoreFuture<'_, ()>;

    /// Whether messages for other servers can be committed now; read from memory. They cannot while
    /// an older process shares the store: if this one died, that would not send them.
    fn accepts_messages(&self) -> bool {
        true
    }

    /// Whether this process has to send an entry, and no other one may; read from memory. One that
    /// is not its own for a moment is listed by [`Queue::due`] again later.
    fn is_own(&self, _id: EntryId) -> bool {
        true
    }

    /// Whether this process must not send now, since another one may do its work; read from memory.
    fn is_fenced(&self) -> bool {
        false
    }

    /// When waiting mail is lost since no process renews it; none if it never expires.
    fn expiry(&self) -> Option<QueueExpiry> {
        None
    }

    /// What the nodes that share the queue tell each other; none if a single process uses it.
    fn node_statuses(&self) -> Option<&dyn NodeStatuses> {
        None
    }
}
