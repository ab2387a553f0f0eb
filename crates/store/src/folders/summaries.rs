//! A cache of summaries, which spare lists of messages the reads of their bodies.
//!
//! A summary has the main fields of a header and the MIME structure. For a store it is only bytes,
//! which are as secret as the body.

use std::collections::BTreeMap;

use bytes::Bytes;
use cassmail_mail::{FolderKey, MessageId};

use crate::StoreFuture;
use crate::encryption::BodyKey;

/// Maximum size of a summary in bytes; a larger one is not cached.
pub const MAX_SUMMARY_SIZE: usize = 32 * 1024;

/// The summary of a message that was just read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSummary {
    /// The message.
    pub id: MessageId,
    /// What [`BodyReader::key`](crate::BodyReader::key) has said of the message.
    pub key: BodyKey,
    /// Decides between two summaries of a message: the one with the higher rank stays.
    pub rank: u8,
    /// The summary.
    pub bytes: Bytes,
}

/// The summaries of messages. Any of them may be lost at any time.
pub trait SummaryCache: Send + Sync {
    /// The summaries of those of these messages that have one. The caller has the folder open.
    ///
    /// *Promise*: each has the bytes that were cached for its message in this folder. One that is
    /// damaged or lacks its key is left out. *Cancel*: harmless.
    fn summaries(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
    ) -> StoreFuture<'_, BTreeMap<MessageId, Bytes>>;

    /// Caches summaries of messages of a folder that the caller has open.
    ///
    /// *Promise*: each is removed with its message, and on a disk encrypted with its key. IDs
    /// that are not listed are no error. *Retry*: harmless. *Crash*: each summary is cached or not.
    /// *Cancel*: as a crash.
    fn cache_summaries(&self, folder: FolderKey, summaries: Vec<NewSummary>)
    -> StoreFuture<'_, ()>;
}
