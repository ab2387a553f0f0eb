//! Quotas in a store that knows the exact usage of its mailboxes.
//!
//! The store is asked for each message, and answers from memory. This node adds the messages that
//! are being stored. It records one thing: since when a mailbox has been full.

use cassmail_mail::AccountId;
use cassmail_smtp::server::NoRoom;
use cassmail_store::{MailboxCount, StoreFuture, StoreResult, Usage};

use super::rule::{Fullness, QuotaLimits};
use super::{IncomingCopy, Quotas, ReservedRoom, RoomCheck, entry};

/// What this node knows of a mailbox, besides its usage.
#[derive(Debug, Default)]
pub(super) struct ExactMailbox {
    /// The limits at the last call.
    pub(super) limits: QuotaLimits,
    /// The usage when the store was last asked, and what was reserved since.
    used: Usage,
    /// Messages that are being stored.
    under_way: Usage,
    /// Messages that were stored since this entry exists.
    stored: Usage,
    /// Since when it has been as good as full, in microseconds since 1970.
    full_since: Option<u64>,
    /// The value of `full_since` that the store has.
    recorded_full_since: Option<u64>,
    /// Whether the store was asked for that.
    is_read: bool,
}

impl ExactMailbox {
    /// Takes the usage that the store returned; `before` is what had been stored when it was asked.
    /// A message that was stored in between may count twice, but never not at all.
    fn look(&mut self, exact: Usage, before: Usage) -> Usage {
        let meanwhile = self.stored.minus(before);
        self.used = exact.plus(meanwhile).plus(self.under_way);
        if !self.limits.are_as_good_as_reached(self.used) {
            self.full_since = None;
        }
        self.used
    }

    /// A message is refused because the mailbox is full; returns since when it is full.
    fn refused(&mut self, at: u64) -> u64 {
        if self.limits.are_as_good_as_reached(self.used) {
            *self.full_since.get_or_insert(at)
        } else {
            at
        }
    }

    /// Whether mail was refused since it last had room; none if only the store knows.
    pub(super) fn has_refused(&self) -> Option<bool> {
        self.is_read.then_some(self.full_since.is_some())
    }

    fn has_unsaved(&self) -> bool {
        self.is_read && self.full_since != self.recorded_full_since
    }

    /// Whether this entry must not be dropped.
    fn is_busy(&self) -> bool {
        self.has_unsaved() || self.under_way != Usage::default()
    }

    pub(super) fn fullness(&self) -> Fullness {
        self.limits.fullness(self.used)
    }
}

impl ReservedRoom for ExactMailbox {
    fn reserve(&mut self, one: Usage) {
        self.under_way = self.under_way.plus(one);
        self.used = self.used.plus(one);
    }

    fn confirm(&mut self, one: Usage) {
        self.under_way = self.under_way.minus(one);
        self.stored = self.stored.plus(one);
    }

    fn release(&mut self, one: Usage) {
        self.under_way = self.under_way.minus(one);
        self.used = self.used.minus(one);
    }
}

impl Quotas {
    /// Judges a message by its owner's exact usage. If it fits, reserves this much room.
    pub(super) async fn judge_exactly(
        &self,
        exact: StoreFuture<'_, Usage>,
        IncomingCopy { receiver, octets }: IncomingCopy,
        reserved: Usage,
    ) -> StoreResult<RoomCheck> {
        let (account, limits) = (receiver.account, self.limits(receiver.quota));
        if self.with_exact(account, limits, |mailbox| mailbox.is_read) == Some(false) {
            let counted = self.store.usage(account).await?;
            let full_since = counted.and_then(|counted| counted.full_since);
            self.with_exact(account, limits, |mailbox| {
                if !std::mem::replace(&mut mailbox.is_read, true) {
                    mailbox.full_since = full_since;
                    mailbox.recorded_full_since = full_since;
                }
            });
        }
        let before = self.with_exact(account, limits, |mailbox| mailbox.stored);
        let exact = exact.await?;
        let wall = self.clock.wall().as_micros();
        let judged = self.with_exact(account, limits, |mailbox| {
            let used = mailbox.look(exact, before.unwrap_or_default());
            match limits.judge(used, octets) {
                Ok(()) => {
                    mailbox.reserve(reserved);
                    RoomCheck::Fits
                }
                Err(NoRoom::Full) => {
                    RoomCheck::No(self.full_or_longer(mailbox.refused(wall), wall))
                }
                Err(why) => RoomCheck::No(why),
            }
        });
        Ok(judged.unwrap_or_else(|| limits.judge(exact, octets).into()))
    }

