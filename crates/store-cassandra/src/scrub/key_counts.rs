//! Begins and stores the count of each key's messages, which tells whether a key can be retired.

use std::sync::Arc;

use cassmail_store::StoreResult;
use cassmail_store::encryption::KeyCounts;

use super::{Bodies, Count, Run};
use crate::Cassandra;

impl Run<'_> {
    /// Begins a count if the scrub reads bodies, and encryption was ever on.
    pub(super) async fn begin_key_counts(&mut self) -> StoreResult<()> {
        if self.options.bodies == Bodies::Verified
            && !self.core.read_key_state().await?.used.is_empty()
        {
            self.report.key_counts = Some(KeyCounts::new(self.core.clock().wall()));
        }
        Ok(())
    }

    /// Stores the count of a finished scrub, unless it may have missed messages.
    pub(super) async fn save_key_counts(&mut self) {
        if let Some(counts) = &self.report.key_counts
            && self.may_fix()
            && self.report.get(Count::FailedReads) == 0
        {
            let store = Cassandra {
                core: Arc::clone(self.core),
            };
            let saved = counts.save(&store).await;
            self.done(&saved);
        }
    }
}
