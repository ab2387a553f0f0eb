//! The lease of the retention pass, with its progress: a record that all nodes share.
//!
//! One node at a time has the lease and renews it with each page; when it ends, another one
//! continues after the last page. The lease only avoids double work: if two nodes both believe that
//! they have it, they check the same accounts and remove the same messages, which is harmless.

use std::time::Duration;

use cassmail_mail::{Address, UnixTime};
use cassmail_store::{RecordKind, Store, StoreError};
use serde::{Deserialize, Serialize};

/// The name of the record in the store.
const RECORD_NAME: &str = "retention";

/// A holder that has not renewed its lease for this long has ended. A page takes less time.
const LEASE_TTL: Duration = Duration::from_mins(10);

/// The lease as it is stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RetentionLease {
    /// The node that wrote it.
    pub(super) holder: u64,
    /// When, in microseconds since 1970.
    pub(super) at: u64,
    /// The pass continues after this address; none: at the beginning.
    #[serde(default)]
    pub(super) after: Option<String>,
    /// When the pass ended; none while it goes on.
    #[serde(default)]
    pub(super) ended_at: Option<u64>,
    /// When the last whole pass ended, or the first one began.
    #[serde(default)]
    pub(super) passed_at: Option<u64>,
}

/// What a node has to do.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum NextStep {
    /// Continue the pass after this address.
    Work(Option<Address>),
    /// Wait for this long.
    Rest(Duration),
}

impl RetentionLease {
    /// Reads the record.
    pub(super) async fn read(store: &dyn Store) -> Result<Self, StoreError> {
        let row = store.get_row(RecordKind::Keyed, RECORD_NAME.to_owned());
        Ok(Self::decode(&row.await?.unwrap_or_default()))
    }

    /// Writes the record.
    pub(super) async fn write(&self, store: &dyn Store) -> Result<(), StoreError> {
        let put = store.put_row(RecordKind::Keyed, RECORD_NAME.to_owned(), self.encode());
        put.await
    }

    fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// A record that cannot be read counts as none: then a pass starts at the beginning.
    fn decode(record: &[u8]) -> Self {
        serde_json::from_slice(record).unwrap_or_default()
    }

    /// The times when retention is known to have worked.
    pub(super) fn times(&self) -> impl Iterator<Item = UnixTime> {
        let times = [Some(self.at), self.ended_at, self.passed_at];
        let recorded = times.into_iter().flatten().filter(|&time| time > 0);
        recorded.map(UnixTime::from_micros)
    }

    /// When the last whole pass ended, or the first one began; none before that.
    pub(super) fn last_pass(&self) -> Option<UnixTime> {
        self.ended_at.or(self.passed_at).map(UnixTime::from_micros)
    }

    /// What this node has to do now.
    pub(super) fn next_step(&self, node: u64, now: UnixTime, pass_interval: Duration) -> NextStep {
        if let Some(ended_at) = self.ended_at {
            let rested = passed_since(ended_at, now);
            return match pass_interval.saturating_sub(rested) {
                Duration::ZERO => NextStep::Work(None),
                left => NextStep::Rest(left),
            };
        }
        let silent_for = passed_since(self.at, now);
        if self.holder != node && silent_for < LEASE_TTL {
            return NextStep::Rest(LEASE_TTL.saturating_sub(silent_for));
        }
        NextStep::Work(self.after.as_ref().and_then(|after| after.parse().ok()))
    }
}

/// How long ago something was recorded. A time far in the future comes from a wrong clock and
/// counts as long ago, so that no node waits for it.
fn passed_since(recorded: u64, now: UnixTime) -> Duration {
    let recorded = UnixTime::from_micros(recorded);
    if recorded.since(now) > LEASE_TTL {
        return Duration::MAX;
    }
    now.since(recorded)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_hours(1);

    fn at(minutes: u64) -> UnixTime {
        UnixTime::from_micros(minutes * 60_000_000)
    }

    fn record(holder: u64, minutes: u64) -> RetentionLease {
        RetentionLease {
            holder,
            at: at(minutes).as_micros(),
            after: Some("b@x.example".to_owned()),
            ended_at: None,
            passed_at: None,
        }
    }

    #[test]
    fn the_first_pass_begins_at_once() {
        let none = RetentionLease::decode(b"");
        assert_eq!(none.next_step(1, at(1_000_000), HOUR), NextStep::Work(None));
    }

    #[test]
    fn other_nodes_wait_until_the_lease_has_ended() {
        let after = Some("b@x.example".parse().unwrap());
        let held = RetentionLease::decode(&record(1, 100).encode());
        assert_eq!(
            held.next_step(1, at(101), HOUR),
            NextStep::Work(after.clone())
        );
        let rest = NextStep::Rest(Duration::from_mins(9));
        assert_eq!(held.next_step(2, at(101), HOUR), rest);
        assert_eq!(held.next_step(2, at(110), HOUR), NextStep::Work(after));
    }

    #[test]
    fn after_a_pass_all_nodes_rest_and_any_can_begin_the_next() {
        let ended = RetentionLease {
            ended_at: Some(at(100).as_micros()),
            ..record(1, 100)
        };
        for node in [1, 2] {
            let rest = NextStep::Rest(Duration::from_mins(50));
            assert_eq!(ended.next_step(node, at(110), HOUR), rest);
            assert_eq!(ended.next_step(node, at(160), HOUR), NextStep::Work(None));
        }
    }
    #[test]
    fn a_lease_from_the_future_is_ignored() {
        let after = Some("b@x.example".parse().unwrap());
        assert_eq!(
            record(1, 500).next_step(2, at(100), HOUR),
            NextStep::Work(after)
        );
        let ended = RetentionLease {
            ended_at: Some(at(500).as_micros()),
            ..record(1, 500)
        };
        assert_eq!(ended.next_step(2, at(100), HOUR), NextStep::Work(None));
    }
}
