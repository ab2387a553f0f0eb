//! Lets a message wait for the window, and decides what happens when that takes long.
//!
//! The oldest message is finished first: if all messages shared the link, every sender would wait
//! as long as the last. A slow link must not be worse than a broken link, so when a message has
//! waited two minutes in total, the node continues as in a cut. That does not help if the local
//! Cassandra is slow, or if a majority of three data centers needs the link. Then new large
//! messages are deferred.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, Moment};
use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult};
use futures_util::future::{Either, select};

use crate::cluster::session::{CHANGE_TIMEOUT, CqlSession};
use crate::error::{Verb, closing};
use crate::link::window::{Turn, WindowPermit};
use crate::rows::octets;

const WAIT: Verb = "wait for earlier writes to Cassandra";

/// The link counts as full when a message has waited this long.
const FULL_LINK_WAIT: Duration = Duration::from_mins(2);
/// New large messages are deferred while another one has waited this long.
const MAX_BACKLOG: Duration = Duration::from_mins(3);
/// A message is deferred after this long: its sender waits ten minutes (RFC 5321 4.5.3.2.6).
const MAX_WAIT: Duration = Duration::from_mins(8);

/// The first bytes of each message overtake older messages, so a burst delays only large mail.
const START_SIZE: usize = 256 * 1024;

/// Mail overtakes background work only for this long, so that a busy link does not starve it.
const BACKGROUND_DELAY: Duration = Duration::from_secs(10);
/// Bytes a second for all background work of a node while the link is full.
const FULL_LINK_BACKGROUND_RATE: u32 = 64 * 1024;

/// Time between two checks whether waiting still makes sense.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Small mail leaves the window after Cassandra's time limit for a write. Otherwise retries for a
/// mailbox without a quorum would hold up all other mailboxes.
const SMALL_PERMIT_TTL: Duration = Duration::from_secs(2);

/// Whether a sender waits for a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    Mail,
    /// Healing, imports and copies: their wait for the window never opens the breaker.
    Background,
}

/// The progress of one body through the window.
pub(crate) struct Transfer {
    session: Arc<CqlSession>,
    pub(crate) priority: Priority,
    waited: Duration,
    /// When the body's first chunk was ready.
    began_at: Option<Moment>,
    /// The bytes of the body's chunks so far.
    size: usize,
}

impl Transfer {
    pub(crate) fn new(session: &Arc<CqlSession>, priority: Priority) -> Self {
        Self {
            session: Arc::clone(session),
            priority,
            waited: Duration::ZERO,
            began_at: None,
            size: 0,
        }
    }

    /// The time spent waiting so far. It does not count toward the timeout of a write.
    pub(crate) fn waited(&self) -> Duration {
        self.waited
    }

    /// Waits until a chunk may be sent. Keep the permit during all attempts.
    pub(crate) async fn admit_chunk(&mut self, bytes: usize) -> StoreResult<WindowPermit> {
        if self.priority == Priority::Background {
            return self.admit_background(bytes).await;
        }

        let now = self.session.clock.now();
        if self.began_at.is_none() && self.session.window.backlog(now) >= MAX_BACKLOG {
            return Err(unavailable(Reason::Overloaded));
        }

        let began_at = *self.began_at.get_or_insert(now);
        self.size += bytes;
        let turn = if self.size <= START_SIZE {
            Turn::Start
        } else {
            Turn::Chunk(began_at)
        };
        self.wait(turn, bytes).await
    }

    /// Waits until small bodies may be sent; pass the result to [`send_small`].
    pub(crate) async fn admit_small(&mut self, bytes: usize) -> StoreResult<Option<WindowPermit>> {
        if !self.session.has_other_centers() {
            return Ok(None);
        }
        match self.priority {
            Priority::Mail => self.wait(Turn::Small, bytes).await.map(Some),
            Priority::Background => self.admit_background(bytes).await.map(Some),
        }
    }

    async fn admit_background(&mut self, bytes: usize) -> StoreResult<WindowPermit> {
        let session = &self.session;
        // Writes do not wait for a full link, so at full speed imports would keep it full.
        if session.breaker.is_link_full() {
            let duration = Duration::from_secs(octets(bytes)) / FULL_LINK_BACKGROUND_RATE;
            let begins_at = session.window.reserve(duration, session.clock.now());
            while session.breaker.is_link_full()
                && session.in_flight.is_open()
                && session.clock.now() < begins_at
            {
                session.clock.sleep(CHECK_INTERVAL).await;
                self.waited += CHECK_INTERVAL;
            }
        }

        let turn = Turn::Chunk(session.clock.now().after(BACKGROUND_DELAY));
        self.wait(turn, bytes).await
    }

    async fn wait(&mut self, turn: Turn, bytes: usize) -> StoreResult<WindowPermit> {
        let clock = &self.session.clock;
        let waited = (self.priority == Priority::Mail).then_some(self.waited);
        let mut grant = self
            .session
            .window
            .request(turn, bytes, waited, clock.now());
        if let Ok(permit) = grant.try_recv() {
            return Ok(permit);
        }

        loop {
            let began_at = clock.now();
            let waited_before = self.waited;
            let wakeup = select(&mut grant, clock.sleep(CHECK_INTERVAL)).await;
            // If more time has passed, the process was paused.
            self.waited += clock.now().since(began_at).min(CHECK_INTERVAL);
            if self.priority == Priority::Mail {
                self.limit_wait(waited_before)?;
            }

            if let Either::Left((permit, _)) = wakeup {
                return permit.map_err(|_| closing(WAIT));
            }
            if !self.session.in_flight.is_open() {
                return Err(closing(WAIT));
            }
            if self.session.is_silent() && self.waited >= CHANGE_TIMEOUT.0 {
                return Err(unavailable(Reason::Engine));
            }
        }
    }

    /// Opens the breaker after [`FULL_LINK_WAIT`], and fails after [`MAX_WAIT`].
    /// `waited_before` is the time that the message had waited at the previous check.
    fn limit_wait(&self, waited_before: Duration) -> StoreResult<()> {
        if self.waited >= MAX_WAIT {
            return Err(unavailable(Reason::Overloaded));
        }

        let is_overdue = waited_before < FULL_LINK_WAIT && self.waited >= FULL_LINK_WAIT;
        if is_overdue && self.session.has_other_centers() {
            self.session.breaker.open_for_full_link();
            self.session.start_healing();
        }
        Ok(())
    }
}

/// Runs the writes of small bodies, and keeps their permit for at most one attempt.
pub(crate) async fn send_small<T>(
    clock: &dyn Clock,
    permit: Option<WindowPermit>,
    writes: impl Future<Output = T>,
) -> T {
    let mut writes = pin!(writes);
    if let Some(_permit) = permit {
        let expiry = clock.sleep(SMALL_PERMIT_TTL);
        if let Either::Left((output, _)) = select(writes.as_mut(), expiry).await {
            return output;
        }
    }
    writes.await
}

fn unavailable(reason: Reason) -> StoreError {
    StoreError::new(ErrorKind::Unavailable(reason), WAIT)
}
