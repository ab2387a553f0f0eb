//! The worker that removes old mail by the retention rules, and purges the trash.
//!
//! A pass reads all address records page by page. It can end after any page and continue behind it,
//! on this node or another one. Messages are removed as by QUIT: this can be repeated, and does no
//! harm if two nodes remove the same. After a failure the message stays until a later pass.

use std::collections::HashMap;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Address, Clock, Domain, MaildropEntry, MessageId, UnixTime};
use cassmail_store::directory::{
    AccountState, AddressEntry, DomainEntry, Profile, Quota, Retention,
};
use cassmail_store::folders::FolderList;
use cassmail_store::traces::RemovedBy;
use cassmail_store::trash::{Purge, TrashTimes, trash_days};
use cassmail_store::{ReadScope, Records as _, Store, StoreError, Timeout};
use cassmail_telemetry::{Metrics, Outcome, chain, event};

use super::lease::{NextStep, RetentionLease};
use super::rule::{RetentionLimits, RetentionMode, RetentionOptions, RetentionRule};
use super::timeline::Today;
use super::trusted_clock::{CLOCK_CHECK_INTERVAL, TrustedClock};
use crate::administration::accounts::RetentionChange;
use crate::mailbox::{Listing, Mailboxes, Removal};
use crate::policy::quota::{QuotaLimits, Quotas};
use crate::trace_recorder::TraceRecorder;

/// Changes of rules that are not made yet.
#[derive(Debug, Clone, Copy, Default)]
pub struct ProposedRule {
    /// The change for the domain of an account.
    pub of_domain: RetentionChange,
    /// The change for the account itself.
    pub of_account: RetentionChange,
}

/// Address records per page.
const PAGE_SIZE: usize = 100;

/// At most this many messages are removed by one call.
const REMOVAL_BATCH_SIZE: usize = 100;

/// How long the store may take to remove one batch.
const REMOVAL_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// How long the worker rests when the store failed.
const RETRY_DELAY: Duration = Duration::from_mins(5);

/// Removes mail that is due.
pub struct RetentionWorker {
    store: Arc<dyn Store>,
    quotas: Arc<Quotas>,
    mailboxes: Mailboxes,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    options: RetentionOptions,
    recorder: Option<Arc<TraceRecorder>>,
    /// Tells this process from others that share the store.
    node: u64,
    /// The last pass that this process has ended, with the time of its end.
    last_report: parking_lot::Mutex<Option<(UnixTime, PassReport)>>,
    trusted_clock: Arc<TrustedClock>,
}

/// What a pass, or a part of one, did.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PassReport {
    /// Accounts that were checked.
    pub accounts: u64,
    /// Messages that were due.
    pub due: u64,
    /// Messages that were removed.
    pub removed: u64,
    /// Accounts for which something failed.
    pub failed: u64,
}

impl PassReport {
    /// A failure is logged and left for a later pass.
    fn count_account(&mut self, user: &Address, done: Result<(), StoreError>) {
        self.accounts += 1;
        if let Err(error) = done {
            self.failed += 1;
            tracing::warn!(event = event::RETENTION_FAILED, %user, error = %chain(&error));
        }
    }
}

/// How far the latest pass of any node is.
#[derive(Debug, Clone, Copy)]
pub struct PassProgress {
    /// When it ended, or last made progress.
    pub at: UnixTime,
    /// When the next pass begins; none while this one has not ended.
    pub next_at: Option<UnixTime>,
    /// What it did, if this process has ended it.
    pub report: Option<PassReport>,
}

/// The messages of an account that are due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueMessages {
    /// The address of the account.
    pub address: Address,
    /// The rule that applies.
    pub limits: RetentionLimits,
    /// How many messages there are.
    pub messages: usize,
    /// The messages that are due.
    pub ids: Vec<MessageId>,
}

/// An enabled account with its rules.
struct RetainedAccount {
    id: AccountId,
    address: Address,
    rule: RetentionRule,
    quota: QuotaLimits,
}

