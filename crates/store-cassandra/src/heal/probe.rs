//! Finds out whether writes can wait for all data centers again.
//!
//! An empty write shows that all data centers respond. But it also gets through a full link, since
//! Cassandra has separate connections for small and large messages. So under load a large write
//! follows. A link that was full has to carry a second's load within a second.
//!
//! A probe is always a new dummy write. Replaying a failed write instead could bring back mail that
//! was removed since: its tombstone may be gone before a cut of several days has ended.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Random;
use futures_util::future::try_join_all;

use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlSession};
use crate::error::{Verb, Verdict};
use crate::rows::{Micros, bigint, row};
use crate::statements::Cql;

const PROBE: Verb = "probe the data centers";

/// Bytes of a large write: Cassandra's large messages begin at 64 KiB.
const LARGE_WRITE_SIZE: u32 = 72 * 1024;
/// Maximum number of large writes in a probe, to leave most requests to mail.
const MAX_LARGE_WRITES: u32 = 64;
/// Bytes a second that any link is expected to carry.
const MIN_LOAD: u32 = 8 * 1024;
/// How long a link that is no longer full may hold up a second's load.
const MAX_DELAY: Duration = Duration::from_secs(1);

impl CqlSession {
    pub(super) async fn probe(self: &Arc<Self>) {
        match self.has_capacity().await {
            Ok(true) => self.breaker.probe_passed(),
            Ok(false) => self.breaker.open_for_full_link(),
            Err(Verdict::TooFew) => self.breaker.probe_refused(),
            Err(Verdict::Late) if self.breaker.is_link_full() => self.breaker.open_for_full_link(),
            Err(_) => {}
        }

        if !self.breaker.is_open() {
            self.window.resume_link();
        }
    }

    /// Whether the link carries the load; an error if a data center does not respond.
    async fn has_capacity(self: &Arc<Self>) -> Result<bool, Verdict> {
        let key = self.probe_key();
        let now = self.clock.wall().as_micros();
        let base_latency = self
            .write_probe(&key, Vec::new(), Micros(bigint(now)))
            .await?;

        let (max_writes, max_latency) = if self.breaker.was_link_full() {
            // The load counts only acknowledged bytes, so with a backlog it understates the demand.
            if self.window.backlog(self.clock.now()) > MAX_DELAY {
                return Ok(false);
            }
            (MAX_LARGE_WRITES, base_latency + MAX_DELAY)
        } else {
            (1, Duration::MAX)
        };

        let load = self.window.load(self.clock.now());
        let mut random = Random::new(now);
        let is_needed = |index: &u32| f64::from(MIN_LOAD + index * LARGE_WRITE_SIZE) < load;
        // Random bytes defeat compression. Timestamp 0 loses to the empty value, so they are not
        // kept.
        let write = |_| self.write_probe(&key, random.bytes(LARGE_WRITE_SIZE as usize), Micros(0));
        let writes: Vec<_> = (0..max_writes).take_while(is_needed).map(write).collect();

        match try_join_all(writes).await {
            Ok(latencies) => Ok(latencies.iter().all(|latency| *latency <= max_latency)),
            Err(Verdict::Late) => Ok(false),
            Err(verdict) => Err(verdict),
        }
    }

    /// Makes one attempt at `EACH_QUORUM`, and returns its latency.
    async fn write_probe(
        self: &Arc<Self>,
        key: &str,
        value: Vec<u8>,
        at: Micros,
    ) -> Result<Duration, Verdict> {
        const LEVEL: ConsistencyProfile = ConsistencyProfile::Write;
        let change = vec![(Cql::PutWorker, row![key, value, at])];
        let sent_at = self.clock.now();
        let deadline = self.deadline(CHANGE_TIMEOUT);

        let send = move |session: Arc<Self>| async move { session.send(LEVEL, &change).await };
        match self.attempt(LEVEL, PROBE, deadline, send).await {
            Ok(Ok(())) => Ok(self.clock.now().since(sent_at)),
            Ok(Err(failure)) => Err(failure.verdict()),
            Err(_) => Err(Verdict::Unreached),
        }
    }
}
