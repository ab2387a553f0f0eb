//! Quotas: how much mail an account may have, and how much it has.
//!
//! A store that only one process uses knows the usage exactly (`exact.rs`). For a store that
//! several nodes share, it is a cheap estimate (`estimating.rs`), as follows.
//!
//! A listing of all folders is exact, and the store keeps the last one as the *count* of the
//! mailbox. It comes with the look-up of a recipient, so a delivery needs no request for it. A node
//! adds what it has delivered itself, subtracts what it has removed, and lists the mailbox again:
//!
//! * by chance, which is the higher the more of the room a message takes. So all nodes together
//!   count about eight times while that room is used up, however many they are;
//! * when it has delivered a twentieth of the limit, since chance may fail;
//! * before it refuses a message.
//!
//! A quota never costs mail that was acknowledged: it only refuses before. If the usage cannot be
//! determined, the message is accepted. ADR 24 says by how much a limit can be exceeded.

mod estimate;
mod estimating;
mod exact;
mod listed_sizes;
mod recount;
mod rule;
mod warning;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::Receiver;
use cassmail_mail::{AccountId, Clock, MaildropEntry, MessageId, Random};
use cassmail_smtp::server::NoRoom;
use cassmail_store::directory::Quota;
use cassmail_store::{ErrorKind, Store, StoreError, StoreResult, Usage};
use cassmail_telemetry::{Metrics, Outcome, chain, event};
pub(crate) use estimate::CountBasis;
use estimate::UsageEstimate;
use exact::ExactMailbox;
pub(crate) use listed_sizes::ListedSizes;
use parking_lot::Mutex;
pub use recount::{RecountMode, RecountReport, recount};
pub use rule::{FullForLong, Fullness, QuotaLimits};
use warning::NotedMailbox;

/// Options of quotas.
#[derive(Debug, Clone)]
pub struct QuotaOptions {
    /// The limits where neither domain nor account has its own.
    pub standard: QuotaLimits,
    /// When mail for a full mailbox is rejected permanently.
    pub reject_permanently: FullForLong,
    /// Whether a mailbox that is nearly full gets a warning.
    pub warns_users: bool,
    /// The address of the users' page, to which a warning leads; none without a public web port.
    pub user_page_url: Option<String>,
    /// How often this node writes the counts that logins and removals have made.
    pub write_interval: Duration,
    /// Seeds the chance by which mailboxes are counted; each process needs its own.
    pub seed: u64,
    /// At most this many mailboxes are remembered.
    pub capacity: usize,
}

/// A message on its way to an account.
#[derive(Debug, Clone, Copy)]
pub(crate) struct IncomingCopy {
    pub(crate) receiver: Receiver,
    /// The size that its owner retrieves.
    pub(crate) octets: u64,
}

/// The limits of a mailbox, and its usage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuotaUsage {
    /// Its limits.
    pub limits: QuotaLimits,
    /// What is used; none if it was never counted.
    pub used: Option<Usage>,
    /// Whether it is just below its size limit, and has refused mail for lack of room.
    pub refuses_mail: bool,
}

/// Enforces quotas, for all sessions of a process.
pub struct Quotas {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    options: QuotaOptions,
    random: Mutex<Random>,
    /// For a store that does not know the exact usage.
    estimates: Mutex<HashMap<AccountId, UsageEstimate>>,
    /// For a store that knows it.
    exact: Mutex<HashMap<AccountId, ExactMailbox>>,
    /// The mailboxes that have just got or refused mail, and may need a warning.
    nearly_full: Mutex<BTreeMap<AccountId, NotedMailbox>>,
}

/// The room that is reserved for messages while they are being stored.
pub struct Reservation {
    quotas: Arc<Quotas>,
    messages: Vec<(AccountId, Usage)>,
}

/// Whether a message fits.
enum RoomCheck {
    Fits,
    No(NoRoom),
}

/// A mailbox where room is reserved for messages while they are being stored.
trait ReservedRoom {
    /// A message is being stored.
    fn reserve(&mut self, one: Usage);

    /// The message was stored, or may have been.
    fn confirm(&mut self, one: Usage);

    /// The message was not stored.
    fn release(&mut self, one: Usage);
}

impl QuotaUsage {
    /// How near the limits it is.
    pub fn fullness(&self) -> Fullness {
        if self.refuses_mail {
            return Fullness::Full;
        }
        self.limits.fullness(self.used.unwrap_or_default())
    }
}

