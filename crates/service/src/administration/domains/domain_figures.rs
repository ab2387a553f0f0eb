//! Counts the accounts, aliases and stored mail of domains, and remembers the results.
//!
//! A count reads every account, so only small domains can be counted for each request. A request
//! counts for a moment itself and leaves the rest to the background; until that is done, it gets
//! the previous figures. Nothing is counted while nobody asks.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use cassmail_mail::{Domain, Moment, UnixTime};
use cassmail_store::Usage;
use cassmail_store::directory::{AccountState, DomainEntry, Quota};
use cassmail_telemetry::{chain, event};
use parking_lot::Mutex;

use super::AccountWalk;
use crate::administration::accounts::AccountStatus;
use crate::administration::accounts::account_status::StatusParts;
use crate::administration::{AdminResult, Administration};
use crate::policy::quota::Fullness;

/// How long a request counts itself: half of what a page may take.
const FOREGROUND_TIMEOUT: Duration = Duration::from_millis(50);

/// Figures are used for this many times as long as their count took, which bounds the load that
/// reloading a page causes.
const TTL_PER_COUNT_TIME: u32 = 100;

/// The same after an administrator has changed something on this node, and wants to see the effect.
const TTL_PER_COUNT_TIME_AFTER_CHANGE: u32 = 3;

/// Figures of this age are counted again, however long that takes.
const MAX_TTL: Duration = Duration::from_hours(1);

/// The result of a count of a domain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DomainFigures {
    /// Accounts.
    pub accounts: u64,
    /// Aliases.
    pub aliases: u64,
    /// The messages in all its mailboxes.
    pub used: Usage,
    /// Accounts that are disabled.
    pub disabled: u64,
    /// Accounts whose mailbox is full.
    pub full: u64,
    /// Accounts whose mailbox awaits its import.
    pub awaiting_import: u64,
    /// Accounts with a password hash of another server.
    pub old_hashes: u64,
    /// When the count began.
    pub counted_at: UnixTime,
}

impl DomainFigures {
    fn add(&mut self, status: &AccountStatus) {
        let account = &status.summary;
        let used = account.quota_usage.and_then(|usage| usage.used);
        let fullness = account.quota_usage.map(|usage| usage.fullness());
        self.accounts += 1;
        self.used = self.used.plus(used.unwrap_or_default());
        self.disabled += u64::from(account.state == AccountState::Disabled);
        self.full += u64::from(fullness == Some(Fullness::Full));
        self.awaiting_import += u64::from(account.awaits_import);
        self.old_hashes += u64::from(account.old_hash.is_some());
    }
}

/// The figures that this process knows, and the counts that wait for the background.
#[derive(Default)]
pub(crate) struct FiguresCache(Mutex<CacheState>);

#[derive(Default)]
struct CacheState {
    known: HashMap<Domain, KnownFigures>,
    /// When this node last changed a domain or an address.
    changed_at: Option<Moment>,
    waiting: VecDeque<DomainCount>,
    /// The domain that the background counts now; none if it does not run.
    running: Option<Domain>,
}

/// The figures of a domain, with the times of their count.
struct KnownFigures {
    figures: DomainFigures,
    begun_at: Moment,
    ended_at: Moment,
    took: Duration,
}

impl FiguresCache {
    pub(crate) fn note_change(&self, now: Moment) {
        self.0.lock().changed_at = Some(now);
    }

    /// Forgets the domains that were removed: a name may be added again for another customer.
    pub(crate) fn retain(&self, exists: impl Fn(&Domain) -> bool) {
        let mut state = self.0.lock();
        state.known.retain(|domain, _| exists(domain));
        state.waiting.retain(|count| exists(&count.walk.domain));
    }

    fn needs_count(&self, domain: &Domain, now: Moment) -> bool {
        let state = self.0.lock();
        let is_stale = |known: &KnownFigures| {
            let factor = if state.changed_at >= Some(known.begun_at) {
                TTL_PER_COUNT_TIME_AFTER_CHANGE
            } else {
                TTL_PER_COUNT_TIME
            };
            now >= known
                .ended_at
                .after(known.took.saturating_mul(factor).min(MAX_TTL))
        };
        state.known.get(domain).is_none_or(is_stale) && !state.is_counting(domain)
    }
}