/// The rules of a domain for its accounts.
#[derive(Clone, Copy, Default)]
struct DomainPolicy {
    is_disabled: bool,
    retention: Retention,
    quota: Quota,
}

/// The rules of the domains that were read for one page of accounts.
type DomainPolicies = HashMap<Domain, DomainPolicy>;

impl DomainPolicy {
    fn of(entry: &DomainEntry) -> Self {
        Self {
            is_disabled: entry.is_disabled,
            retention: entry.retention,
            quota: entry.quota,
        }
    }
}

impl RetentionWorker {
    /// A worker over a store; `node` tells it from those of other processes.
    pub fn new(
        store: Arc<dyn Store>,
        quotas: Arc<Quotas>,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
        recorder: Option<Arc<TraceRecorder>>,
        options: RetentionOptions,
        node: u64,
    ) -> Self {
        let trusted_clock = TrustedClock::new(
            Arc::clone(&store),
            Arc::clone(&clock),
            Arc::clone(&metrics),
            &options,
        );
        Self {
            mailboxes: Mailboxes::new(Arc::clone(&store), Arc::clone(&quotas)),
            store,
            quotas,
            clock,
            metrics,
            options,
            recorder,
            node,
            last_report: parking_lot::Mutex::default(),
            trusted_clock: Arc::new(trusted_clock),
        }
    }

    /// Whether rules are kept.
    pub fn mode(&self) -> RetentionMode {
        self.options.mode
    }

    /// The lowest number of days that any rule may have.
    pub fn min_age_days(&self) -> NonZeroU32 {
        self.options.min_age.0
    }

    /// The rule of an account; none if retention is off.
    pub(crate) fn rule(&self, domain: Retention, account: Retention) -> Option<RetentionRule> {
        let is_on = self.options.mode != RetentionMode::Off;
        is_on.then(|| self.options.of(domain, account))
    }

    /// The clock that measures the age of mail.
    pub fn trusted_clock(&self) -> &Arc<TrustedClock> {
        &self.trusted_clock
    }

    /// The latest pass; none without retention and trash, or before the first pass.
    pub async fn progress(&self) -> Result<Option<PassProgress>, StoreError> {
        if self.options.mode == RetentionMode::Off && trash_days(&*self.store).await?.is_none() {
            return Ok(None);
        }
        let lease = RetentionLease::read(&*self.store).await?;
        let ended_at = lease.ended_at.map(UnixTime::from_micros);
        let own = self
            .last_report
            .lock()
            .filter(|(at, _)| Some(*at) == ended_at);
        Ok((lease.at > 0).then(|| PassProgress {
            at: UnixTime::from_micros(lease.at),
            next_at: ended_at.map(|at| at.after(self.options.pass_interval)),
            report: own.map(|(_, report)| report),
        }))
    }

    /// Works until it is dropped, which is safe at any point: a page that was not finished is done
    /// again.
    pub async fn run(&self) {
        let mut total = PassReport::default();
        loop {
            let rest = match self.step(&mut total).await {
                // The clock is checked even if there is nothing else to do.
                Ok(rest) => rest.min(CLOCK_CHECK_INTERVAL),
                Err(error) => {
                    tracing::warn!(event = event::RETENTION_FAILED, error = %chain(&error));
                    RETRY_DELAY
                }
            };
            self.clock.sleep(rest).await;
        }
    }

    /// Handles one page. Returns how long to wait before the next step.
    pub async fn step(&self, total: &mut PassReport) -> Result<Duration, StoreError> {
        let checked = self.trusted_clock.check().await?;
        let has_trash = trash_days(&*self.store).await?.is_some();
        if self.options.mode == RetentionMode::Off && !has_trash {
            return Ok(CLOCK_CHECK_INTERVAL);
        }
        let lease = RetentionLease::read(&*self.store).await?;
        let last_pass = lease.last_pass().unwrap_or(checked.known);
        let last_pass = last_pass.min(checked.known);
        self.metrics.retention_passed(last_pass.as_secs());
        if checked.doubt.is_some() {
            return Ok(RETRY_DELAY);
        }
        let today = checked.today;
        match lease.next_step(self.node, today.time, self.options.pass_interval) {
            NextStep::Rest(rest) => Ok(rest),
            NextStep::Work(after) => {
                self.do_page(after, last_pass, today, has_trash, total)
                    .await?;
                Ok(Duration::ZERO)
            }
        }
    }

