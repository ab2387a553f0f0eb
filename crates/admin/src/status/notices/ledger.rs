//! What the administrators were told, and when the next notice is due. The store keeps it for all
//! nodes, and over restarts.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_store::sets::ItemSet;
use serde::{Deserialize, Serialize};

use super::problems::Problem;
use super::watch::LastingProblem;
use crate::server::{Api, ApiResult};

/// The key of the only item in its set.
const KEY: &str = "ledger";

const DAY: u64 = 24 * 3600;

/// Maximum number of notices in any 24 hours.
const MAX_NOTICES_PER_DAY: usize = 12;

/// Number of daily notices that are reserved for new urgent problems, so that a flapping problem
/// cannot hide an outage.
const RESERVED_NOTICES_PER_DAY: usize = 4;

/// Minimum seconds between two attempts, since another node may still be making the last one.
const MIN_PAUSE_SECONDS: u64 = 120;

/// Times are in seconds since 1970. They are compared by their distance, so that a clock that was
/// ahead once does not stop the notices.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Ledger {
    /// The problems that a notice has reported as open, and none as over, by their keys.
    told: BTreeMap<String, Problem>,
    /// The keys of told problems that the status no longer lists. Without evidence that they are
    /// over, they stay in `told`, but they are told again if they come back.
    gone: BTreeSet<String>,
    told_at: u64,
    attempted_at: u64,
    /// The times of the notices that may have been sent in the last day.
    sent_at: Vec<u64>,
}

impl Ledger {
    pub(super) async fn read(api: &Api) -> ApiResult<Self> {
        let stored = ItemSet::Notices.get(&*api.monitoring.store, KEY).await?;
        Ok(stored.unwrap_or_default())
    }

    pub(super) async fn write(&self, api: &Api) -> ApiResult<()> {
        Ok(ItemSet::Notices
            .put(&*api.monitoring.store, KEY, self)
            .await?)
    }

    /// The problems that the administrators take to be open.
    pub(super) fn told(&self) -> impl Iterator<Item = &Problem> {
        self.told.values()
    }

    /// The open problems that a notice of the last day has named.
    pub(super) fn told_within_day(&self, now: u64) -> impl Iterator<Item = &Problem> {
        self.told()
            .filter(move |problem| now.abs_diff(problem.told_at) <= DAY)
    }

    /// Marks the problems that are no longer listed. Returns whether that has changed the ledger.
    pub(super) fn mark_gone(&mut self, is_gone: impl Fn(&str) -> bool) -> bool {
        let before = self.gone.len();
        self.gone
            .extend(self.told.keys().filter(|key| is_gone(key)).cloned());
        self.gone.len() > before
    }

    /// Whether it is too early for another attempt. Each attempt with an unknown outcome doubles
    /// the pause; otherwise such attempts would use up the daily limit.
    pub(super) fn is_paused(&self, now: u64) -> bool {
        let unconfirmed = self
            .sent_within_day(now)
            .filter(|at| *at > self.told_at)
            .count();
        now.abs_diff(self.attempted_at) < MIN_PAUSE_SECONDS << unconfirmed.min(MAX_NOTICES_PER_DAY)
    }

    pub(super) fn is_notice_due(
        &self,
        lasting: &[LastingProblem<'_>],
        is_any_over: bool,
        now: u64,
    ) -> bool {
        let sent = self.sent_within_day(now).count();
        let has_new_urgent_problem = lasting
            .iter()
            .any(|problem| problem.is_urgent && self.is_new_or_worse(problem));
        if has_new_urgent_problem {
            return sent < MAX_NOTICES_PER_DAY;
        }

        let needs_notice = |problem: &LastingProblem<'_>| {
            let reminder_interval = if problem.is_urgent { DAY } else { 7 * DAY };
            self.is_new_or_worse(problem)
                || self.gone.contains(problem.key)
                || now.abs_diff(self.told_at) >= reminder_interval
        };
        sent < MAX_NOTICES_PER_DAY - RESERVED_NOTICES_PER_DAY
            && (is_any_over || lasting.iter().any(needs_notice))
    }

    fn is_new_or_worse(&self, problem: &LastingProblem<'_>) -> bool {
        self.told
            .get(problem.key)
            .is_none_or(|told| problem.is_urgent && !told.is_urgent)
    }

    fn sent_within_day(&self, now: u64) -> impl Iterator<Item = u64> {
        self.sent_at
            .iter()
            .copied()
            .filter(move |at| now.abs_diff(*at) <= DAY)
    }

    /// Counts a notice that is about to be sent.
    pub(super) fn count_notice(&mut self, now: u64) {
        self.sent_at = self.sent_within_day(now).chain([now]).collect();
        self.attempted_at = now;
    }

    /// Takes back the count of a notice that nobody has got.
    pub(super) fn uncount_notice(&mut self) {
        self.sent_at.pop();
    }

    /// Records what a notice has told. `open` has the urgent problems first.
    pub(super) fn record(&mut self, open: &[Problem], over: &[Problem], now: u64) {
        for problem in open.iter().chain(over) {
            self.gone.remove(&problem.key);
        }
        for problem in over {
            self.told.remove(&problem.key);
        }

        // Of problems with the same key, the worst stays.
        for problem in open.iter().rev() {
            let told = Problem {
                told_at: now,
                ..problem.clone()
            };
            self.told.insert(problem.key.clone(), told);
        }
        self.told_at = now;
    }
}
