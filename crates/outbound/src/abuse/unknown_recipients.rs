//! Counts the rejections of remote addresses, to find those that do not exist.

use std::time::Duration;

use cassmail_mail::{Address, EnhancedStatus, LruMap, Moment, RecipientResult, RemoteReply};

/// The number of rejections after which an address is suppressed.
const MIN_REJECTIONS: u32 = 3;

/// Minimum time between the first and the last of these rejections: the server may have been
/// misconfigured for a day.
const MIN_REJECTION_SPAN: Duration = Duration::from_hours(24);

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
    pub(super) fn count(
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
        if !UNKNOWN_ADDRESS_STATUSES.contains(&status) || to.storable().is_none() {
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

    #[test]
    fn an_address_that_cannot_be_stored_is_never_suppressed() {
        // This character takes three times as many bytes in its canonical form.
        let typed = "\u{1d160}".repeat(80) + "@far.example";
        let ghost = typed.parse::<Address>().unwrap().canonical();
        let rejected = RecipientResult::Rejected(RemoteReply::new(550, "5.1.1".parse().ok(), "no"));

        let mut unknown = UnknownRecipients::new(10);
        for day in 0..5 {
            let now = Moment::default().after(Duration::from_hours(24 * day));
            assert!(unknown.count(&ghost, &rejected, now).is_none());
        }
    }
}