    async fn do_page(
        &self,
        after: Option<Address>,
        last_pass: UnixTime,
        today: Today,
        has_trash: bool,
        total: &mut PassReport,
    ) -> Result<(), StoreError> {
        let at_work = RetentionLease {
            holder: self.node,
            at: today.time.as_micros(),
            after: after.as_ref().map(ToString::to_string),
            ended_at: None,
            passed_at: Some(last_pass.as_micros()),
        };
        // Written before the work, so that other nodes leave it to this one.
        at_work.write(&*self.store).await?;
        let mut domains = DomainPolicies::new();
        let may_have_folders = has_trash && self.store.folders().has_imap_data().await?;
        let page = self.store.records(after, PAGE_SIZE).await?;
        let last = page.last().map(|(address, _)| address.to_string());
        for (address, entry) in page {
            if let AddressEntry::Account { id, .. } = entry {
                let mut done = self.apply_rule(id, &mut domains, today, total).await;
                if has_trash {
                    done = done.and(self.purge_trash(id, today, may_have_folders).await);
                }
                total.count_account(&address, done);
                self.pause().await;
            }
        }
        let now = self.trusted_clock.time();
        let is_end = last.is_none();
        let done = RetentionLease {
            at: now.as_micros(),
            after: last,
            ended_at: is_end.then_some(now.as_micros()),
            ..at_work
        };
        done.write(&*self.store).await?;
        if is_end {
            self.report_end(now, std::mem::take(total));
        }
        Ok(())
    }

    /// Lists what is due in these accounts; removes nothing. It works in every mode, so that an
    /// operator can see the effect of a rule before enabling it.
    pub async fn due(&self, page: Vec<Address>) -> Result<Vec<DueMessages>, StoreError> {
        self.due_with(page, ProposedRule::default()).await
    }

    /// Lists what would be due in these accounts after a change of their rules.
    pub async fn due_with(
        &self,
        page: Vec<Address>,
        proposed: ProposedRule,
    ) -> Result<Vec<DueMessages>, StoreError> {
        let mut domains = DomainPolicies::new();
        let today = self.trusted_clock.check().await?.today;
        let mut all = Vec::new();
        for address in page {
            let Some(AddressEntry::Account { id, .. }) = self.store.resolve(address).await? else {
                continue;
            };
            if let Some(found) = self.find(id, &mut domains, proposed).await? {
                let entries = self.store.list(found.id.inbox()).await?;
                all.push(due_of(found, &entries, today));
            }
        }
        Ok(all)
    }

    /// The rules of a domain, which are read unless `known` has them.
    async fn policy_of(
        &self,
        domain: &Domain,
        known: &mut DomainPolicies,
    ) -> Result<DomainPolicy, StoreError> {
        if let Some(&policy) = known.get(domain) {
            return Ok(policy);
        }
        let entry = self.store.get_record::<DomainEntry>(domain).await?;
        let policy = entry.as_ref().map_or_default(DomainPolicy::of);
        known.insert(domain.clone(), policy);
        Ok(policy)
    }

