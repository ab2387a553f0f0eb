//! Quotas in a store that several nodes share: reads, makes and saves the counts of mailboxes.

use std::sync::Arc;

use cassmail_mail::{AccountId, Moment};
use cassmail_smtp::server::NoRoom;
use cassmail_store::{MailboxCount, MailboxView, StoreResult, Usage, count_usage};
use tokio::sync::OwnedMutexGuard;
use tokio::task::JoinSet;

use super::estimate::{UsageEstimate, is_usable};
use super::rule::QuotaLimits;
use super::{IncomingCopy, ListedSizes, Quotas, ReservedRoom as _, RoomCheck, entry};

/// The counts of at most this many mailboxes are written at once.
const MAX_CONCURRENT_WRITES: usize = 16;

/// For a list of accounts, mailboxes with up to this many messages are counted.
const MAX_MESSAGES_TO_COUNT: u64 = 1000;

impl Quotas {
    /// Judges a message after reading the count and counting, where that is needed.
    pub(super) async fn judge_by_estimate(
        &self,
        IncomingCopy { receiver, octets }: IncomingCopy,
        reserved: Usage,
    ) -> StoreResult<RoomCheck> {
        let (account, limits) = (receiver.account, self.limits(receiver.quota));
        if let Some(read) = receiver.count {
            self.observe(account, limits, read);
        }
        // Once for each message: when its size is known.
        let random = (reserved.messages > 0).then(|| self.random_u32());
        let counted = self.refresh(account, limits, octets, random).await?;
        let wall = self.clock.wall().as_micros();
        let judged = self.with(account, limits, |estimate| {
            // A removal may have invalidated the estimate since.
            let used = estimate.used().or(counted).unwrap_or_default();
            match limits.judge(used, octets) {
                Ok(()) => {
                    estimate.reserve(reserved);
                    RoomCheck::Fits
                }
                Err(NoRoom::Full) => {
                    let since = estimate.refused(used, wall);
                    RoomCheck::No(self.full_or_longer(since, wall))
                }
                Err(why) => RoomCheck::No(why),
            }
        });
        Ok(judged.unwrap_or(RoomCheck::Fits))
    }

    fn random_u32(&self) -> u32 {
        u32::try_from(self.random.lock().next_u64() >> u32::BITS).unwrap_or_default()
    }

    /// Takes the count that a look-up has read at this moment.
    pub(crate) fn observe(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        (count, read_at): (MailboxCount, Moment),
    ) {
        if !limits.are_none() {
            let count = self.if_usable(Some(count));
            self.with(account, limits, |estimate| estimate.observe(count, read_at));
        }
    }

    fn if_usable(&self, count: Option<MailboxCount>) -> Option<MailboxCount> {
        count.filter(|count| is_usable(count, self.clock.wall()))
    }

    /// Makes the estimate good enough to judge a message of this size. Returns the count that it
    /// has made for that, if any.
    async fn refresh(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        octets: u64,
        random: Option<u32>,
    ) -> StoreResult<Option<Usage>> {
        let now = self.clock.now();
        let listings = self.with(account, limits, |estimate| {
            let is_due = estimate.needs_read(now) || estimate.needs_count(octets, random, now);
            is_due.then_some(estimate.listings)
        });
        let Some(listings) = listings.flatten() else {
            return Ok(None);
        };
        let _lock = self.lock_mailbox(account).await;
        self.read_if_due(account).await?;
        let needs_count = self.with(account, limits, |estimate| {
            // Another task may have counted meanwhile.
            let random = random.filter(|_| estimate.listings == listings);
            estimate.needs_count(octets, random, self.clock.now())
        });
        if needs_count != Some(true) {
            return Ok(None);
        }
        let counted = self.count(account, limits).await?;
        self.metrics.quota_counts_total.inc();
        if let Err(error) = self.save(account).await {
            self.log_unknown(&error);
        }
        Ok(Some(counted))
    }

    async fn read_if_due(&self, account: AccountId) -> StoreResult<()> {
        let now = self.clock.now();
        if self.known(account, |estimate| estimate.needs_read(now)) == Some(true) {
            let count = self.if_usable(self.store.usage(account).await?);
            self.known(account, |estimate| estimate.observe(count, now));
        }
        Ok(())
    }

    /// The usage before a change that may go beyond the limits. It is counted as before a delivery
    /// of this size, so it is recent if the limits are reached.
    pub(super) async fn estimate_before(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        octets: u64,
    ) -> StoreResult<Usage> {
        let random = Some(self.random_u32());
        let counted = self.refresh(account, limits, octets, random).await?;
        let estimated = self.known(account, |estimate| estimate.used()).flatten();
        Ok(estimated.or(counted).unwrap_or_default())
    }

