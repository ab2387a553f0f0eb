//! The quota of a mailbox for the messages that its owner stores.

use std::sync::Arc;

use cassmail_directory::Receiver;
use cassmail_store::StoreResult;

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

    /// Reserves room for a message that is about to be committed; none if it does not fit.
    pub async fn reserve(&self, size: u64) -> Option<Reservation> {
        let message = IncomingCopy {
            receiver: self.receiver,
            octets: size,
        };
        self.quotas.reserve(&[message]).await.ok()
    }
}
