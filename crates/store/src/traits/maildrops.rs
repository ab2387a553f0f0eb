//! Messages: begin, write, list, read and remove them.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{AccountId, Delivery, FolderKey, MaildropEntry, MessageId, Removed, Stored};

use crate::encryption::BodyKey;
use crate::{MailboxView, StoreFuture};

/// How long the peer waits for an answer: the deadline of all work for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timeout(pub Duration);

/// The guard that [`Maildrops::pin_listing`] returns.
pub type ListingPin = Box<dyn Send + Sync>;

/// The result of [`Maildrops::list_inbox`].
#[derive(Debug)]
pub struct InboxListing {
    /// The messages, in the order of their IDs.
    pub entries: Vec<MaildropEntry>,
    /// False only if the account has no other folder, so that the entries are all of its mail.
    pub may_have_folders: bool,
}

/// The messages of all mail folders. An INBOX exists as long as its account does, and so does any
/// other folder once it is [created](crate::folders::MailFolders::create_folder).
pub trait Maildrops: Send + Sync {
    /// Begins a message and returns its writer.
    ///
    /// *Promise*: what is written belongs to no folder until it is committed, and takes no more
    /// memory than a few pieces. *Retry*: starts over. *Crash*: leaves nothing that is listed.
    /// *Errors*: `Unavailable(Full)` when there is no room for messages. *Cancel*: nothing is left.
    fn begin(&self, id: MessageId) -> StoreFuture<'_, Box<dyn MessageWriter>>;

    /// Begins one of the few small messages that tell an administrator of a problem.
    ///
    /// *Promise*: that of [`Maildrops::begin`]. A store that counts as full may still take it, from
    /// the space that it keeps free.
    fn begin_in_reserve(&self, id: MessageId) -> StoreFuture<'_, Box<dyn MessageWriter>> {
        self.begin(id)
    }

    /// Lists the messages of a folder, in the order of their ids.
    ///
    /// *Promise*: every message whose commit was acknowledged before the call and whose removal was
    /// not begun is listed, once, with the size of the body that [`Maildrops::open`] returns, and
    /// with that of its surrogate if it was committed with one; a folder that does not exist has
    /// no messages. *Errors*: never a partial list. *Cancel*: harmless.
    fn list(&self, folder: FolderKey) -> StoreFuture<'_, Vec<MaildropEntry>>;

    /// Lists the messages of an INBOX, with the view of a look-up of its account if there is one.
    ///
    /// *Promise*: that of [`Maildrops::list`], as if it had been called with the look-up. So a
    /// message that was committed since may be missing.
    fn list_inbox(&self, account: AccountId, view: MailboxView) -> StoreFuture<'_, InboxListing>;

    /// Lets the store remember where the messages of a folder are, from its next listing until
    /// the pin is dropped. That changes only the cost of reading and removing them.
    fn pin_listing(&self, _folder: FolderKey) -> Option<ListingPin> {
        None
    }

    /// Opens the body of a listed message, as its owner gets it: with the `Delivered-To` line.
    ///
    /// *Promise*: the bytes are those that were written, verified against their checksum before
    /// they are returned; an open reader continues when the message is removed meanwhile. *Errors*:
    /// `Missing` when the folder has no such message (any more), `Corrupt` when the bytes do not
    /// verify. *Cancel*: harmless.
    fn open(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>>;

    /// Removes messages of one folder permanently.
    ///
    /// *Promise*: with the receipt they are removed and no crash restores them; other owners keep
    /// theirs; space is freed later. Ids that are not listed are no error. *Retry*: harmless, at
    /// any time. *Crash*: before the receipt, some may be removed. *Errors*: `Indeterminate`, then
    /// some may be removed. *Cancel*: as a crash.
    fn remove(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        timeout: Timeout,
    ) -> StoreFuture<'_, Removed>;
}

/// A message that is being received. Dropping it without a commit leaves nothing that is listed,
/// and frees the space that it took.
pub trait MessageWriter: Send {
    /// Appends a piece of the body (CRLF lines, dots unstuffed, trace fields first).
    ///
    /// *Promise*: returns when the store can take more, so a slow store slows the peer down.
    /// *Errors*: after one the message cannot be committed. *Cancel*: the message cannot be
    /// committed, even if the future was never polled, since a piece is missing.
    fn write(&mut self, piece: Bytes) -> StoreFuture<'_, ()>;

    /// Lets other mail go first if the store is busy: for imports and copies. Call it before the
    /// first piece.
    fn lower_priority(&mut self) {}

    /// The number of bytes that it buffers in memory before they reach the engine.
    fn buffered(&self) -> usize {
        0
    }

    /// Makes the message durable, lists it for all its owners that exist, and queues it for its
    /// recipients at other servers; or does nothing.
    ///
    /// *Promise*: with the receipt the whole body is on disk and every owner gets the message,
    /// once, whatever crashes afterwards. It is normally listed at once. On Cassandra, an owner
    /// whose row could not be written lists it only after a sweep of the spool, and a data center
    /// that was unreachable or too slow only after it has caught up.
    /// *Retry*: while a message with the same id exists, the same body completes it and is answered
    /// with a receipt (it is not listed again for owners who removed it, nor sent again), and
    /// another body is `Conflict`. Repeat an id that this process has minted only at once, before
    /// an owner can remove the message: a store may take the removal for an interrupted commit.
    /// *Crash*: before the receipt, each owner has it whole or not at all; if it is queued, all
    /// owners get it. *Errors*: `Missing` when it has no owner that exists and no other recipient,
    /// for example since the last owner was removed meanwhile; `Unavailable(Full)`;
    /// `Indeterminate`, then it may be there now or later. *Cancel*: as a crash.
    fn commit(
        self: Box<Self>,
        delivery: Delivery,
        timeout: Timeout,
    ) -> StoreFuture<'static, Stored>;
}

/// Reads a body piece by piece.
pub trait BodyReader: Send {
    /// The next piece, none at the end; a piece is at most 256 KiB.
    ///
    /// *Errors*: `Corrupt`, then the pieces so far are right but the body is incomplete; `Missing`,
    /// when another process has removed the message meanwhile. *Cancel*: a piece may be skipped; do
    /// not continue reading.
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>>;

    /// How the body is stored, for [`NewSummary`](crate::folders::NewSummary). None if that is not
    /// known: before the first piece, or in a store without summaries.
    fn key(&self) -> Option<BodyKey> {
        None
    }
}
