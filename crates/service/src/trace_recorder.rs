//! Records the message trace in the background.
//!
//! Events go into a bounded buffer, so no reply has to wait for them. Once a second, or when there
//! are many, the buffer is written to the store as one batch. Events that do not fit are dropped
//! and counted; so are refusals above a number per second, so that no client can fill the trace
//! with them.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Address, Clock, IdMinter, MessageId, Moment, UnixTime};
use cassmail_store::traces::{EventId, EventKind, RemovedBy, TraceEvent};
use cassmail_store::{ErrorKind, Reason, Store, StoreError};
use cassmail_telemetry::{Metrics, TraceFate, chain, event};
use cassmail_wire::Peer;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Maximum number of messages in one event, so that no event is too large.
const MAX_IDS_PER_EVENT: usize = 200;

/// The time between two batches, unless the node is busy.
const FLUSH_INTERVAL: Duration = Duration::from_secs(1);

/// With this many events within a [`FLUSH_INTERVAL`], the node is busy.
const BUSY_THRESHOLD_EVENTS: usize = 3;

/// With this many pending events, the next batch is written at once.
const FLUSH_THRESHOLD_EVENTS: usize = 4096;

/// The estimated size of all pending events, in octets, is at most this. A busy node records some
/// hundred KiB per second.
const MAX_PENDING_BYTES: usize = 8 * 1024 * 1024;

/// At most this many refusals are recorded per second.
const MAX_REFUSALS_PER_SECOND: u32 = 200;

/// The time between two removals of old events.
const EXPIRY_INTERVAL: Duration = Duration::from_mins(10);

/// How long shutdown waits for the last batch.
const FINAL_FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// How traces are recorded.
#[derive(Debug, Clone)]
pub struct TraceRecorderOptions {
    /// How long they are kept.
    pub keep: Duration,
    /// The name of this host.
    pub node: String,
    /// How long a busy node collects events for one batch. A crash loses as many.
    pub max_delay: Duration,
}

/// Records the message trace.
pub struct TraceRecorder {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    minter: Arc<IdMinter>,
    options: TraceRecorderOptions,
    pending: Mutex<PendingEvents>,
    is_enough: Notify,
    /// A batch that the store may not have yet.
    current: tokio::sync::Mutex<CurrentBatch>,
}

#[derive(Default)]
struct PendingEvents {
    events: Vec<TraceEvent>,
    octets: usize,
    /// The start of the current second, and its number of refusals.
    refusals: (Moment, u32),
}

#[derive(Default)]
struct CurrentBatch {
    batch: Option<Arc<[TraceEvent]>>,
    /// The store failed, and the log says so.
    is_failing: bool,
}

impl TraceRecorder {
    /// A recorder into a store; `minter` is that of the process.
    pub fn new(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
        minter: Arc<IdMinter>,
        options: TraceRecorderOptions,
    ) -> Self {
        Self {
            store,
            clock,
            metrics,
            minter,
            options,
            pending: Mutex::default(),
            is_enough: Notify::new(),
            current: tokio::sync::Mutex::default(),
        }
    }

    /// Records removals by a session or, without a peer, by the service itself. Never waits.
    pub(crate) fn removed(
        &self,
        peer: Option<&Peer>,
        ids: &[MessageId],
        (account, user): (AccountId, &Address),
        by: RemovedBy,
    ) {
        for some in ids.chunks(MAX_IDS_PER_EVENT) {
            let removed = EventKind::Removed {
                messages: some.to_vec(),
                account,
                user: user.clone(),
                by,
            };
            self.record(peer, removed);
        }
    }

    /// Records that a session has moved the messages with these origins. Never waits.
    pub(crate) fn moved(
        &self,
        peer: &Peer,
        ids: &[MessageId],
        (account, user): (AccountId, &Address),
    ) {
        for some in ids.chunks(MAX_IDS_PER_EVENT) {
            let moved = EventKind::Moved {
                messages: some.to_vec(),
                account,
                user: user.clone(),
            };
            self.record(Some(peer), moved);
        }
    }

