//! Writes rows that expire by themselves, within Cassandra's limits.
//!
//! On Cassandra 4.1, and with `storage_compatibility_mode: CASSANDRA_4` as version 5.0 ships it,
//! nothing may expire after 2038-01-19, and a write that would is refused. A record that is kept
//! for less time than was asked for is better than none, so it is then written with that end.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use cassmail_store::{StoreError, StoreResult};

use crate::cassandra::Core;
use crate::cluster::session::{CqlChange, Deadline};
use crate::error::Verb;

/// The last second of 32 bits that Cassandra accepts, in seconds since 1970.
const MAX_EXPIRY_TIME: u64 = 0x7fff_fffe;

/// The clock of a Cassandra node may be ahead of the local one by this many seconds.
const MAX_CLOCK_SKEW_SECS: u64 = 3600;

impl Core {
    /// Makes a change whose rows expire after `ttl`; `change` gets the seconds.
    pub(crate) async fn change_for(
        self: &Arc<Self>,
        verb: Verb,
        deadline: Deadline,
        ttl: Duration,
        change: impl Fn(i32) -> CqlChange,
    ) -> StoreResult<()> {
        let whole = change(seconds(ttl));
        match self.session.change(verb, deadline, whole).await {
            Err(error) if ends_too_late(&error) => {
                let shorter = change(seconds_left(self.clock().wall().as_secs()));
                self.session.change(verb, deadline, shorter).await
            }
            done => done,
        }
    }
}

/// The time to live as Cassandra accepts it: at most twenty years.
fn seconds(ttl: Duration) -> i32 {
    const MAX_TTL_SECS: u64 = 20 * 365 * 24 * 3600;
    i32::try_from(ttl.as_secs().clamp(1, MAX_TTL_SECS)).unwrap_or(i32::MAX)
}

fn seconds_left(now: u64) -> i32 {
    let left = MAX_EXPIRY_TIME
        .saturating_sub(now)
        .saturating_sub(MAX_CLOCK_SKEW_SECS);
    i32::try_from(left.max(1)).unwrap_or(i32::MAX)
}

fn ends_too_late(error: &StoreError) -> bool {
    let why = error.source().map(ToString::to_string);
    why.is_some_and(|why| why.contains("exceeds maximum supported expiration date"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_to_live_stays_within_the_limits_of_cassandra() {
        assert_eq!(seconds(Duration::ZERO), 1);
        assert_eq!(seconds(Duration::from_hours(24)), 86400);
        assert_eq!(seconds(Duration::MAX), 630_720_000);
    }

    #[test]
    fn a_row_that_would_expire_after_2038_expires_earlier() {
        let in_2030 = 1_893_456_000;
        assert_eq!(seconds_left(in_2030), 2_147_483_646 - 1_893_456_000 - 3600);
        assert_eq!(seconds_left(MAX_EXPIRY_TIME + 1), 1);
    }
}
