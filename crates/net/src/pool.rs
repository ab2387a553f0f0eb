//! Connection pools: listeners whose clients stay connected for hours are limited apart, so that
//! they cannot lock out the clients of other listeners.

use std::sync::Arc;

use crate::drive::DriverContext;
use crate::limits::{ConnectionLimiter, Limits};
use crate::shutdown::Shutdown;

/// The limits of a [`ConnectionPool`]. They take the place of those in [`Limits`].
#[derive(Debug, Clone)]
pub struct PoolLimits {
    /// The name of the pool in the log.
    pub name: &'static str,
    /// Open connections of the pool. They also count for [`Limits::connections`].
    pub connections: usize,
    /// Octets that the connections of the pool may hold. They do not count for
    /// [`Limits::octets_in_flight`], so they never defer mail. At the limit, the pool takes no new
    /// connection, and closes those that hold much while they wait for their peer.
    pub octets_in_flight: usize,
    /// Open connections from one source. Before their login, [`Limits::per_source`] holds, too:
    /// a few addresses without a password must not take the whole pool.
    pub per_source: usize,
    /// New connections from one source per minute.
    pub per_source_and_minute: u32,
}

/// Counts the connections, sources and octets of some listeners, and tells their sessions its own
/// load. Clones are the same pool.
#[derive(Clone)]
pub struct ConnectionPool {
    pub(crate) limiter: Arc<ConnectionLimiter>,
    pub(crate) context: DriverContext,
}

impl ConnectionPool {
    /// A pool within this one, which is that of the whole process.
    pub(crate) fn part(&self, limits: &PoolLimits, shutdown: &Shutdown) -> Self {
        let shutdown = shutdown.follower();
        let budget = self.context.budget.for_pool(limits, shutdown.load_sender());
        let source_limits = Limits {
            per_source: limits.per_source,
            per_source_and_minute: limits.per_source_and_minute,
            ..self.limiter.limits().clone()
        };

        let limiter = ConnectionLimiter::new(source_limits, budget.clone())
            .with_max_strangers(self.limiter.limits().per_source);

        Self {
            limiter: Arc::new(limiter),
            context: DriverContext {
                shutdown: shutdown.signal(),
                budget,
                ..self.context.clone()
            },
        }
    }
}