    /// Records an event of a session or, without a peer, of the service itself. Never waits.
    pub(crate) fn record(&self, peer: Option<&Peer>, kind: EventKind) {
        let mut pending = self.pending.lock();
        let octets = weight(&kind);
        let is_refusal = matches!(kind, EventKind::Refused(_));
        let is_over = pending.octets.saturating_add(octets) > MAX_PENDING_BYTES
            || (is_refusal && pending.is_over_rate(self.clock.now()));
        if is_over {
            self.metrics.trace_events(TraceFate::Dropped, 1);
            return;
        }
        // Under the lock, so that the event IDs of a node are in order.
        let id = EventId(self.minter.mint(self.clock.wall()));
        pending.octets += octets;
        pending.events.push(TraceEvent {
            id,
            node: self.options.node.clone(),
            session: peer.map(|peer| peer.session.0),
            source: peer.map(|peer| peer.address.ip()),
            kind,
        });
        if pending.events.len() == FLUSH_THRESHOLD_EVENTS {
            self.is_enough.notify_one();
        }
    }

    /// Works until it is dropped, which is always safe; then [`TraceRecorder::finish`] writes what
    /// is left.
    pub async fn run(&self) {
        let mut expired: Option<Moment> = None;
        loop {
            // Either may be dropped when the other is first.
            tokio::select! {
                () = self.collect() => {}
                () = self.is_enough.notified() => {}
            }
            let _is_written = self.flush().await;
            let now = self.clock.now();
            if expired.is_none_or(|at| now.since(at) >= EXPIRY_INTERVAL) {
                expired = Some(now);
                self.expire().await;
            }
        }
    }

    /// Waits for an interval, and for further ones while the node is busy. On a cluster, a batch
    /// costs up to 16 requests for its index, however large it is.
    async fn collect(&self) {
        let mut waited = Duration::ZERO;
        loop {
            let before = self.pending();
            self.clock.sleep(FLUSH_INTERVAL).await;
            waited += FLUSH_INTERVAL;
            let is_busy = self.pending().saturating_sub(before) >= BUSY_THRESHOLD_EVENTS;
            if !is_busy || waited >= self.options.max_delay {
                return;
            }
        }
    }

    /// Writes what is left, if the store takes it in time.
    pub async fn finish(&self) {
        // Either may be dropped when the other is first.
        tokio::select! {
            _is_written = self.flush() => {}
            () = self.clock.sleep(FINAL_FLUSH_TIMEOUT) => {}
        }
    }

    /// Writes all pending events to the store; false if it could not take them now.
    pub async fn flush(&self) -> bool {
        let mut current = self.current.lock().await;
        loop {
            if current.batch.is_none() {
                current.batch = self.take();
            }
            let Some(batch) = current.batch.clone() else {
                self.metrics.trace_backlog(0);
                return true;
            };
            let count = batch.len();
            let recorded = self.store.record(batch, self.options.keep).await;
            let fate = match recorded {
                Ok(()) => TraceFate::Written,
                Err(error) if is_permanent(&error) => TraceFate::Dropped,
                Err(error) => {
                    current.log_error(&error);
                    self.metrics
                        .trace_backlog(count.saturating_add(self.pending()));
                    return false;
                }
            };
            current.batch = None;
            current.is_failing = false;
            self.metrics.trace_events(fate, count);
        }
    }

    fn take(&self) -> Option<Arc<[TraceEvent]>> {
        let mut pending = self.pending.lock();
        pending.octets = 0;
        let events = std::mem::take(&mut pending.events);
        (!events.is_empty()).then(|| events.into())
    }

    fn pending(&self) -> usize {
        let pending = self.pending.lock();
        pending.events.len()
    }

    async fn expire(&self) {
        let now = self.clock.wall().as_micros();
        let keep = u64::try_from(self.options.keep.as_micros()).unwrap_or(u64::MAX);
        let before = UnixTime::from_micros(now.saturating_sub(keep));
        if let Err(error) = self.store.expire_traces(before).await {
            tracing::warn!(event = event::TRACE_FAILED, error = %chain(&error));
        }
    }
}