impl CacheState {
    fn is_counting(&self, domain: &Domain) -> bool {
        self.running.as_ref() == Some(domain)
            || self.waiting.iter().any(|it| it.walk.domain == *domain)
    }

    fn take_next(&mut self) -> Option<DomainCount> {
        let next = self.waiting.pop_front();
        self.running = next.as_ref().map(|count| count.walk.domain.clone());
        next
    }
}

/// A count in progress.
struct DomainCount {
    walk: AccountWalk,
    quota: Quota,
    figures: DomainFigures,
    /// When its first step began.
    begun_at: Option<Moment>,
    /// The time that its steps took.
    took: Duration,
}

impl DomainCount {
    fn new(domain: &DomainEntry) -> Self {
        Self {
            walk: AccountWalk::new(&domain.name),
            quota: domain.quota,
            figures: DomainFigures::default(),
            begun_at: None,
            took: Duration::ZERO,
        }
    }
}

impl Administration {
    /// The last figures of these domains; none for one whose first count is not done. It takes
    /// about 50 milliseconds at most.
    pub async fn domain_figures(
        &self,
        domains: &[DomainEntry],
    ) -> AdminResult<Vec<Option<DomainFigures>>> {
        let deadline = self.clock.now().after(FOREGROUND_TIMEOUT);
        for domain in domains {
            if !self.figures.needs_count(&domain.name, self.clock.now()) {
                continue;
            }
            let mut count = DomainCount::new(domain);
            while !count.walk.is_done() && !self.is_past(deadline) {
                self.count_some(&mut count).await?;
            }
            if count.walk.is_done() {
                self.remember(&count);
            } else {
                self.count_later(count);
            }
        }
        let state = self.figures.0.lock();
        let known = domains.iter().map(|domain| state.known.get(&domain.name));
        Ok(known
            .map(|known| known.map(|known| known.figures))
            .collect())
    }

    /// Counts a domain now, however long it takes.
    pub async fn count_domain(&self, domain: &DomainEntry) -> AdminResult<DomainFigures> {
        self.finish_count(DomainCount::new(domain)).await
    }

    async fn finish_count(&self, mut count: DomainCount) -> AdminResult<DomainFigures> {
        while !count.walk.is_done() {
            self.count_some(&mut count).await?;
            tokio::task::yield_now().await;
        }
        Ok(self.remember(&count))
    }

    /// Makes one step of a count.
    async fn count_some(&self, count: &mut DomainCount) -> AdminResult<()> {
        let begun_at = self.clock.now();
        if count.begun_at.is_none() {
            count.begun_at = Some(begun_at);
            count.figures.counted_at = self.clock.wall();
        }
        let parts = StatusParts {
            usage: true,
            last_login: false,
        };
        let quota = count.quota;
        let read = |(address, _)| self.read_status(address, quota, parts);
        for status in count.walk.step(&*self.store, read).await?.iter().flatten() {
            count.figures.add(status);
        }
        count.figures.aliases = count.walk.counts.aliases;
        count.took += self.clock.now().since(begun_at);
        Ok(())
    }

    fn remember(&self, count: &DomainCount) -> DomainFigures {
        let figures = count.figures;
        let ended_at = self.clock.now();
        let known = KnownFigures {
            figures,
            begun_at: count.begun_at.unwrap_or(ended_at),
            ended_at,
            took: count.took,
        };
        let mut state = self.figures.0.lock();
        state.known.insert(count.walk.domain.clone(), known);
        figures
    }

    /// Leaves a count to the background, which counts one domain at a time.
    fn count_later(&self, count: DomainCount) {
        let mut state = self.figures.0.lock();
        if state.is_counting(&count.walk.domain) {
            return;
        }
        state.waiting.push_back(count);
        if state.running.is_none() {
            tokio::spawn(self.clone().count_waiting(state.take_next()));
        }
    }

    async fn count_waiting(self, mut next: Option<DomainCount>) {
        while let Some(count) = next {
            if let Err(error) = self.finish_count(count).await {
                tracing::warn!(event = event::STORE_OPERATION_FAILED, error = %chain(&error));
            }
            next = self.figures.0.lock().take_next();
        }
    }
}
