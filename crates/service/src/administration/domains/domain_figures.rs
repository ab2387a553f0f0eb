//! Counts the accounts, aliases and stored mail of domains, and remembers the results.
//!
//! A count reads every account, so only small domains can be counted for each request. A request
//! counts for a moment itself and leaves the rest to the background; until that is done, it gets
//! the previous figures. Those of large domains are in the store (`kept_figures.rs`).

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use cassmail_mail::{Domain, Moment};
use cassmail_store::directory::{AccountState, DomainEntry, Quota};
use cassmail_store::{ErrorKind, Reason, Usage};
use cassmail_telemetry::{chain, event};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{AccountWalk, WalkPace, is_large};
use crate::administration::accounts::AccountStatus;
use crate::administration::accounts::account_status::StatusParts;
use crate::administration::{
    AdminResult, Administration, AdministrationError, MAX_CONCURRENT_READS,
};
use crate::policy::quota::Fullness;

/// How long a request counts itself: half of what a page may take.
const FOREGROUND_TIMEOUT: Duration = Duration::from_millis(50);

/// After this time the background turns to the next domain, so that a large one holds up no other.
const BACKGROUND_TURN: Duration = Duration::from_secs(1);

/// Figures are used for this many times as long as their count took, which bounds the load that
/// reloading a page causes.
const TTL_PER_COUNT_TIME: u32 = 100;

/// The same after an administrator has changed something on this node, and wants to see the effect.
const TTL_PER_COUNT_TIME_AFTER_CHANGE: u32 = 3;

/// Figures of this age are counted again, however long that takes.
const MAX_TTL: Duration = Duration::from_hours(1);

/// The result of a count of a domain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainFigures {
    /// Accounts.
    pub accounts: u64,
    /// Aliases.
    pub aliases: u64,
    /// The messages in all its mailboxes.
    pub used: Usage,
    /// The messages in their trash; none if no trash was ever on.
    pub trash: Option<Usage>,
    /// Accounts that are disabled.
    pub disabled: u64,
    /// Accounts whose mailbox is full.
    pub full: u64,
    /// Accounts whose mailbox awaits its import.
    pub awaiting_import: u64,
    /// Accounts with a password hash of another server.
    pub old_hashes: u64,
    /// When the count began, in seconds since 1970.
    pub counted_at: u64,
}

