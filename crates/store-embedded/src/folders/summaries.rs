//! Caches the summaries of messages, only in memory: erasure does not cover the index.

use std::collections::BTreeMap;

use bytes::Bytes;
use cassmail_mail::{FolderKey, MessageId};
use cassmail_store::StoreFuture;
use cassmail_store::folders::{MAX_SUMMARY_SIZE, NewSummary, SummaryCache};

use crate::Embedded;
use crate::rows::maildrop_key;

/// Bytes that a summary takes besides its own: its place in the map, and its allocations.
const SUMMARY_OVERHEAD: usize = 192;

impl SummaryCache for Embedded {
    fn summaries(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
    ) -> StoreFuture<'_, BTreeMap<MessageId, Bytes>> {
        Box::pin(async move { Ok(self.shared.open_folders.summaries(folder, &ids)) })
    }

    fn cache_summaries(
        &self,
        folder: FolderKey,
        summaries: Vec<NewSummary>,
    ) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            let shared = &self.shared;
            let mut ids: Vec<_> = summaries.iter().map(|summary| summary.id).collect();
            shared.open_folders.add_summaries(folder, &summaries);

            // A later removal drops its summary by itself; an earlier one is in this snapshot.
            let snapshot = shared.snapshot("cache summaries");
            if let Ok(snapshot) = &snapshot {
                ids.retain(|&id| {
                    let (space, key) = maildrop_key(folder, id);
                    !matches!(snapshot.get(space, &key), Ok(Some(_)))
                });
            }
            shared.open_folders.drop_summaries(folder, &ids);
            snapshot.map(drop)
        })
    }
}

/// The summaries of one folder.
#[derive(Default)]
pub(super) struct FolderSummaries {
    /// Each with its rank.
    by_id: BTreeMap<MessageId, (u8, Bytes)>,
    size: usize,
}

impl FolderSummaries {
    /// The bytes of memory that they take.
    pub(super) fn size(&self) -> usize {
        self.size
    }

    pub(super) fn get(&self, id: MessageId) -> Option<Bytes> {
        self.by_id.get(&id).map(|(_, bytes)| bytes.clone())
    }

    /// Adds a summary, unless it is too large or its message has a better one.
    pub(super) fn add(&mut self, summary: &NewSummary) {
        let is_better = |(rank, _): &(u8, Bytes)| *rank >= summary.rank;
        if summary.bytes.len() > MAX_SUMMARY_SIZE
            || self.by_id.get(&summary.id).is_some_and(is_better)
        {
            return;
        }

        // The given bytes may be a part of a larger allocation.
        let bytes = Bytes::copy_from_slice(&summary.bytes);
        self.size += memory_size(&bytes);
        let replaced = self.by_id.insert(summary.id, (summary.rank, bytes));
        self.size -= replaced.map_or(0, |(_, bytes)| memory_size(&bytes));
    }

    pub(super) fn remove(&mut self, id: MessageId) {
        let removed = self.by_id.remove(&id);
        self.size -= removed.map_or(0, |(_, bytes)| memory_size(&bytes));
    }

    /// Drops those of the oldest messages. A command that goes through all messages then still
    /// finds the others, where dropping the least recently used would leave it none.
    pub(super) fn shrink_to(&mut self, max_size: usize) {
        while self.size > max_size
            && let Some((&oldest, _)) = self.by_id.first_key_value()
        {
            self.remove(oldest);
        }
    }
}

/// The allocator rounds a size up by an eighth on average.
fn memory_size(summary: &Bytes) -> usize {
    SUMMARY_OVERHEAD + summary.len() + summary.len() / 8
}
