//! Suppresses remote addresses that do not exist: a server that writes to many of them looks like a
//! spammer.

use std::time::Duration;

use cassmail_mail::{Address, RemoteReply, UnixTime};
use cassmail_store::StoreResult;
use cassmail_store::sets::{SendingStops, SuppressedRecipient, sending_stops};

use crate::Outbound;
use crate::deliver::outcome::Results;
use crate::events::queue_failed;
use crate::queue::task::Task;

/// How long an address is suppressed. Then its server is asked again.
const SUPPRESSION_TTL: Duration = Duration::from_hours(30 * 24);

/// Maximum number of suppressed addresses. The oldest ones make room.
const MAX_SUPPRESSED: usize = 1000;

/// An address makes room for another one only after this time. Each removal leaves a row or a
/// tombstone in the store for days, which every read of the stops has to pass.
const MIN_SUPPRESSION_TIME: Duration = Duration::from_hours(24);

/// Whether another address can be added to these, of which the oldest comes first.
fn has_room(all: &[SuppressedRecipient], now: UnixTime) -> bool {
    let is_old =
        |one: &SuppressedRecipient| one.until.since(now) + MIN_SUPPRESSION_TIME <= SUPPRESSION_TTL;
    all.len() < MAX_SUPPRESSED || all.first().is_some_and(is_old)
}

impl Outbound {
    /// Counts which addresses do not exist, and schedules their suppression.
    pub(crate) fn watch_recipients(&self, results: &Results) {
        let now = self.now();
        let mut state = self.state();
        for (to, result) in results {
            let to = to.canonical();
            if let Some(reply) = state.unknown.count(&to, result, now) {
                state.tasks.push_back(Task::Suppress(to, reply));
                self.has_tasks.notify_one();
            }
        }
    }

    /// Suppresses an address, so that users cannot write to it, if there is room.
    pub(crate) async fn suppress(&self, address: Address, reply: RemoteReply) {
        let now = self.time();
        if !has_room(&self.stops.lock().suppressed_recipients, now) {
            return;
        }
        let suppress = |stops: &mut SendingStops| {
            let all = &mut stops.suppressed_recipients;
            all.retain(|other| other.until > now && other.address != address);
            all.push(SuppressedRecipient {
                address,
                until: now.after(SUPPRESSION_TTL),
                reply: reply.to_string(),
            });
            let too_many = all.len().saturating_sub(MAX_SUPPRESSED);
            all.drain(..too_many);
        };
        // If this fails, the next rejection tries again.
        if let Err(error) = self.change_stops(suppress).await {
            queue_failed(&error);
        }
    }

    /// Whether users cannot write to an address, since it does not exist.
    pub fn is_suppressed(&self, address: &Address) -> bool {
        let (now, stops) = (self.time(), self.stops.lock());
        if stops.suppressed_recipients.is_empty() {
            return false;
        }
        let address = address.canonical();
        let mut all = stops.suppressed_recipients.iter();
        all.any(|one| one.address == address && one.until > now)
    }

    /// The suppressed addresses, read from the store.
    pub async fn suppressed(&self) -> StoreResult<Vec<SuppressedRecipient>> {
        let now = self.time();
        let mut all = sending_stops(&*self.store).await?.suppressed_recipients;
        all.retain(|one| one.until > now);
        Ok(all)
    }

    /// Allows users to write to an address again; returns whether it was suppressed.
    pub async fn end_suppression(&self, address: &Address) -> StoreResult<bool> {
        let address = address.canonical();
        let mut was_suppressed = false;
        let end = |stops: &mut SendingStops| {
            let all = &mut stops.suppressed_recipients;
            let before = all.len();
            all.retain(|one| one.address != address);
            was_suppressed = all.len() < before;
        };
        self.change_stops(end).await?;
        Ok(was_suppressed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_list_has_room_when_its_oldest_address_is_a_day_old() {
        let hour = |hours| UnixTime::default().after(Duration::from_hours(hours));
        let suppressed = SuppressedRecipient {
            address: "ghost@far.example".parse().unwrap(),
            until: hour(0).after(SUPPRESSION_TTL),
            reply: "550 5.1.1 unknown".to_owned(),
        };
        let full = vec![suppressed; MAX_SUPPRESSED];
        assert!(has_room(&full[1..], hour(0)));
        assert!(!has_room(&full, hour(23)));
        assert!(has_room(&full, hour(24)));
    }
}
