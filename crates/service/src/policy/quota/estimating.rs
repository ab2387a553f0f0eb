//! Quotas in a store that several nodes share: the usage is estimated from records and counts.

use std::sync::Arc;

use cassmail_mail::AccountId;
use cassmail_smtp::server::NoRoom;
use cassmail_store::{StoreResult, Usage};
use tokio::task::JoinSet;

use super::estimate::{Needs, Unsaved, UsageEstimate};
use super::rule::QuotaLimits;
use super::{IncomingCopy, ListedSizes, Quotas, ReservedRoom as _, RoomCheck, entry};

/// The records of at most this many mailboxes are written at once.
const MAX_CONCURRENT_WRITES: usize = 16;

/// At most this many times records are read or messages counted before a message is judged by what
/// is known.
const MAX_REFRESH_ATTEMPTS: usize = 4;

impl Quotas {
    /// Judges a message after reading records and counting, where that is needed.
    pub(super) async fn judge_by_estimate(
        &self,
        IncomingCopy { receiver, octets }: IncomingCopy,
        reserved: Usage,
    ) -> StoreResult<RoomCheck> {
        let (account, limits) = (receiver.account, self.limits(receiver.quota));
        self.get_ready(account, limits, octets).await?;
        let wall = self.clock.wall().as_micros();
        let judged = self.with(account, limits, |estimate| {
            let used = estimate.used(self.options.node).unwrap_or_default();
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

    /// Reads records and counts until the usage is known. Other nodes may deliver in between; after
    /// a few tries the message is judged by what is known.
    async fn get_ready(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        octets: u64,
    ) -> StoreResult<()> {
        let own = self.options.node;
        for _ in 0..MAX_REFRESH_ATTEMPTS {
            let needs = self.with(account, limits, |estimate| {
                estimate.needs(own, octets, self.clock.now(), self.options.cache_ttl)
            });
            if matches!(needs, None | Some(Needs::Nothing(_))) {
                return Ok(());
            }
            let Some(exchange_lock) = self.exchange_lock(account) else {
                return Ok(());
            };
            let _lock = exchange_lock.lock_owned().await;
            // Another task may have done it meanwhile.
            let needs = self.with(account, limits, |estimate| {
                estimate.needs(own, octets, self.clock.now(), self.options.cache_ttl)
            });
            match needs {
                None | Some(Needs::Nothing(_)) => return Ok(()),
                Some(Needs::Records) => self.exchange(account).await?,
                Some(Needs::Count) => {
                    self.exchange(account).await?;
                    self.count(account, limits).await?;
                }
            }
        }
        Ok(())
    }

    /// Writes the records of this node, then reads those of all nodes.
    async fn exchange(&self, account: AccountId) -> StoreResult<()> {
        self.write(account).await?;
        let asked = self
            .estimates
            .lock()
            .get(&account)
            .map(UsageEstimate::recorded);
        let read = self.store.usage(account).await?;
        let now = self.clock.now();
        if let (Some(asked), Some(estimate)) = (asked, self.estimates.lock().get_mut(&account)) {
            estimate.merge(self.options.node, read, asked, now);
        }
        Ok(())
    }

    async fn write(&self, account: AccountId) -> StoreResult<()> {
        let unsaved = self
            .estimates
            .lock()
            .get(&account)
            .map(UsageEstimate::unsaved);
        let unsaved = unsaved.unwrap_or_default();
        let Unsaved { delivered, counted } = unsaved.clone();
        if let Some(delivered) = delivered {
            let put = self
                .store
                .put_delivered(account, self.options.node, delivered);
            put.await?;
        }
        if let Some(counted) = counted {
            self.store.put_counted(account, counted).await?;
        }
        if let Some(estimate) = self.estimates.lock().get_mut(&account) {
            estimate.written(&unsaved);
        }
        Ok(())
    }

    async fn count(&self, account: AccountId, limits: QuotaLimits) -> StoreResult<()> {
        let basis = self.before_listing(account);
        let entries = self.store.list(account).await?;
        self.metrics.quota_counts_total.inc();
        self.listed(account, limits, basis, &entries);
        Ok(())
    }

    fn exchange_lock(&self, account: AccountId) -> Option<Arc<tokio::sync::Mutex<()>>> {
        let all = self.estimates.lock();
        all.get(&account)
            .map(|estimate| Arc::clone(&estimate.exchange_lock))
    }

    /// Runs `step` on the entry of a mailbox; returns none if the table is full.
    pub(super) fn with<T>(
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

    /// The usage by the records, which are read if this node does not know it; none if the mailbox
    /// was never counted.
    pub(super) async fn estimated_usage(&self, account: AccountId) -> StoreResult<Option<Usage>> {
        let (own, now) = (self.options.node, self.clock.now());
        let cache_ttl = self.options.cache_ttl;
        let estimate = |estimate: &UsageEstimate| estimate.used_now(own, now, cache_ttl);
        if let Some(used) = self.estimates.lock().get(&account).and_then(estimate) {
            return Ok(Some(used));
        }
        let mut records = self.store.usage(account).await?;
        if let Some(estimate) = self.estimates.lock().get(&account) {
            estimate.correct(&mut records, own);
        }
        Ok(records.estimate())
    }

    pub(super) fn save_count(&self, listed_sizes: &ListedSizes) {
        let (usage, basis) = (listed_sizes.usage(), listed_sizes.basis.clone());
        let (account, limits) = (listed_sizes.account, listed_sizes.limits);
        let (now, at) = (self.clock.now(), self.clock.wall().as_micros());
        self.with(account, limits, |estimate| {
            estimate.count(self.options.node, basis, usage, at, now);
        });
    }

    /// Writes the records that are missing in the store.
    pub(super) async fn flush_estimates(self: &Arc<Self>) {
        let unsaved: Vec<_> = {
            let all = self.estimates.lock();
            let unsaved = all.iter().filter(|(_, estimate)| estimate.has_unsaved());
            unsaved.map(|(account, _)| *account).collect()
        };
        let mut tasks = JoinSet::new();
        for account in unsaved {
            if tasks.len() >= MAX_CONCURRENT_WRITES {
                tasks.join_next().await;
            }
            let quotas = Arc::clone(self);
            tasks.spawn(async move { quotas.save_or_log(account).await });
        }
        while tasks.join_next().await.is_some() {}
    }

    async fn save_or_log(&self, account: AccountId) {
        let Some(exchange_lock) = self.exchange_lock(account) else {
            return;
        };
        let _lock = exchange_lock.lock_owned().await;
        if let Err(error) = self.save_records(account).await {
            self.log_unknown(&error);
        }
    }

    /// Writes the records of a mailbox. Those of other nodes are read first, if that was not done
    /// yet.
    async fn save_records(&self, account: AccountId) -> StoreResult<()> {
        let is_read = self
            .estimates
            .lock()
            .get(&account)
            .is_some_and(UsageEstimate::is_read);
        if !is_read {
            self.exchange(account).await?;
        }
        self.write(account).await
    }
}
