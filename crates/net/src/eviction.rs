//! Bounds the memory of a connection pool. Refusing new connections is not enough: each open one
//! could still collect a large command, and wait for its end as long as the peer likes.

use std::sync::atomic::{AtomicBool, Ordering};

use cassmail_wire::Load;

/// Maximum number of bytes with which a connection may wait for its peer while its pool is full.
/// Idle sessions and usual commands need far less.
const MAX_BYTES_WHEN_FULL: usize = 64 * 1024;

/// Decides whether one connection is closed instead of being read from.
#[derive(Debug, Default)]
pub(crate) struct Eviction {
    is_due: AtomicBool,
    has_happened: AtomicBool,
}

impl Eviction {
    /// Notes the octets that the connection holds now, and the load of its pool.
    pub(crate) fn note(&self, octets: usize, load: Load) {
        let is_due = load == Load::Full && octets > MAX_BYTES_WHEN_FULL;
        self.is_due.store(is_due, Ordering::Relaxed);
    }

    /// Returns true if the connection holds too much; the caller then has to close it.
    pub(crate) fn evict_if_due(&self) -> bool {
        let is_due = self.is_due.load(Ordering::Relaxed);
        if is_due {
            self.has_happened.store(true, Ordering::Relaxed);
        }
        is_due
    }

    /// Whether the connection was evicted.
    pub(crate) fn has_happened(&self) -> bool {
        self.has_happened.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_connection_that_holds_much_in_a_full_pool_is_evicted() {
        let eviction = Eviction::default();
        for (octets, load) in [(usize::MAX, Load::High), (MAX_BYTES_WHEN_FULL, Load::Full)] {
            eviction.note(octets, load);
            assert!(!eviction.evict_if_due() && !eviction.has_happened());
        }

        eviction.note(MAX_BYTES_WHEN_FULL + 1, Load::Full);
        assert!(eviction.evict_if_due() && eviction.has_happened());
    }
}