impl Quotas {
    /// Quotas of accounts in a store.
    pub fn new(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
        options: QuotaOptions,
    ) -> Self {
        Self {
            store,
            clock,
            metrics,
            random: Mutex::new(Random::new(options.seed)),
            options,
            estimates: Mutex::default(),
            exact: Mutex::default(),
            nearly_full: Mutex::default(),
        }
    }

    /// The limits of an account: its quota, completed by the configured limits.
    pub fn limits(&self, quota: Quota) -> QuotaLimits {
        self.options.standard.under(quota)
    }

    /// Checks that at least one of the receivers has room for a message of this size, which is zero
    /// if it is not known yet. If none has, returns the refusal that may pass soonest.
    pub(crate) async fn room(&self, receivers: &[Receiver], octets: u64) -> Result<(), NoRoom> {
        let mut worst = None;
        for &receiver in receivers.iter().filter(|receiver| !receiver.is_deputy) {
            let incoming = IncomingCopy { receiver, octets };
            match self.judge(incoming, Usage::default()).await {
                RoomCheck::Fits => return Ok(()),
                RoomCheck::No(why) => worst = worst.min_of(why),
            }
        }
        worst.map_or(Ok(()), |why| {
            self.metrics.quota_refusals_total.inc();
            for &receiver in receivers {
                self.note_refusal(IncomingCopy { receiver, octets });
            }
            Err(why)
        })
    }

    /// Reserves room for a message if any of its owners has it; then for all, since all get it.
    pub(crate) async fn reserve(
        self: &Arc<Self>,
        incoming: &[IncomingCopy],
    ) -> Result<Reservation, NoRoom> {
        let mut reservation = Reservation {
            quotas: Arc::clone(self),
            messages: Vec::new(),
        };
        let mut without = Vec::new();
        let mut worst = None;
        let mut is_taken = false;
        for &one in incoming {
            let message = Usage::of_one(one.octets);
            let Receiver {
                account,
                quota,
                is_deputy,
                ..
            } = one.receiver;
            match self.judge(one, message).await {
                RoomCheck::Fits => {
                    is_taken |= !is_deputy;
                    if !self.limits(quota).are_none() {
                        reservation.messages.push((account, message));
                    }
                }
                RoomCheck::No(why) => {
                    without.push((account, message));
                    if !is_deputy {
                        worst = worst.min_of(why);
                    }
                }
            }
        }
        if let (false, Some(why)) = (is_taken, worst) {
            self.metrics.quota_refusals_total.inc();
            for &copy in incoming {
                self.note_refusal(copy);
            }
            return Err(why);
        }
        for (account, message) in without {
            self.with_reserved(account, |mailbox| {
                mailbox.reserve(message);
                reservation.messages.push((account, message));
            });
        }
        Ok(reservation)
    }

    /// The basis of a listing that begins now.
    pub(crate) fn before_listing(&self, account: AccountId) -> CountBasis {
        let (now, wall) = (self.clock.now(), self.clock.wall());
        CountBasis::new(self.estimates.lock().get(&account), now, wall)
    }

    /// The usage before its owner adds this much to a mailbox, or moves it; none without limits.
    pub(crate) async fn usage_before(
        &self,
        receiver: Receiver,
        octets: u64,
    ) -> StoreResult<Option<Usage>> {
        let limits = self.limits(receiver.quota);
        if limits.are_none() {
            return Ok(None);
        }
        let usage = match self.store.exact_usage(receiver.account) {
            Some(exact) => exact.await?,
            None => {
                self.estimate_before(receiver.account, limits, octets)
                    .await?
            }
        };
        Ok(Some(usage))
    }

    /// Reserves room whether the mailbox has it or not.
    pub(crate) fn reserve_anyway(
        self: &Arc<Self>,
        account: AccountId,
        usage: Usage,
    ) -> Reservation {
        let mut messages = Vec::new();
        self.with_reserved(account, |mailbox| {
            mailbox.reserve(usage);
            messages.push((account, usage));
        });
        Reservation {
            quotas: Arc::clone(self),
            messages,
        }
    }

    /// Takes a listing of all mail of an account that began on this basis. Returns what is needed
    /// to subtract later removals; nothing without limits, or if the store knows the usage.
    pub(crate) fn listed(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        basis: CountBasis,
        entries: &[MaildropEntry],
    ) -> Option<ListedSizes> {
        if limits.are_none() {
            return None;
        }
        if self.store.exact_usage(account).is_some() {
            self.record_exact(account, limits, Usage::of(entries));
            return None;
        }
        let listed_sizes = ListedSizes::of(account, limits, basis, entries);
        self.take_count(&listed_sizes);
        Some(listed_sizes)
    }

