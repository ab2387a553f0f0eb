//! Suppresses remote addresses that do not exist: a server that writes to many of them looks like a
//! spammer.

use std::time::Duration;

use cassmail_mail::{Address, EnhancedStatus, LruMap, Moment, RecipientResult, RemoteReply};
use cassmail_store::{SendingStops, StoreResult, SuppressedRecipient, sending_stops};

use crate::Outbound;
use crate::deliver::outcome::Results;
use crate::deliver::tasks::Task;
use crate::events::queue_failed;

/// The number of rejections after which an address is suppressed.
const MIN_REJECTIONS: u32 = 3;

/// Minimum time between the first and the last of these rejections: the server may have been
/// misconfigured for a day.
const MIN_REJECTION_SPAN: Duration = Duration::from_hours(24);

/// How long an address is suppressed. Then its server is asked again.
const SUPPRESSION_TTL: Duration = Duration::from_hours(30 * 24);

/// Maximum number of suppressed addresses. The oldest ones make room.
const MAX_SUPPRESSED: usize = 1000;

/// The statuses for an address that does not exist, or is disabled (RFC 3463 3.2, 3.3).
const UNKNOWN_ADDRESS_STATUSES: [EnhancedStatus; 3] = [
    EnhancedStatus::new(5, 1, 1),
    EnhancedStatus::new(5, 1, 6),
    EnhancedStatus::new(5, 2, 1),
];

/// Counts rejected addresses.
#[derive(Debug)]
pub(crate) struct UnknownRecipients(LruMap<Address, Rejections>);

#[derive(Debug, Default)]
struct Rejections {
    count: u32,
    first: Moment,
}

impl UnknownRecipients {
    pub(crate) fn new(capacity: usize) -> Self {
        Self(LruMap::with_capacity(capacity))
    }

    /// Counts the result for an address; returns the reply if the address is to be suppressed.
    fn count(
        &mut self,
        to: &Address,
        result: &RecipientResult,
        now: Moment,
    ) -> Option<RemoteReply> {
        let reply = match result {
            RecipientResult::Sent(_) => {
                *self.0.peek_mut(to)? = Rejections::default();
                return None;
            }
            RecipientResult::Rejected(reply) if reply.code().is_some() => reply,
            _ => return None,
        };
        let status = reply.status()?;
        if !UNKNOWN_ADDRESS_STATUSES.contains(&status) {
            return None;
        }
        let rejections = self.0.entry(to);
        if rejections.count == 0 {
            rejections.first = now;
        }
        rejections.count += 1;
        let is_certain =
            rejections.count >= MIN_REJECTIONS && now.since(rejections.first) >= MIN_REJECTION_SPAN;
        is_certain.then(|| reply.clone())
    }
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

#[cfg(test)]
mod tests {
    use cassmail_mail::Sent;

    use super::*;

    #[test]
    fn an_address_is_suppressed_after_three_rejections_on_two_days() {
        let ghost: Address = "ghost@far.example".parse().unwrap();
        let rejected = |status: &str| {
            RecipientResult::Rejected(RemoteReply::new(550, status.parse().ok(), "no"))
        };
        let mut unknown = UnknownRecipients::new(10);
        let start = Moment::default();
        let mut count = |result: &RecipientResult, hours: u64| {
            let now = start.after(Duration::from_hours(hours));
            unknown.count(&ghost, result, now).is_some()
        };
        for hours in 0..5 {
            assert!(!count(&rejected("5.1.1"), hours), "on one day");
            assert!(!count(&rejected("5.7.1"), 100), "for another reason");
        }
        assert!(count(&rejected("5.2.1"), 24));
        let sent = Sent::asserted_accepted(RemoteReply::new(250, None, "OK"));
        assert!(!count(&RecipientResult::Sent(sent), 25));
        assert!(!count(&rejected("5.1.1"), 50), "counting begins again");
        assert!(!count(&rejected("5.1.1"), 90));
        assert!(count(&rejected("5.1.1"), 91));
    }
}