impl CurrentBatch {
    /// Logs a failure once, until it works again: a batch is tried every second.
    fn log_error(&mut self, error: &StoreError) {
        if !self.is_failing {
            tracing::warn!(event = event::TRACE_FAILED, error = %chain(error));
        }
        self.is_failing = true;
    }
}

impl PendingEvents {
    fn is_over_rate(&mut self, now: Moment) -> bool {
        let (since, count) = &mut self.refusals;
        if now.since(*since) >= Duration::from_secs(1) {
            (*since, *count) = (now, 0);
        }
        *count = count.saturating_add(1);
        *count > MAX_REFUSALS_PER_SECOND
    }
}

/// Whether a batch is dropped: the store is full, and mail comes first; or the store is closing.
fn is_permanent(error: &StoreError) -> bool {
    matches!(
        error.kind(),
        ErrorKind::Unavailable(Reason::Full | Reason::Closing)
    )
}

/// The approximate memory of an event, in octets.
fn weight(kind: &EventKind) -> usize {
    const BASE_SIZE: usize = 400;
    const RECIPIENT_SIZE: usize = 150;
    const MESSAGE_ID_SIZE: usize = 16;
    let more = match kind {
        EventKind::Accepted(accepted) => accepted.recipients.len().saturating_mul(RECIPIENT_SIZE),
        EventKind::Refused(refused) => refused.recipients.len().saturating_mul(RECIPIENT_SIZE),
        EventKind::Removed { messages, .. } | EventKind::Moved { messages, .. } => {
            messages.len().saturating_mul(MESSAGE_ID_SIZE)
        }
        EventKind::Sent(of) | EventKind::Deferred(of) | EventKind::Failed(of) => {
            of.recipients.len().saturating_mul(RECIPIENT_SIZE)
        }
        EventKind::Notified(notice) => notice.recipients.len().saturating_mul(RECIPIENT_SIZE),
        EventKind::Retrieved { .. } | EventKind::Imported { .. } => 0,
    };
    BASE_SIZE.saturating_add(more)
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use cassmail_mail::{ManualClock, NodeId};
    use cassmail_store::MemoryStore;

    use super::*;

    /// The seconds until a batch is due, with these numbers of events in each second.
    fn seconds_collected(events: &[usize], max_delay_seconds: u64) -> Option<usize> {
        let clock = ManualClock::starting_at(UnixTime::from_micros(1));
        let minter = Arc::new(IdMinter::new(NodeId::from_random(1)));
        let recorder = TraceRecorder::new(
            Arc::new(MemoryStore::new()),
            Arc::new(clock.clone()),
            Arc::new(Metrics::new()),
            Arc::clone(&minter),
            TraceRecorderOptions {
                keep: Duration::from_hours(1),
                node: "mx.example.org".to_owned(),
                max_delay: Duration::from_secs(max_delay_seconds),
            },
        );
        let user: Address = "bob@example.org".parse().unwrap();
        let (owner, ids) = (
            (AccountId::of(&user, 0), &user),
            [minter.mint(clock.wall())],
        );
        let mut collect = pin!(recorder.collect());
        let mut context = Context::from_waker(Waker::noop());
        assert!(collect.as_mut().poll(&mut context).is_pending());
        let is_due = |count: &usize| {
            for _ in 0..*count {
                recorder.removed(None, &ids, owner, RemovedBy::Owner);
            }
            clock.advance(FLUSH_INTERVAL);
            collect.as_mut().poll(&mut context).is_ready()
        };
        events.iter().position(is_due).map(|index| index + 1)
    }

    #[test]
    fn a_batch_is_due_after_the_first_quiet_second() {
        assert_eq!(seconds_collected(&[2; 20], 10), Some(1));
        assert_eq!(seconds_collected(&[3, 50, 2, 50], 10), Some(3));
    }

    #[test]
    fn a_busy_node_collects_no_longer_than_the_maximum_delay() {
        assert_eq!(seconds_collected(&[10; 20], 10), Some(10));
        assert_eq!(seconds_collected(&[10; 20], 1), Some(1));
    }
}
