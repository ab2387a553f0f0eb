//! Bounds the memory of a connection pool. Refusing new connections is not enough: each open one
//! could still collect a large command, or much output, and wait as long as the peer likes.
//!
//! Users who hold more than their share lose connections already under high load. So one user
//! cannot fill the pool, and the others lose none.

use std::sync::atomic::{AtomicBool, Ordering};

use cassmail_wire::Load;

/// Maximum number of bytes with which a connection may wait for its peer when memory is short.
/// Idle sessions and usual commands need far less.
const MAX_HELD_BYTES: usize = 64 * 1024;

/// Decides whether one connection is closed instead of waiting for its peer.
#[derive(Debug, Default)]
pub(crate) struct Eviction {
    is_due: AtomicBool,
    has_happened: AtomicBool,
}

impl Eviction {
    /// Notes the octets that the connection holds now, whether its user holds more than their
    /// share, and the load of its pool.
    pub(crate) fn note(&self, octets: usize, exceeds_share: bool, load: Load) {
        let is_short = load == Load::Full || (load == Load::High && exceeds_share);
        let is_due = is_short && octets > MAX_HELD_BYTES;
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
    fn only_a_connection_that_holds_much_is_evicted_and_first_if_its_user_is_greedy() {
        let much = MAX_HELD_BYTES + 1;
        for (octets, exceeds_share, load, is_evicted) in [
            (much, true, Load::Usual, false),
            (much, false, Load::High, false),
            (much, true, Load::High, true),
            (much, false, Load::Full, true),
            (MAX_HELD_BYTES, true, Load::Full, false),
        ] {
            let eviction = Eviction::default();
            eviction.note(octets, exceeds_share, load);
            assert_eq!(
                eviction.evict_if_due(),
                is_evicted,
                "{exceeds_share} {load:?}"
            );
            assert_eq!(eviction.has_happened(), is_evicted);
        }
    }
}
