//! Suppresses remote addresses that do not exist: a server that writes to many of them looks like a
//! spammer.

use std::time::Duration;

use cassmail_mail::{Address, RemoteReply};
use cassmail_store::{SendingStops, StoreResult, SuppressedRecipient, sending_stops};

use crate::Outbound;
use crate::deliver::outcome::Results;
use crate::events::queue_failed;
use crate::queue::task::Task;

/// How long an address is suppressed. Then its server is asked again.
const SUPPRESSION_TTL: Duration = Duration::from_hours(30 * 24);

/// Maximum number of suppressed addresses. The oldest ones make room.
const MAX_SUPPRESSED: usize = 1000;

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

    /// Suppresses an address, so that users cannot write to it.
    pub(crate) async fn suppress(&self, address: Address, reply: RemoteReply) {
        let now = self.time();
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