    async fn purge_trash(
        &self,
        id: AccountId,
        today: Today,
        may_have_folders: bool,
    ) -> Result<(), StoreError> {
        let is_proven = |times: TrashTimes| {
            self.trusted_clock.proven_since(times.removed_at)
                >= times.kept_until.since(times.removed_at)
        };
        let expired = Purge::Expired(today.time, &is_proven);

        let mut purged = self.store.purge(id.inbox(), expired).await.map(drop);
        if may_have_folders {
            let list = FolderList::read(&*self.store, id, ReadScope::Local).await?;
            // One damaged trash must not keep the others from expiring.
            for &folder in list.entries().keys() {
                purged = purged.and(self.store.purge(folder, expired).await.map(drop));
            }
        }
        purged
    }

    async fn apply_rule(
        &self,
        id: AccountId,
        domains: &mut DomainPolicies,
        today: Today,
        total: &mut PassReport,
    ) -> Result<(), StoreError> {
        if self.options.mode == RetentionMode::Off {
            return Ok(());
        }
        let Some(found) = self.find(id, domains, ProposedRule::default()).await? else {
            return Ok(());
        };
        if found.rule.keeps_all() {
            return Ok(());
        }

        let mut listing = self.mailboxes.list_stored(id, found.quota).await?;
        let due = due_of(found, listing.entries(), today);
        total.due += due.ids.len() as u64;
        if due.ids.is_empty() {
            return Ok(());
        }

        let removes = self.options.mode == RetentionMode::Remove;
        tracing::info!(
            event = event::RETENTION_DUE, user = %due.address, messages = due.messages,
            due = due.ids.len(), removes
        );
        if removes {
            self.remove(id, &mut listing, &due, total).await?;
        }
        Ok(())
    }

    async fn remove(
        &self,
        id: AccountId,
        listing: &mut Listing,
        due: &DueMessages,
        total: &mut PassReport,
    ) -> Result<(), StoreError> {
        listing.record_ahead(&due.ids).await?;

        for batch in due.ids.chunks(REMOVAL_BATCH_SIZE) {
            let removed = listing
                .remove(batch, Removal::Permanent, REMOVAL_TIMEOUT)
                .await;
            self.metrics
                .retention_removed(Outcome::of(&removed), batch.len());
            total.removed += removed?.count() as u64;

            if let Some(recorder) = &self.recorder {
                recorder.removed(None, batch, (id, &due.address), RemovedBy::Retention);
            }
            self.pause().await;
        }
        Ok(())
    }

    /// The account with its rules; none if it is disabled or awaits its import, since it keeps its
    /// mail then.
    async fn find(
        &self,
        id: AccountId,
        domains: &mut DomainPolicies,
        proposed: ProposedRule,
    ) -> Result<Option<RetainedAccount>, StoreError> {
        let Some((profile, _)) = self.store.account(id).await? else {
            return Ok(None);
        };
        let Profile {
            address,
            state,
            retention,
            quota,
            awaits_import,
            ..
        } = profile;
        let domain = self.policy_of(address.domain(), domains).await?;
        let is_in_service = state == AccountState::Enabled && !domain.is_disabled && !awaits_import;
        Ok(is_in_service.then_some(RetainedAccount {
            id,
            address,
            rule: self.options.of(
                proposed.of_domain.applied_to(domain.retention),
                proposed.of_account.applied_to(retention),
            ),
            quota: self.quotas.limits(quota.over(domain.quota)),
        }))
    }

    fn report_end(&self, now: UnixTime, total: PassReport) {
        let PassReport {
            accounts,
            due,
            removed,
            failed,
        } = total;
        *self.last_report.lock() = Some((now, total));
        self.metrics.retention_passed(now.as_secs());
        tracing::info!(
            event = event::RETENTION_PASSED,
            accounts,
            due,
            removed,
            failed
        );
    }

    async fn pause(&self) {
        let second = Duration::from_secs(1);
        let pause = second / self.options.accounts_per_second.max(1);
        self.clock.sleep(pause).await;
    }
}

fn due_of(found: RetainedAccount, entries: &[MaildropEntry], today: Today) -> DueMessages {
    DueMessages {
        address: found.address,
        limits: found.rule.limits(),
        messages: entries.len(),
        ids: found.rule.due(entries, today),
    }
}