    /// Subtracts removed messages. If the removal failed, its effect is unknown, and the mailbox is
    /// counted before mail is refused.
    pub(crate) fn removed(
        &self,
        listed_sizes: &mut ListedSizes,
        ids: &[MessageId],
        outcome: Outcome,
    ) {
        if outcome == Outcome::Failed {
            self.distrust(listed_sizes.account);
            return;
        }
        listed_sizes.remove(ids);
        let (basis, rest) = (listed_sizes.basis, listed_sizes.usage());
        self.known(listed_sizes.account, |it| it.count_rest(basis, rest));
    }

    /// Has a mailbox counted again before mail is refused, if its usage is an estimate.
    pub(crate) fn distrust(&self, account: AccountId) {
        self.known(account, UsageEstimate::invalidate);
    }

    /// The usage of a mailbox for a list of accounts; that of a large one may be an estimate.
    ///
    /// # Errors
    /// The store failed.
    pub async fn quota_usage(&self, receiver: Receiver) -> Result<QuotaUsage, StoreError> {
        let limits = self.limits(receiver.quota);
        let account = receiver.account;
        if limits.are_none() {
            return self.usage_under(account, limits, None).await;
        }
        let used = match self.store.exact_usage(account) {
            Some(exact) => Some(exact.await?),
            None => self.estimated_usage(account, limits).await?,
        };
        self.usage_under(account, limits, used).await
    }

    /// Whether a mailbox is full, for a walk over all accounts: it is listed only if its last count
    /// is near a limit.
    pub(crate) async fn is_full(&self, receiver: Receiver) -> StoreResult<bool> {
        let (account, limits) = (receiver.account, self.limits(receiver.quota));
        if !limits.are_none() && self.store.exact_usage(account).is_none() {
            let stored = self.store.usage(account).await?.map(|count| count.usage);
            let known = self.known(account, |estimate| estimate.used()).flatten();
            let is_ample = |used| limits.fullness(used) == Fullness::Ample;
            if stored.into_iter().chain(known).all(is_ample) {
                return Ok(false);
            }
        }
        Ok(self.quota_usage(receiver).await?.fullness() == Fullness::Full)
    }

    /// Completes a usage. A refusal counts only just below the size limit: anybody can cause one
    /// for an emptier mailbox, by declaring a large message.
    pub(crate) async fn usage_under(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        used: Option<Usage>,
    ) -> StoreResult<QuotaUsage> {
        let size_limit = QuotaLimits {
            messages: None,
            ..limits
        };
        let is_near = used.is_some_and(|used| size_limit.are_as_good_as_reached(used));
        Ok(QuotaUsage {
            limits,
            used,
            refuses_mail: is_near && self.has_refused(account).await?,
        })
    }

    /// Whether any node has refused mail for a mailbox since it last had room.
    async fn has_refused(&self, account: AccountId) -> StoreResult<bool> {
        let exact = self
            .exact
            .lock()
            .get(&account)
            .and_then(ExactMailbox::has_refused);
        if let Some(has_refused) = exact {
            return Ok(has_refused);
        }
        if self.known(account, |estimate| estimate.has_refused()) == Some(true) {
            return Ok(true);
        }
        let stored = self.store.usage(account).await?;
        Ok(stored.is_some_and(|count| count.full_since.is_some()))
    }

    /// The exact usage of a mailbox. If the store does not know it, the mailbox is listed, and its
    /// stored usage is corrected.
    ///
    /// # Errors
    /// It cannot be listed.
    pub async fn counted(&self, receiver: Receiver) -> Result<QuotaUsage, StoreError> {
        let account = receiver.account;
        let limits = self.limits(receiver.quota);
        let used = self.exact_count(account, limits).await?;
        self.usage_under(account, limits, Some(used)).await
    }

    async fn exact_count(&self, account: AccountId, limits: QuotaLimits) -> StoreResult<Usage> {
        match self.store.exact_usage(account) {
            Some(exact) => exact.await,
            None => self.count(account, limits).await,
        }
    }

    /// Writes new counts now and then, until it is dropped; call [`Quotas::flush`] afterwards.
    pub async fn run(self: Arc<Self>) {
        loop {
            self.clock.sleep(self.options.write_interval).await;
            self.flush().await;
        }
    }

    /// Writes all counts that are missing in the store. Those that fail are tried again.
    pub async fn flush(self: &Arc<Self>) {
        self.flush_estimates().await;
        if let Err(error) = self.flush_exact().await {
            self.log_unknown(&error);
        }
        self.update_metrics();
    }

