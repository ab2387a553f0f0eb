//! The message trace of the store in memory.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::UnixTime;

use super::MemoryStore;
use crate::StoreFuture;
use crate::traces::{Search, TraceEvent, TraceQuery, Traces};

/// Ignores how long traces are kept; only `expire_traces` removes them.
impl Traces for MemoryStore {
    fn record(&self, events: Arc<[TraceEvent]>, _keep: Duration) -> StoreFuture<'_, ()> {
        self.verb("write the message trace", move |data| {
            let events = events.iter().map(|event| (event.id, event.clone()));
            data.traces.extend(events);
            Ok(())
        })
    }

    fn find_traces(&self, query: TraceQuery) -> StoreFuture<'_, Vec<TraceEvent>> {
        self.verb("search the message trace", move |data| {
            let mut search = Search::new(query);
            search.offer(data.traces.values().cloned());
            Ok(search.finish())
        })
    }

    fn expire_traces(&self, before: UnixTime) -> StoreFuture<'_, ()> {
        self.verb("remove old parts of the message trace", move |data| {
            data.traces.retain(|id, _| id.at() >= before);
            Ok(())
        })
    }
}