    /// Subtracts removed messages from the last count, if the store does not know the usage. That
    /// saves the next delivery a listing of all folders.
    pub(crate) async fn subtract(&self, account: AccountId, limits: QuotaLimits, removed: Usage) {
        if limits.are_none() || self.store.exact_usage(account).is_some() {
            return;
        }

        self.with(account, limits, |_| ());
        if let Err(error) = self.read_if_due(account).await {
            self.log_unknown(&error);
        }
        self.known(account, |estimate| estimate.subtract(removed));
    }

    /// Lists all folders of an account, and takes the result as its count.
    pub(super) async fn count(
        &self,
        account: AccountId,
        limits: QuotaLimits,
    ) -> StoreResult<Usage> {
        let basis = self.before_listing(account);
        let usage = count_usage(&*self.store, account, MailboxView::default()).await?;
        if !limits.are_none() {
            self.with(account, limits, |estimate| estimate.count(basis, usage));
        }
        Ok(usage)
    }

    async fn save(&self, account: AccountId) -> StoreResult<()> {
        if let Some(count) = self.known(account, |estimate| estimate.unsaved()).flatten() {
            self.store.put_counted(account, count).await?;
            let now = self.clock.now();
            self.known(account, |estimate| estimate.set_stored(Some(count), now));
        }
        Ok(())
    }

    async fn lock_mailbox(&self, account: AccountId) -> Option<OwnedMutexGuard<()>> {
        let lock = self.known(account, |estimate| Arc::clone(&estimate.store_lock))?;
        Some(lock.lock_owned().await)
    }

    /// Runs `step` on the entry of a mailbox, if it has one.
    pub(super) fn known<T>(
        &self,
        account: AccountId,
        step: impl FnOnce(&mut UsageEstimate) -> T,
    ) -> Option<T> {
        self.estimates.lock().get_mut(&account).map(step)
    }

    /// Runs `step` on the entry of a mailbox; returns none if the table is full.
    fn with<T>(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        step: impl FnOnce(&mut UsageEstimate) -> T,
    ) -> Option<T> {
        let mut all = self.estimates.lock();
        let capacity = self.options.capacity;
        let estimate = entry(&mut all, account, capacity, UsageEstimate::is_busy)?;
        estimate.limits = limits;
        Some(step(estimate))
    }

    /// The usage for a list of accounts: exact for an ordinary mailbox, an estimate for a large
    /// one, none for one that was not counted lately.
    pub(super) async fn estimated_usage(
        &self,
        account: AccountId,
        limits: QuotaLimits,
    ) -> StoreResult<Option<Usage>> {
        let now = self.clock.now();
        let stored = self.if_usable(self.store.usage(account).await?);
        let estimated = self.with(account, limits, |estimate| {
            estimate.observe(stored, now);
            estimate.used()
        });
        match estimated.flatten().or(stored.map(|count| count.usage)) {
            Some(used) if used.messages <= MAX_MESSAGES_TO_COUNT => {
                self.count(account, limits).await.map(Some)
            }
            estimated => Ok(estimated),
        }
    }

    pub(super) fn take_count(&self, listed_sizes: &ListedSizes) {
        let (usage, basis) = (listed_sizes.usage(), listed_sizes.basis);
        let (account, limits) = (listed_sizes.account, listed_sizes.limits);
        self.with(account, limits, |estimate| estimate.count(basis, usage));
    }

    /// Writes the counts that are missing in the store.
    pub(super) async fn flush_estimates(self: &Arc<Self>) {
        let unsaved: Vec<_> = {
            let all = self.estimates.lock();
            let unsaved = all
                .iter()
                .filter(|(_, estimate)| estimate.unsaved().is_some());
            unsaved.map(|(account, _)| *account).collect()
        };
        let mut tasks = JoinSet::new();
        for account in unsaved {
            if tasks.len() >= MAX_CONCURRENT_WRITES {
                tasks.join_next().await;
            }
            let quotas = Arc::clone(self);
            tasks.spawn(async move {
                if let Err(error) = quotas.save_if_news(account).await {
                    quotas.log_unknown(&error);
                }
            });
        }
        while tasks.join_next().await.is_some() {}
    }

    async fn save_if_news(&self, account: AccountId) -> StoreResult<()> {
        let _lock = self.lock_mailbox(account).await;
        self.read_if_due(account).await?;
        self.save(account).await
    }
}