    /// Judges a message. If it fits, `reserved` is reserved in the same step. If the usage cannot
    /// be determined, it fits.
    async fn judge(&self, incoming: IncomingCopy, reserved: Usage) -> RoomCheck {
        let IncomingCopy { receiver, octets } = incoming;
        let limits = self.limits(receiver.quota);
        if limits.are_none() {
            return RoomCheck::Fits;
        }
        if let Err(NoRoom::MessageTooLarge) = limits.judge(Usage::default(), octets) {
            return RoomCheck::No(NoRoom::MessageTooLarge);
        }
        let judged = match self.store.exact_usage(receiver.account) {
            Some(exact) => self.judge_exactly(exact, incoming, reserved).await,
            None => self.judge_by_estimate(incoming, reserved).await,
        };
        if let Ok(RoomCheck::No(_)) = judged {
            self.note_if_nearly_full(receiver.account);
        }
        judged.unwrap_or_else(|error| {
            self.log_unknown(&error);
            self.with_reserved(receiver.account, |mailbox| mailbox.reserve(reserved));
            RoomCheck::Fits
        })
    }

    fn full_or_longer(&self, since: u64, wall: u64) -> NoRoom {
        let FullForLong::After(long) = self.options.reject_permanently else {
            return NoRoom::Full;
        };
        let full_for = Duration::from_micros(wall.saturating_sub(since));
        if full_for >= long {
            NoRoom::FullForLong
        } else {
            NoRoom::Full
        }
    }

    /// Runs `step` on what is known of a mailbox, if there is something.
    fn with_reserved(&self, account: AccountId, step: impl FnOnce(&mut dyn ReservedRoom)) {
        if let Some(mailbox) = self.exact.lock().get_mut(&account) {
            step(mailbox);
        } else if let Some(estimate) = self.estimates.lock().get_mut(&account) {
            step(estimate);
        }
    }

    fn log_unknown(&self, error: &StoreError) {
        self.metrics.quota_unknown_total.inc();
        tracing::warn!(event = event::QUOTA_UNKNOWN, error = %chain(error));
    }

    /// Updates the metrics of full and nearly full mailboxes, as far as this node knows them.
    fn update_metrics(&self) {
        let estimates = self.estimates.lock();
        let mut known: Vec<_> = estimates.values().map(UsageEstimate::fullness).collect();
        drop(estimates);
        known.extend(self.exact.lock().values().map(ExactMailbox::fullness));
        let count = |wanted| known.iter().filter(|&&one| one == wanted).count();
        self.metrics
            .quota_fullness(count(Fullness::Nearly), count(Fullness::Full));
    }
}

impl Reservation {
    /// Takes the store's answer: messages that may have been stored count.
    pub fn settle<T>(mut self, stored: &StoreResult<T>) {
        let may_be_there = match stored {
            Ok(_) => true,
            Err(error) => error.kind() == ErrorKind::Indeterminate,
        };
        self.end(may_be_there);
    }

    /// Gives the room back: nothing was sent to the store.
    pub fn cancel(mut self) {
        self.end(false);
    }

    fn end(&mut self, may_be_there: bool) {
        for (account, message) in self.messages.drain(..) {
            self.quotas.with_reserved(account, |mailbox| {
                if may_be_there {
                    mailbox.confirm(message);
                } else {
                    mailbox.release(message);
                }
            });
            self.quotas.note_if_nearly_full(account);
        }
    }
}

impl Drop for Reservation {
    /// Without the store's answer the messages may have been stored.
    fn drop(&mut self) {
        self.end(true);
    }
}

/// The entry of a mailbox. If the table is full, all entries are dropped that are not busy; returns
/// none if all of them are.
fn entry<M: Default>(
    table: &mut HashMap<AccountId, M>,
    account: AccountId,
    capacity: usize,
    is_busy: impl Fn(&M) -> bool,
) -> Option<&mut M> {
    if !table.contains_key(&account) && table.len() >= capacity {
        table.retain(|_, mailbox| is_busy(mailbox));
        if table.len() >= capacity {
            return None;
        }
    }
    Some(table.entry(account).or_default())
}

impl From<Result<(), NoRoom>> for RoomCheck {
    fn from(judged: Result<(), NoRoom>) -> Self {
        judged.map_or_else(Self::No, |()| Self::Fits)
    }
}

/// The refusal that may pass soonest.
trait MinOf {
    fn min_of(self, other: NoRoom) -> Self;
}

impl MinOf for Option<NoRoom> {
    fn min_of(self, other: NoRoom) -> Self {
        Some(self.map_or(other, |one| one.min(other)))
    }
}