    /// Records the usage that a listing shows, for the metrics.
    pub(super) fn record_exact(&self, account: AccountId, limits: QuotaLimits, used: Usage) {
        self.with_exact(account, limits, |mailbox| mailbox.used = used);
    }

    /// Asks again for the mailboxes that were nearly full, since mail may have been removed; then
    /// records since when mailboxes have been full, where that has changed.
    pub(super) async fn flush_exact(&self) -> StoreResult<()> {
        let is_near = |mailbox: &ExactMailbox| mailbox.fullness() != Fullness::Ample;
        for account in self.exact_accounts(is_near) {
            let before = self
                .exact
                .lock()
                .get(&account)
                .map(|mailbox| mailbox.stored);
            let Some(exact) = self.store.exact_usage(account) else {
                continue;
            };
            let exact = exact.await?;
            if let Some(mailbox) = self.exact.lock().get_mut(&account) {
                mailbox.look(exact, before.unwrap_or_default());
            }
        }
        for account in self.exact_accounts(ExactMailbox::has_unsaved) {
            self.record_full_since(account).await?;
        }
        Ok(())
    }

    async fn record_full_since(&self, account: AccountId) -> StoreResult<()> {
        let known = self
            .exact
            .lock()
            .get(&account)
            .map(|mailbox| (mailbox.used, mailbox.full_since));
        let Some((usage, full_since)) = known else {
            return Ok(());
        };
        let counted = MailboxCount {
            usage,
            at: self.clock.wall().as_micros(),
            full_since,
        };
        self.store.put_counted(account, counted).await?;
        if let Some(mailbox) = self.exact.lock().get_mut(&account) {
            mailbox.recorded_full_since = full_since;
        }
        Ok(())
    }

    fn exact_accounts(&self, which: impl Fn(&ExactMailbox) -> bool) -> Vec<AccountId> {
        let all = self.exact.lock();
        let found = all.iter().filter(|(_, mailbox)| which(mailbox));
        found.map(|(account, _)| *account).collect()
    }

    /// Runs `step` on the entry of a mailbox; returns none if the table is full.
    fn with_exact<T>(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        step: impl FnOnce(&mut ExactMailbox) -> T,
    ) -> Option<T> {
        let mut all = self.exact.lock();
        let capacity = self.options.capacity;
        let mailbox = entry(&mut all, account, capacity, ExactMailbox::is_busy)?;
        mailbox.limits = limits;
        Some(step(mailbox))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usage(messages: u64) -> Usage {
        Usage {
            messages,
            octets: messages * 100,
        }
    }

    fn mailbox(max: u64) -> ExactMailbox {
        ExactMailbox {
            limits: QuotaLimits {
                messages: Some(max),
                octets: None,
            },
            ..ExactMailbox::default()
        }
    }

    #[test]
    fn a_message_counts_from_its_reservation_on() {
        let mut mailbox = mailbox(10);
        mailbox.reserve(usage(1));
        assert_eq!(mailbox.look(usage(3), usage(0)), usage(4));
        // The store was asked before it had the message, and answered after.
        let before = mailbox.stored;
        mailbox.confirm(usage(1));
        assert_eq!(mailbox.look(usage(3), before), usage(4));
        assert_eq!(mailbox.look(usage(4), mailbox.stored), usage(4));
        mailbox.reserve(usage(1));
        mailbox.release(usage(1));
        assert_eq!(mailbox.look(usage(4), mailbox.stored), usage(4));
    }

    #[test]
    fn a_mailbox_is_full_from_the_first_refusal_until_there_is_room() {
        let mut mailbox = mailbox(10);
        mailbox.look(usage(10), usage(0));
        assert_eq!([5, 9].map(|at| mailbox.refused(at)), [5, 5]);
        mailbox.look(usage(9), usage(0));
        assert_eq!(mailbox.full_since, None);
        // A message that is too large for the room that is left.
        assert_eq!(mailbox.refused(11), 11);
        assert_eq!(mailbox.full_since, None);
    }
}
