//! The quota of a mailbox for the messages that its owner stores.

use std::sync::Arc;

use cassmail_directory::Receiver;
use cassmail_store::{StoreResult, Usage};

use crate::policy::quota::{IncomingCopy, QuotaLimits, QuotaUsage, Quotas, Reservation};

/// The limits that a mailbox had a moment ago. They count as they do for deliveries.
pub struct OwnerQuota {
    pub(super) quotas: Arc<Quotas>,
    pub(super) receiver: Receiver,
}

impl OwnerQuota {
    /// The limits, and how much the mailbox has if there are any.
    pub async fn usage(&self) -> StoreResult<QuotaUsage> {
        let usage = self.quotas.quota_usage(self.receiver).await?;
        if usage.used.is_none() && !usage.limits.are_none() {
            // The store has no estimate: the quota is new, or messages were just removed.
            return self.quotas.counted(self.receiver).await;
        }
        Ok(usage)
    }

    /// The limits alone, which costs no read.
    pub fn limits(&self) -> QuotaLimits {
        self.quotas.limits(self.receiver.quota)
    }

    /// Whether a message of this size would fit now.
    pub async fn has_room(&self, size: u64) -> bool {
        self.quotas.room(&[self.receiver], size).await.is_ok()
    }

    /// Whether the mailbox would stay within this many percent of its limits with more mail. A
    /// change that leaves its usage as it is counts with `moved` bytes.
    pub async fn stays_within(&self, percent: u64, more: Usage, moved: u64) -> StoreResult<bool> {
        let before = self
            .quotas
            .usage_before(self.receiver, more.octets.max(moved));
        let Some(after) = before.await?.map(|usage| usage.plus(more)) else {
            return Ok(true);
        };

        let limits = self.limits();
        let fits = |used: u64, limit: Option<u64>| {
            limit.is_none_or(|limit| used.saturating_mul(100) <= limit.saturating_mul(percent))
        };
        Ok(fits(after.octets, limits.octets) && fits(after.messages, limits.messages))
    }

    /// Reserves room for a message that may exceed the limits.
    pub fn reserve_anyway(&self, size: u64) -> Reservation {
        self.quotas
            .reserve_anyway(self.receiver.account, Usage::of_one(size))
    }

    /// Reserves room for a message that is about to be committed; none if it does not fit.
    pub async fn reserve(&self, size: u64) -> Option<Reservation> {
        let message = IncomingCopy {
            receiver: self.receiver,
            octets: size,
        };
        self.quotas.reserve(&[message]).await.ok()
    }
}
