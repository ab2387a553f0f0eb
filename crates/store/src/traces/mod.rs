//! The message trace: the stored history of messages, kept for a while and searched by people.
//!
//! A trace is not part of any promise about mail. It is written after the replies, in batches; a
//! crash may lose the last second of it, never mail. Searches use a [`TraceKey`], newest first. A
//! batch is stored as a few [`Page`]s with the digests of their keys, so that a traced message
//! costs a back-end next to nothing.

mod encoding;
mod event;
mod search;

pub use cassmail_mail::RejectReason;
pub use encoding::{Page, pack, unpack};
pub use event::{
    AcceptedMessage, AffectedAccount, EventId, EventKind, MailboxMessage, MessageDetails,
    RefusedCommand, RemoteAttempt, RemovedBy, ResolvedRecipient, SenderNotice, SmtpDetails,
    TraceEvent, TraceKey,
};
pub use search::{Search, TraceQuery};

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::UnixTime;

use crate::StoreFuture;

/// Stores and finds the events of the message trace.
pub trait Traces: Send + Sync {
    /// Records a batch.
    ///
    /// *Promise*: with the answer each event is found by each of its keys, from every node, and
    /// stays for at least `keep`, if the store is closed in an orderly way. *Retry*: harmless, an
    /// event is identified by its id. *Crash*: what was recorded in the last seconds may be lost,
    /// or a part of it; what is older stays, and mail is not touched. *Errors*:
    /// `Unavailable(Full)`, since a trace never takes the space that mail needs; `Indeterminate`,
    /// then some may be found. *Cancel*: some may be found.
    fn record(&self, events: Arc<[TraceEvent]>, keep: Duration) -> StoreFuture<'_, ()>;

    /// Finds events, the newest first.
    ///
    /// *Promise*: every recorded event that matches the query is found, once, whatever the order in
    /// which it was recorded; consecutive pages have no gaps (each ends before the last event of
    /// the previous one). What a later version wrote, or a disk damaged, is left out. *Cancel*:
    /// harmless.
    fn find_traces(&self, query: TraceQuery) -> StoreFuture<'_, Vec<TraceEvent>>;

    /// Removes events that are older than `before`; some may stay for a while.
    ///
    /// *Promise*: what is younger stays. *Retry*: harmless. *Crash*: some may be removed. *Cancel*:
    /// as a crash.
    fn expire_traces(&self, before: UnixTime) -> StoreFuture<'_, ()>;
}
