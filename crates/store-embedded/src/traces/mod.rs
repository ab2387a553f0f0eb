//! Stores the message trace in files of its own: it never touches the index, the segments, or a
//! sync that mail waits for.
//!
//! A batch is appended as blocks and left to the operating system to write: a crash of the process
//! loses nothing, one of the machine the last seconds. A full file is sealed with a table that
//! finds its blocks, and is removed whole when it is old or when the files take too much space.

mod file;
mod log;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::traces::{Search, TraceEvent, TraceQuery, Traces};
use cassmail_store::{ErrorKind, Reason, StoreError, StoreFuture, StoreResult};

pub(crate) use self::log::TraceLog;

use crate::Embedded;
use crate::shared::{State, Verb, closing, engine};

impl Traces for Embedded {
    /// Ignores `_keep`: each expiry says again how long traces are kept.
    fn record(&self, events: Arc<[TraceEvent]>, _keep: Duration) -> StoreFuture<'_, ()> {
        const VERB: Verb = "write the message trace";
        Box::pin(async move {
            if self.shared.is_full() {
                let kind = ErrorKind::Unavailable(Reason::Full);
                return Err(StoreError::new(kind, VERB));
            }
            self.with_trace_log(VERB, move |trace_log| trace_log.put(&events))
                .await
        })
    }

    fn find_traces(&self, query: TraceQuery) -> StoreFuture<'_, Vec<TraceEvent>> {
        const VERB: Verb = "search the message trace";
        Box::pin(self.with_trace_log(VERB, move |trace_log| {
            let mut search = Search::new(query);
            trace_log.find(&mut search)?;
            Ok(search.finish())
        }))
    }

    fn expire_traces(&self, before: UnixTime) -> StoreFuture<'_, ()> {
        const VERB: Verb = "remove old parts of the message trace";
        Box::pin(self.with_trace_log(VERB, move |trace_log| trace_log.expire(before)))
    }
}

impl Embedded {
    /// Works on the files in a thread that may block.
    async fn with_trace_log<T: Send + 'static>(
        &self,
        verb: Verb,
        work: impl FnOnce(&TraceLog) -> io::Result<T> + Send + 'static,
    ) -> StoreResult<T> {
        if let State::Closing | State::Closed = self.shared.state() {
            return Err(closing(verb));
        }
        let trace_log = Arc::clone(&self.trace_log);
        let done = tokio::task::spawn_blocking(move || work(&trace_log)).await;
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::NotConnected => closing(verb),
            io::ErrorKind::StorageFull => {
                StoreError::caused(ErrorKind::Unavailable(Reason::Full), verb, error)
            }
            _ => StoreError::caused(ErrorKind::Indeterminate, verb, error),
        };
        match done {
            Ok(done) => done.map_err(failed),
            Err(lost) => Err(engine(verb, lost)),
        }
    }
}
