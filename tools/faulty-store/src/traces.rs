//! The message trace of a store that injects faults.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::StoreFuture;
use cassmail_store::traces::{TraceEvent, TraceQuery, Traces};

use super::{FaultyStore, Verb};

impl Traces for FaultyStore {
    fn record(&self, events: Arc<[TraceEvent]>, keep: Duration) -> StoreFuture<'_, ()> {
        self.run(Verb::Record, self.inner.record(events, keep))
    }

    fn find_traces(&self, query: TraceQuery) -> StoreFuture<'_, Vec<TraceEvent>> {
        self.run(Verb::FindTraces, self.inner.find_traces(query))
    }

    fn expire_traces(&self, before: UnixTime) -> StoreFuture<'_, ()> {
        self.run(Verb::ExpireTraces, self.inner.expire_traces(before))
    }
}
