//! The summaries of a store that injects faults.

use std::collections::BTreeMap;

use bytes::Bytes;
use cassmail_mail::{FolderKey, MessageId};
use cassmail_store::StoreFuture;
use cassmail_store::folders::{NewSummary, SummaryCache};

use super::{FaultyStore, Verb};

impl FaultyStore {
    fn inner_cache(&self) -> &dyn SummaryCache {
        self.inner.folders().summary_cache()
    }
}

impl SummaryCache for FaultyStore {
    fn summaries(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
    ) -> StoreFuture<'_, BTreeMap<MessageId, Bytes>> {
        self.run(Verb::Summaries, self.inner_cache().summaries(folder, ids))
    }

    fn cache_summaries(
        &self,
        folder: FolderKey,
        summaries: Vec<NewSummary>,
    ) -> StoreFuture<'_, ()> {
        let write = self.inner_cache().cache_summaries(folder, summaries);
        self.run(Verb::CacheSummaries, write)
    }
}