impl DomainFigures {
    fn add(&mut self, status: &AccountStatus) {
        let account = &status.summary;
        let used = account.quota_usage.and_then(|usage| usage.used);
        let fullness = account.quota_usage.map(|usage| usage.fullness());
        self.accounts += 1;
        self.used = self.used.plus(used.unwrap_or_default());
        self.trash = self
            .trash
            .into_iter()
            .chain(status.trash)
            .reduce(Usage::plus);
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
    /// The accounts that were read so far, for each count for which a caller waits.
    progress: HashMap<Domain, Weak<AtomicU64>>,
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

    /// Announces a count for which a caller waits, until the result is dropped.
    fn begin_progress(&self, domain: &Domain) -> Arc<AtomicU64> {
        let progress = Arc::default();
        let mut state = self.0.lock();
        state.waiting.retain(|count| count.walk.domain != *domain);
        state.progress.retain(|_, other| other.strong_count() > 0);
        state
            .progress
            .insert(domain.clone(), Arc::downgrade(&progress));
        progress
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
            || self.progress_of(domain).is_some()
            || self.waiting.iter().any(|it| it.walk.domain == *domain)
    }

    fn progress_of(&self, domain: &Domain) -> Option<u64> {
        Some(
            self.progress
                .get(domain)?
                .upgrade()?
                .load(Ordering::Relaxed),
        )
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
        let reads: Vec<_> = domains
            .iter()
            .map(|domain| self.kept_figures(domain))
            .collect();
        let kept: Vec<_> = stream::iter(reads)
            .buffered(MAX_CONCURRENT_READS)
            .try_collect()
            .await?;

        let deadline = self.clock.now().after(FOREGROUND_TIMEOUT);
        let mut all = Vec::with_capacity(domains.len());
        for (domain, mut figures) in domains.iter().zip(kept) {
            let is_due = figures.is_none_or(|kept| kept.are_due(self.clock.wall()));
            if is_due && self.figures.needs_count(&domain.name, self.clock.now()) {
                figures = self.count_until(domain, deadline).await?.or(figures);
            }

            let in_memory = self
                .figures
                .0
                .lock()
                .known
                .get(&domain.name)
                .map(|known| known.figures);
            all.push(
                in_memory
                    .into_iter()
                    .chain(figures)
                    .max_by_key(|figures| figures.counted_at),
            );
        }
        Ok(all)
    }

    /// Counts a domain; none if the background has to complete that.
    async fn count_until(
        &self,
        domain: &DomainEntry,
        deadline: Moment,
    ) -> AdminResult<Option<DomainFigures>> {
        let mut count = DomainCount::new(domain);
        while !count.walk.is_done() {
            if self.is_past(deadline) {
                self.count_later(count);
                return Ok(None);
            }
            self.count_some(&mut count).await?;
        }

        self.remember(&count).await;
        Ok(Some(count.figures))
    }

    /// Counts a domain now, however long it takes. That replaces a count in the background.
    pub async fn count_domain(&self, domain: &DomainEntry) -> AdminResult<DomainFigures> {
        let progress = self.figures.begin_progress(&domain.name);
        let mut count = DomainCount::new(domain);
        while !count.walk.is_done() {
            self.count_some(&mut count).await?;
            progress.store(count.figures.accounts, Ordering::Relaxed);
            tokio::task::yield_now().await;
        }

        self.remember(&count).await;
        Ok(count.figures)
    }

    /// The accounts that [`Self::count_domain`] has read so far; none if it does not run here.
    pub fn count_progress(&self, domain: &DomainEntry) -> Option<u64> {
        self.figures.0.lock().progress_of(&domain.name)
    }

    /// Continues a count for a moment; returns it unless it has ended.
    async fn take_turn(
        &self,
        mut count: DomainCount,
        pace: &mut WalkPace,
    ) -> AdminResult<Option<DomainCount>> {
        let deadline = self.clock.now().after(BACKGROUND_TURN);
        while !count.walk.is_done() {
            if self.is_past(deadline) {
                return Ok(Some(count));
            }
            if self
                .figures
                .0
                .lock()
                .progress_of(&count.walk.domain)
                .is_some()
            {
                return Ok(None);
            }
            let accounts = self.count_some(&mut count).await?;
            pace.rest(self, accounts).await;
        }

        self.remember(&count).await;
        Ok(None)
    }

    /// Makes one step of a count; returns the number of accounts that it has read.
    async fn count_some(&self, count: &mut DomainCount) -> AdminResult<usize> {
        let begun_at = self.clock.now();
        if count.begun_at.is_none() {
            count.begun_at = Some(begun_at);
            count.figures.counted_at = self.clock.wall().as_secs();
        }
        let parts = StatusParts {
            usage: true,
            last_login: false,
        };
        let quota = count.quota;
        let read = |(address, id)| async move {
            let Some(account) = self.store.look_up(id).await? else {
                return Ok(None);
            };
            let mut status = self.status_of(address, id, account, quota, parts).await?;
            status.trash = self.trash_size(id).await?;
            Ok(Some(status))
        };
        let statuses = count.walk.step(&*self.store, read).await?;

        for status in statuses.iter().flatten() {
            count.figures.add(status);
        }
        count.figures.aliases = count.walk.counts.aliases;
        count.took += self.clock.now().since(begun_at);
        Ok(statuses.len())
    }

    async fn remember(&self, count: &DomainCount) {
        let figures = count.figures;
        match self.keep_figures(&count.walk.domain, figures).await {
            Ok(()) if is_large(figures.accounts) => {
                self.figures.0.lock().known.remove(&count.walk.domain);
                return;
            }
            Ok(()) => {}
            Err(error) => log_failure(&error.into()),
        }

        let ended_at = self.clock.now();
        let known = KnownFigures {
            figures,
            begun_at: count.begun_at.unwrap_or(ended_at),
            ended_at,
            took: count.took,
        };
        let mut state = self.figures.0.lock();
        state.known.insert(count.walk.domain.clone(), known);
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
        let mut pace = WalkPace::default();
        while let Some(count) = next {
            let turn = self.take_turn(count, &mut pace).await;
            let mut state = self.figures.0.lock();
            match turn {
                Ok(unfinished) => state.waiting.extend(unfinished),
                Err(error) => log_failure(&error),
            }
            next = state.take_next();
        }
    }
}

fn log_failure(error: &AdministrationError) {
    // A command without a server does not wait for the background.
    let closing = ErrorKind::Unavailable(Reason::Closing);
    if !matches!(error, AdministrationError::Store(error) if error.kind() == closing) {
        tracing::warn!(event = event::STORE_OPERATION_FAILED, error = %chain(error));
    }
}
